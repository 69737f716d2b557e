/** Decides which backups of a schedule have expired. Pure. */
import {
  type Copy,
  type Keeper,
  type ReasonToKeep,
  type StoredCopy,
  type Waiver,
  reasonToKeep,
} from "../../src/base/copies.ts";

/** How many backups each rule keeps. A backup stays if any rule keeps it. */
export interface Retention {
  readonly keepLast?: number | undefined;
  readonly hourly?: number | undefined;
  readonly daily?: number | undefined;
  readonly weekly?: number | undefined;
  readonly monthly?: number | undefined;
}

/** A backup that is complete or has failed. Times are in milliseconds since 1970. */
export interface EndedBackup {
  readonly name: string;
  /** The scheduled time. */
  readonly at: number;
  /** `missing` means that the backup was complete, but its snapshot has disappeared. */
  readonly outcome: "verified" | "unverified" | "missing" | "failed";
  /** Null for a failed backup that is not known to have stored anything. */
  readonly data: BackupData | null;
  readonly waiver: Waiver | null;
}

export interface BackupData {
  /** Each empty start, restore, and recovery gives a cluster another ID. */
  readonly clusterId: string;
  readonly revision: number;
  readonly isConfirmed: boolean;
}

/** A backup that the retention no longer asks for, with what decides whether it may be deleted. */
export interface Surplus {
  readonly name: string;
  readonly copy: Copy;
  readonly keepers: readonly Keeper[];
  readonly waiver: Waiver | null;
}

export interface RetentionPlan {
  /** The backups to delete, oldest first. */
  readonly expired: readonly Surplus[];
  /** The backups that stay although the retention does not ask for them, newest first. */
  readonly held: readonly { readonly name: string; readonly reason: ReasonToKeep }[];
}

/** The newest failed backups are kept for diagnosis even after a newer backup has succeeded. */
const FAILED_KEPT = 3;
const HOUR_MS = 3_600_000;
const DAY_MS = 86_400_000;

/**
 * A backup expires if no rule keeps it, and a newer, verified backup that stays contains it. Days, weeks (from Monday), and
 * months follow `timeZone`.
 *
 * A missing backup expires only when it would if it existed, because its file may come back. But it never causes another backup
 * to expire. For example, with `keepLast: 2` and three backups of which the newest is missing, all three stay.
 */
export function planRetention(
  backups: readonly EndedBackup[],
  retention: Retention,
  timeZone: string,
): RetentionPlan {
  const newestFirst = backups.toSorted((a, b) => b.at - a.at || (a.name < b.name ? 1 : -1));
  const successes = newestFirst.filter(({ outcome }) => outcome !== "failed");
  const existing = successes.filter(({ outcome }) => outcome !== "missing");
  const { copies, firstAfterFall } = copiesOf(newestFirst.toReversed());
  const wanted = new Set([
    ...keptSuccesses(successes, retention, timeZone),
    ...keptSuccesses(existing, retention, timeZone),
    ...newestFirst.filter(({ outcome }) => outcome === "failed").slice(0, FAILED_KEPT),
    ...firstAfterFall,
  ]);
  const expired: Surplus[] = [];
  const held: RetentionPlan["held"][number][] = [];
  let keepers: readonly Keeper[] = [];
  for (const backup of newestFirst) {
    const { name, outcome, waiver } = backup;
    const copy: Copy = copies.get(backup) ?? { kind: "empty" };
    // Until a newer backup has been verified, the failures show what is wrong.
    const isWanted = wanted.has(backup) || (copy.kind === "empty" && keepers.length === 0);
    if (!isWanted) {
      const reason = reasonToKeep(copy, keepers, waiver);
      if (reason === null) {
        expired.unshift({ name, copy, keepers, waiver });
        continue;
      }
      held.push({ name, reason });
    }
    if (outcome === "verified" && copy.kind === "stored") keepers = [...keepers, copy];
  }
  return { expired, held };
}

/**
 * Assigns each backup to its history. A cluster that goes back to older disks keeps its ID, so a fall of the revision begins
 * another history too. The first backup after the fall has to stay, since later ones may have overtaken the earlier history.
 */
function copiesOf(oldestFirst: readonly EndedBackup[]): {
  readonly copies: ReadonlyMap<EndedBackup, StoredCopy>;
  readonly firstAfterFall: readonly EndedBackup[];
} {
  const copies = new Map<EndedBackup, StoredCopy>();
  const firstAfterFall: EndedBackup[] = [];
  const lastById = new Map<string, StoredCopy>();
  for (const backup of oldestFirst) {
    if (backup.data === null) continue;
    const { clusterId, revision, isConfirmed } = backup.data;
    const last = lastById.get(clusterId);
    const hasFallen = last !== undefined && revision < last.revision;
    if (hasFallen) firstAfterFall.push(backup);
    const history = hasFallen ? `${clusterId}/${backup.name}` : (last?.history ?? clusterId);
    const copy: StoredCopy = { kind: "stored", history, revision, isConfirmed };
    copies.set(backup, copy);
    lastById.set(clusterId, copy);
  }
  return { copies, firstAfterFall };
}

function keptSuccesses(
  newestFirst: readonly EndedBackup[],
  retention: Retention,
  timeZone: string,
): EndedBackup[] {
  const rules: readonly [number | undefined, (at: number) => string | number][] = [
    [retention.hourly, (at) => Math.floor(at / HOUR_MS)],
    [retention.daily, (at) => dayOf(at, timeZone)],
    [retention.weekly, (at) => Math.floor((dayOf(at, timeZone) + DAYS_FROM_MONDAY) / 7)],
    [retention.monthly, (at) => localDate(at, timeZone).slice(0, "2026-11".length)],
  ];
  const counts = [retention.keepLast, ...rules.map(([count]) => count)];
  // A retention without any rule keeps everything.
  if (counts.every((count) => count === undefined)) return [...newestFirst];
  return [
    ...newestFirst.slice(0, retention.keepLast ?? 0),
    ...rules.flatMap(([count, periodOf]) => newestOfPeriods(newestFirst, count ?? 0, periodOf)),
  ];
}

/** 1 January 1970 was a Thursday, three days after a Monday. */
const DAYS_FROM_MONDAY = 3;

/** Returns the newest backup of each of the last `count` periods that have a backup. A period is an hour, day, week, or month. */
function newestOfPeriods(
  newestFirst: readonly EndedBackup[],
  count: number,
  periodOf: (at: number) => string | number,
): EndedBackup[] {
  const periods = new Map<string | number, EndedBackup>();
  for (const backup of newestFirst) {
    const period = periodOf(backup.at);
    if (!periods.has(period) && periods.size < count) periods.set(period, backup);
  }
  return [...periods.values()];
}

/** Days since 1970 in the calendar of the time zone. */
function dayOf(at: number, timeZone: string): number {
  return Date.parse(`${localDate(at, timeZone)}T00:00:00Z`) / DAY_MS;
}

/** Returns the date in the time zone, such as `2026-11-29`. */
function localDate(at: number, timeZone: string): string {
  const format = new Intl.DateTimeFormat("en", {
    timeZone,
    year: "numeric",
    month: "2-digit",
    day: "2-digit",
  });
  const parts = new Map(format.formatToParts(at).map(({ type, value }) => [type, value]));
  return ["year", "month", "day"].map((type) => parts.get(type as "year") ?? "").join("-");
}
