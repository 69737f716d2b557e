/**
 * Finds the folder in which a cluster's log is archived, and the entry at which archiving continues. An archive has a folder,
 * called a history, for each cluster's log. The log is stored there in files called segments.
 */
import { type LogPosition, type Mark, UNKNOWN_HASH } from "../../archive/segment.ts";
import { type Time, sleep } from "../../process/time.ts";
import { TransferError } from "../transfer/result.ts";
import { type ArchiveStore, nullIfDamaged } from "./archive-store.ts";
import type { History } from "./inventory.ts";

export interface Place {
  /** The folder of the history, which is the archived log of one cluster. */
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
const UNMARKED_MAX = 8;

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

/** Returns the folder for a new history of the same cluster, whose log does not continue the one in `folder`. */
export function folderAfter(folder: string): string {
  const [, first = folder, number = "1"] = /^(.*\/[0-9a-f]+)-(\d+)$/.exec(folder) ?? [];
  return `${first}-${Number(number) + 1}`;
}

/**
 * Rejects with "StoreConflict" if another cluster is being archived in the archive's folder. A cluster that is new there would
 * mistake the other one for its predecessor. If another history was written recently, waits until it has been quiet for
 * `QUIET_MS`, and checks whether it has changed. `ended` is a history that the caller has written itself and that is ignored, or
 * null.
 */
export async function assertFolderIsFree(
  archive: ArchiveStore,
  ended: string | null,
  time: Time,
  signal: AbortSignal,
): Promise<void> {
  const others = async (): Promise<readonly History[]> =>
    (await archive.inventory(signal)).filter(({ folder }) => folder !== ended);
  const before = await others();
  // Without other histories, this is -Infinity, and there is no wait.
  const lastMs = Math.max(...before.map(({ modifiedMs }) => modifiedMs ?? time.wall()));
  const waitMs = Math.min(QUIET_MS, lastMs + QUIET_MS - time.wall());
  if (waitMs <= 0) return;
  await sleep(time, waitMs, signal);
  const known = new Set(before.flatMap(({ keys }) => keys));
  const living = (await others()).find(
    ({ folder, keys, modifiedMs }) =>
      keys.some((key) => !known.has(key)) ||
      (modifiedMs ?? 0) > (before.find((each) => each.folder === folder)?.modifiedMs ?? 0),
  );
  if (living === undefined) return;
  throw new TransferError(
    "StoreConflict",
    `the cluster ${living.clusterId} is being archived in ${archive.objects.uri(archive.folder)}: give this one another folder (--path, or spec.archive.path), or stop the other archiver if this cluster has replaced that one`,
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
  const newest = history.segments.toSorted((a, b) => b.last - a.last).slice(0, UNMARKED_MAX);
  const [last] = newest;
  if (last === undefined) return null;
  const tailMarks = (await archive.tail(history, last.last, signal))?.segment.marks ?? [];
  let mark = tailMarks.at(-1) ?? null;
  let position: LogPosition | null = null;
  for (const range of newest) {
    const segment = await archive.segment(history.folder, range, signal).catch(nullIfDamaged);
    if (range === last) position = segment?.head.last ?? null;
    mark ??= segment?.marks.at(-1) ?? null;
    if (mark !== null) break;
  }
  // If the last segment is damaged, its name still tells the index of its last entry, but not the term or the hash.
  const unknown = { index: last.last, term: 0, hash: UNKNOWN_HASH };
  return { position: position ?? unknown, mark, tailMarks, isDamaged: position === null };
}
