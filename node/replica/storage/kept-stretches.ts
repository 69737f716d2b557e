/**
 * A member notes when each revision was written (log-times.ts) and by which user (authors.ts). This file decides which of those
 * notes it may drop. Each note covers a range of revisions, called a stretch, and has a position in the list of notes.
 *
 * A note is needed as long as the store has a version of a key from its stretch. That can be far older than the last compaction:
 * a key that was written once, a year ago, still needs that note. So two groups of stretches are kept:
 *
 * - The recent stretches, which are normally those since the last compaction, are all kept.
 * - An old stretch is kept only if a key was last written in it, not counting the writes of the recent stretches.
 */
import type { Store } from "../../../src/mvcc/store.ts";

export type VersionIndex = Pick<Store, "compactRevision" | "forEachRevisionAt">;

/** Stretches in the order of their revisions. More may be added while `findKept` runs. */
export interface Stretches {
  readonly count: number;
  /** The last revision of the stretch. */
  endOf(position: number): number;
}

export interface KeptLimits {
  /** This many of the newest stretches are always kept. At least 1. */
  readonly recentMin: number;
  /** The most stretches since the last compaction that count as recent. Older ones are treated as if they were compacted. */
  readonly recentMax: number;
  /** The most stretches that are kept before the recent ones. The oldest are dropped first. */
  readonly oldMax: number;
}

export interface KeptStretches {
  /** All stretches from this position on are kept. */
  readonly recentFrom: number;
  /** The positions of the old stretches that are kept, ascending. */
  readonly old: readonly number[];
}

/** The position of the first stretch that does not end before `revision`; `count` if there is none. */
export function positionOf(stretches: Stretches, revision: number): number {
  let low = 0;
  let high = stretches.count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (stretches.endOf(middle) < revision) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * Walks the key index in slices, and resolves with the stretches to keep. Resolves with null if there is nothing to drop, or if
 * the store was closed meanwhile.
 */
export async function findKept(
  store: VersionIndex,
  stretches: Stretches,
  { recentMin, recentMax, oldMax }: KeptLimits,
): Promise<KeptStretches | null> {
  const { count } = stretches;
  const compactionPosition = positionOf(stretches, store.compactRevision);
  // The recent stretches begin at the last compaction, but there are at most `recentMax` and at least `recentMin` of them.
  const recentFrom = Math.min(Math.max(compactionPosition, count - recentMax), count - recentMin);
  if (recentFrom <= 0) return null;
  const isNeeded = new Uint8Array(recentFrom);
  const lastOldRevision = stretches.endOf(recentFrom - 1);
  // Visits the revision of the version that each key had at `lastOldRevision`.
  const isWalkComplete = await store.forEachRevisionAt(lastOldRevision, (revision) => {
    isNeeded[positionOf(stretches, revision)] = 1;
  });
  if (!isWalkComplete) return null;
  const old: number[] = [];
  for (let at = recentFrom - 1; at >= 0 && old.length < oldMax; at--)
    if (isNeeded[at] === 1) old.push(at);
  const keepsAll = old.length === recentFrom;
  return keepsAll ? null : { recentFrom, old: old.toReversed() };
}
