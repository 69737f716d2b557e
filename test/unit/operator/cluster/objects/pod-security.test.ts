// @slow
/** Members and Jobs on OpenShift, which assigns their user and group ids. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { GIVE_UP_ANNOTATION } from "../../../../../operator/backup/names.ts";
import type { Job } from "../../../../../operator/backup/objects.ts";
import {
  CONFIG_MAP,
  JOB,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_BACKUP,
  SECURITY_CONTEXT_CONSTRAINTS,
  STATEFUL_SET,
} from "../../../../../operator/kube/resources.ts";
import type { KubeObject } from "../../../../../operator/kube/api.ts";
import type { StatefulSet } from "../../../../../operator/cluster/model/kube-types.ts";
import { customKind } from "../../../../model/operator/fake-api/kinds.ts";
import { purposeOf } from "../../../../model/operator/jobs.ts";
import { Sandbox } from "../../../../model/operator/sandbox.ts";
import { MINUTE } from "../../../../model/operator/settled.ts";
import { NAMESPACE } from "../../../../model/operator/world.ts";
import { refusalsOf } from "../../../../support/openshift.ts";
import { BackupSandbox, at } from "../../../../model/operator/backup-sandbox.ts";

const CONSTRAINTS = customKind(SECURITY_CONTEXT_CONSTRAINTS);

interface WithSpec extends KubeObject {
  readonly spec: object;
}

function templateOf({ api }: Sandbox): object {
  const set = api.store.get(STATEFUL_SET, { namespace: NAMESPACE, name: "kv" });
  return ((set as StatefulSet).spec.template as WithSpec).spec;
}

async function operated(seed: number, act: (sandbox: Sandbox) => Promise<void>): Promise<void> {
  const sandbox = new Sandbox(seed);
  const stop = new AbortController();
  sandbox.create();
  const operating = sandbox.operate(sandbox.reconciler(), stop.signal);
  try {
    await act(sandbox);
  } finally {
    stop.abort();
    await sandbox.time.run(10);
    await operating;
  }
}

async function untilSettled(sandbox: Sandbox): Promise<void> {
  await sandbox.time.until("it settles", 10 * MINUTE, () => sandbox.isSettled(3));
}

describe("on OpenShift", () => {
  it("members and the Jobs of a restore are admitted as they are", async () => {
    await operated(1, async (sandbox) => {
      const { store } = sandbox.api;
      store.register(CONSTRAINTS);
      await untilSettled(sandbox);
      const metadata = { name: "shelf", namespace: NAMESPACE };
      const shelf = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata };
      store.create(PERSISTENT_VOLUME_CLAIM, shelf, "person");
      const seen = new Map<string, object>();
      const look = (): void => {
        for (const job of store.all(JOB) as unknown as Job[])
          seen.set(purposeOf(job), job.spec.template.spec);
        sandbox.time.after(500, look);
      };
      look();
      sandbox.restores.snapshot = [7];
      const from = { pvc: { claimName: "shelf", path: "kv.db" } };
      sandbox.task("back", { restore: { from, acknowledgeDataLoss: true } });
      const isDone = (): boolean => sandbox.taskStatus("back")?.phase === "Complete";
      await sandbox.time.until("the restore is complete", 20 * MINUTE, isDone);
      assert.deepEqual([...seen.keys()].toSorted(), ["replace", "restore", "verify"]);
      const pods = (store.all(POD) as unknown as WithSpec[]).flatMap(({ spec }) => spec ?? []);
      assert.ok(pods.length > 0);
      for (const spec of [...pods, ...seen.values()]) assert.deepEqual(refusalsOf(spec), []);
    });
  });

  it("the Jobs of a backup are admitted as they are", async () => {
    const sandbox = new BackupSandbox();
    sandbox.api.store.register(CONSTRAINTS);
    await sandbox.furnish();
    await sandbox.makeBackup("kv-1", { deletionPolicy: "Delete" });
    await sandbox.settle(at("kv-1"));
    const backup = await sandbox.job("kv-1-backup");
    await sandbox.succeed("kv-1-backup");
    await sandbox.settle(at("kv-1"));
    await sandbox.person.mergePatch(QUORATE_BACKUP, at("kv-1"), {
      metadata: { annotations: { [GIVE_UP_ANNOTATION]: "true" } },
    });
    await sandbox.person.delete(QUORATE_BACKUP, at("kv-1"));
    await sandbox.settle(at("kv-1"));
    const removal = await sandbox.job("kv-1-delete");
    for (const job of [backup, removal]) {
      assert.ok(job !== null);
      assert.deepEqual(refusalsOf(job.spec.template.spec), []);
    }
  });

  it("a cluster that an administrator admitted with the ids of the image keeps them", async () => {
    await operated(2, async (sandbox) => {
      await untilSettled(sandbox);
      const before = templateOf(sandbox);
      assert.notDeepEqual(refusalsOf(before), []);
      sandbox.api.store.register(CONSTRAINTS);
      await sandbox.time.run(5 * MINUTE);
      assert.deepEqual(templateOf(sandbox), before);
      // The journal is rebuilt from what exists.
      sandbox.api.store.delete(CONFIG_MAP, { namespace: NAMESPACE, name: "kv-journal" });
      await sandbox.time.run(MINUTE);
      await untilSettled(sandbox);
      assert.deepEqual(templateOf(sandbox), before);
    });
  });
});
