/**
 * Plans the check, which is the first part of a restore into an existing cluster. It keeps a missing or damaged snapshot from
 * causing an outage. The steps are:
 *
 * 1. A Job verifies the snapshot while the members run. `observed.check` is the state of that Job.
 * 2. The result is recorded in the operation as `verdict`. Its `refusal` says why the restore fails, or is null if it may go on.
 * 3. The Job is deleted.
 * 4. Depending on the verdict, the restore either fails or stops the members.
 *
 * The "first member" is the one whose pod has the ordinal 0. The later Jobs of the restore write the data to its volume.
 */
import { unreachable } from "../../../../src/base/assert.ts";
import { type Action, type Wait, wait } from "../../model/action.ts";
import { type RestoreCheckResult, type Operation, isBeforeStop } from "../../model/journal.ts";
import { finish, proceed, stepMs } from "../../model/step.ts";
import type { FoundSnapshot, RunningJob, SnapshotLocation } from "../../model/backup-port.ts";
import { type ClusterView, slotOf } from "../../model/cluster-view.ts";
import { isOnSilentNode } from "../pod-diagnosis.ts";
import {
  IDLE_MS_MAX,
  TASK_DELETED,
  firstMemberOf,
  isCanceled,
  isFirstSpare,
  reasonNotToStop,
  wasDown,
} from "./restore-cancel.ts";
import { ONLY_INTO_NEW_CLUSTER, withOrigin } from "./restore-job.ts";
import { planSwitchToRelay } from "./restore-relay.ts";
import { whyNotRestorable } from "./set-aside.ts";

/** How long the check waits for a snapshot that may still appear, or for a Job that has a problem. */
const CHECK_WAIT_MS = 600_000;
/**
 * How long the restore waits for an obstacle to go away. An obstacle is a reason not to stop the members, such as a first member
 * that has no pod. The time is enough for a pod to restart. Other obstacles may need a repair, which cannot begin during the
 * restore.
 */
const OBSTACLE_WAIT_MS = 60_000;

/**
 * Stops all members, by setting the journal's `size` to 0. An existing cluster enters the stage `Build`, in which a Job writes
 * the restored data beside the old data. `isFirstSpare` records whether the others are a quorum without the first member, on
 * whose volume the Jobs work.
 */
export function stopMembers(view: ClusterView, operation: Operation<"Restore">): Action {
  const stage = operation.inPlace ? "Build" : undefined;
  const previousRevision = view.slots[0]?.state?.revision;
  const previous = previousRevision === undefined ? {} : { previousRevision };
  return proceed(
    view,
    operation,
    { step: "StopMembers", stage, isFirstSpare: isFirstSpare(view), ...previous },
    { size: 0, wakeSize: null },
  );
}

/** Verifies the snapshot before any member stops. */
export function planSnapshotCheck(view: ClusterView, operation: Operation<"Restore">): Action {
  const { check, now } = view.observed;
  if (check === null) return wait("AwaitSource", "the snapshot has not been looked up yet");
  const { verdict } = operation;
  const hasFailed = verdict?.refusal != null;
  // Deleting the task fails the restore, even after the check has passed.
  if (!hasFailed && isCanceled(view, operation))
    return recordVerdict(view, operation, TASK_DELETED);
  // Steps 3 and 4: a verdict takes effect only when the Job is gone.
  if (verdict !== null)
    return check.kind === "absent"
      ? applyVerdict(view, operation, verdict)
      : { kind: "deleteJob", name: check.name };
  const isOutOfTime = now - Date.parse(operation.startedAt) > CHECK_WAIT_MS;
  switch (check.kind) {
    case "absent":
      return planWithoutJob(view, operation, check.source, isOutOfTime);
    case "running":
      return planWhileJobRuns(view, operation, check, isOutOfTime);
    // An attempt has failed, but another container keeps its pod running. The Job tries again once that pod is deleted.
    case "held":
      return { kind: "deletePod", ...check.pod };
    case "failed":
      return recordVerdict(view, operation, check.message);
    // The snapshot is intact. The Job's success shows that even without its result.
    case "succeeded":
    case "lost":
      return recordVerdict(view, operation, null);
    default:
      return unreachable(check);
  }
}

/** Creates the Job if the snapshot was found. Otherwise waits for the snapshot, or fails the check if waiting cannot help. */
function planWithoutJob(
  view: ClusterView,
  operation: Operation<"Restore">,
  source: FoundSnapshot,
  isOutOfTime: boolean,
): Action {
  const { setAside } = operation.source;
  if (setAside !== undefined)
    return recordVerdict(view, operation, whyNotRestorable(view, setAside));
  if (source.kind === "found") {
    const next = planCheckJob(view, operation, source.origin);
    if (next.kind === "wait" && isOutOfTime) return recordVerdict(view, operation, next.message);
    return next;
  }
  // The source is a VolumeSnapshot, which can be restored only into a new cluster.
  if (source.kind === "volume") return recordVerdict(view, operation, ONLY_INTO_NEW_CLUSTER);
  const isGone = source.reason === "BackupNotFound" && taskAgeMs(view, operation) > CHECK_WAIT_MS;
  if (source.kind === "refused" || isOutOfTime || isGone)
    return recordVerdict(view, operation, source.message);
  return wait(source.reason, source.message, 5_000);
}

/**
 * A tool may create a QuorateBackup shortly after its task, so the time that the task has spent behind other tasks counts too.
 * Otherwise each queued restore of a deleted backup would hold up repairs for another ten minutes. NaN if the task is gone.
 */
function taskAgeMs({ observed }: ClusterView, operation: Operation<"Restore">): number {
  const task = observed.tasks.find(({ metadata }) => metadata.uid === operation.task);
  return observed.now - Date.parse(task?.metadata.creationTimestamp ?? "");
}

/** Waits for the Job. Only a Job with a problem can run out of time, because a large snapshot may take long to verify. */
function planWhileJobRuns(
  view: ClusterView,
  operation: Operation<"Restore">,
  job: RunningJob & { readonly name: string },
  isOutOfTime: boolean,
): Action {
  // If the Job cannot mount the PersistentVolumeClaim with the backups, it is created again. It then reads them through a relay.
  const switchToRelay = planSwitchToRelay(view, operation, job);
  if (switchToRelay !== null) return switchToRelay;
  const isIdleTooLong = (job.idleMs ?? 0) > CHECK_WAIT_MS;
  const problem = job.note || (isIdleTooLong ? "its pod has not started" : "");
  if (problem !== "" && isOutOfTime)
    return recordVerdict(
      view,
      operation,
      `it could not be verified within ten minutes: ${problem}`,
    );
  const suffix = problem === "" ? "" : `: ${problem}`;
  return wait("AwaitCheck", `the snapshot is being verified before the members stop${suffix}`);
}

/**
 * Fails a check that has been stalled for minutes. Waiting longer would block repairs, which cannot begin during a restore. The
 * last argument is the wait that was planned for the operation. Returns null if the operation should keep waiting.
 */
export function planStuckCheck(
  view: ClusterView,
  operation: Operation,
  { message, stalled }: Wait,
): Action | null {
  if (operation.type !== "Restore" || !isBeforeStop(view.journal, operation)) return null;
  if (!stalled || stepMs(view, operation) < IDLE_MS_MAX) return null;
  const { verdict } = operation;
  if (verdict === null) return recordVerdict(view, operation, message);
  // The check has a verdict, but its Job cannot be deleted. A failed check ends the restore anyway. A passed check keeps waiting:
  // Kubernetes removes the Job when its TTL ends, and the restore then continues.
  return verdict.refusal === null ? null : applyVerdict(view, operation, verdict);
}

/**
 * Creates the Job of the check, or first takes a step that the Job needs. If the Job mounts a claim with backups, it runs on a
 * node that can also mount the first member's volume, because the restore will need both.
 */
function planCheckJob(
  view: ClusterView,
  operation: Operation<"Restore">,
  origin: SnapshotLocation,
): Action {
  const next = withOrigin(view, operation, origin, "check");
  const mountsClaim =
    "place" in origin && origin.place.kind === "claim" && operation.isRelayed !== true;
  if (next.kind !== "createJob" || next.job.purpose !== "check" || !mountsClaim) return next;
  const first = slotOf(view, firstMemberOf(view));
  const node = first?.pod?.spec?.nodeName;
  if (first !== null && node !== undefined && !isOnSilentNode(view, first))
    return { ...next, job: { ...next.job, node } };
  // The first member has no node that answers. Unless that is an obstacle, the Job may run on any node.
  return planForObstacle(view, operation) ?? next;
}

/**
 * Returns null if the members may stop. Otherwise waits for the obstacle to go away, and fails the check if it lasts. Obstacles
 * do not count in a cluster that was down before the restore began.
 */
function planForObstacle(view: ClusterView, operation: Operation<"Restore">): Action | null {
  const obstacle = wasDown(view, operation) ? null : reasonNotToStop(view);
  if (obstacle === null) return null;
  return stepMs(view, operation) < OBSTACLE_WAIT_MS
    ? wait("AwaitMembers", `the members are not stopped yet: ${obstacle}`)
    : recordVerdict(view, operation, obstacle);
}

/** Records the result of the check in the journal, which must happen before its Job is deleted. */
function recordVerdict(
  view: ClusterView,
  operation: Operation<"Restore">,
  refusal: string | null,
): Action {
  return proceed(view, operation, { step: "CheckSource", verdict: { refusal } });
}

function applyVerdict(
  view: ClusterView,
  operation: Operation<"Restore">,
  { refusal }: RestoreCheckResult,
): Action {
  if (refusal === null) return planForObstacle(view, operation) ?? stopMembers(view, operation);
  const cause =
    operation.lacksOperatorImage === true
      ? ` (Jobs could not start with the operator's image ${view.observed.defaults.image})`
      : "";
  const message = `the snapshot cannot be restored: ${refusal}${cause}. No member was stopped, and nothing was changed`;
  return finish(view, "Failed", message);
}
