/**
 * A schedule that deletes its files outlasts many histories of its cluster, which begin with careless cleanups and with restores.
 * `StoredBackups.onExpire` judges each deletion.
 */
import type { QuorateBackup } from "../../../../operator/api/gen/types.ts";
import { QUORATE_BACKUP } from "../../../../operator/kube/resources.ts";
import { sleep } from "../../../../src/process/time.ts";
import { MINUTE } from "../settled.ts";
import { backups, deleteBackups, filesLeft } from "../theme-backups.ts";
import { tasksLeft } from "../themes-of-care.ts";
import type { Scene, Theme } from "../themes.ts";
import { Bucket } from "./bucket.ts";
import { applySchedule, applyStore, cleanUpCarelessly, dismissAsTold } from "./manifests.ts";

/** Long enough for retention to go through all of its backups. */
function letSchedulePass({ sandbox, random }: Scene): Promise<unknown> {
  return sleep(sandbox.time, random.between(0, 4 * MINUTE));
}

async function cleanUp(scene: Scene): Promise<void> {
  const { sandbox, judges, chaos } = scene;
  await letSchedulePass(scene);
  chaos.note("a cleanup deletes the claims, the pods, and the ConfigMaps");
  judges.isGivenUp = true;
  // The operator may be about to recreate an object from what it has read before.
  for (let passes = 0; passes < 60; passes++) {
    cleanUpCarelessly(sandbox);
    judges.goBack([]);
    judges.startAnew();
    await sleep(sandbox.time, 1_000);
  }
  cleanUpCarelessly(sandbox);
  judges.goBack([]);
  judges.startAnew();
  judges.isGivenUp = false;
  await letSchedulePass(scene);
}

function someBackup({ sandbox, random }: Scene): string | undefined {
  const all = sandbox.api.store.all(QUORATE_BACKUP) as unknown as QuorateBackup[];
  const complete = all.filter(({ status }) => status?.phase === "Complete");
  return complete[random.between(0, Math.max(1, complete.length))]?.metadata.name;
}

async function restore(scene: Scene): Promise<void> {
  const { sandbox, chaos } = scene;
  const name = someBackup(scene);
  if (name === undefined) return;
  chaos.note(`restore from ${name}`);
  const from = { backupRef: { name } };
  sandbox.task(`from-backup-${chaos.log.length}`, { restore: { from, acknowledgeDataLoss: true } });
  await letSchedulePass(scene);
}

/** The backups of a single member are not confirmed. */
async function scale(scene: Scene): Promise<void> {
  scene.chaos.scaleTo(scene.chaos.replicas === 1 ? 3 : 1);
  await letSchedulePass(scene);
}

function deleteBackup(scene: Scene): void {
  const name = someBackup(scene);
  if (name !== undefined) deleteBackups(scene, name);
}

function dismiss({ sandbox, chaos }: Scene): void {
  const ids = dismissAsTold(sandbox);
  chaos.note(`a person dismisses [${ids.join(", ")}]`);
  for (const id of ids) sandbox.backups.giveUp(id);
}

export const cleanups: Theme = {
  name: "cleanups",
  prepare: ({ sandbox, random, judges }) => {
    new Bucket(sandbox);
    sandbox.backups.onBreach = (what) => judges.breach("backups", what);
    applyStore(sandbox);
    applySchedule(sandbox, "Delete");
    sandbox.backups.killing = random.chance(0.5) ? 0.2 : 0;
  },
  strokes: [cleanUp, cleanUp, restore, scale, deleteBackup, dismiss],
  share: 0.6,
  tidy: (scene) => backups.tidy?.(scene),
  missing: ({ sandbox }) => tasksLeft(sandbox) ?? filesLeft(sandbox),
};
