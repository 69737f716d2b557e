/** `spec.image.digest` selects the members' image, but never gets around a refused version. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateClusterSpec } from "../../../../../../operator/api/gen/types.ts";
import type { Action } from "../../../../../../operator/cluster/model/action.ts";
import { buildView } from "../../../../../../operator/cluster/model/cluster-view.ts";
import type { ObservedState } from "../../../../../../operator/cluster/model/observed-state.ts";
import { imageOf } from "../../../../../../operator/cluster/objects/stateful-set.ts";
import { planClusterCreation } from "../../../../../../operator/cluster/plan/lifecycle/cluster-creation.ts";
import { planSpecAcceptance } from "../../../../../../operator/cluster/plan/spec-acceptance.ts";
import { observedStateOf } from "../../../../../support/fixtures/observed.ts";

const [OLD, NEW] = [`sha256:${"a".repeat(64)}`, `sha256:${"b".repeat(64)}`];
const RUNNING = observedStateOf({ spec: { image: { digest: OLD } } });
const JOURNAL = RUNNING.journal?.document ?? assert.fail("the cluster has a journal");
const { repository, version } = JOURNAL.pinned;

function edited(changes: Partial<QuorateClusterSpec>): ObservedState {
  const { metadata, spec } = RUNNING.cluster;
  const next = { metadata: { ...metadata, generation: 2 }, spec: { ...spec, ...changes } };
  return { ...RUNNING, cluster: { ...RUNNING.cluster, ...next } };
}

function imageAfter(action: Action | null): string {
  assert.ok(action?.kind === "journal");
  return imageOf(action.document.accepted.spec, action.document.pinned);
}

describe("a digest in the spec", () => {
  const refused = edited({ version: "99.0.0", image: { digest: NEW } });

  it("follows the tag in the members' image", () => {
    const view = buildView(edited({ version, image: { digest: NEW } }), JOURNAL);
    assert.equal(imageAfter(planSpecAcceptance(view)), `${repository}:${version}@${NEW}`);
  });

  it("is not used with a version that is refused", () => {
    const action = planSpecAcceptance(buildView(refused, JOURNAL));
    assert.equal(imageAfter(action), `${repository}:${version}@${OLD}`);
  });

  it("is not used with such a version after the loss of the journal either", () => {
    const action = planClusterCreation({ ...refused, journal: null });
    assert.equal(imageAfter(action), `${repository}:${version}@${OLD}`);
  });
});
