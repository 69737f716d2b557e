/** The two streams that a client keeps open for its whole life: one for the renewals of a lease, and one for watchers. */
import { setTimeout as sleep } from "node:timers/promises";
import { leaseGrantRequest } from "../../../src/api/gen/lease.ts";
import { Lease, Watch } from "../../../src/api/gen/methods.ts";
import { watchCreateRequest, type WatchRequest } from "../../../src/api/gen/watch.ts";
import type { Client } from "./client.ts";
import { LEASE_SECONDS, repeat, type Stage } from "./jobs.ts";
import type { Exchange } from "./line.ts";

/** The least that a renewal takes on its stream. */
const RENEWAL_BYTES = 12;
const KEY_BYTES = 1_000;

/** A stream with one response for each request. */
class Dialog {
  readonly #client: Client;
  readonly #name: string;
  readonly #stream: Exchange;
  readonly #onAnswers: (() => void)[] = [];
  #isEnded = false;

  constructor(client: Client, name: string, open: (onAnswer: () => void) => Exchange) {
    this.#client = client;
    this.#name = name;
    this.#stream = open(() => this.#onAnswers.shift()?.());
    void this.#stream.ended.then(() => {
      this.#isEnded = true;
      for (const onAnswer of this.#onAnswers.splice(0)) onAnswer();
    });
  }

  async ask(request: object): Promise<void> {
    if (this.#isEnded) return;
    this.#stream.send(request, false);
    const answered = new Promise<void>((resolve) => this.#onAnswers.push(resolve));
    await this.#client.wait(answered, () => `${this.#name}: ${this.#stream.describe()}`);
  }
}

export class Session {
  readonly #client: Client;
  readonly #renewals: Dialog;
  readonly #watches: Dialog;
  #lease = 0n;
  #watchId = 0n;

  constructor(client: Client) {
    this.#client = client;
    this.#renewals = new Dialog(client, "an open stream of renewals", (onAnswer) =>
      client.open(Lease.leaseKeepAlive, ({ ttl }) => {
        if (ttl <= 0) client.ledger.report("content", client.plan, "a renewal finds no lease");
        onAnswer();
      }),
    );
    this.#watches = new Dialog(client, "an open watch stream", (onAnswer) =>
      client.open(Watch.watch, onAnswer),
    );
  }

  /** Sends as much on each stream as a long life would. */
  async age(sentBytes: number): Promise<void> {
    const request = leaseGrantRequest({ ttl: LEASE_SECONDS });
    this.#lease = (await this.#client.insist(Lease.leaseGrant, request))?.id ?? 0n;
    await Promise.all([
      ...Array.from({ length: sentBytes / RENEWAL_BYTES }, () => this.#renew()),
      ...Array.from({ length: sentBytes / KEY_BYTES }, () => this.#watch()),
      this.use(),
    ]);
  }

  keepBusy(stage: Stage): Promise<void> {
    return repeat(this.#client, stage, 1, async () => {
      await this.use();
      await sleep(this.#client.random.between(20, 500));
    });
  }

  /** Resolves when both streams have answered, or have ended. */
  async use(): Promise<void> {
    await Promise.all([this.#renew(), this.#watch()]);
  }

  #renew(): Promise<void> {
    return this.#renewals.ask({ id: this.#lease });
  }

  async #watch(): Promise<void> {
    const watchId = ++this.#watchId;
    const value = watchCreateRequest({ key: Buffer.alloc(KEY_BYTES, "q"), watchId });
    const ask = (request: WatchRequest): Promise<void> => this.#watches.ask(request);
    await ask({ requestUnion: { kind: "createRequest", value } });
    await ask({ requestUnion: { kind: "cancelRequest", value: { watchId } } });
  }
}
