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
      usedBytes: () => 1e6,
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

  it("keeps segments small and reuses them while the log is short, and doubles them as it grows", async () => {
    const created: [size: number, isReused: boolean][] = [];
    const used: { name: string; size: number }[] = [];
    const allocator = new SegmentAllocator({
      device: {
        create: async (_name, size, old) => void created.push([size / 4096, old !== null]),
        remove: async () => {},
      },
      segmentBytes: 16_384,
      firstBytes: 4096,
      usedBytes: () => used.reduce((sum, { size }) => sum + size, 0),
      roomBytes: () => Infinity,
      empty: [],
      generation: 1,
      newestBytes: 0,
      needed: () => 1,
      onReady: () => {},
      onFull: () => {},
      onFailure: assert.ifError,
    });
    const write = async (segments: number, keptMax: number): Promise<void> => {
      for (let count = 0; count < segments; count++) {
        await allocator.settled();
        if (used.length >= keptMax) for (const old of used.splice(0, 3)) allocator.release(old);
        await allocator.settled();
        used.push(allocator.take(0));
      }
    };
    allocator.ensure();
    await write(20, 4);
    assert.ok(created.every(([size]) => size === 1));
    assert.equal(created.filter(([, isReused]) => !isReused).length, 5);
    await write(20, Infinity);
    assert.deepEqual([...new Set(created.map(([size]) => size))], [1, 2, 4]);
  });
});
