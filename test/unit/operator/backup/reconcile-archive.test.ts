/** The objects of an archive, and the Jobs that prove it. */
import assert from "node:assert/strict";
import { beforeEach, describe, it } from "node:test";
import { transferOptions } from "../../../support/transfer-commands.ts";
import {
  DEPLOYMENT,
  JOB,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
  SECRET,
} from "../../../../operator/kube/resources.ts";
import type { QuorateCluster } from "../../../../operator/api/gen/types.ts";
import { BackupService } from "../../../../operator/backup/backup-service.ts";
import type { ArchiveReport } from "../../../../operator/backup/archive-report.ts";
import type { Job, PodSpec } from "../../../../operator/backup/objects.ts";
import { attachArchivedState } from "../../../../operator/backup/jobs/archive.ts";
import { restoreTargetOf } from "../../../../src/backup/transfer/options.ts";
import { observeArchive } from "../../../../operator/backup/observe-archive.ts";
import { reconcileArchive } from "../../../../operator/backup/reconcile-archive.ts";
import type { KubeObject } from "../../../../operator/kube/api.ts";
import { Archives } from "../../../model/operator/archives.ts";
import { strandPod } from "../../../model/operator/jobs.ts";
import { BackupSandbox, at } from "../../../model/operator/backup-sandbox.ts";

const HOUR = 3_600_000;

interface Deployment extends KubeObject {
  readonly spec: {
    readonly replicas: number;
    readonly template: { readonly metadata: KubeObject["metadata"]; readonly spec: PodSpec };
  };
}

describe("the archive of a cluster", () => {
  let sandbox: BackupSandbox;
  let archives: Archives;
  const archive = { storeRef: { name: "s3" }, encryptionKeySecretRef: { name: "vault" } };

  beforeEach(async () => {
    sandbox = new BackupSandbox();
    await sandbox.make(SECRET, "keys", { data: { AWS_ACCESS_KEY_ID: "aWQ=" } });
    archives = new Archives(sandbox.api, sandbox.time);
  });

  const cluster = async (spec: object): Promise<void> => {
    await sandbox.make(QUORATE_CLUSTER, "kv", {
      spec: { replicas: 3, storage: { size: "8Gi" }, archive, ...spec },
    });
  };
  const store = async (): Promise<void> => {
    const s3 = { bucket: "b", credentialsSecretRef: { name: "keys" } };
    await sandbox.make(QUORATE_BACKUP_STORE, "s3", { spec: { s3 } });
  };
  const reconcile = async (): Promise<void> => {
    await reconcileArchive(sandbox.host, archives.ask, at("kv"));
  };
  const deployment = async (): Promise<Deployment | null> =>
    await sandbox.person.get<Deployment>(DEPLOYMENT, at("kv-archive"));
  const args = async (): Promise<readonly string[]> =>
    (await deployment())?.spec.template.spec.containers[0]?.args ?? [];

  it("is written by one pod with the certificate and the credentials that backups have", async () => {
    await store();
    await cluster({ archive: { ...archive, path: "kv/", interval: "30s" } });
    await reconcile();
    const given = await args();
    for (const flag of [
      "--path=kv",
      "--cluster=kv",
      "--interval=30s",
      "--base-every=21600s",
      "--window=604800s",
      "--port=8080",
      "--store=s3",
      "--s3-bucket=b",
      "--tls-dir=/etc/quorate/tls/operator",
      "--encryption-key-file=/etc/quorate/encryption/encryption-keys",
    ])
      assert.ok(given.includes(flag), `${flag} in ${given.join(" ")}`);
    assert.deepEqual(given.slice(0, 2), ["archive", "run"]);
    const members = [0, 1, 2].map((at) => `https://kv-${at}.kv-peers.data.svc:2379`);
    assert.ok(given.includes(`--endpoints=${members.join(",")}`));
    const { spec, metadata } = (await deployment())?.spec.template ?? {};
    assert.deepEqual(
      spec?.containers[0]?.env?.map(({ name }) => name),
      ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "QUORATE_WITNESSES_FILE"],
    );
    // The NetworkPolicy of the members lets in pods with this label.
    assert.equal(metadata?.labels?.["app.kubernetes.io/name"], "quorate-transfer");
  });

  it("has flags that the program knows", async () => {
    await store();
    await cluster({});
    await reconcile();
    const options = transferOptions((await args()).slice(2));
    assert.equal(options["base-every"], 6 * HOUR);
    const place = { kind: "claim", claimName: "shelf" } as const;
    const at = { time: "2026-12-19T10:14:59Z" };
    const moment = attachArchivedState({
      place,
      archive: { path: "p", cluster: "kv", keys: "k", at },
    });
    const restored = transferOptions(moment.flatMap((each) => each.args));
    assert.deepEqual(restoreTargetOf(restored), { kind: "time", unixMs: Date.parse(at.time) });
  });

  it("lies below the namespace unless the spec says otherwise, since others may have a cluster kv", async () => {
    await store();
    await cluster({});
    await reconcile();
    assert.ok((await args()).includes("--path=data"));
  });

  it("is not touched while nothing changes, and restarts with new credentials", async () => {
    await store();
    await cluster({});
    await reconcile();
    const before = await deployment();
    await reconcile();
    assert.deepEqual(await deployment(), before);
    const data = { AWS_ACCESS_KEY_ID: "b3RoZXI=" };
    await sandbox.person.mergePatch(SECRET, at("keys"), { data });
    await reconcile();
    assert.notDeepEqual((await deployment())?.spec.template, before?.spec.template);
  });

  it("waits for its store, and changes nothing while the cluster is paused", async () => {
    await cluster({ paused: true });
    await reconcile();
    await store();
    await reconcile();
    assert.equal(await deployment(), null);
    await sandbox.person.mergePatch(QUORATE_CLUSTER, at("kv"), { spec: { paused: false } });
    await reconcile();
    assert.equal((await deployment())?.spec.replicas, 1);
  });

  it("has no pod while the members may still be a copy of another cluster", async () => {
    await store();
    await cluster({});
    for (const [type, replicas] of [
      ["Bootstrap", 0],
      ["RecoverQuorum", 0],
      ["AddMember", 1],
    ] as const) {
      sandbox.api.setStatus(QUORATE_CLUSTER, at("kv"), { operation: { type } });
      await reconcile();
      assert.equal((await deployment())?.spec.replicas, replicas, type);
    }
  });

  it("takes over its Deployment after a restore has left it without an owner", async () => {
    await store();
    await cluster({});
    await reconcile();
    const patch = { metadata: { ownerReferences: null } };
    await sandbox.person.mergePatch(DEPLOYMENT, at("kv-archive"), patch);
    await reconcile();
    assert.equal((await deployment())?.metadata.ownerReferences?.[0]?.name, "kv");
  });

  it("leaves an object of another owner alone, and its status names it", async () => {
    await store();
    await cluster({});
    await sandbox.make(DEPLOYMENT, "kv-archive", { spec: { replicas: 7 } });
    await reconcile();
    assert.equal((await deployment())?.spec.replicas, 7);
    const found = await sandbox.person.get<QuorateCluster>(QUORATE_CLUSTER, at("kv"));
    assert.ok(found !== null);
    const service = new BackupService(sandbox.api.operator, archives.ask);
    const { condition } = (await service.archive(found, sandbox.time.wall())) ?? {};
    assert.match(condition?.message ?? "", /Deployment kv-archive belongs to another owner/);
  });

  for (const mode of ["ReadWriteOnce", "ReadWriteMany"])
    it(`on a ${mode} claim shares its node and stops for a restore only if it has to`, async () => {
      const isOnOneNode = mode === "ReadWriteOnce";
      const pvc = { claimName: "shelf" };
      await sandbox.make(PERSISTENT_VOLUME_CLAIM, "shelf", { spec: { accessModes: [mode] } });
      await cluster({ archive: { pvc } });
      await reconcile();
      await sandbox.makeBackup("b", { destination: { pvc } });
      await sandbox.settle(at("b"));
      const backup = (await sandbox.job("b-backup"))?.spec.template;
      const pods = [
        (await deployment())?.spec.template,
        backup,
      ] as Deployment["spec"]["template"][];
      const claim = pods[0]?.metadata.labels?.["quorate.io/claim"];
      const labelSelector = { matchLabels: { "quorate.io/claim": claim } };
      const terms = [{ labelSelector, topologyKey: "kubernetes.io/hostname" }];
      const affinity = { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: terms } };
      for (const { metadata, spec } of pods) {
        assert.equal(metadata.labels?.["quorate.io/claim"], claim);
        assert.deepEqual(spec["affinity"], isOnOneNode ? affinity : undefined);
      }
      const replicas = [];
      for (const step of ["CheckSource", "StopMembers", "StartSeed"]) {
        sandbox.api.setStatus(QUORATE_CLUSTER, at("kv"), { operation: { type: "Restore", step } });
        await reconcile();
        replicas.push((await deployment())?.spec.replicas);
      }
      assert.deepEqual(replicas, [1, isOnOneNode ? 0 : 1, 1]);
    });

  describe("is proved", () => {
    const proof = async (): Promise<Job | null> => await sandbox.job("kv-archive-prove");
    const provedAgo = (ms: number): void => {
      const provedAt = new Date(sandbox.time.wall() - ms).toISOString();
      archives.report = (): Partial<ArchiveReport> => ({ provedAt });
    };
    const run = async (): Promise<void> => {
      await reconcile();
      await sandbox.time.run(2_000);
      await reconcile();
    };

    beforeEach(async () => {
      await store();
      await cluster({});
      await reconcile();
      const { metadata } = (await deployment())?.spec.template ?? {};
      const pod = { metadata: { ...metadata, name: "kv-archive-1", namespace: "data" } };
      await sandbox.cluster.create(POD, { apiVersion: "v1", kind: "Pod", ...pod });
      sandbox.api.setStatus(POD, at("kv-archive-1"), { podIP: "10.0.1.1" });
    });

    it("each day, by a Job that restores it to a volume of its own", async () => {
      provedAgo(23 * HOUR);
      await run();
      assert.equal(await proof(), null);
      provedAgo(24 * HOUR);
      await run();
      const { containers = [], volumes = [] } = (await proof())?.spec.template.spec ?? {};
      assert.deepEqual(containers[0]?.args.slice(0, 2), ["archive", "prove"]);
      assert.ok(
        volumes.some(({ name, ["emptyDir"]: own }) => name === "work" && own !== undefined),
      );
    });

    it("within a share of the node's disk, and not again and again if it is evicted", async () => {
      provedAgo(24 * HOUR);
      sandbox.api.setStatus(QUORATE_CLUSTER, at("kv"), { dbSize: "5Gi" });
      await run();
      const { template, podFailurePolicy } = (await proof())?.spec ?? {};
      const { requests } = (template?.spec.containers[0]?.["resources"] ?? {}) as {
        requests?: Record<string, string>;
      };
      assert.equal(requests?.["ephemeral-storage"], String(18 * 2 ** 30));
      const emptyDir = { sizeLimit: String(26 * 2 ** 30) };
      assert.deepEqual(template?.spec.volumes?.at(-1), { name: "work", emptyDir });
      assert.doesNotMatch(JSON.stringify(podFailurePolicy), /DisruptionTarget/);
    });

    it("without a request above the limit in jobTemplate, which Kubernetes would reject", async () => {
      provedAgo(24 * HOUR);
      const limits = { "ephemeral-storage": "256Mi" };
      const containers = [{ name: "transfer", resources: { limits } }];
      const spec = { jobTemplate: { spec: { containers } } };
      await sandbox.person.mergePatch(QUORATE_CLUSTER, at("kv"), { spec });
      await run();
      assert.deepEqual((await proof())?.spec.template.spec.containers[0]?.["resources"], {
        requests: { cpu: "100m", memory: "256Mi" },
        limits,
      });
    });

    it("or the status says that no node has room for it", async () => {
      provedAgo(24 * HOUR);
      await run();
      const { name = "", uid = "" } = (await proof())?.metadata ?? {};
      const metadata = {
        ...at("waiting"),
        labels: { "batch.kubernetes.io/job-name": name },
        ownerReferences: [{ apiVersion: "batch/v1", kind: "Job", name, uid }],
      };
      sandbox.api.store.create(POD, { apiVersion: "v1", kind: "Pod", metadata }, "job-controller");
      const message = "0/3 nodes are available: 3 Insufficient ephemeral-storage.";
      const conditions = [{ type: "PodScheduled", status: "False", message }];
      sandbox.api.setStatus(POD, at("waiting"), { phase: "Pending", conditions });
      const failure = async (): Promise<string | null | undefined> => {
        const kv = await sandbox.person.get<QuorateCluster>(QUORATE_CLUSTER, at("kv"));
        const now = sandbox.time.wall();
        return (await observeArchive(sandbox.person, archives.ask, kv ?? assert.fail(), now))
          ?.proofFailure;
      };
      assert.equal(await failure(), null);
      await sandbox.time.run(HOUR / 2);
      assert.match((await failure()) ?? "", /Insufficient ephemeral-storage/);
    });

    it("on the volume that jobTemplate names", async () => {
      provedAgo(24 * HOUR);
      const work = { name: "work", persistentVolumeClaim: { claimName: "scratch" } };
      const spec = { jobTemplate: { spec: { volumes: [work] } } };
      await sandbox.person.mergePatch(QUORATE_CLUSTER, at("kv"), { spec });
      await run();
      const pod = (await proof())?.spec.template.spec;
      assert.deepEqual(
        pod?.volumes?.filter(({ name }) => name === "work"),
        [work],
      );
      assert.doesNotMatch(JSON.stringify(pod), /ephemeral-storage/);
    });

    it("again if the machine of its pod is off", async () => {
      provedAgo(30 * HOUR);
      await run();
      const first = await proof();
      assert.ok(first !== null);
      strandPod(sandbox.api, first);
      await sandbox.time.run(2 * HOUR);
      await run();
      assert.notEqual((await proof())?.metadata.uid ?? first.metadata.uid, first.metadata.uid);
    });

    it("again an hour after a failure, whose Job stays until then", async () => {
      provedAgo(30 * HOUR);
      await run();
      const uid = (await proof())?.metadata.uid;
      await sandbox.fail("kv-archive-prove", "StoreUnreachable");
      await sandbox.time.run(HOUR / 2);
      await run();
      assert.equal((await proof())?.metadata.uid, uid);
      await sandbox.time.run(HOUR / 2);
      await run();
      assert.notEqual((await proof())?.metadata.uid, uid);
    });

    it("never if the spec says so", async () => {
      const changes = { spec: { archive: { prove: "Never" } } };
      await sandbox.person.mergePatch(QUORATE_CLUSTER, at("kv"), changes);
      provedAgo(900 * HOUR);
      await run();
      assert.deepEqual((await sandbox.person.list(JOB, { namespace: "data" })).items, []);
    });
  });
});
