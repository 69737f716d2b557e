/**
 * The format of a value file, and the index of its records. Each record is one put, and the records of a file are in ascending
 * order of their revisions.
 *
 * ```
 * file    = salt (4) | (header | payload | record CRC (4))* | index, once the file is sealed
 * header  = main (8) | sub (4) | size of the payload (4) | CRC of these (4)
 * index   = entry* | trailer
 * entry   = main (8) | sub (4) | size of the payload (4) | record CRC (4)
 * trailer = count of entries (4) | CRC of the entries and the count (4) | salt (4)
 * ```
 * Sizes are in bytes, and numbers are little-endian. The payload and its CRC are the "record value" of ../record.ts.
 *
 * A file is sealed when it takes no more records. The headers serve to rebuild an index that is missing or damaged. A change of
 * this format needs a new version of the store's format.
 */
import { readU64, writeU64 } from "../../base/big-endian.ts";
import { crc32 } from "../../base/checksum.ts";
import { Bucket } from "../buckets.ts";
import { shortCrc } from "../crc.ts";
import { CRC_BYTES, readU32 } from "../record.ts";
import { PUT_KEY_BYTES } from "./summary.ts";

/** The salt is random, so that a client's value at the end of a file cannot be mistaken for its index. */
export const SALT_BYTES = 4;
export const HEADER_BYTES = 20;
/** The end of the index: its count, its CRC, and the salt. */
export const TRAILER_BYTES = 12;
const ENTRY_BYTES = 20;
const U32 = 0x1_0000_0000;
const CAPACITY_START = 64;
/** A search first looks this many records to each side of its guess. */
const NEAR_RECORDS = 2;

/** The revision of a put. */
export interface Position {
  readonly main: number;
  readonly sub: number;
}

/** The record key of a put is `bucket (1) | main (8) | sub (8)`. Unlike in the file, its numbers are big-endian. */
export function positionOf(recordKey: Uint8Array): Position {
  return { main: readU64(recordKey, 1), sub: readU64(recordKey, 9) };
}

export function recordKeyAt(
  main: number,
  sub: number,
  key: Buffer = Buffer.allocUnsafe(PUT_KEY_BYTES),
): Buffer {
  key[0] = Bucket.keys;
  writeU64(key, 1, main);
  writeU64(key, 9, sub);
  return key;
}

/** Writes the revision and the size, with which both a header and an index entry begin. */
function writeEntry(bytes: Buffer, offset: number, main: number, sub: number, size: number): void {
  bytes.writeUInt32LE(main >>> 0, offset);
  bytes.writeUInt32LE(Math.floor(main / U32), offset + 4);
  bytes.writeUInt32LE(sub, offset + 8);
  bytes.writeUInt32LE(size, offset + 12);
}

function readEntry(bytes: Uint8Array, offset: number): Position & { readonly size: number } {
  const main = readU32(bytes, offset) + readU32(bytes, offset + 4) * U32;
  return { main, sub: readU32(bytes, offset + 8), size: readU32(bytes, offset + 12) };
}

export function encodeHeader({ main, sub }: Position, size: number): Buffer {
  const header = Buffer.allocUnsafe(HEADER_BYTES);
  writeEntry(header, 0, main, sub, size);
  header.writeUInt32LE(shortCrc(header, 0, HEADER_BYTES - CRC_BYTES), HEADER_BYTES - CRC_BYTES);
  return header;
}

/** Returns the size of the index that ends with `trailer`, or 0 if these bytes are not a trailer. */
export function indexBytesOf(trailer: Uint8Array, salt: Uint8Array): number {
  const endsWithSalt = readU32(trailer, 8) === readU32(salt, 0);
  if (!endsWithSalt) return 0;
  const count = readU32(trailer, 0);
  return count * ENTRY_BYTES + TRAILER_BYTES;
}

/** The records of one file, in parallel arrays: 20 bytes of memory for each. `at` is the number of a record, counted from 0. */
export class FileIndex {
  count = 0;
  mains: Float64Array = new Float64Array(CAPACITY_START);
  subs: Uint32Array = new Uint32Array(CAPACITY_START);
  crcs: Uint32Array = new Uint32Array(CAPACITY_START);
  /** The offset after each record. */
  #ends: Uint32Array = new Uint32Array(CAPACITY_START);

  /** Decodes the index at the end of a file. Returns null if it is damaged. */
  static decode(bytes: Uint8Array): FileIndex | null {
    const entriesEnd = bytes.length - TRAILER_BYTES;
    const crcOffset = entriesEnd + 4;
    if (crc32(bytes.subarray(0, crcOffset)) !== readU32(bytes, crcOffset)) return null;
    const index = new FileIndex();
    index.resize(entriesEnd / ENTRY_BYTES);
    for (let offset = 0; offset < entriesEnd; offset += ENTRY_BYTES) {
      const entry = readEntry(bytes, offset);
      index.push(entry, entry.size, readU32(bytes, offset + 16));
    }
    return index;
  }

  /** Builds the index from the headers in a file's content, up to the first record that is incomplete or has a damaged header. */
  static ofHeaders(bytes: Uint8Array): FileIndex {
    const index = new FileIndex();
    for (let offset = SALT_BYTES; offset + HEADER_BYTES <= bytes.length; offset = index.bytes) {
      const headerCrcOffset = offset + HEADER_BYTES - CRC_BYTES;
      if (shortCrc(bytes, offset, headerCrcOffset) !== readU32(bytes, headerCrcOffset)) break;
      const entry = readEntry(bytes, offset);
      const payloadEnd = offset + HEADER_BYTES + entry.size;
      if (payloadEnd + CRC_BYTES > bytes.length) break;
      index.push(entry, entry.size, readU32(bytes, payloadEnd));
    }
    return index;
  }

  /** Size of the file up to its index. */
  get bytes(): number {
    return this.offsetOf(this.count);
  }

  /** Returns the offset of the header of the record number `at`. */
  offsetOf(at: number): number {
    return at === 0 ? SALT_BYTES : (this.#ends[at - 1] as number);
  }

  /** Returns the size of the record's payload. */
  sizeOf(at: number): number {
    return this.bytesOf(at) - HEADER_BYTES - CRC_BYTES;
  }

  /** Returns the size of the record in the file, with header and CRC. */
  bytesOf(at: number): number {
    return (this.#ends[at] as number) - this.offsetOf(at);
  }

  positionAt(at: number): Position {
    return { main: this.mains[at] as number, sub: this.subs[at] as number };
  }

  keyAt(at: number, into?: Buffer): Buffer {
    return recordKeyAt(this.mains[at] as number, this.subs[at] as number, into);
  }

  /** Compares the record number `at` with a revision: negative if the record comes first, positive if it comes later. */
  compare(at: number, main: number, sub: number): number {
    return (this.mains[at] as number) - main || (this.subs[at] as number) - sub;
  }

  /** Returns how many records are at or before a revision. */
  countUpTo(main: number, sub: number): number {
    const { count, mains } = this;
    const first = mains[0] as number;
    const span = (mains[count - 1] as number) - first + 1;
    // Revisions are usually spread evenly, so the search begins at the expected place. That avoids misses of the CPU's cache.
    const guess = count === 0 ? 0 : Math.floor(((main - first) / span) * count);
    let low = Math.min(Math.max(guess - NEAR_RECORDS, 0), count);
    let high = Math.min(Math.max(guess + NEAR_RECORDS, 0), count);
    // If the revision is not near the guess, the search takes everything below or above instead.
    if (low > 0 && this.compare(low - 1, main, sub) > 0) [low, high] = [0, low];
    else if (high < count && this.compare(high, main, sub) <= 0) [low, high] = [high, count];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.compare(middle, main, sub) <= 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** Returns the number of the record with this revision, or -1 if there is none. */
  find(main: number, sub: number): number {
    const at = this.countUpTo(main, sub) - 1;
    return at >= 0 && this.compare(at, main, sub) === 0 ? at : -1;
  }

  push({ main, sub }: Position, size: number, crc: number): void {
    const at = this.count;
    if (at === this.mains.length) this.resize(2 * at + 1);
    this.mains[at] = main;
    this.subs[at] = sub;
    this.crcs[at] = crc;
    this.#ends[at] = this.bytes + HEADER_BYTES + size + CRC_BYTES;
    this.count++;
  }

  /** Keeps memory for `capacity` records, and forgets those beyond it. */
  resize(capacity: number): void {
    const count = Math.min(this.count, capacity);
    const moved = <T extends Float64Array | Uint32Array>(from: T, to: T): T => {
      to.set(from.subarray(0, count));
      return to;
    };
    this.mains = moved(this.mains, new Float64Array(capacity));
    this.subs = moved(this.subs, new Uint32Array(capacity));
    this.crcs = moved(this.crcs, new Uint32Array(capacity));
    this.#ends = moved(this.#ends, new Uint32Array(capacity));
    this.count = count;
  }

  get encodedBytes(): number {
    return this.count * ENTRY_BYTES + TRAILER_BYTES;
  }

  encode(salt: Uint8Array): Buffer {
    const bytes = Buffer.allocUnsafe(this.encodedBytes);
    let offset = 0;
    for (let at = 0; at < this.count; at++, offset += ENTRY_BYTES) {
      writeEntry(bytes, offset, this.mains[at] as number, this.subs[at] as number, this.sizeOf(at));
      bytes.writeUInt32LE(this.crcs[at] as number, offset + 16);
    }
    bytes.writeUInt32LE(this.count, offset);
    bytes.writeUInt32LE(crc32(bytes.subarray(0, offset + 4)), offset + 4);
    bytes.set(salt, offset + 8);
    return bytes;
  }
}
