/**
 * Finds the files that an archive no longer needs for its window, the period that must stay restorable, such as the last week.
 * Pure.
 *
 * `cleanup.ts` picks an anchor, which is a snapshot from before the window, and deletes what precedes it if it may.
 */
import { manifestKey } from "../layout.ts";
import type { History, StoredBase, StoredFile } from "./inventory.ts";
import { originKey, segmentKey } from "./layout.ts";
import type { Span } from "./restorable.ts";

export interface Window {
  readonly windowMs: number;
  /** Time between two snapshots. */
  readonly everyMs: number;
  /** The present by the archiver's clock, in milliseconds since 1970. */
  readonly nowMs: number;
}

/** A snapshot from which the whole window may be restorable. If it is, the files before the snapshot are no longer needed. */
export interface Anchor {
  readonly span: Span;
  readonly base: StoredBase;
  /** The beginning of the window by the clocks of archiver and members. The snapshot must be able to restore this time. */
  readonly sinceMs: number;
  /** The beginning of the window by the clock of the object store. */
  readonly storedSinceMs: number;
}

/** Keys that must be deleted in this order. */
export type Batch = readonly string[];

/**
 * Returns the snapshots that may serve as the anchor, the newest first. `lineage` has the spans of the cluster and of the
 * clusters that it has replaced, the oldest first.
 *
 * The clocks of the archiver, the members, and the object store may be wrong, and may all be the clock of one machine. So a
 * snapshot must pass three checks:
 * - Enough snapshots have followed it to fill the window, such as 7 daily ones for a week. That count is reliable, because a
 *   monotonic clock measures the time between snapshots.
 * - By the object store's clock, it was written at least a window before the newest snapshot.
 * - It can restore `sinceMs`, the earlier of the window's beginnings by the archiver's and the members' clocks. The caller checks
 *   this.
 */
export function anchorsOf(lineage: readonly Span[], window: Window): readonly Anchor[] {
  const { windowMs, everyMs, nowMs } = window;
  const bases = lineage.flatMap((span) => span.stretch.bases.map((base) => ({ span, base })));
  const last = bases.at(-1);
  if (last === undefined || last.base.modifiedMs === null) return [];
  const sinceMs = Math.min(nowMs, last.span.toMs) - windowMs;
  const storedSinceMs = last.base.modifiedMs - windowMs;
  // The slice leaves out as many of the newest snapshots as it takes to fill the window, and at least one.
  return bases
    .slice(0, -Math.max(1, Math.floor(windowMs / everyMs)))
    .filter(({ base }) => wasLastWrittenBy(base, storedSinceMs))
    .map((each) => ({ ...each, sinceMs, storedSinceMs }))
    .toReversed();
}

/** Whether the window needs nothing of this history. */
export function isBeforeWindow(
  history: History,
  lineage: readonly Span[],
  anchor: Anchor,
): boolean {
  const isNeeded = lineage
    .slice(lineage.indexOf(anchor.span))
    .some((span) => span.history === history);
  return !isNeeded && wasLastWrittenBy(history, anchor.storedSinceMs);
}

function wasLastWrittenBy({ modifiedMs }: Pick<StoredFile, "modifiedMs">, timeMs: number): boolean {
  return modifiedMs !== null && modifiedMs <= timeMs;
}

/**
 * Returns the snapshots that the anchor and the log after it make unnecessary: older ones, and incomplete ones. An incomplete one
 * beyond that log may have lost only its manifest, and is then the only copy of its data.
 */
export function basesBefore({ span, base, storedSinceMs }: Anchor): readonly StoredBase[] {
  const { bases } = span.history;
  return bases.filter(
    (each, at) =>
      (at < bases.indexOf(base) || (!each.isComplete && each.index <= span.stretch.last)) &&
      wasLastWrittenBy(each, storedSinceMs),
  );
}

/** Returns the batches of the segments and tails before the anchor, and of all proofs but the last. */
export function logBefore({ span: { history }, base, storedSinceMs }: Anchor): readonly Batch[] {
  const { folder, tails, proofs } = history;
  const isOld = (file: Pick<StoredFile, "modifiedMs">): boolean =>
    wasLastWrittenBy(file, storedSinceMs);
  // The segment with the snapshot's last entry is kept, because it tells the time of that entry.
  const segments = history.segments.filter(({ last }) => last < base.index);
  // A tail is obsolete if its entry precedes the snapshot's last entry, or if the same entry has a newer tail.
  const isObsolete = (index: number, at: number): boolean =>
    index < base.index || tails[at + 1]?.index === index;
  return [
    segments.map((segment) => segmentKey(folder, segment)),
    tails.filter((tail, at) => isObsolete(tail.index, at) && isOld(tail)).map(({ key }) => key),
    proofs
      .slice(0, -1)
      .filter(isOld)
      .map(({ key }) => key),
  ].filter((keys) => keys.length > 0);
}

/**
 * Sorts keys for deletion. Manifests go first, so that a partly deleted snapshot does not look complete. The origin, the file
 * that describes the history, goes last.
 */
export function inDeletionOrder(keys: readonly string[], historyFolder: string): readonly string[] {
  const rank = (key: string): number => {
    const isManifest = key.endsWith(manifestKey(""));
    if (isManifest) return 0;
    return key === originKey(historyFolder) ? 2 : 1;
  };
  return keys.toSorted((a, b) => rank(a) - rank(b));
}
