/**
 * Declares the report on what fills the store, which `quorate ctl usage` prints. It is based on a count, which adds up the sizes
 * of the versions of keys in a cluster or in a snapshot file. The size of a version is that of its key and value, plus about 15
 * bytes for its revisions.
 */
import type { Report, ShownKey } from "./report.ts";
import type { ShownLimit } from "./writers-report.ts";

/**
 * A warning is due if the store would reach its quota within this time, at the rate at which it has just been growing. The time
 * is short because that rate is measured over a few minutes at most.
 */
export const NEAR_FULL_MS = 3_600_000;
/** Growth that was measured over less than this time is no trend. It may be a burst, or the history between two compactions. */
export const TREND_MS_MIN = 3_600_000;

export type UsageBy = "prefix" | "resource" | "namespace";

/** The figures for a group of keys. A figure is null if it is not known, such as the growth if there is no earlier count. */
export interface UsageFigures {
  readonly keys: number;
  /** The current versions. */
  readonly liveBytes: number;
  /** Older versions and deletions, which a compaction removes. */
  readonly historyBytes: number | null;
  /** The change of live and history bytes together since `UsageReport.sinceUnixMs`. May be negative. */
  readonly grewBytes: number | null;
  /** Puts and deletes, in the last five minutes or since the last compaction. */
  readonly writesPerSecond: number | null;
  /** The largest current version. */
  readonly largestBytes: number | null;
}

export interface UsageRow extends UsageFigures {
  /** A prefix, a key, a resource such as `pods` or `certificates.cert-manager.io`, or a namespace. */
  readonly name: string;
  /** The prefix to descend into; null for a single key and for a namespace. */
  readonly prefix: ShownKey | null;
  /** Set if the row is a single key. */
  readonly key: ShownKey | null;
  /** Set if exactly this prefix has a size limit. */
  readonly limit: ShownLimit | null;
}

export interface UsageReport extends Report {
  readonly prefix: ShownKey;
  readonly by: UsageBy;
  readonly revision: number;
  /** How old the figures are; null for a snapshot file. */
  readonly ageMs: number | null;
  /** The time from which growth is measured; null without an earlier count. */
  readonly sinceUnixMs: number | null;
  /** The period over which `writesPerSecond` was measured; 0 if there is none. */
  readonly writesMs: number;
  /** Whether keys are left out because the user may not read them. */
  readonly isPartial: boolean;
  readonly total: UsageFigures;
  /** The largest first, by live and history bytes together. */
  readonly rows: readonly UsageRow[];
  /** What is in `total` but in no row; null if there is nothing. */
  readonly other: UsageFigures | null;
  /** The keys with the largest current versions. */
  readonly largest: readonly { readonly key: ShownKey; readonly bytes: number }[];
  /** The size limits that apply to keys under the prefix, including limits whose prefix has no row. */
  readonly limits: readonly ShownLimit[];
  /** The whole store of the member that has answered; null for a snapshot file. */
  readonly space: UsageSpace | null;
}

export interface UsageSpace {
  readonly dbBytes: number;
  /** The part of `dbBytes` that counts toward the quota. */
  readonly quotaUsedBytes: number;
  /** Null if there is no quota, or the member does not tell it. */
  readonly quotaBytes: number | null;
  /**
   * The time until the quota is reached; null if never or unknown. This is the sooner of two forecasts: one from the growth of
   * the last few minutes, and one from the growth since `UsageReport.sinceUnixMs`.
   */
  readonly fullInMs: number | null;
  /** The length of the period over which the growth for `fullInMs` was measured; null if it is not known. */
  readonly growthMs: number | null;
}

export function limitsWithoutRow({ limits, rows }: UsageReport): ShownLimit[] {
  return limits.filter(({ prefix }) => !rows.some((row) => row.prefix?.base64 === prefix.base64));
}
