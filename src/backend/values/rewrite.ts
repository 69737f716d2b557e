/**
 * Writes the records of a range to a new value file while the store is in use, to free the space of deleted records (`tidy.ts`)
 * or to move records out of LevelDB (`migrations/conversion.ts`). Each function can be interrupted at any point.
 *
 * LevelDB holds a large record either whole, or as a short summary if the record is in a value file. A record in a value file is
 * dead once its summary is deleted.
 */
import { rm } from "node:fs/promises";

import { EMPTY } from "../../base/bytes.ts";
import type { BackendRow, Records } from "../backend.ts";
import { Bucket } from "../buckets.ts";
import { checkRecord } from "../record.ts";
import { CHUNK_BYTES, type ValueFile } from "./file.ts";
import type { ValueFiles } from "./files.ts";
import type { ValueReader } from "./reader.ts";
import { isLarge, summarize, summaryOf } from "./summary.ts";
import { ValueView } from "./view.ts";
import type { ValueWriter } from "./writer.ts";

/** Rows that are read or converted in one iteration of the event loop. */
const SLICE_ROWS = 1_000;

/** The components of a store. `records` is LevelDB. */
export interface StoreParts {
  readonly files: ValueFiles;
  readonly records: Records;
  readonly reader: ValueReader;
  readonly writer: ValueWriter;
}

/** Record keys [from, end). */
export interface KeyRange {
  readonly from: Uint8Array;
  readonly end: Uint8Array;
}

/** The range of all records in the bucket `keys`, which holds the revisions of the users' keys. */
export const KEYS_BUCKET_RANGE: KeyRange = {
  from: Uint8Array.of(Bucket.keys),
  end: Uint8Array.of(Bucket.keys + 1),
};

/** Returns the smallest record key that sorts after `recordKey`. */
export function keyAfter(recordKey: Uint8Array): Uint8Array {
  return Buffer.concat([recordKey, Uint8Array.of(0)]);
}

/** Returns the range of keys that these neighboring files span. */
export function rangeOf(files: readonly ValueFile[]): KeyRange {
  const [first, last] = [(files[0] as ValueFile).index, (files.at(-1) as ValueFile).index];
  return { from: first.keyAt(0), end: keyAfter(last.keyAt(last.count - 1)) };
}

/** Yields the current records of a range, in slices. With "summaries", records in value files appear as their summaries. */
export async function* slicesOf(
  { files, records, reader, writer }: StoreParts,
  { from, end }: KeyRange,
  form: "whole" | "summaries",
): AsyncGenerator<readonly BackendRow[], void> {
  // The view is taken between commits. During a commit, a file may have records whose summaries are not in LevelDB yet.
  const view = await writer.betweenCommits(() => new ValueView(records.view(), files.all, reader));
  const rows = view.iterate(from, end, { summaries: form === "summaries" });
  try {
    for (;;) {
      const slice = await rows.next(SLICE_ROWS, CHUNK_BYTES);
      if (slice.length === 0) return;
      yield slice;
    }
  } finally {
    await rows.close();
    await view.close();
  }
}

/** Seals `file` if records are still being appended to it, and returns it. */
export async function ensureSealed(
  { files, writer }: StoreParts,
  file: ValueFile,
): Promise<ValueFile> {
  await writer.betweenCommits(async () => {
    if (file === files.active) await files.sealActive();
  });
  return file;
}

/** Sets `file.deadBytes` to the size of the file's dead records, which are those whose summaries LevelDB no longer has. */
export async function countDead({ records, writer }: StoreParts, file: ValueFile): Promise<void> {
  const { index } = file;
  const { view, count, deadBytesAtView } = await writer.betweenCommits(() => ({
    view: records.view(),
    count: index.count,
    deadBytesAtView: file.deadBytes,
  }));
  try {
    let deadBytes = 0;
    for (let from = 0; from < count; from += SLICE_ROWS) {
      const length = Math.min(SLICE_ROWS, count - from);
      const keys = Array.from({ length }, (_, at) => index.keyAt(from + at));
      for (const [at, value] of (await view.getMany(keys)).entries()) {
        const isLive = summaryOf(keys[at] as Uint8Array, value ?? EMPTY) !== null;
        if (!isLive) deadBytes += index.bytesOf(from + at);
      }
    }
    // Commits keep adding to `file.deadBytes` during the count, and their additions must stay. If it was 10 when the view was
    // taken and is 15 now, and the view has 100 dead bytes, the result is 105.
    file.deadBytes += deadBytes - deadBytesAtView;
    file.areDeadBytesCounted = true;
  } finally {
    await view.close();
  }
}

/**
 * Gathers the live large records of `range` in one new value file. They may come from `old`, the value files in that range, or
 * from LevelDB, which may hold some of them whole.
 *
 * 1. Copies the records to a draft, a file that is not part of the store yet, and makes it durable.
 * 2. Replaces the files `old` with the draft. If the range has no large records, there is no draft, and `old` is just deleted.
 * 3. Replaces each record that LevelDB holds whole with its summary.
 *
 * Returns the total size of the records that step 3 has replaced.
 */
export async function rewrite(
  parts: StoreParts,
  range: KeyRange,
  old: readonly ValueFile[],
): Promise<number> {
  const { files, records, writer } = parts;
  const summaries: BackendRow[] = [];
  let convertedBytes = 0;
  let draft: ValueFile | null = null;
  try {
    for await (const slice of slicesOf(parts, range, "whole")) {
      const large = checkedLarge(slice);
      if (large.length === 0) continue;
      draft ??= await files.createDraft();
      await draft.append(large);
      if (draft.isSyncDue) await draft.sync();
      const valuesInLevelDb = await records.getMany(large.map(([key]) => key));
      for (const [at, [key, value]] of large.entries()) {
        // A summary is needed only if LevelDB still holds the record whole.
        if (!isLarge(key, valuesInLevelDb[at] ?? EMPTY)) continue;
        summaries.push([Uint8Array.from(key), summarize(key, value)]);
        convertedBytes += value.length;
      }
    }
    await draft?.seal();
    await draft?.sync();
    // The new file leaves out the dead records, but the deletes of their summaries may not be durable yet. Flush LevelDB before
    // the old files go away, or a crash could bring back a summary that has no record.
    if (old.length > 0) await writer.flushing(async () => records.flush());
  } catch (error) {
    await draft?.release();
    if (draft !== null) await rm(draft.path, { force: true });
    throw error;
  }
  await files.replace(old, draft);
  for (let from = 0; from < summaries.length; from += SLICE_ROWS) {
    await writer.convert(summaries.slice(from, from + SLICE_ROWS));
  }
  return convertedBytes;
}

/** Returns the large records. All are checked first, because a damaged one may no longer look large, and would be left behind. */
function checkedLarge(rows: readonly BackendRow[]): BackendRow[] {
  for (const [key, value] of rows) checkRecord(key, value);
  return rows.filter(([key, value]) => isLarge(key, value));
}
