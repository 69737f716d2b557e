/**
 * Reads from the page cache without waiting for the disk, and tells Linux what to keep there. Node has no functions for that, so
 * this file calls the C library. The log and the value files can then be read on the main thread whenever that does not block.
 */
import { constants as fileFlags, readFileSync } from "node:fs";
import { constants } from "node:os";
import { type Libc, openLibc } from "./libc.ts";

/** "unknown" if the system cannot tell what is cached: without Linux, and on file systems such as overlayfs. */
export type CachedRead = "read" | "missed" | "unknown";

const RWF_NOWAIT = 8;
const F_SETFL = 4;
const POSIX_FADV = { random: 1, sequential: 2, dontNeed: 4 } as const;
const PROT_READ = 1;
const MAP_SHARED = 1;
/** A seccomp filter that does not know the call answers EPERM. */
const UNSUPPORTED_ERRNOS = [
  constants.errno.EOPNOTSUPP,
  constants.errno.ENOSYS,
  constants.errno.EPERM,
];
/** A `struct iovec` of a 64-bit system: address and length. */
const ioVector = new BigUint64Array(new ArrayBuffer(16));

const FUNCTIONS = {
  preadv2: { arguments: ["i32", "pointer", "i32", "i64", "i32"], return: "i64" },
  fcntl: { arguments: ["i32", "i32", "i32"], return: "i32" },
  posix_fadvise: { arguments: ["i32", "i64", "i64", "i32"], return: "i32" },
  mmap: { arguments: ["i64", "u64", "i32", "i32", "i32", "i64"], return: "i64" },
  mincore: { arguments: ["i64", "u64", "pointer"], return: "i32" },
  munmap: { arguments: ["i64", "u64"], return: "i32" },
  getpagesize: { arguments: [], return: "i32" },
} as const;

/** Undefined until `loadLibrary` has run, and null if the functions are not available. */
let library: Libc<typeof FUNCTIONS> | null | undefined;
/** Passing an address costs less than passing the array. */
let ioVectorAddress = 0n;
let isFiltered: boolean | undefined;

/**
 * Fills `into` with the file's bytes from `position` on, if all of them are cached. After a miss, the content of `into` is
 * undefined, and Linux fetches the missing pages in the background. An error and the end of the file count as misses, so the
 * ordinary read that follows reports them.
 */
export function readCached(fd: number, into: Uint8Array, position: number): CachedRead {
  loadLibrary();
  if (!library) return "unknown";
  ioVector[0] = library.addressOf(into);
  ioVector[1] = BigInt(into.length);
  const count = Number(
    library.functions.preadv2(fd, ioVectorAddress, 1, BigInt(position), RWF_NOWAIT),
  );
  if (count === into.length) return "read";
  return count < 0 && UNSUPPORTED_ERRNOS.includes(library.errno[0] as number)
    ? "unknown"
    : "missed";
}

/**
 * Prepares a file for `readCached`. Call this after opening the file, without O_APPEND or O_DIRECT.
 *
 * It turns off updates of the access time, for which even a cached read would wait for the file system's journal. Only the file's
 * owner may do that. It also turns off reading ahead, since Linux mistakes a read that follows a few cached pages for a
 * sequential one.
 */
export function prepareCachedReads(fd: number): void {
  loadLibrary();
  library?.functions.fcntl(fd, F_SETFL, fileFlags.O_NOATIME);
  advise(fd, "random");
}

/** Tells Linux how a part of the file will be used. That changes nothing in the file. A `length` of 0 reaches to its end. */
export function advise(fd: number, advice: keyof typeof POSIX_FADV, from = 0, length = 0): void {
  loadLibrary();
  library?.functions.posix_fadvise(fd, BigInt(from), BigInt(length), POSIX_FADV[advice]);
}

/** The parts [from, end) of the first `size` bytes that are not in the page cache, in order. None if the system cannot tell. */
export function uncachedParts(fd: number, size: number): { from: number; end: number }[] {
  loadLibrary();
  if (!library || (isFiltered ??= isFilteredService())) return [];
  const { mmap, mincore, munmap, getpagesize } = library.functions;
  const pageBytes = getpagesize();
  const address = mmap(0n, BigInt(size), PROT_READ, MAP_SHARED, fd, 0n);
  if (address === -1n) return [];
  const pages = new Uint8Array(Math.ceil(size / pageBytes));
  const isKnown = mincore(address, BigInt(size), pages) === 0;
  munmap(address, BigInt(size));
  const parts: { from: number; end: number }[] = [];
  for (let page = 0; isKnown && page < pages.length; page++) {
    // `mincore` sets the lowest bit for each page that is cached.
    if (((pages[page] as number) & 1) === 1) continue;
    const last = parts.at(-1);
    const from = page * pageBytes;
    if (last?.end === from) last.end += pageBytes;
    else parts.push({ from, end: from + pageBytes });
  }
  return parts;
}

/**
 * Whether systemd runs this process with a seccomp filter. systemd's usual list of system calls, `@system-service`, lacks
 * `mincore`. Unlike a container's filter, systemd's filter kills a process that makes an unlisted call.
 */
function isFilteredService(): boolean {
  if (process.env["INVOCATION_ID"] === undefined) return false;
  try {
    return !/^Seccomp:\s+0$/m.test(readFileSync("/proc/self/status", "latin1"));
  } catch {
    return true;
  }
}

function loadLibrary(): void {
  if (library !== undefined) return;
  library = null;
  if (process.platform !== "linux" || !process.arch.endsWith("64")) return;
  try {
    library = openLibc(FUNCTIONS);
    ioVectorAddress = library.addressOf(ioVector);
  } catch {
    // Not every C library has preadv2.
  }
}
