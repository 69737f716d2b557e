/**
 * The format of a record in the store, and the totals that are kept for each bucket.
 *
 * ```
 * record key   = bucket (1 byte) | key within the bucket
 * record value = payload | crc32 of (record key | payload), 4 bytes little-endian
 * ```
 * A change needs a new version of the store's format.
 */
import { crc32 } from "../base/checksum.ts";
import { QuorateError } from "../base/errors.ts";
import type { Bucket } from "./buckets.ts";
import { shortCrc } from "./crc.ts";

export const CRC_BYTES = 4;

/**
 * The CRC-32 of any data followed by its own CRC. Comparing with this constant checks a record without slicing out its payload.
 */
const RESIDUE = 0x2144df1c;
/** Up to this length a loop in JavaScript is faster than the call into zlib. */
const LOOP_BYTES_MAX = 32;

const FNV_START = 0x811c9dc5;
const FNV_PRIME = 0x01000193;

export function toRecordKey(bucket: Bucket, key: Uint8Array): Buffer {
  const recordKey = Buffer.allocUnsafe(1 + key.length);
  recordKey[0] = bucket;
  recordKey.set(key, 1);
  return recordKey;
}

export function toRecordValue(
  recordKey: Uint8Array,
  payload: Uint8Array,
  value: Buffer = Buffer.allocUnsafe(payload.length + CRC_BYTES),
): Buffer {
  value.set(payload);
  value.writeUInt32LE(crc32(payload, crcOfKey(recordKey)), payload.length);
  return value;
}

/** Returns the CRC at the end of a stored value. The value must have at least `CRC_BYTES`. */
export function crcOf(value: Uint8Array): number {
  return readU32(value, value.length - CRC_BYTES);
}

/** Returns the little-endian 32-bit number, such as a stored CRC, at the offset `at`. */
export function readU32(bytes: Uint8Array, at: number): number {
  const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
  const high = (bytes[at + 2] as number) | ((bytes[at + 3] as number) << 8);
  return (low | (high << 16)) >>> 0;
}

/**
 * Returns the payload as a view of `value`. Throws QuorateError "corruption" with the bucket and key if the CRC does not match.
 */
export function checkedPayload(recordKey: Uint8Array, value: Uint8Array): Uint8Array {
  checkRecord(recordKey, value);
  return value.subarray(0, value.length - CRC_BYTES);
}

/** Like `checkedPayload`, for a record that must exist. */
export function requiredPayload(recordKey: Uint8Array, value: Uint8Array | undefined): Uint8Array {
  if (value === undefined) throw corruption(recordKey, "it is in the index, but not in the store");
  return checkedPayload(recordKey, value);
}

/** Like `checkedPayload`, for callers that read the payload in place. */
export function checkRecord(recordKey: Uint8Array, value: Uint8Array): void {
  const { length } = value;
  if (length < CRC_BYTES)
    throw corruption(recordKey, `its value has ${length} bytes, fewer than its CRC`);
  if (crc32(value, crcOfKey(recordKey)) === RESIDUE) return;
  const computed = crc32(value.subarray(0, length - CRC_BYTES), crcOfKey(recordKey));
  throw corruption(recordKey, `stored crc ${hex32(crcOf(value))}, computed ${hex32(computed)}`);
}

/** Like `checkedPayload`, for a value in [from, end) of `bytes` and a key of at most 32 bytes in [keyFrom, keyEnd) of `keys`. */
export function checkedPayloadIn(
  keys: Uint8Array,
  keyFrom: number,
  keyEnd: number,
  bytes: Uint8Array,
  from: number,
  end: number,
): Uint8Array {
  const payloadEnd = end - CRC_BYTES;
  if (payloadEnd >= from) {
    const payload = new Uint8Array(bytes.buffer, bytes.byteOffset + from, payloadEnd - from);
    const crc = crc32(payload, shortCrc(keys, keyFrom, keyEnd));
    if (crc === readU32(bytes, payloadEnd)) return payload;
  }
  // The record is damaged. The slower function throws the error that describes it.
  return checkedPayload(keys.subarray(keyFrom, keyEnd), bytes.subarray(from, end));
}

export function crcOfKey(recordKey: Uint8Array): number {
  const { length } = recordKey;
  if (length > LOOP_BYTES_MAX) return crc32(recordKey);
  return shortCrc(recordKey, 0, length);
}

/** Returns the error for a record that differs from what was written. */
export function corruption(recordKey: Uint8Array, found: string): QuorateError {
  const key = Buffer.from(recordKey.subarray(1)).toString("hex");
  const bucket = recordKey[0] ?? 0;
  return new QuorateError("corruption", `Bad record in bucket ${bucket}, key ${key}: ${found}`);
}

function hex32(value: number): string {
  return value.toString(16).padStart(8, "0");
}

/** Returns a 32-bit hash (FNV-1a) of the record key. The digest in `BucketTotals` is computed from this hash and the CRC. */
export function hashRecordKey(
  recordKey: Uint8Array,
  from: number = 0,
  end: number = recordKey.length,
): number {
  let hash = FNV_START;
  for (let at = from; at < end; at++) {
    hash = Math.imul(hash ^ (recordKey[at] as number), FNV_PRIME);
  }
  return hash;
}

/**
 * The number of records in a bucket, their size (record keys, and values with their CRC), and a digest: two sums modulo 2^32 of
 * hashes of each record's key and CRC. The totals reveal that a record is missing or that a deleted one has come back, which no
 * CRC can. Equal content has equal totals, whatever the order of writes.
 */
export class BucketTotals {
  count = 0;
  bytes = 0;
  /** `low` and `high` are the two sums of the digest. */
  low = 0;
  high = 0;

  /** Adds a record (`sign` 1) or subtracts it (`sign` -1). `size` is that of the record key and the value together. */
  apply(sign: 1 | -1, keyHash: number, crc: number, size: number): void {
    this.count += sign;
    this.bytes += sign * size;
    this.low = (this.low + sign * mix(crc ^ Math.imul(keyHash, 0x9e3779b1))) >>> 0;
    this.high = (this.high + sign * mix(keyHash + Math.imul(crc, 0x85ebca77))) >>> 0;
  }

  /** Checks the CRC of a record that was read from the store, counts the record, and returns its payload. */
  addStored(recordKey: Uint8Array, value: Uint8Array): Uint8Array {
    this.countStored(recordKey, value);
    return value.subarray(0, value.length - CRC_BYTES);
  }

  /** Like `addStored`, for callers that read the payload in place. */
  countStored(recordKey: Uint8Array, value: Uint8Array): void {
    checkRecord(recordKey, value);
    this.apply(1, hashRecordKey(recordKey), crcOf(value), recordKey.length + value.length);
  }

  equals(other: BucketTotals): boolean {
    return (
      this.count === other.count &&
      this.bytes === other.bytes &&
      this.low === other.low &&
      this.high === other.high
    );
  }

  copy(): BucketTotals {
    const totals = new BucketTotals();
    totals.count = this.count;
    totals.bytes = this.bytes;
    totals.low = this.low;
    totals.high = this.high;
    return totals;
  }

  toString(): string {
    return `${this.count} records, ${this.bytes} bytes, digest ${hex32(this.high)}${hex32(this.low)}`;
  }
}

/** The finalizer of MurmurHash3: a bijection in which every output bit depends on every input bit. */
function mix(value: number): number {
  let hash = value | 0;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}
