// @slow
/** The disruption budget: while a cluster is scaled, and while no operator works on it. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { POD, POD_DISRUPTION_BUDGET } from "../../../../../operator/kube/resources.ts";
import { quorumOf } from "../../../../../operator/cluster/model/cluster-view.ts";
import { type Expression, selects } from "../../../../model/operator/fake-api/selectors.ts";
import { MINUTE, lineageOf, settled } from "../../../../model/operator/settled.ts";
import type { Sandbox } from "../../../../model/operator/sandbox.ts";
import { NAMESPACE } from "../../../../model/operator/world.ts";

function leastAvailable({ api }: Sandbox): number | null {
  const [budget] = api.store.all(POD_DISRUPTION_BUDGET);
  return budget === undefined ? null : (budget.spec?.["minAvailable"] as number);
}

it("the disruption budget keeps a quorum at every moment of scaling, and lets one pod go otherwise", async () => {
  await settled(
    71,
    async (sandbox) => {
      assert.equal(leastAvailable(sandbox), null, "a single member may be drained");
      const breaches = new Set<string>();
      for (const replicas of [3, 5, 3, 1]) {
        sandbox.edit({ replicas });
        await sandbox.time.until(`${replicas}`, 15 * MINUTE, () => {
          const voters = lineageOf(sandbox).seats.filter(({ learner }) => !learner).length;
          const least = leastAvailable(sandbox);
          if (voters > 1 && (least ?? 0) < quorumOf(voters))
            breaches.add(`${least} of ${voters} voters on the way to ${replicas}`);
          return sandbox.isSettled(replicas);
        });
        await sandbox.time.run(5_000);
        assert.equal(leastAvailable(sandbox), replicas === 1 ? null : quorumOf(replicas));
      }
      assert.deepEqual([...breaches], []);
    },
    { replicas: 1 },
  );
});

/** Names of the pods that Kubernetes counts for the budget. */
function counted({ api }: Sandbox): string[] {
  const [budget] = api.store.all(POD_DISRUPTION_BUDGET);
  const selector = budget?.spec?.["selector"] as
    | { matchLabels: Record<string, string>; matchExpressions?: Expression[] }
    | undefined;
  const pods = api.store
    .all(POD)
    .filter(({ metadata }) => selects(selector, metadata.labels ?? {}));
  return pods.map(({ metadata }) => metadata.name);
}

it("the disruption budget counts a pod that Kubernetes recreates while the cluster is paused", async () => {
  await settled(72, async (sandbox) => {
    sandbox.edit({ paused: true });
    await sandbox.time.run(MINUTE);
    for (const name of ["kv-0", "kv-1", "kv-2"]) {
      sandbox.api.store.delete(POD, { namespace: NAMESPACE, name });
      await sandbox.time.run(2 * MINUTE);
      assert.deepEqual(counted(sandbox), ["kv-0", "kv-1", "kv-2"], `${name} was drained`);
    }
  });
});
