/**
 * Decides which files an archive no longer needs. No other code deletes from an archive, except for a snapshot that has just been
 * found damaged. Pure.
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

/** A snapshot with which the window may begin, so that what precedes it is no longer needed. */
export interface Anchor {
  readonly span: Span;
  readonly base: StoredBase;
  /** The beginning of the window by the clocks of archiver and members. The snapshot must be able to restore this time. */
  readonly sinceMs: number;
  /** The same by the clock of the store. */
  readonly storedSinceMs: number;
}

export type Batch = readonly string[];

/**
 * The snapshots that are older than the window, the newest first. `lineage`: see `lineageOf`. No clock is evidence alone, and all
 * of them may be those of one machine. So a snapshot is old only if each clock says so, and if as many have followed it as the
 * window holds: the time between those is measured by a monotonic clock.
 */
export function anchorsOf(lineage: readonly Span[], window: Window): readonly Anchor[] {
  const { windowMs, everyMs, nowMs } = window;
  const bases = lineage.flatMap((span) => span.run.bases.map((base) => ({ span, base })));
  const last = bases.at(-1);
  if (last === undefined || last.base.modifiedMs === null) return [];
  const sinceMs = Math.min(nowMs, last.span.toMs) - windowMs;
  const storedSinceMs = last.base.modifiedMs - windowMs;
  return bases
    .slice(0, -Math.max(1, Math.floor(windowMs / everyMs)))
    .filter(({ base }) => isOlder(base, storedSinceMs))
    .map((each) => ({ ...each, sinceMs, storedSinceMs }))
    .toReversed();
}

/**
 * The keys to delete, in batches from old to new: where a bucket retains a key, only the rest of that batch has to wait.
 * The caller has read the anchor, and found that it restores the beginning of the window.
 * The plan does not depend on what it deletes, so the next one goes on where this one was interrupted.
 */
export function planRemoval(
  histories: readonly History[],
  lineage: readonly Span[],
  anchor: Anchor,
): readonly Batch[] {
  const from = lineage.indexOf(anchor.span);
  const needed = new Set(lineage.slice(from).map(({ history }) => history.folder));
  const ended = histories.filter(
    (history) => !needed.has(history.folder) && isOlder(history, anchor.storedSinceMs),
  );
  const batches = ended.map(({ folder, keys }) => inOrder(keys, folder));
  return [...batches, ...removalWithin(anchor)].filter((keys) => keys.length > 0);
}

function isOlder({ modifiedMs }: Pick<StoredFile, "modifiedMs">, sinceMs: number): boolean {
  return modifiedMs !== null && modifiedMs <= sinceMs;
}

function removalWithin({ span: { history }, base, storedSinceMs }: Anchor): readonly Batch[] {
  const { folder, tails, proofs } = history;
  const isOld = (file: Pick<StoredFile, "modifiedMs">): boolean => isOlder(file, storedSinceMs);
  const bases = history.bases.filter(
    (each, at) => (at < history.bases.indexOf(base) || !each.isComplete) && isOld(each),
  );
  // The part with the last entry of the snapshot tells its time.
  const segments = history.segments.filter(({ last }) => last < base.index);
  const isReplaced = (index: number, at: number): boolean =>
    index < base.index || tails[at + 1]?.index === index;
  return [
    bases.flatMap(({ keys }) => inOrder(keys, folder)),
    segments.map((segment) => segmentKey(folder, segment)),
    tails.filter((tail, at) => isReplaced(tail.index, at) && isOld(tail)).map(({ key }) => key),
    proofs
      .slice(0, -1)
      .filter(isOld)
      .map(({ key }) => key),
  ];
}

/** Manifests go first, so that a snapshot which is partly deleted does not look complete. The origin goes last. */
function inOrder(keys: readonly string[], history: string): readonly string[] {
  const rank = (key: string): number =>
    key.endsWith(manifestKey("")) ? 0 : key === originKey(history) ? 2 : 1;
  return keys.toSorted((a, b) => rank(a) - rank(b));
}
