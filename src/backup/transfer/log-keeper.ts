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
  #renewal: Promise<unknown> | null = null;

  constructor(client: Client) {
    this.#client = client;
  }

  /** Call it with each piece of the snapshot. Only the first has a position in the log, and none from etcd does. */
  onPiece({ logIndex }: { readonly logIndex: number }): void {
    if (logIndex === 0) return;
    this.#fromIndex = logIndex + 1;
    this.#maybeRenew();
    this.#timer ??= setInterval(() => this.#maybeRenew(), RENEW_MS).unref();
  }

  /** Leaves the standby `forMs` to start. Resolves with whether any member has agreed. */
  async handOver(forMs: number): Promise<boolean> {
    clearInterval(this.#timer);
    // The last request that arrives decides.
    await this.#renewal;
    return await this.#ask(forMs);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }

  #maybeRenew(): void {
    this.#renewal ??= this.#ask(LEASE_MS).finally(() => (this.#renewal = null));
  }

  async #ask(forMs: number): Promise<boolean> {
    const [reader, fromIndex] = [this.#reader, this.#fromIndex];
    if (fromIndex === null) return false;
    return (await this.#client.log.keep({ reader, fromIndex, forMs })).length > 0;
  }
}
