/**
 * Encodes the state record, which has the store's applied index and the totals of each bucket: the number, size, and digest of
 * its records. Every batch that is written to LevelDB contains the state record, so that the data always matches the index.
 *
 * ```
 * meta key "applied" ->
 *   version 1 (1 byte) | applied index (8) | term (8) | number of buckets (1)
 *   then per bucket: prefix byte (1) | records (8) | bytes (8) | digest low (4) | digest high (4)
 * ```
 * Numbers are big-endian. A change needs a new version. The record itself does not count in any totals.
 */
import { assert } from "../base/assert.ts";
import { QuorateError } from "../base/errors.ts";
import type { Backend } from "./backend.ts";
import { Bucket } from "./buckets.ts";
import { BucketTotals, checkedPayload, toRecordKey } from "./record.ts";

/** Key of the record in the bucket `meta`. */
export const STATE_KEY: Uint8Array = Buffer.from("applied", "latin1");

const VERSION = 1;
const HEAD_BYTES = 18;
const BUCKET_BYTES = 25;
/** The offsets of the fields in the head of the record. */
const HEAD_OFFSET = { appliedIndex: 1, term: 9, bucketCount: 17 };
/** The offsets of the fields in the part of one bucket. `low` and `high` are the halves of the digest. */
const BUCKET_OFFSET = { count: 1, bytes: 9, low: 17, high: 21 };
const U32 = 0x1_0000_0000;

export const BUCKETS: readonly Bucket[] = Object.values(Bucket);

/** Indexed by the bucket's prefix byte. Positions that belong to no bucket hold totals of zero. */
export type Totals = readonly BucketTotals[];

export interface StoreState {
  /** Index of the last log entry that is contained in the store; 0 in a new store. */
  readonly appliedIndex: number;
  readonly term: number;
  readonly totals: Totals;
}

export function emptyTotals(): BucketTotals[] {
  return Array.from({ length: Math.max(...BUCKETS) + 1 }, () => new BucketTotals());
}

export function encodeState(appliedIndex: number, term: number, totals: Totals): Buffer {
  const bytes = Buffer.allocUnsafe(HEAD_BYTES + BUCKETS.length * BUCKET_BYTES);
  bytes[0] = VERSION;
  writeU64(bytes, appliedIndex, HEAD_OFFSET.appliedIndex);
  writeU64(bytes, term, HEAD_OFFSET.term);
  bytes[HEAD_OFFSET.bucketCount] = BUCKETS.length;
  let at = HEAD_BYTES;
  for (const bucket of BUCKETS) {
    const { count, bytes: size, low, high } = totalsOf(totals, bucket);
    bytes[at] = bucket;
    writeU64(bytes, count, at + BUCKET_OFFSET.count);
    writeU64(bytes, size, at + BUCKET_OFFSET.bytes);
    bytes.writeUInt32BE(low, at + BUCKET_OFFSET.low);
    bytes.writeUInt32BE(high, at + BUCKET_OFFSET.high);
    at += BUCKET_BYTES;
  }
  return bytes;
}

/** Decodes the state record. Throws QuorateError "corruption" if the record is malformed or its version unknown. */
export function decodeState(payload: Uint8Array): StoreState {
  const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength);
  const bucketCount = bytes.length < HEAD_BYTES ? 0 : (bytes[HEAD_OFFSET.bucketCount] ?? 0);
  if (bytes[0] !== VERSION || bytes.length !== HEAD_BYTES + bucketCount * BUCKET_BYTES) {
    throw new QuorateError(
      "corruption",
      "The store's record of its applied index is damaged, or has an unknown version",
    );
  }
  const totals = emptyTotals();
  for (let at = HEAD_BYTES; at < bytes.length; at += BUCKET_BYTES) {
    const bucketTotals = totals[bytes[at] ?? 0];
    if (bucketTotals === undefined) {
      throw new QuorateError(
        "corruption",
        `The store counts records of an unknown bucket ${bytes[at]}`,
      );
    }
    bucketTotals.count = readU64(bytes, at + BUCKET_OFFSET.count);
    bucketTotals.bytes = readU64(bytes, at + BUCKET_OFFSET.bytes);
    bucketTotals.low = bytes.readUInt32BE(at + BUCKET_OFFSET.low);
    bucketTotals.high = bytes.readUInt32BE(at + BUCKET_OFFSET.high);
  }
  return {
    appliedIndex: readU64(bytes, HEAD_OFFSET.appliedIndex),
    term: readU64(bytes, HEAD_OFFSET.term),
    totals,
  };
}

export function totalsOf(totals: Totals, bucket: Bucket): BucketTotals {
  const found = totals[bucket];
  assert(found !== undefined, "every bucket has totals");
  return found;
}

function writeU64(bytes: Buffer, value: number, at: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, "a stored counter is a safe integer");
  bytes.writeUInt32BE(Math.floor(value / U32), at);
  bytes.writeUInt32BE(value % U32, at + 4);
}

function readU64(bytes: Buffer, at: number): number {
  return bytes.readUInt32BE(at) * U32 + bytes.readUInt32BE(at + 4);
}

/** Reads the store's state, which is all zeros in a new store. Throws QuorateError "corruption" if the record is damaged. */
export function readState(backend: Backend): StoreState {
  const recordKey = toRecordKey(Bucket.meta, STATE_KEY);
  const value = backend.getSync(recordKey);
  if (value === undefined) return { appliedIndex: 0, term: 0, totals: emptyTotals() };
  return decodeState(checkedPayload(recordKey, value));
}
