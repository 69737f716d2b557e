/**
 * Decides when a restore may stop the members, and when a canceled restore starts them again with their old data.
 *
 * A restore into an existing cluster stops all members, and then runs Jobs on the first member's volume. In the stage `Build`, a
 * Job writes the restored data beside the old data, so the restore can still be canceled. In the stage `Replace`, a Job exchanges
 * the two.
 */
import { findCondition } from "../../../api/conditions.ts";
import type { Action, Wait } from "../../model/action.ts";
import { type ClusterView, healthyVoters, quorumOf, slotOf } from "../../model/cluster-view.ts";
import { type Journal, type Operation, withBootFile } from "../../model/journal.ts";
import { isOverdue, isReady, isTerminating } from "../../model/kube-types.ts";
import { podName } from "../../model/names.ts";
import { votersOnDeletedClaims } from "../../model/safe-copies.ts";
import { finish, stepMs } from "../../model/step.ts";
import { describePod, isOnSilentNode } from "../pod-diagnosis.ts";
import { recordOf } from "../tasks/task-records.ts";

/** How long a restore waits while no Job works. Attaching a volume to another node can take two minutes. */
export const IDLE_MS_MAX = 180_000;

export const TASK_DELETED = "its QuorateTask was deleted";

export function firstMemberOf({ observed }: ClusterView): string {
  return podName(observed.cluster.metadata.name, 0);
}

/**
 * Whether the restore's task was deleted. A task that a tool has deleted and at once created again counts as the same task: it
 * has a new UID, but the journal's record for its name and action still has the UID with which the restore began.
 */
export function isCanceled(view: ClusterView, { task: taskUid }: Operation<"Restore">): boolean {
  const existingUids = view.observed.tasks
    .filter((each) => !isTerminating(each))
    .flatMap((each) => [each.metadata.uid, recordOf(view, each)?.uid]);
  return taskUid !== null && !existingUids.includes(taskUid);
}

/**
 * Whether the cluster was hibernating, or had no quorum, before the restore began. Keeping its members stopped then costs
 * nothing.
 */
export function wasDown({ observed }: ClusterView, { startedAt }: Operation<"Restore">): boolean {
  const available = findCondition(observed.cluster.status?.conditions, "Available");
  // The time of a condition is rounded down to seconds, so the cluster may have become unavailable up to a second later.
  return (
    available?.status === "False" &&
    Date.parse(available.lastTransitionTime) + 1_000 <= Date.parse(startedAt)
  );
}

/**
 * Returns why the members must not stop now: the restore could then not finish, or not be canceled. Returns null if they may
 * stop.
 */
export function reasonNotToStop(view: ClusterView): string | null {
  const [onDeletedClaim] = votersOnDeletedClaims(view);
  if (onDeletedClaim !== undefined)
    return `the claim of ${onDeletedClaim.name} is being deleted, so stopping its pod would destroy its data`;
  const first = slotOf(view, firstMemberOf(view));
  if (first === null) return null;
  const needed = `the restore needs the volume of ${first.name}`;
  const node = first.pod?.spec?.nodeName;
  if (first.pod === null || node === undefined || isTerminating(first.pod))
    return `${needed}: ${describePod(view, first)}`;
  // Kubernetes needs a minute to notice a node that has failed. Until then its pods look ready, so a ready pod whose member does
  // not answer `GET /boot` counts as a failed node too.
  if (isOnSilentNode(view, first) || (first.boot === null && isReady(first.pod)))
    return `${needed}, but its node ${node} does not answer`;
  return view.observed.cordonedNodes.has(node)
    ? `${needed}, but its node ${node} is cordoned`
    : null;
}

/**
 * Fails the restore, and starts the members again with their old data. The caller must ensure one of two things:
 * - No Job has replaced the first member's data, and none can still do so.
 * - `changes` has a boot file that fences the first member, so that it cannot run with whatever is on its disk.
 */
export function failAndRestartMembers(
  view: ClusterView,
  { size }: Operation<"Restore">,
  why: string,
  changes: Partial<Journal> = {},
): Action {
  return finish(view, "Failed", `${why}. The members start again with their old data`, {
    ...changes,
    size,
  });
}

/**
 * Ends a restore that keeps the members stopped while no Job works. Returns null if the restore should keep waiting.
 *
 * In the stage `Build`, the old data is intact, so all members start again. In the stage `Replace`, the first member's data may
 * be gone, so the restore ends only if the other members are a quorum without it.
 */
export function planRestoreTimeout(
  view: ClusterView,
  operation: Operation,
  { message }: Wait,
): Action | null {
  const { journal, observed } = view;
  const { restore: jobProgress, pods, now } = observed;
  if (operation.type !== "Restore" || wasDown(view, operation)) return null;
  if (jobProgress === null || jobProgress.kind === "succeeded") return null;
  // The restore does not time out while a member's pod is still within its grace period.
  if ([...pods.values()].some((pod) => isTerminating(pod) && !isOverdue(pod, now))) return null;
  // Both the step and the Job must have waited for `IDLE_MS_MAX`. Only the step's time comes from the operator's own clock. The
  // Job's `idleMs` is absent while its pod runs.
  if (stepMs(view, operation) < IDLE_MS_MAX) return null;
  if (jobProgress.kind === "running" && (jobProgress.idleMs ?? 0) < IDLE_MS_MAX) return null;
  const why = `the restore made no progress for three minutes: ${message}`;
  if (operation.stage === "Build") return failAndRestartMembers(view, operation, why);
  if (operation.stage !== "Replace" || operation.isFirstSpare !== true) return null;
  // The other members start without the first member. Its disk may have the old data or the restored data, and the fence must
  // reject both. The old data fails because the fence asks for a higher incarnation. The restored data fails because the fence
  // asks for the old cluster ID.
  const name = firstMemberOf(view);
  const memberId = journal.boot[name]?.fence?.memberId ?? null;
  const fence = { incarnation: journal.incarnation + 1, clusterId: journal.clusterId, memberId };
  const boot = withBootFile(journal, name, { ticket: null, fence });
  return failAndRestartMembers(view, operation, `${why}. ${name} will get a new disk`, { boot });
}

/** Whether the other members are a quorum without the first one. */
export function isFirstSpare(view: ClusterView): boolean {
  return healthyVoters(view, firstMemberOf(view)) >= quorumOf(view.voters.length);
}
