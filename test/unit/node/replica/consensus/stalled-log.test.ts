// @slow
/** Entries that are only in the WAL are read without holding up the Raft loop. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { setImmediate } from "node:timers/promises";
import { MemberRaftStorage } from "../../../../../node/replica/consensus/raft-storage.ts";
import { Log } from "../../../../../src/raft/log.ts";
import type { Index } from "../../../../../src/raft/types.ts";
import { LogDisk } from "../../../../model/simulation/log-device.ts";
import { Cluster } from "./loop-member.ts";
import {
  append,
  entry,
  openOn,
  reset,
  run,
  state,
} from "../../../../model/simulation/wal-harness.ts";

const at = (index: number): Index => index as Index;

/** A WAL with the entries 1 to 3. */
async function open() {
  const disk = new LogDisk();
  const { wal, device } = await openOn(disk);
  await append(wal, run(1, 4, 1), state(2, 0, 0));
  const storage = new MemberRaftStorage(
    wal,
    () => assert.fail(),
    state(2, 0, 0),
    () => {},
  );
  const terms = () => storage.entries(at(1), at(4), Infinity, () => {})?.map(({ term }) => term);
  return { disk, wal, device, storage, terms };
}

it("a leader goes on leading while it reads for a follower, which catches up without another tick", async () => {
  const cluster = await Cluster.of(3);
  const [leader, behind] = [await cluster.elect(0), cluster.member(2)];
  cluster.isolate(behind);
  for (let count = 0; count < 100; count++) {
    leader.put("k");
    await cluster.settle();
  }
  await cluster.tick(6, [leader]);
  leader.raft.trim(0);
  cluster.heal();
  await cluster.withHeldDisk(leader, async () => {
    await cluster.tick(30);
    assert.deepEqual([leader.loop.softState.role, behind.version("k")], ["leader", 0]);
    assert.equal(cluster.heldDisks.get(leader.id)?.length, 1, "the read is not repeated");
  });
  assert.equal(behind.version("k"), 100);
  await cluster.close();
});

it("committed entries are not ready until they are loaded", async () => {
  const { storage } = await open();
  const log = new Log(storage, state(2, 0, 3), { applied: at(0), cachedBytesMax: 0 });
  assert.deepEqual([log.takeCommitted(), log.hasCommitted()], [[], false]);
  await setImmediate();
  assert.equal(log.takeCommitted().length, 3);
});

it("entries that were replaced after they were loaded are read again", async () => {
  const { wal, terms } = await open();
  terms();
  await setImmediate();
  await append(wal, run(3, 4, 2));
  assert.deepEqual(terms(), []);
  await setImmediate();
  assert.deepEqual(terms(), [1, 1, 2]);
});

for (const change of ["replaced", "released"]) {
  it(`entries that are ${change} during a load are not taken for damage`, async () => {
    const { wal, device } = await open();
    device.load = async (name, offset, length) => {
      const bytes = device.read(name, offset, length);
      if (change === "replaced") return await append(wal, run(3, 4, 2)).then(() => bytes);
      await reset(wal, 9, 2, state(2, 0, 9));
      throw new Error("ENOENT");
    };
    assert.deepEqual(await wal.load(at(1), at(4), Infinity), []);
  });
}

it("damage that a load finds is thrown in the Raft loop", async () => {
  const { disk, terms } = await open();
  for (const file of disk.files.values()) file.fill(0);
  terms();
  await setImmediate();
  assert.throws(terms, { code: "logCorruption" });
});

it("an entry that is larger than the window is loaded as a whole", async () => {
  const { wal } = await open();
  await append(wal, [entry(4, 1, new Uint8Array(1_500_000))]);
  assert.equal((await wal.load(at(4), at(5), 1))[0]?.data.length, 1_500_000);
});
