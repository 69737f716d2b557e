/**
 * Guesses whether the next read will find its bytes in the page cache, on systems that cannot tell. A cached read is cheapest on
 * the event loop, but an uncached one blocks the loop and belongs in the thread pool.
 *
 * Reads run on the event loop at first. A slow read adds its delay to a debt, and every read pays off what the thread pool would
 * have cost. If the debt grows too large, all reads use the pool for a while.
 *
 * A busy machine delays cached reads too, so a delay alone proves little. The system counts the blocks that this process reads
 * from disks. If that count has changed, a slow read has probably waited for the disk.
 */

/** A read is slow if it takes this much longer than copying its bytes would. */
const SLOW_MS = 0.06;
const COPIED_BYTES_PER_MS = 500_000;
/** A delay of this length adds to the debt even if the count of blocks is unchanged, because some file systems count none. */
const VERY_SLOW_MS = 1;
/** The processor time of a read in the pool. Each read on the event loop saves this time, which is subtracted from the debt. */
const POOL_COST_MS = 0.08;
/** Reads move to the pool once the debt reaches this limit. */
const DEBT_MS_MAX = 4;
/**
 * The most that one read adds to the debt. Other processes delay a read now and then, so it takes three very slow reads to reach
 * the limit.
 */
const READ_DEBT_MS_MAX = 2;
/** What a very slow read adds to the debt if the count of blocks is unchanged. It takes four such reads to reach the limit. */
const UNPROVEN_DEBT_MS = 1.1;
/** Reads stay in the pool this many times as long as they have waited, which keeps the blocked share of the event loop small. */
const POOL_FACTOR = 30;
const POOL_MS_MAX = 1_000;
/**
 * A read that takes this long is a stall. One stall moves reads to the pool, because it delays a Raft heartbeat. The pauses that
 * a container's CPU limit causes are shorter.
 */
const STALL_MS = 100;
const STALL_POOL_MS_MAX = 60_000;

export class CacheGuess {
  #debtMs = 0;
  /** The total delay of slow reads since the debt was last zero. */
  #waitedMs = 0;
  /** Until this time, reads go to the pool. 0 while reads are fast. */
  #poolUntilMs = 0;
  /** Blocks that the process had read from disks at the last slow read. */
  #blocksRead = 0;
  /** The reads in the pool, oldest first. */
  readonly #poolReads: Set<{ readonly beganMs: number }> = new Set();
  #lastPoolReadMs = 0;

  /** Runs a read in the pool and measures its duration, which shows whether the disk still stalls. */
  async measure(read: () => Promise<void>): Promise<void> {
    const poolRead = { beganMs: performance.now() };
    this.#poolReads.add(poolRead);
    try {
      await read();
    } finally {
      this.#poolReads.delete(poolRead);
      this.#lastPoolReadMs = performance.now() - poolRead.beganMs;
    }
  }

  /** Calls `read`, which blocks the event loop, unless it would probably wait for the disk. Returns whether `read` was called. */
  tryRead(bytes: number, read: () => void): boolean {
    const beganMs = performance.now();
    if (beganMs < this.#poolUntilMs) return false;
    // The time in the pool is over, but reads stay there while they stall, because they would stall on the event loop too.
    if (this.#poolUntilMs > 0 && this.#isPoolStalled(beganMs)) return false;
    this.#poolUntilMs = 0;
    read();
    const nowMs = performance.now();
    const delayMs = nowMs - beganMs - bytes / COPIED_BYTES_PER_MS;
    const poolMs = this.#poolMsAfter(delayMs);
    if (poolMs > 0) this.#poolUntilMs = nowMs + poolMs;
    return true;
  }

  /** Whether the last finished read in the pool was a stall, or the oldest running one already is. */
  #isPoolStalled(nowMs: number): boolean {
    const [oldest] = this.#poolReads;
    return Math.max(this.#lastPoolReadMs, nowMs - (oldest?.beganMs ?? nowMs)) >= STALL_MS;
  }

  /** Accounts for a read on the event loop with this delay. Returns for how long reads now go to the pool; 0 if they do not. */
  #poolMsAfter(delayMs: number): number {
    if (delayMs >= STALL_MS) return Math.min(POOL_FACTOR * delayMs, STALL_POOL_MS_MAX);
    const newDebtMs = this.#assessDelay(delayMs);
    if (this.#debtMs === 0) this.#waitedMs = 0;
    if (newDebtMs > 0) this.#waitedMs += delayMs;
    this.#debtMs = Math.max(0, this.#debtMs + newDebtMs - POOL_COST_MS);
    if (this.#debtMs < DEBT_MS_MAX) return 0;
    this.#debtMs = 0;
    return Math.min(POOL_FACTOR * this.#waitedMs, POOL_MS_MAX);
  }

  /**
   * Returns the debt for a delay, and updates `#blocksRead` if the read was slow. A busy machine delays cached reads as much as a
   * fast disk would, so a short delay counts only if the process has read blocks from a disk.
   */
  #assessDelay(delayMs: number): number {
    if (delayMs <= SLOW_MS) return 0;
    const previousBlocksRead = this.#blocksRead;
    this.#blocksRead = process.resourceUsage().fsRead;
    if (this.#blocksRead !== previousBlocksRead) return Math.min(delayMs, READ_DEBT_MS_MAX);
    return delayMs > VERY_SLOW_MS ? UNPROVEN_DEBT_MS : 0;
  }
}
