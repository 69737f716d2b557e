/** What busy clients ask of one member: large lists, reads of their own writes, and snapshots, beside frequent compactions. */
import { LIST_FORMS, readList } from "../../../support/history/lists.ts";
import { check } from "../../../support/history/violation.ts";
import { WINDOW_BYTES } from "../machines/calls.ts";
import { exponential, pick } from "../../../support/random.ts";
import { type BusyWatches, PREFIXES } from "./busy-watches.ts";
import type { ScenarioParts } from "./hung-transfers.ts";
import type { Member } from "./member.ts";
import { readSnapshot } from "./snapshots.ts";

/** Enough for a range stream of several messages. */
const LARGE_KEYS = 14;
const LARGE_BYTES = [WINDOW_BYTES / 4, WINDOW_BYTES / 2, 1.5 * WINDOW_BYTES];
const TIMEOUT_MS = 4_000;

export class BusyLoad {
  /** What has happened while the member forwarded calls. */
  readonly reached: Set<string> = new Set();
  readonly #parts: ScenarioParts;
  readonly #sick: Member;
  readonly #others: readonly Member[];
  readonly #watches: BusyWatches;
  #isOver = false;

  constructor(parts: ScenarioParts, sick: Member, others: readonly Member[], watches: BusyWatches) {
    this.#parts = parts;
    this.#sick = sick;
    this.#others = others;
    this.#watches = watches;
  }

  async prepare(): Promise<void> {
    for (let at = 0; at < LARGE_KEYS; at++) await this.#putLarge(at);
  }

  /** Resolves once all calls have ended after `stop`. */
  async run(): Promise<void> {
    const { random, workload } = this.#parts;
    await Promise.all([
      this.#repeat(200, () => this.#readOwnWrite()),
      this.#repeat(400, () => this.#readSmall()),
      this.#repeat(400, () => workload.requests.put(pick(random, this.#others), PREFIXES.small)),
      this.#repeat(1_000, () => this.#putLarge(random.between(0, LARGE_KEYS))),
      this.#repeat(600, () => this.#readLarge()),
      this.#repeat(pick(random, [500, 3_000]), () => this.#compact()),
      this.#repeat(4_000, () => this.#saveSnapshot()),
    ]);
  }

  stop(): void {
    this.#isOver = true;
  }

  /** Memory that an abandoned call has not given back would make these lists wait. */
  async demandLists(member: Member): Promise<void> {
    const { client, workload } = this.#parts;
    for (const form of LIST_FORMS) {
      const list = { prefix: PREFIXES.large, form, isSerializable: true, timeoutMs: TIMEOUT_MS };
      const outcome = await readList(client, workload.history, member, list);
      check(
        outcome === "answered",
        "a healed member serves large lists",
        () => `${form} at ${member.name}: ${outcome}`,
      );
    }
  }

  note(event: string): void {
    if (this.#sick.endpoint.forwardingPeer !== null) this.reached.add(`busy: ${event}`);
  }

  /** Does not wait for one call before it begins the next. */
  async #repeat(meanMs: number, act: () => Promise<unknown>): Promise<void> {
    const { client, random } = this.#parts;
    const calls = [];
    for (; !this.#isOver; await client.sleep(Math.min(TIMEOUT_MS, exponential(random, meanMs))))
      calls.push(act());
    await Promise.all(calls);
  }

  #putLarge(at: number): Promise<unknown> {
    const { random, workload } = this.#parts;
    const { requests } = workload;
    const usual = requests.valueBytes;
    requests.valueBytes = () => pick(random, LARGE_BYTES);
    const putting = requests.put(this.#sick, `${PREFIXES.large}${at}`, 0n, random.chance(0.5));
    requests.valueBytes = usual;
    return putting;
  }

  async #readOwnWrite(): Promise<void> {
    await this.#parts.workload.requests.put(this.#sick, PREFIXES.small);
    await this.#readSmall();
  }

  async #readSmall(): Promise<void> {
    const { client, random, workload } = this.#parts;
    const prefix = PREFIXES.small;
    const form = pick(random, [...LIST_FORMS, "key", "watch"] as const);
    if (form === "key") await workload.requests.get(this.#sick, prefix, true);
    else if (form === "watch") await this.#watches.openBriefly(this.#sick);
    else
      await readList(client, workload.history, this.#sick, {
        prefix,
        form,
        isSerializable: true,
        timeoutMs: TIMEOUT_MS,
      });
  }

  async #readLarge(): Promise<void> {
    const { client, random, workload } = this.#parts;
    const form = pick(random, LIST_FORMS);
    const readMs = form === "range stream" ? pick(random, [0, 100, 1_200]) : 0;
    const outcome = await readList(client.slowReader(readMs), workload.history, this.#sick, {
      prefix: PREFIXES.large,
      form,
      isSerializable: random.chance(0.5),
      timeoutMs: random.chance(0.3) ? exponential(random, 2 + readMs / 2) : TIMEOUT_MS,
    });
    this.note(`${readMs > 0 ? "slow" : "large"} list ${outcome}`);
  }

  async #compact(): Promise<void> {
    const { random, workload } = this.#parts;
    // These watchers record the history, so no compaction may pass them. At the sick member they would hold it back.
    for (const watcher of workload.watchers)
      while (watcher.member === this.#sick.name) watcher.open();
    if (await workload.requests.compact(pick(random, this.#others), workload.seenRevision))
      this.note("compaction");
  }

  async #saveSnapshot(): Promise<void> {
    this.note("snapshot requested");
    await readSnapshot(this.#parts.client, this.#sick);
  }
}
