import assert from "node:assert/strict";
import { it } from "node:test";
import * as fc from "fast-check";
import type { Key } from "../../../../src/base/bytes.ts";
import { positionsInKeyOrder } from "../../../../src/mvcc/key-order.ts";
import { runs } from "../../../support/runs.ts";

/** Few different parts give many equal keys, and keys that are prefixes of others. */
const part = fc.constantFrom("\0", "\x01", "a", "b", "\xff", "/registry/pods/");
const key = fc.array(part, { maxLength: 5 }).map((parts) => parts.join("") as Key);

it("keys are sorted by their bytes, and equal ones stay in their order", () => {
  fc.assert(
    fc.property(fc.array(key, { maxLength: 600, size: "max" }), (keys) => {
      const bytes = keys.map((each) => Buffer.from(each, "latin1"));
      const expected = [...keys.keys()].toSorted((a, b) =>
        Buffer.compare(bytes[a] as Buffer, bytes[b] as Buffer),
      );
      assert.deepEqual([...positionsInKeyOrder(keys)], expected);
    }),
    { numRuns: runs(1000) },
  );
});

it("sorts thousands of keys of which each is a prefix of the one before", () => {
  const keys = Array.from({ length: 5_000 }, (_, at) => "a".repeat(5_000 - at) as Key);
  assert.deepEqual([...positionsInKeyOrder(keys)], [...keys.keys()].toReversed());
});
