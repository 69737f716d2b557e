/** Runs the reads that wait for the disk in libuv's thread pool, a few at a time, and measures them. */

/** Half of a member's threads. Reads that hang leave the others to its log lines, its name lookups, and its commits. */
export const POOL_READS = 4;

export class PoolReads {
  /** Oldest first. */
  readonly #running: Set<{ readonly beganMs: number }> = new Set();
  /** Oldest first. Each is called when it may have a thread. */
  readonly #waiting: Set<() => void> = new Set();
  #free = POOL_READS;
  #lastMs = 0;

  get isIdle(): boolean {
    return this.#free === POOL_READS;
  }

  /** The duration of the last read, or of one in progress if that is longer. The wait behind other reads is load, and left out. */
  get delayMs(): number {
    const [oldest] = this.#running;
    return Math.max(this.#lastMs, oldest === undefined ? 0 : performance.now() - oldest.beganMs);
  }

  /** If the read has had to wait, its bytes may have arrived in the page cache, so `tryNow` goes first. */
  async run(read: () => Promise<void>, tryNow: () => boolean = () => false): Promise<void> {
    const mustWait = this.#free === 0;
    if (mustWait) await new Promise<void>((resolve) => this.#waiting.add(resolve));
    else this.#free--;
    try {
      if (!mustWait || !tryNow()) await this.#measure(read);
    } finally {
      const [next] = this.#waiting;
      if (next === undefined) this.#free++;
      else this.#waiting.delete(next);
      next?.();
    }
  }

  async #measure(read: () => Promise<void>): Promise<void> {
    const running = { beganMs: performance.now() };
    this.#running.add(running);
    try {
      await read();
    } finally {
      this.#running.delete(running);
      this.#lastMs = performance.now() - running.beganMs;
    }
  }
}
