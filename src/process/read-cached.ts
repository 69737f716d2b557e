/** Reads from the page cache without waiting for the disk: `preadv2` with `RWF_NOWAIT`, for which Node has no function. */
import { constants as flags } from "node:fs";
import { constants } from "node:os";
import { type CFunction, type Koffi, loadKoffi } from "../base/koffi.ts";

/** "unknown" if the system cannot tell what is cached: without Linux or koffi, and on file systems such as overlayfs. */
export type CachedRead = "read" | "missed" | "unknown";

const RWF_NOWAIT = 8;
const F_SETFL = 4;
/** A seccomp filter that does not know the call answers EPERM. */
const UNSUPPORTED = [constants.errno.EOPNOTSUPP, constants.errno.ENOSYS, constants.errno.EPERM];
/** A `struct iovec` of a 64-bit system: address and length. */
const vector = new BigUint64Array(new ArrayBuffer(16));

interface Library {
  readonly koffi: Koffi;
  readonly preadv2: CFunction;
  readonly fcntl: CFunction;
}

let library: Library | null | undefined;

/**
 * Fills `into` from `position` on if all of that is cached. Otherwise its content is undefined, and Linux fetches the rest.
 * An error and the end of the file count as misses, so the ordinary read that follows reports them.
 */
export function readCached(fd: number, into: Uint8Array, position: number): CachedRead {
  load();
  if (!library) return "unknown";
  vector[0] = library.koffi.address(into);
  vector[1] = BigInt(into.length);
  const count = library.preadv2(fd, vector, 1, position, RWF_NOWAIT);
  if (count === into.length) return "read";
  return count < 0 && UNSUPPORTED.includes(library.koffi.errno()) ? "unknown" : "missed";
}

/**
 * Call it after opening a file, without O_APPEND or O_DIRECT. Even a cached read would otherwise wait for the file system's
 * journal, to update the time of the last access. Only the owner of a file may turn that off.
 */
export function prepareCachedReads(fd: number): void {
  load();
  library?.fcntl(fd, F_SETFL, flags.O_NOATIME);
}

function load(): void {
  if (library !== undefined) return;
  library = null;
  if (process.platform !== "linux" || !process.arch.endsWith("64")) return;
  try {
    const koffi = loadKoffi();
    const libc = koffi.load(null);
    const preadv2 = libc.func("long preadv2(int, const void *, int, int64_t, int)");
    library = { koffi, preadv2, fcntl: libc.func("int fcntl(int, int, int)") };
  } catch {
    // koffi is optional, and not every C library has preadv2.
  }
}
