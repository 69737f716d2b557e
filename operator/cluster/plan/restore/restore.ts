/**
 * Plans the restore of a snapshot into a new cluster, or "in place" into an existing one. DESIGN.md has the stages. In short:
 *
 * 1. If members run, a Job verifies the snapshot. Only then does `journal.size`, the number of pods, go to 0.
 * 2. A restore Job writes the snapshot to the disk of the first member. No old data is deleted before that has succeeded.
 * 3. The claims of the other members are deleted. The first member starts with the restored data, and the others join it.
 */
import { type Action, wait } from "../../model/action.ts";
import { type DataSource, isBeforeStop, type Operation } from "../../model/journal.ts";
import type { ObservedState } from "../../model/observed-state.ts";
import { isOverdue, isTerminating } from "../../model/kube-types.ts";
import { type OperationStart, finish, isLate, proceed } from "../../model/step.ts";
import { type ClusterView, slotOf } from "../../model/cluster-view.ts";
import { SEED_PREFIX } from "../../model/set-aside.ts";
import { describePod } from "../pod-diagnosis.ts";
import { planSnapshotCheck, stopMembers } from "./restore-check.ts";
import { firstMemberOf } from "./restore-cancel.ts";
import { planRestoreJob } from "./restore-job.ts";
import { deleteDiscardedClaim, discardedClaims } from "../claim-deletion.ts";

/** Returns the operation that replaces the data of an existing cluster. */
export function restoreInPlace(view: ClusterView, source: DataSource): OperationStart {
  const { observed, journal, spec } = view;
  // The first member's claim stays, because it receives the restored data. No person asks for the new seed of a standby.
  const keeps = slotOf(view, firstMemberOf(view));
  const isAsked = source.followed === undefined;
  const { size, wakeSize } = journal;
  return {
    type: "Restore",
    step: source.followed === undefined ? "CheckSource" : "StopMembers",
    source,
    inPlace: true,
    stage: "Build",
    nonce: (source.followed === undefined ? "" : SEED_PREFIX) + observed.entropy,
    // A hibernating cluster has no pods, and `wakeSize` is its size before hibernation.
    size: size === 0 ? (wakeSize ?? spec.replicas) : size,
    ...discardedClaims(view, { keeps, isAsked, stopsLater: true }),
    // Later steps fill in where the snapshot was found, the result of its check, and the result of the restore Job.
    origin: null,
    verdict: null,
    restored: null,
  };
}

/** Returns the operation that restores into a new cluster. `size` is the cluster's number of pods. */
export function initialRestore(
  { entropy: nonce }: Pick<ObservedState, "entropy">,
  source: DataSource,
  size: number,
): OperationStart {
  return {
    type: "Restore",
    step: "MakeDisk",
    source,
    inPlace: false,
    nonce,
    size,
    claimUids: [],
    origin: null,
    verdict: null,
    restored: null,
  };
}

/** Returns a description of the restore's progress, for the status of the task. */
export function describeRestoreProgress(
  { journal }: ClusterView,
  operation: Operation<"Restore">,
): string {
  if (operation.restored !== null) return "the cluster is starting with the restored data";
  if (operation.stage === "Replace") return "the old data is being replaced with the restored data";
  return isBeforeStop(journal, operation)
    ? "the snapshot is being verified while the members run"
    : "the members are stopped, and the snapshot is being restored";
}

/**
 * Returns the next action of a restore: it checks the snapshot, stops the members, runs the Jobs, and starts the members.
 * `operation.restored` is set once the restored data is in place.
 */
export function planRestoreStep(view: ClusterView, operation: Operation<"Restore">): Action {
  if (operation.restored !== null) return planRestoredStart(view, operation, operation.restored);
  // Stored data is checked first, because it can be missing or damaged. A copy of a running cluster has no file to check.
  const isStoredData = operation.source.followed === undefined;
  if (isStoredData && isBeforeStop(view.journal, operation))
    return planSnapshotCheck(view, operation);
  const areMembersRunning = view.journal.size > 0;
  return areMembersRunning ? stopMembers(view, operation) : planRestoreJob(view, operation);
}

/**
 * Plans the steps after the Job has succeeded: deletes the old claims of the other members, starts the pods, and waits for the
 * first member, which the names of steps call the seed.
 */
function planRestoredStart(
  view: ClusterView,
  operation: Operation<"Restore">,
  restored: NonNullable<Operation<"Restore">["restored"]>,
): Action {
  const claimDeletion = planOldClaimDeletion(view, operation);
  if (claimDeletion !== null) return claimDeletion;
  if (view.journal.size < operation.size)
    return proceed(view, operation, { step: "StartSeed" }, { size: operation.size });
  const first = slotOf(view, firstMemberOf(view));
  if (first === null || !first.isHealthy) {
    const why = first === null ? "it has no pod" : describePod(view, first);
    return wait("AwaitSeed", `${firstMemberOf(view)} does not serve the restored data yet: ${why}`);
  }
  const result = `restored cluster ${restored.clusterId} at revision ${restored.revision}`;
  return planRestoreEnd(view, operation, result);
}

/** Deletes the next old claim, or waits for its deletion. Returns null if no claim is left to wait for. */
function planOldClaimDeletion(view: ClusterView, operation: Operation<"Restore">): Action | null {
  for (const slot of view.slots) {
    const { claim, pod } = slot;
    if (claim === null || !operation.claimUids.includes(claim.metadata.uid ?? "")) continue;
    // A deleted pod that does not go away, usually because its machine is off, keeps its claim. The restore does not wait for it.
    const isHeldByPod = pod !== null && isOverdue(pod, view.observed.now);
    if (isTerminating(claim) && isHeldByPod) continue;
    if (isTerminating(claim))
      return wait("AwaitDiskGone", `the claim ${claim.metadata.name} is still being deleted`);
    const deletion = deleteDiscardedClaim(view, slot);
    if (deletion !== null) return deletion;
  }
  return null;
}

/**
 * Ends the restore. The restored data may contain users that have been deleted since, so this first waits until
 * `planDeletedUsers` has removed them. The wait ends at the step's deadline, because nothing can interrupt a restore, and the
 * restored data may require a root password that the operator does not have.
 */
function planRestoreEnd(
  view: ClusterView,
  operation: Operation<"Restore">,
  result: string,
): Action {
  // The deleted users that the restored data has brought back. Undefined if the users could not be read.
  const revivedUsers = view.observed.orphanedUsers?.deleted;
  if (revivedUsers?.length === 0) return finish(view, "Done", result);
  if (operation.step !== "RemoveUsers") return proceed(view, operation, { step: "RemoveUsers" });
  const why =
    revivedUsers === undefined
      ? "the operator cannot read the users and roles in the restored data"
      : `the operator cannot remove ${revivedUsers.join(", ")} from the restored data`;
  const warning = `deleted users may have access again, because ${why}`;
  return isLate(view, operation)
    ? finish(view, "Done", `${result}, but ${warning}`)
    : wait("AwaitUsers", warning);
}
