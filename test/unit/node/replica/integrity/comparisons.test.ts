/** When members compare their data, and whom a comparison outvotes. */
import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import {
  type Attempt,
  ComparisonSchedule,
} from "../../../../../node/replica/integrity/comparison-schedule.ts";
import { HashCheck } from "../../../../../node/replica/integrity/hash-check.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";
import { fakeContext } from "../../../../support/fake-context.ts";

const DAY_S = 86_400;

describe("the schedule of comparisons", () => {
  /** `run` lets time pass, and returns the seconds at which all comparisons so far began. */
  function scheduleOf(
    test: TestContext,
    attempt: Attempt,
    { storeBytes = 0, intervalMs = DAY_S * 1000 } = {},
  ) {
    test.mock.timers.enable({ apis: ["setTimeout"] });
    const began: number[] = [];
    let nowS = 0;
    const schedule = new ComparisonSchedule({
      intervalMs,
      random: { next: () => 0 },
      storeBytes: () => storeBytes,
      compare: async () => (began.push(nowS), attempt),
    });
    schedule.start();
    const run = async (untilS: number): Promise<number[]> => {
      while (nowS < untilS) {
        nowS += 15;
        test.mock.timers.tick(15_000);
        await setImmediate();
      }
      return began;
    };
    return { schedule, run };
  }

  it("has one soon after the start, and the next a day after a peer's", async (test) => {
    const { schedule, run } = scheduleOf(test, "decided");
    assert.deepEqual(await run(600), [15]);
    schedule.onDecided();
    assert.deepEqual(await run(DAY_S + 900), [15, DAY_S + 600]);
  });

  it("has one soon after a snapshot", async (test) => {
    const { schedule, run } = scheduleOf(test, "decided");
    await run(600);
    schedule.onStoreReplaced();
    assert.deepEqual(await run(900), [15, 615]);
  });

  it("waits longer with a large store", async (test) => {
    const { run } = scheduleOf(test, "decided", { storeBytes: 8 * 2 ** 30 });
    assert.deepEqual(await run(600), [255]);
  });

  it("doubles the pause after each comparison that decides nothing", async (test) => {
    assert.deepEqual(await scheduleOf(test, "undecided").run(600), [15, 45, 105, 225, 465]);
  });

  it("keeps the pause while nothing is hashed", async (test) => {
    assert.deepEqual(await scheduleOf(test, "postponed").run(60), [15, 30, 45, 60]);
  });

  it("has none with an interval of 0", async (test) => {
    const { schedule, run } = scheduleOf(test, "decided", { intervalMs: 0 });
    schedule.onStoreReplaced();
    assert.deepEqual(await run(600), []);
  });
});

describe("a comparison", () => {
  /** The comparing member has the ID 1, and has reached revision 7 with entry 20. A peer names what is different about it. */
  async function compareWith(...peers: readonly Record<string, number>[]) {
    const own = { hash: 5, revision: 7, compactRevision: 3, applied: 20 };
    const peerOf = (id: bigint) => ({ ...own, ...peers[Number(id) - 2] });
    const members = [own, ...peers].map((_, at) => ({ id: BigInt(at + 1) }));
    const context = fakeContext({
      diskIdentity: { isApart: () => false },
      identity: { memberId: 1n },
      logger: silentLogger,
      loop: { linearize: (read: { onReadable(): void }) => read.onReadable() },
      machine: {
        appliedIndex: own.applied,
        members: { list: () => members },
        store: { ...own, hash: async () => ({ kind: "hash", hash: own }) },
      },
      origin: { isWitness: true, copyId: 1n, onAgreed: () => {} },
      peers: {
        describe: async (id: bigint) => ({ raftAppliedIndex: peerOf(id).applied }),
        hashKv: async (id: bigint, hashRevision: number) => {
          const { hash, revision, compactRevision } = peerOf(id);
          return {
            header: { revision },
            hash,
            hashRevision,
            compactRevision,
            witness: true,
            copyId: 0n,
          };
        },
      },
    });
    const { difference, isConfirmed } = await new HashCheck(context, assert.ifError).newest();
    return difference?.verdict ?? (isConfirmed ? "confirmed" : "undecided");
  }
  const outvotes = (id: bigint) => ({ kind: "minority", divergent: [id] });

  it("outvotes a peer that has a revision too many", async () => {
    assert.deepEqual(await compareWith({ revision: 8 }, {}), outvotes(2n));
  });

  it("does not let a peer that lags help to outvote one that is ahead", async () => {
    assert.deepEqual(await compareWith({ revision: 8 }, { applied: 19 }), { kind: "split" });
  });

  it("outvotes only this member if a majority is ahead", async () => {
    const ahead = { revision: 8 };
    const compacted = { ...ahead, hash: 6, compactRevision: 4 };
    assert.deepEqual(await compareWith(ahead, ahead, ahead, compacted), outvotes(1n));
  });

  it("is confirmed by a majority, but not by peers with another compact revision", async () => {
    const earlier = { hash: 6, compactRevision: 2 };
    assert.equal(await compareWith({}, earlier), "confirmed");
    assert.equal(await compareWith(earlier, earlier), "undecided");
  });
});
