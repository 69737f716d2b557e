/** Restores: where the snapshot is, the Jobs that verify and restore it, and their results. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { transferOptions } from "../../../support/transfer-commands.ts";
import {
  JOB,
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_BACKUP,
  QUORATE_BACKUP_STORE,
} from "../../../../operator/kube/resources.ts";
import { buildCheckJob } from "../../../../operator/backup/jobs/verify.ts";
import { buildRestoreJob } from "../../../../operator/backup/jobs/restore.ts";
import { buildDeleteJob } from "../../../../operator/backup/jobs/job.ts";
import { buildRelayJob } from "../../../../operator/backup/jobs/relay.ts";
import { scanOptions } from "../../../../src/backup/program.ts";
import { SUBCOMMANDS } from "../../../../operator/transfer/transfer.ts";
import { findCommand, flagWarnings } from "../../../../src/process/command.ts";
import { BackupService } from "../../../../operator/backup/backup-service.ts";
import { leavesDataAlone } from "../../../../operator/cluster/plan/restore/restore-failure.ts";
import { findSnapshot } from "../../../../operator/backup/find-snapshot.ts";
import type { SnapshotLocation } from "../../../../operator/cluster/model/backup-port.ts";
import {
  BackupSandbox,
  IMAGE,
  NAMESPACE,
  RESULT,
  at,
} from "../../../model/operator/backup-sandbox.ts";

describe("findSnapshot", () => {
  async function complete(): Promise<BackupSandbox> {
    const sandbox = new BackupSandbox();
    await sandbox.furnish();
    await sandbox.makeBackup("kv-1", { compression: "None" });
    await sandbox.settle(at("kv-1"));
    await sandbox.succeed("kv-1-backup");
    await sandbox.settle(at("kv-1"));
    return sandbox;
  }

  it("finds the file of a QuorateBackup, with its expected hash", async () => {
    const sandbox = await complete();
    const { uid } = (await sandbox.backup("kv-1")).metadata;
    const found = await findSnapshot(sandbox.host.kube, NAMESPACE, { backupRef: { name: "kv-1" } });
    assert.ok(found.kind === "found");
    assert.equal(found.origin.key, `kv/kv-1-${uid}/snapshot.db`);
    assert.deepEqual([found.origin.sha256, found.origin.authEnabled], [RESULT.sha256, false]);
    assert.ok(found.origin.place.kind === "s3" && found.origin.place.s3.bucket === "b");
  });

  it("waits for a backup that may still become complete, and refuses a failed one", async () => {
    const sandbox = new BackupSandbox();
    const source = { backupRef: { name: "kv-1" } };
    const look = async (): Promise<string> =>
      (await findSnapshot(sandbox.host.kube, NAMESPACE, source)).kind;
    assert.equal(await look(), "missing");
    await sandbox.makeBackup("kv-1");
    assert.equal(await look(), "missing");
    sandbox.api.setStatus(QUORATE_BACKUP, at("kv-1"), { phase: "Failed" });
    assert.equal(await look(), "refused");
    sandbox.api.setStatus(QUORATE_BACKUP, at("kv-1"), { phase: "Complete" });
    assert.equal(await look(), "missing", "its store does not exist");
    const done = await complete();
    await done.person.delete(QUORATE_BACKUP_STORE, at("s3"));
    assert.equal((await findSnapshot(done.host.kube, NAMESPACE, source)).kind, "missing");
  });

  it("finds a file in a store or on a claim that has no QuorateBackup", async () => {
    const sandbox = new BackupSandbox();
    await sandbox.furnish();
    const { kube } = sandbox.host;
    const stored = { store: { storeRef: { name: "s3" }, key: "old/etcd.db", sha256: "c" } };
    const found = await findSnapshot(kube, NAMESPACE, stored);
    assert.ok(found.kind === "found" && found.origin.key === "old/etcd.db");
    const claimed = { pvc: { claimName: "disk", path: "/old//etcd.db" } };
    assert.equal((await findSnapshot(kube, NAMESPACE, claimed)).kind, "missing");
    await sandbox.make(PERSISTENT_VOLUME_CLAIM, "disk", {});
    const there = await findSnapshot(kube, NAMESPACE, claimed);
    assert.ok(there.kind === "found");
    assert.deepEqual(there.origin, {
      place: { kind: "claim", claimName: "disk" },
      key: "old/etcd.db",
      sha256: null,
      authEnabled: null,
    });
  });
});

const origin: SnapshotLocation = {
  place: { kind: "claim", claimName: "disk" },
  key: "old/etcd.db",
  sha256: "c".repeat(64),
  authEnabled: null,
};

describe("buildRestoreJob", () => {
  const input = {
    namespace: NAMESPACE,
    name: "kv-restore-4",
    owner: { apiVersion: "quorate.io/v1alpha1", kind: "QuorateCluster", name: "kv", uid: "u" },
    labels: { "app.kubernetes.io/name": "quorate", "quorate.io/cluster": "kv" },
    template: { spec: { nodeSelector: { disk: "fast" } } },
    assignsIds: false,
    image: IMAGE,
    origin,
    claimName: "data-kv-0",
    mountPath: "/var/lib/quorate",
    dataDir: "/var/lib/quorate/data",
    nonce: "4-abc",
    inPlace: true,
    member: "kv-0",
    peerUrl: "https://kv-0.kv-peers.data.svc.cluster.local:2380",
    token: "data/kv",
    incarnation: 3,
    deadlineSeconds: 3600,
  };
  const job = buildRestoreJob(input);
  const { spec } = job.spec.template;

  it("mounts the member's volume, and the source read-only", () => {
    const mounts = spec.containers[0]?.volumeMounts ?? [];
    assert.deepEqual(mounts, [
      { name: "backups", mountPath: "/mnt/backups", readOnly: true },
      { name: "data", mountPath: "/var/lib/quorate" },
    ]);
    assert.deepEqual(
      spec.volumes?.map(({ persistentVolumeClaim }) => persistentVolumeClaim),
      [{ claimName: "disk", readOnly: true }, { claimName: "data-kv-0" }],
    );
  });

  it("has other labels than a member", () => {
    const { labels } = job.spec.template.metadata as { labels: Record<string, string> };
    assert.equal(labels["app.kubernetes.io/name"], "quorate-transfer");
    assert.equal(labels["quorate.io/cluster"], "kv");
  });

  it("runs on the nodes that members may use", () => {
    assert.deepEqual(spec["nodeSelector"], { disk: "fast" });
  });

  it("says it in the words that the transfer understands", () => {
    const args = spec.containers[0]?.args ?? [];
    assert.deepEqual(args.slice(0, 2), ["transfer", "restore"]);
    const options = transferOptions(args.slice(2));
    assert.equal(options.nonce, "4-abc");
    assert.equal(options["initial-cluster-token"], "data/kv#4-abc");
    assert.equal(options.incarnation, 3);
    assert.equal(options["in-place"], true);
    assert.equal(options["claim-root"], "/mnt/backups");
  });

  it("passes no flag that causes a warning, and neither do the Jobs of other stages and of a deletion", () => {
    const more = { ...input, place: origin.place, backup: input.owner, spec: { destination: {} } };
    const replace = buildRestoreJob({ ...input, origin: null, stage: "Replace" });
    for (const each of [job, replace, buildRelayJob(more), buildDeleteJob(more)]) {
      const [, ...args] = each.spec.template.spec.containers[0].args;
      const { command, rest } = findCommand({ commands: SUBCOMMANDS }, args);
      assert.deepEqual(flagWarnings(command, scanOptions(rest)), []);
    }
  });
});

describe("buildCheckJob", () => {
  const job = buildCheckJob({
    namespace: NAMESPACE,
    name: "kv-check-4",
    owner: { apiVersion: "quorate.io/v1alpha1", kind: "QuorateCluster", name: "kv", uid: "u" },
    labels: { "app.kubernetes.io/name": "quorate", "quorate.io/cluster": "kv" },
    template: { spec: { nodeSelector: { disk: "fast" } } },
    assignsIds: false,
    image: IMAGE,
    origin,
    deadlineSeconds: 3600,
  });
  const { spec } = job.spec.template;

  it("mounts only the source, read-only", () => {
    assert.deepEqual(
      spec.volumes?.map(({ persistentVolumeClaim }) => persistentVolumeClaim),
      [{ claimName: "disk", readOnly: true }],
    );
    assert.deepEqual(spec.containers[0]?.volumeMounts, [
      { name: "backups", mountPath: "/mnt/backups", readOnly: true },
    ]);
  });

  it("says it in the words that the transfer understands", () => {
    const args = spec.containers[0]?.args ?? [];
    assert.deepEqual(args.slice(0, 2), ["transfer", "verify"]);
    const options = transferOptions(args.slice(2));
    assert.equal(options.key, "old/etcd.db");
    assert.equal(options.sha256, "c".repeat(64));
    assert.equal(options["claim-root"], "/mnt/backups");
  });

  it("is owned by the cluster, and is deleted soon after it has finished", () => {
    assert.equal(job.metadata.ownerReferences?.[0]?.kind, "QuorateCluster");
    assert.equal(job.metadata.labels?.["quorate.io/cluster"], "kv");
    assert.ok(job.spec.ttlSecondsAfterFinished <= 600);
  });
});

describe("the progress of a check", () => {
  it("reports that the Job runs, has failed, or has succeeded, even without its pod", async () => {
    const sandbox = new BackupSandbox();
    const { kube } = sandbox.host;
    assert.equal(await new BackupService(kube).readJob("check", at("c"), 0), null);
    await sandbox.make(JOB, "c", { spec: { template: { spec: { containers: [] } } } });
    const created = Date.parse((await kube.get(JOB, at("c")))?.metadata.creationTimestamp ?? "");
    assert.deepEqual(await new BackupService(kube).readJob("check", at("c"), created + 5), {
      name: "c",
      kind: "running",
      note: "",
      idleMs: 5,
      cannotMountBackups: false,
      blockedImages: [],
    });
    sandbox.setJob("c", "Complete");
    assert.deepEqual(await new BackupService(kube).readJob("check", at("c"), 0), {
      name: "c",
      kind: "lost",
    });
    const other = new BackupSandbox();
    await other.make(JOB, "c", { spec: {} });
    await other.fail("c", "StoreUnreachable");
    const failed = await new BackupService(other.host.kube).readJob("check", at("c"), 0);
    assert.ok(failed?.kind === "failed" && failed.message !== "");
  });
});

describe("the progress of a restore Job", () => {
  it("reports the result, the failure, or that the result is lost", async () => {
    const sandbox = new BackupSandbox();
    const { kube } = sandbox.host;
    const look = async (): Promise<string> =>
      (await new BackupService(kube).readJob("restore", at("r"), 0))?.kind ?? "absent";
    assert.equal(await look(), "absent");
    await sandbox.make(JOB, "r", { spec: { template: { spec: { containers: [] } } } });
    assert.equal(await look(), "running");
    sandbox.setJob("r", "Complete");
    assert.equal(await look(), "lost");
    const result = {
      kind: "restore",
      clusterId: "a",
      memberId: "b",
      revision: 7,
      sizeBytes: 1,
      seconds: 1,
    } as const;
    await sandbox.succeed("r", result);
    assert.deepEqual(await new BackupService(kube).readJob("restore", at("r"), 0), {
      name: "r",
      kind: "succeeded",
      result,
    });
    const other = new BackupSandbox();
    await other.make(JOB, "r", { spec: {} });
    await other.fail("r", "StoreConflict");
    const failed = await new BackupService(other.host.kube).readJob("restore", at("r"), 0);
    assert.ok(failed?.kind === "failed" && failed.reason === "StoreConflict");
  });

  it("distinguishes failures after which the old data are certainly in place", () => {
    for (const reason of ["SnapshotDamaged", "StoreUnreachable", "VolumeFull"])
      assert.ok(leavesDataAlone(reason), reason);
    for (const reason of ["DeadlineExceeded", "Interrupted", "OOMKilled", "Failed"])
      assert.ok(!leavesDataAlone(reason), reason);
  });
});
