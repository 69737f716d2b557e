/**
 * Reads the protobuf wire format (protobuf.dev/programming-guides/encoding) in place.
 *
 * A length that a client sent is compared with the bytes that are there before it is used, and never decides how much memory
 * is allocated.
 */
import { EMPTY } from "../base/bytes.ts";

/** The bytes are not a valid message. A server replies with the status INTERNAL, as grpc-go does. */
export class DecodeError extends Error {
  override readonly name = "DecodeError";
}

/** The message may be valid, but has more levels than the reader accepts. Only transactions can nest. */
export class TooDeepError extends DecodeError {}

/** Limit of nested messages. A valid Txn has at most 128 levels of two messages each; a stack overflow needs far more. */
export const DEPTH_MAX = 1_000;

const U32 = 0x1_0000_0000;
/** Scratch memory that turns the halves of a 64-bit integer into a bigint. */
const words = new Uint32Array(2);
const signed = new BigInt64Array(words.buffer);
const unsigned = new BigUint64Array(words.buffer);
/** The positions of the two halves in `words`, which depend on the machine's byte order. */
const LOW = new Uint8Array(new Uint16Array([1]).buffer)[0] === 1 ? 0 : 1;
const HIGH = 1 - LOW;

const strictUtf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/** Up to this length a loop over ASCII is faster than a call into C++. */
const SHORT_STRING = 24;

/** A cursor over one message. Invariant: 0 <= at <= end <= buffer.length. */
export class Reader {
  buffer: Uint8Array = EMPTY;
  at = 0;
  end = 0;
  /** The halves of the last varint, as signed 32-bit integers. */
  #low = 0;
  #high = 0;
  #depth = 0;

  /** Starts to read `buffer[start, end)`, as if it were nested in `depth` messages. */
  open(buffer: Uint8Array, start: number, end: number, depth: number = 0): void {
    if (!(start >= 0 && start <= end && end <= buffer.length)) {
      throw new DecodeError("proto: the message is outside its buffer");
    }
    this.buffer = buffer;
    this.at = start;
    this.end = end;
    this.#depth = depth;
  }

  /** Starts a nested message. Returns the end of the outer one, for `leave`. */
  enter(): number {
    const size = this.#size();
    if (++this.#depth > DEPTH_MAX) throw new TooDeepError("proto: messages nest too deep");
    const outer = this.end;
    this.end = this.at + size;
    return outer;
  }

  /** Ends a nested message that was read completely. */
  leave(outer: number): void {
    this.#depth--;
    this.end = outer;
  }

  /** Returns field number * 8 + wire type. */
  tag(): number {
    const { at } = this;
    const first = this.buffer[at] as number;
    // The caller's loop has checked that `at < end`. The fast path takes a tag of one byte, unless its field number is the
    // invalid 0.
    if (first < 0x80 && first > 7) {
      this.at = at + 1;
      return first;
    }
    this.#varint();
    if (this.#high !== 0) throw new DecodeError("proto: a tag is too large");
    const tag = this.#low >>> 0;
    if (tag < 8) throw new DecodeError("proto: field number 0");
    return tag;
  }

  bool(): boolean {
    this.#varint();
    return this.#low !== 0 || this.#high !== 0;
  }

  /** Reads an int32 or an enum: the lower half, as all implementations do. */
  int32(): number {
    this.#varint();
    return this.#low;
  }

  uint32(): number {
    this.#varint();
    return this.#low >>> 0;
  }

  /** Reads an int64 as a number, limited to ±(2^53 - 1). */
  int64(): number {
    this.#varint();
    if (this.#high === 0) return this.#low >>> 0;
    const value = this.#high * U32 + (this.#low >>> 0);
    if (value > Number.MAX_SAFE_INTEGER) return Number.MAX_SAFE_INTEGER;
    return value < Number.MIN_SAFE_INTEGER ? Number.MIN_SAFE_INTEGER : value;
  }

  /** Reads a uint64 as a number, limited to 2^53 - 1. */
  uint64(): number {
    this.#varint();
    if (this.#high === 0) return this.#low >>> 0;
    const value = (this.#high >>> 0) * U32 + (this.#low >>> 0);
    return value > Number.MAX_SAFE_INTEGER ? Number.MAX_SAFE_INTEGER : value;
  }

  /** Reads an int64 as a bigint, for values such as IDs that need all 64 bits. */
  int64Id(): bigint {
    this.#varint();
    if (this.#high === 0 && this.#low === 0) return 0n;
    words[LOW] = this.#low;
    words[HIGH] = this.#high;
    return signed[0] as bigint;
  }

  /** Reads a uint64 as a bigint, for values such as IDs that need all 64 bits. */
  uint64Id(): bigint {
    this.#varint();
    if (this.#high === 0 && this.#low === 0) return 0n;
    words[LOW] = this.#low;
    words[HIGH] = this.#high;
    return unsigned[0] as bigint;
  }

  /** Returns a view of the buffer, valid as long as the buffer is. */
  bytes(): Uint8Array {
    const size = this.#size();
    if (size === 0) return EMPTY;
    const { at } = this;
    this.at = at + size;
    return this.buffer.subarray(at, at + size);
  }

  /** Throws a DecodeError if the text is not UTF-8, as proto3 requires. */
  string(): string {
    const size = this.#size();
    const { at, buffer } = this;
    this.at = at + size;
    if (size <= SHORT_STRING) {
      let text = "";
      let next = at;
      for (; next < at + size; next++) {
        const code = buffer[next] as number;
        if (code >= 0x80) break;
        text += String.fromCharCode(code);
      }
      if (next === at + size) return text;
    }
    try {
      return strictUtf8.decode(buffer.subarray(at, at + size));
    } catch {
      throw new DecodeError("proto: a string contains invalid UTF-8");
    }
  }

  /** Skips an unknown field. Throws for a field number in `known`: such a field gets here only if its wire type is wrong. */
  skip(tag: number, known: ReadonlySet<number>): void {
    if (known.has(tag >>> 3)) {
      throw new DecodeError(`proto: wrong wireType = ${tag & 7} for field ${tag >>> 3}`);
    }
    // A group is an obsolete kind of nested message, which lies between a start tag and an end tag. It is skipped as a whole.
    let groups = 0;
    let type = tag & 7;
    for (;;) {
      groups += this.#skipValue(type);
      if (groups < 0) throw new DecodeError("proto: the end of a group that has no start");
      if (groups === 0) return;
      if (this.at >= this.end) throw new DecodeError("proto: unexpected end of a group");
      type = this.tag() & 7;
    }
  }

  /** Skips one value of this wire type. Returns 1 for the start of a group, -1 for the end of a group, and 0 for other types. */
  #skipValue(type: number): number {
    switch (type) {
      case 0: // a varint
        this.#varint();
        return 0;
      case 1: // 64 bits
        this.#advance(8);
        return 0;
      case 2: // a length, and that many bytes
        this.#advance(this.#size());
        return 0;
      case 3: // the start of a group
        return 1;
      case 4: // the end of a group
        return -1;
      case 5: // 32 bits
        this.#advance(4);
        return 0;
      default:
        throw new DecodeError(`proto: illegal wireType ${type}`);
    }
  }

  #advance(size: number): void {
    if (size > this.end - this.at) throw new DecodeError("proto: unexpected end of message");
    this.at += size;
  }

  /** Reads a length, and throws if the message has fewer bytes left. */
  #size(): number {
    const { at, end } = this;
    // At the end of the message, 0x80 selects the slow path, which throws.
    const first = at < end ? (this.buffer[at] as number) : 0x80;
    if (first < 0x80) {
      this.at = at + 1;
      if (first > end - at - 1) throw new DecodeError("proto: unexpected end of message");
      return first;
    }
    this.#varint();
    const size = this.#low >>> 0;
    if (this.#high !== 0 || size > this.end - this.at) {
      throw new DecodeError("proto: unexpected end of message");
    }
    return size;
  }

  /** Reads a varint into `#low` and `#high`. */
  #varint(): void {
    const { at, buffer } = this;
    if (at < this.end) {
      const first = buffer[at] as number;
      if (first < 0x80) {
        this.at = at + 1;
        this.#low = first;
        this.#high = 0;
        return;
      }
    }
    this.#longVarint();
  }

  #longVarint(): void {
    const { buffer, end } = this;
    let { at } = this;
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (at >= end) throw new DecodeError("proto: unexpected end of message");
      const byte = buffer[at++] as number;
      const bits = byte & 0x7f;
      if (shift < 28) low |= bits << shift;
      else if (shift === 28) {
        // Of the fifth byte's 7 bits, 4 complete the low half, and 3 begin the high half.
        low |= bits << 28;
        high = bits >>> 4;
      } else high |= bits << (shift - 32);
      if (byte < 0x80) {
        // The tenth byte holds only the 64th bit. Anything more is an overflow.
        if (shift === 63 && byte > 1) break;
        this.at = at;
        this.#low = low;
        this.#high = high;
        return;
      }
    }
    throw new DecodeError("proto: integer overflow");
  }
}

const shared = new Reader();

/** Returns the reader that the whole thread shares. Decoding is synchronous and calls no other code, so one is enough. */
export function openReader(buffer: Uint8Array, start: number, end: number, depth = 0): Reader {
  shared.open(buffer, start, end, depth);
  return shared;
}

/**
 * Adds an item to a repeated field, and returns the field's new list. `ownList` is the list that the previous call returned, or
 * null in the first call. `existing` is the field's content before the first call, which must not change and is therefore copied.
 *
 * The first call avoids `push`, which would reserve room for 17 items although most lists have only one.
 */
export function appended<T>(ownList: T[] | null, existing: readonly T[], item: T): T[] {
  if (ownList === null) return existing.length === 0 ? [item] : [...existing, item];
  ownList.push(item);
  return ownList;
}
