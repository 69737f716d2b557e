// @slow
/** The health of a cluster's backups, in its status and in metrics. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_CLUSTER,
} from "../../../../../operator/kube/resources.ts";
import type { KubeObject } from "../../../../../operator/kube/api.ts";
import type { Sandbox } from "../../../../model/operator/sandbox.ts";
import { MINUTE, settled } from "../../../../model/operator/settled.ts";
import { NAMESPACE } from "../../../../model/operator/world.ts";

/** Value of the only series; null if there is none. */
async function gauge({ registry }: Sandbox, name: string): Promise<number | null> {
  const text = await registry.getSingleMetricAsString(`quorate_operator_${name}`);
  const line = text
    .split("\n")
    .find((each) => each.includes('{namespace="data",cluster="kv",quorate_io_cluster="kv"}'));
  return line === undefined ? null : Number(line.split(" ").at(-1));
}

describe("BackupHealthy", () => {
  it("compares the newest backup with the schedules, not only its result", async () => {
    await settled(27, async (sandbox) => {
      const { api, time } = sandbox;
      assert.equal(sandbox.condition("BackupHealthy"), "Unknown");
      const backupTemplate = {
        spec: { clusterRef: { name: "kv" }, destination: { storeRef: { name: "s3" } } },
      };
      const made = <T extends object>(kind: string, name: string, content: T): T & KubeObject => ({
        apiVersion: "quorate.io/v1alpha1",
        kind,
        metadata: { name, namespace: NAMESPACE },
        ...content,
      });
      const spec = { schedule: "0 * * * *", startingDeadlineSeconds: 300, backupTemplate };
      const schedule = made("QuorateBackupSchedule", "hourly", { spec });
      api.store.create(QUORATE_BACKUP_SCHEDULE, schedule, "person");
      const metadata = {
        name: "hourly-1",
        namespace: NAMESPACE,
        labels: { "quorate.io/schedule": "hourly" },
      };
      const backup = { ...made("QuorateBackup", "hourly-1", backupTemplate), metadata };
      api.store.create(QUORATE_BACKUP, backup, "person");
      const completedAt = new Date(time.wall()).toISOString();
      const status = { phase: "Complete", verified: true, completedAt };
      api.setStatus(QUORATE_BACKUP, { namespace: NAMESPACE, name: "hourly-1" }, status);
      await time.until("healthy", MINUTE, () => sandbox.condition("BackupHealthy") === "True");
      assert.equal(await gauge(sandbox, "cluster_backup_healthy"), 1);
      const success = await gauge(sandbox, "cluster_backup_last_success_timestamp_seconds");
      assert.equal(success, Date.parse(completedAt) / 1000);
      sandbox.edit({ replicas: 0 });
      await time.run(100 * MINUTE);
      assert.equal(sandbox.condition("BackupHealthy"), "True", "nothing is due in hibernation");
      sandbox.edit({ replicas: 3 });
      await time.until("awake", 5 * MINUTE, () => {
        assert.equal(sandbox.condition("BackupHealthy"), "True", "the schedule may catch up");
        return sandbox.isSettled(3);
      });
      await time.until("overdue", 30 * MINUTE, () => {
        return sandbox.condition("BackupHealthy") === "False";
      });
      assert.equal(await gauge(sandbox, "cluster_backup_healthy"), 0);
      api.store.delete(QUORATE_CLUSTER, { namespace: NAMESPACE, name: "kv" });
      await time.run(10_000);
      assert.equal(await gauge(sandbox, "cluster_backup_healthy"), null, "it is gone");
    });
  });
});
