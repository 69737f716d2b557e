/**
 * The first step of a point-in-time restore: finds the snapshot in an archive from which the log is replayed up to the target.
 * A target is a time, a revision, or the newest state.
 *
 * An archive can hold the histories of several clusters, because a restore or a switch gives the same data a new cluster ID.
 */
import type { RestoreTarget } from "../../archive/restore-point.ts";
import { timeText } from "../../base/time-text.ts";
import type { Manifest } from "../layout.ts";
import { type Succession, endsWith, fateOf } from "../succession.ts";
import { readManifest } from "../transfer/backup.ts";
import { TransferError } from "../transfer/result.ts";
import { type ArchiveStore, nullIfDamaged } from "./archive-store.ts";
import { SKEW_MS_MAX } from "./clocks.ts";
import type { History, StoredBase } from "./inventory.ts";
import {
  type ArchivedPeriod,
  readContents,
  readSuccession,
  rivalsOf,
  unreadableText,
} from "./lineage.ts";
import { type Span, firstMark, restorableSpans } from "./restorable.ts";

export interface Wanted {
  readonly archive: ArchiveStore;
  readonly target: RestoreTarget;
  /**
   * The hexadecimal ID of the cluster to restore. The histories of the clusters that it has replaced are searched too. If this is
   * absent or null, all histories in the archive are searched.
   */
  readonly clusterId?: string | null;
  /** If true, only the histories of `clusterId` itself are searched. In a replaced cluster, a revision may mean other data. */
  readonly isOwnOnly?: boolean;
  /** If true, the latest of several unrelated histories is taken. Otherwise they are an error. */
  readonly takesLatest?: boolean;
  readonly signal: AbortSignal;
}

export interface Found {
  readonly span: Span;
  readonly base: StoredBase;
  readonly manifest: Manifest;
}

const SPECIFY_CLUSTER_HINT =
  "specify one with --cluster-id, or with clusterID in the source of the restore";

/**
 * Returns the spans of a cluster and of the clusters that it has replaced, the oldest first. Rejects with "NotFound" if only
 * other clusters were archived here, since those may be unrelated to it.
 */
export async function findSpans(
  archive: ArchiveStore,
  histories: readonly History[],
  clusterId: string | null,
  signal: AbortSignal,
): Promise<readonly Span[]> {
  const ids = [...new Set(histories.map((history) => history.clusterId))];
  if (clusterId !== null && ids.length > 0 && !ids.includes(clusterId))
    throw new TransferError(
      "NotFound",
      `${archive.objects.uri(archive.folder)} has no archive of the cluster ${clusterId}, only of ${ids.join(", ")}: if that is the data that you want, ${SPECIFY_CLUSTER_HINT}`,
    );
  if (clusterId === null) return await restorableSpans(archive, histories, signal);
  return (await readContents(archive, histories, clusterId, signal)).lineage;
}

/**
 * Finds the snapshot that needs the least log to reach the target. Rejects with "NotFound" if the target cannot be restored, and
 * says what the archive has instead.
 */
export async function findRestore(wanted: Wanted): Promise<Found> {
  const { archive, target, clusterId = null, isOwnOnly = false, signal } = wanted;
  const all = await archive.inventory(signal);
  const histories = isOwnOnly ? all.filter((history) => history.clusterId === clusterId) : all;
  const spans = await findSpans(archive, histories, clusterId, signal);
  const folder = await successionFor(wanted, histories, spans);
  const open = endsWith("open", folder).map(({ history }) => history);
  const isOpen = ({ history }: Span): boolean => open.includes(history);
  // The newest state is that of a history that nothing has continued, even if a dismissed one began later.
  const candidates = target.kind === "end" && open.length > 0 ? spans.filter(isOpen) : spans;
  const containing = candidates.filter((each) => contains(each, target));
  const span = containing.at(-1);
  if (span === undefined) throw outsideSpansError(wanted, spans, histories);
  // Clusters that were archived at the same time are unrelated, so the user has to choose one.
  const choices = wanted.takesLatest === true ? [span] : containing;
  const rivals = rivalsOf(span, choices);
  if (rivals.length > 0)
    throw notRestorableError(
      wanted,
      `the clusters ${[span.history.clusterId, ...rivals].join(" and ")} were archived there at the same time: ${SPECIFY_CLUSTER_HINT}`,
    );
  const other = choices.findLast((each) => isOpen(each) && each.history !== span.history);
  if (other !== undefined) throw unrelatedHistoriesError(wanted, other, span);
  // If the log continues after the last span, the end of that span is not the newest state.
  if (target.kind === "end" && hasNewerLog(wanted, span, histories))
    throw notRestorableError(
      wanted,
      `its newest log has no snapshot yet. The earlier history ends at ${timeText(span.toMs)} with revision ${span.revision}: specify that revision to restore it`,
    );
  // A history that cannot be read may be the successor. Its time is the store's, which may differ by `SKEW_MS_MAX`.
  const unreadable = folder.unreadable?.find(
    (last) => last.toMs > span.toMs - SKEW_MS_MAX && fateOf(last, folder) === "open",
  );
  if (target.kind === "end" && unreadable !== undefined)
    throw notRestorableError(
      wanted,
      `${unreadableText(archive, unreadable)}. The cluster ${span.history.clusterId} ends at ${timeText(span.toMs)} with revision ${span.revision}: to restore that, ${SPECIFY_CLUSTER_HINT}`,
    );
  // Take the newest snapshot that is known to precede the target. If there is none, the loop ends with the oldest one. The target
  // may then lie between that snapshot and the first mark after it, and only the restore itself can tell.
  let found: Found | null = null;
  for (const base of span.stretch.bases.toReversed()) {
    const manifest = await readManifest(archive.objects, base.folder, signal).catch(nullIfDamaged);
    if (manifest === null) continue;
    found = { span, base, manifest };
    if (await precedesTarget(found, wanted)) break;
  }
  if (found === null)
    throw notRestorableError(wanted, "its snapshots were deleted in the meantime");
  return found;
}

/**
 * Returns the histories between which the target leaves a choice. A time selects a history by itself, and a cluster's ID excludes
 * the histories of other clusters.
 */
async function successionFor(
  { archive, target, clusterId = null, isOwnOnly = false, signal }: Wanted,
  histories: readonly History[],
  spans: readonly Span[],
): Promise<Succession<ArchivedPeriod>> {
  const choices = histories.filter((each) => (clusterId ?? each.clusterId) === each.clusterId);
  if (target.kind === "time" || isOwnOnly || choices.length < 2) return { periods: [], notes: [] };
  const theirSpans = spans.filter(({ history }) => choices.includes(history));
  return await readSuccession(archive, choices, theirSpans, signal);
}

function unrelatedHistoriesError(wanted: Wanted, earlier: Span, later: Span): TransferError {
  const describe = ({ history, toMs, revision }: Span): string =>
    `${history.clusterId} (until ${timeText(toMs)}, revision ${revision})`;
  const hint =
    earlier.history.clusterId === later.history.clusterId ? "specify a time" : SPECIFY_CLUSTER_HINT;
  return notRestorableError(
    wanted,
    `the cluster ${describe(later)} did not get its data from the cluster ${describe(earlier)}: ${hint}`,
  );
}

/** Returns the error for a target that cannot be restored. */
export function notRestorableError({ archive, target }: Wanted, reason: string): TransferError {
  const what = targetText(target);
  const where = archive.objects.uri(archive.folder);
  return new TransferError("NotFound", `${where} does not have ${what}: ${reason}`);
}

function targetText(target: RestoreTarget): string {
  if (target.kind === "time") return `the time ${timeText(target.unixMs)}`;
  if (target.kind === "revision") return `revision ${target.revision}`;
  return "the newest state";
}

function contains(span: Span, target: RestoreTarget): boolean {
  switch (target.kind) {
    case "time":
      return span.isTimed && span.fromMs <= target.unixMs && target.unixMs <= span.toMs;
    case "revision":
      return span.firstRevision <= target.revision && target.revision <= span.revision;
    case "end":
      return true;
  }
}

/** Whether the archive has log that is newer than `span`, its last span. Such log has no snapshot to be restored from yet. */
function hasNewerLog(
  { clusterId = null }: Wanted,
  { history, stretch }: Span,
  histories: readonly History[],
): boolean {
  const continuesAfterGap = history.segments.some(({ last }) => last > stretch.last);
  // If the last span is that of a replaced cluster, the wanted cluster has a history but no span yet.
  const isSpanOfPredecessor = clusterId !== null && clusterId !== history.clusterId;
  // A cluster begins a history with the next number if its log goes back, because its members got older disks.
  const hasGoneBack = histories.some(
    (other) => other.clusterId === history.clusterId && other.number > history.number,
  );
  return continuesAfterGap || isSpanOfPredecessor || hasGoneBack;
}

/** Whether the snapshot is known to precede the target. It does if the first mark after the snapshot is not past the target. */
async function precedesTarget(
  { span: { history, stretch }, base, manifest }: Found,
  { archive, target, signal }: Wanted,
): Promise<boolean> {
  if (target.kind === "end") return true;
  if (target.kind === "revision" && manifest.revision > target.revision) return false;
  const mark = await firstMark(archive, history, stretch, base.index, signal, target.kind);
  if (mark === null) return false;
  return target.kind === "time" ? mark.unixMs <= target.unixMs : mark.revision <= target.revision;
}

/** Returns the error for a target that no span contains. The message lists what can be restored instead. */
function outsideSpansError(
  wanted: Wanted,
  spans: readonly Span[],
  histories: readonly History[],
): TransferError {
  const { archive, target, clusterId = null } = wanted;
  if (spans.length === 0)
    return new TransferError(
      "NotFound",
      `${archive.objects.uri(archive.folder)} has nothing to restore yet: it needs a snapshot and the log after it`,
    );
  const ranges = spans.map((span) => spanText(span, target));
  const known = new Set([clusterId, ...spans.map(({ history }) => history.clusterId)]);
  const others = [...new Set(histories.map((each) => each.clusterId))].filter(
    (id) => !known.has(id),
  );
  const otherClustersText =
    clusterId === null || others.length === 0
      ? ""
      : `. It also has clusters that are not predecessors of this one (${others.join(", ")}): to restore those, ${SPECIFY_CLUSTER_HINT}`;
  return notRestorableError(wanted, `it has ${ranges.join(", and ")}${otherClustersText}`);
}

/** Describes a span by its times if the target is a time and the span has times, and otherwise by its revisions. */
function spanText(span: Span, target: RestoreTarget): string {
  const revisions = `${span.firstRevision} to ${span.revision}`;
  if (target.kind !== "time") return revisions;
  if (!span.isTimed) return `without times, the revisions ${revisions}`;
  // Adding 999 ms rounds the beginning up, since the text has no fractions of a second.
  return `${timeText(span.fromMs + 999)} to ${timeText(span.toMs)}`;
}
