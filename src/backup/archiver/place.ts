/** Finds the folder in which a cluster's log is archived, and the entry at which archiving continues. */
import { type LogPosition, type Mark, UNKNOWN_HASH } from "../../archive/segment.ts";
import { type Time, sleep } from "../../process/time.ts";
import { TransferError } from "../transfer/result.ts";
import { type ArchiveStore, nullIfDamaged } from "./archive-store.ts";
import type { History } from "./inventory.ts";

export interface Place {
  /** The folder of the history. */
  readonly folder: string;
  /** Null if the folder is still empty. */
  readonly history: History | null;
}

export interface Resume {
  /** The last entry that is stored. */
  readonly position: LogPosition;
  /** The last stored mark (the timestamp of an entry); null if none is known. */
  readonly mark: Mark | null;
  /**
   * The marks of the last entry that are stored only in a tail, the file that records idle time after the last segment. The next
   * segment must repeat them, because no restore reads an old tail.
   */
  readonly tailMarks: readonly Mark[];
}

/** A running archiver stores something within this time, unless its --interval is longer. */
export const QUIET_MS = 45_000;
/** The most segments that are read in search of the last mark. */
const MARK_SEARCH_SEGMENTS_MAX = 8;

/** Finds the newest history of the cluster, or else the folder for its first one. */
export async function findPlace(
  archive: ArchiveStore,
  clusterId: bigint,
  signal: AbortSignal,
): Promise<Place> {
  const id = clusterId.toString(16);
  const histories = await archive.inventory(signal, id);
  const [newest] = histories
    .filter((history) => history.clusterId === id)
    .toSorted((a, b) => b.number - a.number);
  return { folder: newest?.folder ?? `${archive.folder}/${id}`, history: newest ?? null };
}

/**
 * Returns the folder for a new history of the same cluster, whose log does not continue the one in `folder`. The folders of the
 * cluster with the ID `3f` are `3f`, `3f-2`, `3f-3`, and so on.
 */
export function folderAfter(folder: string): string {
  const [, firstFolder = folder, number = "1"] = /^(.*\/[0-9a-f]+)-(\d+)$/.exec(folder) ?? [];
  return `${firstFolder}-${Number(number) + 1}`;
}

/**
 * Called before a new history begins. Rejects with "StoreConflict" if another archiver is still writing to the archive's folder,
 * because the new history would mistake that archiver's history for its predecessor.
 *
 * A running archiver normally writes within `QUIET_MS`. So if a history was written more recently than that, this waits for the
 * rest of that time, and checks whether any history has changed. `ownFolder` is the folder of a history that the caller has
 * written itself, which is ignored; null if there is none.
 */
export async function assertFolderIsFree(
  archive: ArchiveStore,
  ownFolder: string | null,
  time: Time,
  signal: AbortSignal,
): Promise<void> {
  const listOtherHistories = async (): Promise<readonly History[]> =>
    (await archive.inventory(signal)).filter(({ folder }) => folder !== ownFolder);
  const historiesBefore = await listOtherHistories();
  // Without other histories, this is -Infinity, and there is no wait.
  const lastWriteMs = Math.max(
    ...historiesBefore.map(({ modifiedMs }) => modifiedMs ?? time.wall()),
  );
  const waitMs = Math.min(QUIET_MS, lastWriteMs + QUIET_MS - time.wall());
  if (waitMs <= 0) return;
  await sleep(time, waitMs, signal);
  const keysBefore = new Set(historiesBefore.flatMap(({ keys }) => keys));
  const changedHistory = (await listOtherHistories()).find(
    ({ folder, keys, modifiedMs }) =>
      keys.some((key) => !keysBefore.has(key)) ||
      (modifiedMs ?? 0) > (historiesBefore.find((each) => each.folder === folder)?.modifiedMs ?? 0),
  );
  if (changedHistory === undefined) return;
  throw new TransferError(
    "StoreConflict",
    `the cluster ${changedHistory.clusterId} is being archived in ${archive.objects.uri(archive.folder)}: give this one another folder (--path, or spec.archive.path), or stop the other archiver if this cluster has replaced that one`,
  );
}

/**
 * Finds the last stored entry, after which archiving continues. Returns null if no entry is stored. `isDamaged` says that the
 * segment with that entry cannot be read.
 */
export async function findResume(
  archive: ArchiveStore,
  history: History,
  signal: AbortSignal,
): Promise<(Resume & { readonly isDamaged: boolean }) | null> {
  const newestRanges = history.segments
    .toSorted((a, b) => b.last - a.last)
    .slice(0, MARK_SEARCH_SEGMENTS_MAX);
  const [lastRange] = newestRanges;
  if (lastRange === undefined) return null;
  const tailMarks = (await archive.tail(history, lastRange.last, signal))?.segment.marks ?? [];
  let mark = tailMarks.at(-1) ?? null;
  let position: LogPosition | null = null;
  for (const range of newestRanges) {
    const segment = await archive.segment(history.folder, range, signal).catch(nullIfDamaged);
    if (range === lastRange) position = segment?.head.last ?? null;
    mark ??= segment?.marks.at(-1) ?? null;
    if (mark !== null) break;
  }
  // If the last segment is damaged, its name still tells the index of its last entry, but not the term or the hash.
  const positionFromName = { index: lastRange.last, term: 0, hash: UNKNOWN_HASH };
  return { position: position ?? positionFromName, mark, tailMarks, isDamaged: position === null };
}
