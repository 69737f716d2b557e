import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { describe, it } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";
import * as fc from "fast-check";

import { LogReaders } from "../../../../../node/replica/consensus/log-readers.ts";
import { CatchUps } from "../../../../../node/replica/consensus/catch-ups.ts";
import { LogRetention } from "../../../../../node/replica/upkeep/log-retention.ts";
import { CopyProgress } from "../../../../../node/base/stats/copy-progress.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";
import { putRequest } from "../../../../../src/api/gen/kv.ts";
import "../../../../support/seed.ts";
import { until } from "../../../../support/tools.ts";
import { LogDisk } from "../../../../model/simulation/log-device.ts";
import { entryData, MachineFixture, text } from "../../../../support/fixtures/state-machine.ts";
import { append, entry, openOn, SMALL_SEGMENT } from "../../../../model/simulation/wal-harness.ts";

const VALUE = Buffer.alloc(1_000, 7);
const MARGIN_BYTES = 8 * SMALL_SEGMENT;
const PEER = 2n;

/** A log and a store with the same entries, of which the store has flushed all. */
async function withEntries(count: number, readers: LogReaders, disk: LogDisk = new LogDisk()) {
  const { wal } = await openOn(disk);
  const fixture = await MachineFixture.open();
  const write = async (more: number, isFlushed = true): Promise<void> => {
    for (let at = 0; at < more && !wal.full; at++) {
      const index = fixture.nextIndex;
      const value = putRequest({ key: text("k"), value: VALUE });
      const data = entryData(index, { kind: "put", value });
      await append(wal, [entry(index, 1, data)]);
      fixture.applyData(data);
    }
    await fixture.machine.buffer.drain();
    if (isFlushed) await fixture.machine.buffer.flush();
  };
  await write(count);
  const space = { isFull: false, logRoomBytes: Infinity, fits: true };
  const raft = { progress: [{ id: PEER, match: 0 }], commit: Infinity };
  const catchUps = new CatchUps({
    raftStatus: () => raft,
    logger: silentLogger,
    dataDir: { space: { fits: () => space.fits } },
  });
  const retention = new LogRetention({
    wal,
    readers,
    catchUps,
    copy: new CopyProgress(0),
    onReleased: (first) => catchUps.maybeGiveUp(first),
    machine: () => fixture.machine,
    storePath: () => tmpdir(),
    disk: space,
    catchUpEntries: 10,
    marginBytes: MARGIN_BYTES,
    logger: silentLogger,
    onFatal: (error) => {
      throw error;
    },
  });
  const { buffer } = fixture.machine;
  const usualBytes = (): number => buffer.liveBytes + MARGIN_BYTES;
  return { wal, retention, write, space, catchUps, raft, buffer, usualBytes };
}

describe("LogRetention", () => {
  it("keeps the entries that the store has applied but not flushed", async () => {
    const { wal, retention, write } = await withEntries(60, new LogReaders(false, 0));
    await write(200, false);
    retention.tick(0);
    const first = wal.firstIndex();
    assert.ok(first > 1 && first <= 61, `the log begins with ${first}`);
    await retention.settle();
  });

  it("keeps what a named reader has not acknowledged, until it is silent for too long", async () => {
    const readers = new LogReaders(false, 0);
    readers.begin("archive", 20, 0);
    const { wal, retention } = await withEntries(60, readers);
    retention.tick(1_000);
    assert.ok(wal.firstIndex() <= 21, `the log begins with ${wal.firstIndex()}`);
    readers.acknowledge("archive", 40, 2_000);
    retention.tick(3_000);
    const first = wal.firstIndex();
    assert.ok(first > 21 && first <= 41, `the log begins with ${first}`);
    retention.tick(700_000);
    assert.ok(wal.firstIndex() > first, `the log begins with ${wal.firstIndex()}`);
    await retention.settle();
  });

  it("releases only the oldest entries when the log is too large", async () => {
    const readers = new LogReaders(false, 0);
    readers.begin("archive", 0, 0);
    const { wal, retention, write, usualBytes } = await withEntries(20, readers);
    retention.tick(1_000);
    assert.equal(wal.firstIndex(), 1);
    await write(200);
    assert.ok(wal.bytesOnDisk > usualBytes(), `${wal.bytesOnDisk} bytes`);
    retention.tick(2_000);
    assert.ok(wal.bytesOnDisk <= usualBytes(), `${wal.bytesOnDisk} bytes`);
    const kept = wal.lastIndex() - wal.firstIndex();
    assert.ok(kept > 20 && kept < 200, `${kept} entries are kept`);
    await retention.settle();
  });

  it("exceeds its usual size for a peer during its copy, and then until the peer stalls", async () => {
    const { wal, retention, write, catchUps, raft } = await withEntries(
      20,
      new LogReaders(false, 0),
    );
    const inAnHour = performance.now() + 3_600_000;
    await catchUps.during(PEER, 20, async () => {
      await write(300);
      retention.tick(inAnHour);
      assert.ok(wal.firstIndex() <= 21, `the log begins with ${wal.firstIndex()}`);
    });
    raft.progress[0].match = 100;
    const nowMs = performance.now() + 20_000;
    for (const atMs of [nowMs, nowMs + 20_000]) retention.tick(atMs);
    const first = wal.firstIndex();
    assert.ok(first > 21 && first <= 101, `the log begins with ${first}`);
    retention.tick(nowMs + 40_000);
    assert.ok(wal.firstIndex() > 280, `the log begins with ${wal.firstIndex()}`);
    await retention.settle();
  });

  it("takes no more than it leaves free, and nothing for the copy that is then given up", async () => {
    const { wal, retention, write, catchUps, space } = await withEntries(
      20,
      new LogReaders(false, 0),
    );
    const failing = catchUps.during(PEER, 20, async (givenUp) => {
      await write(300);
      space.logRoomBytes = MARGIN_BYTES;
      retention.tick(0);
      assert.ok(givenUp.aborted);
      assert.ok(wal.bytesOnDisk <= MARGIN_BYTES, `${wal.bytesOnDisk} bytes`);
      assert.ok(wal.firstIndex() < 280, `the log begins with ${wal.firstIndex()}`);
      throw new Error("cut off");
    });
    await assert.rejects(failing, /cut off/);
    retention.tick(0);
    assert.ok(wal.firstIndex() > 280, `the log begins with ${wal.firstIndex()}`);
    await retention.settle();
  });

  it("waits for a moment after a transfer has failed, whose last reply may be lost", async () => {
    const { wal, retention, write, catchUps } = await withEntries(20, new LogReaders(false, 0));
    await assert.rejects(catchUps.during(PEER, 20, () => Promise.reject(new Error("cut off"))));
    await write(40);
    retention.tick(0);
    assert.ok(wal.firstIndex() <= 21, `the log begins with ${wal.firstIndex()}`);
    retention.tick(performance.now() + 31_000);
    assert.ok(wal.firstIndex() > 21, `the log begins with ${wal.firstIndex()}`);
    await retention.settle();
  });

  it("gives up a copy during which the disk fills, but not one that began on a full disk", async () => {
    const { retention, catchUps, space } = await withEntries(20, new LogReaders(false, 0));
    const isGivenUp = () =>
      catchUps.during(PEER, 20, async (givenUp) => {
        space.fits = false;
        retention.tick(0);
        return givenUp.aborted;
      });
    assert.deepEqual([await isGivenUp(), await isGivenUp()], [true, false]);
    await retention.settle();
  });

  it("ends the hold of a seed when its own standby begins to read", () => {
    const readers = new LogReaders(false, 0);
    readers.begin("seed", 20, 0, 3_600_000);
    readers.begin("follower-1", 30, 0);
    assert.ok(readers.isCopying);
    readers.begin("follower-2", 20, 100_000);
    assert.ok(!readers.isCopying);
    assert.equal(readers.firstNeeded(101_000), 21);
    readers.acknowledge("follower-2", 50, 102_000);
    assert.equal(readers.firstNeeded(103_000), 31);
  });

  it("keeps the writes during a seed while its standby catches up, but not if it falls further behind", async () => {
    const readers = new LogReaders(false, 0);
    readers.begin("seed", 20, 0, 100_000);
    const { wal, retention, write } = await withEntries(400, readers);
    retention.tick(99_000);
    readers.begin("follower-1", 20, 99_000);
    for (let index = 20; index <= 100; index += 20) {
      readers.acknowledge("follower-1", index, 100_000);
      await write(10);
      retention.tick(150_000);
      assert.ok(wal.firstIndex() <= index + 1, `the log begins with ${wal.firstIndex()}`);
    }
    await write(150);
    readers.acknowledge("follower-1", 101, 160_000);
    retention.tick(160_000);
    assert.ok(wal.firstIndex() > 102, `the log begins with ${wal.firstIndex()}`);
    await retention.settle();
  });

  it("returns to its usual size when no standby has started in a seed's time", async () => {
    const readers = new LogReaders(false, 0);
    readers.begin("seed", 20, 0, 100_000);
    const { wal, retention, write, usualBytes } = await withEntries(400, readers);
    for (const nowMs of [99_000, 101_000]) retention.tick(nowMs);
    readers.begin("archive", 400, 101_000);
    await write(300);
    retention.tick(102_000);
    assert.ok(wal.bytesOnDisk <= usualBytes(), `${wal.bytesOnDisk} bytes`);
    await retention.settle();
  });

  it("does not wait for readers once little of the disk is free", async () => {
    const readers = new LogReaders(false, 0);
    readers.begin("archive", 0, 0);
    const { wal, retention, space } = await withEntries(40, readers);
    retention.tick(1_000);
    assert.equal(wal.firstIndex(), 1);
    space.logRoomBytes = 0;
    retention.tick(2_000);
    assert.ok(wal.firstIndex() > 1, `the log begins with ${wal.firstIndex()}`);
    await retention.settle();
  });

  it("does not wait for readers on a full disk", async () => {
    const readers = new LogReaders(false, 0);
    readers.begin("archive", 0, 0);
    const disk = new LogDisk();
    disk.roomBytes = 8_192 + 6 * SMALL_SEGMENT;
    const { wal, retention } = await withEntries(1_000, readers, disk);
    assert.ok(wal.full);
    retention.tick(1_000);
    assert.ok(wal.firstIndex() > 1, `the log begins with ${wal.firstIndex()}`);
    await until("the log has space again", 60_000, () => !wal.full);
    await retention.settle();
  });
});

const STEP = fc.tuple(
  fc.constantFrom(
    ...(["write", "write", "write", "writeUnflushed", "read", "acknowledge"] as const),
    ...(["seed", "beginCopy", "endCopy", "failCopy", "peerAcknowledges", "room", "wait"] as const),
  ),
  fc.integer({ min: 1, max: 100 }),
);

it("after any history, the log has what is needed and fits, and is within its allowance", () =>
  fc.assert(
    fc.asyncProperty(fc.array(STEP, { minLength: 25, maxLength: 40 }), async (steps) => {
      const readers = new LogReaders(false, 0);
      const world = await withEntries(5, readers);
      const { wal, retention, write, space, catchUps, raft, buffer, usualBytes } = world;
      let [nowMs, readIndex, seedIndex, seedUntilMs] = [performance.now(), 0, 0, 0];
      let transfer: { index: number; resolve(): void; reject(error: Error): void } | null = null;
      let isOpening = false;
      /** At least what was written during copies, and is still in the log. */
      let copiedBytes = 0;
      retention.tick(nowMs);
      for (const [step, amount] of steps) {
        const [writtenBefore, last] = [wal.counters.bytes, wal.lastIndex()];
        if (step.startsWith("write")) await write(amount, step === "write");
        if (step === "read") readers.begin("reader", (readIndex = last), nowMs);
        if (step === "acknowledge" && readIndex > 0)
          readers.acknowledge("reader", (readIndex = Math.min(last, readIndex + amount)), nowMs);
        if (step === "seed") {
          [seedIndex, seedUntilMs] = [last, nowMs + 2_500];
          readers.begin("seed", last, nowMs, 2_500);
        }
        if (step === "beginCopy" && transfer === null) {
          const { promise } = (transfer = { ...Promise.withResolvers<void>(), index: last });
          catchUps.during(PEER, last, () => promise).catch(() => {});
        }
        if ((step === "endCopy" || step === "failCopy") && transfer !== null) {
          isOpening = step === "endCopy";
          if (isOpening) transfer.resolve();
          else transfer.reject(new Error("cut off"));
          transfer = null;
        }
        if (step === "peerAcknowledges" && transfer === null) raft.progress[0].match = last;
        if (step === "room") space.logRoomBytes = amount > 50 ? Infinity : amount * SMALL_SEGMENT;
        if (step === "wait") nowMs += 1_000;
        await nextIteration();

        const [firstBefore, bytesBefore] = [wal.firstIndex(), wal.bytesOnDisk];
        const { durableIndex } = buffer;
        retention.tick(nowMs);
        const [first, bytes] = [wal.firstIndex(), wal.bytesOnDisk];
        const keeps = (index: number): boolean => first <= Math.max(firstBefore, index + 1);
        const isSeeding = nowMs <= seedUntilMs;
        if (transfer !== null || isOpening || isSeeding)
          copiedBytes += wal.counters.bytes - writtenBefore;

        assert.ok(keeps(durableIndex), "the log has what the store lacks");
        if (bytesBefore <= space.logRoomBytes) {
          assert.ok(keeps(transfer?.index ?? Infinity), "a transfer keeps its entries");
          assert.ok(!isSeeding || keeps(seedIndex), "a seed keeps its entries");
          if (bytesBefore <= usualBytes() && readIndex > 0)
            assert.ok(keeps(readIndex), "a reader keeps its entries");
        }
        const allowance = Math.max(usualBytes(), copiedBytes + MARGIN_BYTES);
        if (bytes > Math.min(allowance, space.logRoomBytes)) {
          wal.release(durableIndex);
          assert.equal(wal.firstIndex(), first, "beyond its allowance, nothing can be released");
        }
        copiedBytes = Math.min(copiedBytes, bytesBefore);
        await retention.settle();
      }
    }),
    { numRuns: 40 },
  ));
