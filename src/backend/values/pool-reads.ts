/**
 * Limits how many reads of value files wait for the disk at once, for `reader.ts`. A miss is a read whose bytes are not in the
 * page cache. A request that lists many keys handles its misses in groups, called waves. The disk works on all misses of a wave
 * at the same time.
 *
 * There are three limits:
 * - `MISSES_MAX` tasks may wait for the disk. A task is either a single miss or a whole wave.
 * - Only one of those tasks at a time runs a wave.
 * - Within those tasks, `POOL_READS` reads may occupy a thread of libuv's pool.
 */

/** Reads may use half of the thread pool. If they hang, the other half is left for logging, name lookups, and commits. */
const POOL_READS = 4;
/** Each miss puts a request into the queue of the device. If that queue were full, the next read would block the event loop. */
const MISSES_MAX = 16;
/** The most misses in one wave. */
export const WAVE_MISSES = 12;

/** A semaphore that serves waiting tasks in the order of their arrival. */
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

  /**
   * Runs `task` in a slot. A task that had to wait may no longer be needed, so `tryShortcut` is then called first. If it returns
   * true, it has done the work, and `task` is skipped.
   */
  async run(task: () => Promise<void>, tryShortcut: () => boolean = () => false): Promise<void> {
    const mustWait = this.isFull;
    if (mustWait) await new Promise<void>((resolve) => this.#waiting.add(resolve));
    else this.#free--;
    try {
      const isDone = mustWait && tryShortcut();
      if (!isDone) await task();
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

  /**
   * Whether `MISSES_MAX` is reached. A new read then does not even try the page cache, because a failed try makes Linux fetch the
   * bytes, which adds a request to the queue of the device.
   */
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

  /**
   * Runs a read in the thread pool. If it had to wait for a thread, the bytes may be in the page cache by then. So `tryCached` is
   * called first, and `read` is skipped if that returns true.
   */
  runRead(read: () => Promise<void>, tryCached: () => boolean): Promise<void> {
    return this.#threads.run(read, tryCached);
  }
}
