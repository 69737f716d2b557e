/** Like `operator-scenes.ts`, for the fields that say where a cluster's data came from, and what has become of its backups. */
import type { QuorateClusterSpec } from "../../operator/api/gen/types.ts";
import { GIVE_UP_ANNOTATION } from "../../operator/backup/names.ts";
import { QUORATE_BACKUP, QUORATE_BACKUP_SCHEDULE } from "../../operator/kube/resources.ts";
import { Bucket } from "../model/operator/disaster/bucket.ts";
import {
  ARCHIVE,
  applyStore,
  BACKUPS,
  conditionOf,
  dismissAsTold,
} from "../model/operator/disaster/manifests.ts";
import type { Sandbox } from "../model/operator/sandbox.ts";
import { lineageOf, MINUTE, started } from "../model/operator/settled.ts";
import { backUp } from "../model/operator/users.ts";
import { at, BackupSandbox, backupSpec, RESULT } from "../model/operator/backup-sandbox.ts";

/** The ID of a cluster that has used the bucket before. */
const EARLIER = "abc";
const DIFFERENCE = { time: "2026-01-05T12:00:00Z", members: ["kv-2"] };

function withBucket(
  spec: Partial<QuorateClusterSpec>,
  act: (sandbox: Sandbox, bucket: Bucket) => Promise<void>,
): Promise<void> {
  const furnishAndAct = (sandbox: Sandbox): Promise<void> => {
    applyStore(sandbox);
    return act(sandbox, new Bucket(sandbox));
  };
  return started(3, furnishAndAct, { replicas: 1, archive: ARCHIVE, ...spec });
}

async function untilSettled(sandbox: Sandbox): Promise<void> {
  await sandbox.time.until("it is settled", 10 * MINUTE, () => sandbox.isSettled(1));
}

/** The search finds nothing in the archive or on a claim, so the cluster starts empty. */
export function findNothing(): Promise<void> {
  const backups = { pvc: { claimName: "shelf" } };
  return withBucket({ bootstrap: { restoreNewest: { backups } } }, async (sandbox) => {
    backUp(sandbox);
    await untilSettled(sandbox);
  });
}

/** The search fails once, and then finds an archive but skips a backup. Later, an archive at the bucket's root is restored. */
export function restoreNewest(): Promise<void> {
  const bootstrap = { restoreNewest: { backups: BACKUPS } };
  return withBucket({ bootstrap }, async (sandbox, bucket) => {
    const { time } = sandbox;
    bucket.addHistory(EARLIER, [7]);
    bucket.skipped = ["kv/last has no manifest"];
    bucket.setReachable(false);
    await time.until("it is stalled", 5 * MINUTE, () => sandbox.condition("Stalled") === "True");
    bucket.setReachable(true);
    await untilSettled(sandbox);
    const from = { archive: { ...ARCHIVE, path: "/", clusterID: EARLIER } };
    sandbox.task("back", { restore: { from, acknowledgeDataLoss: true } });
    const isDone = (): boolean => sandbox.taskStatus("back")?.phase === "Complete";
    await time.until("it is restored", 20 * MINUTE, isDone);
  });
}

/** The user dismisses two histories, of another cluster and with this cluster's ID. The other cluster then stores more. */
export function dismissHistories(): Promise<void> {
  return withBucket({}, async (sandbox, { archive }) => {
    const { time } = sandbox;
    await untilSettled(sandbox);
    const toMs = time.wall() - 60 * MINUTE;
    const historyOf = (clusterId: string, revision: number) => {
      const range = { fromMs: toMs, toMs, firstRevision: revision, revision };
      return { name: `${clusterId}-1`, clusterId, ...range, writes: [] };
    };
    archive.periods.unshift(historyOf(EARLIER, 9), historyOf(lineageOf(sandbox).clusterId, 8));
    const isReported = (): boolean => conditionOf(sandbox, "HistoryLeftBehind") !== null;
    await time.until("they are reported", 10 * MINUTE, isReported);
    dismissAsTold(sandbox);
    await time.until("they are dismissed", 10 * MINUTE, () => !isReported());
    const state = { clusterID: EARLIER, time: new Date(time.wall()).toISOString(), revision: 10 };
    const leftBehind = [{ ...state, storedBytes: 400, afterDismissal: true }];
    sandbox.archives.report = () => ({ leftBehind });
    await time.until("a later state is reported", 10 * MINUTE, isReported);
  });
}

/** A backup reports one of an earlier cluster. Its schedule then finds it missing, then cold, and then cannot reach the store. */
export async function checkBackup(): Promise<void> {
  const sandbox = new BackupSandbox();
  await sandbox.furnish();
  const metadata = { ...at("checked"), labels: { "quorate.io/schedule": "kv" } };
  await sandbox.make(QUORATE_BACKUP, "checked", { metadata, spec: backupSpec() });
  await sandbox.settle(at("checked"));
  const time = new Date(sandbox.time.wall() - MINUTE).toISOString();
  const leftBehind = [{ clusterID: EARLIER, time, revision: 90, key: "kv/old/snapshot.db.gz" }];
  await sandbox.succeed("checked-backup", { ...RESULT, storedBytes: 13_107_200, leftBehind });
  await sandbox.settle(at("checked"));
  const spec = { schedule: "@daily", suspend: true, backupTemplate: { spec: backupSpec() } };
  await sandbox.make(QUORATE_BACKUP_SCHEDULE, "kv", { spec });
  for (const finding of [{ missing: [0] }, { missing: [], cold: [0] }, null]) {
    await sandbox.time.run(7 * 60 * MINUTE);
    await sandbox.settleSchedule("kv");
    if (finding === null) await sandbox.fail("kv-exists", "StoreUnreachable");
    else await sandbox.succeed("kv-exists", { kind: "exists", ...finding });
    await sandbox.settleSchedule("kv");
  }
}

/** A schedule keeps a confirmed backup beyond its retention. A later one reports more data of a cluster that was dismissed. */
export async function holdBackup(): Promise<void> {
  const sandbox = new BackupSandbox();
  await sandbox.furnish();
  const time = new Date(sandbox.time.wall()).toISOString();
  const state = { clusterID: EARLIER, time, revision: 90, key: "kv/old/snapshot.db.gz" };
  const leftBehind = [{ ...state, storedBytes: 400, afterDismissal: true }];
  const results = { first: { confirmed: true }, second: { confirmed: false, leftBehind } };
  for (const [name, result] of Object.entries(results)) {
    const metadata = { ...at(name), labels: { "quorate.io/schedule": "kv" } };
    await sandbox.make(QUORATE_BACKUP, name, { metadata, spec: backupSpec() });
    await sandbox.settle(at(name));
    await sandbox.succeed(`${name}-backup`, { ...RESULT, ...result });
    await sandbox.settle(at(name));
  }
  const backupTemplate = { spec: backupSpec() };
  const spec = { schedule: "@daily", retention: { keepLast: 1 }, backupTemplate };
  await sandbox.make(QUORATE_BACKUP_SCHEDULE, "kv", { spec });
  await sandbox.settleSchedule("kv");
}

/** The archiver has seen members differ, and the operator compares them. */
export function compareForArchive(): Promise<void> {
  return withBucket({ replicas: 3 }, async (sandbox) => {
    const { time } = sandbox;
    await time.until("it is settled", 10 * MINUTE, () => sandbox.isSettled(3));
    sandbox.archives.report = () => ({ difference: DIFFERENCE });
    const isCompared = (): boolean =>
      sandbox.journal?.handledDifferences !== undefined &&
      sandbox.journal.comparisonRequestedAt === undefined;
    await time.until("they are compared", 10 * MINUTE, isCompared);
  });
}

/** A backup has seen members differ, and the user has given up its data. */
export async function giveUpBackup(): Promise<void> {
  const sandbox = new BackupSandbox();
  await sandbox.furnish();
  const metadata = { ...at("odd"), annotations: { [GIVE_UP_ANNOTATION]: "true" } };
  await sandbox.make(QUORATE_BACKUP, "odd", { metadata, spec: backupSpec() });
  await sandbox.settle(at("odd"));
  await sandbox.succeed("odd-backup", { ...RESULT, difference: DIFFERENCE });
  await sandbox.settle(at("odd"));
}
