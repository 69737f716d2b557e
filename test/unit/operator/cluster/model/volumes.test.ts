/** Changes of claims, and the quota that follows the volumes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { withDefaults } from "../../../../../operator/api/apply-defaults.ts";
import type { StorageSpec } from "../../../../../operator/api/gen/types.ts";
import type { Claim, StatefulSet } from "../../../../../operator/cluster/model/kube-types.ts";
import {
  claimChanges,
  quotaOf,
  withPinnedQuota,
} from "../../../../../operator/cluster/model/volumes.ts";
import { PINNED } from "../../../../support/fixtures/observed.ts";

const GIB = 2 ** 30;

function changed(
  asked: string,
  storage: StorageSpec,
  { has = asked, template = asked, phase = "Bound" } = {},
): string[] {
  const request = { resources: { requests: { storage: asked } } };
  const metadata = { name: "data-kv-0" };
  const claim: Claim = {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata,
    spec: { ...request, volumeAttributesClassName: "silver" },
    status: { phase, capacity: { storage: has } },
  };
  const claimTemplate = { ...claim, spec: { resources: { requests: { storage: template } } } };
  const set: StatefulSet = {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata,
    spec: { replicas: 1, volumeClaimTemplates: [claimTemplate] },
  };
  return claimChanges(claim, withDefaults({ storage }), set).map((change) =>
    change.kind === "expandClaim" ? change.size : change.attributesClass,
  );
}

describe("a claim", () => {
  it("is raised to the size of the spec, once it is bound", () => {
    assert.deepEqual(changed("8Gi", { size: "16Gi" }), ["16Gi"]);
    assert.deepEqual(changed("8Gi", { size: "16Gi" }, { phase: "Pending" }), []);
    assert.deepEqual(changed("16Gi", { size: "16384Mi" }), []);
  });

  it("is lowered if the operator raised it, and its volume has not grown", () => {
    const raised = { has: "8Gi", template: "100Gi" };
    assert.deepEqual(changed("100Gi", { size: "16Gi" }, raised), ["16Gi"]);
    assert.deepEqual(changed("100Gi", { size: "8Gi" }, raised), [String(8 * GIB + 2 ** 20)]);
    assert.deepEqual(changed("100Gi", { size: "8Gi" }, { ...raised, has: "100Gi" }), []);
  });

  it("that a user has raised stays as it is", () => {
    const byHand = { has: "8Gi", template: "8Gi" };
    assert.deepEqual(changed("20Gi", { size: "8Gi" }, byHand), []);
  });

  it("gets the VolumeAttributesClass of the spec, and keeps its own without one", () => {
    const gold = { size: "8Gi", volumeAttributesClassName: "gold" };
    assert.deepEqual(changed("8Gi", gold), ["gold"]);
    assert.deepEqual(changed("8Gi", { ...gold, volumeAttributesClassName: "silver" }), []);
    assert.deepEqual(changed("8Gi", { size: "8Gi" }), []);
  });
});

describe("the quota", () => {
  const share = (gib: number): number => Math.floor(0.4 * gib * GIB);
  const quota = (
    spec: { readonly size: string; readonly quotaBackend?: string },
    smallestGib: number | null,
    current: number,
  ): number => {
    const { size, quotaBackend } = spec;
    const server = quotaBackend === undefined ? {} : { quotaBackend };
    const source = { spec: withDefaults({ storage: { size }, server }), pinned: PINNED };
    const smallest = smallestGib === null ? null : smallestGib * GIB;
    return quotaOf({ ...source, pinned: withPinnedQuota(source, smallest, current) });
  };

  it("follows the smallest volume, and the spec where volumes are larger", () => {
    assert.equal(quota({ size: "100Gi" }, 8, share(8)), share(8));
    assert.equal(quota({ size: "100Gi" }, 50, share(8)), share(50));
    assert.equal(quota({ size: "100Gi" }, 100, share(8)), share(100));
    assert.equal(quota({ size: "8Gi" }, 10, 0), share(8));
    assert.equal(quota({ size: "8Gi" }, null, 0), share(8));
  });

  it("is the higher default from the time when a cluster follows another one", () => {
    const storage = { size: "8Gi" };
    const spec = withDefaults({ storage, follow: { cluster: { clusterRef: { name: "other" } } } });
    const before = { ...PINNED, leavesRestoreRoom: true } as const;
    const pinned = withPinnedQuota({ spec, pinned: before }, 8 * GIB, 1.75 * GIB);
    assert.equal(quotaOf({ spec, pinned }), share(8));
    assert.equal(quotaOf({ spec: withDefaults({ storage }), pinned }), share(8), "after a switch");
  });

  it("is never lowered because of a volume", () => {
    assert.equal(quota({ size: "100Gi" }, 8, share(100)), share(100));
    assert.equal(quota({ size: "100Gi" }, 8, share(20)), share(20));
  });

  it("that the spec names is used once a second copy of the database fits", () => {
    const named = { size: "100Gi", quotaBackend: "40Gi" };
    assert.equal(quota(named, 8, 2 * GIB), 2 * GIB);
    assert.equal(quota(named, 80, 2 * GIB), 2 * GIB);
    assert.equal(quota(named, 100, 2 * GIB), 40 * GIB);
    assert.equal(quota(named, 8, 0), share(8), "of a new cluster on old volumes");
    assert.equal(quota({ ...named, quotaBackend: "1Gi" }, 8, 2 * GIB), GIB);
  });
});
