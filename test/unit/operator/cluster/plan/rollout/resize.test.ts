// @slow
/** Which changes of the template reach running members, and which restart them. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateClusterSpec } from "../../../../../../operator/api/gen/types.ts";
import {
  type Container,
  type Pod,
  type StatefulSet,
  isReady,
  isTerminating,
} from "../../../../../../operator/cluster/model/kube-types.ts";
import { KubeError } from "../../../../../../operator/kube/api.ts";
import { POD, STATEFUL_SET } from "../../../../../../operator/kube/resources.ts";
import { NAMESPACE } from "../../../../../model/operator/world.ts";
import type { Sandbox } from "../../../../../model/operator/sandbox.ts";
import { MINUTE, settled } from "../../../../../model/operator/settled.ts";

function sized(cpu: string, memory: string): Partial<QuorateClusterSpec> {
  const resources = { requests: { cpu, memory }, limits: { memory } };
  return { podTemplate: { spec: { containers: [{ name: "quorate", resources }] } } };
}

function uids({ api }: Sandbox): (string | undefined)[] {
  return api.store.all(POD).map(({ metadata }) => metadata.uid);
}

async function resized(sandbox: Sandbox, cpu: string, memory: string): Promise<void> {
  sandbox.edit(sized(cpu, memory));
  await sandbox.time.until("resized", 20 * MINUTE, () => sandbox.isSettled(3));
  const pods = sandbox.api.store.all(POD) as Pod[];
  assert.deepEqual(
    pods.map(({ spec }) => spec?.containers?.[0]?.resources?.requests),
    Array(3).fill({ cpu, memory }),
  );
}

/** Names of the pods that restarted since. */
function restarted(sandbox: Sandbox, before: readonly (string | undefined)[]): string[] {
  const pods = sandbox.api.store.all(POD);
  return pods.flatMap(({ metadata }, at) => (metadata.uid === before[at] ? [] : [metadata.name]));
}

function at(name: string): { namespace: string; name: string } {
  return { namespace: NAMESPACE, name };
}

function resources({ api }: Sandbox): Container["resources"][] {
  return (api.store.all(POD) as Pod[]).map(({ spec }) => spec?.containers?.[0]?.resources);
}

/** Begins a change that the kubelet of kv-0 does not finish. */
async function hanging(sandbox: Sandbox, spec: Partial<QuorateClusterSpec>): Promise<void> {
  sandbox.world.tight.set("kv-0", "Deferred");
  sandbox.edit(spec);
  const message = (): string => sandbox.cluster.status?.operation?.message ?? "";
  await sandbox.time.until("it hangs", MINUTE, () => message().includes("capacity"));
  // The kubelet looks again when the pod changes.
  sandbox.world.tight.clear();
}

const START = sized("500m", "4Gi");

describe("a change of CPU and memory", () => {
  it("restarts no member, and needs no update window", async () => {
    await settled(
      71,
      async (sandbox) => {
        const before = uids(sandbox);
        await resized(sandbox, "2", "8Gi");
        assert.deepEqual(restarted(sandbox, before), []);
        assert.equal(sandbox.journal?.operation, null);
        await resized(sandbox, "1500m", "6Gi");
        assert.deepEqual(restarted(sandbox, before), []);
      },
      // The modeled time begins outside of it.
      { ...START, update: { windows: ["Sun 03:00-03:30"] } },
    );
  });

  it("restarts only the member whose node has no room", async () => {
    for (const reason of ["Infeasible", "Deferred"])
      await settled(
        72,
        async (sandbox) => {
          const before = uids(sandbox);
          sandbox.world.tight.set("kv-1", reason);
          await resized(sandbox, "2", "8Gi");
          assert.deepEqual(restarted(sandbox, before), ["kv-1"], reason);
        },
        START,
      );
  });

  it("is taken back when the spec is, although the kubelet has not finished it", async () => {
    await settled(
      75,
      async (sandbox) => {
        const before = uids(sandbox);
        await hanging(sandbox, sized("2", "8Gi"));
        sandbox.edit(START);
        const cpus = (): string =>
          JSON.stringify(resources(sandbox).map((each) => each?.requests?.["cpu"]));
        await sandbox.time.until("taken back", 20_000, () => cpus() === '["500m","500m","500m"]');
        await sandbox.time.until("settled", MINUTE, () => sandbox.isSettled(3));
        assert.deepEqual(restarted(sandbox, before), []);
      },
      START,
    );
  });

  it("restarts the member if a limit is taken back, which no running pod can lose", async () => {
    await settled(76, async (sandbox) => {
      const before = uids(sandbox);
      const limited = { name: "quorate", resources: { limits: { cpu: "1" } } };
      await hanging(sandbox, { podTemplate: { spec: { containers: [limited] } } });
      sandbox.edit({ podTemplate: { spec: { containers: [] } } });
      await sandbox.time.until("settled", 2 * MINUTE, () => sandbox.isSettled(3));
      assert.deepEqual(restarted(sandbox, before), ["kv-0"]);
      assert.equal(resources(sandbox)[0]?.limits, undefined);
    });
  });

  it("restarts all members, one at a time, where Kubernetes refuses it", async () => {
    await settled(
      73,
      async (sandbox) => {
        const before = uids(sandbox);
        const error = new KubeError("notFound", "the server could not find the requested resource");
        sandbox.api.faults.plan({ on: { verb: "resize" }, times: Infinity, error });
        await resized(sandbox, "2", "8Gi");
        assert.deepEqual(restarted(sandbox, before), ["kv-0", "kv-1", "kv-2"]);
        assert.deepEqual(sandbox.failures, []);
      },
      START,
    );
  });

  it("restarts all members if they would keep a smaller heap otherwise", async () => {
    await settled(
      74,
      async (sandbox) => {
        const before = uids(sandbox);
        await resized(sandbox, "500m", "16Gi");
        assert.deepEqual(restarted(sandbox, before), ["kv-0", "kv-1", "kv-2"]);
      },
      START,
    );
  });
});

/** What `kubectl rollout restart statefulset kv` sends. */
function rolloutRestart({ api }: Sandbox, time: string): void {
  const annotations = { "kubectl.kubernetes.io/restartedAt": time };
  const patch = { spec: { template: { metadata: { annotations } } } };
  api.store.mergePatch(STATEFUL_SET, at("kv"), patch, "kubectl-rollout");
}

/** The pods that the operator deletes until the cluster has settled again. */
async function deletions(sandbox: Sandbox): Promise<string[]> {
  const deleted: string[] = [];
  sandbox.onAction = (action) => {
    if (action.kind !== "deletePod") return;
    const pods = sandbox.api.store.all(POD) as Pod[];
    assert.equal(pods.filter((pod) => isReady(pod) && !isTerminating(pod)).length, 3);
    deleted.push(action.name);
  };
  await sandbox.time.run(10_000);
  await sandbox.time.until("settled", 5 * MINUTE, () => sandbox.isSettled(3));
  assert.deepEqual(sandbox.failures, []);
  return deleted;
}

describe("kubectl rollout restart", () => {
  it("restarts each member once, one at a time and the leader last", async () => {
    await settled(
      77,
      async (sandbox) => {
        const leader = sandbox.cluster.status?.leader;
        rolloutRestart(sandbox, "2026-01-01T00:00:00Z");
        const deleted = await deletions(sandbox);
        assert.deepEqual(deleted.toSorted(), ["kv-0", "kv-1", "kv-2"]);
        assert.equal(deleted.at(-1), leader);

        // Larger volumes need another StatefulSet, which must have the same template.
        const revision = updateRevision(sandbox);
        sandbox.edit({ storage: { size: "16Gi" }, server: { quotaBackend: "2Gi" } });
        assert.deepEqual(await deletions(sandbox), []);
        assert.ok(sandbox.actions.some(({ kind }) => kind === "orphanStatefulSet"));
        assert.equal(updateRevision(sandbox), revision);

        rolloutRestart(sandbox, "2026-01-02T00:00:00Z");
        assert.equal((await deletions(sandbox)).length, 3);
      },
      { server: { quotaBackend: "2Gi" } },
    );
  });

  it("is not made up for if an earlier operator has given the pods the new revision without a restart", async () => {
    await settled(78, async (sandbox) => {
      sandbox.edit({ paused: true });
      await sandbox.time.run(5_000);
      rolloutRestart(sandbox, "2025-06-01T00:00:00Z");
      await sandbox.time.run(5_000);
      const labels = { "controller-revision-hash": updateRevision(sandbox) };
      for (const name of ["kv-0", "kv-1", "kv-2"])
        sandbox.api.store.mergePatch(POD, at(name), { metadata: { labels } }, "quorate-operator");
      sandbox.edit({ paused: false });
      assert.deepEqual(await deletions(sandbox), []);
    });
  });
});

function updateRevision({ api }: Sandbox): string | undefined {
  return (api.store.get(STATEFUL_SET, at("kv")) as unknown as StatefulSet).status?.updateRevision;
}
