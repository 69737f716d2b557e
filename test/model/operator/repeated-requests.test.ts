// @always
/** Tasks and backups whose objects are created again without UID and status, as Velero and GitOps tools do. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { QuorateBackup, QuorateBackupSpec } from "../../../operator/api/gen/types.ts";
import { findSnapshot } from "../../../operator/backup/find-snapshot.ts";
import { reconcileBackup } from "../../../operator/backup/reconcile-backup.ts";
import {
  KubeError,
  type KubeObject,
  type ObjectRef,
  type Resource,
} from "../../../operator/kube/api.ts";
import {
  CONFIG_MAP,
  JOB,
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_BACKUP,
  QUORATE_CLUSTER,
  QUORATE_TASK,
} from "../../../operator/kube/resources.ts";
import { journalText } from "../../../operator/cluster/model/stored-journal.ts";
import { ModelAdmins } from "./model-admin.ts";
import { backUpNamespace, restoreNamespace } from "./namespace-backup.ts";
import { CLUSTER, type Sandbox, type TaskOrigin } from "./sandbox.ts";
import { MINUTE, idOf, lineageOf, settled } from "./settled.ts";
import { NAMESPACE } from "./world.ts";

const FROM = { pvc: { claimName: "shelf", path: "kv.db" } };
const RESTORE = {
  restore: { from: FROM, acknowledgeDataLoss: true },
  ttlSecondsAfterFinished: 120,
};
const JOURNAL = `${CLUSTER}-journal`;

function at(name: string): ObjectRef & { readonly namespace: string } {
  return { namespace: NAMESPACE, name };
}

function shelve({ api }: Sandbox): void {
  const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: at("shelf") };
  api.store.create(PERSISTENT_VOLUME_CLAIM, claim, "person");
}

/** The object as Velero creates it again. */
function exported({ api }: Sandbox, resource: Resource, name: string): KubeObject {
  const { status: _, ...object } = api.store.get(resource, at(name)) as KubeObject & {
    status?: unknown;
  };
  const { labels = {}, annotations = {}, finalizers = [] } = object.metadata;
  return { ...object, metadata: { ...at(name), labels, annotations, finalizers } };
}

/** Phase and reason of the task, once it has ended and the cluster is at rest. */
async function endOf(sandbox: Sandbox, task: string): Promise<string> {
  await sandbox.time.until(`${task} ends`, 20 * MINUTE, () => {
    return sandbox.taskStatus(task)?.completedAt !== undefined && sandbox.isSettled(3);
  });
  const { phase, conditions = [] } = sandbox.taskStatus(task) ?? {};
  return `${phase} ${conditions[0]?.reason}`;
}

/** Runs `act` after the task "back" has restored the cluster. The data must not be replaced again. */
async function afterRestore(act: (sandbox: Sandbox) => Promise<void>): Promise<void> {
  await settled(31, async (sandbox) => {
    shelve(sandbox);
    sandbox.task("back", RESTORE);
    assert.equal(await endOf(sandbox, "back"), "Complete Complete");
    const restored = lineageOf(sandbox);
    await act(sandbox);
    assert.ok(lineageOf(sandbox) === restored, "the data were replaced again");
  });
}

/** Leaves the cluster as an operator does that keeps no records. */
function forget(sandbox: Sandbox): void {
  const { store } = sandbox.api;
  const { tasks: _, ...journal } = sandbox.journal ?? assert.fail("there is no journal");
  const data = { journal: journalText(journal) };
  store.mergePatch(CONFIG_MAP, at(JOURNAL), { data }, "person");
  const annotations = { "quorate.io/tasks": null, "quorate.io/accepted": null };
  for (const resource of [PERSISTENT_VOLUME_CLAIM, QUORATE_TASK])
    for (const { metadata } of store.all(resource))
      store.mergePatch(resource, at(metadata.name), { metadata: { annotations } }, "person");
}

it("the Job of a finished restore is deleted when its pod would keep a deleted claim", async () => {
  await afterRestore(async ({ api: { store }, time }) => {
    assert.equal(store.all(JOB).length, 1);
    store.delete(PERSISTENT_VOLUME_CLAIM, at("data-kv-0"));
    await time.until("the Job is gone", MINUTE, () => store.all(JOB).length === 0);
  });
});

describe("a restore task that is created again", () => {
  it("from git after its time to live is not repeated", async () => {
    await afterRestore(async (sandbox) => {
      await sandbox.time.until("deleted", 5 * MINUTE, () => !sandbox.taskStatus("back"));
      sandbox.task("back", RESTORE);
      assert.equal(await endOf(sandbox, "back"), "Failed NotRepeated");
      assert.match(
        sandbox.taskStatus("back")?.message ?? "",
        /was not run.*completed.*another name/,
      );
    });
  });

  it("from git after the journal was lost is not repeated", async () => {
    await afterRestore(async (sandbox) => {
      sandbox.api.store.delete(QUORATE_TASK, at("back"));
      sandbox.api.store.delete(CONFIG_MAP, at(JOURNAL));
      await sandbox.time.run(2 * MINUTE);
      sandbox.task("back", RESTORE);
      assert.equal(await endOf(sandbox, "back"), "Failed NotRepeated");
    });
  });

  for (const hasJournal of [true, false])
    it(`with its namespace is not repeated, ${hasJournal ? "with" : "without"} the journal`, async () => {
      await afterRestore(async (sandbox) => {
        const objects = backUpNamespace(sandbox);
        await restoreNamespace(
          sandbox,
          objects.filter(({ object }) => hasJournal || object.metadata.name !== JOURNAL),
        );
        assert.equal(await endOf(sandbox, "back"), "Failed NotRepeated");
      });
    });

  it("is not repeated if an older operator has finished it", async () => {
    await afterRestore(async (sandbox) => {
      forget(sandbox);
      await sandbox.time.run(10_000);
      sandbox.api.store.delete(QUORATE_TASK, at("back"));
      sandbox.task("back", RESTORE);
      assert.equal(await endOf(sandbox, "back"), "Failed NotRepeated");
    });
  });

  it("as a copy is not repeated by a cluster without a record of it", async () => {
    await afterRestore(async (sandbox) => {
      const copy = exported(sandbox, QUORATE_TASK, "back");
      sandbox.api.store.delete(QUORATE_TASK, at("back"));
      forget(sandbox);
      sandbox.api.store.create(QUORATE_TASK, copy, "velero");
      assert.equal(await endOf(sandbox, "back"), "Failed NotRepeated");
    });
  });

  it("together with its cluster is not repeated, although it has left no trace", async () => {
    await settled(32, async (sandbox) => {
      const { store } = sandbox.api;
      shelve(sandbox);
      const before = lineageOf(sandbox);
      store.delete(QUORATE_CLUSTER, at(CLUSTER));
      await sandbox.time.run(2 * MINUTE);
      sandbox.create();
      sandbox.task("back", RESTORE);
      assert.equal(await endOf(sandbox, "back"), "Failed NotRepeated");
      assert.ok(lineageOf(sandbox) === before, "the data were replaced");
    });
  });

  it("while the members are stopped ends with the restore that it shows", async () => {
    await settled(41, async (sandbox) => {
      shelve(sandbox);
      sandbox.task("back", RESTORE);
      await sandbox.time.until("stopped", 5 * MINUTE, () => sandbox.journal?.size === 0);
      sandbox.api.store.delete(QUORATE_TASK, at("back"));
      sandbox.task("back", RESTORE);
      assert.equal(await endOf(sandbox, "back"), "Complete Complete");
    });
  });

  it("has left no Job that Velero would create again", async () => {
    await afterRestore(async ({ api }) => {
      const { items } = await api.operator.list(JOB, { namespace: NAMESPACE });
      assert.deepEqual(
        items.map(({ metadata }) => metadata.labels?.["velero.io/exclude-from-backup"]),
        ["true"],
      );
    });
  });

  it("runs under another name, also as a copy", async () => {
    await settled(33, async (sandbox) => {
      shelve(sandbox);
      sandbox.task("back", RESTORE);
      await endOf(sandbox, "back");
      const first = lineageOf(sandbox);
      const copy = exported(sandbox, QUORATE_TASK, "back");
      copy.metadata = { ...copy.metadata, name: "again" };
      sandbox.api.store.create(QUORATE_TASK, copy, "person");
      assert.equal(await endOf(sandbox, "again"), "Complete Complete");
      assert.ok(lineageOf(sandbox) !== first);
    });
  });
});

describe("a restore task whose name is reused", () => {
  const CREATE = { manager: "kubectl-create" };
  const APPLY = { manager: "kubectl-client-side-apply" };
  const ALLOWED = { annotations: { "quorate.io/allow-repeat": "true" } };

  /** Deletes and creates the task. Returns whether it has replaced the data. */
  async function runs(sandbox: Sandbox, origin: TaskOrigin): Promise<boolean> {
    const before = sandbox.world.lineages.size;
    sandbox.api.store.delete(QUORATE_TASK, at("back"));
    sandbox.task("back", RESTORE, origin);
    const end = await endOf(sandbox, "back");
    const restores = sandbox.world.lineages.size - before;
    assert.equal(end, ["Failed NotRepeated", "Complete Complete"][restores]);
    return restores === 1;
  }

  async function applyClusterAgain(sandbox: Sandbox): Promise<void> {
    sandbox.api.store.delete(QUORATE_CLUSTER, at(CLUSTER));
    await sandbox.time.run(MINUTE);
    sandbox.create();
  }

  it("runs again for kubectl create, and for kubectl apply unless the last one has expired", async () => {
    await settled(44, async (sandbox) => {
      shelve(sandbox);
      for (const origin of [CREATE, CREATE, APPLY]) assert.ok(await runs(sandbox, origin));
      await sandbox.time.until("expired", 5 * MINUTE, () => !sandbox.taskStatus("back"));
      assert.equal(await runs(sandbox, APPLY), false);
      assert.match(sandbox.taskStatus("back")?.message ?? "", /quorate\.io\/allow-repeat/);
      assert.ok(await runs(sandbox, CREATE));
    });
  });

  it("does not run for a GitOps tool or Velero, even if they use kubectl's name", async () => {
    await afterRestore(async (sandbox) => {
      const { annotations } = exported(sandbox, QUORATE_TASK, "back").metadata;
      const origins: TaskOrigin[] = [
        { manager: "kustomize-controller" },
        { ...APPLY, annotations: { "argocd.argoproj.io/tracking-id": "app" } },
        { ...CREATE, labels: { "app.kubernetes.io/instance": "app" } },
        { ...CREATE, ...ALLOWED, labels: { "velero.io/restore-name": "monday" } },
        { ...CREATE, annotations: { ...annotations, ...ALLOWED.annotations } },
      ];
      for (const origin of origins) assert.equal(await runs(sandbox, origin), false);
    });
  });

  it("needs the annotation once the cluster was created again", async () => {
    await settled(45, async (sandbox) => {
      shelve(sandbox);
      assert.ok(await runs(sandbox, CREATE));
      await applyClusterAgain(sandbox);
      assert.equal(await runs(sandbox, CREATE), false, "together with the cluster");
      assert.equal(await runs(sandbox, CREATE), false, "after the cluster");
      await applyClusterAgain(sandbox);
      assert.ok(await runs(sandbox, ALLOWED));
    });
  });
});

describe("a request to rotate the CA", () => {
  it("is not repeated after the journal was lost", async () => {
    const tls = { authorityOverlap: "1m" };
    await settled(
      39,
      async (sandbox) => {
        const { store } = sandbox.api;
        const metadata = { annotations: { "quorate.io/rotate-authority": "1" } };
        store.mergePatch(QUORATE_CLUSTER, at(CLUSTER), { metadata }, "person");
        const rotations = (): number =>
          sandbox.journal?.history.filter(({ type }) => type === "RotateAuthority").length ?? 0;
        await sandbox.time.until("rotated", 20 * MINUTE, () => rotations() === 3);
        store.delete(CONFIG_MAP, at(JOURNAL));
        await sandbox.time.run(2 * MINUTE);
        assert.ok(sandbox.isSettled(3));
        assert.equal(rotations(), 0);
      },
      { tls, unsafe: {} },
    );
  });
});

describe("another task that is created again", () => {
  it("replaces no member twice, but another member, and defragments again", async () => {
    await settled(34, async (sandbox) => {
      const run = async (spec: Parameters<Sandbox["task"]>[1]): Promise<string> => {
        sandbox.task("care", spec);
        const end = await endOf(sandbox, "care");
        sandbox.api.store.delete(QUORATE_TASK, at("care"));
        return end;
      };
      await run({ replaceMember: { member: "kv-1" } });
      const id = idOf(sandbox, "kv-1");
      assert.equal(await run({ replaceMember: { member: "kv-1" } }), "Failed NotRepeated");
      assert.equal(idOf(sandbox, "kv-1"), id);
      assert.equal(await run({ replaceMember: { member: "kv-2" } }), "Complete Complete");
      await run({ defragment: {} });
      assert.equal(await run({ defragment: {} }), "Complete Complete");
    });
  });

  it("runs and ends even if Kubernetes refuses the annotation on it", async () => {
    await settled(40, async (sandbox) => {
      const on = { verb: "patch", resource: QUORATE_TASK.plural } as const;
      sandbox.api.faults.plan({
        on,
        times: Infinity,
        error: new KubeError("forbidden", "a policy"),
      });
      sandbox.task("care", { replaceMember: { member: "kv-1" } });
      const hasEnded = (): boolean => sandbox.taskStatus("care")?.phase === "Complete";
      await sandbox.time.until("it ends", 10 * MINUTE, hasEnded);
    });
  });

  it("does not get a second chance after it was rejected", async () => {
    await settled(35, async (sandbox) => {
      const recover = { recoverQuorum: { survivor: "kv-0", acknowledgeDataLoss: true } };
      sandbox.task("rescue", recover);
      assert.equal(await endOf(sandbox, "rescue"), "Failed Failed");
      sandbox.api.store.delete(QUORATE_TASK, at("rescue"));
      sandbox.task("rescue", recover);
      assert.equal(await endOf(sandbox, "rescue"), "Failed NotRepeated");
    });
  });
});

function manifest(spec: Partial<QuorateBackupSpec>): QuorateBackup {
  return {
    apiVersion: "quorate.io/v1alpha1",
    kind: "QuorateBackup",
    metadata: at("old"),
    spec: { clusterRef: { name: CLUSTER }, destination: { pvc: { claimName: "shelf" } }, ...spec },
  };
}

async function reconcile(sandbox: Sandbox, seconds: number): Promise<void> {
  const { api, time, gauges, world } = sandbox;
  const context = {
    kube: api.operator,
    admins: new ModelAdmins(world, async () => {}),
    recorder: { event: () => {} },
    gauges,
    wall: () => time.wall(),
    image: { image: "example.org/quorate:1", pullPolicy: "IfNotPresent", pullSecrets: [] },
  } as const;
  for (let second = 0; second < seconds; second++) {
    await reconcileBackup(context, at("old"));
    await time.run(1_000);
  }
}

/** Creates the backup after another write, and returns what its name means then. */
async function meaningOf(sandbox: Sandbox, backup: KubeObject): Promise<unknown[]> {
  const { api, world } = sandbox;
  const lineage = lineageOf(sandbox);
  lineage.propose({ kind: "write", id: lineage.entries.length }, world.running(lineage));
  api.store.create(QUORATE_BACKUP, backup, "person");
  await reconcile(sandbox, 30);
  const { status } = api.store.get(QUORATE_BACKUP, at("old")) as unknown as QuorateBackup;
  const found = await findSnapshot(api.operator, NAMESPACE, { backupRef: { name: "old" } });
  return [status?.phase, status?.revision, status?.completedAt, found];
}

/** Removes the backup as the end of its namespace does: the file stays. */
async function lose(sandbox: Sandbox): Promise<void> {
  const { store } = sandbox.api;
  store.mergePatch(QUORATE_BACKUP, at("old"), { metadata: { finalizers: [] } }, "person");
  store.delete(QUORATE_BACKUP, at("old"));
  await sandbox.time.run(10_000);
}

describe("a backup that is created again", () => {
  it("from its manifest takes a new snapshot, and keeps the old file", async () => {
    await settled(36, async (sandbox) => {
      shelve(sandbox);
      const [, first] = await meaningOf(sandbox, manifest({}));
      await lose(sandbox);
      const [phase, revision] = await meaningOf(sandbox, manifest({}));
      assert.equal(phase, "Complete");
      assert.ok(Number(revision) > Number(first));
      assert.equal(sandbox.backups.uids.length, 2);
    });
  });

  it("from its manifest does not pass off the old VolumeSnapshot as a new one", async () => {
    await settled(42, async (sandbox) => {
      const backup = manifest({ destination: { volumeSnapshot: {} } });
      assert.equal((await meaningOf(sandbox, backup))[0], "Complete");
      await lose(sandbox);
      await meaningOf(sandbox, backup);
      const { status } = sandbox.api.store.get(
        QUORATE_BACKUP,
        at("old"),
      ) as unknown as QuorateBackup;
      assert.equal(status?.conditions?.[0]?.reason, "SnapshotExists");
    });
  });

  it("as a copy stands for the same file, and never deletes it", async () => {
    await settled(37, async (sandbox) => {
      shelve(sandbox);
      const first = await meaningOf(sandbox, manifest({ deletionPolicy: "Delete" }));
      const { uids } = sandbox.backups;
      const copy = exported(sandbox, QUORATE_BACKUP, "old");
      await lose(sandbox);
      assert.deepEqual(await meaningOf(sandbox, copy), first);
      sandbox.api.store.delete(QUORATE_BACKUP, at("old"));
      await reconcile(sandbox, 20);
      assert.equal(sandbox.api.store.get(QUORATE_BACKUP, at("old")), null);
      assert.deepEqual(sandbox.backups.uids, uids);
    });
  });

  it("fails without a snapshot if the result of the first one is not known", async () => {
    await settled(38, async (sandbox) => {
      shelve(sandbox);
      sandbox.api.store.create(QUORATE_BACKUP, manifest({}), "person");
      await reconcile(sandbox, 1);
      const unfinished = exported(sandbox, QUORATE_BACKUP, "old");
      const labels = { "velero.io/restore-name": "monday" };
      const unrecorded = { ...manifest({}), metadata: { ...at("old"), labels } };
      for (const copy of [unfinished, unrecorded]) {
        await lose(sandbox);
        assert.equal((await meaningOf(sandbox, copy))[0], "Failed");
      }
      assert.deepEqual(sandbox.backups.uids, []);
    });
  });
});
