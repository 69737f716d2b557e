// @needs control-plane
/** Backups with a real API server: it accepts what the operator writes, and Pod Security admits the pods of its Jobs. */
import assert from "node:assert/strict";
import { Registry } from "prom-client";
import { BackupMetrics } from "../../../operator/backup-metrics.ts";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { GIVE_UP_ANNOTATION } from "../../../operator/backup/names.ts";
import {
  JOB,
  NAMESPACE as NAMESPACES,
  POD,
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
  apiVersion,
} from "../../../operator/kube/resources.ts";
import type { QuorateBackup, QuorateBackupStore } from "../../../operator/api/gen/types.ts";
import { isTrue } from "../../support/conditions.ts";
import type { MemberBackupContext } from "../../../operator/backup/context.ts";
import type { JobPod } from "../../../operator/backup/objects.ts";
import { readJob, reconcileBackup } from "../../../operator/backup/reconcile-backup.ts";
import { reconcileSchedule } from "../../../operator/backup/reconcile-schedule.ts";
import { probeStore } from "../../../operator/backup/probe.ts";
import { reconcileStore } from "../../../operator/backup/reconcile-store.ts";
import { buildRestoreJob } from "../../../operator/backup/jobs/restore.ts";
import { findSnapshot } from "../../../operator/backup/find-snapshot.ts";
import { encodeResult } from "../../../src/backup/transfer/result.ts";
import type { KubeObject, ObjectRef, Resource } from "../../../operator/kube/api.ts";
import { KubeClient } from "../../../operator/kube/client.ts";
import { Credentials } from "../../../operator/kube/credentials.ts";
import { MemberAdminPool } from "../../../operator/members/client.ts";
import { systemTime } from "../../../src/process/time.ts";
import { Cluster, freePorts } from "../../support/cluster.ts";
import { ControlPlane } from "../../support/control-plane.ts";
import { run, tool, until } from "../../support/tools.ts";
import { IMAGE, NAMESPACE, RESULT, at, backupSpec } from "../../model/operator/backup-sandbox.ts";

const CRDS = join(import.meta.dirname, "../../../manifests/crd");

describe("backups before a kube-apiserver", { timeout: 180_000 }, () => {
  let cluster: Cluster;
  let plane: ControlPlane;
  let credentials: Credentials;
  let kube: KubeClient;
  let host: MemberBackupContext;

  before(async () => {
    const flags = ["--log-level=error"];
    cluster = await Cluster.start({ product: "quorate", members: 1, flags });
    plane = await ControlPlane.start(cluster.members.map(({ clientUrl }) => clientUrl));
    credentials = new Credentials({ kubeconfig: plane.kubeconfig }, systemTime);
    kube = new KubeClient({ credentials, time: systemTime, userAgent: "quorate-operator/test" });
    host = {
      kube,
      admins: new MemberAdminPool(),
      wall: Date.now,
      image: IMAGE,
      recorder: { event: () => {} },
      gauges: new BackupMetrics(new Registry()),
    };
    await kubectl("apply", "--server-side", "-f", CRDS);
    await kubectl("wait", "--for=condition=Established", "--timeout=60s", "-f", CRDS);
    const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
    const metadata = { name: NAMESPACE, labels };
    await kube.create(NAMESPACES, { apiVersion: "v1", kind: "Namespace", metadata });
    await make(QUORATE_CLUSTER, "kv", { spec: { replicas: 3, storage: { size: "8Gi" } } });
    const [port = 0] = await freePorts(1);
    const keys = { credentialsSecretRef: { name: "keys" }, endpoint: `http://127.0.0.1:${port}` };
    await make(QUORATE_BACKUP_STORE, "s3", { spec: { s3: { bucket: "backups", ...keys } } });
  });
  after(async () => {
    await credentials.close();
    await plane.stop();
    await cluster.stop();
  });

  async function kubectl(...args: readonly string[]): Promise<void> {
    const command = [tool("kubectl"), `--kubeconfig=${plane.kubeconfig}`, ...args];
    const { code, stderr } = await run(command, { timeoutMs: 90_000 });
    assert.equal(code, 0, stderr);
  }

  async function make(resource: Resource, name: string, content: object): Promise<void> {
    const object: KubeObject = {
      apiVersion: apiVersion(resource),
      kind: resource.kind,
      metadata: { name, namespace: NAMESPACE },
      ...content,
    };
    await kube.create(resource, object);
  }

  async function phaseOf(name: string): Promise<string | undefined> {
    return (await kube.get<QuorateBackup>(QUORATE_BACKUP, at(name)))?.status?.phase;
  }

  async function pass(ref: ObjectRef, reconcile = reconcileBackup): Promise<void> {
    while ((await reconcile(host, ref)).afterMs === 0);
  }

  /** Ends the pod that the Job controller created, with the status that a kubelet would write. */
  async function endPod(job: string, message: string): Promise<void> {
    let pod: JobPod | undefined;
    await until(`a pod of ${job} is there`, 30_000, async () => {
      pod = (await readJob(kube, at(job)))?.pods[0];
      return pod !== undefined;
    });
    assert.ok(pod !== undefined);
    const finishedAt = `${new Date().toISOString().slice(0, 19)}Z`;
    const terminated = {
      exitCode: 0,
      reason: "Completed",
      message,
      startedAt: finishedAt,
      finishedAt,
    };
    const ended = { name: "transfer", image: "i", imageID: "i", ready: false, restartCount: 0 };
    const status = { phase: "Succeeded", containerStatuses: [{ ...ended, state: { terminated } }] };
    const object: KubeObject & { readonly status: object } = {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: pod.metadata.name, namespace: NAMESPACE },
      status,
    };
    await kube.applyStatus(POD, object);
  }

  it("a backup is created, completed, and deleted with its file", async () => {
    await make(QUORATE_BACKUP, "kv-1", { spec: { ...backupSpec(), deletionPolicy: "Delete" } });
    await pass(at("kv-1"));
    assert.equal(await phaseOf("kv-1"), "Running");
    await endPod("kv-1-backup", encodeResult(RESULT));
    await until("the backup is complete", 30_000, async () => {
      await pass(at("kv-1"));
      return (await phaseOf("kv-1")) === "Complete";
    });
    const done = await kube.get<QuorateBackup>(QUORATE_BACKUP, at("kv-1"));
    assert.equal(done?.status?.revision, RESULT.revision);
    assert.ok(isTrue(done?.status?.conditions, "Complete"));
    await kube.mergePatch(QUORATE_BACKUP, at("kv-1"), {
      metadata: { annotations: { [GIVE_UP_ANNOTATION]: "true" } },
    });
    await kube.delete(QUORATE_BACKUP, at("kv-1"));
    await pass(at("kv-1"));
    assert.equal(await phaseOf("kv-1"), "Deleting");
    await endPod("kv-1-delete", encodeResult({ kind: "delete", deleted: 2 }));
    await until("the backup is gone", 30_000, async () => {
      await pass(at("kv-1"));
      return (await phaseOf("kv-1")) === undefined;
    });
  });

  it("a schedule creates backups that the schema accepts", async () => {
    const spec = { schedule: "@daily", immediate: true, backupTemplate: { spec: backupSpec() } };
    await make(QUORATE_BACKUP_SCHEDULE, "nightly", { spec });
    await pass(at("nightly"), reconcileSchedule);
    const labelSelector = "quorate.io/schedule=nightly";
    const { items } = await kube.list(QUORATE_BACKUP, { namespace: NAMESPACE, labelSelector });
    assert.equal(items.length, 1);
  });

  it("a store with an unreachable server reports that", async () => {
    const keys = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" };
    const secret = { apiVersion: "v1", kind: "Secret", metadata: at("keys"), stringData: keys };
    await kube.create(
      { group: "", version: "v1", kind: "Secret", plural: "secrets", namespaced: true },
      { ...secret, metadata: { name: "keys", namespace: NAMESPACE } },
    );
    await reconcileStore(host, probeStore, at("s3"));
    const store = await kube.get<QuorateBackupStore>(QUORATE_BACKUP_STORE, at("s3"));
    const ready = store?.status?.conditions?.find(({ type }) => type === "Ready");
    assert.deepEqual([ready?.status, ready?.reason], ["False", "Unreachable"]);
  });

  it("a restore's Job is accepted, and its pod admitted", async () => {
    const source = { store: { storeRef: { name: "s3" }, key: "old/etcd.db" } };
    const found = await findSnapshot(kube, NAMESPACE, source);
    assert.ok(found.kind === "found");
    const owner = await kube.get(QUORATE_CLUSTER, at("kv"));
    const job = buildRestoreJob({
      namespace: NAMESPACE,
      name: "kv-restore-1",
      owner: {
        apiVersion: apiVersion(QUORATE_CLUSTER),
        kind: "QuorateCluster",
        name: "kv",
        uid: owner?.metadata.uid ?? "",
      },
      labels: {},
      template: { spec: { tolerations: [{ key: "storage", operator: "Exists" }] } },
      image: IMAGE,
      origin: found.origin,
      claimName: "data-kv-0",
      mountPath: "/var/lib/quorate",
      dataDir: "/var/lib/quorate/data",
      nonce: "1-a",
      inPlace: false,
      member: "kv-0",
      peerUrl: "https://kv-0.kv-peers.data.svc.cluster.local:2380",
      token: "data/kv",
      incarnation: 1,
      assignsIds: false,
      deadlineSeconds: 600,
    });
    await kube.create(JOB, job);
    await until("its pod is there", 30_000, async () => {
      return ((await readJob(kube, at("kv-restore-1")))?.pods.length ?? 0) > 0;
    });
  });

  it("the deletion of the CRDs ends, and leaves the file of the newest backup", async () => {
    await make(QUORATE_BACKUP, "kv-2", { spec: { ...backupSpec(), deletionPolicy: "Delete" } });
    await pass(at("kv-2"));
    await endPod("kv-2-backup", encodeResult(RESULT));
    await until("the backup is complete", 30_000, async () => {
      await pass(at("kv-2"));
      return (await phaseOf("kv-2")) === "Complete";
    });
    const toSnapshot = {
      ...backupSpec(),
      destination: { volumeSnapshot: {} },
      deletionPolicy: "Delete",
    };
    await make(QUORATE_BACKUP, "kv-3", { spec: toSnapshot });
    await pass(at("kv-3"));
    // Neither clusters nor VolumeSnapshots are served now. The store stays, so that a Job could delete the file.
    await kubectl("delete", "crd", "quorateclusters.quorate.io");
    await kubectl("delete", "crd", "quoratebackups.quorate.io", "--wait=false");
    for (const name of ["kv-3", "kv-2"]) {
      const marked = "--for=jsonpath={.metadata.deletionTimestamp}";
      await kubectl("wait", marked, `--namespace=${NAMESPACE}`, `quoratebackup/${name}`);
      await pass(at(name));
    }
    assert.equal(await readJob(kube, at("kv-2-delete")), null);
    await kubectl("wait", "--for=delete", "crd/quoratebackups.quorate.io");
    await kubectl("delete", "--ignore-not-found", "-f", CRDS);
  });
});
