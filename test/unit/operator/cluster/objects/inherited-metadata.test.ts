/** Labels of the spec on objects that others make for the cluster. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateClusterSpec } from "../../../../../operator/api/gen/types.ts";
import { buildView } from "../../../../../operator/cluster/model/cluster-view.ts";
import { buildCertificates } from "../../../../../operator/cluster/objects/cert-manager.ts";
import { PINNED, observedStateOf } from "../../../../support/fixtures/observed.ts";

describe("the Secret of a Certificate", () => {
  const specOf = (spec: Partial<QuorateClusterSpec>): Record<string, unknown> => {
    const tls = { client: { issuer: { certManager: { issuerRef: { name: "ca" } } } } };
    const pinned = { ...PINNED, transport: "Tls" as const };
    const observed = observedStateOf({ spec: { tls, unsafe: {}, ...spec }, journal: { pinned } });
    assert.ok(observed.journal !== null);
    const [made] = buildCertificates(buildView(observed, observed.journal.document));
    assert.ok(made !== undefined);
    return (made.object as unknown as { spec: Record<string, unknown> }).spec;
  };

  it("has the labels of the cluster, if there are any", () => {
    const labels = { team: "orders" };
    assert.deepEqual(specOf({ inheritedMetadata: { labels } })["secretTemplate"], { labels });
    assert.equal("secretTemplate" in specOf({}), false);
  });
});
