/** Decides which value files are rewritten, and converts a store from one format to the other. */
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { positionOf } from "./file-index.ts";
import type { ValueFile } from "./file.ts";
import { fileUpTo } from "./files.ts";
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
import { isLarge } from "./summary.ts";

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

export type Effort = keyof typeof DEAD_SHARE;

export class Tidier {
  /** Size of converted records that LevelDB still holds, too. */
  duplicateBytes = 0;
  /** Whether a step is in progress, which may create a file. */
  isWorking = false;
  readonly #parts: Parts;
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
    await files.deleteReplaced();
    await this.#mark();
    const uncounted = files.all.filter(({ isCounted }) => !isCounted);
    for (const file of effort === "thorough" ? uncounted : uncounted.slice(0, 1)) {
      await countDead(this.#parts, file);
    }
    while (this.#next(effort, pause) !== null) {
      await pause();
      // `separates` may have changed during the pause.
      this.isWorking = true;
      try {
        await this.#next(effort, pause)?.();
      } finally {
        this.isWorking = false;
      }
    }
    files.shrinking = null;
    await this.#mark();
  }

  #next(effort: Effort, pause: () => Promise<void>): (() => Promise<void>) | null {
    const { files, writer } = this.#parts;
    if (!writer.separates) {
      // On the way back these are the only copies.
      this.duplicateBytes = 0;
      return this.#nextBack(pause);
    }
    const due = files.all.find((file) => this.#isDue(file, effort));
    if (due !== undefined) return async () => this.#reclaim(await this.#closed(due), effort);
    return this.isConverted ? null : async () => this.#convertSome();
  }

  #nextBack(pause: () => Promise<void>): (() => Promise<void>) | null {
    const { files, reader } = this.#parts;
    const [file, another] = files.all;
    if (file === undefined) return null;
    if (this.#copied?.file !== file) {
      return async () => {
        await copyBack(this.#parts, await this.#closed(file));
        this.#copied = { file, views: [...reader.views] };
      };
    }
    // The final compaction of LevelDB would keep what they see.
    if (another === undefined && this.#copied.views.some((view) => reader.views.has(view)))
      return null;
    return async () => {
      await dropCopied(this.#parts, file, pause);
      this.#copied = null;
    };
  }

  #isDue(file: ValueFile, effort: Effort): boolean {
    const { active, fileBytes, shrinking } = this.#parts.files;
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
  async #reclaim(file: ValueFile, effort: Effort): Promise<void> {
    const { all, active, fileBytes } = this.#parts.files;
    const group = [file];
    let room = fileBytes - file.liveBytes;
    const joins = (other: ValueFile | undefined): other is ValueFile => {
      // Before that, any number of whole records may lie between two files.
      if (!this.isConverted) return false;
      if (other === undefined || other === active || other.liveBytes > room) return false;
      if (other.liveBytes > fileBytes * SMALL_SHARE && !this.#isDue(other, effort)) return false;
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
    if (from !== null && this.duplicateBytes < UNCOMPACTED_FILES * files.fileBytes) {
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
