// @slow
/** Flux, Helm and other tools that wait by the rules of kstatus judge each resource as its user does. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
  QUORATE_TASK,
} from "../../../operator/kube/resources.ts";
import type { KubeObject, ObjectRef } from "../../../operator/kube/api.ts";
import { reconcileStore } from "../../../operator/backup/reconcile-store.ts";
import { StoreError, type StoreErrorKind } from "../../../src/backup/store.ts";
import type { Sandbox } from "../../model/operator/sandbox.ts";
import { MINUTE, settled } from "../../model/operator/settled.ts";
import { NAMESPACE } from "../../model/operator/world.ts";
import { type Kstatus, kstatusOf } from "../../support/kstatus.ts";
import { BackupSandbox, at, backupSpec } from "../../model/operator/backup-sandbox.ts";

const TASK: ObjectRef = { namespace: NAMESPACE, name: "once" };

async function comesTo(sandbox: Sandbox, expected: Kstatus): Promise<void> {
  const { time, cluster } = sandbox;
  assert.equal(kstatusOf(cluster), "InProgress", "the operator has not seen the change yet");
  await time.until(expected, 5 * MINUTE, () => kstatusOf(sandbox.cluster) === expected);
  await time.run(10_000);
  assert.equal(kstatusOf(sandbox.cluster), expected, "it stays so");
}

describe("by the rules of kstatus", () => {
  it("a cluster is current when it is healthy, paused, or hibernates, and fails when its spec cannot be followed", async () => {
    await settled(71, async (sandbox) => {
      assert.equal(kstatusOf(sandbox.cluster), "Current");
      sandbox.edit({ paused: true });
      await comesTo(sandbox, "Current");
      sandbox.edit({ replicas: 0 });
      await sandbox.time.run(2 * MINUTE);
      assert.equal(kstatusOf(sandbox.cluster), "InProgress", "a paused operator stops no pods");
      sandbox.edit({ paused: false });
      await comesTo(sandbox, "Current");
      assert.equal(sandbox.condition("Available"), "False");
      sandbox.edit({ version: "9.0.0" });
      await comesTo(sandbox, "Failed");
    });
  });

  it("a cluster whose members restart in the next update window is current until then", async () => {
    await settled(72, async (sandbox) => {
      const { time } = sandbox;
      const inTwoDays = new Date(time.wall() + 48 * 60 * MINUTE).toUTCString().slice(0, 3);
      const windows = [`${inTwoDays} 02:00-05:00`];
      sandbox.edit({ update: { windows }, server: { extraArgs: { "max-txn-ops": "256" } } });
      await comesTo(sandbox, "Current");
      assert.equal(sandbox.condition("Updated"), "False");
    });
  });

  it("a task is in progress until it has ended, and a failed one fails", async () => {
    await settled(73, async (sandbox) => {
      const judge = (): Kstatus =>
        kstatusOf(sandbox.api.store.get(QUORATE_TASK, TASK) as unknown as KubeObject);
      const phase = (): string | undefined => sandbox.taskStatus(TASK.name)?.phase;
      for (const [member, expected] of [
        ["kv-1", "Current"],
        ["kv-9", "Failed"],
      ] as const) {
        sandbox.task(TASK.name, { moveLeader: { to: member } });
        await sandbox.time.until("it is seen", MINUTE, () => phase() !== undefined);
        await sandbox.time.until("it has ended", 5 * MINUTE, () => {
          const hasEnded = phase() === "Complete" || phase() === "Failed";
          if (!hasEnded) assert.equal(judge(), "InProgress");
          return hasEnded;
        });
        assert.equal(judge(), expected);
        sandbox.api.store.delete(QUORATE_TASK, TASK);
      }
    });
  });

  it("a backup is in progress until it is complete or has failed", async () => {
    const sandbox = new BackupSandbox();
    await sandbox.furnish();
    for (const name of ["good", "bad"]) {
      await sandbox.makeBackup(name);
      await sandbox.settle(at(name));
      assert.equal(kstatusOf(await sandbox.backup(name)), "InProgress");
    }
    await sandbox.succeed("good-backup");
    await sandbox.fail("bad-backup", "StoreConflict");
    for (const name of ["good", "bad"]) await sandbox.settle(at(name));
    assert.equal(kstatusOf(await sandbox.backup("good")), "Current");
    assert.equal(kstatusOf(await sandbox.backup("bad")), "Failed");
  });

  it("a schedule is current unless its newest backup has failed, and also when it is suspended", async () => {
    const sandbox = new BackupSandbox();
    const spec = { schedule: "0 * * * *", immediate: true, backupTemplate: { spec: backupSpec() } };
    await sandbox.make(QUORATE_BACKUP_SCHEDULE, "kv", { spec });
    const judge = async (): Promise<Kstatus> => {
      await sandbox.settleSchedule("kv");
      return kstatusOf(await sandbox.schedule("kv"));
    };
    assert.equal(await judge(), "Current");
    const [name = ""] = (await sandbox.schedule("kv")).status?.active ?? [];
    sandbox.api.setStatus(QUORATE_BACKUP, at(name), { phase: "Failed", message: "denied" });
    assert.equal(await judge(), "Failed");
    const suspend = { spec: { suspend: true } };
    await sandbox.person.mergePatch(QUORATE_BACKUP_SCHEDULE, at("kv"), suspend);
    assert.equal(await judge(), "Current");
  });

  it("a store is current when it answers, even if only its Jobs have credentials", async () => {
    const sandbox = new BackupSandbox();
    const s3 = { bucket: "backups", serviceAccountName: "backup-writer" };
    await sandbox.make(QUORATE_BACKUP_STORE, "s3", { spec: { s3 } });
    for (const [answer, expected] of [
      ["denied", "Current"],
      ["notFound", "Failed"],
      ["unreachable", "InProgress"],
    ] satisfies [StoreErrorKind, Kstatus][]) {
      const probe = (): Promise<void> => Promise.reject(new StoreError(answer, answer));
      await reconcileStore(sandbox.host, probe, at("s3"));
      const store = await sandbox.person.get(QUORATE_BACKUP_STORE, at("s3"));
      assert.ok(store !== null);
      assert.equal(kstatusOf(store), expected, answer);
    }
  });
});
