/** Checks that the member's volume has the free space that a restore needs. */

/** Space needed per byte of the snapshot: for the file, the new store, and what LevelDB rewrites meanwhile. */
const SPACE_FACTOR = 2.5;
/** For the first segments of the WAL. */
const SPACE_EXTRA_BYTES = 256 * 1024 * 1024;

/** Returns the free space that a restore of a snapshot of this size needs. */
export function restoreSpaceBytes(snapshotBytes: number): number {
  return snapshotBytes * SPACE_FACTOR + SPACE_EXTRA_BYTES;
}

/** Returns the free space that a restore from a data directory needs, which keeps that directory. */
export function copySpaceBytes(directoryBytes: number): number {
  return directoryBytes + SPACE_EXTRA_BYTES;
}

/** Returns a message that says how much space the restore needs, or null if there is enough. */
export function spaceShortage(freeBytes: number, snapshotBytes: number): string | null {
  return shortageOf(freeBytes, restoreSpaceBytes(snapshotBytes));
}

export function shortageOf(freeBytes: number, needed: number): string | null {
  return freeBytes >= needed
    ? null
    : `the volume has ${mebibytes(freeBytes)} MiB of free space, but the restore needs ${mebibytes(needed)} MiB: increase its size`;
}

function mebibytes(bytes: number): number {
  return Math.ceil(bytes / (1024 * 1024));
}
