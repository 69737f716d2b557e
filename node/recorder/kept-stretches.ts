/**
 * Decides which notes about the times and users of revisions a member keeps. Each note covers a range of revisions, called a
 * stretch. A note is needed as long as the store has a version from its stretch, which can be far older than the last compaction.
 */
import type { Store } from "../../src/mvcc/store.ts";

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

export interface Kept {
  /** All stretches from this position on are kept. */
  readonly recentFrom: number;
  /** The earlier positions that are kept, ascending. Each has a key's last version before the recent stretches. */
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
): Promise<Kept | null> {
  const { count } = stretches;
  const compacted = positionOf(stretches, store.compactRevision);
  const recentFrom = Math.min(Math.max(compacted, count - recentMax), count - recentMin);
  if (recentFrom <= 0) return null;
  const isNeeded = new Uint8Array(recentFrom);
  const isWhole = await store.forEachRevisionAt(stretches.endOf(recentFrom - 1), (revision) => {
    isNeeded[positionOf(stretches, revision)] = 1;
  });
  if (!isWhole) return null;
  const old: number[] = [];
  for (let at = recentFrom - 1; at >= 0 && old.length < oldMax; at--)
    if (isNeeded[at] === 1) old.push(at);
  return old.length === recentFrom ? null : { recentFrom, old: old.toReversed() };
}
