/** A QuorateBackup may be the last copy of a cluster's data, so one function decides before any is deleted. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { readTree } from "../../support/scan.ts";

it("the operator deletes backups in one place and VolumeSnapshots in another, and each asks first", () => {
  const deletion = /\.delete(?:<\w+>)?\(\s*(?:QUORATE_BACKUP|VOLUME_SNAPSHOT)\b/g;
  const places = readTree(["operator"], /\.ts$/).flatMap(({ path, text }) =>
    [...text.matchAll(deletion)].map(({ index }) => ({
      path,
      asks: /\b(reasonToKeep|isGivenUp)\(/.exec(
        text.slice(text.lastIndexOf("function ", index), index),
      )?.[1],
    })),
  );
  assert.deepEqual(places, [
    { path: "operator/backup/expire.ts", asks: "reasonToKeep" },
    { path: "operator/backup/reconcile-volume-backup.ts", asks: "isGivenUp" },
  ]);
});
