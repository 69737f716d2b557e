/** What the status says about volumes that cannot be as the spec asks. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Claim } from "../../../../../../operator/cluster/model/kube-types.ts";
import { NOT_PRUNED } from "../../../../../../operator/cluster/model/pruning.ts";
import { buildView } from "../../../../../../operator/cluster/model/cluster-view.ts";
import { volumeProblem } from "../../../../../../operator/cluster/plan/volumes/volume-problems.ts";
import { next } from "../../next-action.ts";
import { type Sketch, observedStateOf } from "../../../../../support/fixtures/observed.ts";

const CLASS =
  "only dynamically provisioned pvc can be resized and the storageclass must support it";

/** A cluster of one member with a bound volume of 8Gi. */
function sketchOf(
  size: string,
  { spec, status }: { spec?: Claim["spec"]; status?: Claim["status"] } = {},
  refused: readonly [string, string][] = [],
): Sketch {
  const claim: Claim = {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "data-kv-0", uid: "d-kv-0", annotations: NOT_PRUNED },
    spec: { storageClassName: "fixed", resources: { requests: { storage: "8Gi" } }, ...spec },
    status: { phase: "Bound", capacity: { storage: "8Gi" }, ...status },
  };
  return {
    members: [{ leads: true }],
    spec: { storage: { size, volumeAttributesClassName: "gold" } },
    observed: {
      claims: new Map([["data-kv-0", claim]]),
      refusedClaimChanges: new Map(refused),
    },
  };
}

function problemOf(sketch: Sketch): string {
  const observed = observedStateOf(sketch);
  assert.ok(observed.journal !== null);
  return volumeProblem(buildView(observed, observed.journal.document)) ?? "";
}

const GOLD = { volumeAttributesClassName: "gold" };

describe("a volume", () => {
  it("that is too small for the quota of an earlier release restarts no member, and is reported", () => {
    const sketch = sketchOf("100Gi", { spec: GOLD }, [["expandClaim data-kv-0", CLASS]]);
    assert.match(
      problemOf(sketch),
      /quota of the databases, 40960Mi, is too large for these volumes until/,
    );
    assert.equal(next(sketch).kind, "settled");
  });

  it("whose attributes Kubernetes or the provider refuses is reported, and holds up nothing", () => {
    const refused = sketchOf("8Gi", {}, [["modifyClaim data-kv-0", "no such field"]]);
    assert.match(problemOf(refused), /refuses storage.volumeAttributesClassName for data-kv-0: no/);
    assert.equal(next(refused).kind, "settled");
    const status = {
      modifyVolumeStatus: { targetVolumeAttributesClassName: "gold", status: "Infeasible" },
    };
    const infeasible = sketchOf("8Gi", { spec: GOLD, status });
    assert.match(problemOf(infeasible), /cannot give data-kv-0 the attributes of gold/);
    assert.equal(next(infeasible).kind, "settled");
  });
});
