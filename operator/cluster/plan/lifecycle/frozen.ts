/**
 * Plans for a frozen cluster, which accepts no writes because another cluster has taken over or is about to. The operator never
 * thaws it, because both clusters would then accept writes. An administrator can still stop the cluster, start it, replace its
 * data, or make it follow the other cluster.
 */
import { hasTrait } from "../../../api/operations.ts";
import { type Action, type Wait, wait } from "../../model/action.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import { isFrozen } from "../../model/freeze.ts";
import { planHibernationStart } from "./hibernation.ts";
import { planRolloutStart } from "../rollout/rollout.ts";
import { interrupt } from "../operations.ts";
import { planRecoveryTask } from "../tasks/tasks.ts";
import { inNamespace, REMEDIES } from "../../model/remedies.ts";

const FROZEN_RECHECK_MS = 5_000;

/** Returns the next action for a frozen cluster. Returns null if the cluster is not frozen, or if its operation may continue. */
export function planFrozen(view: ClusterView): Action | null {
  const { operation } = view.journal;
  if (!isFrozen(view.observed)) return null;
  if (operation === null) {
    const requestedAction =
      planHibernationStart(view) ?? planRecoveryTask(view) ?? planStandby(view);
    if (requestedAction !== null) return requestedAction;
  } else {
    // Two kinds of operations continue: one that starts or stops the whole cluster, such as a restore, and the rollout that
    // `planStandby` needs.
    if (hasTrait(operation, "startsOrStops") || (operation.type === "Roll" && mayFollow(view)))
      return null;
    // Any other operation stays where it is, unless `replicas: 0` asks for hibernation. It is then interrupted as in an outage.
    // If it can be abandoned, its steps so far are not undone.
    if (view.spec.replicas === 0)
      return interrupt(view, operation, "outage", "the cluster is frozen");
  }
  const demote = inNamespace(view, REMEDIES.demote(view.observed.cluster.metadata.name));
  return frozenWait(
    `the operator no longer changes it. After a promotion, it may have writes that the other cluster lacks. Delete it when you no longer need it, or after a switch, ${demote}`,
  );
}

/** Builds the wait of a frozen cluster. `consequence` ends the message, and says what follows from the freeze. */
export function frozenWait(consequence: string): Wait {
  const what = "another cluster has taken over, or is about to. This cluster takes no writes";
  return wait("Frozen", `${what}, and ${consequence}`, FROZEN_RECHECK_MS);
}

/** Whether the accepted spec asks this cluster to follow another Quorate cluster, as opposed to etcd or none. */
function mayFollow({ journal }: ClusterView): boolean {
  return journal.pinned.follow?.source === "quorate";
}

/**
 * Turns this cluster into a standby of the other one, if the spec asks for that. First a rollout tells the members the other
 * cluster's address, and then they begin to follow. The data need not be copied.
 */
function planStandby(view: ClusterView): Action | null {
  if (!mayFollow(view)) return null;
  return planRolloutStart(view) ?? { kind: "beginFollowing" };
}
