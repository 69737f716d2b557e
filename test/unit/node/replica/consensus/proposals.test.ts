/** Timeouts of waiting proposals, and the turns that clients take at the log. */
import assert from "node:assert/strict";
import { it } from "node:test";
import {
  type Admitted,
  type Proposal,
  Proposals,
} from "../../../../../node/replica/consensus/proposals.ts";
import {
  WINDOW_COST_MIN,
  WriteWindow,
} from "../../../../../node/replica/consensus/write-window.ts";
import type { Revision } from "../../../../../src/mvcc/revision.ts";
import { EntryKind } from "../../../../../src/raft/types.ts";

it("a proposal times out although an earlier one, which was held for lack of budget, has more time", () => {
  const proposals = new Proposals(80, 100);
  const failed: number[] = [];
  const add = (sequence: number, now: number, mayWait: boolean): boolean =>
    proposals.add(
      {
        sequence,
        kind: EntryKind.normal,
        data: new Uint8Array(10),
        sentAtMs: -1,
        index: 0,
        mayWait,
        onReply: () => {},
        onFailure: () => failed.push(sequence),
      },
      now,
    );
  add(1, 0, true);
  add(2, 0, true);
  proposals.takeUnsent(1, "allClients", 1);
  add(3, 5, false);
  proposals.settle(1, { kind: "done", revision: 1 as Revision }, 1, 5);
  proposals.takeUnsent(60, "allClients", 1);
  proposals.expire(120, false);
  assert.deepEqual(failed, [3]);
});

const MIB = 1024 * 1024;

/** Proposals are named `user/number`, with the numbers of each user counting up from 0. */
class Writers {
  readonly proposals: Proposals;
  readonly failures: string[] = [];
  readonly #names: string[] = [];
  #inFlight: Proposal[] = [];

  constructor(budgetBytes: number = 64 * MIB) {
    this.proposals = new Proposals(budgetBytes, 7_000);
  }

  add(user: string, count: number, bytes: number, more: Partial<Proposal> = {}): void {
    const data = new Uint8Array(bytes);
    const first = this.#names.filter((name) => name.startsWith(`${user}/`)).length;
    for (let at = first; at < first + count; at++) {
      const name = `${user}/${at}`;
      const sequence = this.#names.push(name);
      const caller = { remoteAddress: `${user}:1`, user };
      const onFailure = (failure: string): number => this.failures.push(`${name} ${failure}`);
      const fields = {
        sequence,
        kind: EntryKind.normal,
        data,
        sentAtMs: -1,
        index: 0,
        mayWait: true,
      };
      this.proposals.add({ ...fields, caller, onReply: () => {}, onFailure, ...more }, 0);
    }
  }

  submit(admitted: Admitted = "allClients", nowMs = 0): string[] {
    const taken = this.proposals.takeUnsent(nowMs, admitted, 1);
    this.#inFlight.push(...taken);
    return taken.map(({ sequence }) => this.#names[sequence - 1] ?? "");
  }

  applyAll(): void {
    this.applyOldest(Infinity);
  }

  applyOldest(count: number = 1): void {
    for (const { sequence } of this.#inFlight.splice(0, count))
      this.proposals.settle(sequence, { kind: "done", revision: 1 as Revision }, 1, 0);
  }

  rejectAll(): void {
    this.proposals.requeue(this.#inFlight.splice(0), "noLeader");
  }
}

it("a small write passes an import, many small writes, and costly compares, which wait before the log", () => {
  for (const [count, bytes, keysCost] of [
    [100, 500_000, 0],
    [5_000, 100, 0],
    [32, 100, 3 * MIB],
  ] as const) {
    const writers = new Writers();
    writers.add("heavy", count, bytes, { keysCost });
    assert.ok(writers.submit().length <= count / 20);
    assert.equal(writers.proposals.isDue("allClients"), false);
    writers.add("light", 1, 100);
    assert.deepEqual(writers.submit(), ["light/0"]);
    assert.equal(writers.proposals.heaviest(0)?.caller.user, "heavy");
    assert.equal(
      writers.proposals.heaviest(5_000),
      null,
      "a queue that stands still blames no client",
    );
  }
});

it("only light clients write while the store is full, and only so much", () => {
  const writers = new Writers();
  writers.add("heavy", 100, 100);
  const submitted: string[] = [];
  for (let cycle = 0; cycle < 200; cycle++) {
    writers.add("light", 1, 0);
    submitted.push(...writers.submit("lightClients"));
  }
  assert.equal(submitted.length, 128);
  assert.ok(submitted.every((name) => name.startsWith("light/")));
});

it("a write that is larger than the limit in flight does not wait for a gap between light writes", () => {
  const writers = new Writers(8 * MIB);
  writers.add("light", 1, 100);
  writers.submit();
  writers.add("large", 1, MIB + 1);
  const submitted: string[] = [];
  for (let cycle = 0; cycle < 3; cycle++) {
    writers.add("light", 1, 100);
    submitted.push(...writers.submit());
    writers.applyOldest();
  }
  assert.ok(submitted.includes("large/0"), submitted.join());
});

it("one large delete does not lengthen the turns of a client with many small writes", () => {
  const writers = new Writers();
  writers.add("deleter", 1, 10, { keysCost: 512 * MIB });
  writers.add("heavy", 1_500, 100);
  writers.submit("noClients");
  assert.deepEqual(writers.submit(), ["deleter/0"]);
  // This write is too large to count as light.
  writers.add("other", 1, 100_000);
  const order: string[] = [];
  while (writers.proposals.count > 0) {
    writers.applyAll();
    order.push(...writers.submit());
  }
  const position = order.indexOf("other/0");
  assert.ok(position >= 0 && position < 1_000, `after ${position} writes`);
});

it("a connection's writes keep their order when they are held, are rejected by Raft, or change their user", () => {
  const writers = new Writers();
  const on = (user: string): Partial<Proposal> => ({ caller: { remoteAddress: "a:1", user } });
  writers.add("a", 6, 200_000, on("first"));
  writers.submit();
  writers.add("a", 2, 10, on("second"));
  writers.rejectAll();
  const order: string[] = [];
  while (writers.proposals.count > 0) {
    order.push(...writers.submit());
    writers.applyAll();
  }
  assert.deepEqual(
    order,
    Array.from({ length: 8 }, (_, at) => `a/${at}`),
  );
});

it("a peer that lags pauses heavy clients, but no light one, and never without end", () => {
  const writers = new Writers();
  writers.add("heavy", 10, MIB);
  writers.add("light", 1, 100);
  const submitted = [];
  for (let nowMs = 0; nowMs <= 500; nowMs += 100) {
    writers.proposals.window.onPeerLag(60_000, nowMs);
    submitted.push(writers.submit("allClients", nowMs));
    writers.applyAll();
  }
  assert.deepEqual(submitted, [["light/0"], [], ["heavy/0"], [], [], ["heavy/1"]]);
});

it("a held write is dropped at the next heartbeat once its caller has left", () => {
  const writers = new Writers();
  writers.add("gone", 2, MIB, { isAbandoned: true });
  writers.submit("noClients");
  writers.proposals.expire(0, false);
  assert.deepEqual([writers.proposals.count, writers.proposals.isDue("allClients")], [0, false]);
});

it("the window keeps the queue in the log short, and a slow disk or a distant quorum busy", () => {
  const costPerMs = 50_000;
  for (const [syncMs, roundTripMs] of [
    [1, 1],
    [100, 1],
    [1, 150],
  ] as const) {
    const window = new WriteWindow();
    const idleMs = 2 * syncMs + 2 * roundTripMs;
    for (let heartbeat = 0; heartbeat < 50; heartbeat++) {
      window.onSynced(syncMs);
      window.onRoundTrip(roundTripMs);
      window.onApplied(Math.max(idleMs, window.cost / costPerMs));
      window.adjust(true);
    }
    const inFlightMs = window.cost / costPerMs;
    assert.ok(inFlightMs >= idleMs && inFlightMs <= 70 + 1.5 * idleMs, `${inFlightMs} ms of work`);
    for (let heartbeat = 0; heartbeat < 10; heartbeat++) {
      window.onApplied(10_000);
      window.adjust(true);
    }
    assert.equal(window.cost, WINDOW_COST_MIN);
  }
});

it("a busy member has fewer writes in flight while several clients wait, and more again afterward", () => {
  const writers = new Writers();
  const inFlightAfter = (heartbeats: number): number => {
    for (let left = heartbeats; left > 0; left--) {
      writers.proposals.window.onApplied(10_000);
      writers.proposals.expire(0, false);
    }
    writers.applyAll();
    return writers.submit().length;
  };
  writers.add("heavy", 1_000, 100);
  const alone = inFlightAfter(5);
  writers.add("light", 1, 100);
  writers.submit();
  assert.ok(inFlightAfter(5) < alone / 2);
  assert.equal(inFlightAfter(20), alone);
});

it("a write from before a stall fails with an unknown outcome, and is not submitted again", () => {
  const writers = new Writers();
  writers.add("app", 1, 10);
  writers.submit();
  writers.proposals.failStalled(-1);
  assert.deepEqual(writers.failures, []);
  writers.proposals.failStalled(0);
  assert.deepEqual([writers.failures, writers.submit()], [["app/0 timedOut"], []]);
});
