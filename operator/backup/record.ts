/**
 * Records a backup's UID and status in an annotation, so that a copy of the backup refers to the same data. Velero creates such a
 * copy with another UID and without a status. A manifest that is applied again has no such annotation, so it is a new backup.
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
   * The backup's name, and a digest of its cluster, destination, and compression. If they differ, the record is of another
   * backup.
   */
  readonly of: string;
  /** UID of the original QuorateBackup, under which the data is stored. Null if it is not known. */
  readonly uid: string | null;
  /** The final status; absent until the backup has ended. */
  readonly result?: QuorateBackupStatus;
}

function keyOf({ metadata, spec }: QuorateBackup): string {
  const { clusterRef, destination, compression } = withBackupDefaults(spec);
  return `${metadata.name}/${digestOf([clusterRef, destination, compression])}`;
}

function parseRecord(text: string | undefined, backup: QuorateBackup): BackupRecord | null {
  const { of, uid, result } = parseObject(text) ?? {};
  if (of !== keyOf(backup) || (uid !== null && typeof uid !== "string")) return null;
  const { phase } = (result ?? {}) as QuorateBackupStatus;
  const hasEnded = phase === "Complete" || phase === "Failed";
  return {
    of: keyOf(backup),
    uid,
    ...(hasEnded ? { result: result as QuorateBackupStatus } : {}),
  };
}

/** Returns the record in the backup's annotation, or null if the operator has not seen this backup yet. */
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
  return recordOn(backup)?.uid === null || storedUid(backup) !== backup.metadata.uid;
}

/** Returns the record that the backup should have now. A record is created once, and gets its result when the backup ends. */
export function currentRecord(backup: QuorateBackup): BackupRecord {
  const { status } = backup;
  const record = recordOn(backup) ?? newRecord(backup);
  const hasEnded = status?.phase === "Complete" || status?.phase === "Failed";
  if (record.result !== undefined || !hasEnded) return record;
  const { conditions: _, observedGeneration: __, jobTemplate: ___, ...result } = status;
  return { ...record, result };
}

/** Returns the first record for a backup that has none of its own. */
function newRecord(backup: QuorateBackup): BackupRecord {
  const { metadata, status } = backup;
  // Velero has restored this backup with neither a status nor a record, so the original's UID is unknown.
  const isRestored = status?.phase === undefined && metadata.labels?.[VELERO_LABEL] !== undefined;
  // The record of another backup shows that this one was made from that backup's manifest. It is then new, despite the label.
  const hasForeignRecord = metadata.annotations?.[RECORD_ANNOTATION] !== undefined;
  return { of: keyOf(backup), uid: isRestored && !hasForeignRecord ? null : storedUid(backup) };
}
