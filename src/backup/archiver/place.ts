/** Finds the folder in which a cluster's log is archived, and the entry at which archiving continues. */
import { type LogPosition, type Mark, UNKNOWN_HASH } from "../../archive/segment.ts";
import { type Time, sleep } from "../../process/time.ts";
import { TransferError } from "../transfer/result.ts";
import { type ArchiveStore, nullIfDamaged } from "./archive-store.ts";
import type { History } from "./inventory.ts";

export interface Place {
  /** Folder of the history. */
  readonly folder: string;
  /** Null if it has nothing yet. */
  readonly history: History | null;
}

export interface Resume {
  /** The last entry that is stored. */
  readonly position: LogPosition;
  /** The last mark that is stored; null if none is known. */
  readonly mark: Mark | null;
  /** The marks of the last entry that only a tail has. The next part needs them, since no restore reads an old tail. */
  readonly tailMarks: readonly Mark[];
}

/** An archiver that works stores something within this time, unless it has a longer interval. */
export const QUIET_MS = 45_000;
/** Parts without a mark that are read to find the last one. */
const UNMARKED_MAX = 8;

/** The newest history of the cluster. */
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

/** The folder for a log of the same cluster that does not continue the one in `folder`. */
export function folderAfter(folder: string): string {
  const [, first = folder, number = "1"] = /^(.*\/[0-9a-f]+)-(\d+)$/.exec(folder) ?? [];
  return `${first}-${Number(number) + 1}`;
}

/**
 * Rejects with "StoreConflict" if another cluster is being archived in the folder. A cluster that is new there takes the others
 * for its predecessors. `ended`: a history that the caller has written itself; null if there is none.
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

/** Goes on after the last stored entry; null if there is none. `isDamaged`: the part with that entry cannot be read. */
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
  const unknown = { index: last.last, term: 0, hash: UNKNOWN_HASH };
  return { position: position ?? unknown, mark, tailMarks, isDamaged: position === null };
}
