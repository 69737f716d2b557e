/**
 * Plans the check, which is the first part of a restore into an existing cluster. A Job verifies the snapshot while the members
 * run. The result is recorded in the operation as `verdict`, and then the Job is deleted. After that, the restore either fails or
 * stops the members. A verdict's `refusal` says why the restore fails, and is null if the check has passed.
 */
import { unreachable } from "../../../src/base/assert.ts";
import { type Action, type Wait, wait } from "../model/action.ts";
import { type RestoreCheckResult, type Operation, isBeforeStop } from "../model/journal.ts";
import { finish, proceed, stepMs } from "../model/step.ts";
import type { SnapshotLocation } from "../model/backup-port.ts";
import { type ClusterView, slotOf } from "../model/cluster-view.ts";
import { isOnSilentNode } from "./pod-diagnosis.ts";
import {
  IDLE_MS_MAX,
  TASK_DELETED,
  firstMemberOf,
  isCanceled,
  isFirstSpare,
  reasonNotToStop,
  wasDown,
} from "./restore-cancel.ts";
import { ONLY_NEW, withOrigin } from "./restore-job.ts";
import { planDetour } from "./restore-relay.ts";

/** How long the check waits for a snapshot that may still appear, or for a Job that has a problem. */
const SOURCE_MS = 600_000;
/**
 * How long the restore waits for an obstacle to stopping the members, which is enough for a pod to restart. Other obstacles may
 * need a repair, which cannot begin during the restore.
 */
const OBSTACLE_MS = 60_000;

export function stopMembers(view: ClusterView, operation: Operation<"Restore">): Action {
  const stage = operation.inPlace ? "Build" : undefined;
  return proceed(
    view,
    operation,
    { step: "StopMembers", stage, isFirstSpare: isFirstSpare(view) },
    { size: 0, wakeSize: null },
  );
}

/** Verifies the snapshot before any member stops. */
export function planSnapshotCheck(view: ClusterView, operation: Operation<"Restore">): Action {
  const { check, now } = view.observed;
  if (check === null) return wait("AwaitSource", "the snapshot has not been looked up yet");
  const { verdict } = operation;
  // Deleting the task fails the restore, even after the check has passed.
  if (verdict?.refusal == null && isCanceled(view, operation))
    return recordResult(view, operation, TASK_DELETED);
  if (verdict !== null)
    return check.kind === "absent"
      ? applyResult(view, operation, verdict)
      : { kind: "deleteCheckJob" };
  const isLate = now - Date.parse(operation.startedAt) > SOURCE_MS;
  switch (check.kind) {
    // The Job does not exist yet.
    case "absent": {
      const { source } = check;
      if (source.kind === "found") {
        const next = planCheckJob(view, operation, source.origin);
        return next.kind === "wait" && isLate ? recordResult(view, operation, next.message) : next;
      }
      // The source is a VolumeSnapshot, which can be restored only into a new cluster.
      if (source.kind === "volume") return recordResult(view, operation, ONLY_NEW);
      return source.kind === "refused" || isLate
        ? recordResult(view, operation, source.message)
        : wait(source.reason, source.message, 5_000);
    }
    case "running": {
      // If the Job cannot mount the claim with the backups, it is created again and reads them through a relay Job.
      const detour = planDetour(view, operation, check, "deleteCheckJob");
      if (detour !== null) return detour;
      const isIdleTooLong = (check.idleMs ?? 0) > SOURCE_MS;
      const problem = check.note || (isIdleTooLong ? "its pod has not started" : "");
      // Without a problem the check may take as long as a large snapshot needs.
      if (problem !== "" && isLate)
        return recordResult(
          view,
          operation,
          `it could not be verified within ten minutes: ${problem}`,
        );
      const more = problem === "" ? "" : `: ${problem}`;
      return wait("AwaitCheck", `the snapshot is being verified before the members stop${more}`);
    }
    // An attempt has failed, but another container keeps its pod running. The Job tries again once that pod is deleted.
    case "held":
      return { kind: "deletePod", ...check.pod };
    case "failed":
      return recordResult(view, operation, check.message);
    case "sound":
      return recordResult(view, operation, null);
    default:
      return unreachable(check);
  }
}

/** Fails a check that has been stalled for minutes. Waiting longer would block repairs, which cannot begin during a restore. */
export function planStuckCheck(
  view: ClusterView,
  operation: Operation,
  { message, stalled }: Wait,
): Action | null {
  if (operation.type !== "Restore" || !isBeforeStop(view.journal, operation)) return null;
  if (!stalled || stepMs(view, operation) < IDLE_MS_MAX) return null;
  const { verdict } = operation;
  if (verdict === null) return recordResult(view, operation, message);
  // The check has a result, but its Job cannot be deleted. After a success, Kubernetes removes the Job when its TTL ends, and the
  // restore continues.
  return verdict.refusal === null ? null : applyResult(view, operation, verdict);
}

/**
 * Creates the Job of the check. If the Job mounts a claim with backups, it runs where the first member's volume can be mounted
 * too, because the restore needs both.
 */
function planCheckJob(
  view: ClusterView,
  operation: Operation<"Restore">,
  origin: SnapshotLocation,
): Action {
  const next = withOrigin(view, operation, origin, "checkJob");
  const mountsClaim =
    "place" in origin && origin.place.kind === "claim" && operation.isRelayed !== true;
  if (next.kind !== "checkJob" || !mountsClaim) return next;
  const first = slotOf(view, firstMemberOf(view));
  const node = first?.pod?.spec?.nodeName;
  if (first !== null && node !== undefined && !isOnSilentNode(view, first))
    return { ...next, node };
  return awaitObstacle(view, operation) ?? next;
}

/**
 * Waits for an obstacle to stopping the members, and fails the check if the obstacle lasts. Returns null if the members may stop.
 */
function awaitObstacle(view: ClusterView, operation: Operation<"Restore">): Action | null {
  const obstacle = wasDown(view, operation) ? null : reasonNotToStop(view);
  if (obstacle === null) return null;
  return stepMs(view, operation) < OBSTACLE_MS
    ? wait("AwaitMembers", `the members are not stopped yet: ${obstacle}`)
    : recordResult(view, operation, obstacle);
}

/** Records the result of the check in the journal, which must happen before its Job is deleted. */
function recordResult(
  view: ClusterView,
  operation: Operation<"Restore">,
  refusal: string | null,
): Action {
  return proceed(view, operation, { step: "CheckSource", verdict: { refusal } });
}

function applyResult(
  view: ClusterView,
  operation: Operation<"Restore">,
  { refusal }: RestoreCheckResult,
): Action {
  if (refusal === null) return awaitObstacle(view, operation) ?? stopMembers(view, operation);
  const cause =
    operation.lacksOperatorImage === true
      ? ` (Jobs could not start with the operator's image ${view.observed.defaults.image})`
      : "";
  const message = `the snapshot cannot be restored: ${refusal}${cause}. No member was stopped, and nothing was changed`;
  return finish(view, "Failed", message);
}
