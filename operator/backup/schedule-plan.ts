/**
 * Decides whether a QuorateBackupSchedule creates a backup now, much as a CronJob does for Jobs. The functions are pure, and
 * reconcile-schedule.ts carries out the decision. All times are milliseconds since 1970.
 */
import type { Schedule } from "./cron.ts";

export interface ObservedSchedule {
  readonly now: number;
  readonly schedule: Schedule;
  readonly createdAt: number;
  readonly suspend: boolean;
  /** Whether the first backup starts immediately instead of at the first scheduled time. */
  readonly immediate: boolean;
  readonly concurrencyPolicy: "Forbid" | "Replace";
  /** How long after its scheduled time a backup may still start. */
  readonly startingDeadlineMs: number;
  /** The newest scheduled time that has a backup, according to the status and the existing backups. */
  readonly lastAt: number | null;
  /** Backups of this schedule that have not ended. */
  readonly active: readonly string[];
}

export type ScheduleAction =
  /** Create the backup for the time `at`, after deleting the unfinished backups in `replace`. */
  | { readonly kind: "create"; readonly at: number; readonly replace: readonly string[] }
  /** A backup is due, but the previous one is still running. After `until`, it is too late to start the new one. */
  | { readonly kind: "blocked"; readonly at: number; readonly until: number }
  /** No backup is due before `until`, which is null if the schedule has no next time or is suspended. */
  | { readonly kind: "wait"; readonly until: number | null };

export interface ScheduleDecision {
  readonly action: ScheduleAction;
  /** The next scheduled time; null if there is none or the schedule is suspended. */
  readonly next: number | null;
  /** Scheduled times since `lastAt` (or the schedule's creation) that passed without a backup. Counted up to 100. */
  readonly missed: number;
}

export function planSchedule(observed: ObservedSchedule): ScheduleDecision {
  const { now, schedule } = observed;
  const next = observed.suspend ? null : schedule.next(now);
  const wait: ScheduleDecision = {
    action: { kind: "wait", until: next },
    next,
    missed: countMissed(observed, null),
  };
  const at = observed.suspend ? null : dueTimeOf(observed);
  if (at === null) return wait;
  const missed = countMissed(observed, at);
  if (observed.active.length === 0 || observed.concurrencyPolicy === "Replace")
    return { action: { kind: "create", at, replace: observed.active }, next, missed };
  // The backup can wait until its starting deadline, or until the next scheduled time takes its place.
  const until = Math.min(at + observed.startingDeadlineMs, next ?? Number.POSITIVE_INFINITY);
  return { action: { kind: "blocked", at, until }, next, missed };
}

/** The newest scheduled time that has no backup yet and whose starting deadline has not passed; null if there is none. */
function dueTimeOf(observed: ObservedSchedule): number | null {
  const { now, schedule, createdAt, lastAt } = observed;
  // An immediate first backup gets the schedule's creation time, however late it is first seen.
  if (observed.immediate && lastAt === null) return createdAt;
  const at = schedule.last(now);
  if (at === null || at <= (lastAt ?? createdAt)) return null;
  return now - at <= observed.startingDeadlineMs ? at : null;
}

/** Counts the scheduled times that have passed without a backup. The time `due` does not count, because it can still get one. */
function countMissed(
  { now, schedule, createdAt, lastAt }: ObservedSchedule,
  due: number | null,
): number {
  const countedFrom = lastAt ?? createdAt;
  const passed = schedule.count(countedFrom, now);
  // An immediate first backup is due at `createdAt`, which is not among the counted times.
  const includesDue = due !== null && due > countedFrom;
  return includesDue ? Math.max(0, passed - 1) : passed;
}

/**
 * Returns the name of the backup for the time `at`, such as nightly-20250131-020000, with at most 253 characters. The name is
 * deterministic, so that a repeated attempt finds the existing backup.
 */
export function backupNameOf(schedule: string, at: number): string {
  const [date = "", time = ""] = new Date(at).toISOString().split("T");
  const suffix = `${date.replaceAll("-", "")}-${time.slice(0, "02:00:00".length).replaceAll(":", "")}`;
  return `${schedule.slice(0, 253 - suffix.length - 1)}-${suffix}`;
}
