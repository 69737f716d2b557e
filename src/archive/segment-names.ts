/**
 * Names the segments, the files of an archived log. A name has the indexes of the first and the last entry, so a listing shows
 * what an archive contains:
 *
 *   000000000000a3f1-000000000000a4ff.qlog   the entries from 0xa3f1 to 0xa4ff
 *   tail.qlog                                no entries; see `TAIL_NAME`
 */

/** Entries of a log, both inclusive. */
export interface IndexRange {
  readonly first: number;
  readonly last: number;
}

/** The name of the tail, a segment without entries. It records a time up to which no entry had followed the last segment. */
export const TAIL_NAME = "tail.qlog";

const NAME = /^([0-9a-f]{16})-([0-9a-f]{16})\.qlog$/;

export function segmentName({ first, last }: IndexRange): string {
  return `${hex16(first)}-${hex16(last)}.qlog`;
}

/** Returns the range of entries in a segment's name, or null for any other name. */
export function parseSegmentName(name: string): IndexRange | null {
  const [, first = "", last = ""] = NAME.exec(name) ?? [];
  const range = { first: Number(`0x${first}`), last: Number(`0x${last}`) };
  const isRange = first !== "" && range.first <= range.last && Number.isSafeInteger(range.last);
  return isRange ? range : null;
}

/** Formats an index with 16 hexadecimal digits, so that names sort like numbers. */
export function hex16(index: number): string {
  return index.toString(16).padStart(16, "0");
}

/**
 * Returns the fewest ranges that cover the entries after `index`, in order, up to the end or to the first gap. Ranges may
 * overlap, because two archivers may have written at the same time. For 1-5, 3-9, 6-8, 10-12, and 20-25, the path after
 * index 0 is 1-5, 3-9, and 10-12.
 */
export function pathAfter<Range extends IndexRange>(
  ranges: readonly Range[],
  index: number,
): Range[] {
  const path: Range[] = [];
  let reached = index;
  // `path` covers the entries up to `reached`. Of the ranges that continue it without a gap, `best` reaches farthest.
  let best: Range | null = null;
  for (const range of ranges.toSorted((a, b) => a.first - b.first)) {
    // This range and all later ones begin too late to continue `path`, so no range can beat `best` any more.
    if (range.first > reached + 1 && best !== null) {
      path.push(best);
      reached = best.last;
      best = null;
    }
    // If the range does not continue the path even now, there is a gap.
    if (range.first > reached + 1) break;
    if (range.last > (best?.last ?? reached)) best = range;
  }
  if (best !== null) path.push(best);
  return path;
}

/**
 * Returns the ranges to read after a snapshot whose last entry is `index`. They begin with the range that has this entry, if
 * there is one, because that segment may tell when the entry was applied.
 */
export function pathFromSnapshot<Range extends IndexRange>(
  ranges: readonly Range[],
  index: number,
): Range[] {
  const path = pathAfter(ranges, index - 1);
  return path.length > 0 ? path : pathAfter(ranges, index);
}

/** Returns the gaps between the ranges. */
export function missingBetween(ranges: readonly IndexRange[]): IndexRange[] {
  const missing: IndexRange[] = [];
  let reached: number | null = null;
  for (const { first, last } of ranges.toSorted((a, b) => a.first - b.first)) {
    if (reached !== null && first > reached + 1)
      missing.push({ first: reached + 1, last: first - 1 });
    reached = Math.max(reached ?? 0, last);
  }
  return missing;
}
