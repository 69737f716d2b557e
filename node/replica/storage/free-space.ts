/**
 * Measures how much this process can still write to a file system, so that a member does not run into a full disk. ext4 reserves
 * some blocks for one user, usually root. They count as free if this process may use them.
 */
import {
  closeSync,
  constants,
  openSync,
  readFileSync,
  statfsSync,
  type StatsFs,
  statSync,
  writeFileSync,
} from "node:fs";
import { statfs } from "node:fs/promises";

/** The type of ext2, ext3, and ext4 in statfs(2). On other file systems, `bfree` may count blocks that no user gets. */
const EXT4 = 0xef53;
/** ext4 keeps this much for its own metadata, even from root (`ext4_set_resv_clusters` in fs/ext4/super.c). */
const METADATA_SHARE = 1 / 50;
const METADATA_BLOCKS_MAX = 4096;
/** Linux's flag for a file without a name, which Node does not export. It must be combined with O_DIRECTORY. */
const O_TMPFILE = 0o20_000_000;
const TRIAL_BYTES = 64 * 1024;

/** The result of `ownsReserve` for each directory. */
const ownsReserveByDirectory = new Map<string, boolean>();

/** In bytes. */
export interface DiskSize {
  readonly free: number;
  readonly total: number;
}

/** Measures the file system of `directory`. Rejects with the error of `statfs`. */
export async function diskSizeOf(directory: string): Promise<DiskSize> {
  return toDiskSize(directory, await statfs(directory));
}

/** Like `diskSizeOf`, but blocks the thread. */
export function diskSizeNow(directory: string): DiskSize {
  return toDiskSize(directory, statfsSync(directory));
}

function toDiskSize(directory: string, stats: StatsFs): DiskSize {
  const { type, blocks, bfree, bavail, frsize: blockBytes } = stats;
  // `bfree` counts all free blocks, and `bavail` only those that every user may take. The difference is reserved.
  const freeWithReserve = bfree - Math.min(Math.ceil(blocks * METADATA_SHARE), METADATA_BLOCKS_MAX);
  const hasReserve = type === EXT4 && freeWithReserve > bavail;
  if (hasReserve && !ownsReserveByDirectory.has(directory))
    ownsReserveByDirectory.set(directory, ownsReserve(directory));
  // A group or a capability can grant the reserved blocks too. Only a trial write shows that, and only once all other blocks are
  // taken, because the write would otherwise succeed anyway.
  const mayUseReserve =
    hasReserve &&
    (ownsReserveByDirectory.get(directory) === true || (bavail === 0 && canWrite(directory)));
  return {
    free: (mayUseReserve ? freeWithReserve : bavail) * blockBytes,
    total: blocks * blockBytes,
  };
}

/**
 * Whether ext4's reserved blocks belong to this process's user. The mount option `resuid` names their owner; the default is root.
 */
function ownsReserve(directory: string): boolean {
  try {
    // In a user namespace, as in a rootless container, the file system sees another user. Outside of one, the map has a single
    // line, which maps every user ID to itself.
    if (!/^\s*0\s+0\s+4294967295$/m.test(readFileSync("/proc/self/uid_map", "utf8"))) return false;
    const { dev } = statSync(directory);
    // mountinfo names a device as "major:minor". Linux packs both numbers into `dev`.
    const device = `${(dev >>> 8) & 0xfff}:${(dev & 0xff) | ((dev >>> 20) << 8)}`;
    const mounts = readFileSync("/proc/self/mountinfo", "utf8").split("\n");
    const mount = mounts.find((line) => line.split(" ")[2] === device);
    if (mount === undefined) return false;
    return Number(/,resuid=(\d+)/.exec(mount)?.[1] ?? 0) === process.geteuid?.();
  } catch {
    return false;
  }
}

function canWrite(directory: string): boolean {
  try {
    const file = openSync(directory, O_TMPFILE | constants.O_DIRECTORY | constants.O_WRONLY, 0o600);
    try {
      writeFileSync(file, Buffer.alloc(TRIAL_BYTES));
    } finally {
      closeSync(file);
    }
    return true;
  } catch {
    return false;
  }
}
