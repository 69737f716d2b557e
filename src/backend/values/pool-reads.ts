/**
 * Limits the reads that wait for the disk, both in the queue of the device and in libuv's thread pool. A miss is a read whose
 * bytes are not in the page cache. A request that lists many keys handles its misses in groups, called waves. The disk works on
 * all misses of a wave at the same time.
 */

/** Reads may use half of the thread pool. If they hang, the other half is left for logging, name lookups, and commits. */
const POOL_READS = 4;
/** Each miss puts a request into the queue of the device. If that queue were full, the next read would block the event loop. */
const MISSES_MAX = 16;
/** The most misses in one wave. */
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

  /** Runs `task` in a slot. After a wait for the slot, it calls `tryNow` first, and skips `task` if that returns true. */
  async run(task: () => Promise<void>, tryNow: () => boolean = () => false): Promise<void> {
    const mustWait = this.isFull;
    if (mustWait) await new Promise<void>((resolve) => this.#waiting.add(resolve));
    else this.#free--;
    try {
      if (!mustWait || !tryNow()) await task();
    } finally {
      // The slot goes directly to the task that has waited longest.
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

  /** Whether the limit of misses is reached. Even a read that may be cached then has to wait for its turn. */
  get isFull(): boolean {
    return this.#misses.isFull;
  }

  /** Runs a task that misses the page cache once. */
  runMiss(task: () => Promise<void>): Promise<void> {
    return this.#misses.run(task);
  }

  /**
   * Runs a task that misses the page cache up to `WAVE_MISSES` times. Only one wave runs at a time, so that a single get does not
   * have to wait behind lists.
   */
  runWave(task: () => Promise<void>): Promise<void> {
    return this.#misses.run(() => this.#waves.run(task));
  }

  /** Runs a read in the pool. After a wait for a thread, `tryNow` goes first: the bytes may be in the page cache by then. */
  runRead(read: () => Promise<void>, tryNow: () => boolean): Promise<void> {
    return this.#threads.run(read, tryNow);
  }
}
