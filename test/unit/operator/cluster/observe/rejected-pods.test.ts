// @slow
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { findCondition } from "../../../../../operator/api/conditions.ts";
import { reconcileCluster } from "../../../../../operator/cluster/reconcile.ts";
import { KubeError } from "../../../../../operator/kube/api.ts";
import { POD } from "../../../../../operator/kube/resources.ts";
import type { Sandbox } from "../../../../model/operator/sandbox.ts";
import { MINUTE, settled } from "../../../../model/operator/settled.ts";
import { NAMESPACE } from "../../../../model/operator/world.ts";

const QUOTA = "forbidden: exceeded quota: small";
const ROLLOUT = { podTemplate: { metadata: { labels: { a: "b" } } } };

function namesQuota({ cluster }: Sandbox): boolean {
  const ready = findCondition(cluster.status?.conditions, "Ready");
  return ready?.reason === "PodRejected" && ready.message.includes(QUOTA);
}

describe("a pod that Kubernetes rejects", () => {
  for (const [during, spec, replicas] of [
    ["a rollout", ROLLOUT, 3],
    ["a scale-out", { replicas: 5 }, 5],
  ] as const)
    it(`during ${during} is reported with the cause, until it has been created`, async () => {
      await settled(61, async (sandbox) => {
        const { api, time, statefulSets } = sandbox;
        statefulSets.rejection = QUOTA;
        sandbox.edit(spec);
        await time.until("reported", MINUTE, () => namesQuota(sandbox));
        statefulSets.rejection = null;
        await time.until("healed", 5 * MINUTE, () => sandbox.isSettled(replicas));
        const reconciler = sandbox.reconciler();
        for (const { metadata } of api.store.all(POD))
          api.store.delete(
            POD,
            { namespace: NAMESPACE, name: metadata.name },
            { gracePeriodSeconds: 0 },
          );
        await reconcileCluster(reconciler, { namespace: NAMESPACE, name: "kv" });
        assert.equal(namesQuota(sandbox), false, "the old event says nothing about the next pod");
      });
    });

  it("fails no reconcile if the operator may not list events", async () => {
    await settled(62, async (sandbox) => {
      const error = new KubeError("forbidden", "an older role");
      sandbox.api.faults.plan({ on: { verb: "list", resource: "events" }, times: Infinity, error });
      sandbox.statefulSets.rejection = QUOTA;
      sandbox.edit(ROLLOUT);
      await sandbox.time.run(MINUTE);
      assert.deepEqual(sandbox.failures, []);
    });
  });
});
