// @slow
/** The estimate of the index, against what V8 has allocated for it. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Key } from "../../../../src/base/bytes.ts";
import { estimateIndexSize } from "../../../../src/mvcc/index-size.ts";
import { TreeIndex } from "../../../../src/mvcc/tree-index.ts";
import { usedMemory } from "../../../support/used-memory.ts";

const KEYS = 50_000;

describe("the estimated size of the index", () => {
  const kept: TreeIndex[] = [];
  for (const [what, keyBytes, puts, keyOf] of [
    ["short keys that were written once", 16, 6 * KEYS, (put: number) => put],
    ["long keys in no order", 200, KEYS, (put: number) => (put * 7_919) % KEYS],
    ["keys that were overwritten", 16, 2 * KEYS, (put: number) => put % KEYS],
    ["few keys with many revisions", 16, 8 * KEYS, (put: number) => put % 1_000],
  ] as const) {
    it(`is within a quarter of the truth for ${what}`, (t) => {
      const before = usedMemory();
      const index = new TreeIndex(0);
      kept.push(index);
      for (let put = 0; put < puts; put++)
        index.put(String(keyOf(put)).padStart(keyBytes, "0") as Key, put + 2, 0);
      const [estimate, after] = [estimateIndexSize(index, puts, 0), usedMemory()];
      const heapError = estimate.heapBytes - (after.heapBytes - before.heapBytes);
      assert.ok(Math.abs(heapError) < estimate.bytes / 4, `the heap is off by ${heapError} bytes`);
      const ratio = estimate.bytes / (after.bytes - before.bytes);
      t.diagnostic(`estimate / truth: ${ratio.toFixed(2)}`);
      assert.ok(ratio > 0.75 && ratio < 1.25, `the estimate is ${ratio} times the truth`);
    });
  }
});
