// @slow
/** Schedules over days of virtual time, also with an operator that is killed at random calls. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_CLUSTER,
  VOLUME_SNAPSHOT,
} from "../../../../operator/kube/resources.ts";
import type {
  QuorateBackup,
  QuorateBackupScheduleSpec,
} from "../../../../operator/api/gen/types.ts";
import { isTrue } from "../../../support/conditions.ts";
import { storedKey } from "../../../../operator/backup/find-snapshot.ts";
import { DISMISSED_ANNOTATION } from "../../../../operator/cluster/model/lineage.ts";
import { BACKUP_UID_ANNOTATION } from "../../../../operator/backup/names.ts";
import { reconcileSchedule } from "../../../../operator/backup/reconcile-schedule.ts";
import { Prng } from "../../../../src/base/prng.ts";
import {
  BackupSandbox,
  NAMESPACE,
  RESULT,
  at,
  backupSpec,
} from "../../../model/operator/backup-sandbox.ts";
import { SEED } from "../../../support/seed.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

/** How a new backup ends; "stays": it remains unfinished. */
type Ending = (
  name: string,
  sandbox: BackupSandbox,
) => "Complete" | "Unverified" | "Failed" | "stays";

async function scheduled(changes: Partial<QuorateBackupScheduleSpec>): Promise<BackupSandbox> {
  const sandbox = new BackupSandbox();
  const backupTemplate = { metadata: { labels: { team: "orders" } }, spec: backupSpec() };
  await sandbox.make(QUORATE_BACKUP_SCHEDULE, "kv", {
    spec: { schedule: "0 */6 * * *", backupTemplate, ...changes },
  });
  return sandbox;
}

async function backups(sandbox: BackupSandbox): Promise<readonly QuorateBackup[]> {
  return (await sandbox.person.list<QuorateBackup>(QUORATE_BACKUP, { namespace: NAMESPACE })).items;
}

async function names(sandbox: BackupSandbox): Promise<string[]> {
  return (await backups(sandbox)).map(({ metadata }) => metadata.name);
}

/** Sets the status of new backups, in place of the backup controller. */
async function end(sandbox: BackupSandbox, ending: Ending): Promise<void> {
  for (const { metadata, spec, status } of await backups(sandbox)) {
    if (status?.phase !== undefined) continue;
    const ended = ending(metadata.name, sandbox);
    if (ended === "stays") continue;
    const phase = ended === "Unverified" ? "Complete" : ended;
    const completedAt = `${new Date(sandbox.time.wall()).toISOString().slice(0, 19)}Z`;
    const reported = {
      phase,
      completedAt,
      verified: ended === "Complete",
      revision: RESULT.revision,
    };
    sandbox.api.setStatus(QUORATE_BACKUP, at(metadata.name), reported);
    if (spec.destination.volumeSnapshot === undefined) continue;
    const annotations = { [BACKUP_UID_ANNOTATION]: metadata.uid };
    await sandbox.make(VOLUME_SNAPSHOT, metadata.name, {
      metadata: { ...at(metadata.name), annotations },
    });
    sandbox.api.setStatus(VOLUME_SNAPSHOT, at(metadata.name), { readyToUse: true });
  }
}

/** Lets this time pass, and reconciles the schedule whenever it is due. */
async function live(
  sandbox: BackupSandbox,
  milliseconds: number,
  ending: Ending = () => "Complete",
): Promise<void> {
  const until = sandbox.time.wall() + milliseconds;
  while (sandbox.time.wall() < until) {
    const { afterMs } = await sandbox.settleSchedule("kv");
    await end(sandbox, ending);
    const left = until - sandbox.time.wall();
    await sandbox.time.run(Math.max(1, Math.min(left, afterMs ?? left)));
  }
  await sandbox.settleSchedule("kv");
}

describe("a QuorateBackupSchedule", () => {
  it("rests while its cluster hibernates, and then makes up for it with one backup", async () => {
    const sandbox = await scheduled({ immediate: false, startingDeadlineSeconds: 600 });
    await sandbox.make(QUORATE_CLUSTER, "kv", { spec: { replicas: 0, storage: { size: "1Gi" } } });
    for (let passed = 0; passed < 15 * HOUR; passed += 5 * MINUTE) {
      await sandbox.settleSchedule("kv");
      await sandbox.time.run(5 * MINUTE);
    }
    assert.deepEqual(await names(sandbox), []);
    assert.match((await sandbox.schedule("kv")).status?.message ?? "", /kv is hibernating/);
    await sandbox.person.mergePatch(QUORATE_CLUSTER, at("kv"), { spec: { replicas: 3 } });
    await sandbox.settleSchedule("kv");
    assert.equal((await names(sandbox)).length, 1);
    assert.equal((await sandbox.schedule("kv")).status?.message, "");
  });

  it("creates a backup from its template at each scheduled time, and reports it in the status", async () => {
    const sandbox = await scheduled({});
    await live(sandbox, 13 * HOUR);
    assert.deepEqual(await names(sandbox), ["kv-20260105-060000", "kv-20260105-120000"]);
    const [first] = await backups(sandbox);
    assert.deepEqual(first?.metadata.labels, {
      team: "orders",
      "quorate.io/schedule": "kv",
      "quorate.io/cluster": "kv",
    });
    assert.equal(
      first?.metadata.ownerReferences,
      undefined,
      "it stays when the schedule is deleted",
    );
    assert.equal(first?.spec.destination.path, "kv/");
    const { status } = await sandbox.schedule("kv");
    assert.equal(status?.lastScheduleTime, "2026-01-05T12:00:00Z");
    assert.equal(status?.nextScheduleTime, "2026-01-05T18:00:00Z");
    assert.deepEqual([status?.kept, status?.missed, status?.active], [2, 0, []]);
    assert.equal(status?.lastBackup, "kv-20260105-120000");
    assert.ok(isTrue(status?.conditions, "Ready"));
  });

  it("keeps the backups of its retention, and deletes others only after a newer success", async () => {
    const sandbox = await scheduled({ retention: { keepLast: 2 } });
    await live(sandbox, 25 * HOUR);
    assert.deepEqual(await names(sandbox), ["kv-20260105-180000", "kv-20260106-000000"]);
    await live(sandbox, 24 * HOUR, () => "Failed");
    const kept = (await backups(sandbox)).filter(({ status }) => status?.phase === "Complete");
    assert.deepEqual(
      kept.map(({ metadata }) => metadata.name),
      ["kv-20260105-180000", "kv-20260106-000000"],
    );
    const { status } = await sandbox.schedule("kv");
    assert.match(status?.message ?? "", /kv-20260107-000000 failed/);
    assert.ok(!isTrue(status?.conditions, "Ready"));
  });

  it("keeps as many VolumeSnapshots, although no file is read back", async () => {
    const spec = { ...backupSpec(), destination: { volumeSnapshot: {} } };
    const sandbox = await scheduled({ retention: { keepLast: 2 }, backupTemplate: { spec } });
    await live(sandbox, 25 * HOUR, () => "Unverified");
    assert.deepEqual(await names(sandbox), ["kv-20260105-180000", "kv-20260106-000000"]);
  });

  it("deletes the VolumeSnapshots of expired backups with deletionPolicy Delete", async () => {
    const spec = { ...backupSpec(), destination: { volumeSnapshot: {} }, deletionPolicy: "Delete" };
    const sandbox = await scheduled({ retention: { keepLast: 1 }, backupTemplate: { spec } });
    await live(sandbox, 7 * HOUR);
    const [first = ""] = await names(sandbox);
    await sandbox.settle(at(first));
    await live(sandbox, 6 * HOUR);
    await sandbox.settle(at(first));
    assert.equal(await sandbox.person.get(VOLUME_SNAPSHOT, at(first)), null);
    assert.ok(!(await names(sandbox)).includes(first));
  });

  it("does not count a VolumeSnapshot that is gone or no longer ready", async () => {
    const spec = { ...backupSpec(), destination: { volumeSnapshot: {} } };
    const sandbox = await scheduled({ retention: { keepLast: 3 }, backupTemplate: { spec } });
    await live(sandbox, 19 * HOUR);
    const [oldest = "", second = "", third = ""] = await names(sandbox);
    await sandbox.person.delete(VOLUME_SNAPSHOT, at(second));
    sandbox.api.setStatus(VOLUME_SNAPSHOT, at(third), { readyToUse: false });
    await live(sandbox, 12 * HOUR);
    assert.ok((await names(sandbox)).includes(oldest));
    await live(sandbox, 6 * HOUR);
    assert.ok(!(await names(sandbox)).includes(oldest));
    await live(sandbox, 24 * HOUR, () => "Failed");
    await live(sandbox, 6 * HOUR);
    const left = await names(sandbox);
    assert.deepEqual([left.includes(second), left.includes(third)], [false, true]);
  });

  it("keeps the last backup of an earlier history, and shows it, until that state is dismissed", async () => {
    const sandbox = await scheduled({ retention: { keepLast: 2 } });
    await sandbox.make(QUORATE_CLUSTER, "kv", { spec: { storage: { size: "1Gi" } } });
    await live(sandbox, 13 * HOUR);
    const earlier = { clusterID: "abc", storedBytes: 2048, startedAt: "2026-01-05T12:00:00Z" };
    for (const { metadata, status } of await backups(sandbox))
      sandbox.api.setStatus(QUORATE_BACKUP, at(metadata.name), { ...status, ...earlier });
    await live(sandbox, 18 * HOUR);
    const wanted = ["kv-20260106-000000", "kv-20260106-060000"];
    const last = "kv-20260105-120000";
    assert.deepEqual(await names(sandbox), [last, ...wanted]);
    const { message = "", beyondRetention } = (await sandbox.schedule("kv")).status ?? {};
    assert.match(message, /^1 backup is kept beyond the retention \(2KiB\)/);
    const [held] = beyondRetention?.backups ?? [];
    assert.deepEqual(
      [held?.storedSize, held?.restore, held?.delete],
      [
        "2Ki",
        `kubectl quorate restore kv -n ${NAMESPACE} --backup ${last} --acknowledge-data-loss`,
        `kubectl delete quoratebackup ${last} -n ${NAMESPACE}`,
      ],
    );
    const dismiss = async (dismissals: string): Promise<string[]> => {
      const metadata = { annotations: { [DISMISSED_ANNOTATION]: dismissals } };
      await sandbox.person.mergePatch(QUORATE_CLUSTER, at("kv"), { metadata });
      await sandbox.settleSchedule("kv");
      return await names(sandbox);
    };
    const others = "abc,abc@2026-01-05T06:00:02.000Z,def@2026-01-05T12:00:02.000Z";
    assert.deepEqual(await dismiss(others), [last, ...wanted]);
    assert.deepEqual(await dismiss("abc@2026-01-05T12:00:02.000Z"), wanted);
    assert.equal((await sandbox.schedule("kv")).status?.beyondRetention, undefined);
  });

  it("keeps a failed backup whose file is reported as the last of an earlier history", async () => {
    const sandbox = await scheduled({ retention: { keepLast: 1 } });
    await live(sandbox, 31 * HOUR, () => "Failed");
    const [stored, other] = await backups(sandbox);
    assert.ok(stored !== undefined && other !== undefined);
    const state = { clusterID: "abc", time: "2026-01-05T06:00:02Z", revision: 9 };
    const leftBehind = [{ ...state, key: storedKey(stored) }];
    await live(sandbox, 6 * HOUR, () => "stays");
    const status = { phase: "Complete", verified: true, leftBehind };
    sandbox.api.setStatus(QUORATE_BACKUP, at("kv-20260106-120000"), status);
    await sandbox.settleSchedule("kv");
    const left = await names(sandbox);
    assert.ok(left.includes(stored.metadata.name) && !left.includes(other.metadata.name));
    const [held] = (await sandbox.schedule("kv")).status?.beyondRetention?.backups ?? [];
    assert.ok(held?.restore.includes(`--key '${storedKey(stored)}'`));
  });

  it("goes on after the operator's clock was a year ahead, and keeps the backups that are really the newest", async () => {
    const sandbox = await scheduled({ retention: { keepLast: 1 } });
    await live(sandbox, 6 * HOUR + MINUTE);
    const ahead = { ...sandbox.host, wall: () => sandbox.time.wall() + 365 * 24 * HOUR };
    const settleAhead = (): Promise<unknown> =>
      sandbox.settle(at("kv"), (_, ref) => reconcileSchedule(ahead, ref));
    await settleAhead();
    await end(sandbox, () => "Complete");
    await settleAhead();
    assert.deepEqual(await names(sandbox), ["kv-20270105-060000"]);
    await live(sandbox, 7 * HOUR);
    assert.deepEqual(await names(sandbox), ["kv-20260105-120000"]);
    assert.equal((await sandbox.schedule("kv")).status?.lastScheduleTime, "2026-01-05T12:00:00Z");
  });

  it("with Forbid starts a backup late, after the previous one has ended, or skips it", async () => {
    const sandbox = await scheduled({ startingDeadlineSeconds: 3600 });
    let done = false;
    const hangs: Ending = (name) => (done || !name.endsWith("060000") ? "Complete" : "stays");
    await live(sandbox, 12 * HOUR + 10 * MINUTE, hangs);
    assert.deepEqual(await names(sandbox), ["kv-20260105-060000"]);
    assert.match(
      (await sandbox.schedule("kv")).status?.message ?? "",
      /is waiting for the previous one to finish/,
    );
    done = true;
    await end(sandbox, hangs);
    await live(sandbox, MINUTE, hangs);
    assert.deepEqual(await names(sandbox), ["kv-20260105-060000", "kv-20260105-120000"]);
    const stuck = await scheduled({ startingDeadlineSeconds: 3600 });
    await live(stuck, 25 * HOUR, () => "stays");
    assert.deepEqual(await names(stuck), ["kv-20260105-060000"]);
    assert.equal((await stuck.schedule("kv")).status?.missed, 3);
  });

  it("with Replace deletes the previous one", async () => {
    const sandbox = await scheduled({ concurrencyPolicy: "Replace" });
    await live(sandbox, 13 * HOUR, () => "stays");
    assert.deepEqual(await names(sandbox), ["kv-20260105-120000"]);
    assert.ok(sandbox.events.includes("kv Normal BackupReplaced"));
  });

  it("with immediate creates one backup at once, and the next at its scheduled time", async () => {
    const sandbox = await scheduled({ immediate: true });
    await live(sandbox, 7 * HOUR);
    assert.deepEqual(await names(sandbox), ["kv-20260105-000000", "kv-20260105-060000"]);
  });

  it("creates none while it is suspended, and continues with the next scheduled time", async () => {
    const sandbox = await scheduled({ suspend: true });
    await live(sandbox, 13 * HOUR);
    assert.deepEqual(await names(sandbox), []);
    const { status } = await sandbox.schedule("kv");
    assert.match(status?.message ?? "", /suspend/);
    assert.equal(status?.nextScheduleTime, undefined);
    const spec = { suspend: false };
    await sandbox.person.mergePatch(QUORATE_BACKUP_SCHEDULE, at("kv"), { spec });
    await live(sandbox, 6 * HOUR);
    assert.deepEqual(await names(sandbox), ["kv-20260105-180000"]);
  });

  it("does not create a deleted backup again, even if the schedule's status was lost", async () => {
    const sandbox = await scheduled({});
    await live(sandbox, 7 * HOUR);
    await sandbox.person.delete(QUORATE_BACKUP, at("kv-20260105-060000"));
    await live(sandbox, HOUR);
    assert.deepEqual(await names(sandbox), []);
    await live(sandbox, 5 * HOUR);
    sandbox.api.setStatus(QUORATE_BACKUP_SCHEDULE, at("kv"), {});
    await live(sandbox, HOUR);
    assert.deepEqual(await names(sandbox), ["kv-20260105-120000"]);
  });

  it("reports an invalid time zone, and is not reconciled again", async () => {
    const sandbox = await scheduled({ timeZone: "Mars/Base" });
    const { afterMs } = await sandbox.settleSchedule("kv");
    assert.equal(afterMs, null);
    const { status } = await sandbox.schedule("kv");
    assert.ok(isTrue(status?.conditions, "Stalled"));
    assert.match(status?.message ?? "", /Mars\/Base/);
  });

  it("creates each backup once and keeps enough of them, even if the operator is killed at random calls", async () => {
    for (let seed = SEED; seed < SEED + 4; seed++) {
      const prng = new Prng(seed);
      const sandbox = await scheduled({ retention: { keepLast: 3 } });
      sandbox.api.faults.hook = ({ manager }) => {
        if (manager === "quorate-operator" && prng.chance(0.1)) throw new Error("killed");
      };
      const made = new Set<string>();
      const end3Days = sandbox.time.wall() + 73 * HOUR;
      while (sandbox.time.wall() < end3Days) {
        // The queue also retries soon after a failure.
        const isKilled = await reconcileSchedule(sandbox.host, at("kv")).then(
          () => false,
          (error: unknown) => (error as Error).message === "killed" || assert.fail(String(error)),
        );
        for (const name of await names(sandbox)) made.add(name);
        await end(sandbox, () => (prng.chance(0.8) ? "Complete" : "Failed"));
        const [from, until] = isKilled ? [100, 5_000] : [MINUTE, 25 * MINUTE];
        await sandbox.time.run(prng.between(from, until));
      }
      sandbox.api.faults.hook = () => {};
      await sandbox.settleSchedule("kv");
      assert.equal(made.size, 12, `seed ${seed}: ${[...made].join(" ")}`);
      const left = await backups(sandbox);
      const complete = left.filter(({ status }) => status?.phase === "Complete");
      assert.equal(complete.length, 3, `seed ${seed}: ${(await names(sandbox)).join(" ")}`);
      const created = sandbox.mutations.filter((each) => each.startsWith("create"));
      assert.ok(new Set(created).size === 12, `seed ${seed}`);
    }
  });
});
