import assert from "node:assert/strict";
import { it } from "node:test";

import * as fc from "fast-check";

import { NumberMap } from "../../../../src/base/number-map.ts";
import { runs } from "../../../support/runs.ts";

/** Few different keys, and large ones as request numbers are. Keys with the same lower 32 bits want the same slot. */
const key = fc.oneof(
  fc.nat(40),
  fc.nat(20).map((at) => at * 16),
  fc.nat(20).map((at) => at * 2 ** 32),
  fc.nat(5).map((at) => 2 ** 47 + at),
);

const step = fc.record({ kind: fc.constantFrom("set", "set", "delete", "get"), key });

it("NumberMap has the entries of a Map, in the order of their keys", async () => {
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 300 }), (steps) => {
      const tested = new NumberMap<{ readonly at: number }>();
      const model = new Map<number, { readonly at: number }>();
      for (const [at, { kind, key }] of steps.entries()) {
        if (kind === "set") {
          tested.set(key, { at });
          model.set(key, { at });
        } else if (kind === "delete") {
          assert.equal(tested.delete(key), model.delete(key));
        }
        assert.deepEqual(tested.get(key), model.get(key));
        assert.equal(tested.has(key), model.has(key));
        assert.equal(tested.size, model.size);
      }
      const ordered = [...model].toSorted(([a], [b]) => a - b);
      assert.deepEqual([...tested.entries()], ordered);
      const isEven = ({ at }: { readonly at: number }): boolean => at % 2 === 0;
      assert.deepEqual(
        [...tested.values(isEven)],
        ordered.map(([, value]) => value).filter(isEven),
      );
    }),
    { numRuns: runs(300) },
  );
});

it("NumberMap leaves out entries that are deleted or added during an iteration", () => {
  const map = new NumberMap<{ readonly name: string }>();
  for (const [at, name] of ["a", "b", "c"].entries()) map.set(at, { name });
  const seen: string[] = [];
  for (const { name } of map.values()) {
    seen.push(name);
    map.delete(1);
    map.set(7, { name: "d" });
  }
  assert.deepEqual(seen, ["a", "c"]);
});
