/**
 * Declares how much of its disk a member keeps free. LevelDB writes new files before it deletes old ones, so it needs free space
 * even to delete data. That space is called the work space. The member rejects writes before the work space runs out, and the
 * operator uses the same limits to warn.
 */

const MIB = 1024 * 1024;
/** Room for two of LevelDB's write buffers, each as a log file and as the table file that it becomes. */
const WORK_BYTES_MIN = 16 * MIB;
/** Room for a dozen table files, which is the most that LevelDB rewrites before it deletes the old ones. */
const WORK_BYTES_MAX = 128 * MIB;

/** The disk counts as full when less than this many times the work space is free. */
export const FULL_BELOW = 1.5;

/**
 * Returns the work space for a store with `liveBytes` of records. A small store needs less than the maximum, because LevelDB
 * never rewrites more than the store has.
 */
export function workBytes(liveBytes: number): number {
  return Math.min(WORK_BYTES_MAX, WORK_BYTES_MIN + liveBytes);
}
