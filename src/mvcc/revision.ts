/**
 * Revisions and their stored form.
 *
 * ```
 * revision key: main, 8 bytes big-endian | sub, 8 bytes big-endian | 't' (0x74) if a tombstone
 * ```
 * The byte order of the keys is the order of the revisions. Changing this layout needs a new version of the store's format.
 */
import { assert } from "../base/assert.ts";
import { readU64, writeU64 } from "../base/big-endian.ts";
import type { Brand } from "../base/brand.ts";

/** A main revision: one for each log entry that changed the key space. An empty store is at revision 1. */
export type Revision = Brand<number, "Revision">;

export const FIRST_REVISION = 1 as Revision;

/** The revision of one change: `sub` numbers the changes within `main` from 0. */
export interface FullRevision {
  readonly main: Revision;
  readonly sub: number;
}

export const REVISION_KEY_BYTES = 16;
const TOMBSTONE_SUFFIX = 0x74;

/** The stored key of a revision: 16 bytes, or 17 for a tombstone. */
export function toRevisionKey(main: Revision, sub: number, tombstone: boolean): Uint8Array {
  const bytes = Buffer.allocUnsafeSlow(tombstone ? REVISION_KEY_BYTES + 1 : REVISION_KEY_BYTES);
  writeRevisionKey(bytes, main, sub);
  return bytes;
}

/**
 * Writes the stored key of a revision at the offset `at`. The length of `bytes` decides whether it is a tombstone: if `bytes`
 * continues after the 16 bytes of the revision, the next byte is set to the tombstone suffix.
 */
export function writeRevisionKey(bytes: Uint8Array, main: number, sub: number, at = 0): void {
  writeU64(bytes, at, main);
  writeU64(bytes, at + 8, sub);
  const end = at + REVISION_KEY_BYTES;
  if (bytes.length > end) bytes[end] = TOMBSTONE_SUFFIX;
}

/** Decodes a stored revision key. An invalid one fails an assertion, since the CRC of its record was checked before. */
export function readRevisionKey(bytes: Uint8Array): FullRevision & { readonly tombstone: boolean } {
  const { length } = bytes;
  const tombstone =
    length === REVISION_KEY_BYTES + 1 && bytes[REVISION_KEY_BYTES] === TOMBSTONE_SUFFIX;
  assert(
    length === REVISION_KEY_BYTES || tombstone,
    "a revision key has 16 bytes, and one more for a tombstone",
  );
  const main = readU64(bytes, 0);
  const sub = readU64(bytes, 8);
  assert(
    Number.isSafeInteger(main) && Number.isSafeInteger(sub),
    "a revision stays a safe integer",
  );
  return { main: main as Revision, sub, tombstone };
}

// The key of a revision's record is the byte of its bucket, followed by the revision key. These functions create no object.

export function mainOfRecordKey(recordKey: Uint8Array): number {
  return readU64(recordKey, 1);
}

export function subOfRecordKey(recordKey: Uint8Array): number {
  return readU64(recordKey, 9);
}

export function isTombstoneKey(recordKey: Uint8Array): boolean {
  return recordKey.length === 1 + REVISION_KEY_BYTES + 1;
}
