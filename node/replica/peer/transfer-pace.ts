/**
 * Limits the speed of an outgoing snapshot, so that clients still get their share of the main thread and of the processors. The
 * sender reads up to `rows` records of the store at a time, sends them in chunks, and calls `pause` after each chunk.
 */
import { setImmediate as nextIteration, setTimeout as sleep } from "node:timers/promises";

/**
 * This many rows take about a millisecond to read and send. Reads are kept that short, because a client's write needs several
 * iterations of the event loop, and may wait for one read in each iteration.
 */
const ROWS_PER_MS = 100;
const ROWS_MAX = 2_000;
/** How long to sleep for each millisecond that the main thread has waited for a processor. */
const SLEEP_PER_WAITED_MS = 2;
const SLEEP_MS_MAX = 30;

export class TransferPace {
  /** How many rows the next read may take. It is always positive, because an empty read ends the snapshot. */
  rows: number = ROWS_PER_MS;
  readonly #runQueueMs: () => number;
  /** The value of `#runQueueMs` that earlier pauses have already accounted for. */
  #accountedWaitMs: number;

  /** `runQueueMs`: the total time that the main thread has waited for a processor. */
  constructor(runQueueMs: () => number) {
    this.#runQueueMs = runQueueMs;
    this.#accountedWaitMs = runQueueMs();
  }

  /**
   * Gives other work one iteration of the event loop, and adapts the transfer to how long that work took, in whole milliseconds:
   * - 0: the member is idle. The next read is short. If the main thread has had to wait for a processor, the machine is short of
   *   them. The transfer then sleeps, and its next read takes about as long as it has waited. Otherwise a million small rows
   *   would take ten thousand sleeps.
   * - 1: the next read is short, and the transfer does not sleep.
   * - 2 or more: the member is busy, so iterations are long and few. The next read takes about as long as the other work did,
   *   such as 500 rows after 5 ms, and the transfer does not sleep. Otherwise new writes would outrun it.
   */
  async pause(): Promise<void> {
    // Waiting for a processor is not work, so the iteration is measured by a clock that leaves out those waits.
    const workClockBeforeMs = performance.now() - this.#runQueueMs();
    await nextIteration();
    const totalWaitedMs = this.#runQueueMs();
    const otherWorkMs = Math.floor(performance.now() - totalWaitedMs - workClockBeforeMs);
    this.rows = otherWorkMs > 1 ? Math.min(ROWS_MAX, ROWS_PER_MS * otherWorkMs) : ROWS_PER_MS;
    // Waits of less than a millisecond add up until a later pause.
    const newlyWaitedMs = totalWaitedMs - this.#accountedWaitMs;
    if (newlyWaitedMs < 1) return;
    if (otherWorkMs < 1) {
      this.rows = Math.min(ROWS_MAX, ROWS_PER_MS * Math.floor(newlyWaitedMs));
      await sleep(Math.min(SLEEP_MS_MAX, SLEEP_PER_WAITED_MS * newlyWaitedMs));
    }
    this.#accountedWaitMs = this.#runQueueMs();
  }
}
