/** Ranges over several leaves of the index, with records in the cache, pending, in the backend, and in value files. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import type { RangeQuery } from "../../../../src/mvcc/range.ts";
import { runs } from "../../../support/runs.ts";
import { openValueFiles } from "../../../support/value-files.ts";
import { bytes, Fixture, k, showOutcome } from "../../../support/fixtures/mvcc.ts";
import { Model } from "./model.ts";

const KEYS = 500;
const ENTRIES = 40;
const keyOf = (place: number): string => `k${String(place).padStart(3, "0")}`;
const key = fc.nat(KEYS).map((place) => k(keyOf(place)));
const bound = fc.oneof({ weight: 6, arbitrary: fc.constant(0) }, fc.nat(ENTRIES));
const query: fc.Arbitrary<RangeQuery> = fc.record({
  key,
  end: fc.oneof(key, fc.constantFrom(null, k(""), k(""))),
  revision: fc.nat(ENTRIES),
  limit: fc.constantFrom(0, 1, 30, 200),
  countOnly: fc.constantFrom(false, false, false, true),
  keysOnly: fc.constantFrom(false, false, true),
  sortOrder: fc.constantFrom("none", "none", "ascend", "descend"),
  sortTarget: fc.constantFrom("key", "key", "key", "version", "create", "mod", "value"),
  minMod: bound,
  maxMod: bound,
  minCreate: bound,
  maxCreate: bound,
});

/** Creates, changes, deletes and recreates keys all over the index. The last entries stay pending. */
async function fill(fixture: Fixture, model: Model): Promise<void> {
  for (let entry = 0; entry < ENTRIES; entry++) {
    const main = ++model.revision;
    fixture.write((txn) => {
      let sub = 0;
      for (let at = 0; at < 40; at++) {
        const name = keyOf((entry * 53 + at * 13) % KEYS);
        if ((entry + at) % 5 === 0) {
          sub += model.deleteRange(main, sub, name, null).length;
          txn.deleteRange(k(name), null, 1);
          continue;
        }
        const value = `${at}/${entry} `.repeat(at % 3 === 0 ? 300 : 3);
        model.put(main, sub++, name, value, 0n);
        txn.put(k(name), bytes(value), 0n);
      }
    });
    if (entry < ENTRIES - 2) await fixture.buffer.drain();
  }
}

describe("a store of many keys with value files", () => {
  it("answers ranges at all revisions like the model", async () => {
    await using files = await openValueFiles(64 * 1024);
    const fixture = await Fixture.open({ ...files, cacheBytesMax: 16 * 1024 });
    const model = new Model();
    await fill(fixture, model);
    assert.ok(readdirSync(files.directory).some((name) => name.endsWith(".values")));
    await fc.assert(
      fc.property(query, async (asked) => {
        assert.deepEqual(showOutcome(await fixture.store.range(asked)), model.range(asked));
        assert.equal(fixture.store.pinCount, 0);
      }),
      { numRuns: runs(200) },
    );
    await fixture.buffer.drain();
  });
});
