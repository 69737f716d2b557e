/**
 * Computes two checksums: zlib's CRC-32, which protects files, and CRC-32C (Castagnoli), which etcd's HashKV call needs.
 *
 * Node has no CRC-32C, so this file computes it with the tables of `crc-shift.ts`. To "shift" a CRC's state by n bytes means to
 * compute what the state becomes after n zero bytes, which takes a few table lookups. To add a word of the input, the code XORs
 * the word into the state, and shifts the state by four bytes.
 */
import { crc32 as zlibCrc32 } from "node:zlib";

import { type Crc, folding } from "./crc-fold.ts";
import { buildShiftTables, shift, shiftOnce, ENTRIES_PER_TABLE, FOUR_BYTES } from "./crc-shift.ts";

/** The tables for the polynomial of CRC-32C, in reflected bit order. */
const tables: Int32Array = buildShiftTables(0x82f63b78);
/** Offsets within `tables`. The table at `n * ENTRIES_PER_TABLE` shifts by 2^n bytes. */
const SIXTEEN_BYTES = 4 * ENTRIES_PER_TABLE;
/** Below this length, creating the `DataView` for `addBlocks` costs more than it saves. */
const BLOCKWISE_BYTES_MIN = 128;

// `folding` speeds up a CRC by first shortening a long input. For that, it needs a multiple of the CRC's polynomial that has few
// terms. Each list has the exponents of such a multiple: the first one stands for x^300 + x^155 + x^117 + x^89 + 1.
export const crc32: Crc = folding(zlibCrc32, [300, 155, 117, 89, 0]);
export const crc32c: Crc = folding(tableCrc32c, [209, 144, 54, 39, 14, 0]);

/** Adds the input in blocks of 16 bytes if it is long enough, then in words of four bytes, and then byte by byte. */
function tableCrc32c(bytes: Uint8Array, crc = 0): number {
  const { length } = bytes;
  let state = ~crc;
  let at = 0;
  if (length >= BLOCKWISE_BYTES_MIN) {
    at = length & ~15;
    state = addBlocks(new DataView(bytes.buffer, bytes.byteOffset, at), state);
  }
  for (; at + 4 <= length; at += 4) {
    const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
    const high = (bytes[at + 2] as number) | ((bytes[at + 3] as number) << 8);
    state = shiftOnce(tables, FOUR_BYTES, state ^ (low | (high << 16)));
  }
  for (; at < length; at++) {
    state = (state >>> 8) ^ (tables[(state ^ (bytes[at] as number)) & 0xff] as number);
  }
  return ~state >>> 0;
}

/** Returns the CRC-32C of two parts joined together, given the CRC of each part and the size of the second. */
export function joinCrc32c(first: number, second: number, secondBytes: number): number {
  return (shift(tables, first, secondBytes) ^ second) >>> 0;
}

/**
 * Adds whole blocks of 16 bytes to the state of a CRC. Each word of a block has its own running sum, so that the processor need
 * not wait for one lookup before the next. The last block merges the four sums.
 */
function addBlocks(words: DataView, state: number): number {
  const last = words.byteLength - 16;
  let [a, b, c, d] = [state, 0, 0, 0];
  for (let at = 0; at < last; at += 16) {
    a = shiftOnce(tables, SIXTEEN_BYTES, a ^ words.getInt32(at, true));
    b = shiftOnce(tables, SIXTEEN_BYTES, b ^ words.getInt32(at + 4, true));
    c = shiftOnce(tables, SIXTEEN_BYTES, c ^ words.getInt32(at + 8, true));
    d = shiftOnce(tables, SIXTEEN_BYTES, d ^ words.getInt32(at + 12, true));
  }
  let sum = shiftOnce(tables, FOUR_BYTES, a ^ words.getInt32(last, true));
  sum = shiftOnce(tables, FOUR_BYTES, sum ^ b ^ words.getInt32(last + 4, true));
  sum = shiftOnce(tables, FOUR_BYTES, sum ^ c ^ words.getInt32(last + 8, true));
  return shiftOnce(tables, FOUR_BYTES, sum ^ d ^ words.getInt32(last + 12, true));
}
