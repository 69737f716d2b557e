/** Two checksums: zlib's CRC-32, which protects files, and CRC-32C (Castagnoli), which etcd's HashKV call needs. */
import zlib from "node:zlib";
import addon from "@node-rs/crc32";

import { buildShiftTables, shift } from "./crc-shift.ts";

/** Continues the checksum `crc` of the earlier bytes. */
type Crc = (bytes: Uint8Array, crc?: number) => number;

/** The tables for the polynomial of CRC-32C, in reflected bit order. */
const tables: Int32Array = buildShiftTables(0x82f63b78);

/** `zlib.crc32` takes several times as long for a few kilobytes or more. */
export const crc32: Crc = addon.crc32;
/** Node's type declarations lack this function. */
const zlibCrc32c: Crc = (zlib as typeof zlib & { readonly crc32c: Crc }).crc32c;
/** From this size on, the addon is faster, although each call of it costs more. */
const ADDON_BYTES_MIN = 1024;

export const crc32c: Crc = (bytes, crc = 0) =>
  bytes.length < ADDON_BYTES_MIN ? zlibCrc32c(bytes, crc) : addon.crc32c(bytes, crc);

/** Returns the CRC-32C of two parts joined together, given the CRC of each part and the size of the second. */
export function joinCrc32c(first: number, second: number, secondBytes: number): number {
  return (shift(tables, first, secondBytes) ^ second) >>> 0;
}
