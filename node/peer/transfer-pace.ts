/** Limits the speed of an outgoing snapshot, so that clients still get their share of the main thread and of the processors. */
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";

/**
 * This many rows take about a millisecond to read and send. Reads are kept that short, because a client's write needs several
 * turns of the event loop, and may wait for one read in each turn.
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
  #countedMs: number;

  /** `runQueueMs`: the total time that the main thread has waited for a processor. */
  constructor(runQueueMs: () => number) {
    this.#runQueueMs = runQueueMs;
    this.#countedMs = runQueueMs();
  }

  /** Call it after each chunk. It gives other work a turn, and sleeps if the machine is short of processors. */
  async pause(): Promise<void> {
    // Measure how long other work runs during one turn. The time spent waiting for a processor is subtracted from both readings.
    const beganMs = performance.now() - this.#runQueueMs();
    await nextTurn();
    const totalMs = this.#runQueueMs();
    const otherWorkMs = Math.floor(performance.now() - totalMs - beganMs);
    // On a busy member, turns of the event loop are long and few. The transfer then reads for about as long as the other work
    // took, and does not sleep. Otherwise new writes would outrun the transfer.
    this.rows = otherWorkMs > 1 ? Math.min(ROWS_MAX, ROWS_PER_MS * otherWorkMs) : ROWS_PER_MS;
    // How long the main thread has waited for a processor since the last pause that accounted for it.
    const waitedMs = totalMs - this.#countedMs;
    if (waitedMs < 1) return;
    if (otherWorkMs < 1) await sleep(Math.min(SLEEP_MS_MAX, SLEEP_PER_WAITED_MS * waitedMs));
    this.#countedMs = this.#runQueueMs();
  }
}
