import assert from "node:assert/strict";
import { it } from "node:test";
import { sortInSlices } from "../../../../src/base/sliced-sort.ts";

it("sortInSlices sorts any number of items, with a bounded number of comparisons in each slice", () => {
  for (const length of [0, 1, 2_048, 2_049, 6_000, 70_001]) {
    const items = Array.from({ length }, (_, at) => (at * 7_919) % 10_007);
    let comparisons = 0;
    const sorting = sortInSlices(items, (a, b) => {
      assert.ok(++comparisons < 40_000);
      return a - b;
    });
    let step = sorting.next();
    for (; step.done !== true; step = sorting.next()) comparisons = 0;
    assert.deepEqual(
      step.value,
      items.toSorted((a, b) => a - b),
    );
  }
});
