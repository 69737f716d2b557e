/**
 * Keeps a QuorateBackup connected to its data when a tool such as Velero saves the object and restores it. The restored object is
 * called a *copy*. The data is stored under the original's UID, but the copy has another UID, and may have no status. Annotations
 * survive, so the operator records the UID and the final status in one, the *record*.
 *
 * An object that a user creates from a manifest is a new backup, not a copy, in these cases:
 * - The manifest has no record, as when the original manifest is applied again.
 * - The manifest was exported with its record and then edited, so that the record is of another backup (see `BackupRecord.of`).
 */
import { withBackupDefaults } from "../api/apply-defaults.ts";
import type { QuorateBackup, QuorateBackupStatus } from "../api/gen/types.ts";
import { digestOf } from "../base/digest.ts";
import { parseObject } from "../base/json.ts";
import { VELERO_LABEL } from "../cluster/model/names.ts";

/** Annotation of a QuorateBackup: its record. */
export const RECORD_ANNOTATION = "quorate.io/record";

/** The content of the annotation. Operators of other versions read it, so its format must stay compatible. */
export interface BackupRecord {
  /**
   * Identifies the backup that the record belongs to: its name, and a digest of its cluster, destination, and compression. A
   * backup that differs in any of these ignores the record.
   */
  readonly of: string;
  /** UID of the original QuorateBackup, under which the data is stored. Null if it is not known. */
  readonly uid: string | null;
  /** The final status; absent until the backup has ended. */
  readonly result?: QuorateBackupStatus;
}

/** Returns the value that `BackupRecord.of` has in this backup's own record. */
function identityOf({ metadata, spec }: QuorateBackup): string {
  const { clusterRef, destination, compression } = withBackupDefaults(spec);
  return `${metadata.name}/${digestOf([clusterRef, destination, compression])}`;
}

function parseRecord(text: string | undefined, backup: QuorateBackup): BackupRecord | null {
  const { of, uid, result } = parseObject(text) ?? {};
  if (of !== identityOf(backup) || (uid !== null && typeof uid !== "string")) return null;
  const { phase } = (result ?? {}) as QuorateBackupStatus;
  const hasEnded = phase === "Complete" || phase === "Failed";
  return {
    of: identityOf(backup),
    uid,
    ...(hasEnded ? { result: result as QuorateBackupStatus } : {}),
  };
}

/** Returns the record in the backup's annotation. Returns null if there is none yet, or if it is invalid or of another backup. */
export function recordOn(backup: QuorateBackup): BackupRecord | null {
  return parseRecord(backup.metadata.annotations?.[RECORD_ANNOTATION], backup);
}

/**
 * Returns the UID under which the backup's data is stored: in the name of its folder, or on its VolumeSnapshot. For a copy, that
 * is the original's UID. If neither the record nor the status has a UID, the result is the object's own.
 */
export function storedUid(backup: QuorateBackup): string {
  const { metadata, status } = backup;
  // The URI in the status ends with `-UID/FILE`. That is the only source of the UID if a backup of an older operator, which has
  // no record, was restored with its status.
  const inUri = /-([\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})\/[^/]+$/.exec(status?.uri ?? "")?.[1];
  return recordOn(backup)?.uid ?? inUri ?? metadata.uid ?? "";
}

/**
 * Whether the backup is a copy, whose data was stored for another QuorateBackup. That original may still exist, in another
 * namespace or Kubernetes cluster.
 */
export function isCopy(backup: QuorateBackup): boolean {
  // `newRecord` writes a null UID for a copy whose original is unknown. Comparing UIDs would miss such a copy, because
  // `storedUid` then falls back to the copy's own UID.
  const isOriginalUnknown = recordOn(backup)?.uid === null;
  return isOriginalUnknown || storedUid(backup) !== backup.metadata.uid;
}

/** Returns the record that the backup should have now. A record is created once, and gets its result when the backup ends. */
export function currentRecord(backup: QuorateBackup): BackupRecord {
  const { status } = backup;
  const record = recordOn(backup) ?? newRecord(backup);
  const hasEnded = status?.phase === "Complete" || status?.phase === "Failed";
  if (record.result !== undefined || !hasEnded) return record;
  const {
    conditions: _conditions,
    observedGeneration: _generation,
    jobTemplate: _jobTemplate,
    ...result
  } = status;
  return { ...record, result };
}

/**
 * Returns the first record for a backup that has none of its own. The record's UID is normally the backup's own. For a copy, it
 * is the original's UID from the status, or null if the copy has no status.
 */
function newRecord(backup: QuorateBackup): BackupRecord {
  const { metadata, status } = backup;
  // Velero labels the objects that it restores. If such a backup has neither a status nor a record, nothing tells the UID of the
  // original.
  const isRestoredWithoutStatus =
    status?.phase === undefined && metadata.labels?.[VELERO_LABEL] !== undefined;
  // A new backup has the label too if a user has exported a restored backup and edited the manifest. The annotation reveals that
  // case: this backup has no record of its own, so any record in the annotation was written for another backup.
  const hasForeignRecord = metadata.annotations?.[RECORD_ANNOTATION] !== undefined;
  const isUidUnknown = isRestoredWithoutStatus && !hasForeignRecord;
  return { of: identityOf(backup), uid: isUidUnknown ? null : storedUid(backup) };
}
