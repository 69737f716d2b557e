/** Clients that use a cluster in all ways at once, and the checks of what they were told. */
import { API_ERRORS } from "../../../src/api/api-errors.ts";
import { hashKvrequest } from "../../../src/api/gen/maintenance.ts";
import { Maintenance } from "../../../src/api/gen/methods.ts";
import type { Prng } from "../../../src/base/prng.ts";
import { pick } from "../random.ts";
import type { Client, Endpoint } from "./client.ts";
import { History } from "./history.ts";
import { LeaseHolders } from "./leases.ts";
import { type Exchange, Requests } from "./requests.ts";
import { check } from "./violation.ts";
import { Watcher } from "./watcher.ts";

const HASH_TIMEOUT_MS = 10_000;
const HASH_TRIES = 50;
const HASH_PAUSE_MS = 100;
/** Past reads go back this many revisions at most. */
const PAST_MAX = 20;
const LEASE_HOLDERS = 2;
/** With the other keys, a transaction has no more operations than members allow. */
const MANY_KEYS_MAX = 60;
const MOVE_WATCHER_MS = 2_000;

export interface WorkloadOptions {
  readonly client: Client;
  readonly random: Prng;
  /** The members that clients know. */
  readonly endpoints: () => readonly Endpoint[];
  readonly clients: number;
  /** Mean pause of a client between its last answer and its next requests. */
  readonly thinkMs: number;
  /** The most requests that a client sends at once. Default 1. */
  readonly together?: number;
  readonly keys: number;
  /** The clocks of members may run so many times too fast. Default 1. */
  readonly clockRateMax?: number;
  /** Whether some clients hold leases, whose keys vanish without a request. Default true. */
  readonly leases?: boolean;
  /** Each value has at least one of these lengths. By default all are a few bytes long. */
  readonly valueBytes?: readonly number[];
  /** Called after each request for keys. */
  readonly record?: (exchange: Exchange) => void;
}

export class Workload {
  readonly history: History = new History();
  readonly requests: Requests;
  readonly leases: LeaseHolders;
  readonly watchers: readonly Watcher[];
  readonly #options: WorkloadOptions;
  readonly #keys: readonly string[];
  #isOver = false;

  constructor(options: WorkloadOptions) {
    const { client, random, endpoints } = options;
    this.#options = options;
    this.#keys = Array.from({ length: options.keys }, (_, at) => `key/${at}`);
    this.requests = new Requests(client, this.history, options.record);
    const { valueBytes } = options;
    if (valueBytes !== undefined) this.requests.valueBytes = () => pick(random, valueBytes);
    const choose = (): Endpoint => pick(random, endpoints());
    this.leases = new LeaseHolders(
      client,
      this.requests,
      random.fork("leases"),
      choose,
      options.clockRateMax ?? 1,
    );
    this.watchers = ["first watcher", "second watcher"].map(
      (name) =>
        new Watcher(name, client, this.history, choose, (change) => this.leases.onChange(change)),
    );
  }

  /** Begins. Resolves once all clients have ended after `stop`. */
  async run(): Promise<void> {
    for (const watcher of this.watchers) watcher.open();
    const isOver = (): boolean => this.#isOver;
    const all = [
      ...Array.from({ length: this.#options.clients }, (_, at) => this.#runClient(at)),
      ...Array.from({ length: this.#options.leases === false ? 0 : LEASE_HOLDERS }, () =>
        this.leases.run(isOver),
      ),
    ];
    void this.#moveWatchers(); // Nobody waits for its next move.
    await Promise.all(all);
  }

  stop(): void {
    this.#isOver = true;
  }

  /**
   * Compares what all members have at the newest revision, and waits until the watchers have seen it. Rejects with a violation if
   * the members differ. The caller limits the time.
   */
  async compareMembers(): Promise<void> {
    const { client, endpoints } = this.#options;
    const newest = await this.write("last");
    // A machine that is gone for good ends no stream. Real clients notice it by their keep-alive messages.
    const names = new Set(endpoints().map(({ name }) => name));
    for (const watcher of this.watchers) if (!names.has(watcher.member)) watcher.open();
    while (this.watchers.some(({ next }) => next <= newest)) await client.sleep(10);
    const answers = await Promise.all(
      endpoints().map(async (endpoint) => {
        return { name: endpoint.name, hash: await this.#hashOf(endpoint, newest) };
      }),
    );
    const hashes = answers.filter(({ hash }) => hash !== null);
    check(
      new Set(hashes.map(({ hash }) => hash)).size === 1,
      "all members have the same data",
      () => hashes.map(({ name, hash }) => `${name}: ${hash}`).join(", "),
    );
  }

  /** The hash of a member's data; null for a learner, which does not hash them. */
  async #hashOf(endpoint: Endpoint, revision: number): Promise<string | null> {
    const { client } = this.#options;
    for (let left = HASH_TRIES; ; left--) {
      const request = hashKvrequest({ revision });
      const answer = await client.call(endpoint, Maintenance.hashKv, request, HASH_TIMEOUT_MS);
      if (answer.kind !== "error") {
        const { hash, compactRevision } = answer.response;
        return `${hash} (compacted at ${compactRevision})`;
      }
      if (answer.text === API_ERRORS.notSupportedForLearner.text) return null;
      // A restart may have begun before the faults ended. Until it is over, the member does not answer, or is behind.
      if (left === 1) return answer.text;
      await client.sleep(HASH_PAUSE_MS);
    }
  }

  /** Puts a key at any member, as often as needed. Resolves with the revision. */
  async write(key: string): Promise<number> {
    const { client, endpoints, random } = this.#options;
    for (;;) {
      const revision = await this.requests.put(pick(random, endpoints()), key);
      if (revision !== null) return revision;
      await client.sleep(50);
    }
  }

  /** Waits until the member has what was written before, so that it serves and is up to date. */
  async untilServing(endpoint: Endpoint): Promise<void> {
    // A member that is behind forwards the reads of other keys.
    const key = "health";
    const revision = await this.write(key);
    while (((await this.requests.get(endpoint, key, true))?.mod ?? 0) < revision)
      await this.#options.client.sleep(100);
  }

  async #runClient(number: number): Promise<void> {
    const { client, endpoints, thinkMs, together = 1 } = this.#options;
    const random = this.#options.random.fork(`client ${number}`);
    while (!this.#isOver) {
      await client.sleep(-Math.log(1 - random.next()) * thinkMs);
      const to = pick(random, endpoints());
      const count = together === 1 ? 1 : random.between(1, together + 1);
      await Promise.all(Array.from({ length: count }, () => this.#request(to, random)));
    }
  }

  async #request(to: Endpoint, random: Prng): Promise<void> {
    const { requests } = this;
    const key = pick(random, this.#keys);
    const choice = random.next();
    if (choice < 0.35) await requests.put(to, key, 0n, random.chance(0.3));
    else if (choice < 0.55) await requests.get(to, key, false);
    else if (choice < 0.65) await requests.get(to, key, true);
    else if (choice < 0.72) await requests.list(to, "key/");
    else if (choice < 0.75) await requests.list(to, "key/", this.#pastRevision(random));
    else if (choice < 0.85) await requests.delete(to, key);
    else if (choice < 0.985) {
      const found = random.chance(0.3) ? null : await requests.get(to, key, true);
      await requests.replace(pick(random, this.#options.endpoints()), key, found?.mod ?? 0);
    } else if (choice < 0.992) await requests.putAll(to, this.#manyKeys(random));
    else if (choice < 0.995) await requests.sendMalformed(to, key);
    else if (this.seenRevision > 2)
      await requests.compact(to, random.between(1, this.seenRevision));
  }

  /** A compaction must stay below it: watchers must not be compacted away, because they know the history. */
  get seenRevision(): number {
    return Math.min(...this.watchers.map(({ next }) => next)) - 1;
  }

  #manyKeys(random: Prng): readonly string[] {
    const others = Array.from(
      { length: random.between(1, MANY_KEYS_MAX) },
      (_, at) => `many/${at}`,
    );
    return [...this.#keys, ...others];
  }

  #pastRevision(random: Prng): number {
    const { last } = this.history;
    return last < 3 ? 0 : random.between(Math.max(2, last - PAST_MAX), last);
  }

  /** Watchers change to other members now and then, without an error that forces them to. */
  async #moveWatchers(): Promise<void> {
    const random = this.#options.random.fork("watchers");
    for (;;) {
      await this.#options.client.sleep(-Math.log(1 - random.next()) * MOVE_WATCHER_MS);
      if (this.#isOver) return;
      pick(random, this.watchers).open();
    }
  }
}
