/**
 * Opens the value files of a store, and brings them in line with the state that LevelDB has kept. A large record is written to a
 * value file first, and its short summary to LevelDB afterward. So after a crash, the files may have records that LevelDB has
 * lost.
 */
import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { QuorateError } from "../../base/errors.ts";
import { syncDirectory } from "../../process/sync-directory.ts";
import type { Records } from "../backend.ts";
import { Bucket } from "../buckets.ts";
import { type Position, positionOf, recordKeyAt } from "./file-index.ts";
import { DRAFT, ValueFile } from "./file.ts";
import { byRevision, findIn, VALUE_FILE, ValueFiles } from "./files.ts";
import { summaryOf } from "./summary.ts";

/**
 * Opens the value files, and removes the records that are newer than LevelDB's newest revision. Nothing may be written to
 * `records` meanwhile. Throws "corruption" if a file is damaged before a record that is needed.
 */
export async function recoverFiles(
  directory: string,
  records: Records,
  fileBytes: number,
): Promise<ValueFiles> {
  const names = await readdir(directory);
  const newestFirst = names
    .filter((name) => VALUE_FILE.test(name))
    .toSorted((a, b) => Number.parseInt(b, 10) - Number.parseInt(a, 10));
  const opened: ValueFile[] = [];
  // This is set last, so that an error closes all files.
  let leftOpen: ValueFile[] = [];
  try {
    for (const name of newestFirst) opened.push(await ValueFile.open(join(directory, name)));
    const newest = await newestRevision(records);
    // The number of a file's records that are needed: those up to LevelDB's newest revision. They come first in the file.
    const needed = (file: ValueFile): number => file.index.countUpTo(newest.main, newest.sub);
    const neededFiles = withoutReplaced(opened.filter((file) => needed(file) > 0));
    for (const file of opened) {
      // If all readable records of a file are needed, unreadable bytes after them may hide further needed records.
      const isAllNeeded = needed(file) === file.index.count;
      if (isAllNeeded && (await file.hasTrailingBytes()))
        await checkUnreadableTail(file, neededFiles, records);
    }
    // Later revisions are cut off, since they may never have been synced. Replaying the log writes them again.
    for (const file of neededFiles) {
      // A file that is not sealed, which means that it does not end with its index, is cut even if it loses no record, because a
      // cut syncs it. An earlier start may have cut the file and failed before the sync. A power failure could then bring back
      // the old end, which would overlap the next file.
      if (needed(file) < file.index.count || !file.isSealed) await file.cut(needed(file));
    }
    // Remove the files that are not needed, and the drafts that an interrupted rewrite has left.
    const unused = [
      ...opened.filter((file) => !neededFiles.includes(file)).map(({ path }) => path),
      ...names.filter((name) => name.endsWith(DRAFT)).map((name) => join(directory, name)),
    ];
    for (const path of unused) await rm(path, { force: true });
    if (unused.length > 0) await syncDirectory(directory);
    leftOpen = neededFiles;
  } finally {
    for (const file of opened) if (!leftOpen.includes(file)) await file.release();
  }
  const nextNumber = Number.parseInt(newestFirst[0] ?? "0", 10) + 1;
  return new ValueFiles(directory, leftOpen, nextNumber, fileBytes);
}

/** Returns the revision of the newest record, or the main revision -1 if there is no record. */
export async function newestRevision(records: Records): Promise<Position> {
  const view = records.view();
  const [from, end] = [Uint8Array.of(Bucket.keys), Uint8Array.of(Bucket.keys + 1)];
  const rows = view.iterate(from, end, { reverse: true });
  try {
    const [row] = await rows.next(1);
    return row === undefined ? { main: -1, sub: 0 } : positionOf(row[0]);
  } finally {
    await rows.close();
    await view.close();
  }
}

/**
 * Returns the files in the order of their revisions, without those that overlap a newer file. Such a file was replaced by the
 * newer one just before a crash. `files` must be ordered newest first.
 */
function withoutReplaced(files: readonly ValueFile[]): ValueFile[] {
  // Whether the last revision of the first file is below the first revision of `other`.
  const endsBefore = ({ index }: ValueFile, other: ValueFile): boolean =>
    index.compare(index.count - 1, other.index.mains[0] ?? 0, other.index.subs[0] ?? 0) < 0;
  const kept: ValueFile[] = [];
  for (const file of files) {
    if (kept.every((newer) => endsBefore(file, newer) || endsBefore(newer, file))) kept.push(file);
  }
  return kept.toSorted(byRevision);
}

/**
 * Checks a file that ends with unreadable bytes. They count as an interrupted write, unless LevelDB has the summary of a later
 * record that is in no file. In that case it throws "corruption".
 */
async function checkUnreadableTail(
  { index, path }: ValueFile,
  files: readonly ValueFile[],
  records: Records,
): Promise<void> {
  const from = index.count === 0 ? recordKeyAt(0, 0) : index.keyAt(index.count - 1);
  const visit = (recordKey: Uint8Array, value: Uint8Array): void => {
    if (summaryOf(recordKey, value) === null) return;
    const { main, sub } = positionOf(recordKey);
    if (findIn(files, main, sub) !== null) return;
    throw new QuorateError(
      "corruption",
      `${path} is damaged at offset ${index.bytes}, and the value of revision ${main} is missing`,
    );
  };
  await records.scan(Bucket.keys, visit, from);
}
