/** Evicts a file from the page cache. Node offers `posix_fadvise` only through WASI, which works without a WebAssembly module. */
import { setImmediate as turn } from "node:timers/promises";

/** Node's type declarations lack `WebAssembly`. */
declare const WebAssembly: {
  readonly Memory: new (pages: { initial: number; maximum: number }) => object;
};

type Advise = (descriptor: number, offset: bigint, length: bigint, advice: number) => number;

/** WASI's numbers for its standard input, and for POSIX_FADV_DONTNEED. */
const INPUT = 0;
const DONT_NEED = 4;
/** The kernel frees this much in about half a millisecond, during which the event loop is blocked. */
const STEP_BYTES = 4 * 1024 * 1024;

/**
 * Advises the kernel to evict the file's pages. This changes nothing in the file, and does nothing where WASI is not available.
 * `fd` must stay open until the call resolves.
 */
export async function dropFromCache(fd: number, size: number): Promise<void> {
  try {
    const { WASI } = process.getBuiltinModule("node:wasi");
    const wasi = new WASI({ version: "preview1", stdin: fd, stdout: fd, stderr: fd });
    wasi.initialize({ exports: { memory: new WebAssembly.Memory({ initial: 0, maximum: 0 }) } });
    const advise = wasi.wasiImport["fd_advise"] as Advise;
    for (let at = 0; at < size; at += STEP_BYTES) {
      advise(INPUT, BigInt(at), BigInt(STEP_BYTES), DONT_NEED);
      await turn();
    }
  } catch {
    // WASI is experimental. Without it, the kernel evicts the pages when it needs the memory.
  }
}
