/**
 * Finds a request that starves behind others of its own method and connection. Such calls begin in their order of arrival. A
 * large request takes a few round trips longer to arrive, so each other caller can overtake it only a few times.
 */
import type { Client } from "./client.ts";
import type { Attempt } from "./excuses.ts";
import type { ClientPlan } from "./plan.ts";

export const OVERTAKEN_TIMES_MAX = 4;
/** With few callers, an overtaking takes so little time that many fit into the arrival of one large request. */
const SPARE_CALLERS = 20;

export interface Overtaken extends Attempt {
  readonly client: ClientPlan;
  /** At least so many calls began later, and were answered earlier. */
  readonly overtakers: number;
  /** The overtakers for each caller. */
  readonly times: number;
}

export class Order {
  readonly #client: Client;
  readonly #callers: number;
  #open = 0;
  #answered = 0;

  /** Each of the `callers` makes one call after another, all of one method. */
  constructor(client: Client, callers: number) {
    this.#client = client;
    this.#callers = callers + SPARE_CALLERS;
  }

  /** So many calls are enough to overtake another one too often. It is 0 if the order is not judged. */
  get starvingCalls(): number {
    return this.#sendsInOrder() ? (OVERTAKEN_TIMES_MAX + 1) * this.#callers : 0;
  }

  /** Returns the function to call when the call has ended. */
  begin(): (isAnswered: boolean) => void {
    const { ledger, plan } = this.#client;
    const beganMs = performance.now();
    const earlier = this.#answered + this.#open++;
    return (isAnswered) => {
      this.#open--;
      if (!isAnswered) return;
      const overtakers = this.#answered++ - earlier;
      if (overtakers <= 0 || !this.#sendsInOrder()) return;
      const attempt = { member: plan.member, beganMs, endedMs: performance.now() };
      const times = Math.ceil(overtakers / this.#callers);
      ledger.overtaken.push({ ...attempt, client: plan, overtakers, times });
    };
  }

  /** The JSON API has a connection for each call, and a slow or halting client delays its large requests itself. */
  #sendsInOrder(): boolean {
    const { windowBytes, conduct } = this.#client.plan;
    return windowBytes !== null && (conduct.kind === "steady" || conduct.kind === "cancels");
  }
}
