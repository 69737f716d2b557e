/**
 * Completes the store's history of a key from an archive, for `quorate ctl history`. The archive adds older changes, and the
 * times and users that the member has forgotten.
 *
 * A history (`Changes`) lists the newest change first. Its `completeFrom` is the revision from which on no change is missing. A
 * query asks for the newest `count` changes below the revision `before`.
 */
import type { RestoreTarget } from "../archive/restore-point.ts";
import { equalBytes } from "../base/bytes.ts";
import { timeText } from "../base/time-text.ts";
import {
  type Change,
  type ChangeQuery,
  type Changes,
  mergeChange,
  FIRST_WRITE,
  hasAuthorAndTime,
  type StoredChanges,
} from "./key-changes.ts";
import type { Report } from "./report.ts";

/** A time or a revision. */
export type HistoryPoint = Exclude<RestoreTarget, { kind: "end" }>;

/**
 * Reads a key's history from an archive. The caller provides this, because it needs a member's state machine. Cluster IDs are
 * hexadecimal.
 */
export interface KeyArchive {
  /** The cluster whose history is wanted; null for the one that the client talks to. */
  readonly clusterId: string | null;
  /** Stretches (see `Stretch`) that have ended before this time are not read. */
  readonly sinceUnixMs: number;
  /** The stretches of the cluster's archive, the newest first. */
  stretches(clusterId: string): AsyncIterable<Stretch>;
  /** The key's last change up to `point`; null if the key did not exist then and no deletion of it is known. */
  changeAt(clusterId: string, key: Uint8Array, point: HistoryPoint): Promise<Change | null>;
}

/** A part of an archive: a snapshot, and the log from there to the next snapshot. Reading it takes as long as a restore. */
export interface Stretch {
  readonly snapshotRevision: number;
  readonly lastRevision: number;
  readonly endUnixMs: number;
  /** Whether the stretch begins the archive or follows a hole in it, so that no archived log leads up to its snapshot. */
  readonly lacksPrecedingLog: boolean;
  /**
   * Reads the key's changes, or resolves with an explanation if the stretch is damaged. Changes that only the snapshot has lack
   * their times and authors.
   */
  read(query: ChangeQuery): Promise<Changes | string>;
}

/** Whether the archive is that of another cluster, where the same revision means other data than in the store. */
export function isOfOtherCluster(
  archive: KeyArchive | undefined,
  { clusterId }: StoredChanges,
): boolean {
  return (archive?.clusterId ?? clusterId) !== clusterId;
}

/**
 * Merges the archive's changes into the stored ones. It goes through the stretches from the newest to the oldest, and reads only
 * those that may add something. `gaps` gets a sentence for each part of the history that could not be read.
 *
 * `wantedRevision` is the newest revision about which the archive may still tell more. For example, it is 899 if the store is
 * complete from revision 900 on, with all times and authors. Of stretches with snapshots at 1000, 800, and 500, the first is then
 * skipped, provided that an archived log leads up to its snapshot. The second is read, which lowers `wantedRevision` to 800 or
 * less. The third is read only if more is still wanted.
 */
export async function withArchived(
  stored: StoredChanges,
  archive: KeyArchive,
  query: ChangeQuery,
): Promise<Changes & Report> {
  const { before, count } = query;
  const nothingKnown = { changes: [], completeFrom: Number.POSITIVE_INFINITY };
  const fromStore = isOfOtherCluster(archive, stored) ? nothingKnown : stored;
  const gaps: string[] = [];
  let known: Changes = fromStore;
  let wantedRevision = newestWantedRevision(known, before - 1);
  // The search is done when no revision is left, or when `count` changes are known and the oldest is at or after
  // `wantedRevision`. That oldest change may lack its time and author: the caller does not list it, and only compares the next
  // version with it.
  const isDone = (): boolean =>
    wantedRevision < FIRST_WRITE ||
    (known.changes[count - 1]?.kv.modRevision ?? 0) >= wantedRevision;
  for await (const stretch of archive.stretches(archive.clusterId ?? stored.clusterId)) {
    const { snapshotRevision, lastRevision, endUnixMs, lacksPrecedingLog } = stretch;
    if (isDone()) break;
    // The stretch's log has only revisions after its snapshot, so earlier ones are left to an older stretch. But if no log leads
    // up to the snapshot, the snapshot may be their only source. It can supply missing changes, though no times or authors.
    const isLogTooNew = snapshotRevision >= wantedRevision;
    const mayLackChanges = wantedRevision < known.completeFrom;
    const maySnapshotHelp = lacksPrecedingLog && mayLackChanges;
    if (isLogTooNew && !maySnapshotHelp) continue;
    if (endUnixMs < archive.sinceUnixMs) {
      gaps.push(`The archive before ${timeText(endUnixMs)} was not read: see --since.`);
      break;
    }
    const archived = await stretch.read({
      ...query,
      before: Math.min(wantedRevision, lastRevision) + 1,
    });
    if (typeof archived === "string") {
      gaps.push(archived);
      continue;
    }
    if (contradicts(archived, fromStore)) {
      const gap =
        "The archive has other data at the same revisions than the store, so it is left out.";
      return { ...fromStore, gaps: [gap] };
    }
    // There is a hole if this stretch ends before the known changes begin. With another cluster's archive, no changes are known
    // until a stretch was read.
    const lastUnknownRevision = Math.min(known.completeFrom, before) - 1;
    if (known !== nothingKnown && lastRevision < lastUnknownRevision)
      gaps.push(
        `Changes from revision ${lastRevision + 1} to ${lastUnknownRevision} were compacted, and the archive does not have them.`,
      );
    known = mergeHistories(known, archived, count);
    wantedRevision = newestWantedRevision(known, Math.min(wantedRevision, snapshotRevision));
  }
  return { ...known, gaps };
}

/**
 * Returns the newest revision up to `last` about which the archive may tell more. That is the newer of these two: the newest
 * change that lacks its time or author, and the newest revision at which a change may be missing.
 */
function newestWantedRevision({ changes, completeFrom }: Changes, last: number): number {
  const lacking = changes.find(
    (change) => change.kv.modRevision <= last && !hasAuthorAndTime(change),
  );
  return Math.max(lacking?.kv.modRevision ?? 0, Math.min(last, completeFrom - 1));
}

/**
 * Whether the archive has a change that the store lacks, or has with other data, at a revision that the store covers. Equal
 * cluster IDs do not rule that out: a cluster that is set up again with the same flags gets the same ID.
 */
function contradicts(archived: Changes, { changes, completeFrom }: Changes): boolean {
  return archived.changes.some(({ kv }) => {
    const same = changes.find((change) => change.kv.modRevision === kv.modRevision)?.kv;
    const isEqual = same?.version === kv.version && equalBytes(same.value, kv.value);
    return kv.modRevision >= completeFrom && !isEqual;
  });
}

/** Returns the newest `count` changes of both. If both have a change, `added` only contributes to its time and author. */
function mergeHistories(known: Changes, added: Changes, count: number): Changes {
  const byRevision = new Map(added.changes.map((change) => [change.kv.modRevision, change]));
  for (const change of known.changes) {
    const other = byRevision.get(change.kv.modRevision) ?? change;
    byRevision.set(change.kv.modRevision, mergeChange(change, other));
  }
  const changes = [...byRevision.values()].toSorted((a, b) => b.kv.modRevision - a.kv.modRevision);
  const completeFrom = Math.min(known.completeFrom, added.completeFrom);
  return { changes: changes.slice(0, count), completeFrom };
}
