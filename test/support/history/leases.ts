/** Clients that keep leases alive for a while, and check that their keys live as long as promised. */
import { Lease } from "../../../src/api/gen/methods.ts";
import { leaseGrantRequest, type LeaseKeepAliveResponse } from "../../../src/api/gen/lease.ts";
import type { Prng } from "../../../src/base/prng.ts";
import { check } from "./violation.ts";
import type { Client, Endpoint } from "./client.ts";
import type { Requests } from "./requests.ts";
import type { Change } from "./state.ts";

const TIMEOUT_MS = 2_000;

interface Held {
  readonly id: bigint;
  readonly key: string;
  /** How long it lives at least. */
  readonly ttlMs: number;
  /** When the last request began that was told that the lease lives. */
  promisedAtMs: number;
  /** When a watcher saw that the key was deleted. */
  deletedAtMs: number;
  wasRevoked: boolean;
}

export class LeaseHolders {
  readonly #client: Client;
  readonly #requests: Requests;
  readonly #random: Prng;
  readonly #choose: () => Endpoint;
  readonly #held = new Map<string, Held>();
  readonly #clockRateMax: number;
  #names = 0;
  expired = 0;

  /** The clocks of members may run `clockRateMax` times too fast. */
  constructor(
    client: Client,
    requests: Requests,
    random: Prng,
    choose: () => Endpoint,
    clockRateMax: number,
  ) {
    this.#clockRateMax = clockRateMax;
    this.#client = client;
    this.#requests = requests;
    this.#random = random;
    this.#choose = choose;
  }

  /** Called for each change that a watcher sees, at the latest when it sees it. */
  onChange({ key, row }: Change): void {
    const held = this.#held.get(key);
    if (held === undefined || row !== null) return;
    const now = this.#now();
    held.deletedAtMs = Math.min(held.deletedAtMs, now);
    if (held.wasRevoked) return;
    this.expired++;
    check(now >= held.promisedAtMs + held.ttlMs, "a lease lives as long as promised", () => {
      return `${key}: promised at ${held.promisedAtMs.toFixed(0)} for ${held.ttlMs}, gone at ${now.toFixed(0)}`;
    });
  }

  /** Holds one lease after the other until `isOver` returns true. */
  async run(isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      const held = await this.#begin();
      if (held !== null) await this.#keep(held, isOver);
      await this.#client.sleep(this.#random.between(10, 500));
    }
  }

  async #begin(): Promise<Held | null> {
    const ttl = this.#random.between(2, 5);
    const began = this.#now();
    const request = leaseGrantRequest({ ttl });
    const answer = await this.#client.call(this.#choose(), Lease.leaseGrant, request, TIMEOUT_MS);
    if (answer.kind === "error") return null;
    const held: Held = {
      id: answer.response.id,
      key: `leased/${++this.#names}`,
      ttlMs: (answer.response.ttl * 1000) / this.#clockRateMax,
      promisedAtMs: began,
      deletedAtMs: Infinity,
      wasRevoked: false,
    };
    this.#held.set(held.key, held);
    return (await this.#requests.put(this.#choose(), held.key, held.id)) === null ? null : held;
  }

  async #keep(held: Held, isOver: () => boolean): Promise<void> {
    const renewals = this.#random.between(0, 8);
    for (let count = 0; count < renewals && !isOver(); count++) {
      await this.#client.sleep((held.ttlMs / 3) * this.#random.next());
      const began = this.#now();
      const answer = await renewOnce(this.#client, this.#choose(), held.id);
      if (answer === null) continue;
      if (answer.ttl === 0) {
        // The answer may have been on its way for long, but the lease was gone when the request arrived at the earliest.
        check(
          this.#now() >= held.promisedAtMs + held.ttlMs,
          "a lease lives as long as promised",
          () => {
            return `${held.key}: promised at ${held.promisedAtMs.toFixed(0)}, gone at ${this.#now().toFixed(0)}`;
          },
        );
        break;
      }
      check(began < held.deletedAtMs, "a lease does not live again after its keys are gone", () => {
        return `${held.key}: gone at ${held.deletedAtMs.toFixed(0)}, renewed at ${began.toFixed(0)}`;
      });
      held.promisedAtMs = began;
    }
    if (!this.#random.chance(0.3)) return;
    held.wasRevoked = true;
    await this.#client.call(this.#choose(), Lease.leaseRevoke, { id: held.id }, TIMEOUT_MS);
  }

  #now(): number {
    return this.#client.now();
  }
}

/** Resolves with null if there is no answer in time. */
export function renewOnce(
  client: Client,
  to: Endpoint,
  id: bigint,
): Promise<LeaseKeepAliveResponse | null> {
  const { promise, resolve } = Promise.withResolvers<LeaseKeepAliveResponse | null>();
  const finish = (response: LeaseKeepAliveResponse | null): void => {
    call.cancel();
    resolve(response);
  };
  const call = client.stream(
    to,
    Lease.leaseKeepAlive,
    { id },
    { onMessage: finish, onEnd: () => finish(null) },
  );
  void client.sleep(TIMEOUT_MS).then(() => finish(null));
  return promise;
}
