/** Runs the reads that wait for the disk in libuv's thread pool, a few at a time. */

/** Half of a member's threads. Reads that hang leave the others to its log lines, its name lookups, and its commits. */
export const POOL_READS = 4;
/** Each miss puts a request into the queue of the device. If that were full, the next attempt would block the event loop. */
const MISSES_MAX = 16;

class Slots {
  /** Oldest first. Each is called when it gets a slot. */
  readonly #waiting: Set<() => void> = new Set();
  #free: number;

  constructor(count: number) {
    this.#free = count;
  }

  get isFull(): boolean {
    return this.#free === 0;
  }

  /** Runs `task` in a slot, unless it has had to wait for one and `tryNow` then succeeds. */
  async run(task: () => Promise<void>, tryNow: () => boolean): Promise<void> {
    const mustWait = this.isFull;
    if (mustWait) await new Promise<void>((resolve) => this.#waiting.add(resolve));
    else this.#free--;
    try {
      if (!mustWait || !tryNow()) await task();
    } finally {
      const [next] = this.#waiting;
      if (next === undefined) this.#free++;
      else this.#waiting.delete(next);
      next?.();
    }
  }
}

export class PoolReads {
  readonly #misses = new Slots(MISSES_MAX);
  readonly #threads = new Slots(POOL_READS);

  /** If so, even a read that may be cached has to wait for its turn. */
  get isFull(): boolean {
    return this.#misses.isFull;
  }

  /** If the read has had to wait, its bytes may have arrived in the page cache, so `tryNow` goes first. */
  run(read: () => Promise<void>, tryNow: () => boolean): Promise<void> {
    return this.#misses.run(() => this.#threads.run(read, tryNow), tryNow);
  }
}
