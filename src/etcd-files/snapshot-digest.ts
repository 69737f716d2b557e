/** A snapshot ends with the SHA-256 of the database before it. */

export const DIGEST_BYTES = 32;
/** The size of a database is a multiple of this. */
const SECTOR_BYTES = 512;

/** Whether a file of this size has a checksum after its database. */
export function endsWithDigest(fileBytes: number): boolean {
  return fileBytes % SECTOR_BYTES === DIGEST_BYTES;
}
