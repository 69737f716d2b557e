/** Scheduled backups with retention, and restores from them. */
import {
  JOB,
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_BACKUP_STORE,
} from "../../../operator/kube/resources.ts";
import type { QuorateBackup, QuorateBackupSchedule } from "../../../operator/api/gen/types.ts";
import type { Job } from "../../../operator/backup/objects.ts";
import { CLUSTER, type Sandbox } from "./sandbox.ts";
import { purposeOf } from "./jobs.ts";
import { MINUTE } from "./settled.ts";
import type { Scene, Theme } from "./themes.ts";
import { tasksLeft } from "./themes-of-care.ts";
import { NAMESPACE } from "./world.ts";

const SCHEDULE = "often";
const KEPT = 2;
const API_VERSION = "quorate.io/v1alpha1";

export const backups: Theme = {
  name: "backups",
  prepare: (scene) => {
    const { sandbox, random, judges } = scene;
    const { store } = sandbox.api;
    const s3 = { bucket: "b", credentialsSecretRef: { name: "keys" } };
    store.create(QUORATE_BACKUP_STORE, made("QuorateBackupStore", "s3", { s3 }), "person");
    const schedule = {
      schedule: "* * * * *",
      concurrencyPolicy: random.chance(0.5) ? "Forbid" : "Replace",
      retention: { keepLast: KEPT },
      backupTemplate: {
        spec: {
          clusterRef: { name: CLUSTER },
          destination: { storeRef: { name: "s3" } },
          deletionPolicy: "Delete",
          activeDeadlineSeconds: 60,
        },
      },
    };
    store.create(
      QUORATE_BACKUP_SCHEDULE,
      made("QuorateBackupSchedule", SCHEDULE, schedule),
      "person",
    );
    sandbox.backups.failing = random.chance(0.5) ? 0.2 : 0;
    sandbox.backups.killing = random.chance(0.5) ? 0.2 : 0;
    sandbox.backups.onBreach = (what) => judges.breach("backups", what);
    watchOver(scene);
  },
  strokes: [
    (scene) => {
      const { sandbox, chaos, random } = scene;
      const whole = all(sandbox).filter(({ status }) => status?.phase === "Complete");
      const backup = whole[random.between(0, Math.max(1, whole.length))];
      if (backup === undefined) return;
      const { name } = backup.metadata;
      if (random.chance(0.5)) return deleteBackups(scene, name);
      chaos.note(`restore from ${name}`);
      const restore = { from: { backupRef: { name } }, acknowledgeDataLoss: true };
      sandbox.task(`from-backup-${chaos.log.length}`, { restore });
    },
    rollDuringBackup,
  ],
  tidy: ({ sandbox }) => {
    sandbox.backups.failing = 0;
    sandbox.backups.killing = 0;
    const ref = { namespace: NAMESPACE, name: SCHEDULE };
    const spec = { suspend: true };
    sandbox.api.store.mergePatch(QUORATE_BACKUP_SCHEDULE, ref, { spec }, "person");
  },
  missing: ({ sandbox }) => tasksLeft(sandbox) ?? filesLeft(sandbox),
};

/** A person deletes this backup, with or without giving up its data, or a tool prunes all backups. */
export function deleteBackups({ sandbox, chaos, random }: Scene, name: string): void {
  const how = ["deletes", "gives up", "prunes"][random.between(0, 3)];
  const names = how === "prunes" ? all(sandbox).map(({ metadata }) => metadata.name) : [name];
  chaos.note(`a person ${how} ${names.join(", ")}`);
  sandbox.backups.delete(names, how === "gives up");
}

/** Asks for a rollout while the next backup is reading. A backup takes only seconds, so other rollouts rarely meet one. */
function rollDuringBackup({ sandbox, chaos }: Scene): void {
  const isReading = (): boolean => all(sandbox).some(({ status }) => status?.phase === "Running");
  // The schedule starts a backup each minute.
  chaos.when(isReading, MINUTE, () => {
    chaos.note("the pods get an annotation during a backup");
    const annotations = { "example.org/edit": `${chaos.log.length}` };
    sandbox.edit({ podTemplate: { metadata: { annotations } } });
  });
}

export function made(kind: string, name: string, spec: object): never {
  const metadata = { name, namespace: NAMESPACE };
  return { apiVersion: API_VERSION, kind, metadata, spec } as never;
}

function all(sandbox: Sandbox): QuorateBackup[] {
  return sandbox.api.store.all(QUORATE_BACKUP) as unknown as QuorateBackup[];
}

/**
 * At the end the retention has left no file behind. Beyond the retention, only the last backup and the last confirmed one
 * of each history exist, and the schedule's status counts them.
 */
export function filesLeft(sandbox: Sandbox): string | null {
  const found = all(sandbox);
  const open = found.find(({ status }) => !["Complete", "Failed"].includes(status?.phase ?? ""));
  if (open !== undefined) return `${open.metadata.name} is ${open.status?.phase ?? "unseen"}`;
  const whole = found.filter(({ status }) => status?.phase === "Complete");
  const surplus = whole
    .toSorted((a, b) => a.metadata.name.localeCompare(b.metadata.name))
    .slice(0, -KEPT);
  const isReplaced = ({ metadata, status }: QuorateBackup): boolean =>
    whole.some(
      (other) =>
        other.metadata.name > metadata.name &&
        other.status?.clusterID === status?.clusterID &&
        (other.status?.confirmed === true || status?.confirmed !== true),
    );
  if (surplus.some(isReplaced)) return `${whole.length} backups are kept`;
  const [schedule] = sandbox.api.store.all(
    QUORATE_BACKUP_SCHEDULE,
  ) as unknown as QuorateBackupSchedule[];
  const shown = schedule?.status?.beyondRetention?.count ?? 0;
  if (shown < surplus.length)
    return `the status shows ${shown} of ${surplus.length} backups beyond the retention`;
  const { uids } = sandbox.backups;
  const owned = new Set(found.map(({ metadata }) => metadata.uid));
  const stray = uids.filter((uid) => !owned.has(uid) && !sandbox.backups.mayStay.has(uid));
  if (stray.length > 0) return `${stray.length} files belong to nobody`;
  const empty = whole.find(({ metadata }) => !uids.includes(metadata.uid ?? ""));
  return empty === undefined ? null : `${empty.metadata.name} is complete and has no file`;
}

/** Every second: each complete backup has its file, and at most one backup runs. */
function watchOver({ sandbox, judges }: Scene): void {
  const look = (): void => {
    const { uids } = sandbox.backups;
    for (const { metadata, status } of all(sandbox)) {
      const isWhole = status?.phase === "Complete" && metadata.deletionTimestamp === undefined;
      if (isWhole && !uids.includes(metadata.uid ?? ""))
        judges.breach("backups", `${metadata.name} is told complete, and has no file`);
    }
    const jobs = sandbox.api.store.all(JOB) as unknown as Job[];
    const active = jobs.filter(
      (job) =>
        purposeOf(job) === "backup" &&
        job.status === undefined &&
        job.metadata.deletionTimestamp === undefined,
    );
    if (active.length > 1) judges.breach("backups", `${active.length} transfers at one time`);
    sandbox.time.after(1_000, look);
  };
  look();
}
