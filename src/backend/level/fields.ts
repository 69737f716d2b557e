/**
 * Turns the records in adjacent blocks of a LevelDB table into consecutive protobuf fields of a long response. The fields are
 * built in the buffer into which the blocks were read, without an object for each record.
 *
 * ```
 * record value = payload | crc(record key + payload)
 * field        = tag | length of the payload | payload
 * ```
 * The CRC that the fields should have follows from the stored CRCs, so one call into zlib checks all records. That uses the
 * identity `crc(A + B) = shift(crc(A), |B|) ^ crc(B)`, where `+` joins bytes and `shift` is linear. With K for a record key, P
 * for its payload, and F for all bytes of the fields before that payload, it gives:
 *
 * ```
 * crc(F + P) = shift(crc(F) ^ crc(K), |P|) ^ crc(K + P)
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
const FULL_SHARE = 0.75;

/** Adjacent blocks, and the range [from, end) of the requested keys that lie in them. */
export interface Chunk {
  readonly blocks: readonly BlockHandle[];
  readonly from: number;
  readonly end: number;
}

const reader = new BlockReader();

/**
 * Returns the payloads of the chunk's keys as fields, or null if one is missing or damaged. Overwrites `bytes`, which contains
 * the blocks of the chunk.
 */
export function packFields(
  table: LiveTable,
  bytes: Buffer,
  { blocks, from: firstKey, end: endKey }: Chunk,
  keys: PackedKeys,
  tag: number,
): PackedFields | null {
  const origin = blocks[0]?.offset ?? 0;
  const { keyBytes } = keys;
  // The fields so far take the first `written` bytes of the buffer, and should have `expectedCrc`.
  let written = 0;
  let expectedCrc = 0;
  let nextKey = firstKey;
  const ends = new Uint32Array(endKey - firstKey);
  for (const { offset, size } of blocks) {
    reader.enter(table, bytes, { offset: offset - origin, size });
    while (nextKey < endKey && reader.next()) {
      const order = compareKey(keys, nextKey, reader.key, reader.keyLength);
      // The wanted key comes later, so this record was not requested.
      if (order > 0) continue;
      const { valueFrom, valueEnd } = reader;
      const length = valueEnd - valueFrom - CRC_BYTES;
      const isFound = order === 0 && !reader.deleted && length >= 0;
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
  const fields = bytes.subarray(0, written);
  if (nextKey < endKey || crc32(fields) !== expectedCrc >>> 0) return null;
  const isFull = written >= FULL_SHARE * bytes.buffer.byteLength;
  return { bytes: isFull ? fields : copyBytes(fields), from: firstKey, ends };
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
