import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { ArchiveStore } from "../../../../../src/backup/archiver/archive-store.ts";
import { ArchiveState } from "../../../../../src/backup/archiver/state.ts";
import { Upkeep } from "../../../../../src/backup/archiver/upkeep.ts";
import { ClaimStore } from "../../../../../src/backup/claim.ts";
import { systemTime as time } from "../../../../../src/process/time.ts";
import { StoredHistory } from "../../../../support/stored-archive.ts";
import { scratch } from "../../../node/cli/offline/fixture.ts";
import { MachineFixture } from "../../state-machine/fixture.ts";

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
      findLostFile: async () => null,
      isDue: () => isDue,
      make: async () => writer.markedIndex + 2,
      clean: async () => ++count,
    },
    state: new ArchiveState(time),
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
