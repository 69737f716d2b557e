/**
 * Plans hibernation. With `replicas: 0`, a cluster's pods stop, and its disks stay. It wakes with the members that it had before.
 *
 * In the journal, `size` is the number of pods that the StatefulSet is scaled to. During hibernation it is 0, and `wakeSize` has
 * the earlier number. Otherwise, `wakeSize` is null.
 */
import { type Action, wait } from "../../model/action.ts";
import { isOverdue } from "../../model/kube-types.ts";
import { votersOnDeletedClaims } from "../../model/safe-copies.ts";
import { begin, finish } from "../../model/step.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import { describePod } from "../pod-diagnosis.ts";

/** Begins to hibernate or to wake. Called before decisions that need a quorum, since a hibernating cluster has none. */
export function planHibernationStart(view: ClusterView): Action | null {
  const { spec, journal } = view;
  if (spec.replicas === 0) {
    if (journal.size === 0) return { kind: "settled" };
    // A claim that is being deleted disappears when its pod stops. So its member must be replaced before the cluster hibernates.
    if (votersOnDeletedClaims(view).length > 0) return null;
    return begin(
      view,
      { type: "Hibernate", step: "StopPods" },
      { size: 0, wakeSize: journal.size },
    );
  }
  if (journal.wakeSize === null) return null;
  return begin(
    view,
    { type: "Wake", step: "StartPods" },
    { size: journal.wakeSize, wakeSize: null },
  );
}

export function planHibernateStep(view: ClusterView): Action {
  const { pods, now } = view.observed;
  // A pod that is overdue to stop is not waited for. On a machine that is off, it may stay forever, and it must not keep the
  // other members from waking.
  const stopping = [...pods.values()].filter((pod) => !isOverdue(pod, now));
  if (stopping.length > 0)
    return wait("AwaitPodsGone", `${stopping.length} pods have not stopped yet`);
  return finish(view, "Done", "all pods have stopped, and all volumes are kept");
}

export function planWakeStep(view: ClusterView): Action {
  // The member list is read linearizably, so having it proves that there is a quorum.
  if (view.memberList !== null) return finish(view, "Done", "the cluster has a quorum again");
  const absent = view.slots.filter(({ state }) => state === null);
  const reasons = absent.map((slot) => `${slot.name}: ${describePod(view, slot)}`).join("; ");
  return wait("AwaitQuorum", `no quorum answers yet: ${reasons}`);
}
