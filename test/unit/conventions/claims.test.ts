/** Only one function can delete a member's claim, and it asks `reasonToKeep`. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { readTree } from "../../support/scan.ts";

function placesOf(pattern: RegExp): string[] {
  return readTree(["operator"], /\.ts$/).flatMap(({ path, text }) =>
    [...text.matchAll(pattern)].map(() => path),
  );
}

describe("a member's claim", () => {
  it("is deleted by one action, which one function builds", () => {
    assert.deepEqual(placesOf(/(?<!readonly kind: )["'`]deleteClaim["'`]/g), [
      "operator/cluster/plan/claim-deletion.ts",
    ]);
    assert.deepEqual(placesOf(/\.delete\(\s*PERSISTENT_VOLUME_CLAIM/g), [
      "operator/cluster/act/act.ts",
    ]);
  });
});
