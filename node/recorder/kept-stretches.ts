/**
 * Decides which notes about the times and users of revisions a member keeps. Each note covers a range of revisions. It is needed
 * as long as the store has a version from that range, and such a version can be far older than the last compaction.
 */
import type { Store } from "../../src/mvcc/store.ts";

export type VersionIndex = Pick<Store, "compactRevision" | "forEachRevisionAt">;

/** In the order of their revisions. More may be added while `findKept` runs. */
export interface Stretches {
  readonly count: number;
  /** The last revision of the stretch. */
  endOf(position: number): number;
}

export interface KeptLimits {
  /** So many of the newest stretches are kept in any case. At least 1. */
  readonly recentMin: number;
  /** Of those since the last compaction. Older ones are treated as if they were compacted. */
  readonly recentMax: number;
  /** Of those before the recent ones. The oldest are dropped first. */
  readonly oldMax: number;
}

export interface Kept {
  /** All stretches from this position on. */
  readonly recentFrom: number;
  /** The positions before it that have the last version of a key up to there, ascending. */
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

/** Walks the key index in slices. Resolves with null if there is nothing to drop, or if the store was closed meanwhile. */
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
