/** Labels, annotations and names of the objects that belong to backups. */

/** Label of backups' Jobs and pods. Its value is the name of the backup. */
export const BACKUP_LABEL = "quorate.io/backup";
/** Label of the objects of an archive and their pods. Its value is the name of the cluster. */
export const ARCHIVE_LABEL = "quorate.io/archive";
/** Label of pods that use a volume which only one node can mount. Its value is a digest of the claim's name. */
export const CLAIM_LABEL = "quorate.io/claim";
/** Label of backups that a schedule created. Its value is the name of the schedule. */
export const SCHEDULE_LABEL = "quorate.io/schedule";
/** Annotation of backups that a schedule created. Its value is the scheduled time, in RFC 3339. */
export const SCHEDULED_AT_ANNOTATION = "quorate.io/scheduled-at";
/** Annotation of the VolumeSnapshot of a backup. Its value is the UID of the QuorateBackup. */
export const BACKUP_UID_ANNOTATION = "quorate.io/backup-uid";
/** Finalizer of a backup with `deletionPolicy: Delete`, removed after its file or VolumeSnapshot was deleted or left behind. */
export const FILE_FINALIZER = "quorate.io/stored-file";
/** Annotation that users set to "true" to delete a backup whose store cannot be reached. The stored file is left behind. */
export const ABANDON_FILE_ANNOTATION = "quorate.io/abandon-stored-file";
/** Annotation that users set to "true" so that `deletionPolicy: Delete` applies although no newer backup has the data. */
export const GIVE_UP_ANNOTATION = "quorate.io/give-up-data";

/**
 * Returns the name of a backup's Job. It is deterministic, so that an operator that was killed after creating the Job finds it
 * again. Names of backups are short enough for the suffix.
 */
export function jobNameOf(backup: string, purpose: "backup" | "delete"): string {
  return `${backup}-${purpose}`;
}

/** Name of the Job that checks whether the files of a schedule's backups exist. */
export function existsJobName(schedule: string): string {
  return `${schedule}-exists`;
}

/** Name of the Deployment that archives a cluster, and of what belongs to it. */
export function archiveName(cluster: string): string {
  return `${cluster}-archive`;
}

/** Name of the Job that verifies an archive by restoring it. */
export function proofName(cluster: string): string {
  return `${archiveName(cluster)}-prove`;
}
