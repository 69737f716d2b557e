/**
 * Keeps the member's marks (`LogMark`), which a restore to a point in time needs.
 *
 * The member adds at most one mark a second, in memory and in the file `times`. It keeps all marks of the last day. It keeps an
 * older mark as long as the store has a version of a key that was written between the previous mark and that one, so that it can
 * still tell when the key was written. The limits below allow about 16 MiB.
 *
 * In this file, an index is that of a log entry, and a position is the number of a mark in the list, starting at 0.
 *
 * The file is not synced, so a power cut may damage its end. That loses only the marks from the first damaged one on. The file
 * is a series of marks with this layout:
 *
 * ```
 * offset  0  8 bytes  index of the entry, big-endian as all numbers
 *         8  8 bytes  revision of the store after it
 *        16  8 bytes  milliseconds since 1970
 *        24  1 byte   1 if the mark is late: see LogMark
 *        25  3 bytes  number of named readers of the log
 *        28  4 bytes  CRC-32C of the bytes before
 * ```
 */
import { open, readFile } from "node:fs/promises";
import type { LogMark } from "../../../src/api/gen/log.ts";
import { MARK_DELAY_MS_MAX } from "../../../src/api/log-marks.ts";
import type { Logger } from "../../../src/base/ports.ts";
import { crc32c } from "../../../src/base/checksum.ts";
import { replaceFile } from "../../../src/process/replace-file.ts";
import type { DiskSpace } from "./disk-space.ts";
import {
  findKept,
  type KeptStretches,
  type KeptLimits,
  type VersionIndex,
} from "./kept-stretches.ts";

const MARK_BYTES = 32;
const REVISION_OFFSET = 8;
const TIME_OFFSET = 16;
const LATE_OFFSET = 24;
const READERS_OFFSET = 25;
const READERS_BYTES = 3;
const CHECKED_BYTES = 28;
/**
 * How many marks are kept. Recent marks are kept without gaps: at least those of a day, and those since the last compaction up to
 * `recentMax`. Up to `oldMax` older marks are kept, each together with the previous mark, which tells where its revisions begin.
 */
const KEPT_MARKS: KeptLimits = { recentMin: 86_400, recentMax: 256 * 1024, oldMax: 128 * 1024 };
/** Unneeded marks are dropped, and the file is rewritten, after this many new marks. */
const DROP_EVERY_MARKS = 3_600;
/** A full buffer grows by this many marks. */
const GROWTH_MARKS = 1_024;

type Space = Pick<DiskSpace, "fits">;

export class LogTimes {
  readonly #path: string;
  readonly #logger: Logger;
  readonly #space: Space;
  /** The marks as in the file, oldest first. */
  #bytes: Buffer;
  #count: number;
  /** How many of the marks are in the file. Meaningless while `#needsRewrite` is set. */
  #savedCount: number;
  #needsRewrite: boolean;
  #saving: Promise<void> | null = null;
  /** Whether the last save failed. Only the first failure of a series is logged. */
  #isFailing = false;
  /** When `note` was last called, whether or not it added a mark. */
  #notedUnixMs = 0;
  #dropAtCount = KEPT_MARKS.recentMin + DROP_EVERY_MARKS;
  #isDropping = false;
  /** How often all marks were discarded. `maybeDropOldMarks` uses it to notice that its positions are no longer valid. */
  #resets = 0;

  /** Loads the marks. If the file is missing, damaged, or unreadable, the member only loses marks. */
  static async open(path: string, logger: Logger, space: Space): Promise<LogTimes> {
    const bytes = await readFile(path).catch(() => Buffer.alloc(0));
    return new LogTimes(path, bytes, logger, space);
  }

  private constructor(path: string, bytes: Buffer, logger: Logger, space: Space) {
    this.#path = path;
    this.#logger = logger;
    this.#space = space;
    this.#bytes = bytes;
    this.#count = countValidMarks(bytes);
    this.#savedCount = this.#count;
    this.#needsRewrite = this.#count * MARK_BYTES !== bytes.length;
    if (this.#needsRewrite)
      logger.warn({ path, marks: this.#count }, "discarded the damaged end of the log's times");
  }

  /** The newest mark; null if there is none. */
  get last(): LogMark | null {
    return this.#count === 0 ? null : this.#mark(this.#count - 1);
  }

  /** Whether the log had named readers at the newest mark. Those are archives and standbys for which the log keeps entries. */
  get hadReaders(): boolean {
    const at = (this.#count - 1) * MARK_BYTES;
    return this.#count > 0 && this.#bytes.readUIntBE(at + READERS_OFFSET, READERS_BYTES) > 0;
  }

  /** The oldest mark at this entry or a later one; null if there is none. */
  firstMarkFrom(index: number): LogMark | null {
    const position = this.#search((at) => this.#indexOf(at) < index);
    return position === this.#count ? null : this.#mark(position);
  }

  /**
   * Returns the marks between which the store reached `revision`: `previous` is the last one before it, and `next` the first one
   * at or after it. If there is no such `next` yet, `now`, the member's current state, takes its place.
   */
  marksAround(
    revision: number,
    now: Omit<LogMark, "isLate">,
  ): { readonly previous: LogMark | null; readonly next: LogMark } {
    // A mark beyond the applied index belongs to a log that was replaced by an older copy. `note` will discard all marks.
    if ((this.last?.index ?? 0) > now.index)
      return { previous: null, next: { ...now, isLate: true } };
    const position = this.#search((at) => this.#revisionOf(at) < revision);
    // Entries after the last mark were applied since the last call of `note`, so `now` is late if that call is long ago.
    const isLate = Math.abs(now.unixMs - this.#notedUnixMs) > MARK_DELAY_MS_MAX;
    return {
      previous: position === 0 ? null : this.#mark(position - 1),
      next: position === this.#count ? { ...now, isLate } : this.#mark(position),
    };
  }

  /**
   * Adds the mark and starts to save it. Called once a second. Returns false, and adds nothing, if no entry was applied since the
   * last mark.
   */
  note(mark: LogMark, readers: number): boolean {
    this.#notedUnixMs = mark.unixMs;
    const lastIndex = this.#count === 0 ? 0 : this.#indexOf(this.#count - 1);
    if (mark.index === lastIndex) return false;
    if (mark.index < lastIndex) {
      // The data directory was replaced by an older copy, whose log continues with other entries.
      this.#count = 0;
      this.#resets++;
      this.#needsRewrite = true;
    }
    this.#append(mark, readers);
    this.#saving ??= this.#save().finally(() => {
      this.#saving = null;
    });
    return true;
  }

  /** Drops the marks that are no longer needed, if enough were added since the last time. */
  async maybeDropOldMarks(store: VersionIndex): Promise<void> {
    if (this.#isDropping || this.#count < this.#dropAtCount) return;
    const resets = this.#resets;
    // Each mark ends a stretch of revisions. `findKept` looks for the stretches from which the store still has versions.
    const stretches = { count: this.#count, endOf: (at: number) => this.#revisionOf(at) };
    this.#isDropping = true;
    const kept = await findKept(store, stretches, KEPT_MARKS);
    this.#isDropping = false;
    if (kept !== null && resets === this.#resets) this.#keepOnly(kept);
    this.#dropAtCount = Math.max(this.#count, KEPT_MARKS.recentMin) + DROP_EVERY_MARKS;
  }

  /** Waits for the write in progress. */
  async close(): Promise<void> {
    await this.#saving;
  }

  #append({ index, revision, unixMs, isLate }: LogMark, readers: number): void {
    const at = this.#count * MARK_BYTES;
    if (at + MARK_BYTES > this.#bytes.length) {
      // The old buffer stays unchanged, because a write in progress may still read it.
      const grown = Buffer.alloc(at + GROWTH_MARKS * MARK_BYTES);
      this.#bytes.copy(grown, 0, 0, at);
      this.#bytes = grown;
    }
    const bytes = this.#bytes;
    bytes.writeBigUInt64BE(BigInt(index), at);
    bytes.writeBigUInt64BE(BigInt(revision), at + REVISION_OFFSET);
    bytes.writeBigUInt64BE(BigInt(unixMs), at + TIME_OFFSET);
    bytes.writeUInt8(Number(isLate), at + LATE_OFFSET);
    bytes.writeUIntBE(readers, at + READERS_OFFSET, READERS_BYTES);
    seal(bytes, at);
    this.#count++;
  }

  /** Never rejects: the member works without the file, and the next call tries again. */
  async #save(): Promise<void> {
    const isRewrite = this.#needsRewrite;
    const count = this.#count;
    const from = isRewrite ? 0 : this.#savedCount;
    const bytes = this.#bytes.subarray(from * MARK_BYTES, count * MARK_BYTES);
    this.#needsRewrite = false;
    try {
      // A rewrite briefly needs room for a second copy of the file, and the store may need that room.
      if (isRewrite && !this.#space.fits(bytes.length)) throw new Error("the disk is nearly full");
      if (isRewrite)
        await replaceFile(this.#path, (file) => file.writeFile(bytes), { isAdvisory: true });
      else await this.#appendToFile(bytes);
      this.#savedCount = count;
      this.#isFailing = false;
    } catch (error) {
      // The file's content is unknown after a failed write.
      this.#needsRewrite = true;
      if (!this.#isFailing)
        this.#logger.warn({ reason: String(error) }, "cannot save the times of the log");
      this.#isFailing = true;
    }
  }

  /** Keeps only the marks at the positions `old` and from `recentFrom` on, and the mark before each of them. */
  #keepOnly({ recentFrom, old }: KeptStretches): void {
    // The marks are copied to a new buffer, because a write in progress may still read the old one.
    const kept = Buffer.alloc((2 * old.length + 1 + this.#count - recentFrom) * MARK_BYTES);
    let keptBytes = 0;
    let copiedEnd = 0;
    // Copies the marks from `position` to `end`, and the previous mark unless that was copied already.
    const copyWithPrevious = (position: number, end: number): void => {
      const from = Math.max(copiedEnd, position - 1);
      const at = keptBytes;
      keptBytes += this.#bytes.copy(kept, at, from * MARK_BYTES, end * MARK_BYTES);
      // A mark that follows dropped marks now also covers their much older entries, so it becomes late.
      const followsDropped = from > copiedEnd;
      if (followsDropped && kept.readUInt8(at + LATE_OFFSET) !== 1) {
        kept.writeUInt8(1, at + LATE_OFFSET);
        seal(kept, at);
      }
      copiedEnd = end;
    };
    for (const position of old) copyWithPrevious(position, position + 1);
    copyWithPrevious(recentFrom, this.#count);
    this.#bytes = kept;
    this.#count = keptBytes / MARK_BYTES;
    this.#needsRewrite = true;
  }

  async #appendToFile(bytes: Uint8Array): Promise<void> {
    const file = await open(this.#path, "a");
    try {
      await file.writeFile(bytes);
    } finally {
      await file.close();
    }
  }

  /** Returns the first position for which `isBefore` is false, by bisection. */
  #search(isBefore: (position: number) => boolean): number {
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (isBefore(middle)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  #indexOf(position: number): number {
    return Number(this.#bytes.readBigUInt64BE(position * MARK_BYTES));
  }

  #revisionOf(position: number): number {
    const at = position * MARK_BYTES + REVISION_OFFSET;
    return this.#bytes.readUInt32BE(at) * 2 ** 32 + this.#bytes.readUInt32BE(at + 4);
  }

  #mark(position: number): LogMark {
    const at = position * MARK_BYTES;
    return {
      index: this.#indexOf(position),
      revision: this.#revisionOf(position),
      unixMs: Number(this.#bytes.readBigUInt64BE(at + TIME_OFFSET)),
      // The marks before the oldest one were dropped or lost.
      isLate: position === 0 || this.#bytes.readUInt8(at + LATE_OFFSET) === 1,
    };
  }
}

/** Writes the checksum of the mark at the offset `at`. */
function seal(bytes: Buffer, at: number): void {
  bytes.writeUInt32BE(crc32c(bytes.subarray(at, at + CHECKED_BYTES)), at + CHECKED_BYTES);
}

/** The number of valid marks before the first invalid one. Their indexes ascend. */
function countValidMarks(bytes: Buffer): number {
  let last = 0n;
  let count = 0;
  for (let at = 0; at + MARK_BYTES <= bytes.length; at += MARK_BYTES, count++) {
    const index = bytes.readBigUInt64BE(at);
    const checked = bytes.subarray(at, at + CHECKED_BYTES);
    if (index <= last || crc32c(checked) !== bytes.readUInt32BE(at + CHECKED_BYTES)) break;
    last = index;
  }
  return count;
}
