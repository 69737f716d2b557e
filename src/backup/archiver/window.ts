/**
 * Decides which files an archive no longer needs for its window, the period that must stay restorable, such as the last week. No
 * other code deletes from an archive, except for a snapshot that has just been found damaged. Pure.
 *
 * The cleanup in `bases.ts` picks an anchor, which is a snapshot from before the window, and deletes what precedes it.
 */
import { manifestKey } from "../layout.ts";
import { CLUSTERS_KEPT, type Succession, endsWith } from "../succession.ts";
import type { History, StoredBase, StoredFile } from "./inventory.ts";
import { originKey, segmentKey } from "./layout.ts";
import type { ArchivedPeriod } from "./lineage.ts";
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

/**
 * Returns the last period of each history whose last state is kept beyond the window. The two kinds are counted separately, so
 * that histories which were restored do not push out one that was not.
 */
export function keptEnds(
  folder: Succession<ArchivedPeriod>,
  own: string,
): readonly ArchivedPeriod[] {
  return (["open", "restored"] as const).flatMap((fate) =>
    endsWith(fate, folder)
      .filter(({ name }) => name !== own)
      .slice(-CLUSTERS_KEPT),
  );
}

/**
 * Returns the keys to delete, in batches from old to new. If the object store's retention policy protects a key, only the rest of
 * that batch has to wait. The caller must have read the anchor, and found that it restores the beginning of the window. The plan
 * does not depend on the files that it deletes, so after an interruption the next plan continues the work.
 */
export function planRemoval(
  histories: readonly History[],
  lineage: readonly Span[],
  anchor: Anchor,
  kept: readonly ArchivedPeriod[],
): readonly Batch[] {
  const batches = histories
    .filter((history) => isBeforeWindow(history, lineage, anchor))
    .filter((history) => !kept.some((end) => end.history === history))
    .map(({ folder, keys }) => inDeletionOrder(keys, folder));
  return [...batches, ...removalWithin(anchor)].filter((keys) => keys.length > 0);
}

/**
 * Plans to reduce each kept history that lies before the window to its last snapshot and the log after it. Each of these
 * snapshots is an anchor of its own, which the caller must read before it deletes the batches.
 */
export function planTrims(
  lineage: readonly Span[],
  windowAnchor: Anchor,
  kept: readonly ArchivedPeriod[],
): readonly { readonly anchor: Anchor; readonly batches: readonly Batch[] }[] {
  return kept.flatMap(({ history, span }) => {
    const base = span?.stretch.bases.at(-1);
    if (span === null || base === undefined || !isBeforeWindow(history, lineage, windowAnchor))
      return [];
    const anchor = { ...windowAnchor, span, base, sinceMs: span.toMs };
    const batches = removalWithin(anchor).filter((keys) => keys.length > 0);
    return batches.length === 0 ? [] : [{ anchor, batches }];
  });
}

function isBeforeWindow(history: History, lineage: readonly Span[], anchor: Anchor): boolean {
  const isNeeded = lineage
    .slice(lineage.indexOf(anchor.span))
    .some((span) => span.history === history);
  return !isNeeded && wasLastWrittenBy(history, anchor.storedSinceMs);
}

function wasLastWrittenBy({ modifiedMs }: Pick<StoredFile, "modifiedMs">, timeMs: number): boolean {
  return modifiedMs !== null && modifiedMs <= timeMs;
}

/**
 * Returns the batches for the anchor's own history: older or incomplete snapshots, segments, tails, and all proofs but the last.
 */
function removalWithin({ span: { history }, base, storedSinceMs }: Anchor): readonly Batch[] {
  const { folder, tails, proofs } = history;
  const isOld = (file: Pick<StoredFile, "modifiedMs">): boolean =>
    wasLastWrittenBy(file, storedSinceMs);
  const bases = history.bases.filter(
    (each, at) => (at < history.bases.indexOf(base) || !each.isComplete) && isOld(each),
  );
  // The segment with the snapshot's last entry is kept, because it tells the time of that entry.
  const segments = history.segments.filter(({ last }) => last < base.index);
  // A tail is obsolete if its entry precedes the snapshot's last entry, or if the same entry has a newer tail.
  const isObsolete = (index: number, at: number): boolean =>
    index < base.index || tails[at + 1]?.index === index;
  return [
    bases.flatMap(({ keys }) => inDeletionOrder(keys, folder)),
    segments.map((segment) => segmentKey(folder, segment)),
    tails.filter((tail, at) => isObsolete(tail.index, at) && isOld(tail)).map(({ key }) => key),
    proofs
      .slice(0, -1)
      .filter(isOld)
      .map(({ key }) => key),
  ];
}

/**
 * Sorts keys for deletion. Manifests go first, so that a partly deleted snapshot does not look complete. The origin, the file
 * that describes the history, goes last.
 */
function inDeletionOrder(keys: readonly string[], historyFolder: string): readonly string[] {
  const rank = (key: string): number => {
    const isManifest = key.endsWith(manifestKey(""));
    if (isManifest) return 0;
    return key === originKey(historyFolder) ? 2 : 1;
  };
  return keys.toSorted((a, b) => rank(a) - rank(b));
}
