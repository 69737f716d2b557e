import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { describe, it } from "node:test";

import { LogReaders } from "../../../../node/consensus/log-readers.ts";
import { CatchUps } from "../../../../node/consensus/catch-ups.ts";
import { LogRetention } from "../../../../node/member/log-retention.ts";
import { silentLogger } from "../../../../src/base/ports.ts";
import { putRequest } from "../../../../src/api/gen/kv.ts";
import { until } from "../../../support/tools.ts";
import { LogDisk } from "../../../model/simulation/log-device.ts";
import { entryData, MachineFixture, text } from "../../../support/fixtures/state-machine.ts";
import { append, entry, openOn, SMALL_SEGMENT } from "../../../model/simulation/wal-harness.ts";

const VALUE = Buffer.alloc(1_000, 7);
const SEGMENTS_MAX = 8;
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
  const space = { isLow: false, hasRoom: true, fits: true };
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
    onReleased: (first) => catchUps.maybeGiveUp(first),
    machine: () => fixture.machine,
    storePath: () => tmpdir(),
    disk: { isFull: false, isLogDiskLow: () => space.isLow, hasRoomForCopies: () => space.hasRoom },
    catchUpEntries: 10,
    bytesMax: SEGMENTS_MAX * SMALL_SEGMENT,
    logger: silentLogger,
    onFatal: (error) => {
      throw error;
    },
  });
  return { wal, retention, write, space, catchUps, raft };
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
    const { wal, retention, write } = await withEntries(20, readers);
    retention.tick(1_000);
    assert.equal(wal.firstIndex(), 1);
    await write(200);
    assert.ok(wal.bytesOnDisk > SEGMENTS_MAX * SMALL_SEGMENT, `${wal.bytesOnDisk} bytes`);
    retention.tick(2_000);
    assert.ok(wal.bytesOnDisk <= SEGMENTS_MAX * SMALL_SEGMENT, `${wal.bytesOnDisk} bytes`);
    const kept = wal.lastIndex() - wal.firstIndex();
    assert.ok(kept > 20 && kept < 200, `${kept} entries are kept`);
    await retention.settle();
  });

  it("exceeds its size for a peer during its copy, and then until the peer stalls", async () => {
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

  it("keeps only its size without room, and nothing for the copy that is then given up", async () => {
    const { wal, retention, write, catchUps, space } = await withEntries(
      20,
      new LogReaders(false, 0),
    );
    const failing = catchUps.during(PEER, 20, async (givenUp) => {
      await write(300);
      space.hasRoom = false;
      retention.tick(0);
      assert.ok(givenUp.aborted);
      assert.ok(wal.bytesOnDisk <= SEGMENTS_MAX * SMALL_SEGMENT, `${wal.bytesOnDisk} bytes`);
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
    await write(300);
    retention.tick(0);
    assert.ok(wal.firstIndex() <= 21, `the log begins with ${wal.firstIndex()}`);
    retention.tick(performance.now() + 31_000);
    assert.ok(wal.firstIndex() > 280, `the log begins with ${wal.firstIndex()}`);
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
    assert.equal(readers.firstInProgress(100_000), 21);
    readers.begin("follower-2", 20, 100_000);
    assert.equal(readers.firstInProgress(101_000), 21);
    readers.acknowledge("follower-2", 50, 102_000);
    assert.equal(readers.firstInProgress(103_000), 51);
  });

  it("exceeds its size for a seed until its time is over, and for a reader while it advances", async () => {
    const readers = new LogReaders(false, 0);
    readers.begin("seed", 20, 0, 100_000);
    const { wal, retention } = await withEntries(400, readers);
    retention.tick(99_000);
    assert.ok(wal.firstIndex() <= 21, `the log begins with ${wal.firstIndex()}`);
    readers.begin("standby", 20, 99_000);
    readers.acknowledge("standby", 100, 100_000);
    retention.tick(150_000);
    const first = wal.firstIndex();
    assert.ok(first > 21 && first <= 101, `the log begins with ${first}`);
    assert.deepEqual(readers.named, [["standby", 100]]);
    readers.acknowledge("standby", 100, 160_000);
    retention.tick(170_000);
    assert.ok(wal.bytesOnDisk <= SEGMENTS_MAX * SMALL_SEGMENT, `${wal.bytesOnDisk} bytes`);
    await retention.settle();
  });

  it("does not wait for readers once little of the disk is free", async () => {
    const readers = new LogReaders(false, 0);
    readers.begin("archive", 0, 0);
    const { wal, retention, space } = await withEntries(40, readers);
    retention.tick(1_000);
    assert.equal(wal.firstIndex(), 1);
    space.isLow = true;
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
