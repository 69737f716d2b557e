/**
 * Time for work that reads or writes the whole database. Members and transfers end a copy that makes no progress themselves, so
 * the operator only needs a bound for those that begin again and again.
 */

/** A tenth of what a small cloud disk delivers: a copy shares the disk with clients, and a backup reads the data three times. */
const BYTES_PER_SECOND = 10_000_000;

export function copySeconds(bytes: number): number {
  return Math.floor(bytes / BYTES_PER_SECOND);
}
