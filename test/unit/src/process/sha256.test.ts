// @slow
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import { openSha256, THREAD_BYTES_MIN } from "../../../../src/process/sha256.ts";

const KIB = 1024;

describe("the SHA-256 of a stream", () => {
  const streams = {
    "no pieces": [],
    "pieces that end with the thread's memory": [256 * KIB, 1792 * KIB, 2048 * KIB],
    "pieces of any size": [1, 0, 255 * KIB, 5000 * KIB, 1 * KIB, 777_777, 3],
  };
  for (const [name, sizes] of Object.entries(streams)) {
    it(`is the same with and without a thread for ${name}, whose memory is used again`, async () => {
      for (const planned of [0, THREAD_BYTES_MIN]) {
        using sha256 = openSha256(planned);
        const expected = createHash("sha256");
        const memory = Buffer.alloc(Math.max(0, ...sizes));
        for (const size of sizes) {
          const piece = memory.subarray(0, size).fill(`a piece of ${size} bytes.`);
          expected.update(piece);
          await sha256.update(piece);
          memory.fill(0);
        }
        assert.deepEqual(Buffer.from(await sha256.digest()), expected.digest());
      }
    });
  }
});
