/**
 * Finds the lineage of a cluster in an archive: its own histories (archived logs), and those of its predecessors.
 *
 * A restore, a recovery, or a switch to a standby gives the same data a new cluster ID, so one folder of an archive can have the
 * histories of several clusters. A successor's history begins after that of its predecessor has ended. Clusters whose histories
 * overlap in time are therefore unrelated, and are called rivals.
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
  const ownHistories = histories.filter((history) => history.clusterId === clusterId);
  const allSpans = await restorableSpans(archive, histories, signal).catch((thrown: unknown) => {
    // Another cluster may use other encryption keys. If so, only this cluster's own histories are read.
    if (!(thrown instanceof TransferError && thrown.reason === "Misconfigured")) throw thrown;
    return restorableSpans(archive, ownHistories, signal);
  });
  const ownSpans = allSpans.filter(({ history }) => ownHistories.includes(history));
  const rivals = new Set(ownSpans.flatMap((span) => rivalsOf(span, allSpans)));
  const lastOwn = ownSpans.at(-1);
  // Later spans cannot belong to a predecessor. If the cluster has no span yet, any span can.
  const candidates =
    lastOwn === undefined ? allSpans : allSpans.slice(0, allSpans.indexOf(lastOwn) + 1);
  return candidates.filter(({ history }) => !rivals.has(history.clusterId));
}

/** Returns the ids of the other clusters that were archived at the same time as this span. */
export function rivalsOf(span: Span, spans: readonly Span[]): readonly string[] {
  // Clocks may differ by `SKEW_MS_MAX`, so each span must begin more than that before the other one ends.
  const overlaps = ({ history, fromMs, toMs }: Span): boolean =>
    history.clusterId !== span.history.clusterId &&
    fromMs < span.toMs - SKEW_MS_MAX &&
    span.fromMs < toMs - SKEW_MS_MAX;
  return [...new Set(spans.filter(overlaps).map(({ history }) => history.clusterId))];
}
