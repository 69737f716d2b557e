/** Limits the speed of an outgoing snapshot, so that clients still get their share of the main thread and of the processors. */
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";

/** The rows that take about a millisecond to read and send. A write needs several turns, and may wait for a read in each. */
const ROWS_PER_MS = 100;
const ROWS_MAX = 2_000;
/** The sleep for each millisecond that the main thread has waited for a processor. */
const SLEEP_PER_WAITED_MS = 2;
const SLEEP_MS_MAX = 30;

export class TransferPace {
  /** How many rows the next read may take. It is always positive, because an empty read ends the snapshot. */
  rows: number = ROWS_PER_MS;
  readonly #runQueueMs: () => number;
  /** The waiting that earlier pauses have accounted for. */
  #countedMs: number;

  /** `runQueueMs`: the total time that the main thread has waited for a processor. */
  constructor(runQueueMs: () => number) {
    this.#runQueueMs = runQueueMs;
    this.#countedMs = runQueueMs();
  }

  /** Call it after each chunk. It gives other work a turn, and sleeps if the machine is short of processors. */
  async pause(): Promise<void> {
    const beganMs = performance.now() - this.#runQueueMs();
    await nextTurn();
    const totalMs = this.#runQueueMs();
    const otherWorkMs = Math.floor(performance.now() - totalMs - beganMs);
    // A busy member has few turns. There the transfer takes its share and does not sleep, or the writes would outrun it.
    this.rows = otherWorkMs > 1 ? Math.min(ROWS_MAX, ROWS_PER_MS * otherWorkMs) : ROWS_PER_MS;
    const waitedMs = totalMs - this.#countedMs;
    if (waitedMs < 1) return;
    if (otherWorkMs < 1) await sleep(Math.min(SLEEP_MS_MAX, SLEEP_PER_WAITED_MS * waitedMs));
    this.#countedMs = this.#runQueueMs();
  }
}
