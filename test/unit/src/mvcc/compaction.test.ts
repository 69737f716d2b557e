import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { Bucket } from "../../../../src/backend/buckets.ts";
import { keyOf } from "../../../../src/mvcc/record.ts";
import { type Revision, toRevisionKey } from "../../../../src/mvcc/revision.ts";
import { deadline } from "../../../support/deadline.ts";
import {
  bytes,
  Fixture,
  k,
  query,
  rangeAt,
  show,
  showOutcome,
  testScheduler,
  whole,
} from "../../../support/fixtures/mvcc.ts";

async function changesFrom(f: Fixture, from: number): Promise<string[]> {
  const { changes } = await f.store.readChanges(
    from as Revision,
    (f.store.revision + 1) as Revision,
    1_000,
  );
  return changes.map(
    (of) => `${of.tombstone ? "delete" : "put"} ${keyOf(whole(of.record))} ${of.main}`,
  );
}

/** The stores that a crash may leave after a compaction: one for each number of unflushed batches that survive. */
async function crashEverywhere(
  f: Fixture,
  at: number,
  check: (again: Fixture, kept: number) => Promise<void>,
): Promise<number> {
  await f.buffer.drain();
  await f.buffer.flush();
  await f.compacted(at);
  await f.store.close();
  await f.buffer.drain();
  const batches = f.backend.unflushedBatches;
  const images = Array.from({ length: batches + 1 }, (_, kept) => kept);
  for (const kept of images) {
    const again = await Fixture.open({ backend: f.backend.crash(kept), compactionRowsMax: 2 });
    await check(again, kept);
    assert.deepEqual(again.fatal, []);
    await again.store.close();
  }
  return batches;
}

async function settled(f: Fixture): Promise<void> {
  for (const inTime = deadline(); f.store.isCompacting; inTime())
    await new Promise((resolve) => setImmediate(resolve));
}

describe("compaction", () => {
  it("keeps for each live key the version at its revision, and everything above (mvcc-6)", async () => {
    const f = await Fixture.open();
    f.put("a", "1");
    f.put("a", "2");
    f.put("b", "1");
    f.put("a", "3");
    await f.compacted(4);
    assert.equal(f.buffer.totals(Bucket.keys).count, 3);
    const then = await f.store.range(query("a", "", { revision: 4 }));
    assert.deepEqual(showOutcome(then), {
      count: 2,
      more: false,
      rows: ["a=2 2/3/2", "b=1 4/4/1"],
    });
  });

  it("a compacted revision and a future one change nothing", async () => {
    const f = await Fixture.open();
    f.put("a", "1");
    f.put("a", "2");
    await f.compacted(2);
    assert.deepEqual(f.compact(2), { kind: "compacted", compactRevision: 2 });
    assert.deepEqual(f.compact(1), { kind: "compacted", compactRevision: 2 });
    assert.deepEqual(f.compact(4), { kind: "future", revision: 3 });
    assert.equal(f.store.compactRevision, 2);
  });

  it("reports its duration and that of each slice", async () => {
    let now = 0;
    const durations: string[] = [];
    const f = await Fixture.open({
      compactionRowsMax: 2,
      scheduler: { ...testScheduler, now: () => now++ },
      compactionObserver: {
        onRows: (ms) => durations.push(`rows ${ms}`),
        onIndex: (ms) => durations.push(`index ${ms}`),
        onEnd: (ms) => durations.push(`end after ${ms > 3 ? "all slices" : ms}`),
      },
    });
    for (const value of ["1", "2", "3"]) f.put("a", value);
    await f.compacted(4);
    assert.deepEqual(durations, ["rows 1", "rows 1", "index 1", "end after all slices"]);
  });

  /** The pauses of a compaction of so many records, with 10 ms for each batch. */
  async function pausesOf(records: number, valueBytes: number, batch: number): Promise<number[]> {
    const pauses: number[] = [];
    const sleep = async (ms: number): Promise<void> => void pauses.push(ms);
    const scheduler = { ...testScheduler, sleep };
    const f = await Fixture.open({ compactionRowsMax: batch, compactionPauseMs: 10, scheduler });
    for (let at = 0; at < records; at++) f.put("a", "v".repeat(valueBytes));
    await f.compacted(f.store.revision);
    return pauses;
  }

  it("pauses in proportion to the number of records, however large they are", async () => {
    const total = (await pausesOf(160, 100_000, 80)).reduce((sum, ms) => sum + ms);
    assert.equal(total, 20);
  });

  it("spreads a batch and its pause over short slices", async () => {
    assert.deepEqual(await pausesOf(1_000, 1, 1_000), [1, 1, 1, 2, 1, 1, 1, 2]);
  });

  it("does the work of all that wait for it in one pass", async () => {
    let passes = 0;
    const compactionObserver = {
      onRows() {},
      onIndex() {},
      onEnd: () => {
        passes++;
      },
    };
    const f = await Fixture.open({ compactionObserver });
    const outcomes = Array.from({ length: 20 }, () => f.compact(f.put("a", "1")));
    for (const outcome of outcomes) if (outcome.kind === "scheduled") await outcome.done;
    assert.equal(passes, 2);
    assert.equal(f.buffer.totals(Bucket.keys).count, 1);
  });

  it("a crash never lowers the revision, even if the newest change is a compacted delete (mvcc-5)", async () => {
    const f = await Fixture.open({ compactionRowsMax: 1 });
    f.put("a", "1");
    f.put("b", "1");
    f.delete("b");
    const revision = f.delete("a");
    const batches = await crashEverywhere(f, revision, async (again, kept) => {
      assert.equal(again.store.revision, revision, `after ${kept} batches`);
      await settled(again);
      assert.equal(again.store.compactRevision, kept === 0 ? -1 : revision);
      assert.equal(again.put("c", "1"), revision + 1);
    });
    assert.ok(batches >= 3, "the compaction took several batches");
  });

  it("the revision survives a restart without any record left (mvcc-5)", async () => {
    const f = await Fixture.open();
    const mark = Buffer.alloc(8);
    mark.writeBigUInt64BE(50n);
    f.buffer.put(Bucket.meta, bytes("scheduledCompactRev"), mark);
    f.seal();
    const again = await f.reopened();
    assert.equal(again.store.revision, 50);
    assert.equal(again.store.compactRevision, 50);
    await settled(again);
    assert.equal(again.put("a", "1"), 51);
  });

  it("a watch from the compact revision gets the delete at that revision, then the put (mvcc-6)", async () => {
    const f = await Fixture.open();
    f.put("a", "1");
    f.put("a", "2");
    f.put("x", "1");
    const deleted = f.delete("a");
    const again = f.put("a", "3");
    await f.compacted(deleted);
    const expected = [`delete a ${deleted}`, `put a ${again}`];
    assert.deepEqual(await changesFrom(f, deleted), expected);
    assert.deepEqual(await changesFrom(await f.reopened(), deleted), expected);
  });

  it("a tombstone at the compact revision survives a crash during the removal (mvcc-7)", async () => {
    const f = await Fixture.open({ compactionRowsMax: 1 });
    for (let at = 0; at < 6; at++) f.put(`k${at}`, "1");
    for (let at = 0; at < 5; at++) f.delete(`k${at}`);
    const at = f.delete("k5");
    await crashEverywhere(f, at, async (again) => {
      assert.deepEqual(await changesFrom(again, at), [`delete k5 ${at}`]);
      await settled(again);
      assert.deepEqual(await changesFrom(again, at), [`delete k5 ${at}`]);
      assert.equal(again.store.keyCount, 0);
    });
  });

  it("waits until no pin needs its records (mvcc-8)", async () => {
    const f = await Fixture.open();
    f.put("a", "1");
    const txn = f.store.beginWrite();
    const pin = f.store.pin(txn.position);
    txn.put(k("b"), bytes("1"), 0n);
    const inside = f.store.pin(txn.position);
    txn.deleteRange(k("a"), null, 1);
    const revision = txn.end();
    f.seal();
    const outcome = f.compact(revision);
    for (let iteration = 0; iteration < 20; iteration++)
      await new Promise((resolve) => setImmediate(resolve));
    assert.equal(f.buffer.totals(Bucket.keys).count, 3);
    pin.release();
    for (let iteration = 0; iteration < 20; iteration++)
      await new Promise((resolve) => setImmediate(resolve));
    assert.equal(
      f.buffer.totals(Bucket.keys).count,
      3,
      "a position within a revision also needs what its later changes replaced",
    );
    const rows = await rangeAt(f.store, query("a", ""), inside);
    assert.deepEqual(rows.rows.map(show), ["a=1 2/2/1", "b=1 3/3/1"]);
    inside.release();
    if (outcome.kind === "scheduled") await outcome.done;
    assert.equal(f.buffer.totals(Bucket.keys).count, 2);
  });

  it("never commits a part of a long write (mvcc-12)", async () => {
    const f = await Fixture.open({ compactionRowsMax: 1 });
    for (let at = 0; at < 4; at++) f.put("a", String(at));
    await f.buffer.drain();
    const outcome = f.compact(5);
    while (f.buffer.totals(Bucket.keys).count === 4)
      await new Promise((resolve) => setImmediate(resolve));
    const txn = f.store.beginWrite();
    txn.put(k("b"), bytes("1"), 0n);
    assert.equal(f.store.isCompacting, true, "it is still removing records");
    for (let iteration = 0; iteration < 100; iteration++)
      await new Promise((resolve) => setImmediate(resolve));
    const key = toRevisionKey(txn.main, 0, false);
    const recordKey = Buffer.concat([Buffer.from([Bucket.keys]), key]);
    assert.equal(f.backend.getSync(recordKey), undefined, "no part of the write is committed");
    txn.end();
    f.seal();
    if (outcome.kind === "scheduled") await outcome.done;
    assert.equal(f.store.revision, 6);
    await f.buffer.drain();
    assert.notEqual(f.backend.getSync(recordKey), undefined);
  });

  it("lets a reader with a hold pass a raise that is not committed yet", async () => {
    const f = await Fixture.open();
    f.put("a", "1");
    await f.buffer.drain();
    f.store.hold(2);
    f.store.raise(7);
    f.seal();
    assert.deepEqual(await changesFrom(f, 2), ["put a 2", "put  9"]);
  });

  it("does not begin to wait for a reader once the store is closed", async () => {
    const f = await Fixture.open();
    for (const value of ["1", "2"]) f.put("a", value);
    f.store.hold(2);
    f.compact(3);
    let isClosed = false;
    void f.store.close().then(() => (isClosed = true));
    for (let iteration = 0; iteration < 100; iteration++) await testScheduler.turn();
    assert.ok(isClosed);
  });

  it("stops when the store closes, and continues after the next start", async () => {
    const f = await Fixture.open({ compactionRowsMax: 1 });
    for (let at = 0; at < 20; at++) f.put("a", String(at));
    f.compact(20);
    const again = await f.reopened();
    await settled(again);
    assert.equal(again.buffer.totals(Bucket.keys).count, 2);
    assert.deepEqual(again.store.compactHashes, [], "a resumed compaction has no valid hash");
  });
});
