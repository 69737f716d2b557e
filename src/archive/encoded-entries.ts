/**
 * Encodes the entries of a segment as they arrive. The next segment reuses the memory. An archiver handles thousands of entries a
 * second, and would otherwise spend most of its time on garbage collection.
 */
import type { LogMark, LogRecord } from "../api/gen/log.ts";

/** The head of an entry: u64 term | u32 length of the data. The data follow the head. */
export const ENTRY_HEAD_BYTES = 12;

/** A mark: u64 index | u64 revision | u64 time. */
export const MARK_BYTES = 24;

const INITIAL_BUFFER_BYTES = 16 * 1024;
/** `clear` drops a buffer that has grown beyond this size, for example for an unusually large entry. */
const KEPT_BYTES_MAX = 32 * 1024 * 1024;
const TWO_TO_THE_32 = 2 ** 32;

export class EncodedEntries {
  #buffer: Buffer = Buffer.allocUnsafe(INITIAL_BUFFER_BYTES);
  #length = 0;
  #count = 0;
  #lastTerm = 0;
  /** Where the data of the last entry begin. */
  #lastDataOffset = 0;

  static of(entries: Iterable<LogRecord>): EncodedEntries {
    const encoded = new EncodedEntries();
    for (const entry of entries) encoded.add(entry);
    return encoded;
  }

  get count(): number {
    return this.#count;
  }

  /** The size of the encoded entries, in bytes. */
  get length(): number {
    return this.#length;
  }

  /** The last entry, or null if there is none. Its data are a view of the buffer, valid until the next change. */
  get last(): LogRecord | null {
    if (this.#count === 0) return null;
    return {
      term: this.#lastTerm,
      data: this.#buffer.subarray(this.#lastDataOffset, this.#length),
    };
  }

  add({ term, data }: LogRecord): void {
    const at = this.#reserve(ENTRY_HEAD_BYTES + data.length);
    this.#writeU64(term, at);
    this.#buffer.writeUInt32BE(data.length, at + 8);
    this.#buffer.set(data, at + ENTRY_HEAD_BYTES);
    this.#lastDataOffset = at + ENTRY_HEAD_BYTES;
    this.#length = this.#lastDataOffset + data.length;
    this.#lastTerm = term;
    this.#count++;
  }

  /**
   * Returns the content of a segment: the entries, followed by `marks`. It is a view of the buffer, valid until the next change.
   */
  contentWith(marks: readonly Omit<LogMark, "isLate">[]): Buffer {
    let at = this.#reserve(marks.length * MARK_BYTES);
    for (const { index, revision, unixMs } of marks) {
      this.#writeU64(index, at);
      this.#writeU64(revision, at + 8);
      this.#writeU64(unixMs, at + 16);
      at += MARK_BYTES;
    }
    return this.#buffer.subarray(0, at);
  }

  clear(): void {
    if (this.#buffer.length > KEPT_BYTES_MAX)
      this.#buffer = Buffer.allocUnsafe(INITIAL_BUFFER_BYTES);
    this.#length = this.#count = this.#lastTerm = this.#lastDataOffset = 0;
  }

  /** Makes room for `bytes` more bytes, and returns the offset at which they begin. */
  #reserve(bytes: number): number {
    const end = this.#length + bytes;
    if (end > this.#buffer.length) {
      const larger = Buffer.allocUnsafe(Math.max(end, 2 * this.#buffer.length));
      larger.set(this.#buffer.subarray(0, this.#length));
      this.#buffer = larger;
    }
    return this.#length;
  }

  /** Writes the number as two halves, which is faster than converting it to a bigint. */
  #writeU64(value: number, at: number): void {
    this.#buffer.writeUInt32BE(Math.floor(value / TWO_TO_THE_32), at);
    this.#buffer.writeUInt32BE(value % TWO_TO_THE_32, at + 4);
  }
}
