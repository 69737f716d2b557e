/**
 * Writes the protobuf wire format (protobuf.dev/programming-guides/encoding) backwards, from the last byte to the first. The
 * length of a nested message is therefore known when its length prefix is written.
 *
 * All messages share one buffer, because allocating a typed array for each would cost more than encoding it.
 */
import { assert } from "../base/assert.ts";

const INITIAL_BYTES = 64 * 1024;
/** A buffer that has grown beyond this is replaced before the next message. */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;
/** Up to this length a loop is faster than a call into C++. */
const SHORT_BYTES = 24;
/** After a call of `keepLongFieldsApart`, fields of at least this length are kept apart: they are not copied into the buffer. */
const APART_BYTES_MIN = 16 * 1024;

/** The bytes of a field that is kept apart. */
interface ApartField {
  readonly bytes: Uint8Array;
  /** How many bytes of the buffer follow these in the message. They were written earlier, since the writer goes backwards. */
  readonly bytesAfter: number;
}

const U32 = 0x1_0000_0000;
/** Two views of the same 8 bytes. A bigint that is stored in `signed` can be read from `words` as two halves of 32 bits. */
const words = new Uint32Array(2);
const signed = new BigInt64Array(words.buffer);
/** The positions of the two halves in `words`, which depend on the machine's byte order. */
const LOW = new Uint8Array(new Uint16Array([1]).buffer)[0] === 1 ? 0 : 1;
const HIGH = 1 - LOW;

/**
 * Callers write fields from the highest number down. A `tag` is field number * 8 + wire type.
 *
 * A tag takes at most 5 bytes, and any other varint at most 10. So the methods make sure of 6 free bytes for a bool with its tag,
 * and of 16 for a number or a length with its tag.
 */
export class Writer {
  #buffer: Buffer = Buffer.allocUnsafeSlow(INITIAL_BYTES);
  /** The bytes written so far are #buffer[#at, length). */
  #at = INITIAL_BYTES;
  /** Fields of at least this length are kept apart. Infinite unless `keepLongFieldsApart` was called. */
  #apartBytesMin = Number.POSITIVE_INFINITY;
  /** The fields that are kept apart, in the order in which they were written. `#apartBytes` is their total length. */
  #apartFields: ApartField[] = [];
  #apartBytes = 0;

  get size(): number {
    return this.#buffer.length - this.#at + this.#apartBytes;
  }

  /** Starts a new message. Views that `finish` returned are no longer valid. */
  reset(): void {
    if (this.#buffer.length > KEPT_BYTES_MAX) this.#buffer = Buffer.allocUnsafeSlow(INITIAL_BYTES);
    this.#at = this.#buffer.length;
    this.#apartBytesMin = Number.POSITIVE_INFINITY;
    if (this.#apartFields.length > 0) this.#apartFields = [];
    this.#apartBytes = 0;
  }

  /**
   * Keeps long fields apart until the next `reset`. The writer refers to their bytes instead of copying them, so the caller must
   * not change those bytes. If `isWhole` is false at the end, call `finishParts` instead of `finish`.
   */
  keepLongFieldsApart(): void {
    this.#apartBytesMin = APART_BYTES_MIN;
  }

  /** Whether everything was copied, so that `finish` returns the message. */
  get isWhole(): boolean {
    return this.#apartFields.length === 0;
  }

  /** Returns the message in parts. Unlike the result of `finish`, they stay valid when the writer is reused. */
  finishParts(): Uint8Array[] {
    const copied = Buffer.from(this.#buffer.subarray(this.#at));
    const parts: Uint8Array[] = [];
    let from = 0;
    for (const { bytes, bytesAfter } of this.#apartFields.toReversed()) {
      const end = copied.length - bytesAfter;
      parts.push(copied.subarray(from, end), bytes);
      from = end;
    }
    parts.push(copied.subarray(from));
    return parts.filter(({ length }) => length > 0);
  }

  /** Returns a view of the message, which is valid until the next `reset` or write. */
  finish(): Uint8Array {
    return this.#buffer.subarray(this.#at);
  }

  /** Whether `message` is the view that `finish` would return. */
  holds(message: Uint8Array): boolean {
    const { buffer, byteOffset } = this.#buffer;
    const beginsHere = message.buffer === buffer && message.byteOffset === byteOffset + this.#at;
    return beginsHere && message.length === this.size;
  }

  /** Writes bytes without a tag or a length. */
  raw(bytes: Uint8Array): void {
    const { length } = bytes;
    if (length >= this.#apartBytesMin) {
      this.#apartFields.push({ bytes, bytesAfter: this.#buffer.length - this.#at });
      this.#apartBytes += length;
      return;
    }
    if (this.#at < length) this.#grow(length);
    const at = this.#at - length;
    this.#at = at;
    const buffer = this.#buffer;
    if (length > SHORT_BYTES) buffer.set(bytes, at);
    else for (let from = 0; from < length; from++) buffer[at + from] = bytes[from] as number;
  }

  /** Counts bytes that the caller inserts here itself. They are part of `size` and of lengths, but `finish` leaves them out. */
  skip(length: number): void {
    this.#apartBytes += length;
  }

  /** Writes a bytes field, or a message that is already encoded. */
  bytes(tag: number, bytes: Uint8Array): void {
    this.raw(bytes);
    this.#lengthAndTag(bytes.length, tag);
  }

  string(tag: number, text: string): void {
    const sizeBefore = this.size;
    const { length } = text;
    // A UTF-16 unit takes at most three bytes of UTF-8.
    if (this.#at < length * 3) this.#grow(length * 3);
    if (!this.#ascii(text)) {
      const size = Buffer.byteLength(text);
      this.#buffer.write(text, this.#at - size, size);
      this.#at -= size;
    }
    this.#lengthAndTag(this.size - sizeBefore, tag);
  }

  /**
   * Turns what was just written into a nested message or a packed field, by writing its length and tag. `sizeBefore` is the value
   * that `size` had before the content was written.
   */
  wrap(tag: number, sizeBefore: number): void {
    this.#lengthAndTag(this.size - sizeBefore, tag);
  }

  bool(tag: number, value: boolean): void {
    if (this.#at < 6) this.#grow(6);
    this.#buffer[--this.#at] = value ? 1 : 0;
    this.#tag(tag);
  }

  /** Writes an int32, int64, uint32, uint64 or enum whose value is a safe integer. */
  int(tag: number, value: number): void {
    this.integer(value);
    this.#tag(tag);
  }

  /** Writes an int64 or uint64 that uses all 64 bits. */
  id(tag: number, value: bigint): void {
    this.bigInteger(value);
    this.#tag(tag);
  }

  /** Writes a varint without a tag, for an element of a packed field. Leaves space for a tag. */
  integer(value: number): void {
    if (this.#at < 16) this.#grow(16);
    if (value >= 0 && value < 0x80) {
      this.#buffer[--this.#at] = value;
      return;
    }
    // Users give the largest int64 for "no limit". As a number it rounds up to 2^63, which would arrive as the smallest int64.
    if (value === 2 ** 63) this.#varint(0xffff_ffff, 0x7fff_ffff);
    else this.#varint(value >>> 0, Math.floor(value / U32) >>> 0);
  }

  /** Like `integer`, for all 64 bits. */
  bigInteger(value: bigint): void {
    if (this.#at < 16) this.#grow(16);
    signed[0] = value;
    this.#varint(words[LOW] as number, words[HIGH] as number);
  }

  /** Writes a short ASCII text. For any other text it writes nothing and returns false. The caller has made space. */
  #ascii(text: string): boolean {
    const { length } = text;
    if (length > SHORT_BYTES) return false;
    const buffer = this.#buffer;
    const at = this.#at - length;
    for (let from = 0; from < length; from++) {
      const code = text.charCodeAt(from);
      if (code >= 0x80) return false;
      buffer[at + from] = code;
    }
    this.#at = at;
    return true;
  }

  #lengthAndTag(length: number, tag: number): void {
    if (this.#at < 16) this.#grow(16);
    if (length < 0x80) this.#buffer[--this.#at] = length;
    else this.#varint(length, 0);
    this.#tag(tag);
  }

  /** Writes at most 5 bytes, for which the caller has made space. */
  #tag(tag: number): void {
    if (tag < 0x80) this.#buffer[--this.#at] = tag;
    else this.#varint(tag, 0);
  }

  /** Writes at most 10 bytes, for which the caller has made space. Both halves are unsigned. */
  #varint(low: number, high: number): void {
    const buffer = this.#buffer;
    let at = this.#at - varintSize(low, high);
    this.#at = at;
    while (high > 0) {
      buffer[at++] = (low & 0x7f) | 0x80;
      low = ((low >>> 7) | (high << 25)) >>> 0;
      high >>>= 7;
    }
    while (low > 0x7f) {
      buffer[at++] = (low & 0x7f) | 0x80;
      low >>>= 7;
    }
    buffer[at] = low;
  }

  #grow(needed: number): void {
    const size = this.#buffer.length - this.#at;
    const length = Math.max(this.#buffer.length * 2, size + needed + INITIAL_BYTES);
    const grown = Buffer.allocUnsafeSlow(length);
    this.#buffer.copy(grown, length - size, this.#at);
    this.#buffer = grown;
    this.#at = length - size;
    assert(this.#at >= needed, "a grown buffer has space");
  }
}

function varintSize(low: number, high: number): number {
  if (high === 0) {
    if (low < 0x80) return 1;
    if (low < 0x4000) return 2;
    if (low < 0x20_0000) return 3;
    return low < 0x1000_0000 ? 4 : 5;
  }
  if (high < 0x8) return 5;
  if (high < 0x400) return 6;
  if (high < 0x2_0000) return 7;
  if (high < 0x100_0000) return 8;
  return high < 0x8000_0000 ? 9 : 10;
}

const shared = new Writer();

/** Resets and returns the writer that the whole thread shares. What it returned before is no longer valid. */
export function openWriter(): Writer {
  shared.reset();
  return shared;
}

/** Returns the shared writer with `message` in it, so that fields can be put in front. A message from elsewhere is copied. */
export function resumeWriter(message: Uint8Array): Writer {
  if (!shared.holds(message)) openWriter().raw(message);
  return shared;
}
