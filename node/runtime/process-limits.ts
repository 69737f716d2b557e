/** Limits that the operating system sets for this process. */
import { readdirSync, readFileSync } from "node:fs";
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";

/** Prometheus client libraries report this value, the largest unsigned 64-bit number, if there is no limit. */
const UNLIMITED = 2 ** 64;
/** File descriptors that connections leave for files, threads and other members, as in etcd. */
const RESERVED_DESCRIPTORS = 150;
/** Each value file stays open. A rewritten one has about half of the full 16 MiB. */
const QUOTA_BYTES_PER_FILE = 8 * 1024 * 1024;
/** Value files get at most this share of the other descriptors, since the store may never reach its quota. */
const VALUE_FILE_SHARE_MAX = 1 / 4;

/** Reads a soft limit of the process; 0 on systems without /proc. */
export function limitOf(name: string): number {
  return fromProc(() => {
    const limits = readFileSync("/proc/self/limits", "utf8");
    const line = limits.split("\n").find((each) => each.startsWith(name)) ?? "";
    const [soft = "0"] = line.slice(name.length).trim().split(/\s+/);
    return soft === "unlimited" ? UNLIMITED : Number(soft);
  });
}

/** 0 on systems without /proc. */
export function openFiles(): number {
  return fromProc(() => readdirSync("/proc/self/fd").length);
}

/**
 * How many connections a server may have: `most`, or fewer if the process may open few files. Without descriptors for its files,
 * a member has to end. Value files count before they exist, because connections do not make way when the store grows.
 */
export function connectionsFor(most: number, descriptors: number, quotaBytes: number): number {
  if (descriptors === 0) return most;
  const shared = descriptors - RESERVED_DESCRIPTORS;
  const valueFiles = Math.min(quotaBytes / QUOTA_BYTES_PER_FILE, shared * VALUE_FILE_SHARE_MAX);
  return Math.min(most, Math.floor(Math.max(shared - valueFiles, descriptors / 2)));
}

/** The lowest limit on open files at which `connectionsFor` leaves enough for a store that fills its quota. */
export function descriptorsFor(quotaBytes: number): number {
  return RESERVED_DESCRIPTORS + Math.ceil(quotaBytes / QUOTA_BYTES_PER_FILE / VALUE_FILE_SHARE_MAX);
}

/**
 * The memory limit of the process's own control group, version 1 or 2, or its soft limit or `ulimit -d` if that is lower. Each
 * call reads it again. Null if there is none below the machine's memory: libuv then reports 0 or the largest 64-bit number.
 */
export function memoryLimitBytes(): number | null {
  const bytes = process.constrainedMemory();
  return bytes > 0 && bytes < totalmem() ? bytes : null;
}

export function heapLimitBytes(): number {
  return getHeapStatistics().heap_size_limit;
}

/** Returns 0 on systems without /proc. */
export function fromProc(read: () => number): number {
  try {
    return read();
  } catch {
    return 0;
  }
}
