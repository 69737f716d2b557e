/**
 * Decides which value files are rewritten to free the space of dead (deleted) records, and converts a store between its formats:
 * - In format 1, LevelDB holds large records whole.
 * - In format 2, they are in value files, and LevelDB holds only a short summary of each.
 *
 * `writer.usesValueFiles` is true if the store should be in format 2. Records are ordered by revision, and each value file holds
 * one range of them. `StoreParts` has the components of the store, of which `records` is LevelDB. `rewrite.ts` moves the records.
 *
 * The work is done in rounds, each of which takes steps until nothing is due. A routine round is the periodic one. A thorough
 * round is part of a defragmentation, and also rewrites files with few dead records. There are three kinds of work:
 * - Freeing space (`#reclaim`): a file's live records are copied to a new file, which replaces it.
 * - Converting to format 2 (`#convertSome`): a search walks through LevelDB, and moves the large records to value files. Their
 *   old copies, the duplicates, take space until LevelDB's tables are compacted, so searching and compacting alternate.
 * - Converting back to format 1 (`#nextStepBack`): one file after another is copied to LevelDB, and then deleted.
 *
 * The active file is the one to which new records are appended. A file is sealed when it is finished and its index is written at
 * its end. It is faulty if a part of it was unreadable or damaged.
 */
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { isReadError } from "../level/errors.ts";
import type { BucketTotals } from "../record.ts";
import { positionOf } from "./file-index.ts";
import type { ValueFile } from "./file.ts";
import { FILE_BYTES, fileUpTo } from "./files.ts";
import {
  copyBack,
  countDead,
  dropCopied,
  keyAfter,
  type KeyRange,
  KEYS_BUCKET_RANGE,
  type StoreParts,
  rangeOf,
  rewrite,
  slicesOf,
} from "./rewrite.ts";
import { isLarge, LARGE_VALUE_BYTES } from "./summary.ts";

/**
 * The name of a marker file, which says that LevelDB holds no large record, so that a start need not look for one. No data
 * depends on the file.
 */
export const SEPARATED = "SEPARATED";
/**
 * A file is rewritten if more than this share of it is dead. At one half, a rewrite copies at most a byte for each byte it frees.
 */
const DEAD_SHARE = { routine: 1 / 2, thorough: 1 / 32 } as const;
/** A file whose live records fill at most this share of a full file joins the rewrite of its neighbor. */
const SMALL_SHARE = 1 / 4;
/**
 * A converted record still takes space in LevelDB until LevelDB's tables are compacted. That is done whenever this many files'
 * worth of records were converted.
 */
const UNCOMPACTED_FILES = 4;
/** One step of a conversion searches at most this many slices (batches of rows from LevelDB) for large records. */
const SEARCH_SLICES = 32;
/** An unreadable file is left alone for this many rounds, since a disk can take seconds to give up on a sector. */
const SKIPPED_ROUNDS = 60;
/** The extra size of a record in format 2: a header, an index entry, and a summary with a key of up to about 150 bytes. */
const SEPARATION_BYTES = 256;

export type Effort = keyof typeof DEAD_SHARE;

interface Step {
  /** The file that the step replaces; null if it converts records of LevelDB. */
  readonly file: ValueFile | null;
  readonly work: () => Promise<void>;
}

/** Estimates how much a conversion to format 2 grows a store with these revisions: permanently, and at the peak. */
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

export class Tidier {
  /** The size of the records that were moved to value files, but still take space in LevelDB until its tables are compacted. */
  duplicateBytes = 0;
  /** Whether a step is in progress, which may create a file. */
  isWorking = false;
  /** Whether the conversion to format 2, which needs more space, is paused. Dead records are still freed. */
  isPaused = false;
  readonly #parts: StoreParts;
  /** Counts the rounds. It serves only as the clock for `#skippedUntil`. */
  #rounds = 0;
  /** The round in which each unreadable file is tried again. */
  readonly #skippedUntil = new WeakMap<ValueFile, number>();
  /**
   * The files that existed when a thorough round began. Later files get only the routine effort. Otherwise, steady deletes of old
   * revisions could keep the round from ever ending.
   */
  #thoroughFiles = new WeakSet<ValueFile>();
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
  /**
   * During a conversion back to format 1: the file whose records were just copied to LevelDB, and the views (snapshots of the
   * store for readers) that were open at that time. Those views may still see the summaries of the records.
   */
  #copied: { readonly file: ValueFile; readonly views: readonly object[] } | null = null;

  /** `atOpen` describes the store when it was opened. */
  constructor(
    parts: StoreParts,
    atOpen: { readonly hasSeparatedFile: boolean; readonly isEmpty: boolean },
  ) {
    this.#parts = parts;
    this.#hasSeparatedFile = atOpen.hasSeparatedFile;
    this.#searchFrom = atOpen.hasSeparatedFile || atOpen.isEmpty ? null : KEYS_BUCKET_RANGE.from;
  }

  /** Whether the store is completely in the format that `writer.usesValueFiles` asks for. */
  get isConverted(): boolean {
    const { files, writer } = this.#parts;
    if (!writer.usesValueFiles) return !files.isUsed;
    const isSearched =
      this.#searchFrom === null && this.#wholeRecordsAtSearch === writer.wholeRecords;
    return isSearched && this.duplicateBytes === 0;
  }

  /** Works until nothing is due. `pause` is awaited before each step. Calls must not overlap. */
  async run(effort: Effort, pause: () => Promise<void>): Promise<void> {
    const { files } = this.#parts;
    const isThorough = effort === "thorough";
    // A thorough round advances the count so far that it also tries the files that were skipped as unreadable.
    this.#rounds += isThorough ? SKIPPED_ROUNDS : 1;
    this.#thoroughFiles = new WeakSet(isThorough ? files.all : []);
    await files.deleteReplaced();
    await this.#updateSeparatedFile();
    // After a start, the dead records of each file must be counted again. A routine round counts only one file.
    const uncounted = files.all.filter((file) => !file.areDeadBytesCounted);
    for (const file of isThorough ? uncounted : uncounted.slice(0, 1)) {
      await countDead(this.#parts, file);
    }
    const readErrors: unknown[] = [];
    while (this.#nextStep(pause) !== null) {
      await pause();
      // The step is chosen again, because `usesValueFiles` may have changed during the pause.
      const step = this.#nextStep(pause);
      if (step !== null) await this.#runStep(step, readErrors);
    }
    // The file with the latest delete was spared in this round (see `#isDue`). The next round spares it only after a new delete.
    files.fileOfLastDelete = null;
    await this.#updateSeparatedFile();
    if (readErrors.length > 0) throw readErrors[0];
  }

  /**
   * Runs a step. A read error concerns only one file, so it is collected in `readErrors`. Any other error, such as a full disk,
   * would fail the next step too, and is thrown.
   */
  async #runStep({ file, work }: Step, readErrors: unknown[]): Promise<void> {
    const filesWithoutFault = this.#parts.files.all.filter(({ isFaulty }) => !isFaulty);
    this.isWorking = true;
    try {
      await work();
    } catch (error) {
      if (file === null || !isReadError(error)) throw error;
      // A failed read marks its value file as faulty. If that fault is new, the loop in `run` tries again at once, because the
      // next attempt reads less: a faulty file is not joined with its neighbors, and its reads no longer span the dead records
      // between live ones (`view.ts`). That attempt succeeds if the bad sector has only dead records. If it fails too, there is
      // no new fault, and the file is skipped for a while.
      const hasNewFault = filesWithoutFault.some(({ isFaulty }) => isFaulty);
      if (hasNewFault) return;
      this.#skippedUntil.set(file, this.#rounds + SKIPPED_ROUNDS);
      readErrors.push(error);
    } finally {
      this.isWorking = false;
    }
  }

  /** Returns the step that is due next, or null if there is none. Freeing space comes before converting records to format 2. */
  #nextStep(pause: () => Promise<void>): Step | null {
    const { files, writer } = this.#parts;
    const usable = files.all.filter((file) => (this.#skippedUntil.get(file) ?? 0) <= this.#rounds);
    if (!writer.usesValueFiles) {
      // During a conversion back to format 1, LevelDB's copies are the ones that stay, so they are not duplicates.
      this.duplicateBytes = 0;
      return usable[0] === undefined ? null : this.#nextStepBack(usable[0], pause);
    }
    const file = usable.find((each) => this.#isDue(each));
    if (file !== undefined)
      return { file, work: async () => this.#reclaim(await this.#ensureSealed(file)) };
    // A paused conversion takes one more step if that frees the duplicates in LevelDB.
    if (this.isConverted || (this.isPaused && this.duplicateBytes === 0)) return null;
    return { file: null, work: async () => this.#convertSome() };
  }

  /**
   * Returns the next step of a conversion back to format 1. One step copies a file's records to LevelDB, and the next deletes it.
   */
  #nextStepBack(file: ValueFile, pause: () => Promise<void>): Step | null {
    const { files, reader } = this.#parts;
    if (this.#copied?.file !== file) {
      const copy = async (): Promise<void> => {
        await copyBack(this.#parts, await this.#ensureSealed(file));
        this.#copied = { file, views: [...reader.views] };
      };
      return { file, work: copy };
    }
    // Dropping the last file also compacts LevelDB, to remove the summaries that the copies have overwritten. LevelDB keeps
    // whatever an open view can see, so the views from the time of the copy must be closed first. Until then no step is due: the
    // current round ends, and a later round checks again.
    if (files.all.length === 1 && this.#copied.views.some((view) => reader.views.has(view)))
      return null;
    const drop = async (): Promise<void> => {
      await dropCopied(this.#parts, file, pause);
      this.#copied = null;
    };
    return { file, work: drop };
  }

  /** Whether the file should be rewritten now. */
  #isDue(file: ValueFile): boolean {
    if (file.isFaulty) return true;
    const { active, fileBytes, fileOfLastDelete } = this.#parts.files;
    const effort = this.#thoroughFiles.has(file) ? "thorough" : "routine";
    const isRoutine = effort === "routine";
    // The file with the latest delete is left alone. A compaction of old revisions may still be working through it, and may soon
    // leave nothing to copy.
    if (isRoutine && file === fileOfLastDelete) return false;
    // The active file may still be short. It is rewritten only if that frees enough bytes.
    if (isRoutine && file === active && file.deadBytes < fileBytes * SMALL_SHARE) return false;
    // A file that was left unsealed has no index on disk. It is rewritten, because each start has to read all of it.
    if (file !== active && !file.isSealed) return true;
    // `index.bytes` is not the size of the index, but that of the records which it lists, both live and dead.
    return file.deadBytes > file.index.bytes * DEAD_SHARE[effort];
  }

  /** Seals `file` if records are still being appended to it, and returns it. */
  async #ensureSealed(file: ValueFile): Promise<ValueFile> {
    const { files, writer } = this.#parts;
    await writer.betweenCommits(async () => {
      if (file === files.active) await files.sealActive();
    });
    return file;
  }

  /** Rewrites a file together with neighbors that are due or small, as many as fit into one file of `fileBytes`. */
  async #reclaim(file: ValueFile): Promise<void> {
    const { all, active, fileBytes } = this.#parts.files;
    const group = [file];
    let room = fileBytes - file.liveBytes;
    // Returns whether `other` joins the group, and if so, subtracts its live records from `room`.
    const reserveRoom = (other: ValueFile | undefined): other is ValueFile => {
      // Files are not joined until the conversion is complete, because any number of whole records may lie between two files.
      if (!this.isConverted) return false;
      if (other === undefined || other === active || other.liveBytes > room) return false;
      if (file.isFaulty || other.isFaulty) return false;
      if (other.liveBytes > fileBytes * SMALL_SHARE && !this.#isDue(other)) return false;
      room -= other.liveBytes;
      return true;
    };
    const at = all.indexOf(file);
    for (let other = at - 1; reserveRoom(all[other]); other--)
      group.unshift(all[other] as ValueFile);
    for (let other = at + 1; reserveRoom(all[other]); other++) group.push(all[other] as ValueFile);
    await rewrite(this.#parts, rangeOf(group), group);
  }

  /** Takes one step of a conversion to format 2: converts some records, or compacts LevelDB to free the converted ones. */
  async #convertSome(): Promise<void> {
    const { files, records, writer } = this.#parts;
    // More large records were written whole to LevelDB, so the search starts over.
    if (this.#wholeRecordsAtSearch !== writer.wholeRecords) {
      this.#wholeRecordsAtSearch = writer.wholeRecords;
      this.#searchFrom = this.#uncompactedFrom = KEYS_BUCKET_RANGE.from;
    }
    const from = this.#searchFrom;
    const hasManyDuplicates = this.duplicateBytes >= UNCOMPACTED_FILES * files.fileBytes;
    if (from !== null && !this.isPaused && !hasManyDuplicates) {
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
    const replacedFiles = isWithinPrevious ? [await this.#ensureSealed(previous)] : [];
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

  /** Creates or deletes the file `SEPARATED`, so that it exists only while the store is completely in format 2. */
  async #updateSeparatedFile(): Promise<void> {
    const { files, writer } = this.#parts;
    const isSeparated = writer.usesValueFiles && this.isConverted;
    if (isSeparated === this.#hasSeparatedFile) return;
    const path = join(files.directory, SEPARATED);
    await (isSeparated ? writeFile(path, "", { mode: 0o600 }) : rm(path, { force: true }));
    this.#hasSeparatedFile = isSeparated;
  }
}
