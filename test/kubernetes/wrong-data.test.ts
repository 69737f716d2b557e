/** Fires the guards against wrong disks, wrong snapshots, and outdated reads, and follows each one's advice. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import type { QuorateBackup } from "../../operator/api/gen/types.ts";
import { BackupService } from "../../operator/backup/backup-service.ts";
import type { VolumeSnapshot } from "../../operator/backup/volume-snapshot.ts";
import { act } from "../../operator/cluster/act/act.ts";
import { type Observer, observe } from "../../operator/cluster/observe/observe.ts";
import type { ObjectRef } from "../../operator/kube/api.ts";
import {
  CONFIG_MAP,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_BACKUP,
  QUORATE_CLUSTER,
  VOLUME_SNAPSHOT,
  apiVersion,
} from "../../operator/kube/resources.ts";
import { MemberAdminPool } from "../../operator/members/client.ts";
import { installKind, removeKind } from "../support/kinds.ts";
import { until } from "../support/tools.ts";
import { api, eventually } from "./support/api.ts";
import { completed, makeBackup } from "./support/backups.ts";
import { ClusterUnderTest } from "./support/cluster.ts";
import { copyDirectory, dataDirOf, loseDisk } from "./support/disks.ts";
import { IMAGE } from "./support/image.ts";
import { kubectl } from "./support/kubectl.ts";
import { NO_NODES } from "./support/nodes.ts";
import { OPERATOR_NAMESPACE, installOperator } from "./support/operator.ts";
import { createClaim } from "./support/toolbox.ts";
import { claimsOf, ctl, reaches, spoil, stopped, whileHibernating } from "./support/wrong-data.ts";

const STEP_MS_MAX = 300_000;
const ONE_BY_ONE = { concurrency: 1 };
const THREE = { replicas: 3, unsafe: { plaintext: true } };

describe("the operator", { concurrency: 2, skip: NO_NODES }, () => {
  let copies: string;

  before(async () => {
    copies = mkdtempSync(join(tmpdir(), "e2e-disks-"));
    await installOperator();
  });
  after(() => rmSync(copies, { recursive: true }));

  describe("with outdated disks, reads, and snapshots", ONE_BY_ONE, () => {
    const namespace = "e2e-outdated";
    const at = (name: string): ObjectRef => ({ namespace, name });
    let cluster: ClusterUnderTest;

    before(async () => {
      cluster = await ClusterUnderTest.create(namespace, THREE);
      await cluster.ready(STEP_MS_MAX);
    });
    after(async () => await cluster.remove());

    it("keeps the disk of a member with another history until a task replaces it", async () => {
      const fence = async (names: string): Promise<void> => {
        const annotations = { "quorate.io/fenced-members": names };
        await api.mergePatch(QUORATE_CLUSTER, cluster.ref, { metadata: { annotations } });
      };
      const claims = await claimsOf(cluster);
      const majority = [await dataDirOf(cluster, 0), await dataDirOf(cluster, 1)];
      await whileHibernating(cluster, async () => {
        for (const [i, path] of majority.entries()) await copyDirectory(path, join(copies, `${i}`));
      });
      await cluster.ready(STEP_MS_MAX);
      await ctl(cluster.pod(2), "put", "history", "first");
      // Otherwise this member would tell the others what they have forgotten.
      await fence("kv-2");
      await reaches(cluster.pod(2), "Fenced");
      await whileHibernating(cluster, async () => {
        for (const [i, path] of majority.entries()) await copyDirectory(join(copies, `${i}`), path);
      });
      await cluster.untilCondition("Available", "True", STEP_MS_MAX);
      await ctl(cluster.pod(0), "put", "history", "second");
      await fence("");
      await cluster.says(/^DataLost: .*writes that only kv-2 has.*quorate replace kv kv-2/);
      await ctl(cluster.pod(1), "put", "majority", "serves");
      assert.deepEqual(await claimsOf(cluster), claims);

      await cluster.task("replace", { replaceMember: { member: "kv-2" } }, STEP_MS_MAX);
      await cluster.ready(STEP_MS_MAX);
      assert.equal(await ctl(cluster.pod(2), "get", "history"), "history second");
    });

    // Nothing can hold the installed operator between two calls, so its code runs in this process.
    it("deletes no pod if an object has changed since it was read", async (test) => {
      const admins = new MemberAdminPool();
      test.after(() => admins.close());
      const { name: image, repository, tag: version } = IMAGE;
      const observer: Observer = {
        kube: api,
        admins,
        restores: (kube) => new BackupService(kube),
        defaults: {
          image,
          repository,
          version,
          layoutRevision: "v1",
          namespace: OPERATOR_NAMESPACE,
          clusterDomain: "cluster.local",
        },
        now: Date.now,
        entropy: randomUUID,
      };
      const prepare = async (): Promise<() => Promise<void>> => {
        const { observed, admin } = await observe(observer, await cluster.get());
        const uid = observed.pods.get("kv-2")?.metadata.uid ?? "";
        return () => act(observer, admin, observed, { kind: "deletePod", name: "kv-2", uid });
      };
      const uid = (await api.get(POD, cluster.pod(2)))?.metadata.uid ?? "";

      let deletePod = await prepare();
      await cluster.patch({ paused: true });
      await assert.rejects(deletePod, /the cluster kv has changed/);
      await cluster.says(/^Paused/);

      deletePod = await prepare();
      await api.mergePatch(CONFIG_MAP, at("kv-journal"), { metadata: { annotations: { a: "b" } } });
      await assert.rejects(deletePod, /its journal has changed/);
      const { metadata } = (await api.get(POD, cluster.pod(2))) ?? assert.fail("it was deleted");
      assert.deepEqual([metadata.uid, metadata.deletionTimestamp], [uid, undefined]);

      // The next reconcile succeeds. A delayed copy of its request does not hit the new pod.
      deletePod = await prepare();
      await deletePod();
      await cluster.podReady(cluster.pod(2), uid, STEP_MS_MAX);
      const lives = await cluster.lives();
      await assert.rejects(deletePod, /precondition/i);

      deletePod = await prepare();
      await kubectl(["delete", "statefulset/kv", "--cascade=orphan", `--namespace=${namespace}`]);
      await assert.rejects(deletePod, /its StatefulSet has changed/);
      await cluster.patch({ paused: false });
      await cluster.ready(STEP_MS_MAX);
      assert.deepEqual(await cluster.lives(), lives);
    });

    // There is no CSI driver. The API server stores the VolumeSnapshots, and this test writes their status.
    it("accepts no VolumeSnapshot of another owner, or of a replaced volume", async (test) => {
      if (await installKind(api, VOLUME_SNAPSHOT))
        test.after(() => removeKind(api, VOLUME_SNAPSHOT));
      const status = { readyToUse: true };
      const reports = async (reason: string): Promise<string | undefined> => {
        const has = (backup: QuorateBackup | null): boolean =>
          backup?.status?.conditions?.some((each) => each.reason === reason) === true;
        return (await eventually(reason, QUORATE_BACKUP, at("first"), has, STEP_MS_MAX))?.status
          ?.phase;
      };
      const requested = (name: string): Promise<VolumeSnapshot | null> =>
        eventually<VolumeSnapshot>(
          "it exists",
          VOLUME_SNAPSHOT,
          at(name),
          (found) => found !== null,
          STEP_MS_MAX,
        );

      await api.create<VolumeSnapshot>(VOLUME_SNAPSHOT, {
        apiVersion: apiVersion(VOLUME_SNAPSHOT),
        kind: VOLUME_SNAPSHOT.kind,
        metadata: { namespace, name: "first" },
        spec: { source: { persistentVolumeClaimName: "another" } },
        status,
      });
      await makeBackup(at("first"), { volumeSnapshot: {} });
      assert.equal(await reports("SnapshotExists"), "Pending");
      await api.delete(VOLUME_SNAPSHOT, at("first"));

      const claim = (await requested("first"))?.spec.source.persistentVolumeClaimName;
      await loseDisk(cluster, Number(claim?.at(-1)));
      await cluster.ready(STEP_MS_MAX);
      await api.mergePatch(VOLUME_SNAPSHOT, at("first"), { status });
      assert.equal(await reports("SourceReplaced"), "Failed");

      await makeBackup(at("second"), { volumeSnapshot: {} });
      await requested("second");
      await api.mergePatch(VOLUME_SNAPSHOT, at("second"), { status });
      await completed(at("second"), STEP_MS_MAX);
    });
  });

  describe("with disks that disagree", ONE_BY_ONE, () => {
    const namespace = "e2e-disagreeing";
    const at = (name: string): ObjectRef => ({ namespace, name });
    let cluster: ClusterUnderTest;

    before(async () => {
      const server = { extraArgs: { "corrupt-check-time": "3s" } };
      cluster = await ClusterUnderTest.create(namespace, { ...THREE, server });
      await cluster.ready(STEP_MS_MAX);
      for (const key of ["k1", "k2"]) await ctl(cluster.pod(0), "put", key, "right");
      await createClaim(at("shelf"));
      const annotations = { "volume.kubernetes.io/selected-node": await cluster.nodeOf("kv-0") };
      await api.mergePatch(PERSISTENT_VOLUME_CLAIM, at("shelf"), { metadata: { annotations } });
      await makeBackup(at("sound"), { pvc: { claimName: "shelf" } });
      await completed(at("sound"), STEP_MS_MAX);
    });
    after(async () => await cluster.remove());

    async function assertRepaired(): Promise<void> {
      await cluster.ready(STEP_MS_MAX);
      assert.equal(await ctl(cluster.pod(2), "get", "k", "--prefix"), "k1 right k2 right");
    }

    it("fences an outvoted member, and keeps its claim until a task replaces it", async () => {
      const claims = await claimsOf(cluster);
      await whileHibernating(cluster, () => spoil(cluster, 2));
      await cluster.says(/^MembersDiffer: .*data-kv-2 .* is kept.*quorate replace kv kv-2/);
      await reaches(cluster.pod(2), "Fenced");
      const takesWrites = async (): Promise<boolean> =>
        (await ctl(cluster.pod(0), "put", "majority", "serves").catch(() => null)) !== null;
      await until("the majority takes writes", STEP_MS_MAX, takesWrites, 1_000);
      assert.deepEqual(await claimsOf(cluster), claims);

      await cluster.task("replace", { replaceMember: { member: "kv-2" } }, STEP_MS_MAX);
      await assertRepaired();
    });

    it("replaces no member if no majority has the same data, and restores a backup", async () => {
      const claims = await claimsOf(cluster);
      await whileHibernating(cluster, async () => {
        await copyDirectory(await dataDirOf(cluster, 2), join(copies, "former"));
        for (const ordinal of [1, 2]) await spoil(cluster, ordinal);
      });
      await cluster.says(/^MembersDiffer: .*kv-0 against kv-1 against kv-2.*restore a backup/);
      assert.deepEqual(await claimsOf(cluster), claims);

      const restore = { from: { backupRef: { name: "sound" } }, acknowledgeDataLoss: true };
      await cluster.task("back", { restore }, STEP_MS_MAX);
      await assertRepaired();
    });

    it("adopts no disks of two clusters until the wrong claim is deleted", async () => {
      const claims = await claimsOf(cluster);
      await cluster.unmake();
      await stopped(cluster);
      // The restore has given the cluster another ID than this copy has.
      await copyDirectory(join(copies, "former"), await dataDirOf(cluster, 2));
      await cluster.make(THREE);
      // The operator adopts a quorum without waiting for the other pods, so all must run before it looks.
      await eventually("the pod exists", POD, cluster.pod(2), (pod) => pod !== null, STEP_MS_MAX);
      await cluster.patch({ paused: true });
      await reaches(cluster.pod(2), "Running");
      await cluster.patch({ paused: false });
      await cluster.says(/^MixedClusters: .*delete the claims that you do not need/);
      assert.deepEqual(await claimsOf(cluster), claims);

      await api.delete(PERSISTENT_VOLUME_CLAIM, cluster.claim(2));
      await api.delete(POD, cluster.pod(2));
      await assertRepaired();
    });
  });
});
