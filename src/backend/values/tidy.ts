/** Decides which value files are rewritten, and converts a store from one format to the other. */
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
  KEYS,
  type Parts,
  rangeOf,
  rewrite,
  slicesOf,
} from "./rewrite.ts";
import { isLarge, LARGE_VALUE_BYTES } from "./summary.ts";

/** This file says that LevelDB holds no large record, so that a start need not look for one. No data depends on it. */
export const SEPARATED = "SEPARATED";
/** A file is rewritten if more than this share of it is dead. At one half, that costs at most a byte for each byte reclaimed. */
const DEAD_SHARE = { routine: 1 / 2, thorough: 1 / 32 } as const;
/** A file with less than this share of a full one joins the rewrite of its neighbor. */
const SMALL_SHARE = 1 / 4;
/** LevelDB is compacted whenever this many files' worth of its records were converted. */
const UNCOMPACTED_FILES = 4;
/** Slices that one step of a conversion looks through. */
const SEARCH_SLICES = 32;
/** An unreadable file is left alone for this many runs, since a disk can take seconds to give up on a sector. */
const SKIPPED_RUNS = 60;
/** What a record takes more in format 2: a header, an index entry, and a summary with a key of up to about 150 bytes. */
const SEPARATION_BYTES = 256;

export type Effort = keyof typeof DEAD_SHARE;

interface Step {
  /** The file that the step replaces; null if it converts records of LevelDB. */
  readonly file: ValueFile | null;
  readonly work: () => Promise<void>;
}

/** Estimates how much a store with these revisions grows by a conversion to format 2: for good, and at most while it runs. */
export function conversionGrowth({ count, bytes }: Pick<BucketTotals, "count" | "bytes">): {
  readonly finalBytes: number;
  readonly peakBytes: number;
} {
  const finalBytes = Math.min(count, Math.floor(bytes / LARGE_VALUE_BYTES)) * SEPARATION_BYTES;
  return {
    finalBytes,
    peakBytes: finalBytes + Math.min(bytes, (UNCOMPACTED_FILES + 1) * FILE_BYTES),
  };
}

export class Tidier {
  /** Size of converted records that LevelDB still holds, too. */
  duplicateBytes = 0;
  /** Whether a step is in progress, which may create a file. */
  isWorking = false;
  /** See `Values.pauseConversion`. */
  isPaused = false;
  readonly #parts: Parts;
  #runs = 0;
  /** The run in which each unreadable file is tried again. */
  readonly #skippedUntil = new WeakMap<ValueFile, number>();
  /** The files that a thorough run began with. If it took later ones too, steady compactions would keep it from ending. */
  #thorough = new WeakSet<ValueFile>();
  /** No large record below this key is whole in LevelDB; null if none is. Valid for this count of `ValueWriter.wholeRecords`. */
  #wholeFrom: Uint8Array | null;
  #wholeRecords = 0;
  #uncompactedFrom: Uint8Array = KEYS.from;
  #isMarked: boolean;
  /** On the way back: the file whose records LevelDB has again, and the views that may still see their summaries. */
  #copied: { readonly file: ValueFile; readonly views: readonly object[] } | null = null;

  constructor(parts: Parts, found: { readonly isMarked: boolean; readonly isEmpty: boolean }) {
    this.#parts = parts;
    this.#isMarked = found.isMarked;
    this.#wholeFrom = found.isMarked || found.isEmpty ? null : KEYS.from;
  }

  get isConverted(): boolean {
    const { files, writer } = this.#parts;
    if (!writer.separates) return !files.isUsed;
    const isSearched = this.#wholeFrom === null && this.#wholeRecords === writer.wholeRecords;
    return isSearched && this.duplicateBytes === 0;
  }

  /** Works until nothing is due. `pause` is awaited before each step. Calls must not overlap. */
  async run(effort: Effort, pause: () => Promise<void>): Promise<void> {
    const { files } = this.#parts;
    const isThorough = effort === "thorough";
    // A thorough run tries every file.
    this.#runs += isThorough ? SKIPPED_RUNS : 1;
    this.#thorough = new WeakSet(isThorough ? files.all : []);
    await files.deleteReplaced();
    await this.#mark();
    const uncounted = files.all.filter(({ isCounted }) => !isCounted);
    for (const file of isThorough ? uncounted : uncounted.slice(0, 1)) {
      await countDead(this.#parts, file);
    }
    const readErrors: unknown[] = [];
    while (this.#next(pause) !== null) {
      await pause();
      // `separates` may have changed during the pause.
      const step = this.#next(pause);
      if (step !== null) await this.#take(step, readErrors);
    }
    files.shrinking = null;
    await this.#mark();
    if (readErrors.length > 0) throw readErrors[0];
  }

  /** A read error concerns one file. Any other error, such as a full disk, would fail the next step too. */
  async #take({ file, work }: Step, readErrors: unknown[]): Promise<void> {
    const sound = this.#parts.files.all.filter(({ isFaulty }) => !isFaulty);
    this.isWorking = true;
    try {
      await work();
    } catch (error) {
      if (file === null || !isReadError(error)) throw error;
      // The next attempt takes the faulty file alone, and reads none of its dead records.
      if (sound.some(({ isFaulty }) => isFaulty)) return;
      this.#skippedUntil.set(file, this.#runs + SKIPPED_RUNS);
      readErrors.push(error);
    } finally {
      this.isWorking = false;
    }
  }

  #next(pause: () => Promise<void>): Step | null {
    const { files, writer } = this.#parts;
    const usable = files.all.filter((file) => (this.#skippedUntil.get(file) ?? 0) <= this.#runs);
    if (!writer.separates) {
      // On the way back these are the only copies.
      this.duplicateBytes = 0;
      return usable[0] === undefined ? null : this.#nextBack(usable[0], pause);
    }
    const file = usable.find((each) => this.#isDue(each));
    if (file !== undefined)
      return { file, work: async () => this.#reclaim(await this.#closed(file)) };
    if (this.isConverted || (this.isPaused && this.duplicateBytes === 0)) return null;
    return { file: null, work: async () => this.#convertSome() };
  }

  #nextBack(file: ValueFile, pause: () => Promise<void>): Step | null {
    const { files, reader } = this.#parts;
    if (this.#copied?.file !== file) {
      const copy = async (): Promise<void> => {
        await copyBack(this.#parts, await this.#closed(file));
        this.#copied = { file, views: [...reader.views] };
      };
      return { file, work: copy };
    }
    // The final compaction of LevelDB would keep what they see.
    if (files.all.length === 1 && this.#copied.views.some((view) => reader.views.has(view)))
      return null;
    const drop = async (): Promise<void> => {
      await dropCopied(this.#parts, file, pause);
      this.#copied = null;
    };
    return { file, work: drop };
  }

  #isDue(file: ValueFile): boolean {
    if (file.isFaulty) return true;
    const { active, fileBytes, shrinking } = this.#parts.files;
    const effort = this.#thorough.has(file) ? "thorough" : "routine";
    const isRoutine = effort === "routine";
    // A compaction that is in the middle of a file may soon leave nothing to copy.
    if (isRoutine && file === shrinking) return false;
    if (isRoutine && file === active && file.deadBytes < fileBytes * SMALL_SHARE) return false;
    // Each start has to read the whole of a file without an index.
    if (file !== active && !file.isSealed) return true;
    return file.deadBytes > file.index.bytes * DEAD_SHARE[effort];
  }

  /** Returns `file` when nothing more can be appended to it. */
  async #closed(file: ValueFile): Promise<ValueFile> {
    const { files, writer } = this.#parts;
    await writer.between(async () => {
      if (file === files.active) await files.sealActive();
    });
    return file;
  }

  /** Rewrites a file together with neighbors that are due or small, as many as fit into one. */
  async #reclaim(file: ValueFile): Promise<void> {
    const { all, active, fileBytes } = this.#parts.files;
    const group = [file];
    let room = fileBytes - file.liveBytes;
    const joins = (other: ValueFile | undefined): other is ValueFile => {
      // Before that, any number of whole records may lie between two files.
      if (!this.isConverted) return false;
      if (other === undefined || other === active || other.liveBytes > room) return false;
      if (file.isFaulty || other.isFaulty) return false;
      if (other.liveBytes > fileBytes * SMALL_SHARE && !this.#isDue(other)) return false;
      room -= other.liveBytes;
      return true;
    };
    const at = all.indexOf(file);
    for (let other = at - 1; joins(all[other]); other--) group.unshift(all[other] as ValueFile);
    for (let other = at + 1; joins(all[other]); other++) group.push(all[other] as ValueFile);
    await rewrite(this.#parts, rangeOf(group), group);
  }

  async #convertSome(): Promise<void> {
    const { files, records, writer } = this.#parts;
    if (this.#wholeRecords !== writer.wholeRecords) {
      this.#wholeRecords = writer.wholeRecords;
      this.#wholeFrom = this.#uncompactedFrom = KEYS.from;
    }
    const from = this.#wholeFrom;
    const hasRoom = !this.isPaused && this.duplicateBytes < UNCOMPACTED_FILES * files.fileBytes;
    if (from !== null && hasRoom) {
      this.#wholeFrom = await this.#convertFrom(from);
      return;
    }
    const end = from ?? KEYS.end;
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
    const before = fileUpTo(files.all, main, sub);
    // Only an interrupted conversion leaves whole records within a file.
    const isWithin = before !== undefined && Buffer.compare(found.from, rangeOf([before]).end) < 0;
    const old = isWithin ? [await this.#closed(before)] : [];
    const following = files.all[before === undefined ? 0 : files.all.indexOf(before) + 1];
    const limit = following === undefined ? KEYS.end : rangeOf([following]).from;
    const end = Buffer.compare(found.end, limit) < 0 ? found.end : limit;
    const range = isWithin ? rangeOf(old) : { from: found.from, end };
    this.duplicateBytes += await rewrite(this.#parts, range, old);
    return range.end;
  }

  /** The range of the next whole records, and the key after the rows that were searched; null if those were all. */
  async #search(
    from: Uint8Array,
  ): Promise<{ readonly found: KeyRange | null; readonly next: Uint8Array | null }> {
    let [first, last]: (Uint8Array | undefined)[] = [];
    let [bytes, slices] = [0, 0];
    let next: Uint8Array | null = null;
    for await (const slice of slicesOf(this.#parts, { from, end: KEYS.end }, true)) {
      for (const [key, value] of slice) {
        if (bytes >= this.#parts.files.fileBytes || !isLarge(key, value)) continue;
        first ??= key;
        last = key;
        bytes += value.length;
      }
      if (bytes < this.#parts.files.fileBytes && ++slices < SEARCH_SLICES) continue;
      next = keyAfter(slice.at(-1)?.[0] ?? from);
      break;
    }
    if (first === undefined || last === undefined) return { found: null, next };
    return { found: { from: first, end: keyAfter(last) }, next };
  }

  async #mark(): Promise<void> {
    const { files, writer } = this.#parts;
    const isSeparated = writer.separates && this.isConverted;
    if (isSeparated === this.#isMarked) return;
    const path = join(files.directory, SEPARATED);
    await (isSeparated ? writeFile(path, "", { mode: 0o600 }) : rm(path, { force: true }));
    this.#isMarked = isSeparated;
  }
}
