/** Limits the responses that one iteration of the event loop delivers to watchers, to a few milliseconds of work. */
import type { Scheduler } from "../scheduler.ts";

export const ITERATION_BYTES: number = 4 * 1024 * 1024;
/** Apart from their bytes, a response and an event take about as long as sending this many bytes. */
const RESPONSE_BYTES = 2_048;
const EVENT_BYTES = 64;

export class DeliveryBudget {
  #spentBytes = 0;

  get isUsedUp(): boolean {
    return this.#spentBytes >= ITERATION_BYTES;
  }

  /** Counts one response. */
  spend(events: number, bytes: number): void {
    this.#spentBytes += RESPONSE_BYTES + events * EVENT_BYTES + bytes;
  }

  /** Waits for the next iteration, which has a full budget. */
  async renew(scheduler: Scheduler): Promise<void> {
    await scheduler.turn();
    this.#spentBytes = 0;
  }
}
