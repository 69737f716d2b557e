/**
 * Writes the record of a QuorateBackup, which is an annotation with the backup's original UID and its result. A tool such as
 * Velero can recreate the object with the annotation, but with a new UID and no status. Such a copy takes no new snapshot.
 * Instead, it gets the status from the record, and so refers to the original's snapshot.
 */
import { timeText } from "../../src/base/time-text.ts";
import type { QuorateBackup, QuorateBackupStatus } from "../api/gen/types.ts";
import { canonicalJson } from "../base/json.ts";
import { QUORATE_BACKUP } from "../kube/resources.ts";
import { writeStatus } from "../kube/write-status.ts";
import { type BackupContext, refOf } from "./context.ts";
import { statusOf } from "./observed-backup.ts";
import { type BackupRecord, RECORD_ANNOTATION, currentRecord, isCopy } from "./record.ts";

/** Updates the record, and resolves with the updated backup. A copy is marked as ended here, so that it takes no snapshot. */
export async function reconcileRecord(
  context: BackupContext,
  found: QuorateBackup,
): Promise<QuorateBackup> {
  const { kube, recorder } = context;
  if (found.metadata.deletionTimestamp !== undefined) return found;
  const [backup, record] = await writeRecord(context, found);
  const { phase } = backup.status ?? {};
  // An original without a result still has to take its snapshot, and a backup that has ended already has its status.
  const isUnfinishedOriginal = record.result === undefined && !isCopy(backup);
  if (isUnfinishedOriginal || phase === "Complete" || phase === "Failed") return backup;
  const status = recordedStatus(backup, record, context.wall());
  await writeStatus(kube, QUORATE_BACKUP, backup, status);
  recorder.event(backup, "Warning", NOT_REPEATED, status.message ?? "");
  return { ...backup, status };
}

async function writeRecord(
  { kube }: BackupContext,
  backup: QuorateBackup,
): Promise<[QuorateBackup, BackupRecord]> {
  const { uid, annotations } = backup.metadata;
  const record = currentRecord(backup);
  const text = canonicalJson(record);
  if (annotations?.[RECORD_ANNOTATION] === text) return [backup, record];
  const patch = { metadata: { uid, annotations: { [RECORD_ANNOTATION]: text } } };
  return [await kube.mergePatch<QuorateBackup>(QUORATE_BACKUP, refOf(backup), patch), record];
}

const NOT_REPEATED = "NotRepeated";

/** Returns the status for a recreated backup. It is Complete if the original was, and otherwise Failed. */
function recordedStatus(
  backup: QuorateBackup,
  { result }: BackupRecord,
  now: number,
): QuorateBackupStatus {
  const hasData = result?.phase === "Complete";
  const phase = hasData ? "Complete" : "Failed";
  const { completedAt = timeText(now), message: failure = "" } = result ?? {};
  const originalOutcome = hasData
    ? `It contains the data as of ${completedAt}`
    : `The original failed (${failure}) at ${completedAt}`;
  const what =
    result === undefined
      ? "is a copy of a backup whose result is unknown"
      : `was created again. ${originalOutcome}`;
  const message = `no new snapshot was taken: this backup ${what}. To back up the current data, create a backup with another name`;
  return statusOf({ backup, now }, { ...result, phase, message, completedAt }, NOT_REPEATED);
}
