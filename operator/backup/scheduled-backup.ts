/** Reads what a schedule needs to know about one of its backups. Pure. */
import type { QuorateBackup } from "../api/gen/types.ts";
import { SCHEDULED_AT_ANNOTATION } from "./names.ts";

/** The largest tolerated difference between clocks. A scheduled time that is further ahead came from a wrong clock. */
export const SKEW_MS_MAX = 3_600_000;

/** Returns the time that the backup was scheduled for, or the creation time if a user created and labeled the backup. */
export function scheduledAt({ metadata }: QuorateBackup): number {
  return Date.parse(
    metadata.annotations?.[SCHEDULED_AT_ANNOTATION] ?? metadata.creationTimestamp ?? "",
  );
}

/**
 * Returns the time that the backup was scheduled for. If that time is far later than the creation time, which the API server has
 * set, the operator's clock was ahead. The creation time is then returned instead.
 */
export function plausibleScheduledAt(backup: QuorateBackup): number {
  const scheduled = scheduledAt(backup);
  const created = Date.parse(backup.metadata.creationTimestamp ?? "");
  return scheduled <= created + SKEW_MS_MAX ? scheduled : created;
}

export function isActive({ metadata, status }: QuorateBackup): boolean {
  const hasEnded = status?.phase === "Complete" || status?.phase === "Failed";
  return !hasEnded && metadata.deletionTimestamp === undefined;
}
