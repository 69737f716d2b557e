/**
 * Declares how much of its disk a member keeps free. The member uses these limits to reject writes, and the operator uses them to
 * warn.
 */

const MIB = 1024 * 1024;
/** Two write buffers of LevelDB, as logs and as tables. */
const WORK_BYTES_MIN = 16 * MIB;
/** LevelDB rewrites up to a dozen tables before it deletes the old ones, and never more than the store has. */
const WORK_BYTES_MAX = 128 * MIB;

/** The disk counts as full when less than this many times the work space is free. */
export const FULL_BELOW = 1.5;

/** Returns the work space: the free bytes that the largest step of a store with `liveBytes` of records needs. */
export function workBytes(liveBytes: number): number {
  return Math.min(WORK_BYTES_MAX, WORK_BYTES_MIN + liveBytes);
}
