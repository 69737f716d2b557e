// @slow
/** Volumes that grow or cannot, and full databases. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  PERSISTENT_VOLUME_CLAIM,
  STORAGE_CLASS,
} from "../../../../../../operator/kube/resources.ts";
import type { Claim } from "../../../../../../operator/cluster/model/kube-types.ts";
import { reconcileCluster } from "../../../../../../operator/cluster/reconcile.ts";
import { KubeError } from "../../../../../../operator/kube/api.ts";
import { WorkQueue } from "../../../../../../operator/kube/queue.ts";
import { CLUSTER, Sandbox } from "../../../../../model/operator/sandbox.ts";
import { MINUTE, idOf, seatOf, settled, voters } from "../../../../../model/operator/settled.ts";
import { NAMESPACE } from "../../../../../model/operator/world.ts";

const SERVER = { server: { quotaBackend: "2Gi" } };

function sizes({ api }: Sandbox): (string | undefined)[] {
  const claims = api.store.all(PERSISTENT_VOLUME_CLAIM) as Claim[];
  return claims.map(({ spec }) => spec?.resources?.requests?.storage);
}

function message({ cluster }: Sandbox, type: string): string {
  return cluster.status?.conditions?.find((each) => each.type === type)?.message ?? "";
}

/** Raises NOSPACE while kv-1 does not answer, so that the repair waits. */
async function fullAndDown(sandbox: Sandbox): Promise<void> {
  sandbox.world.cut.add("kv-1");
  sandbox.world.alarms.add(`NOSPACE ${seatOf(sandbox, "kv-0")?.id}`);
  await sandbox.time.until("its repair waits", MINUTE, () => {
    const { operation } = sandbox.cluster.status ?? {};
    return operation?.type === "RepairSpace" && operation.step === "AwaitMembers";
  });
}

describe("a cluster with full disks", () => {
  it("gets larger volumes although its repair waits for a member", async () => {
    await settled(
      51,
      async (sandbox) => {
        await fullAndDown(sandbox);
        sandbox.edit({ storage: { size: "16Gi" } });
        await sandbox.time.until("grown", MINUTE, () =>
          sizes(sandbox).every((size) => size === "16Gi"),
        );
        assert.equal(sandbox.journal?.operation?.type, "RepairSpace", "which still waits");
        sandbox.world.cut.clear();
        await sandbox.time.until("healthy", 10 * MINUTE, () => sandbox.isSettled(3));
        assert.equal(sandbox.world.alarms.size, 0);
      },
      SERVER,
    );
  });

  it("replaces a member that lost its disk, although its repair waits for this member", async () => {
    await settled(
      52,
      async (sandbox) => {
        const before = seatOf(sandbox, "kv-1")?.id;
        await fullAndDown(sandbox);
        const ref = { namespace: NAMESPACE, name: "data-kv-1" };
        sandbox.api.store.delete(PERSISTENT_VOLUME_CLAIM, ref);
        await sandbox.time.until("replacing", 5 * MINUTE, () => {
          return sandbox.journal?.operation?.type === "ReplaceMember";
        });
        sandbox.world.cut.clear();
        await sandbox.time.until("healthy", 10 * MINUTE, () => sandbox.isSettled(3));
        assert.notEqual(seatOf(sandbox, "kv-1")?.id, before);
        assert.equal(sandbox.world.alarms.size, 0);
      },
      SERVER,
    );
  });
});

describe("one edit of the volumes' size and of the pods", () => {
  const edit = { storage: { size: "16Gi" }, podTemplate: { metadata: { labels: { a: "b" } } } };
  const restarts = ({ actions }: Sandbox): number =>
    actions.filter(({ kind }) => kind === "deletePod").length;

  it("restarts each member once", async () => {
    await settled(54, async (sandbox) => {
      sandbox.volumes.isSlow = true;
      sandbox.edit(edit);
      await sandbox.time.run(MINUTE);
      sandbox.volumes.isSlow = false;
      await sandbox.time.until("done", 10 * MINUTE, () => sandbox.isSettled(3));
      assert.equal(restarts(sandbox), 3);
    });
  });

  it("is rolled out even if the volumes do not grow", async () => {
    await settled(54, async (sandbox) => {
      sandbox.volumes.isSlow = true;
      sandbox.edit(edit);
      await sandbox.time.until("restarted", 5 * MINUTE, () => restarts(sandbox) === 3);
    });
  });
});

describe("a storage class whose volumes cannot grow", () => {
  it("is reported in the status with a solution, and prevents nothing else", async () => {
    const sandbox = new Sandbox(53);
    const stop = new AbortController();
    const fixed = {
      apiVersion: "storage.k8s.io/v1",
      kind: "StorageClass",
      metadata: { name: "fixed" },
      allowVolumeExpansion: false,
    };
    sandbox.api.store.create(STORAGE_CLASS, fixed, "person");
    sandbox.create({ ...SERVER, replicas: 3, storage: { size: "8Gi", storageClassName: "fixed" } });
    const operating = sandbox.operate(sandbox.reconciler(), stop.signal);
    await sandbox.time.until("settled", 10 * MINUTE, () => sandbox.isSettled(3));
    sandbox.edit({ storage: { size: "16Gi" } });
    await sandbox.time.until("reported", 5 * MINUTE, () => sandbox.condition("Stalled") === "True");
    const stalled = sandbox.cluster.status?.conditions?.find(({ type }) => type === "Stalled");
    assert.match(
      stalled?.message ?? "",
      /class fixed does not allow volume expansion: .*move-volumes kv/,
    );
    await sandbox.time.run(5 * MINUTE);
    const reported = sandbox.events.filter(({ note }) =>
      note.includes("does not allow volume expansion"),
    );
    assert.deepEqual(
      reported.map(({ type, reason }) => [type, reason]),
      [["Warning", "SpecRefused"]],
      "once, as an event",
    );
    sandbox.edit({ replicas: 5 });
    await sandbox.time.until("five", 10 * MINUTE, () => {
      return sandbox.cluster.status?.readyReplicas === 5 && sandbox.journal?.operation === null;
    });
    assert.equal(sandbox.condition("Ready"), "False", "the size is not carried out");
    assert.deepEqual(sizes(sandbox), ["8Gi", "8Gi", "8Gi", "16Gi", "16Gi"]);
    assert.equal(voters(sandbox), 5);
    assert.deepEqual(sandbox.failures, []);
    stop.abort();
    await sandbox.time.run(10);
    await operating;
  });
});

describe("volumes that Kubernetes refuses to resize", () => {
  it("without a StorageClass that lets them grow hold up neither scaling nor tasks", async () => {
    await settled(
      55,
      async (sandbox) => {
        sandbox.edit({ storage: { size: "16Gi" } });
        sandbox.edit({ replicas: 5 });
        sandbox.task("move", { moveLeader: { to: "kv-1" } });
        await sandbox.time.until("five", 10 * MINUTE, () => voters(sandbox) === 5);
        await sandbox.time.until("moved", 5 * MINUTE, () => {
          return sandbox.taskStatus("move")?.phase === "Complete";
        });
        assert.match(
          message(sandbox, "Stalled"),
          /storage class manual does not allow volume expansion/,
        );
        assert.deepEqual(sandbox.failures, []);
      },
      { ...SERVER, storage: { size: "8Gi", storageClassName: "manual" } },
    );
  });

  it("are resized once the reason is gone, which the status quotes until then", async () => {
    await settled(56, async (sandbox) => {
      const error = new KubeError("forbidden", "exceeded quota: storage", { status: 403 });
      const on = { verb: "patch", resource: "persistentvolumeclaims" } as const;
      sandbox.api.faults.plan({ on, times: Infinity, error });
      sandbox.edit({ storage: { size: "16Gi" } });
      await sandbox.time.until("reported", MINUTE, () => sandbox.condition("Stalled") === "True");
      assert.match(message(sandbox, "Stalled"), /refuses to resize data-kv-0, .*exceeded quota/);
      sandbox.api.faults.clear();
      await sandbox.time.until("grown", 10 * MINUTE, () => sandbox.isSettled(3));
      assert.deepEqual(sizes(sandbox), ["16Gi", "16Gi", "16Gi"]);
    });
  });
});

describe("the quota of the databases", () => {
  const GIB = 2 ** 30;
  const quotas = ({ world }: Sandbox): number[] =>
    Array.from(world.processes.values(), ({ quotaBytes }) => quotaBytes);
  const share = (gib: number): number[] => Array(3).fill(((gib - 1) * GIB) / 4) as number[];

  it("stays while volumes grow, and rises once all have grown", async () => {
    await settled(57, async (sandbox) => {
      sandbox.volumes.isSlow = true;
      sandbox.edit({ storage: { size: "16Gi" } });
      await sandbox.time.until("growing", MINUTE, () =>
        message(sandbox, "Reconciling").includes("still being expanded to 16Gi: data-kv-0, "),
      );
      assert.match(message(sandbox, "Reconciling"), /quota of the databases stays at 1792Mi/);
      assert.ok(sandbox.events.some(({ reason }) => reason === "AwaitVolumes"));
      assert.deepEqual(quotas(sandbox), share(8));
      assert.ok(sandbox.actions.every(({ kind }) => kind !== "deletePod"));
      sandbox.volumes.isSlow = false;
      await sandbox.time.until("restarted", 10 * MINUTE, () => sandbox.isSettled(3));
      assert.deepEqual(quotas(sandbox), share(16));
      assert.equal(sandbox.journal?.pinned.quotaBytes, undefined);
      assert.equal(sandbox.actions.filter(({ kind }) => kind === "deletePod").length, 3);
    });
  });

  it("stays when the provider cannot resize volumes, until a smaller size is asked for", async () => {
    await settled(58, async (sandbox) => {
      sandbox.volumes.largest = 20 * GIB;
      sandbox.edit({ storage: { size: "100Gi" } });
      await sandbox.time.until("reported", MINUTE, () => sandbox.condition("Stalled") === "True");
      // The operator recognizes its own request by the claim template, which it changes after the claims.
      await sandbox.time.run(10_000);
      assert.match(message(sandbox, "Stalled"), /cannot resize data-kv-0, .* or back to 8Gi/);
      assert.ok(sandbox.events.some(({ note }) => note.includes("cannot resize data-kv-0")));
      assert.deepEqual(quotas(sandbox), share(8));
      assert.equal(sandbox.cluster.status?.volumeSize, "8Gi");
      const told = sandbox.events.length;
      sandbox.edit({ storage: { size: "16Gi" } });
      await sandbox.time.until("grown", 10 * MINUTE, () => sandbox.isSettled(3));
      assert.deepEqual(sizes(sandbox), ["16Gi", "16Gi", "16Gi"]);
      assert.deepEqual(quotas(sandbox), share(16));
      assert.equal(sandbox.condition("Stalled"), "False");
      const warnings = sandbox.events.slice(told).filter(({ type }) => type === "Warning");
      assert.deepEqual(warnings, []);
    });
  });

  it("restarts no member if the spec goes back to the size that the volumes have", async () => {
    await settled(59, async (sandbox) => {
      sandbox.volumes.largest = 8 * GIB;
      sandbox.edit({ storage: { size: "100Gi" } });
      await sandbox.time.until("reported", MINUTE, () => sandbox.condition("Stalled") === "True");
      sandbox.edit({ storage: { size: "8Gi" } });
      await sandbox.time.until("back", 10 * MINUTE, () => sandbox.isSettled(3));
      assert.equal(sandbox.condition("Stalled"), "False");
      // Kubernetes lets no claim ask for what its volume has.
      assert.deepEqual(sizes(sandbox), Array(3).fill(String(8 * GIB + 2 ** 20)));
      assert.ok(sandbox.actions.every(({ kind }) => kind !== "deletePod"));
    });
  });
});

describe("a cluster whose database reaches its quota", () => {
  it("has space again within seconds, and needs only one reconcile every half minute before", async () => {
    const sandbox = new Sandbox(54);
    sandbox.create();
    const reconciler = sandbox.reconciler();
    let reconciles = 0;
    const queue = new WorkQueue({
      time: sandbox.time,
      random: sandbox.random.fork("queue"),
      workers: 1,
      work: async () => {
        reconciles++;
        return await reconcileCluster(reconciler, { namespace: NAMESPACE, name: CLUSTER });
      },
    });
    queue.start();
    queue.add(CLUSTER);
    await sandbox.time.until("settled", 10 * MINUTE, () => sandbox.isSettled(3));
    await sandbox.time.run(MINUTE);
    reconciles = 0;
    await sandbox.time.run(10 * MINUTE);
    assert.ok(reconciles <= 20, `${reconciles} reconciles in ten minutes`);
    for (const pod of ["kv-0", "kv-1", "kv-2"]) sandbox.world.sizes.set(idOf(sandbox, pod), 98);
    sandbox.world.alarms.add(`NOSPACE ${idOf(sandbox, "kv-1")}`);
    await sandbox.time.until("room", 10_000, () => sandbox.world.alarms.size === 0);
    await sandbox.time.run(MINUTE);
    reconciles = 0;
    await sandbox.time.run(10 * MINUTE);
    assert.ok(reconciles <= 20, `${reconciles} reconciles in ten minutes afterwards`);
    await queue.stop();
  });
});
