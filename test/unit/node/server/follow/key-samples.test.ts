/** The samples of inherited keys are reused only while new walks over all keys would find the same. */
import assert from "node:assert/strict";
import { it } from "node:test";
import * as fc from "fast-check";
import { sampleInherited, sampleWritten } from "../../../../../node/server/follow/key-samples.ts";
import type { Store } from "../../../../../src/mvcc/store.ts";
import { Fixture } from "../../../../support/fixtures/mvcc.ts";
import "../../../../support/seed.ts";

/** A view of the store that has not been sampled yet, and counts its walks. */
function counted(store: Store): Pick<Store, "range"> & { walks: number } {
  return {
    walks: 0,
    range(query) {
      if (query.end !== null) this.walks++;
      return store.range(query);
    },
  };
}

it("walks the keys again only after a sampled key has dropped out", async () => {
  const fixture = await Fixture.open();
  for (let at = 0; at < 100; at++) fixture.put(`k${at}`);
  const ended = fixture.store.revision;
  const store = counted(fixture.store);
  await sampleInherited(store, ended);
  // The oldest key stays the oldest when it changes.
  for (const key of ["k0", "k50", "new"]) fixture.put(key, "changed");
  fixture.delete("k51");
  await sampleInherited(store, ended);
  assert.deepEqual(await sampleWritten(store, ended, ended), []);
  assert.equal(store.walks, 3);
  fixture.put("k99", "changed");
  await sampleInherited(store, ended);
  assert.equal(store.walks, 6);
});

it("returns what new walks return, after any history", async () => {
  const kind = fc.constantFrom(
    "put",
    "put",
    "put",
    "put",
    "delete",
    "sample",
    "sample",
    "takeOver",
  );
  const steps = fc.array(fc.tuple(kind, fc.nat(40)), { minLength: 60, maxLength: 150 });
  const property = fc.asyncProperty(steps, async (history) => {
    const fixture = await Fixture.open();
    for (let at = 0; at < 30; at++) fixture.put(`k${at}`);
    let ended = fixture.store.revision;
    for (const [step, at] of history) {
      if (step === "put") fixture.put(`k${at}`, `${fixture.store.revision}`);
      else if (step === "delete") fixture.delete(`k${at}`);
      else if (step === "takeOver" && at < 5) ended = fixture.store.revision;
      else
        assert.deepEqual(
          await sampleInherited(fixture.store, ended),
          await sampleInherited(counted(fixture.store), ended),
        );
    }
  });
  await fc.assert(property, { numRuns: 50 });
});
