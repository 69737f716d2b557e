/**
 * Computes the periods to which an archive can restore a cluster.
 *
 * A damaged file removes only the times that depend on that file.
 */
import type { Mark } from "../../archive/segment.ts";
import { pathFromSnapshot } from "../../archive/segment-names.ts";
import { readManifest } from "../transfer/backup.ts";
import { type ArchiveStore, nullIfDamaged } from "./archive-store.ts";
import { type History, type Stretch, stretchesOf } from "./inventory.ts";
import { PLACEHOLDER_MS } from "./timeline.ts";

/**
 * The period that a stretch can restore without a gap, from the first mark after a base to its last mark, which may be in a tail.
 * A stretch has at most one. Both times are in milliseconds since 1970.
 */
export interface Span {
  readonly history: History;
  readonly stretch: Stretch;
  readonly fromMs: number;
  readonly toMs: number;
  /** False if the span can be restored only by revision. Both times are then the time of its first snapshot. */
  readonly isTimed: boolean;
  /** The first snapshot has at least this revision. */
  readonly firstRevision: number;
  /** The revision at the end of the span. */
  readonly revision: number;
}

/**
 * The most segments that are read in search of the first mark after a snapshot. If the log has no times for longer than that, the
 * archiver takes a new snapshot.
 */
const SEARCHED_SEGMENTS_MAX = 32;

/** Returns the spans of these histories, the oldest first. Reads a few segments for each. */
export async function restorableSpans(
  archive: ArchiveStore,
  histories: readonly History[],
  signal: AbortSignal,
): Promise<readonly Span[]> {
  const found: { readonly span: Span; readonly orderMs: number }[] = [];
  // A span is sorted by its start, but never before an earlier span of the same cluster. So the spans of one cluster stay in the
  // order of its log, even if a clock went back.
  const orderMsByCluster = new Map<string, number>();
  for (const history of histories.toSorted((a, b) => a.number - b.number)) {
    for (const stretch of stretchesOf(history)) {
      const span = await spanOf(archive, history, stretch, signal);
      if (span === null) continue;
      const orderMs = Math.max(span.fromMs, orderMsByCluster.get(history.clusterId) ?? 0);
      orderMsByCluster.set(history.clusterId, orderMs);
      found.push({ span, orderMs });
    }
  }
  return found.toSorted((a, b) => a.orderMs - b.orderMs).map(({ span }) => span);
}

/**
 * Returns the first mark at or after the entry `index`, which is the last entry of a snapshot. Returns null if the stretch has no
 * such mark yet, or if a segment on the way is damaged. Untimed marks count only if `needed` is "revision".
 */
export async function firstMark(
  archive: ArchiveStore,
  history: History,
  stretch: Stretch,
  index: number,
  signal: AbortSignal,
  needed: "time" | "revision" = "time",
): Promise<Mark | null> {
  const isWanted = (mark: Mark): boolean =>
    mark.index >= index && (needed === "revision" || mark.isUntimed !== true);
  const path = pathFromSnapshot(stretch.segments, index);
  for (const range of path.slice(0, SEARCHED_SEGMENTS_MAX)) {
    const segment = await archive.segment(history.folder, range, signal).catch(nullIfDamaged);
    // A damaged segment that ends with the snapshot is harmless, because a restore needs none of its entries.
    if (segment === null && range.last > index) return null;
    const mark = segment?.marks.find(isWanted);
    if (mark !== undefined) return mark;
  }
  if (path.length > SEARCHED_SEGMENTS_MAX) return null;
  return (await archive.tail(history, stretch.last, signal))?.segment.marks.find(isWanted) ?? null;
}

/**
 * Returns the span of a stretch, which begins with the oldest snapshot that has a timed mark after it. If no snapshot has one,
 * the span can be restored only by revision. Returns null if the stretch has no usable snapshot or no mark.
 */
async function spanOf(
  archive: ArchiveStore,
  history: History,
  stretch: Stretch,
  signal: AbortSignal,
): Promise<Span | null> {
  const endMark =
    stretch.bases.length === 0 ? null : await lastMark(archive, history, stretch, signal);
  if (endMark === null) return null;
  let untimedSpan: Span | null = null;
  for (const base of stretch.bases) {
    const manifest = await readManifest(archive.objects, base.folder, signal).catch(nullIfDamaged);
    if (manifest === null || base.index > endMark.index) continue;
    const createdMs = estimateCreatedMs(
      Date.parse(manifest.created),
      base.modifiedMs,
      endMark.unixMs,
    );
    const { revision } = endMark;
    // The oldest usable snapshot gives the span to return if no times are found. It also provides the first revision of a timed
    // span, even if the times begin with a later snapshot.
    untimedSpan ??= {
      history,
      stretch,
      fromMs: createdMs,
      toMs: createdMs,
      isTimed: false,
      firstRevision: manifest.revision,
      revision,
    };
    const startMark = await firstMark(archive, history, stretch, base.index, signal);
    // A first mark that is later than the last mark came from a clock that was ahead, and is not used.
    if (startMark !== null && startMark.unixMs <= endMark.unixMs)
      return { ...untimedSpan, fromMs: startMark.unixMs, toMs: endMark.unixMs, isTimed: true };
  }
  return untimedSpan;
}

/**
 * Estimates when a snapshot was made, for a span without timed marks. The result decides where the span is sorted among those of
 * other clusters. Marks are untimed if some clock was wrong, so no single source is trusted, and the result is the median of:
 * - `archiverMs`, the time that the archiver wrote into the snapshot's manifest;
 * - `storeMs`, the time at which the object store received the snapshot;
 * - `logMs`, the time of the stretch's last mark.
 *
 * If the object store tells no time, the archiver's is used. Otherwise, if the log never had a time, the object store's is used.
 */
function estimateCreatedMs(archiverMs: number, storeMs: number | null, logMs: number): number {
  if (storeMs === null) return archiverMs;
  if (logMs <= PLACEHOLDER_MS) return storeMs;
  return [archiverMs, storeMs, logMs].toSorted((a, b) => a - b)[1] ?? storeMs;
}

/** Returns the stretch's newest mark, from its tail or else from the newest readable segment that has one; null if none has. */
async function lastMark(
  archive: ArchiveStore,
  history: History,
  stretch: Stretch,
  signal: AbortSignal,
): Promise<Mark | null> {
  let mark = (await archive.tail(history, stretch.last, signal))?.segment.marks.at(-1);
  for (const range of stretch.segments.toSorted((a, b) => b.last - a.last)) {
    if (mark !== undefined) break;
    const segment = await archive.segment(history.folder, range, signal).catch(nullIfDamaged);
    mark = segment?.marks.at(-1);
  }
  return mark ?? null;
}
