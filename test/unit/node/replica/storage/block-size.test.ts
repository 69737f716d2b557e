import assert from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { it } from "node:test";
import { diskSizeNow } from "../../../../../node/replica/storage/free-space.ts";
import { readTree } from "../../../../support/scan.ts";

it("a member counts free space in blocks, and not in the size of a transfer", (context) => {
  const sizeWith = (sizes: object): object => {
    const stats = { type: 0, blocks: 100, bfree: 10, bavail: 10, ...sizes };
    const mock = context.mock.method(fs, "statfsSync", () => stats);
    syncBuiltinESMExports();
    try {
      return diskSizeNow("/data");
    } finally {
      mock.mock.restore();
      syncBuiltinESMExports();
    }
  };
  const expected = { free: 40_960, total: 409_600 };
  assert.deepEqual(sizeWith({ bsize: 2 ** 20, frsize: 4096 }), expected);
});

// On Docker Desktop's bind mounts, `bsize` is 256 times the size of a block.
it("only the code that runs on Node 24 reads the size of a transfer", () => {
  const readers = readTree(["src", "node", "operator"], /\.ts$/).filter(({ text }) =>
    /\bbsize\b/.test(text),
  );
  assert.deepEqual(
    readers.map(({ path }) => path),
    ["operator/transfer/restore.ts"],
  );
});
