/** The access mode of the members' volumes, if the spec has none. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Claim } from "../../../operator/cluster/model/kube-types.ts";
import { chooseAccessMode } from "../../../operator/cluster/observe/access-mode.ts";
import { NAMESPACED_RULES } from "../../../operator/api/rbac.ts";
import type { KubeObject, Resource } from "../../../operator/kube/api.ts";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_CLUSTER,
  STATEFUL_SET,
  STORAGE_CLASS,
  apiVersion,
} from "../../../operator/kube/resources.ts";
import { FakeApi } from "./fake-api/fake-api.ts";
import { CLUSTER, Sandbox } from "./sandbox.ts";
import { MINUTE, settled } from "./settled.ts";
import { VirtualTime } from "./virtual-time.ts";
import { LOCAL_PATH } from "./volumes.ts";
import { NAMESPACE } from "./world.ts";

const REF = { namespace: NAMESPACE, name: CLUSTER };
const DEFAULT = { annotations: { "storageclass.kubernetes.io/is-default-class": "true" } };

function make({ api }: Sandbox, resource: Resource, metadata: KubeObject["metadata"], more = {}) {
  const object = { apiVersion: apiVersion(resource), kind: resource.kind, metadata, ...more };
  api.store.create(resource, object, "person");
}

function modesOf({ api }: Sandbox): string[] {
  const claims = api.store.all(PERSISTENT_VOLUME_CLAIM) as Claim[];
  return claims.flatMap(({ spec }) => spec?.accessModes ?? []);
}

/** Runs the operator where the default class is that of kind. */
async function onKind(act: (sandbox: Sandbox) => Promise<void>): Promise<void> {
  const sandbox = new Sandbox(1);
  sandbox.api.store.mergePatch(
    STORAGE_CLASS,
    { namespace: null, name: "standard" },
    { provisioner: LOCAL_PATH },
    "person",
  );
  const stop = new AbortController();
  const operating = sandbox.operate(sandbox.reconciler(), stop.signal);
  try {
    await act(sandbox);
  } finally {
    stop.abort();
    await sandbox.time.run(10);
    await operating;
  }
}

const settles = (sandbox: Sandbox, replicas: number): Promise<unknown> =>
  sandbox.time.until("it is ready", 5 * MINUTE, () => sandbox.isSettled(replicas));

describe("a cluster without storage.accessMode", () => {
  it("becomes ready with a provisioner that rejects ReadWriteOncePod, and keeps its mode", async () => {
    await onKind(async (sandbox) => {
      sandbox.create({ replicas: 1 });
      await settles(sandbox, 1);
      sandbox.api.store.delete(STATEFUL_SET, REF);
      sandbox.edit({ replicas: 3 });
      await settles(sandbox, 3);
      assert.deepEqual(modesOf(sandbox), ["ReadWriteOnce", "ReadWriteOnce", "ReadWriteOnce"]);
      assert.equal(sandbox.cluster.status?.accessMode, "ReadWriteOnce");
    });
  });

  it("moves to a smaller volume with that mode, and stays Ready while it is paused", async () => {
    await onKind(async (sandbox) => {
      sandbox.create({ replicas: 1 });
      await settles(sandbox, 1);
      sandbox.edit({ storage: { size: "4Gi" } });
      sandbox.task("move", { moveVolumes: {} });
      await sandbox.time.run(5 * MINUTE);
      assert.equal(sandbox.taskStatus("move").phase, "Complete");
      assert.deepEqual(modesOf(sandbox), ["ReadWriteOnce"]);
      sandbox.edit({ paused: true });
      await sandbox.time.run(MINUTE);
      assert.equal(sandbox.condition("Ready"), "True");
    });
  });

  it("replaces the unbound claims of an earlier cluster that asked for ReadWriteOncePod", async () => {
    await onKind(async (sandbox) => {
      const storage = { size: "8Gi", storageClassName: "standard" };
      sandbox.create({ replicas: 1, storage: { ...storage, accessMode: "ReadWriteOncePod" } });
      await sandbox.time.run(20_000);
      assert.equal(sandbox.condition("Ready"), "False");
      sandbox.api.store.delete(QUORATE_CLUSTER, REF);
      await sandbox.time.run(MINUTE);
      sandbox.create({ replicas: 1, storage });
      await settles(sandbox, 1);
      assert.deepEqual(modesOf(sandbox), ["ReadWriteOnce"]);
    });
  });

  it("gets ReadWriteOnce from a CSI driver too, so that every kubelet applies fsGroup", async () => {
    const scene = async (sandbox: Sandbox): Promise<void> =>
      assert.deepEqual(modesOf(sandbox), ["ReadWriteOnce"]);
    await settled(2, scene, { replicas: 1 });
  });

  it("keeps the mode that its spec once had, even without its journal, and restarts no member", async () => {
    const accessMode = "ReadWriteOncePod";
    const scene = async (sandbox: Sandbox): Promise<void> => {
      const { store } = sandbox.api;
      const pods = (): unknown => store.all(POD).map(({ metadata }) => metadata.uid);
      const before = pods();
      store.mergePatch(QUORATE_CLUSTER, REF, { spec: { storage: { accessMode: null } } }, "person");
      await settles(sandbox, 1);
      store.delete(CONFIG_MAP, { ...REF, name: "kv-journal" });
      await sandbox.time.run(10_000);
      await settles(sandbox, 1);
      assert.deepEqual([sandbox.cluster.status?.accessMode, pods()], [accessMode, before]);
    };
    await settled(3, scene, { replicas: 1, storage: { size: "8Gi", accessMode } });
  });
});

describe("the access mode for a class", () => {
  it("follows the newest default class", async () => {
    const sandbox = new Sandbox(4);
    await sandbox.time.run(2_000);
    make(
      sandbox,
      STORAGE_CLASS,
      { name: "zzz", ...DEFAULT },
      { provisioner: "kubernetes.io/no-provisioner" },
    );
    for (const name of ["zzz", "standard"]) {
      const spec = { storageClassName: name, accessModes: ["ReadWriteOncePod"] };
      make(sandbox, PERSISTENT_VOLUME, { name }, { spec });
      sandbox.api.setStatus(PERSISTENT_VOLUME, { namespace: null, name }, { phase: "Available" });
    }
    assert.equal(await chooseAccessMode(sandbox.api.operator, undefined), "ReadWriteOncePod");
    assert.equal(await chooseAccessMode(sandbox.api.operator, "standard"), "ReadWriteOnce");
  });

  it("is ReadWriteOncePod without a provisioner only if a free volume offers it", async () => {
    const sandbox = new Sandbox(5);
    const spec = { storageClassName: "manual", accessModes: ["ReadWriteOncePod"] };
    make(sandbox, PERSISTENT_VOLUME, { name: "disk" }, { spec });
    const modeIf = (phase: string, name: string): Promise<string> => {
      sandbox.api.setStatus(PERSISTENT_VOLUME, { namespace: null, name: "disk" }, { phase });
      return chooseAccessMode(sandbox.api.operator, name);
    };
    assert.equal(await modeIf("Available", "manual"), "ReadWriteOncePod");
    assert.equal(await modeIf("Available", "other"), "ReadWriteOnce");
    assert.equal(await modeIf("Bound", "manual"), "ReadWriteOnce");
  });

  it("is ReadWriteOnce if the operator may not read classes", async () => {
    const options = { time: new VirtualTime(), kinds: [], namespaces: [], rules: NAMESPACED_RULES };
    assert.equal(await chooseAccessMode(new FakeApi(options).operator, "any"), "ReadWriteOnce");
  });
});
