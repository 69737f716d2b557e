/** The data that a restore sets aside may be the last copy of some writes. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { readTree, withoutComments } from "../../support/scan.ts";

it("only one place deletes the previous data of a restore, and it asks reasonToKeep", () => {
  const files = readTree(["src", "node", "operator"], /\.ts$/)
    .map(({ path, text }) => ({ path, code: withoutComments(text) }))
    .filter(({ code }) => /previousDirPrefix|[^r]\.before-/.test(code));
  const deleters = files.filter(({ code }) => /\b(rm|rmSync|rmdir|unlink)\((?!deleted)/.test(code));
  assert.deepEqual(
    deleters.map(({ path }) => path),
    ["operator/transfer/restore.ts"],
  );
  const lines = deleters[0]?.code.match(/^.*\brm\((previous|dataDir|directory).*$/gm) ?? [];
  assert.equal(lines.length, 1);
  assert.match(lines[0] ?? "", /if \(!keepsPrevious\(/);
});
