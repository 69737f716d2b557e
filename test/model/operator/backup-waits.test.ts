/** How long a backup holds up other work: one that has begun, and one that a restore names although it was deleted. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { reconcileBackup } from "../../../operator/backup/reconcile-backup.ts";
import { JOB, QUORATE_BACKUP, QUORATE_BACKUP_STORE } from "../../../operator/kube/resources.ts";
import { Holds } from "./holds.ts";
import { keepActive } from "./jobs.ts";
import { at, movedByOtherOperator } from "./problems.ts";
import { CLUSTER } from "./sandbox.ts";
import { MINUTE, seatOf, settled } from "./settled.ts";
import { made } from "./theme-backups.ts";

const BACKUP = "nightly";

function reconcile({ api, time, gauges }, kube = api.operator) {
  const image = { image: "example.org/quorate:1", pullPolicy: "IfNotPresent", pullSecrets: [] };
  const context = { kube, gauges, image, recorder: { event: () => {} }, wall: () => time.wall() };
  return reconcileBackup(context, at(BACKUP));
}

/** An operator writes the status Running, and ends. The next one creates the Job two minutes later. */
async function beginLate(sandbox) {
  const { api, time } = sandbox;
  const s3 = { bucket: "b", credentialsSecretRef: { name: "keys" } };
  api.store.create(QUORATE_BACKUP_STORE, made("QuorateBackupStore", "s3", { s3 }), "person");
  const spec = { clusterRef: { name: CLUSTER }, destination: { storeRef: { name: "s3" } } };
  api.store.create(QUORATE_BACKUP, made("QuorateBackup", BACKUP, spec), "person");
  const endsBeforeJob = new Proxy(api.operator, {
    get: (kube, name) =>
      name === "create" ? () => Promise.reject(new Error("killed")) : kube[name].bind(kube),
  });
  await assert.rejects(reconcile(sandbox, endsBeforeJob), /killed/);
  assert.equal(api.store.get(QUORATE_BACKUP, at(BACKUP)).status.phase, "Running");
  time.skip(2 * MINUTE);
  await reconcile(sandbox);
}

/** Asks for a rollout, and compares both the operator and the judge of the random histories with `isHeld`. */
async function assertRolloutHeld(sandbox, isHeld) {
  const { time, world, actions } = sandbox;
  const holds = new Holds(world);
  holds.look(time.now());
  assert.equal(holds.ofRoll(seatOf(sandbox, "kv-0"), time.now()) !== null, isHeld, "the judge");
  sandbox.edit({ podTemplate: { metadata: { annotations: { "example.org/edit": "1" } } } });
  await time.run(20_000);
  assert.equal(!actions.some(({ kind }) => kind === "deletePod"), isHeld, "the operator");
}

describe("a rollout", () => {
  it("deletes no pod as the late Job of a backup begins", () =>
    settled(1, async (sandbox) => {
      await beginLate(sandbox);
      await assertRolloutHeld(sandbox, true);
      await reconcile(sandbox);
      await sandbox.time.until("it goes on", 5 * MINUTE, () => sandbox.isSettled(3));
    }));

  it("waits beyond the first minute while the pod of a backup runs", () =>
    settled(1, async (sandbox) => {
      await beginLate(sandbox);
      keepActive(sandbox.api, sandbox.api.store.all(JOB)[0], "node-kv-0");
      sandbox.time.skip(2 * MINUTE);
      await assertRolloutHeld(sandbox, true);
    }));

  it("goes on if the Job has ended, although the status of the backup still says Running", () =>
    settled(1, async (sandbox) => {
      await beginLate(sandbox);
      await sandbox.time.run(5_000);
      sandbox.time.skip(MINUTE);
      await assertRolloutHeld(sandbox, false);
    }));
});

it("two restores of a deleted backup wait for it ten minutes in all, since no repair begins meanwhile", () =>
  settled(1, async (sandbox) => {
    const { time } = sandbox;
    const tasks = ["first", "second"];
    const restore = { from: { backupRef: { name: BACKUP } }, acknowledgeDataLoss: true };
    for (const name of tasks) sandbox.task(name, { restore });
    const phasesAfter = async (milliseconds) => {
      time.skip(milliseconds);
      await time.run(20_000);
      return tasks.map((name) => sandbox.taskStatus(name).phase);
    };
    await time.run(5_000);
    assert.deepEqual(await phasesAfter(9 * MINUTE), ["Running", "Pending"]);
    assert.deepEqual(await phasesAfter(MINUTE), ["Failed", "Failed"]);
    assert.match(sandbox.taskStatus("second").message, /there is no QuorateBackup nightly/);
  }));

it("a cluster of an unsupported release is backed up all the same", () =>
  settled(1, async (sandbox) => {
    await movedByOtherOperator("0.4.0")(sandbox);
    await sandbox.time.until(
      "it is stalled",
      MINUTE,
      () => sandbox.condition("Stalled") === "True",
    );
    await beginLate(sandbox);
    assert.equal(sandbox.api.store.all(JOB).length, 1);
  }));
