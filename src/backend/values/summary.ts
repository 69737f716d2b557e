/**
 * Encodes summaries. A summary is what LevelDB holds in place of a record that is in a value file. It is enough to build the
 * index of keys, to keep the bucket's totals (count, size, and digest), and to compact the history.
 *
 * A record's value is a payload followed by a CRC (`../record.ts`). Here the payload is an encoded KeyValue, and it is that
 * KeyValue's field `value`, the user's data, that a summary leaves out.
 *
 * ```
 * summary = 00 | size of the payload (4) | its record CRC (4) | its CRC-32C (4) | KeyValue without the value | inverted CRC (4)
 * ```
 * Numbers are little-endian. The last CRC is that of any other record, with all bits inverted: code that does not expect a
 * summary finds a damaged record, and never returns it to a client.
 * Changing this layout needs a new version of the store's format.
 */
import { crc32, crc32c } from "../../base/checksum.ts";
import { Bucket } from "../buckets.ts";
import {
  type BucketTotals,
  CRC_BYTES,
  readU32,
  crcOf,
  crcOfKey,
  hashRecordKey,
} from "../record.ts";

/** Smaller values stay in LevelDB, where a summary would save little. */
export const LARGE_VALUE_BYTES = 1024;
/** The size of a put's record key, which has the bucket, the main revision, and the sub revision. A tombstone's key is longer. */
export const PUT_KEY_BYTES = 17;

/** The offsets of a summary's fields. The "head" is the KeyValue without its value. */
const PAYLOAD_SIZE_AT = 1;
const RECORD_CRC_AT = 5;
const PAYLOAD_CRC32C_AT = 9;
const HEAD_AT = 13;
/** The protobuf tags of the key and the value in a KeyValue. */
const TAG_KEY = 0x0a;
const TAG_VALUE = 0x2a;

export interface Summary {
  /** The encoded KeyValue without its value. */
  readonly head: Uint8Array;
  /** Size of the whole payload. */
  readonly size: number;
  /** The CRC of the whole record. */
  readonly crc: number;
  /** The CRC-32C of the whole payload, for the hash that a compaction computes. */
  readonly crc32c: number;
}

export function isPutKey(recordKey: Uint8Array): boolean {
  return recordKey[0] === Bucket.keys && recordKey.length === PUT_KEY_BYTES;
}

/** Whether the record belongs in a value file: it is a put of a large value, and is not a summary already. */
export function isLarge(recordKey: Uint8Array, recordValue: Uint8Array): boolean {
  return (
    recordValue.length > LARGE_VALUE_BYTES &&
    isPutKey(recordKey) &&
    findLargeValueField(recordValue) !== null
  );
}

/** Returns the summary of a record for which `isLarge` holds. */
export function summarize(recordKey: Uint8Array, recordValue: Uint8Array): Buffer {
  const payload = recordValue.subarray(0, recordValue.length - CRC_BYTES);
  const { from, end } = findLargeValueField(recordValue) as Span;
  const summaryEnd = HEAD_AT + payload.length - (end - from);
  const summary = Buffer.allocUnsafe(summaryEnd + CRC_BYTES);
  summary[0] = 0;
  summary.writeUInt32LE(payload.length, PAYLOAD_SIZE_AT);
  summary.writeUInt32LE(crcOf(recordValue), RECORD_CRC_AT);
  summary.writeUInt32LE(crc32c(payload), PAYLOAD_CRC32C_AT);
  summary.set(recordValue.subarray(0, from), HEAD_AT);
  if (end < payload.length) summary.set(payload.subarray(end), HEAD_AT + from);
  summary.writeUInt32LE(invertedCrc(recordKey, summary), summaryEnd);
  return summary;
}

/**
 * Decodes a summary. Returns null for a whole record, whose first byte is a protobuf tag and so never 0. Also returns null for a
 * damaged summary, which the caller then treats as a whole record with a wrong CRC.
 */
export function summaryOf(recordKey: Uint8Array, recordValue: Uint8Array): Summary | null {
  if (recordValue[0] !== 0 || recordValue.length < HEAD_AT + CRC_BYTES || !isPutKey(recordKey))
    return null;
  if (invertedCrc(recordKey, recordValue) !== crcOf(recordValue)) return null;
  return {
    head: recordValue.subarray(HEAD_AT, recordValue.length - CRC_BYTES),
    size: readU32(recordValue, PAYLOAD_SIZE_AT),
    crc: readU32(recordValue, RECORD_CRC_AT),
    crc32c: readU32(recordValue, PAYLOAD_CRC32C_AT),
  };
}

/**
 * Checks a stored record and adds it to `totals`, where a summary counts as its whole record. Returns the summary, if it is one.
 */
export function countRow(
  totals: BucketTotals,
  recordKey: Uint8Array,
  recordValue: Uint8Array,
): Summary | null {
  const summary = summaryOf(recordKey, recordValue);
  if (summary === null) totals.countStored(recordKey, recordValue);
  else {
    const size = recordKey.length + summary.size + CRC_BYTES;
    totals.apply(1, hashRecordKey(recordKey), summary.crc, size);
  }
  return summary;
}

function invertedCrc(recordKey: Uint8Array, summary: Uint8Array): number {
  return ~crc32(summary.subarray(0, summary.length - CRC_BYTES), crcOfKey(recordKey)) >>> 0;
}

interface Span {
  readonly from: number;
  readonly end: number;
}

/**
 * Finds the field with a large value in a stored KeyValue, including its tag. Returns null if the value is small or absent. Only
 * the key and numbers come before that field.
 */
function findLargeValueField(recordValue: Uint8Array): Span | null {
  const limit = recordValue.length - CRC_BYTES;
  if (recordValue[0] !== TAG_KEY) return null;
  for (let at = 0; at < limit;) {
    const from = at;
    const tag = recordValue[at++];
    // Each tag is followed by a varint, which is the length for the key and the value, and the content for other fields. It has
    // seven bits in each byte, lowest first, and the top bit is set in every byte but the last.
    let varint = 0;
    for (let scale = 1, byte = 0x80; byte >= 0x80 && at < limit; scale *= 0x80) {
      byte = recordValue[at++] as number;
      varint += (byte & 0x7f) * scale;
    }
    if (tag === TAG_KEY) at += varint;
    if (tag === TAG_VALUE) {
      const end = at + varint;
      return varint >= LARGE_VALUE_BYTES && end <= limit ? { from, end } : null;
    }
  }
  return null;
}
