import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { ArchiveStore } from "../../../../../src/backup/archiver/archive-store.ts";
import { Bases } from "../../../../../src/backup/archiver/bases.ts";
import { ArchiveState } from "../../../../../src/backup/archiver/state.ts";
import { Upkeep } from "../../../../../src/backup/archiver/upkeep.ts";
import { ClaimStore } from "../../../../../src/backup/claim.ts";
import { systemTime as time } from "../../../../../src/process/time.ts";
import { StoredHistory, TieredStore } from "../../../../support/stored-archive.ts";
import { scratch } from "../../../../support/fixtures/offline.ts";
import { MachineFixture } from "../../../../support/fixtures/state-machine.ts";

/** Counts the deletions in ten ticks, with an entry before each. A snapshot has entries that are stored only later. */
async function deletions(isDue) {
  using folder = scratch();
  const history = new StoredHistory(folder.path, "kv", await MachineFixture.open(), Date.now());
  history.write(1);
  await history.snapshot();
  const writer = {
    folder: history.folder,
    clusterId: 5n,
    storedIndex: 0,
    markedIndex: 0,
    storeTail: async () => null,
  };
  let count = 0;
  const upkeep = new Upkeep({
    archive: new ArchiveStore(new ClaimStore(folder.path), "kv"),
    bases: {
      open: async () => {},
      findLoss: async () => null,
      isDue: () => isDue,
      make: async () => writer.markedIndex + 2,
      clean: async () => ++count,
    },
    state: new ArchiveState(time),
    lineage: {},
    intervalMs: 5_000,
    time,
    logger: { info: () => {}, warn: () => {} },
    signal: new AbortController().signal,
  });
  await upkeep.enter(null, 1);
  for (; writer.markedIndex < 10; writer.markedIndex++) {
    upkeep.onTick(writer, false);
    await upkeep.settle();
  }
  return count;
}

describe("what is older than the window", () => {
  it("is deleted again and again, although snapshots come sooner than their log", async () => {
    assert.ok((await deletions(true)) > 1);
  });

  it("is deleted once until the next snapshot, although there is always more", async () => {
    assert.equal(await deletions(false), 1);
  });
});

describe("a snapshot that is due", () => {
  it("waits while the cluster is frozen", async () => {
    using folder = scratch();
    let count = 0;
    const upkeep = new Upkeep({
      archive: new ArchiveStore(new ClaimStore(folder.path), "kv"),
      bases: { isDue: () => true, make: async () => ++count },
      state: new ArchiveState(time),
      lineage: {},
      intervalMs: 5_000,
      time,
      logger: { info: () => {}, warn: () => {} },
      signal: new AbortController().signal,
    });
    const writer = { folder: "kv/5", clusterId: 5n, storeTail: async () => null };
    for (const isFrozen of [true, false]) {
      upkeep.onTick(writer, isFrozen);
      await upkeep.settle();
      assert.equal(count, isFrozen ? 0 : 1);
    }
  });
});

describe("a snapshot that a lifecycle rule has taken away", () => {
  /** Runs the chores of an archive with two snapshots, before and after `change`. */
  async function statusAfter(change) {
    using folder = scratch();
    const noon = Date.UTC(2026, 11, 19, 12);
    const history = new StoredHistory(folder.path, "kv", await MachineFixture.open(), noon);
    const keys = [];
    for (const _ of ["oldest", "newest"]) {
      history.write(10);
      keys.push(`${await history.snapshot()}/snapshot.db.gz`);
    }
    const store = new TieredStore(folder.path);
    const archive = new ArchiveStore(store, "kv");
    const { signal } = new AbortController();
    const day = 86_400_000;
    const now = () => history.nowMs;
    const bases = new Bases({ archive, everyMs: day, windowMs: day, signal, now, lineage: {} });
    const state = new ArchiveState(time);
    const logger = { info: () => {}, warn: () => {} };
    const upkeep = new Upkeep({
      archive,
      bases,
      state,
      lineage: {},
      intervalMs: 0,
      time,
      logger,
      signal,
    });
    const indexes = { storedIndex: 20, markedIndex: 20 };
    const writer = { folder: "kv/5", clusterId: 5n, ...indexes, storeTail: async () => null };
    // A frozen cluster gets no snapshot, so one that has become due stays due.
    const isFrozen = true;
    await upkeep.enter((await archive.inventory(signal))[0], 1);
    for (let tick = 0; tick < 4; tick++) {
      if (tick === 2) change({ store, keys, root: folder.path });
      upkeep.onTick(writer, isFrozen);
      await upkeep.settle();
    }
    return { ...state.status(), isDue: bases.isDue(20, time.now()) };
  }

  it("is replaced if it is the newest one, and is in a cold tier", async () => {
    const { isDue } = await statusAfter(({ store, keys }) => store.coldKeys.add(keys[1]));
    assert.equal(isDue, true);
  });

  it("is a problem if it is the oldest one, and is in a cold tier", async () => {
    const { isDue, problem } = await statusAfter(({ store, keys }) => store.coldKeys.add(keys[0]));
    assert.match(problem?.message ?? "", /in a cold storage tier/);
    assert.equal(isDue, false);
  });

  it("shortens the restorable period if it is the oldest one, and is deleted", async () => {
    const status = await statusAfter(({ root, keys }) => rmSync(join(root, keys[0])));
    assert.deepEqual([status.restorableFrom, status.problem], ["2026-12-19T12:00:20Z", null]);
  });
});
