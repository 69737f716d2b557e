/**
 * Manages the page cache while a file is read once from front to back. Linux reads ahead during the scan, and the scan then
 * evicts the pages that it has brought into the cache. Otherwise, a backup would push out the values that clients read.
 */
import { advise, uncachedParts } from "../../process/read-cached.ts";

/**
 * Pages are dropped in steps of this size, each in under a millisecond. Linux caches a file in aligned blocks of up to this size,
 * and drops only whole blocks.
 */
const STEP_BYTES = 2 * 1024 * 1024;

export class FileScan implements Disposable {
  readonly #handle: { readonly fd: number };
  /** The parts of the file that were not cached when the scan began, and are not dropped yet, in reverse order. */
  readonly #partsToDrop: { from: number; end: number }[];

  constructor(handle: { readonly fd: number }, size: number) {
    this.#handle = handle;
    this.#partsToDrop = uncachedParts(handle.fd, size).toReversed();
    advise(handle.fd, "sequential");
  }

  /** Notes that the scan has reached `offset`, so the bytes before it are not needed any more. */
  reach(offset: number): void {
    this.#dropBefore(offset - (offset % STEP_BYTES));
  }

  [Symbol.dispose](): void {
    // Turn reading ahead off again, as `prepareCachedReads` does for the reads of single values.
    advise(this.#handle.fd, "random");
    this.#dropBefore(Number.POSITIVE_INFINITY);
  }

  #dropBefore(offset: number): void {
    const parts = this.#partsToDrop;
    for (let part = parts.at(-1); part !== undefined && part.from < offset; part = parts.at(-1)) {
      const end = Math.min(part.end, offset);
      advise(this.#handle.fd, "dontNeed", part.from, end - part.from);
      part.from = end;
      if (end === part.end) parts.pop();
    }
  }
}
