/** What is kept and what is recommended after a cluster has lost its data. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type {
  QuorateBackupSchedule,
  QuorateClusterSpec,
} from "../../../../operator/api/gen/types.ts";
import { minRevisionOf } from "../../../../operator/cluster/plan/restore/reached-revision.ts";
import { QUORATE_BACKUP_SCHEDULE } from "../../../../operator/kube/resources.ts";
import { Judges } from "../judges.ts";
import { restoreNamespace } from "../namespace-backup.ts";
import { CALM, OperatorProcess } from "../operators.ts";
import { lostOnlyDisk } from "../problems.ts";
import { Sandbox } from "../sandbox.ts";
import { MINUTE, lineageOf } from "../settled.ts";
import { NAMESPACE } from "../world.ts";
import { Bucket } from "./bucket.ts";
import {
  ARCHIVE,
  BACKUPS,
  applySchedule,
  applyStore,
  cleanUpCarelessly,
  conditionOf,
  dismissAsTold,
  restoreAsTold,
} from "./manifests.ts";

/** Runs `act` on a cluster of one member, whose schedule deletes its files and has backed up the writes 1 and 2. */
async function backedUp(
  spec: Partial<QuorateClusterSpec>,
  act: (sandbox: Sandbox, bucket: Bucket) => Promise<void>,
): Promise<void> {
  const sandbox = new Sandbox(3);
  const bucket = new Bucket(sandbox);
  sandbox.create({ replicas: 1, ...spec });
  applyStore(sandbox);
  applySchedule(sandbox, "Delete");
  const operator = new OperatorProcess(
    sandbox,
    new Judges(sandbox.world),
    sandbox.random.fork("operator"),
    CALM,
  );
  void operator.run();
  try {
    await sandbox.time.until("it serves", 5 * MINUTE, () => sandbox.isSettled(1));
    write(sandbox, 1, 2);
    await sandbox.time.run(3 * MINUTE);
    await act(sandbox, bucket);
  } finally {
    operator.kill();
  }
}

function write(sandbox: Sandbox, ...ids: readonly number[]): void {
  const lineage = lineageOf(sandbox);
  for (const id of ids) lineage.propose({ kind: "write", id }, sandbox.world.running(lineage));
}

async function says(
  sandbox: Sandbox,
  type: "HistoryLeftBehind" | "Stalled",
  text: RegExp,
): Promise<void> {
  const isSaid = (): boolean => text.test(conditionOf(sandbox, type)?.message ?? "");
  await sandbox.time.until(`${type} says ${text.source}`, 10 * MINUTE, isSaid);
}

async function getsBack(
  sandbox: Sandbox,
  type: "HistoryLeftBehind" | "Stalled",
  writes: readonly number[],
): Promise<void> {
  restoreAsTold(sandbox, type);
  await sandbox.time.run(5 * MINUTE);
  assert.deepEqual(lineageOf(sandbox).writes, writes);
}

function heldCount({ api }: Sandbox): number {
  const [schedule] = api.store.all(QUORATE_BACKUP_SCHEDULE) as unknown as QuorateBackupSchedule[];
  return schedule?.status?.beyondRetention?.count ?? 0;
}

describe("after a careless cleanup has made the cluster start empty", () => {
  it("the schedule keeps the backup that HistoryLeftBehind names, and the empty cluster is never offered", () =>
    backedUp({}, async (sandbox) => {
      cleanUpCarelessly(sandbox);
      await sandbox.time.run(10 * MINUTE);
      assert.deepEqual(lineageOf(sandbox).writes, []);
      assert.equal(heldCount(sandbox), 1);
      cleanUpCarelessly(sandbox);
      await sandbox.time.run(5 * MINUTE);
      await getsBack(sandbox, "HistoryLeftBehind", [1, 2]);
      assert.equal(conditionOf(sandbox, "HistoryLeftBehind"), null);
    }));

  it("the printed dismissal lets that backup expire", () =>
    backedUp({}, async (sandbox, bucket) => {
      cleanUpCarelessly(sandbox);
      await sandbox.time.run(5 * MINUTE);
      assert.equal(dismissAsTold(sandbox).length, 1);
      await sandbox.time.run(MINUTE);
      assert.equal(heldCount(sandbox), 0);
      assert.ok(bucket.states.every(({ writes }) => writes.length === 0));
    }));

  it("the warning says that the archive has not been read, and then recommends its newer state", () =>
    backedUp({ archive: ARCHIVE }, async (sandbox, bucket) => {
      write(sandbox, 3);
      await sandbox.time.run(6_000);
      bucket.isArchiverSlow = true;
      cleanUpCarelessly(sandbox);
      await says(sandbox, "HistoryLeftBehind", /./);
      await sandbox.time.run(5_000);
      const first = sandbox.events.find(({ reason }) => reason === "HistoryLeftBehind");
      assert.match(first?.note ?? "", /^the archive has not been read yet/);
      bucket.isArchiverSlow = false;
      await says(sandbox, "HistoryLeftBehind", /^this cluster did not get .* in its archive/);
      await getsBack(sandbox, "HistoryLeftBehind", [1, 2, 3]);
    }));

  it("a restore ends above every revision that the status has named", () =>
    backedUp({ archive: ARCHIVE }, async (sandbox, bucket) => {
      const revision = 50_000_000_000_000;
      const [state] = bucket.archive.periods;
      assert.ok(state !== undefined);
      bucket.archive.periods = [{ ...state, revision }];
      cleanUpCarelessly(sandbox);
      await says(sandbox, "HistoryLeftBehind", new RegExp(`revision ${revision}`));
      await sandbox.time.run(5_000);
      assert.ok(
        sandbox.journal !== null && minRevisionOf(sandbox.journal, sandbox.time.wall()) > revision,
      );
    }));
});

describe("after the advised restore, and another loss before the next backup", () => {
  it("restoreNewest takes the archive's state, although the backups end with unrelated clusters", () =>
    backedUp({ archive: ARCHIVE }, async (sandbox) => {
      cleanUpCarelessly(sandbox);
      await says(sandbox, "HistoryLeftBehind", /in its archive/);
      // With a write of its own, the second cluster is a rival of the first.
      await sandbox.time.until("it serves", 5 * MINUTE, () => sandbox.isSettled(1));
      write(sandbox, 9);
      await sandbox.time.run(2 * MINUTE);
      const schedule = { namespace: NAMESPACE, name: "often" };
      sandbox.api.store.delete(QUORATE_BACKUP_SCHEDULE, schedule);
      await getsBack(sandbox, "HistoryLeftBehind", [1, 2]);
      write(sandbox, 3);
      await sandbox.time.run(MINUTE);
      await restoreNamespace(sandbox, []);
      applyStore(sandbox);
      const bootstrap = { restoreNewest: { backups: BACKUPS } };
      sandbox.create({ replicas: 1, archive: ARCHIVE, bootstrap });
      await sandbox.time.until("it serves again", 5 * MINUTE, () => sandbox.isSettled(1));
      assert.deepEqual(lineageOf(sandbox).writes, [1, 2, 3]);
    }));
});

describe("a cluster that has lost all of its disks", () => {
  it("is told to restore its archive", () =>
    backedUp({ archive: ARCHIVE }, async (sandbox) => {
      write(sandbox, 3);
      await sandbox.time.run(6_000);
      await lostOnlyDisk.later?.(sandbox);
      await says(sandbox, "Stalled", /newest state, which is in the archive/);
      await getsBack(sandbox, "Stalled", [1, 2, 3]);
    }));

  it("is told to restore its newest backup if it has no archive", () =>
    backedUp({}, async (sandbox) => {
      await lostOnlyDisk.later?.(sandbox);
      await says(sandbox, "Stalled", /newest state, which is in the backup often-/);
      await getsBack(sandbox, "Stalled", [1, 2]);
    }));
});
