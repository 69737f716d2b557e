// @slow
/** A QuorateBackup from its creation to its result, with all failures on the way. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  JOB,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_BACKUP,
  QUORATE_BACKUP_STORE,
  QUORATE_CLUSTER,
} from "../../../../operator/kube/resources.ts";
import type * as api from "../../../../operator/api/gen/types.ts";
import { isTrue } from "../../../support/conditions.ts";
import type { Job } from "../../../../operator/backup/objects.ts";
import { KubeError } from "../../../../operator/kube/api.ts";
import { encodeResult } from "../../../../src/backup/transfer/result.ts";
import { strandPod } from "../../../model/operator/jobs.ts";
import {
  BackupSandbox,
  IMAGE,
  NAMESPACE,
  RESULT,
  at,
  begun,
} from "../../../model/operator/backup-sandbox.ts";

const MINUTE = 60_000;
/** A container that a service mesh injects into every pod. */
const PROXY = "istio-proxy";

/** The pod template of the Job that backs up a cluster with this spec. */
async function shaped(spec: Partial<api.QuorateClusterSpec>): Promise<Job["spec"]["template"]> {
  const sandbox = new BackupSandbox();
  await sandbox.furnish();
  await sandbox.person.mergePatch(QUORATE_CLUSTER, at("kv"), { spec });
  await sandbox.makeBackup("kv-1");
  await sandbox.settle(at("kv-1"));
  const job = await sandbox.job("kv-1-backup");
  assert.ok(job !== null);
  return job.spec.template;
}

describe("a QuorateBackup", () => {
  it("has its size with a unit, also if an earlier operator has completed it", async () => {
    const sandbox = await begun();
    await sandbox.succeed("kv-1-backup");
    await sandbox.settle(at("kv-1"));
    const { storedSize, ...earlier } = (await sandbox.backup("kv-1")).status;
    assert.equal(storedSize, "400");
    const status = { ...earlier, storedBytes: 13_107_200, storedSize: undefined };
    sandbox.api.setStatus(QUORATE_BACKUP, at("kv-1"), status);
    await sandbox.settle(at("kv-1"));
    assert.equal((await sandbox.backup("kv-1")).status.storedSize, "12.5Mi");
  });

  it("is Running before its Job is created, and Complete with the result of the Job", async () => {
    const sandbox = await begun();
    assert.deepEqual(sandbox.mutations, [
      "patch quoratebackups kv-1",
      "applyStatus quoratebackups kv-1",
      "create jobs kv-1-backup",
    ]);
    assert.equal((await sandbox.backup("kv-1")).status?.phase, "Running");
    await sandbox.succeed("kv-1-backup");
    const { afterMs } = await sandbox.settle(at("kv-1"));
    assert.equal(afterMs, null);
    const { status } = await sandbox.backup("kv-1");
    const { uri, revision, sha256, verified, clusterID, member, authEnabled } = status ?? {};
    assert.deepEqual(
      [uri, revision, sha256, verified, clusterID, member, authEnabled],
      [RESULT.uri, 42, RESULT.sha256, true, RESULT.clusterId, "kv-1", false],
    );
    assert.equal(status?.phase, "Complete");
    assert.ok(isTrue(status?.conditions, "Complete") && !isTrue(status?.conditions, "Reconciling"));
    assert.deepEqual(sandbox.events, ["kv-1 Normal Running", "kv-1 Normal Complete"]);
    const before = sandbox.mutations.length;
    await sandbox.settle(at("kv-1"));
    assert.equal(sandbox.mutations.length, before, "a complete backup is not changed");
  });

  it("runs a pod without permissions that no Service of the cluster selects", async () => {
    const sandbox = await begun({ source: "Leader" });
    const job = await sandbox.job("kv-1-backup");
    const { uid } = (await sandbox.backup("kv-1")).metadata;
    assert.ok(job !== null);
    assert.deepEqual(
      job.metadata.ownerReferences?.map((owner) => owner.uid),
      [uid],
    );
    const { spec } = job.spec.template;
    const [container] = spec.containers;
    assert.deepEqual(container?.args, [
      "transfer",
      "backup",
      "--backup-namespace=data",
      "--backup-name=kv-1",
      `--backup-uid=${uid}`,
      "--path=kv/",
      "--cluster=kv",
      "--endpoints=https://kv-0.kv-peers.data.svc:2379,https://kv-1.kv-peers.data.svc:2379,https://kv-2.kv-peers.data.svc:2379",
      "--source=Leader",
      "--compression=Gzip",
      "--verify",
      "--store=s3",
      "--s3-bucket=b",
      "--s3-region=us-east-1",
      "--s3-checksums=WhenRequired",
      "--tls-dir=/etc/quorate/tls/operator",
      "--result=/dev/termination-log",
    ]);
    assert.deepEqual(
      container?.env?.map(({ name }) => name),
      ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "QUORATE_WITNESSES_FILE"],
    );
    assert.deepEqual(
      spec.volumes?.map(({ secret, configMap }) => secret?.secretName ?? configMap),
      [
        "kv-operator-tls",
        { name: "kv-journal", items: [{ key: "witnesses", path: "witnesses" }], optional: true },
      ],
    );
    assert.equal(spec["automountServiceAccountToken"], false);
    const { labels } = job.spec.template.metadata as { labels: Record<string, string> };
    assert.notEqual(labels["app.kubernetes.io/name"], "quorate");
    assert.equal(labels["quorate.io/cluster"], undefined);
  });

  it("passes the members' version to the Job, since members themselves report etcd's", async () => {
    const sandbox = new BackupSandbox();
    await sandbox.furnish();
    sandbox.api.setStatus(QUORATE_CLUSTER, at("kv"), { version: "1.4.2" });
    await sandbox.makeBackup("kv-1");
    await sandbox.settle(at("kv-1"));
    const args = (await sandbox.job("kv-1-backup"))?.spec.template.spec.containers[0]?.args;
    assert.ok(args?.includes("--server-version=1.4.2"), args?.join(" "));
  });

  it("pulls the operator's image with the cluster's pull policy and pull secrets", async () => {
    const sandbox = new BackupSandbox();
    await sandbox.furnish();
    const image = { pullPolicy: "Always", pullSecrets: [{ name: "registry" }] };
    await sandbox.person.mergePatch(QUORATE_CLUSTER, at("kv"), { spec: { image } });
    await sandbox.makeBackup("kv-1");
    await sandbox.settle(at("kv-1"));
    const spec = (await sandbox.job("kv-1-backup"))?.spec.template.spec;
    assert.deepEqual(spec?.["imagePullSecrets"], [{ name: "registry" }]);
    const [container] = spec?.containers ?? [];
    assert.deepEqual([container?.image, container?.["imagePullPolicy"]], [IMAGE.image, "Always"]);
  });

  it("runs where the members may run, unless spec.jobTemplate says otherwise", async () => {
    const tolerations = [{ key: "db", operator: "Exists" }];
    const podTemplate = {
      spec: { tolerations, nodeSelector: { pool: "db" }, affinity: { podAntiAffinity: {} } },
    };
    const placed = await shaped({ podTemplate });
    assert.deepEqual(placed.spec["tolerations"], tolerations);
    assert.deepEqual(placed.spec["nodeSelector"], { pool: "db" });
    assert.equal(placed.spec["affinity"], undefined, "members would keep the Job away");
    const moved = await shaped({
      podTemplate,
      inheritedMetadata: { labels: { team: "orders" } },
      jobTemplate: {
        metadata: { annotations: { "sidecar.istio.io/inject": "false" } },
        spec: {
          nodeSelector: { pool: "batch" },
          containers: [
            {
              name: "transfer",
              args: ["delete"],
              env: [{ name: "HTTPS_PROXY", value: "http://proxy:3128" }],
              resources: { limits: { memory: "2Gi" } },
            },
          ],
        },
      },
    });
    assert.deepEqual(moved.spec["nodeSelector"], { pool: "batch" });
    assert.deepEqual(moved.spec["tolerations"], tolerations);
    const { labels, annotations } = moved.metadata as Record<string, Record<string, string>>;
    assert.equal(annotations?.["sidecar.istio.io/inject"], "false");
    assert.deepEqual([labels?.["team"], labels?.["quorate.io/backup"]], ["orders", "kv-1"]);
    const [container] = moved.spec.containers;
    assert.deepEqual(container?.args.slice(0, 2), ["transfer", "backup"]);
    assert.equal(container?.env?.at(-1)?.name, "HTTPS_PROXY");
    assert.deepEqual(container?.["resources"], {
      requests: { cpu: "100m", memory: "256Mi" },
      limits: { memory: "2Gi" },
    });
  });

  it("mounts the volume claim of its destination, and has the claim's name in its URI", async () => {
    const sandbox = new BackupSandbox();
    await sandbox.furnish();
    await sandbox.make(PERSISTENT_VOLUME_CLAIM, "backups", {});
    await sandbox.makeBackup("kv-1", {
      destination: { pvc: { claimName: "backups", subPath: "a/b" } },
    });
    await sandbox.settle(at("kv-1"));
    const job = await sandbox.job("kv-1-backup");
    const args = job?.spec.template.spec.containers[0]?.args ?? [];
    assert.ok(args.includes("--store=claim") && args.includes("--path=a/b"), args.join(" "));
    const claims = job?.spec.template.spec.volumes?.map((each) => each.persistentVolumeClaim);
    assert.equal(claims?.[0]?.claimName, "backups");
    const uri = "file:///mnt/backups/a/b/kv-1-u/snapshot.db.gz";
    await sandbox.succeed("kv-1-backup", { ...RESULT, uri });
    await sandbox.settle(at("kv-1"));
    const { status } = await sandbox.backup("kv-1");
    assert.equal(status?.uri, "pvc://backups/a/b/kv-1-u/snapshot.db.gz");
  });

  it("waits while its store or cluster is missing or busy, reports it, and then begins", async () => {
    const sandbox = new BackupSandbox();
    await sandbox.makeBackup("kv-1");
    const waitsFor = async (text: RegExp): Promise<void> => {
      await sandbox.settle(at("kv-1"));
      const { status } = await sandbox.backup("kv-1");
      assert.equal(status?.phase, "Pending");
      assert.match(status.message ?? "", text);
      assert.equal(await sandbox.job("kv-1-backup"), null);
    };
    await waitsFor(/no QuorateBackupStore s3/);
    await sandbox.make(QUORATE_BACKUP_STORE, "s3", { spec: { s3: { bucket: "b" } } });
    await waitsFor(/no QuorateCluster kv/);
    const storage = { size: "8Gi" };
    await sandbox.make(QUORATE_CLUSTER, "kv", { spec: { replicas: 0, storage } });
    await waitsFor(/is hibernating/);
    await sandbox.person.mergePatch(QUORATE_CLUSTER, at("kv"), { spec: { replicas: 3 } });
    sandbox.api.setStatus(QUORATE_CLUSTER, at("kv"), { operation: { type: "Restore" } });
    await waitsFor(/busy with the operation Restore/);
    sandbox.api.setStatus(QUORATE_CLUSTER, at("kv"), {});
    await sandbox.settle(at("kv-1"));
    assert.notEqual(await sandbox.job("kv-1-backup"), null);
  });

  it("gets more time for a large database, unless its spec has a deadline", async () => {
    const sandbox = new BackupSandbox();
    await sandbox.furnish();
    sandbox.api.setStatus(QUORATE_CLUSTER, at("kv"), { dbSize: "30G" });
    for (const [name, spec, seconds] of [
      ["kv-1", {}, 3_900],
      ["kv-2", { activeDeadlineSeconds: 900 }, 900],
    ] as const) {
      await sandbox.makeBackup(name, spec);
      await sandbox.settle(at(name));
      assert.equal((await sandbox.job(`${name}-backup`))?.spec.activeDeadlineSeconds, seconds);
    }
  });

  it("fails if it cannot begin within its deadline", async () => {
    const sandbox = new BackupSandbox();
    await sandbox.makeBackup("kv-1", { activeDeadlineSeconds: 60 });
    await sandbox.settle(at("kv-1"));
    await sandbox.time.run(2 * MINUTE);
    await sandbox.settle(at("kv-1"));
    const { status } = await sandbox.backup("kv-1");
    assert.equal(status?.phase, "Failed");
    assert.match(
      status.message ?? "",
      /could not begin within 60 s: there is no QuorateBackupStore/,
    );
    await sandbox.furnish();
    await sandbox.settle(at("kv-1"));
    assert.equal(await sandbox.job("kv-1-backup"), null);
  });

  it("reports a failed attempt while the Job retries, and the reason of the final failure", async () => {
    const sandbox = await begun();
    const text = JSON.stringify({
      kind: "failure",
      reason: "StoreUnreachable",
      message: "no route",
    });
    await sandbox.endPod("kv-1-backup", { exitCode: 1, message: text });
    await sandbox.settle(at("kv-1"));
    const running = (await sandbox.backup("kv-1")).status;
    assert.deepEqual(
      [running?.phase, running?.message],
      ["Running", "an attempt failed: no route"],
    );
    await sandbox.fail("kv-1-backup", "StoreConflict");
    await sandbox.settle(at("kv-1"));
    const { status } = await sandbox.backup("kv-1");
    assert.equal(status?.phase, "Failed");
    const condition = status.conditions?.find(({ type }) => type === "Failed");
    assert.deepEqual([condition?.status, condition?.reason], ["True", "StoreConflict"]);
  });

  it("reports members that differ, even if the attempt that has seen them has failed", async () => {
    const sandbox = await begun();
    const difference = { time: "2026-01-05T12:00:00Z", members: ["kv-2"] };
    const failure = { kind: "failure", reason: "StoreFull", message: "full", difference };
    await sandbox.endPod("kv-1-backup", { exitCode: 1, message: JSON.stringify(failure) });
    await sandbox.settle(at("kv-1"));
    assert.deepEqual((await sandbox.backup("kv-1")).status?.difference, difference);
  });

  it("reports that its pod was killed, or that the deadline was exceeded", async () => {
    const killed = await begun();
    await killed.endPod("kv-1-backup", { exitCode: 137, reason: "OOMKilled" });
    killed.setJob("kv-1-backup", "Failed", "BackoffLimitExceeded");
    await killed.settle(at("kv-1"));
    assert.match((await killed.backup("kv-1")).status?.message ?? "", /137 \(OOMKilled\)/);
    const late = await begun();
    late.setJob("kv-1-backup", "Failed", "DeadlineExceeded");
    await late.settle(at("kv-1"));
    const { status } = await late.backup("kv-1");
    const reason = status?.conditions?.find(({ type }) => type === "Failed")?.reason;
    assert.deepEqual([status?.phase, reason], ["Failed", "DeadlineExceeded"]);
  });

  it("is Complete when its transfer has ended, though an injected container runs on", async () => {
    const sandbox = await begun();
    await sandbox.endPod("kv-1-backup", { exitCode: 0, message: encodeResult(RESULT) }, PROXY);
    await sandbox.settle(at("kv-1"));
    assert.equal((await sandbox.backup("kv-1")).status?.phase, "Complete");
    await sandbox.settle(at("kv-1"));
    assert.equal(await sandbox.job("kv-1-backup"), null, "it would run until its deadline");
    const late = await begun();
    await late.endPod("kv-1-backup", { exitCode: 0, message: encodeResult(RESULT) }, PROXY);
    late.setJob("kv-1-backup", "Failed", "DeadlineExceeded");
    await late.settle(at("kv-1"));
    assert.equal((await late.backup("kv-1")).status?.phase, "Complete");
  });

  it("tries again beside an injected container, and then fails with the last reason", async () => {
    const sandbox = await begun();
    const message = encodeResult({
      kind: "failure",
      reason: "StoreUnreachable",
      message: "no route",
    });
    for (let failed = 0; failed <= 3; failed++) {
      const pod = await sandbox.endPod("kv-1-backup", { exitCode: 1, message }, PROXY);
      await sandbox.settle(at("kv-1"));
      const { status } = await sandbox.backup("kv-1");
      assert.equal(status?.phase, failed < 3 ? "Running" : "Failed");
      assert.match(status.message ?? "", /no route/);
      if (failed < 3) assert.equal(await sandbox.person.get(POD, at(pod)), null, "the next one");
      sandbox.api.setStatus(JOB, at("kv-1-backup"), { failed: failed + 1 });
    }
    await sandbox.settle(at("kv-1"));
    assert.equal(await sandbox.job("kv-1-backup"), null);
  });

  it("fails if Kubernetes rejects its Job, since a running backup keeps members from restarting", async () => {
    const sandbox = new BackupSandbox();
    await sandbox.furnish();
    await sandbox.makeBackup("kv-1");
    sandbox.api.faults.hook = ({ verb, resource }) => {
      if (verb === "create" && resource === "jobs")
        throw new KubeError("invalid", "spec.template.spec.containers[1].image: Required value");
    };
    await sandbox.settle(at("kv-1"));
    const { status } = await sandbox.backup("kv-1");
    assert.equal(status?.phase, "Failed");
    assert.match(status.message ?? "", /rejects the Job: .*containers\[1\]\.image/);
    assert.equal(sandbox.events.at(-1), "kv-1 Warning Failed");
  });

  it("says at its deadline what its pod was waiting for, or that there was none", async () => {
    const sandbox = await begun();
    sandbox.api.setStatus(JOB, at("kv-1-backup"), { startTime: "2026-01-01T00:00:00Z" });
    await sandbox.settle(at("kv-1"));
    const message = async (): Promise<string> =>
      (await sandbox.backup("kv-1")).status?.message ?? "";
    assert.match(await message(), /no pod yet: see kubectl describe job kv-1-backup/);
    const pod = await sandbox.endPod("kv-1-backup", { exitCode: 0 });
    const unschedulable = { type: "PodScheduled", status: "False", reason: "Unschedulable" };
    const conditions = [{ ...unschedulable, message: "untolerated taint" }];
    sandbox.api.setStatus(POD, at(pod), { phase: "Pending", conditions });
    await sandbox.settle(at("kv-1"));
    assert.match(await message(), /Unschedulable: untolerated taint/);
    await sandbox.cluster.delete(POD, at(pod));
    sandbox.setJob("kv-1-backup", "Failed", "DeadlineExceeded");
    await sandbox.settle(at("kv-1"));
    assert.match(await message(), /DeadlineExceeded; last status: .*untolerated taint/);
  });

  it("runs again if its result was lost with its pod", async () => {
    const sandbox = await begun();
    sandbox.setJob("kv-1-backup", "Complete");
    const lost = await sandbox.job("kv-1-backup");
    await sandbox.settle(at("kv-1"));
    await sandbox.settle(at("kv-1"));
    const again = await sandbox.job("kv-1-backup");
    assert.ok(again !== null && again.metadata.uid !== lost?.metadata.uid);
    await sandbox.succeed("kv-1-backup");
    await sandbox.settle(at("kv-1"));
    assert.equal((await sandbox.backup("kv-1")).status?.phase, "Complete");
  });

  it("runs again if its Job was deleted before the result was read", async () => {
    const sandbox = await begun();
    const first = await sandbox.job("kv-1-backup");
    assert.ok((first?.spec.ttlSecondsAfterFinished ?? 0) > 0);
    await sandbox.cluster.delete(JOB, at("kv-1-backup"));
    await sandbox.settle(at("kv-1"));
    assert.equal((await sandbox.backup("kv-1")).status?.phase, "Running");
    await sandbox.succeed("kv-1-backup");
    await sandbox.settle(at("kv-1"));
    assert.equal((await sandbox.backup("kv-1")).status?.phase, "Complete");
  });

  it("does not change a Job of the same name that has another owner", async () => {
    const sandbox = new BackupSandbox();
    await sandbox.furnish();
    await sandbox.make(JOB, "kv-1-backup", { spec: {} });
    sandbox.setJob("kv-1-backup", "Complete");
    await sandbox.makeBackup("kv-1");
    await sandbox.settle(at("kv-1"));
    const { status } = await sandbox.backup("kv-1");
    assert.equal(status?.phase, "Pending");
    assert.match(status.message ?? "", /does not belong to this backup/);
    assert.deepEqual(sandbox.mutations, [
      "patch quoratebackups kv-1",
      "applyStatus quoratebackups kv-1",
    ]);
  });

  it("has one Job and one result, even if the operator is killed before or after any API call", async () => {
    for (let killedAt = 0, more = true; more; killedAt++) {
      for (const moment of ["before", "after"] as const) {
        const sandbox = new BackupSandbox();
        await sandbox.furnish();
        await sandbox.makeBackup("kv-1", { deletionPolicy: "Delete" });
        let calls = 0;
        sandbox.api.faults.hook = (call, when) => {
          if (call.manager !== "quorate-operator" || when !== moment) return;
          if (calls++ === killedAt) throw new Error("killed");
        };
        const reconcile = async (): Promise<void> => {
          await sandbox.settle(at("kv-1")).catch((error: unknown) => {
            assert.equal((error as Error).message, "killed");
          });
        };
        for (let round = 0; round < 3; round++) await reconcile();
        await sandbox.succeed("kv-1-backup");
        for (let round = 0; round < 3; round++) await reconcile();
        assert.equal((await sandbox.backup("kv-1")).status?.phase, "Complete", `call ${killedAt}`);
        const made = sandbox.mutations.filter((each) => each === "create jobs kv-1-backup");
        assert.ok(made.length <= 2, `call ${killedAt} ${moment}: ${made.length} Jobs asked for`);
        const { items } = await sandbox.person.list(JOB, { namespace: NAMESPACE });
        assert.equal(items.length, 1);
        more = calls > killedAt;
      }
    }
  });
});

describe("a QuorateBackup on a machine that is off", () => {
  const strand = async (sandbox: BackupSandbox, name: string): Promise<void> => {
    strandPod(sandbox.api, (await sandbox.job(name)) ?? assert.fail(`there is no Job ${name}`));
    await sandbox.time.run(5 * MINUTE);
    await sandbox.settle(at("kv-1"));
  };

  it("fails and names the machine, and can be deleted even if that happens again", async () => {
    const sandbox = await begun({ deletionPolicy: "Delete" });
    await strand(sandbox, "kv-1-backup");
    const { phase, message = "" } = (await sandbox.backup("kv-1")).status ?? {};
    assert.equal(phase, "Failed");
    assert.match(message, /the node off has not stopped the deleted pod kv-1-backup-stranded/);
    await sandbox.settle(at("kv-1"));
    await sandbox.person.delete(QUORATE_BACKUP, at("kv-1"));
    await sandbox.settle(at("kv-1"));
    await strand(sandbox, "kv-1-delete");
    await sandbox.settle(at("kv-1"));
    await sandbox.succeed("kv-1-delete", { kind: "delete", deleted: 0 });
    await sandbox.settle(at("kv-1"));
    assert.equal(await sandbox.person.get(QUORATE_BACKUP, at("kv-1")), null);
  });

  it("fails when Kubernetes has given up its Job", async () => {
    const sandbox = await begun();
    const conditions = [{ type: "FailureTarget", status: "True", reason: "DeadlineExceeded" }];
    sandbox.api.setStatus(JOB, at("kv-1-backup"), { conditions });
    await sandbox.settle(at("kv-1"));
    assert.equal((await sandbox.backup("kv-1")).status?.phase, "Failed");
  });
});
