/**
 * Reads the limits that the operating system sets for this process, and divides its file descriptors between connections and
 * files.
 */
import { readdirSync, readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";

/** Prometheus client libraries report this value, the largest unsigned 64-bit number, if there is no limit. */
const UNLIMITED = 2 ** 64;
/** File descriptors that connections leave for files, threads and other members, as in etcd. */
const RESERVED_DESCRIPTORS = 150;
/**
 * The store needs one descriptor for this many bytes of quota, because each value file stays open. A value file has up to 16 MiB,
 * and about half of that after it was rewritten to free the space of deleted values.
 */
const QUOTA_BYTES_PER_FILE = 8 * 1024 * 1024;
/**
 * Of the descriptors beyond `RESERVED_DESCRIPTORS`, at most this share is set aside for value files, since the store may never
 * reach its quota.
 */
const VALUE_FILE_SHARE_MAX = 1 / 4;

/** Reads a soft limit of the process by its name in /proc/self/limits, such as "Max open files"; 0 on systems without /proc. */
export function readSoftLimit(name: string): number {
  return fromProc(() => {
    const limits = readFileSync("/proc/self/limits", "utf8");
    const line = limits.split("\n").find((each) => each.startsWith(name)) ?? "";
    const [soft = "0"] = line.slice(name.length).trim().split(/\s+/);
    return soft === "unlimited" ? UNLIMITED : Number(soft);
  });
}

/** Returns the number of open file descriptors, or 0 on systems without /proc. */
export function countOpenFiles(): number {
  return fromProc(() => readdirSync("/proc/self/fd").length);
}

/**
 * Returns how many connections a server may have: `connectionsMax`, or fewer if the process may open few files. `descriptors` is
 * the limit on open files, or 0 if it is unknown.
 *
 * A member that cannot open its files has to stop, and connections are not closed when the store grows. So descriptors are also
 * set aside for the value files that do not exist yet. With 1,024 descriptors and a quota of 1 GiB, 150 are reserved, 128 are for
 * value files, and 746 remain for connections.
 */
export function connectionsFor(
  connectionsMax: number,
  descriptors: number,
  quotaBytes: number,
): number {
  if (descriptors === 0) return connectionsMax;
  const unreserved = descriptors - RESERVED_DESCRIPTORS;
  const valueFiles = Math.min(quotaBytes / QUOTA_BYTES_PER_FILE, unreserved * VALUE_FILE_SHARE_MAX);
  // Even under a very low limit, connections get half of the descriptors.
  return Math.min(connectionsMax, Math.floor(Math.max(unreserved - valueFiles, descriptors / 2)));
}

/** The lowest limit on open files at which `connectionsFor` leaves enough for a store that fills its quota. */
export function descriptorsFor(quotaBytes: number): number {
  return RESERVED_DESCRIPTORS + Math.ceil(quotaBytes / QUOTA_BYTES_PER_FILE / VALUE_FILE_SHARE_MAX);
}

/**
 * Returns the lowest of these memory limits: the hard and the soft limit of the process's own control group (version 1 or 2), and
 * `ulimit -d`. Each call reads them again. Returns null if there is none below the machine's memory; libuv then reports 0 or the
 * largest 64-bit number.
 */
export function memoryLimitBytes(): number | null {
  const bytes = process.constrainedMemory();
  return bytes > 0 && bytes < totalmem() ? bytes : null;
}

export function heapLimitBytes(): number {
  return getHeapStatistics().heap_size_limit;
}

/** Returns the result of `read`, or 0 if it throws, as it does on systems without /proc. */
export function fromProc(read: () => number): number {
  try {
    return read();
  } catch {
    return 0;
  }
}
