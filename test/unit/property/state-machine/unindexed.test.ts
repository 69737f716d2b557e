import assert from "node:assert/strict";
import { it } from "node:test";
import * as fc from "fast-check";
import { Bucket } from "../../../../src/backend/buckets.ts";
import type { BackendBuffer } from "../../../../src/backend/buffer.ts";
import { UnindexedState } from "../../../../src/state-machine/unindexed.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";
import { MemoryBackend } from "../../../support/memory-backend.ts";
import { runs } from "../../../support/runs.ts";

const steps = fc.array(
  fc.tuple(fc.constantFrom("put", "put", "delete", "compact"), fc.constantFrom("a", "b", "c")),
  { maxLength: 30, size: "max" },
);

async function storeAfter(history: readonly (readonly [string, string])[]): Promise<MemoryBackend> {
  const backend = new MemoryBackend();
  const fixture = await MachineFixture.open({ backend });
  for (const [step, key] of history) {
    if (step === "compact") {
      fixture.compact(fixture.machine.store.revision);
      await fixture.iterations(50);
      assert.equal(fixture.machine.store.isCompacting, false);
    } else {
      const reply = step === "put" ? fixture.put(key) : fixture.deleteRange(key);
      if (reply.kind === "op") reply.pin?.release();
    }
  }
  await fixture.machine.buffer.drain();
  return backend;
}

const totalsOf = (buffer: BackendBuffer): string[] =>
  Object.values(Bucket).map((bucket) => String(buffer.totals(bucket)));

it("a state without an index accepts any history, and has the revision and the raise of a member", async () => {
  await fc.assert(
    fc.asyncProperty(steps, async (history) => {
      const state = await UnindexedState.open(await storeAfter(history));
      const { machine } = await MachineFixture.open({ backend: await storeAfter(history) });
      assert.equal(state.revision, machine.store.revision);
      state.raiseTo(state.revision + 1000);
      machine.store.raise(1000);
      assert.deepEqual(totalsOf(state.buffer), totalsOf(machine.buffer));
      await machine.store.close();
    }),
    { numRuns: runs(1000) },
  );
});
