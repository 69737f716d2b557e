import assert from "node:assert/strict";
import { createHash, hash } from "node:crypto";
import { open, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { it } from "node:test";
import * as fc from "fast-check";
import { HashedSource, WINDOW_BYTES } from "../../../../src/etcd-files/hashed-source.ts";
import { scratch } from "../../../support/fixtures/offline.ts";
import { runs } from "../../../support/runs.ts";

/** Many are at or beside the end of a window. */
const position = fc
  .tuple(fc.nat(9), fc.constantFrom(-1, 0, 0, 1, 4096))
  .map(([halves, step]) => Math.max(0, (halves * WINDOW_BYTES) / 2 + step));

it("reads in any order get the file's bytes, and the digest is that of the file", async () => {
  using folder = scratch();
  const content = createHash("shake128", { outputLength: 5 * WINDOW_BYTES }).digest();
  await writeFile(join(folder.path, "file"), content);
  await using handle = await open(join(folder.path, "file"));
  await fc.assert(
    fc.asyncProperty(position, fc.array(fc.tuple(position, position)), async (size, reads) => {
      using source = new HashedSource(handle, size);
      for (const bounds of reads) {
        const [from, end] = [Math.min(size, ...bounds), Math.min(size, Math.max(...bounds))];
        assert.ok((await source.read(from, end - from)).equals(content.subarray(from, end)));
      }
      const digest = await source.digest(() => {});
      assert.equal(digest.toString("hex"), hash("sha256", content.subarray(0, size)));
    }),
    { numRuns: runs(1000) },
  );
});
