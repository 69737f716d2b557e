/** Only one file deletes from an archive, and it asks `reasonToKeep`. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { readTree, withoutComments } from "../../support/scan.ts";

const CLEANUP = "src/backup/archiver/cleanup.ts";

/** The other files that delete from an object store, and why they may. */
const EXEMPT: Readonly<Record<string, string>> = {
  "src/backup/archiver/progress.ts": "wraps a store",
  "src/backup/bucket-store.ts": "is a store",
  "src/backup/sealed-store.ts": "wraps a store",
  "src/backup/transfer/backup.ts": "removes its own upload, which has no manifest yet",
  "operator/transfer/delete.ts": "removes the folder of a QuorateBackup that is being deleted",
};

it("no file but the cleanup deletes from an archive", () => {
  // Unlike the `delete` of a set or a map, that of a store takes a signal as its second argument.
  const deleting = readTree(
    ["src/backup", "node/cli/archive", "operator/transfer"],
    /\.ts$/,
  ).filter(({ text }) => /\.delete\([^()]*,/.test(withoutComments(text)));
  assert.deepEqual(
    deleting.map(({ path }) => path).toSorted(),
    [CLEANUP, ...Object.keys(EXEMPT)].toSorted(),
  );
  assert.match(deleting.find(({ path }) => path === CLEANUP)?.text ?? "", /reasonToKeep\(/);
});
