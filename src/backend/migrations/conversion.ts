/**
 * Moves the large records that LevelDB holds whole to value files, while the store is in use. All large records of a store in
 * format 1 are whole. An interrupted conversion leaves some, and so does a conversion to format 1 that an earlier release began.
 *
 * A search walks through LevelDB in the order of the revisions, and `rewrite` moves the records that it finds. Their old copies,
 * the duplicates, take space until LevelDB's tables are compacted, so searching and compacting alternate. `values/tidy.ts` runs
 * the steps.
 */
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import type { BucketTotals } from "../record.ts";
import { positionOf } from "../values/file-index.ts";
import type { ValueFile } from "../values/file.ts";
import { FILE_BYTES, fileUpTo } from "../values/files.ts";
import {
  ensureSealed,
  keyAfter,
  type KeyRange,
  KEYS_BUCKET_RANGE,
  rangeOf,
  rewrite,
  slicesOf,
  type StoreParts,
} from "../values/rewrite.ts";
import { isLarge, LARGE_VALUE_BYTES } from "../values/summary.ts";

/**
 * The name of a marker file, which says that LevelDB holds no large record, so that a start need not look for one. No data
 * depends on the file.
 */
export const SEPARATED = "SEPARATED";
/** LevelDB's tables are compacted whenever this many files' worth of records were converted. */
const UNCOMPACTED_FILES = 4;
/** One step searches at most this many slices (batches of rows from LevelDB) for large records. */
const SEARCH_SLICES = 32;
/** The extra size of a record in a value file: a header, an index entry, and a summary with a key of up to about 150 bytes. */
const SEPARATION_BYTES = 256;

/** Estimates how much a conversion grows a store with these revisions: permanently, and at the peak. */
export function conversionGrowth({ count, bytes }: Pick<BucketTotals, "count" | "bytes">): {
  readonly finalBytes: number;
  readonly peakBytes: number;
} {
  // The number of large records is unknown, so this takes the most that the count and the size allow.
  const finalBytes = Math.min(count, Math.floor(bytes / LARGE_VALUE_BYTES)) * SEPARATION_BYTES;
  return {
    finalBytes,
    peakBytes: finalBytes + Math.min(bytes, (UNCOMPACTED_FILES + 1) * FILE_BYTES),
  };
}

export class Conversion {
  /** The size of the records that were moved to value files, but still take space in LevelDB until its tables are compacted. */
  duplicateBytes = 0;
  /** Whether records stay where they are. The search still runs until it finds one, because the store may have none. */
  isPaused = true;
  readonly #parts: StoreParts;
  #hasFoundRecords = false;
  /** The key at which the search for whole large records in LevelDB continues, or null if the search is complete. */
  #searchFrom: Uint8Array | null;
  /**
   * The value of `writer.wholeRecords` when the search began. That counter changes whenever large records are written whole to
   * LevelDB. The search may have missed those, so it starts over if the two differ.
   */
  #wholeRecordsAtSearch = 0;
  /** The key from which LevelDB has not been compacted since its records were converted. */
  #uncompactedFrom: Uint8Array = KEYS_BUCKET_RANGE.from;
  #hasSeparatedFile: boolean;

  /** `atOpen` describes the store when it was opened. */
  constructor(
    parts: StoreParts,
    atOpen: { readonly hasSeparatedFile: boolean; readonly isEmpty: boolean },
  ) {
    this.#parts = parts;
    this.#hasSeparatedFile = atOpen.hasSeparatedFile;
    this.#searchFrom = atOpen.hasSeparatedFile || atOpen.isEmpty ? null : KEYS_BUCKET_RANGE.from;
  }

  /** Whether all large records are in value files, and their duplicates are gone. */
  get isComplete(): boolean {
    const isSearched =
      this.#searchFrom === null && this.#wholeRecordsAtSearch === this.#parts.writer.wholeRecords;
    return isSearched && this.duplicateBytes === 0;
  }

  /** Whether `step` has something to do. A paused conversion takes one more step if that frees the duplicates. */
  get isDue(): boolean {
    const isWaiting = this.isPaused && this.#hasFoundRecords && this.duplicateBytes === 0;
    return !this.isComplete && !isWaiting;
  }

  /** Converts some records, or compacts LevelDB to free the converted ones. */
  async step(): Promise<void> {
    const { files, records, writer } = this.#parts;
    // More large records were written whole to LevelDB, so the search starts over.
    if (this.#wholeRecordsAtSearch !== writer.wholeRecords) {
      this.#wholeRecordsAtSearch = writer.wholeRecords;
      this.#searchFrom = this.#uncompactedFrom = KEYS_BUCKET_RANGE.from;
    }
    const from = this.#searchFrom;
    const compactsAtBytes = this.isPaused ? 1 : UNCOMPACTED_FILES * files.fileBytes;
    if (from !== null && this.duplicateBytes < compactsAtBytes) {
      this.#searchFrom = await this.#convertFrom(from);
      return;
    }
    // The search is complete or paused, or many duplicates have piled up. Compacting the searched range frees the duplicates.
    const end = from ?? KEYS_BUCKET_RANGE.end;
    await writer.flushing(async () => records.compact(this.#uncompactedFrom, end));
    this.#uncompactedFrom = end;
    this.duplicateBytes = 0;
  }

  /** Converts the next whole records, up to the size of a file. Returns the key at which to continue; null at the end. */
  async #convertFrom(from: Uint8Array): Promise<Uint8Array | null> {
    const { files } = this.#parts;
    const { found, next } = await this.#search(from);
    if (found === null) return next;
    this.#hasFoundRecords = true;
    if (this.isPaused) return found.from;
    const { main, sub } = positionOf(found.from);
    // The last file that begins at or before the first record found.
    const previous = fileUpTo(files.all, main, sub);
    // Files must not overlap, so the range to rewrite depends on where `found` begins. With files for the revisions 10 to 20 and
    // 50 to 60:
    // - Records from 15 to 30 begin within the first file, which happens only after an interrupted conversion. That file's range,
    //   10 to 20, is rewritten, and the new file replaces it.
    // - Records from 30 to 55 begin between the files. They get a file of their own, whose range ends before 50.
    // In both cases, the search continues at the end of the range, and so finds the remaining records again.
    const isWithinPrevious =
      previous !== undefined && Buffer.compare(found.from, rangeOf([previous]).end) < 0;
    const replacedFiles = isWithinPrevious ? [await ensureSealed(this.#parts, previous)] : [];
    const newFileRange = this.#cutAtFileAfter(previous, found);
    const range = isWithinPrevious ? rangeOf(replacedFiles) : newFileRange;
    this.duplicateBytes += await rewrite(this.#parts, range, replacedFiles);
    return range.end;
  }

  /** Shortens `range` so that it does not reach into the file after `previous`. Without `previous`, that is the first file. */
  #cutAtFileAfter(previous: ValueFile | undefined, range: KeyRange): KeyRange {
    const { all } = this.#parts.files;
    const following = all[previous === undefined ? 0 : all.indexOf(previous) + 1];
    const limit = following === undefined ? KEYS_BUCKET_RANGE.end : rangeOf([following]).from;
    const end = Buffer.compare(range.end, limit) < 0 ? range.end : limit;
    return { from: range.from, end };
  }

  /**
   * Searches LevelDB for large records that it still holds whole, until they would fill a file or `SEARCH_SLICES` are read.
   * - `found` is the range of these records, or null if the searched part has none.
   * - `next` is where to continue if none were found: the key after the searched part, or null if the search has reached the end.
   */
  async #search(
    from: Uint8Array,
  ): Promise<{ readonly found: KeyRange | null; readonly next: Uint8Array | null }> {
    let first: Uint8Array | undefined;
    let last: Uint8Array | undefined;
    let [bytes, slices] = [0, 0];
    let next: Uint8Array | null = null;
    const range = { from, end: KEYS_BUCKET_RANGE.end };
    for await (const slice of slicesOf(this.#parts, range, "summaries")) {
      for (const [key, value] of slice) {
        if (bytes >= this.#parts.files.fileBytes || !isLarge(key, value)) continue;
        first ??= key;
        last = key;
        bytes += value.length;
      }
      slices++;
      const fillsFile = bytes >= this.#parts.files.fileBytes;
      if (fillsFile || slices >= SEARCH_SLICES) {
        const lastSearchedKey = slice.at(-1)?.[0] ?? from;
        next = keyAfter(lastSearchedKey);
        break;
      }
    }
    if (first === undefined || last === undefined) return { found: null, next };
    return { found: { from: first, end: keyAfter(last) }, next };
  }

  /** Creates or deletes the file `SEPARATED`, so that it exists only while the conversion is complete. */
  async updateSeparatedFile(): Promise<void> {
    const isSeparated = this.isComplete;
    if (isSeparated === this.#hasSeparatedFile) return;
    const path = join(this.#parts.files.directory, SEPARATED);
    await (isSeparated ? writeFile(path, "", { mode: 0o600 }) : rm(path, { force: true }));
    this.#hasSeparatedFile = isSeparated;
  }
}
