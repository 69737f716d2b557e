import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";

import { SegmentAllocator } from "../../../../src/wal/segment-allocator.ts";

describe("SegmentAllocator", () => {
  it("begins the next segment at once when the log takes the one that it has waited for", async () => {
    const created: number[] = [];
    let isWaiting = true;
    const allocator = new SegmentAllocator({
      device: { create: async (_name, size) => void created.push(size) },
      segmentBytes: 16_384,
      firstBytes: 4096,
      roomBytes: () => Infinity,
      empty: [],
      generation: 1,
      newestBytes: 0,
      needed: () => 1,
      onReady: () => {
        if (isWaiting) isWaiting = allocator.take(0) === null;
      },
      onFull: () => {},
      onFailure: assert.ifError,
    });
    assert.equal(allocator.take(0), null);
    await setImmediate();
    assert.deepEqual(created, [4096, 8192]);
    assert.equal(allocator.take(0)?.size, 8192);
  });
});
