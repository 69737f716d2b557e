/**
 * Adds data from an archive to the changes that the store has: older changes, and times and users that the member has forgotten.
 */
import type { RestoreTarget } from "../archive/restore-point.ts";
import { equalBytes } from "../base/bytes.ts";
import { timeText } from "../base/time-text.ts";
import {
  type Change,
  type ChangeQuery,
  type Changes,
  combined,
  FIRST_WRITE,
  isComplete,
  type StoredChanges,
} from "./key-changes.ts";
import type { Report } from "./report.ts";

export type HistoryPoint = Exclude<RestoreTarget, { kind: "end" }>;

/** Reading an archive takes a member's state machine, so the caller provides this. Cluster IDs are hexadecimal. */
export interface KeyArchive {
  /** The cluster whose history is wanted; null for the one that the client talks to. */
  readonly clusterId: string | null;
  /** Stretches that have ended before this time are not read. */
  readonly sinceUnixMs: number;
  /** The newest first. */
  stretches(clusterId: string): AsyncIterable<Stretch>;
  /** The last change up to that point; null if the key did not exist, and its deletion is not known. */
  changeAt(clusterId: string, key: Uint8Array, point: HistoryPoint): Promise<Change | null>;
}

/** A snapshot, and the log from there to the next one. Reading it takes as long as a restore. */
export interface Stretch {
  readonly snapshotRevision: number;
  readonly lastRevision: number;
  readonly endUnixMs: number;
  /** No log leads to its snapshot. */
  readonly isFirst: boolean;
  /** Changes that only the snapshot has lack their times and authors. Resolves with a sentence if the stretch is damaged. */
  read(query: ChangeQuery): Promise<Changes | string>;
}

/** Whether the archive is that of another cluster, where the same revision means other data than in the store. */
export function isForeign(archive: KeyArchive | undefined, { clusterId }: StoredChanges): boolean {
  return (archive?.clusterId ?? clusterId) !== clusterId;
}

/** The last of the `count` changes is only there to be compared with, so no stretch is read for its time and author. */
export async function withArchived(
  stored: StoredChanges,
  archive: KeyArchive,
  query: ChangeQuery,
): Promise<Changes & Report> {
  const { before, count } = query;
  const none = { changes: [], completeFrom: Number.POSITIVE_INFINITY };
  const start = isForeign(archive, stored) ? none : stored;
  const gaps: string[] = [];
  let known: Changes = start;
  let wanted = newestWanted(known, before - 1);
  const isDone = (): boolean =>
    wanted < FIRST_WRITE || (known.changes[count - 1]?.kv.modRevision ?? 0) >= wanted;
  for await (const stretch of archive.stretches(archive.clusterId ?? stored.clusterId)) {
    const { snapshotRevision, lastRevision, endUnixMs, isFirst } = stretch;
    if (isDone()) break;
    if (snapshotRevision >= wanted && !(isFirst && wanted < known.completeFrom)) continue;
    if (endUnixMs < archive.sinceUnixMs) {
      gaps.push(`The archive before ${timeText(endUnixMs)} was not read: see --since.`);
      break;
    }
    const read = await stretch.read({ ...query, before: Math.min(wanted, lastRevision) + 1 });
    if (typeof read === "string") {
      gaps.push(read);
      continue;
    }
    if (contradicts(read, start)) {
      const gap =
        "The archive has other data at the same revisions than the store, so it is left out.";
      return { ...start, gaps: [gap] };
    }
    const missingTo = Math.min(known.completeFrom, before) - 1;
    if (known !== none && lastRevision < missingTo)
      gaps.push(
        `Changes from revision ${lastRevision + 1} to ${missingTo} were compacted, and the archive does not have them.`,
      );
    known = merged(known, read, count);
    wanted = newestWanted(known, Math.min(wanted, snapshotRevision));
  }
  return { ...known, gaps };
}

/** The newest revision up to `last` about which the archive may tell more. */
function newestWanted({ changes, completeFrom }: Changes, last: number): number {
  const lacking = changes.find((change) => change.kv.modRevision <= last && !isComplete(change));
  return Math.max(lacking?.kv.modRevision ?? 0, Math.min(last, completeFrom - 1));
}

/** A cluster that is set up again with the same flags gets the same ID. */
function contradicts(archived: Changes, { changes, completeFrom }: Changes): boolean {
  return archived.changes.some(({ kv }) => {
    const same = changes.find((change) => change.kv.modRevision === kv.modRevision)?.kv;
    const isEqual = same?.version === kv.version && equalBytes(same.value, kv.value);
    return kv.modRevision >= completeFrom && !isEqual;
  });
}

function merged(known: Changes, added: Changes, count: number): Changes {
  const byRevision = new Map(added.changes.map((change) => [change.kv.modRevision, change]));
  for (const change of known.changes) {
    const other = byRevision.get(change.kv.modRevision) ?? change;
    byRevision.set(change.kv.modRevision, combined(change, other));
  }
  const changes = [...byRevision.values()].toSorted((a, b) => b.kv.modRevision - a.kv.modRevision);
  const completeFrom = Math.min(known.completeFrom, added.completeFrom);
  return { changes: changes.slice(0, count), completeFrom };
}
