/** Another client of the member, which should notice nothing of what a test does. */
import { once } from "node:events";
import { Worker } from "node:worker_threads";

export interface BystanderOrder {
  readonly endpoint: string;
  /** Only gets the key, for a member that accepts no puts. */
  readonly readsOnly: boolean;
}

export interface BystanderReport {
  readonly calls: number;
  /** The longest time that a call took, or has taken so far. */
  readonly longestMs: number;
  readonly errors: readonly string[];
}

export class Bystander {
  readonly #thread: Worker;

  constructor(order: BystanderOrder) {
    const script = new URL("./bystander-thread.ts", import.meta.url);
    this.#thread = new Worker(script, { workerData: order });
  }

  /** What happened since the last report. */
  async report(): Promise<BystanderReport> {
    const answer = once(this.#thread, "message");
    this.#thread.postMessage("report");
    const [report] = (await answer) as [BystanderReport];
    return report;
  }

  async stop(): Promise<void> {
    await this.#thread.terminate();
  }
}
