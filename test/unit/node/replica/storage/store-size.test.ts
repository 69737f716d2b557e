import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { DiskSpace } from "../../../../../node/replica/storage/disk-space.ts";
import { StoreSpace } from "../../../../../node/replica/storage/store-size.ts";
import { MachineFixture } from "../../../../support/fixtures/state-machine.ts";

describe("the size of the store", () => {
  it("covers all records before the files are measured for the first time", async () => {
    const before = await MachineFixture.open();
    before.put("key", "x".repeat(1_000));
    await before.machine.buffer.drain();
    await before.machine.buffer.flush();
    const { machine } = await MachineFixture.open({ backend: before.backend.crash(0) });
    const space = new StoreSpace(() => machine);
    assert.ok(machine.buffer.liveBytes > 1_000);
    assert.ok(space.bytes >= machine.buffer.liveBytes);
  });

  it("is reduced on a full disk only after a compaction has removed all its records", async (t) => {
    const fixture = await MachineFixture.open({ compactionRows: 10 });
    const { machine, backend } = fixture;
    for (let at = 0; at < 200; at++) fixture.put(`key${at}`, "x".repeat(1_000));
    await machine.buffer.drain();
    const space = new StoreSpace(() => machine);
    await space.sample();
    const before = space.bytes;
    // As on a real disk, removed records keep their space until the rewrite.
    t.mock.method(backend, "fileBytes", () => Promise.resolve(before));
    const removedAtRewrite: number[] = [];
    t.mock.method(backend, "compact", () => {
      removedAtRewrite.push(machine.store.counts.compactedRecords);
      return Promise.resolve();
    });
    const disk = { isFull: true, size: { free: 0 } } as DiskSpace;

    fixture.purge("key", "kez");
    while (machine.store.isCompacting) {
      await space.maybeReclaim(disk);
      await fixture.iterations(1);
    }
    await space.maybeReclaim(disk);
    assert.deepEqual(removedAtRewrite, [200]);
  });
});
