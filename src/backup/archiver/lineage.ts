/**
 * Finds the lineage of a cluster in an archive: its own histories (archived logs), and those that were archived before it.
 *
 * A restore, a recovery, or a switch to a standby gives the same data a new cluster ID, so one folder of an archive can have the
 * histories of several clusters. Clusters whose histories overlap in time are called rivals. A time selects one cluster unless it
 * has rivals. Whether a later cluster has the data of an earlier one is decided in `../succession.ts`.
 */
import { basename } from "node:path/posix";
import type { Period, Succession } from "../succession.ts";
import { readNotes } from "../succession-notes.ts";
import { readManifest } from "../transfer/backup.ts";
import { TransferError } from "../transfer/result.ts";
import { type ArchiveStore, nullIfDamaged } from "./archive-store.ts";
import { SKEW_MS_MAX } from "./clocks.ts";
import type { History } from "./inventory.ts";
import { originKey } from "./layout.ts";
import { type Span, restorableSpans } from "./restorable.ts";

export interface ArchivedPeriod extends Period {
  readonly history: History;
  /** Null if the history cannot be read or decrypted. */
  readonly span: Span | null;
}

export interface ArchiveContents extends Succession<ArchivedPeriod> {
  /** The spans (restorable periods) of the cluster and of those before it, without its rivals, the oldest first. */
  readonly lineage: readonly Span[];
}

/** Reads an archive for the cluster with the hexadecimal ID `clusterId`. */
export async function readContents(
  archive: ArchiveStore,
  histories: readonly History[],
  clusterId: string,
  signal: AbortSignal,
): Promise<ArchiveContents> {
  try {
    const spans = await restorableSpans(archive, histories, signal);
    const folder = await readSuccession(archive, histories, spans, signal);
    return { ...folder, lineage: lineageAmong(spans, clusterId) };
  } catch (thrown) {
    if (!(thrown instanceof TransferError && thrown.reason === "Misconfigured")) throw thrown;
  }
  // Another cluster may use other encryption keys. Its manifests are not encrypted, and show that it has data to keep.
  const isOwn = (history: History): boolean => history.clusterId === clusterId;
  const lineage = await restorableSpans(archive, histories.filter(isOwn), signal);
  const others: ArchivedPeriod[] = [];
  for (const history of histories.filter((each) => !isOwn(each)))
    others.push(...(await periodFromManifest(archive, history, signal)));
  const folder = await readSuccession(archive, histories, lineage, signal);
  const periods = [...others.toSorted((a, b) => a.fromMs - b.fromMs), ...folder.periods];
  const unreadable = folder.unreadable.filter(({ name }) => !others.some((it) => it.name === name));
  return { ...folder, lineage, periods, unreadable };
}

/** Reads what `../succession.ts` needs to know about these histories. `spans` are all their spans. */
export async function readSuccession(
  archive: ArchiveStore,
  histories: readonly History[],
  spans: readonly Span[],
  signal: AbortSignal,
): Promise<Required<Succession<ArchivedPeriod>>> {
  const periods: ArchivedPeriod[] = [];
  for (const span of spans) {
    const { history, stretch, fromMs, toMs, firstRevision, revision } = span;
    const goesOn =
      history.segments.some(({ last }) => last > stretch.last) ||
      history.bases.some(({ index }) => index > stretch.last);
    periods.push({
      ...identityOf(history),
      fromMs,
      toMs,
      firstRevision,
      revision,
      span,
      beganEmpty: await beganEmpty(archive, history, signal),
      ...(goesOn ? { unreadableUntilMs: lastWriteOf(history) } : {}),
    });
  }
  const unreadable = histories
    .filter((history) => hasData(history) && !spans.some((span) => span.history === history))
    .map((history): ArchivedPeriod => {
      const toMs = lastWriteOf(history);
      const range = { fromMs: toMs, toMs, firstRevision: 0, revision: 0 };
      return { ...identityOf(history), ...range, span: null, unreadableUntilMs: toMs };
    });
  return { periods, unreadable, notes: await readNotes(archive.objects, archive.folder, signal) };
}

export function hasData({ segments, bases }: History): boolean {
  return segments.length + bases.length > 0;
}

/** Describes a period that has `unreadableUntilMs`. */
export function unreadableText({ objects }: ArchiveStore, last: ArchivedPeriod): string {
  const until = new Date(last.unreadableUntilMs ?? last.toMs).toISOString();
  return `${objects.uri(last.history.folder)} has files up to ${until} that cannot be restored, because a snapshot or its log is missing or damaged`;
}

function identityOf(
  history: History,
): Pick<ArchivedPeriod, "name" | "clusterId" | "storedBytes" | "history"> {
  const { folder, clusterId, bytes } = history;
  return { name: basename(folder), clusterId, storedBytes: bytes, history };
}

/** Without the store's time, this is the last one that can be printed, so that no earlier dismissal covers the files. */
function lastWriteOf({ modifiedMs }: History): number {
  return Math.floor(modifiedMs ?? Date.UTC(9999, 0));
}

async function beganEmpty(
  archive: ArchiveStore,
  { folder }: History,
  signal: AbortSignal,
): Promise<boolean> {
  const origin = await archive.json(originKey(folder), signal).catch(nullIfDamaged);
  return origin?.["beganEmpty"] === true;
}

/** Estimates the last period of a history from its newest snapshot. Returns none if there is no snapshot. */
async function periodFromManifest(
  archive: ArchiveStore,
  history: History,
  signal: AbortSignal,
): Promise<ArchivedPeriod[]> {
  const { bases, modifiedMs } = history;
  const base = bases.findLast(({ isComplete }) => isComplete);
  if (base === undefined) return [];
  const manifest = await readManifest(archive.objects, base.folder, signal).catch(nullIfDamaged);
  if (manifest === null) return [];
  const { revision } = manifest;
  const fromMs = Date.parse(manifest.created);
  const times = { fromMs, toMs: modifiedMs ?? fromMs, firstRevision: revision, revision };
  return [
    { ...identityOf(history), ...times, span: null, unreadableUntilMs: lastWriteOf(history) },
  ];
}

function lineageAmong(allSpans: readonly Span[], clusterId: string): readonly Span[] {
  const ownSpans = allSpans.filter(({ history }) => history.clusterId === clusterId);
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
