/**
 * Keeps a QuorateBackup connected to its data when a tool such as Velero saves the object and restores it. The data is stored
 * under the object's UID, but the restored copy has another UID, and may have no status. Annotations survive, so the operator
 * records the UID and the final status in one, the *record*.
 *
 * A manifest that is applied again has no record, so it is a new backup.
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
   * Identifies the backup that the record belongs to: its name, and a digest of its cluster, destination, and compression. If a
   * manifest is copied with its record and one of these is changed, the new backup ignores the record.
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

/** The UID in the name of the backup's folder, or on its VolumeSnapshot. */
export function storedUid(backup: QuorateBackup): string {
  const { metadata, status } = backup;
  // The URI in the status ends with `-UID/FILE`. That is the only source of the UID if a backup of an older operator, which has
  // no record, was restored with its status.
  const inUri = /-([\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})\/[^/]+$/.exec(status?.uri ?? "")?.[1];
  return recordOn(backup)?.uid ?? inUri ?? metadata.uid ?? "";
}

/**
 * Whether the data was stored for another QuorateBackup. That original may still exist, in another namespace or Kubernetes
 * cluster.
 */
export function isCopy(backup: QuorateBackup): boolean {
  // A record has no UID only if Velero has restored the backup: see `newRecord`.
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

/** Returns the first record for a backup that has none of its own. */
function newRecord(backup: QuorateBackup): BackupRecord {
  const { metadata, status } = backup;
  // Velero labels the objects that it restores. If such a backup has neither a status nor a record, nothing tells the UID of the
  // original.
  const isRestoredWithoutStatus =
    status?.phase === undefined && metadata.labels?.[VELERO_LABEL] !== undefined;
  // The label can also come from copying the manifest of a restored backup. The copy then has that backup's record too, and is a
  // new backup.
  const hasForeignRecord = metadata.annotations?.[RECORD_ANNOTATION] !== undefined;
  const isUidUnknown = isRestoredWithoutStatus && !hasForeignRecord;
  return { of: identityOf(backup), uid: isUidUnknown ? null : storedUid(backup) };
}
