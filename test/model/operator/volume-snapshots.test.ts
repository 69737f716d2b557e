/** Backups that are VolumeSnapshots, and new clusters from them. No CSI driver is involved: the storage is modeled. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  CONFIG_MAP,
  JOB,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_BACKUP,
  QUORATE_CLUSTER,
  VOLUME_SNAPSHOT,
} from "../../../operator/kube/resources.ts";
import type { QuorateBackup, QuorateBackupSpec } from "../../../operator/api/gen/types.ts";
import type { Resource } from "../../../operator/kube/api.ts";
import { GIVE_UP_ANNOTATION } from "../../../operator/backup/names.ts";
import { reconcileBackup } from "../../../operator/backup/reconcile-backup.ts";
import type { VolumeSnapshot } from "../../../operator/backup/volume-snapshot.ts";
import type { Claim } from "../../../operator/cluster/model/kube-types.ts";
import { ModelAdmins } from "./model-admin.ts";
import { CLUSTER, type Sandbox } from "./sandbox.ts";
import { MINUTE, lineageOf, settled, voters } from "./settled.ts";
import { NAMESPACE } from "./world.ts";

const WRITES = [1, 2, 3, 4, 5];
const CLAIM = { namespace: NAMESPACE, name: `data-${CLUSTER}-0` };

function at(name: string): { namespace: string; name: string } {
  return { namespace: NAMESPACE, name };
}

function write({ world }: Sandbox, lineage: ReturnType<typeof lineageOf>): void {
  for (const id of WRITES) lineage.propose({ kind: "write", id }, world.running(lineage));
}

function backupOf({ api }: Sandbox, name: string): QuorateBackup {
  return api.store.get(QUORATE_BACKUP, at(name)) as unknown as QuorateBackup;
}

function snapshotOf({ api }: Sandbox, name: string): VolumeSnapshot | null {
  return api.store.get(VOLUME_SNAPSHOT, at(name)) as VolumeSnapshot | null;
}

function contextOf(
  { api, time, gauges, world, events }: Sandbox,
  wall = (): number => time.wall(),
) {
  return {
    kube: api.operator,
    admins: new ModelAdmins(world, async () => {}),
    recorder: {
      event: (_: unknown, type: string, reason: string, note: string): void =>
        void events.push({ type, reason, note }),
    },
    gauges,
    wall,
    image: { image: "example.org/quorate:1", pullPolicy: "IfNotPresent", pullSecrets: [] },
  } as const;
}

/** Deletes these backups at once, and reconciles them until they are gone. Returns those whose VolumeSnapshots stay. */
async function deleteBackups(
  sandbox: Sandbox,
  propagation: "Orphan" | "Foreground",
  ...names: readonly string[]
): Promise<string[]> {
  for (const name of names) sandbox.api.store.delete(QUORATE_BACKUP, at(name), { propagation });
  for (let round = 0; round < 3; round++) {
    await sandbox.time.run(1_000);
    for (const name of names) await reconcileBackup(contextOf(sandbox), at(name));
  }
  assert.ok(
    names.every((name) => backupOf(sandbox, name) === null),
    "the deletion ends",
  );
  return names.filter((name) => snapshotOf(sandbox, name) !== null);
}

/** Creates a backup, and reconciles it every second until it has ended. Returns all messages in its status. */
async function backUp(
  sandbox: Sandbox,
  name: string,
  more: Partial<QuorateBackupSpec> = {},
  wall = (): number => sandbox.time.wall(),
): Promise<readonly string[]> {
  const { api, time } = sandbox;
  const spec = { clusterRef: { name: CLUSTER }, destination: { volumeSnapshot: {} }, ...more };
  const backup = { apiVersion: "quorate.io/v1alpha1", kind: "QuorateBackup", metadata: at(name) };
  api.store.create(QUORATE_BACKUP, { ...backup, spec } as QuorateBackup, "person");
  const messages: string[] = [];
  for (;;) {
    await reconcileBackup(contextOf(sandbox, wall), at(name));
    const { phase, message = "" } = backupOf(sandbox, name).status ?? {};
    if (message !== messages.at(-1)) messages.push(message);
    if (phase === "Complete" || phase === "Failed") return messages;
    await time.run(1_000);
  }
}

/** Deletes the cluster with its volumes, and creates it again from `restoreFrom`. */
async function startAgain(sandbox: Sandbox, restoreFrom: object): Promise<void> {
  const { api, time } = sandbox;
  api.store.delete(QUORATE_CLUSTER, at(CLUSTER));
  await time.until("it is gone", 10 * MINUTE, () =>
    [POD, CONFIG_MAP].every((resource) => api.store.all(resource).length === 0),
  );
  for (const { metadata } of api.store.all(PERSISTENT_VOLUME_CLAIM))
    api.store.delete(PERSISTENT_VOLUME_CLAIM, at(metadata.name));
  await time.run(1_000);
  sandbox.create({ replicas: 3, bootstrap: { restoreFrom } as never });
}

/** Fails as soon as a member runs with the identity of the cluster that its disk was copied from. */
function watchFor({ world, time }: Sandbox, old: string): () => void {
  let breach: string | null = null;
  const look = (): void => {
    for (const { pod, claimUid } of world.processes.values())
      if (world.disks.get(claimUid)?.identity?.clusterId.toString(16) === old) breach ??= pod;
    time.after(100, look);
  };
  look();
  return () => assert.equal(breach, null, "no member of the old cluster started");
}

describe("a backup to a VolumeSnapshot", () => {
  it("copies a follower's volume, holds back restarts only until it is taken, and stays when its QuorateBackup goes", async () => {
    await settled(301, async (sandbox) => {
      const lineage = lineageOf(sandbox);
      write(sandbox, lineage);
      const messages = await backUp(sandbox, "first");
      const { status } = backupOf(sandbox, "first");
      assert.equal(status?.phase, "Complete");
      assert.equal(status.uri, "volumesnapshot://first");
      assert.equal(status.storedBytes, 8 * 1024 ** 3);
      assert.ok((status.revision ?? 0) >= WRITES.length);
      assert.notEqual(lineage.seats.find(({ name }) => name === status.member)?.id, lineage.leader);
      assert.match(
        messages.join("\n"),
        /is taking the VolumeSnapshot\n.* was taken, and the storage provider is copying/,
      );
      const { metadata, spec } = snapshotOf(sandbox, "first") ?? {};
      assert.equal(spec?.source.persistentVolumeClaimName, `data-${status.member}`);
      assert.deepEqual(metadata?.ownerReferences ?? [], []);
      sandbox.api.store.delete(QUORATE_BACKUP, at("first"));
      await sandbox.time.run(1_000);
      assert.notEqual(snapshotOf(sandbox, "first"), null);
    });
  });

  it("with deletionPolicy Delete stays unless it is given up", async () => {
    await settled(308, async (sandbox) => {
      const patch = (resource: Resource, name: string, metadata: object): void =>
        void sandbox.api.store.mergePatch(resource, at(name), { metadata }, "person");
      for (const name of ["a", "b", "c", "d"])
        await backUp(sandbox, name, { deletionPolicy: "Delete" });
      // Operators before 0.6.0 left the deletion to the garbage collector.
      const { apiVersion, kind, metadata } = backupOf(sandbox, "c");
      patch(QUORATE_BACKUP, "c", { finalizers: [] });
      patch(VOLUME_SNAPSHOT, "c", {
        ownerReferences: [{ apiVersion, kind, name: "c", uid: metadata.uid }],
      });
      await reconcileBackup(contextOf(sandbox), at("c"));
      patch(QUORATE_BACKUP, "d", { annotations: { [GIVE_UP_ANNOTATION]: "true" } });
      assert.deepEqual(await deleteBackups(sandbox, "Orphan", "a"), ["a"]);
      assert.deepEqual(await deleteBackups(sandbox, "Foreground", "d", "c", "b"), ["c", "b"]);
    });
  });

  it("fails at its deadline with the storage's error, and is not failed by a slow copy", async () => {
    await settled(302, async (sandbox) => {
      const { volumeSnapshots } = sandbox;
      volumeSnapshots.copyingMs = 20 * MINUTE;
      await backUp(sandbox, "slow", { activeDeadlineSeconds: 60 });
      assert.equal(backupOf(sandbox, "slow").status?.phase, "Complete");
      volumeSnapshots.onlyClass = "fast";
      const destination = { volumeSnapshot: { className: "typo" } };
      await backUp(sandbox, "refused", { activeDeadlineSeconds: 60, destination });
      const { phase, message = "" } = backupOf(sandbox, "refused").status ?? {};
      assert.equal(phase, "Failed");
      assert.match(message, /within 60 s: there is no VolumeSnapshotClass typo/);
      const failure = sandbox.events.find(({ reason }) => reason === "Failed");
      assert.equal(failure?.type, "Warning");
      sandbox.api.store.delete(QUORATE_BACKUP, at("refused"));
      await sandbox.time.run(1_000);
      assert.equal(snapshotOf(sandbox, "refused"), null, "nothing is left of a failed one");
    });
  });

  it("leaves a VolumeSnapshot of the same name alone", async () => {
    await settled(303, async (sandbox) => {
      const theirs = {
        apiVersion: "snapshot.storage.k8s.io/v1",
        kind: "VolumeSnapshot",
        metadata: at("taken"),
        spec: { source: { persistentVolumeClaimName: CLAIM.name } },
      };
      sandbox.api.store.create(VOLUME_SNAPSHOT, theirs, "person");
      await backUp(sandbox, "taken", { activeDeadlineSeconds: 30 });
      assert.match(backupOf(sandbox, "taken").status?.message ?? "", /does not belong to this/);
      assert.deepEqual(snapshotOf(sandbox, "taken")?.spec, theirs.spec);
    });
  });
});

describe("a VolumeSnapshot", () => {
  for (const [what, source] of [
    ["of a QuorateBackup", { backupRef: { name: "kept" } }],
    ["that is named", { volumeSnapshot: { name: "kept" } }],
  ] as const)
    it(`${what} becomes a new cluster with all data, even if the Job is killed`, async () => {
      await settled(304, async (sandbox) => {
        const { clusterId } = lineageOf(sandbox);
        write(sandbox, lineageOf(sandbox));
        await backUp(sandbox, "kept");
        sandbox.volumeSnapshots.kills = 1;
        await startAgain(sandbox, source);
        const assertNone = watchFor(sandbox, clusterId);
        await sandbox.time.until("restored", 20 * MINUTE, () => sandbox.isSettled(3));
        assertNone();
        const lineage = lineageOf(sandbox);
        assert.notEqual(lineage.clusterId, clusterId);
        assert.ok(WRITES.every((id) => lineage.has(id)));
        assert.equal(voters(sandbox), 3);
        const claim = sandbox.api.store.get(PERSISTENT_VOLUME_CLAIM, CLAIM) as Claim;
        assert.equal(claim.spec?.dataSource?.name, "kept");
        assert.equal(claim.metadata.annotations?.["quorate.io/copy-of"], undefined);
      });
    });

  it("is copied again if the cluster or its journal is deleted before the copy is its own", async () => {
    await settled(305, async (sandbox) => {
      const { api, time } = sandbox;
      const { clusterId } = lineageOf(sandbox);
      write(sandbox, lineageOf(sandbox));
      await backUp(sandbox, "kept");
      await startAgain(sandbox, { volumeSnapshot: { name: "kept" } });
      const assertNone = watchFor(sandbox, clusterId);
      await time.until("a Job", 5 * MINUTE, () => api.store.all(JOB).length > 0);
      const before = api.store.get(PERSISTENT_VOLUME_CLAIM, CLAIM)?.metadata.uid;
      api.store.delete(CONFIG_MAP, at(`${CLUSTER}-journal`));
      await time.until("restored", 20 * MINUTE, () => sandbox.isSettled(3));
      assertNone();
      assert.notEqual(api.store.get(PERSISTENT_VOLUME_CLAIM, CLAIM)?.metadata.uid, before);
      assert.ok(WRITES.every((id) => lineageOf(sandbox).has(id)));
    });
  });

  it("replaces an empty claim that was there before", async () => {
    await settled(306, async (sandbox) => {
      write(sandbox, lineageOf(sandbox));
      await backUp(sandbox, "kept");
      await startAgain(sandbox, { volumeSnapshot: { name: "kept" } });
      const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: CLAIM };
      sandbox.api.store.create(PERSISTENT_VOLUME_CLAIM, claim, "person");
      await sandbox.time.until("restored", 20 * MINUTE, () => sandbox.isSettled(3));
      assert.ok(WRITES.every((id) => lineageOf(sandbox).has(id)));
    });
  });

  it("is awaited with an explanation while it is missing, and never replaces a running cluster", async () => {
    await settled(307, async (sandbox) => {
      write(sandbox, lineageOf(sandbox));
      await backUp(sandbox, "kept");
      const from = { backupRef: { name: "kept" } };
      sandbox.task("back", { restore: { from, acknowledgeDataLoss: true } });
      const status = (): string => sandbox.taskStatus("back")?.phase ?? "";
      await sandbox.time.until("it failed", 10 * MINUTE, () => status() === "Failed");
      assert.match(sandbox.taskStatus("back")?.message ?? "", /No member was stopped/);
      await startAgain(sandbox, { volumeSnapshot: { name: "typo" } });
      const stalled = (): string =>
        sandbox.cluster.status?.conditions?.find(({ type }) => type === "Stalled")?.message ?? "";
      await sandbox.time.until("it says so", 5 * MINUTE, () =>
        /VolumeSnapshot typo/.test(stalled()),
      );
      assert.deepEqual(sandbox.api.store.all(PERSISTENT_VOLUME_CLAIM), []);
    });
  });
});

describe("a VolumeSnapshot that is copied for longer than the deadline", () => {
  it("completes although one poll of the storage has failed", async () => {
    await settled(48, async (sandbox) => {
      sandbox.volumeSnapshots.copyingMs = 90_000;
      sandbox.volumeSnapshots.pollError = "rate limit exceeded";
      const messages = await backUp(sandbox, "large", { activeDeadlineSeconds: 60 });
      assert.match(messages.join(), /copying it: rate limit exceeded/);
      assert.equal(backupOf(sandbox, "large").status?.phase, "Complete");
    });
  });

  it("says that the copy failed, if the storage still reports an error after a day", async () => {
    await settled(49, async (sandbox) => {
      sandbox.volumeSnapshots.copyingMs = Infinity;
      sandbox.volumeSnapshots.pollError = "the bucket is full";
      const wall = (): number => {
        const isTaken = snapshotOf(sandbox, "large")?.status?.creationTime !== undefined;
        return sandbox.time.wall() + (isTaken ? 25 * 60 * MINUTE : 0);
      };
      const messages = await backUp(sandbox, "large", {}, wall);
      assert.match(messages.at(-1) ?? "", /did not copy the VolumeSnapshot .*: the bucket is full/);
    });
  });
});
