/**
 * Turns the records in adjacent blocks of a LevelDB table into consecutive protobuf fields of a long response. The fields are
 * built in the buffer into which the blocks were read, without an object for each record.
 */
import { copyBytes } from "../../base/bytes.ts";
import { crc32 } from "../../base/checksum.ts";
import { writeVarint } from "../../base/varint.ts";
import type { PackedFields, PackedKeys } from "../backend.ts";
import { shiftCrc, shortCrc } from "../crc.ts";
import { crcAt, CRC_BYTES } from "../record.ts";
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
      // The wanted key comes later, so this record was not requested.
      if (order > 0) continue;
      const { valueFrom, valueEnd } = reader;
      const length = valueEnd - valueFrom - CRC_BYTES;
      const isFound = order === 0 && !reader.deleted && length >= 0;
      // The fields are written at `to`, in the same buffer. A field's tag and length must not overwrite its payload.
      if (!isFound || to + HEAD_BYTES_MAX > valueFrom) return null;
      const head = to;
      bytes[to++] = tag;
      to = writeVarint(bytes, to, length);
      // The stored CRC covers the record key and the payload. This replaces the key's contribution with that of all the bytes
      // before the payload, which gives the CRC of the fields up to the end of this one.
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
