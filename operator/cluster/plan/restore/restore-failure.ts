/** Says what the reason of a failed restore Job implies. */
import type { FailureReason } from "../../../../src/backup/transfer/result.ts";

/**
 * Whether a Job that failed with this reason has certainly left the previous data in place. That is so if the Job's program
 * reported the failure itself, which it does before it replaces anything. A program that was killed or timed out may have
 * replaced the data. Running the Job again finishes the restore.
 */
export function leavesDataAlone(reason: string): boolean {
  return REASONS_BEFORE_REPLACING.has(reason);
}

const REASONS_BEFORE_REPLACING: ReadonlySet<string> = new Set<FailureReason>([
  "StoreUnreachable",
  "StoreCredentials",
  "StoreDenied",
  "StoreConflict",
  "StoreFull",
  "StoreFailed",
  "NotFound",
  "SnapshotDamaged",
  "ClusterUnavailable",
  "VolumeFull",
  "VolumeInUse",
  "Misconfigured",
]);

/** Whether a Job that failed with this reason would fail again, so that a retry cannot help. */
export function isPermanent(reason: string): boolean {
  return PERMANENT_REASONS.has(reason);
}

const PERMANENT_REASONS: ReadonlySet<string> = new Set<FailureReason>([
  "NotFound",
  "SnapshotDamaged",
  "VolumeInUse",
  "Misconfigured",
]);
