/** The first part of a restore in place: a Job verifies the snapshot while the members run. */
import { unreachable } from "../../../src/base/assert.ts";
import { type Action, wait } from "../model/action.ts";
import type { RestoreCheckResult, Operation } from "../model/journal.ts";
import { finish, proceed } from "../model/step.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { ONLY_NEW, withOrigin } from "./restore-job.ts";

/** How long to wait for a snapshot that may still appear, while the members run. */
const SOURCE_MS = 600_000;

export function stopMembers(view: ClusterView, operation: Operation<"Restore">): Action {
  return proceed(view, operation, { step: "StopMembers" }, { size: 0, wakeSize: null });
}

/** Verifies the snapshot before any member stops. */
export function planSnapshotCheck(view: ClusterView, operation: Operation<"Restore">): Action {
  const { check, now } = view.observed;
  if (check === null) return wait("AwaitSource", "the snapshot has not been looked up yet");
  if (operation.verdict !== null)
    return check.kind === "absent"
      ? applyResult(view, operation, operation.verdict)
      : { kind: "deleteCheckJob" };
  if (isCanceled(view, operation))
    return recordResult(view, operation, "its QuorateTask was deleted");
  const isLate = now - Date.parse(operation.startedAt) > SOURCE_MS;
  switch (check.kind) {
    case "absent": {
      const { source } = check;
      if (source.kind === "found") return withOrigin(view, operation, source.origin, "checkJob");
      if (source.kind === "volume") return recordResult(view, operation, ONLY_NEW);
      return source.kind === "refused" || isLate
        ? recordResult(view, operation, source.message)
        : wait(source.reason, source.message, 5_000);
    }
    case "running": {
      const { note } = check;
      // Without a problem the check may take as long as a large snapshot needs.
      if (note !== "" && isLate)
        return recordResult(
          view,
          operation,
          `it could not be verified within ten minutes: ${note}`,
        );
      const more = note === "" ? "" : `: ${note}`;
      return wait("AwaitCheck", `the snapshot is being verified before the members stop${more}`);
    }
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

/** Whether the task was deleted, which cancels the restore before any member stops. */
function isCanceled({ observed }: ClusterView, { task }: Operation<"Restore">): boolean {
  return task !== null && !observed.tasks.some(({ metadata }) => metadata.uid === task);
}

/** The result is recorded before its Job is deleted. */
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
  return refusal === null
    ? stopMembers(view, operation)
    : finish(
        view,
        "Failed",
        `the snapshot cannot be restored: ${refusal}. No member was stopped, and nothing was changed`,
      );
}
