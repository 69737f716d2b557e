/**
 * Turns the records of adjacent blocks into consecutive protobuf fields of a long response, in the buffer into which the blocks
 * were read and without an object for each record.
 */
import { copyBytes } from "../../base/bytes.ts";
import { crc32 } from "../../base/checksum.ts";
import { writeVarint } from "../../base/varint.ts";
import type { PackedFields, PackedKeys } from "../backend.ts";
import { shiftCrc, shortCrc } from "../crc.ts";
import { crcAt, CRC_BYTES } from "../record.ts";
import { type BlockHandle, BlockReader } from "./block.ts";
import type { LiveTable } from "./manifest.ts";

/** Size of tag and length for a field of at most `SHIFT_BYTES_MAX`. */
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
 *
 * The expected CRC of all fields together follows from the CRCs stored with the records, so one call into zlib checks them all.
 */
export function packFields(
  table: LiveTable,
  bytes: Buffer,
  { blocks, from, end }: Chunk,
  keys: PackedKeys,
  tag: number,
): PackedFields | null {
  const origin = blocks[0]?.offset ?? 0;
  const { keyBytes } = keys;
  let to = 0;
  let expected = 0;
  let at = from;
  const ends = new Uint32Array(end - from);
  for (const { offset, size } of blocks) {
    reader.enter(table, bytes, { offset: offset - origin, size });
    while (at < end && reader.next()) {
      const order = compareKey(keys, at, reader.key, reader.keyLength);
      if (order > 0) continue;
      const { valueFrom, valueEnd } = reader;
      const length = valueEnd - valueFrom - CRC_BYTES;
      const isFound = order === 0 && !reader.deleted && length >= 0;
      if (!isFound || to + HEAD_BYTES_MAX > valueFrom) return null;
      const head = to;
      bytes[to++] = tag;
      to = writeVarint(bytes, to, length);
      const before = shortCrc(bytes, head, to, expected);
      const keyCrc = shortCrc(keys.bytes, at * keyBytes, (at + 1) * keyBytes);
      expected = shiftCrc(before ^ keyCrc, length) ^ crcAt(bytes, valueEnd - CRC_BYTES);
      bytes.copyWithin(to, valueFrom, valueFrom + length);
      to += length;
      ends[at++ - from] = to;
    }
  }
  const fields = bytes.subarray(0, to);
  if (at < end || crc32(fields) !== expected >>> 0) return null;
  const isFull = to >= FULL_SHARE * bytes.buffer.byteLength;
  return { bytes: isFull ? fields : copyBytes(fields), from, ends };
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
