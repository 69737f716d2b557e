/**
 * Computes the condition Ready, which is true if the cluster accepts writes with all its members, and matches its spec. The
 * accepted spec may be older than the QuorateCluster's spec.
 */
import {
  findCondition,
  type ClusterCondition,
  condition,
  type Observation,
} from "../../api/conditions.ts";
import { isSameJson } from "../../base/json.ts";
import type { Action } from "../model/action.ts";
import {
  type ClusterView,
  healthyVoters,
  hasOutdatedPod,
  updateRevision,
} from "../model/cluster-view.ts";
import { needsApply } from "../model/drift.ts";
import { isFrozen } from "../model/freeze.ts";
import { valueOf } from "../model/observed-state.ts";
import { desiredStatefulSet } from "../objects/objects.ts";
import { type Problem, messageOf } from "./problems.ts";
import { awaitsProof } from "../model/proven-volumes.ts";
import { spareClaimsText } from "../plan/kept-claims.ts";
import { askedSpec } from "../plan/spec-acceptance.ts";
import { inNamespace, REMEDIES } from "../model/remedies.ts";

type Ready = ClusterCondition<"Ready">;

/**
 * Returns Ready. The first of these cases that applies gives the reason:
 * 1. The cluster hibernates, or is frozen.
 * 2. It has a problem (`problems.ts`).
 * 3. No operation runs, and it has no quorum, or has impaired members. During an operation, the last case applies instead.
 * 4. It is healthy, and has carried out its spec. Besides hibernation, this is the only case in which Ready is True.
 * 5. Work remains. The reason is what the operator waits for, or else the type of the operation, or else "InProgress".
 *
 * `action` is what this reconcile has decided, and `available` is the condition Available.
 */
export function buildReady(
  view: ClusterView,
  action: Action,
  problems: readonly Problem[],
  available: Observation,
): Ready {
  const { observed, spec, journal } = view;
  const waiting = action.kind === "wait" ? action : null;
  if (spec.replicas === 0) return buildHibernating(view, problems);
  if (isFrozen(observed))
    return condition("Ready", false, "Frozen", waiting?.message ?? "the cluster takes no writes");
  const healthText = healthyMembersText(view);
  const [problem] = problems;
  if (problem !== undefined) {
    // A rejected spec decides the reason. The user may have changed the spec to solve the other problems, and must learn that the
    // change had no effect.
    const reason = journal.accepted.refusal === null ? problem.reason : "SpecRefused";
    return condition("Ready", false, reason, `${healthText}; ${messageOf(problems)}`);
  }
  const hasOperation = journal.operation !== null;
  // The journal gets the cluster's ID when the first member has started. Before that, there is no quorum to lose.
  const hasStarted = journal.clusterId !== null;
  if (available.status === "False" && !hasOperation && hasStarted)
    return condition("Ready", false, "NoQuorum", `${healthText}; ${available.message}`);
  const impaired = view.slots.filter(({ isImpaired }) => isImpaired).map(({ name }) => name);
  if (impaired.length > 0 && !hasOperation)
    return condition(
      "Ready",
      false,
      "MembersImpaired",
      `${healthText}; members that are much slower than the others: ${impaired.join(", ")}`,
    );
  const isFullyHealthy =
    view.voters.length === spec.replicas &&
    healthyVoters(view) === spec.replicas &&
    (valueOf(observed.alarms) ?? []).length === 0;
  if (isFullyHealthy && !hasOperation && isSpecAccepted(view) && isAtRest(view, action))
    return buildAtRest(view, action);
  const reason = waiting?.reason ?? journal.operation?.type ?? "InProgress";
  return condition(
    "Ready",
    false,
    reason,
    waiting === null ? healthText : `${healthText}; ${waiting.message}`,
  );
}

function healthyMembersText(view: ClusterView): string {
  const { replicas } = view.spec;
  const all = Math.max(replicas, view.voters.length);
  const count = view.slots.filter(({ isHealthy, isImpaired }) => isHealthy && !isImpaired).length;
  const healthy = `${count} of ${all} members are healthy`;
  return all > replicas ? `${healthy}, and the spec asks for ${replicas}` : healthy;
}

/**
 * Whether the current generation has been carried out. The cluster may look complete between two steps, so the plan decides:
 * - If this reconcile finds nothing to do, or only work that the user has postponed, the cluster is at rest, provided that its
 *   alarms could be read.
 * - Otherwise, it is at rest only if Ready was already True for this generation. So routine work, such as renewing a certificate,
 *   leaves Ready True.
 */
function isAtRest(view: ClusterView, action: Action): boolean {
  const hasNothingToDo = action.kind === "settled" || isPutOff(action);
  if (!hasNothingToDo) return wasReady(view);
  // Alarms that cannot be read may hide work that is left.
  return view.observed.alarms.known;
}

/** Whether the previous status has Ready True for the current generation. */
function wasReady({ observed: { cluster } }: ClusterView): boolean {
  const before = findCondition(cluster.status?.conditions, "Ready");
  return (
    before?.status === "True" && before.observedGeneration === (cluster.metadata.generation ?? 1)
  );
}

/** Whether the user has postponed the remaining work, by pausing the cluster or with update windows. */
function isPutOff(action: Action): boolean {
  return action.kind === "wait" && (action.reason === "Paused" || action.reason === "AwaitWindow");
}

/**
 * Returns Ready for a cluster at rest, which is always True. If the user has postponed a rollout, pods still have an earlier
 * template, and the condition gets the previous generation as its `observedGeneration`. That has the intended effect on both
 * kinds of tools:
 * - `kubectl wait` ignores a condition of an earlier generation, so it waits for the rollout.
 * - Tools that follow kstatus, such as Flux, do not read a condition's generation, so they continue.
 */
function buildAtRest(view: ClusterView, action: Action): Ready {
  const healthy = `all ${view.spec.replicas} members are healthy${unprovenVolumesText(view)}${spareClaimsText(view)}`;
  const isPaused = action.kind === "wait" && action.reason === "Paused";
  const reason = isPaused ? "Paused" : "AllMembers";
  const message = isPaused ? `${healthy}; ${action.message}` : healthy;
  // `hasOutdatedPod` compares a pod with the StatefulSet's template, which proves nothing until that template has the current
  // spec. If Ready was already True for this generation, an earlier reconcile has checked that.
  const isTemplateCurrent = wasReady(view) || hasCurrentTemplate(view);
  const isRolledOut = isTemplateCurrent && !view.slots.some((slot) => hasOutdatedPod(view, slot));
  if (isRolledOut) return condition("Ready", true, reason, message);
  const observedGeneration = (view.observed.cluster.metadata.generation ?? 1) - 1;
  return {
    ...condition("Ready", true, reason, `${message}; pods still have an earlier template`),
    observedGeneration,
  };
}

/**
 * Returns a clause for the message if `spec.storage` asks for volumes that only the task `moveVolumes` can provide, and no such
 * task runs. Otherwise returns an empty string.
 */
function unprovenVolumesText(view: ClusterView): string {
  if (!awaitsProof(view) || view.journal.volumeMove !== undefined) return "";
  const command = inNamespace(view, REMEDIES.moveVolumes(view.observed.cluster.metadata.name));
  return `, but their volumes do not match spec.storage. To move the members, run ${command}`;
}

/**
 * Whether the current spec is accepted. Pausing also changes the spec, and a paused operator never accepts that change. So a spec
 * that differs only in `paused` counts as accepted.
 */
function isSpecAccepted(view: ClusterView): boolean {
  const { cluster } = view.observed;
  const { accepted } = view.journal;
  if (accepted.generation === (cluster.metadata.generation ?? 1)) return true;
  const { paused } = accepted.spec;
  return cluster.spec.paused === true && isSameJson({ ...askedSpec(view), paused }, accepted.spec);
}

/**
 * Whether the StatefulSet's newest revision was rendered from the current spec, so that pods can be compared with the revision.
 */
export function hasCurrentTemplate(view: ClusterView): boolean {
  const live = view.observed.statefulSet;
  if (live === null || updateRevision(view) === null || !isSpecAccepted(view)) return false;
  return !needsApply(desiredStatefulSet(view).object, live);
}

/**
 * Returns Ready for a cluster with `replicas: 0`. Such a cluster is ready once its pods are gone. Otherwise tools that wait for
 * the cluster would wait forever.
 */
function buildHibernating(view: ClusterView, problems: readonly Problem[]): Ready {
  const zero = "spec.replicas is 0";
  const { size } = view.observed.pods;
  if (size > 0)
    return condition("Ready", false, "StoppingPods", `${zero}: ${size} pods have not stopped yet`);
  const isReady = isSpecAccepted(view) && problems.length === 0;
  return condition(
    "Ready",
    isReady,
    "Hibernating",
    `${zero}: the pods have stopped, and the volumes are kept`,
  );
}
