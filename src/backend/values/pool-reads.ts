/** Limits the reads that wait for the disk: in the queue of the device, and in libuv's thread pool. */

/** Half of a member's threads. Reads that hang leave the others to its log lines, its name lookups, and its commits. */
const POOL_READS = 4;
/** Each miss puts a request into the queue of the device. If that were full, the next attempt would block the event loop. */
const MISSES_MAX = 16;
export const WAVE_MISSES = 12;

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
  async run(task: () => Promise<void>, tryNow: () => boolean = () => false): Promise<void> {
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
  readonly #waves = new Slots(1);
  readonly #threads = new Slots(POOL_READS);

  /** If so, even a read that may be cached has to wait for its turn. */
  get isFull(): boolean {
    return this.#misses.isFull;
  }

  /** Runs a task that misses the page cache once. */
  runMiss(task: () => Promise<void>): Promise<void> {
    return this.#misses.run(task);
  }

  /** Runs a task that misses it up to `WAVE_MISSES` times. These take turns with each other, so a get waits for no list. */
  runWave(task: () => Promise<void>): Promise<void> {
    return this.#misses.run(() => this.#waves.run(task));
  }

  /** If the read has had to wait for a thread, its bytes may have arrived in the page cache, so `tryNow` goes first. */
  runRead(read: () => Promise<void>, tryNow: () => boolean): Promise<void> {
    return this.#threads.run(read, tryNow);
  }
}
