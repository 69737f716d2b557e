/**
 * The keys of one leaf of the key index, which is a B+tree (tree-node.ts). A key's position in the leaf is its slot. The keys lie
 * one after the other in a buffer. With a string for each key, V8's garbage collector would have to visit every key of the store:
 * four million stopped the event loop for up to a second.
 *
 * A search first compares heads. The head of a key is a number made of the four bytes after the prefix that all keys of the leaf
 * share. Further bytes are compared only if two heads are equal. For example, "/pods/api-1" and "/pods/web-1" share "/pods/", and
 * their heads are the bytes of "api-" and "web-".
 */
import { type Key, keyIn } from "../base/bytes.ts";
import { firstHeadFrom, headOf } from "./key-heads.ts";

/** A new buffer is sized for a full leaf of keys of the present average length. This caps that prediction. */
const PREDICTED_BYTES_MAX = 16 * 1024;
/** Up to this length a loop writes a key faster than the call into Node. */
const LOOP_BYTES_MAX = 32;
const NO_BYTES = Buffer.alloc(0);

export class LeafKeys {
  count = 0;
  /** All keys begin with this. */
  #prefix: Key = "" as Key;
  readonly #heads: Uint32Array;
  /** Where each key ends in `#bytes`, which is where the next one begins. */
  readonly #ends: Uint32Array;
  #bytes: Buffer = NO_BYTES;

  /** Both arrays have an element for each key that the leaf can hold. */
  constructor(heads: Uint32Array, ends: Uint32Array) {
    this.#heads = heads;
    this.#ends = ends;
  }

  /** Bytes of all keys. */
  get size(): number {
    return this.#beginOf(this.count);
  }

  /** Bytes that are allocated for the keys. */
  get capacity(): number {
    return this.#bytes.length;
  }

  at(slot: number): Key {
    return keyIn(this.#bytes, this.#beginOf(slot), this.#ends[slot] as number);
  }

  sizeAt(slot: number): number {
    return (this.#ends[slot] as number) - this.#beginOf(slot);
  }

  /** Copies the key in the slot to the offset `at` of `target`. */
  copyTo(slot: number, target: Uint8Array, at: number): void {
    this.#bytes.copy(target, at, this.#beginOf(slot), this.#ends[slot]);
  }

  /** The first slot with a key at or above `key`. */
  lowerBound(key: Key): number {
    const found = this.find(key);
    return found < 0 ? ~found : found;
  }

  /** The slot of `key`. If the key is absent, the bitwise complement of the slot at which it belongs, which is negative. */
  find(key: Key): number {
    const { count } = this;
    const prefix = this.#prefix;
    if (!key.startsWith(prefix)) return key < prefix ? ~0 : ~count;
    const heads = this.#heads;
    const head = headOf(key, prefix.length);
    let from = firstHeadFrom(heads, count, head);
    // Keys with the same head are told apart by their further bytes. Usually there is at most one, so the first is tried first.
    for (let end = count, at = from; from < end; at = (from + end) >>> 1) {
      const order = heads[at] === head ? this.#compareAfterPrefix(at, key) : 1;
      if (order === 0) return at;
      if (order < 0) from = at + 1;
      else end = at;
    }
    return ~from;
  }

  /** Inserts `key` at `slot`, which must be its place in the order. There must be room. */
  insert(slot: number, key: Key): void {
    const { count } = this;
    const { length } = key;
    const ends = this.#ends;
    const used = this.#beginOf(count);
    const begin = this.#beginOf(slot);
    this.#reserve(used + length, count + 1);
    if (slot < count) this.#bytes.copyWithin(begin + length, begin, used);
    this.#write(key, begin);
    for (let at = count; at > slot; at--) ends[at] = (ends[at - 1] as number) + length;
    ends[slot] = begin + length;
    this.count = count + 1;
    const prefix = this.#prefix;
    // A key between two others has their prefix.
    const isOuter = slot === 0 || slot === count;
    if (count === 0 || (isOuter && !key.startsWith(prefix))) {
      this.#recomputeHeads();
      return;
    }
    const heads = this.#heads;
    for (let at = count; at > slot; at--) heads[at] = heads[at - 1] as number;
    heads[slot] = headOf(key, prefix.length);
  }

  /** Appends the key in the bytes [from, end) of `source`. The key must be above all others, and there must be room. */
  append(source: Buffer, from: number, end: number): void {
    const { count } = this;
    const begin = this.#beginOf(count);
    const after = begin + end - from;
    this.#reserve(after, count + 1);
    const bytes = this.#bytes;
    if (end - from > LOOP_BYTES_MAX) source.copy(bytes, begin, from, end);
    else for (let at = begin; at < after; at++) bytes[at] = source[from + at - begin] as number;
    this.#ends[count] = after;
    this.count = count + 1;
    // The first key, at offset 0, begins with the prefix, so the new key is compared with it.
    const prefixBytes = this.#prefix.length;
    const bytesMax = Math.min(prefixBytes, end - from);
    const hasPrefix = count > 0 && sharedBytes(bytes, 0, bytes, begin, bytesMax) === prefixBytes;
    if (hasPrefix) this.#heads[count] = headIn(bytes, begin + prefixBytes, after);
    else this.#recomputeHeads();
  }

  /** Whether the last key is below the key in the bytes [from, end) of `source`. */
  endsBelow(source: Buffer, from: number, end: number): boolean {
    const bytes = this.#bytes;
    const begin = this.#beginOf(this.count - 1);
    const length = this.#beginOf(this.count) - begin;
    const bytesMax = Math.min(length, end - from);
    const at = sharedBytes(bytes, begin, source, from, bytesMax);
    if (at === bytesMax) return length < end - from;
    return (bytes[begin + at] as number) < (source[from + at] as number);
  }

  remove(slot: number): void {
    const { count } = this;
    const ends = this.#ends;
    const begin = this.#beginOf(slot);
    const length = (ends[slot] as number) - begin;
    this.#bytes.copyWithin(begin, begin + length, this.#beginOf(count));
    for (let at = slot + 1; at < count; at++) ends[at - 1] = (ends[at] as number) - length;
    this.#heads.copyWithin(slot, slot + 1, count);
    this.count = count - 1;
  }

  /** Moves the keys from the slot `from` on to the end of `target`, which must have room for them. */
  moveTail(from: number, target: LeafKeys): void {
    const { count } = this;
    const begin = this.#beginOf(from);
    const used = this.#beginOf(count);
    const targetUsed = target.#beginOf(target.count);
    target.#reserve(targetUsed + used - begin, target.count + count - from);
    this.#bytes.copy(target.#bytes, targetUsed, begin, used);
    for (let slot = from; slot < count; slot++) {
      target.#ends[target.count++] = (this.#ends[slot] as number) - begin + targetUsed;
    }
    this.count = from;
    this.#recomputeHeads();
    target.#recomputeHeads();
  }

  #beginOf(slot: number): number {
    return slot === 0 ? 0 : (this.#ends[slot - 1] as number);
  }

  /** Negative, zero or positive, as the key in the slot is below, equal to or above `key`, which begins with the prefix. */
  #compareAfterPrefix(slot: number, key: Key): number {
    const bytes = this.#bytes;
    const begin = this.#beginOf(slot);
    const length = (this.#ends[slot] as number) - begin;
    const shared = Math.min(length, key.length);
    for (let at = this.#prefix.length; at < shared; at++) {
      const difference = (bytes[begin + at] as number) - key.charCodeAt(at);
      if (difference !== 0) return difference;
    }
    return length - key.length;
  }

  #write(key: Key, begin: number): void {
    const bytes = this.#bytes;
    const { length } = key;
    if (length > LOOP_BYTES_MAX) bytes.write(key, begin, "latin1");
    else for (let at = 0; at < length; at++) bytes[begin + at] = key.charCodeAt(at);
  }

  /** Grows the buffer to at least `size` bytes. `count` is the number of keys that these bytes will hold. */
  #reserve(size: number, count: number): void {
    if (size <= this.#bytes.length) return;
    const predicted = Math.ceil((size / count) * this.#ends.length);
    const room = Math.max(size + (size >> 1), Math.min(predicted, PREDICTED_BYTES_MAX));
    const grown = Buffer.allocUnsafeSlow(room);
    this.#bytes.copy(grown, 0, 0, this.#beginOf(this.count));
    this.#bytes = grown;
  }

  /** Recomputes the prefix that all keys share, and the head of each key. */
  #recomputeHeads(): void {
    const { count } = this;
    if (count === 0) {
      this.#prefix = "" as Key;
      return;
    }
    const bytes = this.#bytes;
    const ends = this.#ends;
    // The keys are sorted, so all of them share what the first and the last key share.
    const lastBegin = this.#beginOf(count - 1);
    const bytesMax = Math.min(ends[0] as number, (ends[count - 1] as number) - lastBegin);
    const shared = sharedBytes(bytes, 0, bytes, lastBegin, bytesMax);
    this.#prefix = keyIn(bytes, 0, shared);
    for (let slot = 0, begin = 0; slot < count; slot++) {
      const end = ends[slot] as number;
      this.#heads[slot] = headIn(bytes, begin + shared, end);
      begin = end;
    }
  }
}

/** Counts the equal bytes at the start of `a[aFrom..]` and `b[bFrom..]`, up to `bytesMax`. */
function sharedBytes(a: Buffer, aFrom: number, b: Buffer, bFrom: number, bytesMax: number): number {
  let shared = 0;
  while (shared < bytesMax && a[aFrom + shared] === b[bFrom + shared]) shared++;
  return shared;
}

/** Like `headOf`, for the key that ends at `end` in `bytes`. If fewer than four bytes are left, zeros take their place. */
function headIn(bytes: Buffer, from: number, end: number): number {
  if (from + 4 <= end) return bytes.readUInt32BE(from);
  let head = 0;
  for (let at = from; at < from + 4; at++)
    head = head * 256 + (at < end ? (bytes[at] as number) : 0);
  return head;
}
