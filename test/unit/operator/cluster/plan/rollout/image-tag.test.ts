import assert from "node:assert/strict";
import { it } from "node:test";
import { wantedTag } from "../../../../../../operator/cluster/plan/rollout/image-tag.ts";

const BUILD = "0.2.0-aaaaaaaa";

/** The tag for `version: 0.2.0` under a later operator, in a cluster that runs BUILD and last had `before` in its spec. */
function tagAfter(before) {
  const journal = {
    accepted: { spec: { version: before, image: {} } },
    pinned: { repository: "r", version: BUILD },
    lastGood: null,
  };
  return wantedTag(
    { version: "0.2.0", image: {} },
    { repository: "r", version: "0.3.0-bbbbbbbb" },
    journal,
  );
}

it("a cluster keeps its build when a refused version is taken back", () => {
  assert.deepEqual([undefined, "0.2.0", "0.9.0"].map(tagAfter), [BUILD, BUILD, BUILD]);
});

it("a cluster leaves its build when the whole tag is replaced with the version", () => {
  assert.equal(tagAfter(BUILD), "0.2.0");
});
