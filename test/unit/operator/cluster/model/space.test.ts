import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { valueOf } from "../../../../../operator/cluster/model/observed-state.ts";
import { isDiskLow } from "../../../../../operator/cluster/model/space.ts";
import { observedStateOf } from "../../../../support/fixtures/observed.ts";

const MIB = 2 ** 20;

/** All sizes are in mebibytes. */
function isLow(sizes: { volume: number; total: number; free: number; data: number }): boolean {
  const state = valueOf(observedStateOf().members.get("kv-0")?.state) ?? assert.fail("no state");
  const size = { freeBytes: sizes.free * MIB, totalBytes: sizes.total * MIB };
  const disk = { isFull: false, size, quotaUsedBytes: null };
  return isDiskLow({ ...state, disk, dbSizeInUse: sizes.data * MIB }, sizes.volume * MIB);
}

describe("a disk is low", () => {
  it("before a member on a small volume rejects writes, although more than a third is free", () => {
    assert.equal(isLow({ volume: 512, total: 512, free: 200, data: 95 }), true);
    assert.equal(isLow({ volume: 512, total: 512, free: 200, data: 1 }), false);
  });

  it("by the size of the claim, if the volume is a folder on a larger file system", () => {
    assert.equal(isLow({ volume: 8192, total: 1_000_000, free: 50_000, data: 100 }), false);
    assert.equal(isLow({ volume: 8192, total: 1_000_000, free: 1_000, data: 100 }), true);
  });
});
