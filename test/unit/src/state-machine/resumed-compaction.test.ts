// @slow
/** A start after a compaction that a crash has interrupted. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { BackendIterator, BackendView } from "../../../../src/backend/backend.ts";
import { Bucket } from "../../../../src/backend/buckets.ts";
import { deadline } from "../../../support/deadline.ts";
import type { MemoryBackend } from "../../../support/memory-backend.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";

/** Makes every read take ten iterations of the event loop, except the first `quick` ones. */
function onSlowDisk(backend: MemoryBackend, quick: number): MemoryBackend {
  const view = backend.view.bind(backend);
  let reads = 0;
  backend.view = (): BackendView => {
    const point = view();
    const iterate: BackendView["iterate"] = (...range) => {
      const rows = point.iterate(...range);
      const next: BackendIterator["next"] = async (...size) => {
        for (let iteration = reads++ < quick ? 10 : 0; iteration < 10; iteration++)
          await setImmediate();
        return await rows.next(...size);
      };
      return { next, close: async () => await rows.close() };
    };
    return {
      iterate,
      getMany: async (keys) => await point.getMany(keys),
      close: async () => await point.close(),
    };
  };
  return backend;
}

describe("StateMachine: a start after an unfinished compaction", () => {
  for (let quick = 0; quick < 20; quick++)
    it(`does not report changes of the resumed compaction as damage, with a disk that is slow after ${quick} reads`, async () => {
      const fixture = await MachineFixture.open();
      for (let time = 0; time < 5; time++) fixture.put("a");
      await fixture.machine.buffer.drain();
      await fixture.machine.buffer.flush();
      fixture.compact(4);
      // Only the entry is stored, nothing of the compaction in the background.
      await fixture.machine.buffer.drain();
      const backend = onSlowDisk(fixture.backend.crash(1), quick);
      const again = await MachineFixture.open({ backend });
      assert.equal(again.machine.store.isCompacting, true);
      for (const inTime = deadline(); again.machine.store.isCompacting; inTime())
        await again.iterations(1);
      assert.deepEqual(again.fatal, []);
      const { count } = again.machine.buffer.totals(Bucket.keys);
      assert.equal(count, 3, "revisions 4, 5 and 6 are left");
    });
});
