/**
 * The same CRC-32 as zlib's, for two cases that the libraries do not serve: input so short that a native call costs more than the
 * work, and combining the CRCs of two parts.
 *
 * Combining lets a caller derive the CRC of many records from their stored CRCs, and check all of them with one native call.
 */
import { buildShiftTables, shift, shiftOnce, FOUR_BYTES } from "../base/crc-shift.ts";

const tables: Int32Array = buildShiftTables(0xedb88320);

/** Returns what `crc` contributes to the CRC after `bytes` further bytes, as a signed integer. */
export function shiftCrc(crc: number, bytes: number): number {
  return shift(tables, crc, bytes);
}

/** Returns the CRC of the bytes [from, end), continued from `before`, as an unsigned integer. */
export function shortCrc(bytes: Uint8Array, from: number, end: number, before = 0): number {
  let crc = ~before;
  let at = from;
  for (; at + 4 <= end; at += 4) {
    const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
    const high = (bytes[at + 2] as number) | ((bytes[at + 3] as number) << 8);
    crc = shiftOnce(tables, FOUR_BYTES, crc ^ (low | (high << 16)));
  }
  for (; at < end; at++) {
    crc = (crc >>> 8) ^ (tables[(crc ^ (bytes[at] as number)) & 0xff] as number);
  }
  return ~crc >>> 0;
}
