/** Clusters that go back to a moment in an archive, or begin with it. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Job } from "../../../operator/backup/objects.ts";
import { JOB, PERSISTENT_VOLUME_CLAIM } from "../../../operator/kube/resources.ts";
import { flagOf, purposeOf } from "./jobs.ts";
import { Sandbox } from "./sandbox.ts";
import { MINUTE, lineageOf, settled } from "./settled.ts";
import { NAMESPACE } from "./world.ts";

const PLACE = { pvc: { claimName: "shelf" }, path: "all" };

function shelve({ api }: Sandbox): void {
  const metadata = { name: "shelf", namespace: NAMESPACE };
  const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata };
  api.store.create(PERSISTENT_VOLUME_CLAIM, claim, "person");
}

async function ended(sandbox: Sandbox, phase: "Complete" | "Failed"): Promise<void> {
  const isIt = (): boolean => sandbox.taskStatus("back")?.phase === phase;
  await sandbox.time.until(phase, 20 * MINUTE, isIt);
}

describe("a restore from an archive", () => {
  it("gives a cluster the state of a revision, after that was read while the members ran", async () => {
    await settled(101, async (sandbox) => {
      shelve(sandbox);
      sandbox.restores.archives.set("all/kv", [7, 8, 9]);
      const archive = { ...PLACE, at: { revision: 2 } };
      sandbox.task("back", { restore: { from: { archive }, acknowledgeDataLoss: true } });
      await ended(sandbox, "Complete");
      await sandbox.time.until("whole", 10 * MINUTE, () => sandbox.isSettled(3));
      const found = [7, 8, 9].map((id) => lineageOf(sandbox).has(id));
      assert.deepEqual(found, [true, true, false]);
      const kinds = sandbox.actions.map((each) =>
        each.kind === "createJob" ? `${each.job.purpose}Job` : each.kind,
      );
      assert.ok(kinds.indexOf("checkJob") >= 0);
      assert.ok(kinds.indexOf("checkJob") < kinds.indexOf("restoreJob"));
    });
  });

  it("reports no lost quorum when the members start after a long stop", async () => {
    await settled(101, async (sandbox) => {
      shelve(sandbox);
      sandbox.restores.archives.set("all/kv", [7]);
      sandbox.task("back", { restore: { from: { archive: PLACE }, acknowledgeDataLoss: true } });
      const isStopped = (): boolean => sandbox.condition("Available") === "False";
      await sandbox.time.until("stopped", 5 * MINUTE, isStopped);
      sandbox.edit({ paused: true });
      await sandbox.time.run(6 * MINUTE);
      sandbox.edit({ paused: false });
      await ended(sandbox, "Complete");
      assert.ok(!sandbox.events.some(({ reason }) => reason === "QuorumLost"));
    });
  });

  it("names the cluster's id if the archive is its own, and only then", async () => {
    for (const [path, isOwn] of [
      ["all/", true],
      ["elsewhere", false],
    ] as const)
      await settled(104, async (sandbox) => {
        shelve(sandbox);
        sandbox.edit({ archive: { ...PLACE, path } });
        const { clusterId } = lineageOf(sandbox);
        sandbox.task("back", { restore: { from: { archive: PLACE }, acknowledgeDataLoss: true } });
        const reading = (): Job | undefined =>
          (sandbox.api.store.all(JOB) as unknown as Job[]).find(
            (job) => flagOf(job, "path") === "all",
          );
        await sandbox.time.until("a Job", 5 * MINUTE, () => reading() !== undefined);
        assert.equal(flagOf(reading() as Job, "cluster-id"), isOwn ? clusterId : "");
      });
  });

  it("stops no member if the archive does not have the moment", async () => {
    await settled(102, async (sandbox) => {
      shelve(sandbox);
      sandbox.restores.archives.set("all/kv", [7]);
      const before = lineageOf(sandbox).clusterId;
      const archive = { ...PLACE, at: { revision: 2 } };
      sandbox.task("back", { restore: { from: { archive }, acknowledgeDataLoss: true } });
      await ended(sandbox, "Failed");
      const { message = "" } = sandbox.taskStatus("back") ?? {};
      assert.match(message, /cannot be restored: .*all\/kv.* nothing was changed$/);
      assert.equal(lineageOf(sandbox).clusterId, before);
      assert.deepEqual(
        sandbox.actions.filter(({ kind }) => kind === "scale"),
        [],
      );
    });
  });

  it("can be the start of a new cluster, from the last moment of another one", async () => {
    const sandbox = new Sandbox(103);
    const stop = new AbortController();
    shelve(sandbox);
    sandbox.restores.archives.set("all/old", [7, 8]);
    const encryptionKeySecretRef = { name: "keys" };
    const archive = { ...PLACE, cluster: "old", encryptionKeySecretRef };
    sandbox.create({ replicas: 3, bootstrap: { restoreFrom: { archive } } });
    const operating = sandbox.operate(sandbox.reconciler(), stop.signal);
    let job: Job | undefined;
    await sandbox.time.until("a Job", 5 * MINUTE, () => {
      const jobs = sandbox.api.store.all(JOB) as unknown as Job[];
      job = jobs.find((each) => purposeOf(each) === "restore");
      return job !== undefined;
    });
    assert.ok(job !== undefined);
    assert.deepEqual([flagOf(job, "key"), flagOf(job, "to-revision")], ["", ""]);
    assert.match(flagOf(job, "encryption-key-file"), /\/encryption-keys$/);
    await sandbox.time.until("restored", 10 * MINUTE, () => sandbox.isSettled(3));
    assert.ok([7, 8].every((id) => lineageOf(sandbox).has(id)));
    stop.abort();
    await sandbox.time.run(10);
    await operating;
  });
});
