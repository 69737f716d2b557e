/**
 * Finds the histories (archived logs) in a folder that lead up to a cluster. A restore, a recovery, or a switch to a standby
 * gives the same data a new cluster ID, and the new history begins after the previous one has ended. Histories that overlap in
 * time belong to unrelated clusters.
 */
import { TransferError } from "../transfer/result.ts";
import type { ArchiveStore } from "./archive-store.ts";
import { SKEW_MS_MAX } from "./clocks.ts";
import type { History } from "./inventory.ts";
import { type Span, restorableSpans } from "./restorable.ts";

/**
 * Returns the spans (restorable periods) of a cluster and of its predecessors, the oldest first. `clusterId` is hexadecimal, or
 * null for the spans of all clusters.
 */
export async function lineageOf(
  archive: ArchiveStore,
  histories: readonly History[],
  clusterId: string | null,
  signal: AbortSignal,
): Promise<readonly Span[]> {
  if (clusterId === null) return await restorableSpans(archive, histories, signal);
  const own = histories.filter((history) => history.clusterId === clusterId);
  const all = await restorableSpans(archive, histories, signal).catch((thrown: unknown) => {
    // Another cluster may use other encryption keys. If so, only this cluster's own histories are read.
    if (!(thrown instanceof TransferError && thrown.reason === "Misconfigured")) throw thrown;
    return restorableSpans(archive, own, signal);
  });
  const mine = all.filter(({ history }) => own.includes(history));
  // Leave out the spans after this cluster's last one, and all spans of rivals: clusters that were archived at the same time.
  const rivals = new Set(mine.flatMap((span) => rivalsOf(span, all)));
  const last = mine.at(-1);
  const earlier = last === undefined ? all : all.slice(0, all.indexOf(last) + 1);
  return earlier.filter(({ history }) => !rivals.has(history.clusterId));
}

/** Returns the ids of the other clusters that were archived at the same time as this span. */
export function rivalsOf(span: Span, spans: readonly Span[]): readonly string[] {
  const overlaps = ({ history, fromMs, toMs }: Span): boolean =>
    history.clusterId !== span.history.clusterId &&
    fromMs < span.toMs - SKEW_MS_MAX &&
    span.fromMs < toMs - SKEW_MS_MAX;
  return [...new Set(spans.filter(overlaps).map(({ history }) => history.clusterId))];
}
