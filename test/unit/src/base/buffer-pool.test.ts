import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import {
  dropFreeBuffers,
  dropSpareBuffers,
  giveBuffer,
  takeBuffer,
} from "../../../../src/base/buffer-pool.ts";

const MIB = 1024 * 1024;

describe("the pool of buffers", () => {
  beforeEach(dropFreeBuffers);

  it("returns enough bytes, and less than twice as many beyond its smallest size", () => {
    for (const size of [0, 8192, 8193, 100_000, 2 * MIB, 2 * MIB + 1]) {
      const { length } = takeBuffer(size);
      assert.ok(length >= size && length <= Math.max(8192, 2 * size - 1), `${length} for ${size}`);
    }
  });

  it("reuses the whole of a buffer that was given back in part, once", () => {
    const first = takeBuffer(100_000);
    giveBuffer(first.subarray(10, 20));
    const again = takeBuffer(128 * 1024);
    assert.equal(again.buffer, first.buffer);
    assert.equal(again.length, 128 * 1024);
    assert.notEqual(takeBuffer(100_000).buffer, first.buffer);
  });

  it("frees the buffers of a burst while a smaller load goes on, and keeps those of that load", () => {
    const burst = Array.from({ length: 6 }, () => takeBuffer(MIB));
    for (const buffer of burst) giveBuffer(buffer);
    const kept = Array.from({ length: 3 }, () => {
      for (const buffer of [takeBuffer(MIB), takeBuffer(MIB)]) giveBuffer(buffer);
      dropSpareBuffers();
      return burst.filter(({ length }) => length > 0).length;
    });
    assert.deepEqual(kept, [6, 2, 2]);
  });

  it("frees what exceeds 8 MiB, and makes room for another size", () => {
    const large = Array.from({ length: 12 }, () => takeBuffer(MIB));
    for (const buffer of large) giveBuffer(buffer);
    assert.equal(large.filter(({ length }) => length > 0).length, 8);
    const small = takeBuffer(1);
    giveBuffer(small);
    assert.equal(takeBuffer(1).buffer, small.buffer);
  });
});
