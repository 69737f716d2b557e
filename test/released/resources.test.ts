/** Custom resources of a release, with the status that its operator wrote, fit today's definitions. */
import assert from "node:assert/strict";
import { it } from "node:test";
import type { QuorateCluster } from "../../operator/api/gen/types.ts";
import { jsonOf, LATER_RELEASES } from "./releases.ts";
import { invalidFields, type Resource } from "./validation.ts";

for (const release of LATER_RELEASES)
  it(`custom resources of release ${release} are valid, and lose no field`, () => {
    const stored = Object.values(jsonOf(release, "resources.json.gz") as Record<string, Resource>);
    assert.ok(stored.length > 30);
    assert.deepEqual(stored.flatMap(invalidFields), []);
  });

it("the recorded clusters have the fields that 0.2.0 has added", () => {
  const stored = jsonOf("c00d1e95", "resources.json.gz") as Record<string, QuorateCluster>;
  const clusters = Object.values(stored).filter(({ kind }) => kind === "QuorateCluster");
  assert.ok(clusters.some(({ spec }) => spec.server?.prefixLimits?.[0]?.size !== undefined));
  assert.ok(clusters.some(({ status }) => status?.commit !== undefined));
  assert.ok(clusters.some(({ status }) => status?.storeFormat !== undefined));
  assert.ok(clusters.some(({ status }) => status?.members?.[0]?.commit !== undefined));
});
