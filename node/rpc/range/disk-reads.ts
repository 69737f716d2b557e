/**
 * Limits how many bytes are read from disk at a time for short ranges, such as the get of one key. The size of a reply is not
 * known in advance, so each read counts as `expectedBytes`. Clients that have to wait take turns.
 */
import { type Caller, FairQueue, type Share } from "../../../src/base/fair-queue.ts";

/** The initial and the highest value of `expectedBytes`. It starts high, because the first replies may be large. */
const EXPECTED_BYTES_START = 1024 * 1024;
const EXPECTED_BYTES_MAX = 8 * 1024 * 1024;
/** After a large reply, `expectedBytes` shrinks by this factor with each smaller one. */
const EXPECTED_DECAY = 0.9;
/** Data that is read from disk together arrives together, and blocks the event loop while it is copied. */
const READING_BYTES_MAX = 8 * 1024 * 1024;

export class DiskReads {
  /** The probable size of the next reply that is read from disk: that of the largest recent one. */
  expectedBytes: number = EXPECTED_BYTES_START;
  #readingBytes = 0;
  /** The number of reads in progress, by the address of their connection. */
  readonly #readCounts: Map<string, number> = new Map();
  readonly #waiting = new FairQueue<() => void>();

  /**
   * Whether a short range may be read from disk now. If not, use `onMayRead`. Each connection may always have one read in
   * progress, so that it does not wait for those with many reads.
   */
  mayRead({ remoteAddress }: Caller): boolean {
    return this.#readingBytes < READING_BYTES_MAX || !this.#readCounts.has(remoteAddress);
  }

  /** Calls back once, when enough reads have ended and it is the turn of `caller`. */
  onMayRead(caller: Caller, callback: () => void): void {
    this.#waiting.push(caller, callback);
  }

  heaviest(): Share | null {
    return this.#waiting.heaviest();
  }

  /** Counts a read until the returned function is called. */
  beginRead({ remoteAddress }: Caller): () => void {
    const bytes = this.expectedBytes;
    this.#readingBytes += bytes;
    this.#readCounts.set(remoteAddress, (this.#readCounts.get(remoteAddress) ?? 0) + 1);
    return () => {
      this.#readingBytes -= bytes;
      const left = (this.#readCounts.get(remoteAddress) ?? 1) - 1;
      if (left > 0) this.#readCounts.set(remoteAddress, left);
      else this.#readCounts.delete(remoteAddress);
      while (this.#readingBytes < READING_BYTES_MAX && this.#waiting.size > 0)
        this.#waiting.shift()?.();
    };
  }

  /** Updates `expectedBytes` after a reply of this size was read from disk. */
  onRead(bytes: number): void {
    const expected = Math.max(bytes, this.expectedBytes * EXPECTED_DECAY);
    this.expectedBytes = Math.min(expected, EXPECTED_BYTES_MAX);
  }
}
