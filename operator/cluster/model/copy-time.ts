/**
 * Computes the time that the operator allows for work that reads or writes the whole database. Members and transfer Jobs end a
 * stalled copy themselves, so this limit only has to catch copies that keep starting over. A member may finish a copy that it has
 * begun within the limit (`isCopyAdvancing`).
 */

/**
 * A tenth of what a small cloud disk delivers, because a copy shares the disk with clients, and a backup reads the data three
 * times.
 */
const BYTES_PER_SECOND = 10_000_000;

export function copySeconds(bytes: number): number {
  return Math.floor(bytes / BYTES_PER_SECOND);
}
