/** Has a cluster keep the log after a snapshot, until the standby that is built from the snapshot can read it. */
import { randomBytes } from "node:crypto";
import type { Client } from "../../client/client.ts";

const RENEW_MS = 10_000;
/** If this process ends without a word, the members keep the log for this long. */
const LEASE_MS = 60_000;

export class LogKeeper implements Disposable {
  readonly #client: Client;
  readonly #reader = `seed-${randomBytes(4).toString("hex")}`;
  #fromIndex: number | null = null;
  #timer: NodeJS.Timeout | undefined;
  #asking: Promise<void> = Promise.resolve();

  constructor(client: Client) {
    this.#client = client;
  }

  /** Call it with each piece of the snapshot. Only the first has a position in the log, and none from etcd does. */
  onPiece({ logIndex }: { readonly logIndex: number }): void {
    if (logIndex === 0) return;
    this.#fromIndex = logIndex + 1;
    this.#ask(LEASE_MS);
    this.#timer ??= setInterval(() => this.#ask(LEASE_MS), RENEW_MS).unref();
  }

  /** Leaves the standby `forMs` to start. */
  async handOver(forMs: number): Promise<void> {
    clearInterval(this.#timer);
    this.#ask(forMs);
    await this.#asking;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  /** One request follows the other, because the last one decides. */
  #ask(forMs: number): void {
    const [reader, fromIndex] = [this.#reader, this.#fromIndex];
    if (fromIndex === null) return;
    this.#asking = this.#asking.then(() => this.#client.log.keep({ reader, fromIndex, forMs }));
  }
}
