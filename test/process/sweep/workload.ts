/** The requests of the phases. Each is repeated until it succeeds, the member has ended, or a fault that lasts prevents it. */
import assert from "node:assert/strict";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { status } from "@grpc/grpc-js";
import { assertStored } from "../../support/checker.ts";
import { type Fields, MemberClient, statusOf } from "../../support/client.ts";
import type { Ledger, Writes } from "../../support/ledger.ts";
import { revisionOf } from "../../support/members.ts";
import type { Injection } from "./faults.ts";
import type { Machine } from "./machine.ts";

const MIB = 1024 * 1024;
/** A value of this size goes to a value file. */
export const LARGE_BYTES = 2_000;
const TXN_OPERATIONS = 128;
const POLL_MS = 10;
/** A member that neither works nor ends for this long is stuck. */
const STUCK_MS = 40_000;
/** How long a member runs under a fault that lasts. */
const LASTING_MS = 600;
/** A member that has not changed its disk for this long has finished its background work. */
const QUIET_MS = 60;

/** The member has ended, or cannot go on because of a fault that lasts. */
export class Interrupted extends Error {}

export class Workload {
  readonly #machine: Machine;
  readonly #ledger: Ledger;
  readonly #lasts: boolean;
  #client: MemberClient | null = null;
  #firedAtMs: number | null = null;

  constructor(machine: Machine, ledger: Ledger, injection: Injection | null = null) {
    this.#machine = machine;
    this.#ledger = ledger;
    this.#lasts = injection?.fault.lasts === true;
  }

  [Symbol.dispose](): void {
    this.#client?.close();
  }

  async awaitListening(): Promise<void> {
    const { endpoint } = this.#machine.member;
    await this.#repeat("accept a connection", async () => await accepts(endpoint));
  }

  /** Waits until the member that was just started answers a linearizable read. */
  async awaitServing(): Promise<void> {
    // A client that was refused would wait before it tries again.
    await this.awaitListening();
    this.#client?.close();
    this.#client = new MemberClient(this.#machine.member.endpoint);
    await this.#call("KV/Range", { key: Buffer.from("none") });
  }

  /** Puts new keys, one in each request. By default the first value and every second one go to a value file. */
  async put(count: number, valueBytes?: number): Promise<void> {
    for (let at = 0; at < count; at++)
      await this.#putAll([this.#newKey()], valueBytes ?? (at % 2 === 0 ? LARGE_BYTES : 200));
  }

  /** Writes at least `records` values to the same keys below `many/`. */
  async putMany(records: number, valueBytes = 16): Promise<void> {
    const keys = Array.from({ length: TXN_OPERATIONS }, (_, at) => `many/${at}`);
    for (let at = 0; at < records; at += keys.length) await this.#putAll(keys, valueBytes);
  }

  async deleteMany(): Promise<void> {
    const keys = this.#ledger.keys.filter((key) => key.startsWith("many/"));
    const range = { key: Buffer.from("many/"), rangeEnd: Buffer.from("many0") };
    await this.#write("KV/DeleteRange", range, new Map(keys.map((key) => [key, null])));
  }

  /** Fills the log, but hardly the store: each transaction has a large value in the branch that does not run. */
  async fillLog(mebibytes: number): Promise<void> {
    const failure = [{ requestPut: { key: Buffer.from("never"), value: Buffer.alloc(MIB, 1) } }];
    for (let at = 0; at < mebibytes; at++) await this.#putAll([this.#newKey()], 200, failure);
  }

  /** Compacts the whole history, and waits until its records are deleted. */
  async compact(): Promise<void> {
    const { revision } = this.#ledger;
    await this.#call("KV/Compact", { revision, physical: true });
    this.#ledger.compactRevision = revision;
  }

  async addMember(peerUrl: string): Promise<void> {
    await this.#call("Cluster/MemberAdd", { peerURLs: [peerUrl] });
  }

  async defragment(): Promise<void> {
    await this.#call("Maintenance/Defragment", {});
  }

  /** Waits until the metric `name` has a value that `accept` accepts, and returns it. A fault may have prevented that. */
  async awaitMetric(name: string, accept: (value: number) => boolean): Promise<number> {
    return await this.#repeat(`change ${name}`, async () => {
      const text = await (await fetch(`${this.#machine.member.clientUrl}/metrics`)).text();
      const value = Number(new RegExp(`^${name} (.*)$`, "m").exec(text)?.[1]);
      if (accept(value) || this.#msSinceFault() > LASTING_MS) return value;
      await sleep(2 * POLL_MS);
      throw new Error(`it is ${value}`);
    });
  }

  async awaitQuiet(quietMs: number = QUIET_MS): Promise<void> {
    await this.#repeat("finish its background work", async () => {
      const { changes } = this.#machine;
      await sleep(quietMs);
      assert.equal(this.#machine.changes, changes);
    });
  }

  /** Throws unless the member has all that was acknowledged, and nothing else. */
  async check(): Promise<void> {
    await assertStored(this.#ledger, (method, request) => this.#call(method, request));
    const { compactRevision } = this.#ledger;
    if (compactRevision === 0) return;
    const old = { key: Buffer.from("none"), revision: compactRevision - 1 };
    const code = await this.#client?.call("KV/Range", old, STUCK_MS).then(() => 0, statusOf);
    assert.ok(code !== status.OK, `the compaction at ${compactRevision} is lost`);
  }

  #newKey(): string {
    return `key/${this.#ledger.revision}`;
  }

  async #putAll(keys: string[], valueBytes: number, failure: Fields[] = []): Promise<void> {
    const { revision } = this.#ledger;
    const writes = new Map(keys.map((key) => [key, Buffer.alloc(valueBytes, revision + key)]));
    const success = [...writes].map(([key, value]) => ({
      requestPut: { key: Buffer.from(key), value },
    }));
    await this.#write("KV/Txn", { success, failure }, writes);
  }

  async #write(method: string, request: Fields, writes: Writes): Promise<void> {
    this.#ledger.onSent(writes);
    this.#ledger.onAcknowledged(revisionOf(await this.#call(method, request)));
  }

  async #call(method: string, request: Fields): Promise<Fields> {
    const client = this.#client;
    assert.ok(client !== null, "the member was awaited");
    return await this.#repeat(`answer ${method}`, () => client.call(method, request, STUCK_MS));
  }

  async #repeat<T>(what: string, attempt: () => Promise<T>): Promise<T> {
    const endMs = performance.now() + STUCK_MS;
    let reason = "no answer";
    const failed = async (error: unknown): Promise<"failed"> => {
      reason = String(error);
      return await sleep(POLL_MS, "failed" as const);
    };
    const begin = (): Promise<{ value: T } | "failed"> =>
      attempt().then((value) => ({ value }), failed);
    for (let running = begin(); performance.now() < endMs;) {
      const result = await Promise.race([running, sleep(POLL_MS, "waiting" as const)]);
      if (typeof result === "object") return result.value;
      this.#throwIfInterrupted();
      if (result === "failed") running = begin();
    }
    throw new Error(`the member does not ${what}, and does not end: ${reason}`);
  }

  #throwIfInterrupted(): void {
    if (!this.#machine.member.running) throw new Interrupted("the member has ended");
    if (this.#lasts && this.#msSinceFault() > LASTING_MS) throw new Interrupted("the fault lasts");
  }

  /** 0 if it has not fired. */
  #msSinceFault(): number {
    if (!this.#machine.hasFired) return 0;
    this.#firedAtMs ??= performance.now();
    return performance.now() - this.#firedAtMs;
  }
}

async function accepts(endpoint: string): Promise<void> {
  const { hostname, port } = new URL(`tcp://${endpoint}`);
  const socket = connect(Number(port), hostname);
  await new Promise((resolve, reject) => socket.on("connect", resolve).on("error", reject));
  socket.destroy();
}
