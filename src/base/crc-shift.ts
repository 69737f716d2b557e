/**
 * Combines the CRCs of two parts without their bytes, for any reflected polynomial of 32 bits. To shift a CRC means to compute
 * what it contributes after a number of further bytes. The CRC of `a` followed by `b` is `shift(crc(a), b.length) ^ crc(b)`.
 * `checksum.ts` uses this for CRC-32C, and `src/backend/crc.ts` for zlib's CRC-32.
 */

/** There is one table for each shift by 2^0 to 2^23 bytes. Together they cover any shift by fewer than 2^24 bytes. */
const POWERS = 24;
const SHIFT_BYTES_MAX = 2 ** POWERS - 1;
/** The number of entries in the table for one power of two: 256 for each of the four bytes of a CRC. */
const ENTRIES_PER_TABLE = 4 * 256;
/** The offset of the table for a shift by four bytes. */
export const FOUR_BYTES: number = 2 * ENTRIES_PER_TABLE;

/**
 * Builds the tables for `shift`. The entry at `power * ENTRIES_PER_TABLE + position * 256 + byte` is the result of shifting by
 * 2^power bytes a CRC that has `byte` at `position` and zeros elsewhere.
 */
export function buildShiftTables(polynomial: number): Int32Array {
  const built = new Int32Array(POWERS * ENTRIES_PER_TABLE);
  // The first table shifts by one byte, and is computed bit by bit.
  for (let at = 0; at < ENTRIES_PER_TABLE; at++) {
    let crc = (at & 0xff) << (8 * (at >> 8));
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ polynomial : crc >>> 1;
    built[at] = crc;
  }
  // Shifting twice by the previous power of two gives the next power.
  for (let at = ENTRIES_PER_TABLE; at < built.length; at++) {
    const previousTable = at - (at % ENTRIES_PER_TABLE) - ENTRIES_PER_TABLE;
    built[at] = shiftOnce(built, previousTable, built[at - ENTRIES_PER_TABLE] as number);
  }
  return built;
}

/** Shifts by the power of two whose table begins at the offset `table`. */
export function shiftOnce(tables: Int32Array, table: number, crc: number): number {
  return (
    (tables[table + (crc & 0xff)] as number) ^
    (tables[table + 256 + ((crc >>> 8) & 0xff)] as number) ^
    (tables[table + 512 + ((crc >>> 16) & 0xff)] as number) ^
    (tables[table + 768 + (crc >>> 24)] as number)
  );
}

/** What `crc` contributes to the CRC after `bytes` further bytes. The result is a signed integer. */
export function shift(tables: Int32Array, crc: number, bytes: number): number {
  if (bytes > SHIFT_BYTES_MAX) {
    return shift(tables, shift(tables, crc, SHIFT_BYTES_MAX), bytes - SHIFT_BYTES_MAX);
  }
  let result = crc;
  for (let rest = bytes, table = 0; rest > 0; rest >>>= 1, table += ENTRIES_PER_TABLE) {
    if ((rest & 1) === 1) result = shiftOnce(tables, table, result);
  }
  return result;
}
