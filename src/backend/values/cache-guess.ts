/**
 * Guesses whether the next read will find its bytes in the page cache, on systems that cannot tell. If recent reads have waited
 * longer for the disk on average than the thread pool would take, all reads use the pool for a while.
 */

/** A read counts as slow beyond this time, plus that of copying its bytes. */
const SLOW_MS = 0.06;
const COPIED_BYTES_PER_MS = 500_000;
/** Some file systems do not count their input, so a read that takes this much longer is slow in any case. */
const VERY_SLOW_MS = 1;
/** The processor time of a read in the pool. Each read on the event loop saves this, and may wait as long for it. */
const POOL_COST_MS = 0.08;
/** Reads go to the pool once they have waited this much longer. */
const DEBT_MS_MAX = 4;
/** Other processes delay a read now and then, so it takes three very slow ones, or four if no blocks were counted. */
const READ_DEBT_MS_MAX = 2;
const UNPROVEN_DEBT_MS = 1.1;
/** They stay there this many times as long as they have waited, which keeps the blocked share of the event loop small. */
const POOL_FACTOR = 30;
const POOL_MS_MAX = 1_000;
/** A read that takes this long delays a heartbeat, so one is enough. A CPU limit stops a process for less. */
const STALL_MS = 100;
const STALL_POOL_MS_MAX = 60_000;

export class CacheGuess {
  #debtMs = 0;
  /** For how long reads have waited since there was no debt. */
  #waitedMs = 0;
  /** 0 while reads are fast. */
  #slowUntilMs = 0;
  /** Blocks that the process had read from disks at the last slow read. */
  #blocksRead = 0;
  /** The reads in the pool, oldest first. */
  readonly #running: Set<{ readonly beganMs: number }> = new Set();
  #lastPoolReadMs = 0;

  /** Makes a read in the pool, which shows whether the disk still stalls. */
  async measure(read: () => Promise<void>): Promise<void> {
    const running = { beganMs: performance.now() };
    this.#running.add(running);
    try {
      await read();
    } finally {
      this.#running.delete(running);
      this.#lastPoolReadMs = performance.now() - running.beganMs;
    }
  }

  /** Calls `read`, which blocks the event loop, unless it would probably wait for the disk. Returns whether it has. */
  tryRead(bytes: number, read: () => void): boolean {
    const beganMs = performance.now();
    if (beganMs < this.#slowUntilMs) return false;
    // A read that hangs in the pool would hang here too.
    if (this.#slowUntilMs > 0 && this.#isPoolStalled(beganMs)) return false;
    this.#slowUntilMs = 0;
    read();
    const nowMs = performance.now();
    const poolMs = this.#poolMsAfter(nowMs - beganMs - bytes / COPIED_BYTES_PER_MS);
    if (poolMs > 0) this.#slowUntilMs = nowMs + poolMs;
    return true;
  }

  #isPoolStalled(nowMs: number): boolean {
    const [oldest] = this.#running;
    return Math.max(this.#lastPoolReadMs, nowMs - (oldest?.beganMs ?? nowMs)) >= STALL_MS;
  }

  /** For how long reads go to the pool after one on the event loop with this delay. */
  #poolMsAfter(delayMs: number): number {
    if (delayMs >= STALL_MS) return Math.min(POOL_FACTOR * delayMs, STALL_POOL_MS_MAX);
    const debtMs = this.#debtOf(delayMs);
    this.#waitedMs = (this.#debtMs > 0 ? this.#waitedMs : 0) + (debtMs > 0 ? delayMs : 0);
    this.#debtMs = Math.max(0, this.#debtMs + debtMs - POOL_COST_MS);
    if (this.#debtMs < DEBT_MS_MAX) return 0;
    this.#debtMs = 0;
    return Math.min(POOL_FACTOR * this.#waitedMs, POOL_MS_MAX);
  }

  /** A busy machine delays reads from the page cache as much as a fast disk would, but then the process reads no blocks. */
  #debtOf(delayMs: number): number {
    if (delayMs <= SLOW_MS) return 0;
    const before = this.#blocksRead;
    this.#blocksRead = process.resourceUsage().fsRead;
    if (this.#blocksRead !== before) return Math.min(delayMs, READ_DEBT_MS_MAX);
    return delayMs > VERY_SLOW_MS ? UNPROVEN_DEBT_MS : 0;
  }
}
