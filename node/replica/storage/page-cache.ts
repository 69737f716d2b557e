/** Evicts a file from the page cache. */
import { setImmediate as nextIteration } from "node:timers/promises";
import { advise } from "../../../src/process/read-cached.ts";

/** The kernel frees this much in about half a millisecond, during which the event loop is blocked. */
const STEP_BYTES = 4 * 1024 * 1024;

/** Advises the kernel to evict the file's pages. The file does not change. `fd` must stay open until the call resolves. */
export async function dropFromCache(fd: number, size: number): Promise<void> {
  for (let at = 0; at < size; at += STEP_BYTES) {
    advise(fd, "dontNeed", at, STEP_BYTES);
    await nextIteration();
  }
}
