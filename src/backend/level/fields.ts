/**
 * The core of `Backend.getFields`, which speeds up range requests for many keys. A record's payload is already an encoded
 * protobuf message, so it needs only a tag and a length to become a field of the response.
 *
 * This file turns the records in adjacent blocks of a LevelDB table into consecutive fields. It works in place, without an object
 * for each record: each payload is moved toward the start of the buffer into which the blocks were read.
 *
 * ```
 * record value = payload | crc(record key + payload)
 * field        = tag | length of the payload | payload
 * ```
 * The records are not checked one by one. Instead, the CRC that all fields together should have is computed from the stored CRCs,
 * and one call into zlib checks it. Below, K is a record key, P its payload, and F all bytes of the fields before that payload.
 * `+` joins bytes, and `shift(c, n)` is what the CRC `c` contributes to the CRC after n more bytes.
 *
 * ```
 * crc(K + P) = shift(crc(K), |P|) ^ crc(P)                the stored CRC
 * crc(F + P) = shift(crc(F), |P|) ^ crc(P)                the wanted CRC
 *            = shift(crc(F) ^ crc(K), |P|) ^ crc(K + P)   because `shift` is linear
 * ```
 */
import { copyBytes } from "../../base/bytes.ts";
import { crc32 } from "../../base/checksum.ts";
import { writeVarint } from "../../base/varint.ts";
import type { PackedFields, PackedKeys } from "../backend.ts";
import { shiftCrc, shortCrc } from "../crc.ts";
import { readU32, CRC_BYTES } from "../record.ts";
import { type BlockHandle, BlockReader } from "./block.ts";
import type { LiveTable } from "./manifest.ts";

/** The most that the tag and the length of a field take: one byte and four bytes. */
const HEAD_BYTES_MAX = 5;
/** If the fields fill a smaller share of their buffer, they are copied, so that the buffer can be reused. */
const FILLED_SHARE_MIN = 0.75;

/** Adjacent blocks, and the range [from, end) of the requested keys that lie in them. */
export interface Chunk {
  readonly blocks: readonly BlockHandle[];
  readonly from: number;
  readonly end: number;
}

const reader = new BlockReader();

/**
 * Returns the payloads of the chunk's keys as fields. Returns null if a record is missing or damaged, or if there is no room for
 * a field's tag and length. Overwrites `bytes`, which contains the blocks of the chunk.
 */
export function packFields(
  table: LiveTable,
  bytes: Buffer,
  { blocks, from: firstKey, end: endKey }: Chunk,
  keys: PackedKeys,
  tag: number,
): PackedFields | null {
  const chunkOffset = blocks[0]?.offset ?? 0;
  const { keyBytes } = keys;
  // The fields so far take the first `written` bytes of the buffer, and should have `expectedCrc`.
  let written = 0;
  let expectedCrc = 0;
  let nextKey = firstKey;
  // For each key, the offset at which its field ends.
  const ends = new Uint32Array(endKey - firstKey);
  for (const { offset, size } of blocks) {
    reader.enter(table, bytes, { offset: offset - chunkOffset, size });
    while (nextKey < endKey && reader.next()) {
      const order = compareKey(keys, nextKey, reader.key, reader.keyLength);
      // The wanted key comes later, so this record was not requested.
      if (order > 0) continue;
      const { valueFrom, valueEnd } = reader;
      const length = valueEnd - valueFrom - CRC_BYTES;
      const isFound = order === 0 && !reader.deleted && length >= 0;
      // The tag and the length are written before the payload is moved, so they must end before the payload begins.
      const mayOverwritePayload = written + HEAD_BYTES_MAX > valueFrom;
      if (!isFound || mayOverwritePayload) return null;
      const fieldFrom = written;
      bytes[written++] = tag;
      written = writeVarint(bytes, written, length);
      const crcBeforePayload = shortCrc(bytes, fieldFrom, written, expectedCrc);
      const keyCrc = shortCrc(keys.bytes, nextKey * keyBytes, (nextKey + 1) * keyBytes);
      const storedCrc = readU32(bytes, valueEnd - CRC_BYTES);
      expectedCrc = shiftCrc(crcBeforePayload ^ keyCrc, length) ^ storedCrc;
      bytes.copyWithin(written, valueFrom, valueFrom + length);
      written += length;
      ends[nextKey++ - firstKey] = written;
    }
  }
  return nextKey < endKey ? null : checked(bytes.subarray(0, written), expectedCrc, firstKey, ends);
}

/** This is not a part of `packFields`, because V8 would discard that loop's optimized code at each branch that is new here. */
function checked(
  fields: Buffer,
  crc: number,
  from: number,
  ends: Uint32Array,
): PackedFields | null {
  if (crc32(fields) !== crc >>> 0) return null;
  const fillsBuffer = fields.length >= FILLED_SHARE_MIN * fields.buffer.byteLength;
  return { bytes: fillsBuffer ? fields : copyBytes(fields), from, ends };
}

/** Compares the key number `at` with the first `length` bytes of `other`. */
export function compareKey(
  { bytes, keyBytes }: PackedKeys,
  at: number,
  other: Uint8Array,
  length: number = other.length,
): number {
  const begin = at * keyBytes;
  const shared = Math.min(keyBytes, length);
  for (let place = 0; place < shared; place++) {
    const difference = (bytes[begin + place] as number) - (other[place] as number);
    if (difference !== 0) return difference;
  }
  return keyBytes - length;
}
