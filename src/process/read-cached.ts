/** Reads from the page cache without waiting for the disk: `preadv2` with `RWF_NOWAIT`, for which Node has no function. */
import { constants } from "node:os";
import { type CFunction, type Koffi, loadKoffi } from "../base/koffi.ts";

/** "unknown" if the system cannot tell what is cached: without Linux or koffi, and on file systems such as tmpfs and overlayfs. */
export type CachedRead = "read" | "missed" | "unknown";

const RWF_NOWAIT = 8;
/** A seccomp filter that does not know the call answers EPERM. */
const UNSUPPORTED = [constants.errno.EOPNOTSUPP, constants.errno.ENOSYS, constants.errno.EPERM];
/** A `struct iovec` of a 64-bit system: address and length. */
const vector = new BigUint64Array(new ArrayBuffer(16));

interface Library {
  readonly koffi: Koffi;
  readonly preadv2: CFunction;
}

let library: Library | null | undefined;

/**
 * Fills `into` from `position` on if all of that is cached. Otherwise its content is undefined, and Linux begins to fetch the rest.
 * An error and the end of the file count as misses, so the ordinary read that follows reports them.
 */
export function readCached(fd: number, into: Uint8Array, position: number): CachedRead {
  loadCachedReads();
  if (!library) return "unknown";
  vector[0] = library.koffi.address(into);
  vector[1] = BigInt(into.length);
  const count = library.preadv2(fd, vector, 1, position, RWF_NOWAIT);
  if (count === into.length) return "read";
  return count < 0 && UNSUPPORTED.includes(library.koffi.errno()) ? "unknown" : "missed";
}

/** Loading the library reads files itself, so a server does that before it serves. */
export function loadCachedReads(): void {
  if (library !== undefined) return;
  library = null;
  if (process.platform !== "linux" || !process.arch.endsWith("64")) return;
  try {
    const koffi = loadKoffi();
    const preadv2 = koffi.load(null).func("long preadv2(int, const void *, int, int64_t, int)");
    library = { koffi, preadv2 };
  } catch {
    // koffi is optional, and musl has had this function only since 1.2.5.
  }
}
