/**
 * Writes continuously, and finds writes that were lost, repeated, reordered, or never sent. Each attempt has its own key, so an
 * attempt without a response may have happened once, but never twice.
 *
 * The end-to-end tests copy this file into a pod, so it may import only types from the repository.
 */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { Client, ClientError, Watch } from "../../src/client/client.ts";
import type { KeptLease } from "../../src/client/lease.ts";

export interface WriterOptions {
  readonly prefix?: string;
  /** The number of concurrent sequences of writes. */
  readonly lanes?: number;
  /** Each lane starts a write this often, or after its last one if that took longer. */
  readonly everyMs?: number;
  /** A value is its key, padded to this length. */
  readonly valueBytes?: number;
  /** A lane whose writes fail for this long gives up, which is a violation. */
  readonly patienceMs?: number;
  /** Replaces the plain put. */
  readonly put?: (key: string, value: string) => Promise<{ readonly revision: number }>;
}

export interface Attempt {
  readonly lane: number;
  readonly value: string;
  /** A number is the revision that was acknowledged. */
  readonly outcome: number | "unknown" | "rejected";
}

/** A stored key, or an event. A deletion has version 0. */
export interface Seen {
  readonly keyText: string;
  readonly text: string;
  readonly modRevision: number;
  readonly version: number;
}

/** A period without an acknowledged write. */
export interface Gap {
  readonly from: string;
  readonly ms: number;
}

const LEASED_KEY = "leased";
const LEASE_SECONDS = 10;
const GAPS_KEPT = 5;
const WAIT_MS = 60_000;
const RETRY_MS = 5;
/** With these errors, a cluster takes no writes for now. */
const READ_ONLY = /corrupt cluster|is frozen|follows another one/;

/** Compares the attempts, in the order in which they began, with the stored keys and the events. */
export function violationsOf(
  attempts: ReadonlyMap<string, Attempt>,
  rows: readonly Seen[],
  events: readonly Seen[],
): string[] {
  const found: string[] = [];
  const stored = new Map(rows.map((row) => [row.keyText, row]));
  const lastOfLane = new Map<number, number>();
  for (const [key, { lane, outcome }] of attempts) {
    if (typeof outcome !== "number") continue;
    if (!stored.has(key)) found.push(`${key} was acknowledged at ${outcome} and is lost`);
    if (outcome <= (lastOfLane.get(lane) ?? 0)) found.push(`${key} precedes an earlier write`);
    lastOfLane.set(lane, outcome);
  }
  for (const { keyText: key, text, modRevision, version } of [...rows, ...events]) {
    const { outcome, value } = attempts.get(key) ?? {};
    if (outcome === undefined) found.push(`${key} was never sent`);
    else if (outcome === "rejected") found.push(`${key} was rejected, but written`);
    else if (version === 0) found.push(`${key} was deleted`);
    else if (version > 1) found.push(`${key} was written ${version} times`);
    else if (text !== value) found.push(`${key} has another value`);
    else if (outcome !== "unknown" && outcome !== modRevision)
      found.push(`${key} was acknowledged at ${outcome}, but has revision ${modRevision}`);
  }
  const watched = new Set<string>();
  let last = 0;
  for (const { keyText: key, modRevision } of events) {
    if (watched.has(key)) found.push(`${key} has several events`);
    else if (modRevision <= last) found.push(`event ${modRevision} came after ${last}`);
    if (!stored.has(key)) found.push(`${key} has an event, but is not stored`);
    watched.add(key);
    last = modRevision;
  }
  for (const key of stored.keys()) if (!watched.has(key)) found.push(`${key} has no event`);
  return [...new Set(found)];
}

export class Writer implements Disposable {
  readonly failures: { readonly text: string; readonly outcomeUnknown: boolean }[] = [];
  acknowledged = 0;
  /** The key of the newest acknowledged write. */
  lastKey = "";
  readonly #clusters: readonly Client[];
  readonly #options: WriterOptions;
  readonly #prefix: string;
  readonly #attempts = new Map<string, Attempt>();
  readonly #events: Seen[] = [];
  readonly #violations: string[] = [];
  readonly #latencies: number[] = [];
  #lanes: readonly Promise<void>[] = [];
  #gaps: readonly Gap[] = [];
  #acknowledgedAtMs = Date.now();
  #watch: Watch | null = null;
  #lease: KeptLease | null = null;
  #state: "writing" | "stopping" | "closed" = "writing";

  /**
   * With one client, it watches while it writes. With a list, it moves to the next cluster when one turns read-only. The check
   * then reads the events from the history, which must not be compacted.
   */
  static async start(
    target: Client | readonly Client[],
    options: WriterOptions = {},
  ): Promise<Writer> {
    const writer = new Writer("kv" in target ? [target] : target, options);
    if ("kv" in target) await writer.#startWatch(target).started;
    writer.#acknowledgedAtMs = Date.now();
    const { lanes = 2 } = options;
    writer.#lanes = Array.from({ length: lanes }, (_, lane) => writer.#run(lane, lane / lanes));
    return writer;
  }

  private constructor(clusters: readonly Client[], options: WriterOptions) {
    this.#clusters = clusters;
    this.#options = options;
    this.#prefix = options.prefix ?? "writer/";
  }

  /** The longest periods without an acknowledged write, the current one included. The longest comes first. */
  get gaps(): readonly Gap[] {
    const sinceMs = this.#acknowledgedAtMs;
    const current = { from: new Date(sinceMs).toISOString(), ms: Date.now() - sinceMs };
    return [...this.#gaps, current].toSorted((a, b) => b.ms - a.ms).slice(0, GAPS_KEPT);
  }

  resetGaps(): void {
    this.#gaps = [];
  }

  /** The milliseconds of each write that was acknowledged since the last call, with the failed attempts before it. */
  takeLatencies(): number[] {
    return this.#latencies.splice(0);
  }

  /** In the order of their revisions. */
  acknowledgedKeys(): string[] {
    return [...this.#attempts]
      .flatMap(([key, { outcome }]) => (typeof outcome === "number" ? [{ key, outcome }] : []))
      .toSorted((a, b) => a.outcome - b.outcome)
      .map(({ key }) => key);
  }

  /** Waits until this many more writes are acknowledged. By default, some of them began after this call. */
  async more(count: number = 2 * this.#lanes.length): Promise<void> {
    const target = this.acknowledged + count;
    const isReached = await waitFor(() => this.acknowledged >= target);
    assert.ok(isReached, `fewer than ${count} further writes: ${this.failures.at(-1)?.text}`);
  }

  /** Puts `LEASED_KEY` with a lease, which must last until the check. */
  async holdLease(client: Client): Promise<void> {
    for (let tries = 1; this.#lease === null; tries++) {
      const lease = await client.leases.keep(LEASE_SECONDS);
      try {
        await client.kv.put(LEASED_KEY, "1", { lease: lease.id });
        this.#lease = lease;
      } catch (error) {
        // On a busy machine, the lease may expire before the put.
        lease.abandon();
        if (tries === 5 || !/lease not found/.test(String(error))) throw error;
      }
    }
  }

  /** Each lane ends with an acknowledged write, unless it gives up. */
  async stop(): Promise<void> {
    this.#state = "stopping";
    await Promise.all(this.#lanes);
  }

  /** Stops, and asserts that there is no violation at each of `members`, or else at any one member. */
  async finish(
    client: Client,
    members: readonly { readonly endpoint?: string }[] = [{}],
  ): Promise<void> {
    await this.stop();
    for (const { endpoint } of members) {
      const found = await this.verify(client, endpoint);
      assert.equal(
        found.length,
        0,
        [`${found.length} violations at ${endpoint ?? "a member"}:`, ...found.slice(0, 20)].join(
          "\n",
        ),
      );
    }
    assert.ok(this.acknowledged > members.length, "there was load");
  }

  /** Returns the violations so far. Writes may continue meanwhile. Throws if it cannot read. */
  async verify(client: Client, endpoint?: string): Promise<string[]> {
    const attempts = new Map(this.#attempts);
    const eventsBefore = this.#events.length;
    const options = { endpoint, timeoutMs: WAIT_MS, attemptTimeoutMs: WAIT_MS / 4 };
    const { rows } = await client.kv.getAll({ prefix: this.#prefix }, options);
    const newest = rows.reduce((most, { modRevision }) => Math.max(most, modRevision), 0);
    if (this.#watch === null) this.#startWatch(client, 1);
    await waitFor(
      () => this.#violations.length > 0 || (this.#events.at(-1)?.modRevision ?? 0) >= newest,
    );
    // The rows need not include what happened after the read began.
    for (const [key, attempt] of this.#attempts)
      if (!attempts.has(key)) attempts.set(key, { ...attempt, outcome: "unknown" });
    const events = this.#events.filter(
      ({ modRevision }, at) => at < eventsBefore || modRevision <= newest,
    );
    const found = [...this.#violations, ...violationsOf(attempts, rows, events)];
    if (this.#lease !== null) {
      const row = await client.kv.get(LEASED_KEY, options);
      if (this.#lease.lost.aborted || row?.lease !== this.#lease.id)
        found.push("the lease is lost");
    }
    return found;
  }

  /** Does not wait for writes in progress. They end when their client is closed. */
  [Symbol.dispose](): void {
    this.#state = "closed";
    this.#lease?.abandon();
    void this.#watch?.close();
  }

  #startWatch(client: Client, fromRevision?: number): Watch {
    this.#watch = client.watch({ prefix: this.#prefix }, { fromRevision, progress: true });
    this.#watch
      .run(({ events }) => {
        for (const { row } of events) {
          const { keyText, text, modRevision, version } = row;
          this.#events.push({ keyText, text, modRevision, version });
        }
      })
      .catch((error: unknown) => this.#violations.push(`the watch has ended: ${String(error)}`));
    return this.#watch;
  }

  /** `phase` spreads the lanes evenly over time. */
  async #run(lane: number, phase: number): Promise<void> {
    const { everyMs = 10, patienceMs = WAIT_MS } = this.#options;
    let cluster = 0;
    let waitingSinceMs: number | null = null;
    await sleep(phase * everyMs);
    while (this.#state === "writing" || (this.#state === "stopping" && waitingSinceMs !== null)) {
      const beganMs = performance.now();
      waitingSinceMs ??= beganMs;
      const error = await this.#attempt(lane, cluster);
      const waitedMs = performance.now() - waitingSinceMs;
      if (error === null) {
        this.#latencies.push(waitedMs);
        waitingSinceMs = null;
      } else if (waitedMs > patienceMs) {
        this.#violations.push(`no write succeeded within ${patienceMs} ms: ${error}`);
        return;
      } else if (READ_ONLY.test(error)) cluster++;
      await sleep(Math.max(error === null ? 0 : RETRY_MS, beganMs + everyMs - performance.now()));
    }
  }

  /** Returns the error; null if the write was acknowledged. */
  async #attempt(lane: number, cluster: number): Promise<string | null> {
    const client = this.#clusters[cluster % this.#clusters.length];
    assert.ok(client !== undefined);
    const key = `${this.#prefix}${lane}/${this.#attempts.size}`;
    const value = key.padEnd(this.#options.valueBytes ?? 0, "v");
    this.#attempts.set(key, { lane, value, outcome: "unknown" });
    try {
      const { revision } = await (this.#options.put?.(key, value) ?? client.kv.put(key, value));
      this.#attempts.set(key, { lane, value, outcome: revision });
      this.acknowledged++;
      this.lastKey = key;
      this.#gaps = this.gaps;
      this.#acknowledgedAtMs = Date.now();
      return null;
    } catch (error) {
      // Unlike etcd, Quorate never applies a write that it answers with "no space".
      const { outcomeUnknown: mayBeApplied } = error as ClientError;
      const outcomeUnknown = mayBeApplied && !(error as ClientError).is("noSpace");
      if (!outcomeUnknown) this.#attempts.set(key, { lane, value, outcome: "rejected" });
      this.failures.push({
        text: `${new Date().toISOString()} ${key}: ${String(error)}`,
        outcomeUnknown,
      });
      return String(error);
    }
  }
}

/** Returns false if the time runs out. */
async function waitFor(condition: () => boolean): Promise<boolean> {
  const endMs = performance.now() + WAIT_MS;
  while (!condition() && performance.now() < endMs) await sleep(20);
  return condition();
}
