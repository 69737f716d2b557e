/** Integers in the byte order of the store's keys. Buffer's methods are slower, because they check their arguments. */

const U32 = 0x1_0000_0000;

export function writeU64(bytes: Uint8Array, at: number, value: number): void {
  const high = Math.floor(value / U32);
  const low = value >>> 0;
  bytes[at] = high >>> 24;
  bytes[at + 1] = high >>> 16;
  bytes[at + 2] = high >>> 8;
  bytes[at + 3] = high;
  bytes[at + 4] = low >>> 24;
  bytes[at + 5] = low >>> 16;
  bytes[at + 6] = low >>> 8;
  bytes[at + 7] = low;
}

/** A 64-bit big-endian integer at the offset `at`. Inexact above 2^53. */
export function readU64(bytes: Uint8Array, at: number): number {
  const high = readU32(bytes, at);
  // Small values skip the multiplication. V8 would keep its product as a floating-point number, and then discard all code that it
  // has optimized for small integers.
  return high === 0 ? readU32(bytes, at + 4) : high * U32 + readU32(bytes, at + 4);
}

function readU32(bytes: Uint8Array, at: number): number {
  return (
    (((bytes[at] as number) << 24) |
      ((bytes[at + 1] as number) << 16) |
      ((bytes[at + 2] as number) << 8) |
      (bytes[at + 3] as number)) >>>
    0
  );
}
