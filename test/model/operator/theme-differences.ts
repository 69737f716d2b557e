/** A member gets wrong data without an alarm, as with default flags. A backup or the loss of a healthy member follows. */
import { QUORATE_BACKUP, QUORATE_BACKUP_STORE } from "../../../operator/kube/resources.ts";
import { sleep } from "../../../src/process/time.ts";
import { idOf } from "./consensus.ts";
import { CLUSTER, type Sandbox } from "./sandbox.ts";
import { MINUTE } from "./settled.ts";
import { spareVoters } from "./soundness.ts";
import { made } from "./theme-backups.ts";
import { corruption } from "./theme-corruption.ts";
import { moves } from "./theme-moves.ts";
import type { Scene, Theme } from "./themes.ts";

export const differences: Theme = {
  name: "differences",
  share: 0.6,
  prepare: (scene) => {
    moves.prepare?.(scene);
    createStore(scene.sandbox);
    scene.judges.doMembersCompare = false;
    scene.sandbox.backups.onBreach = (what) => scene.judges.breach("backups", what);
  },
  strokes: [backUp, move, scaleIn, replaceOthers].map((next) => async (scene) => {
    const wrong = await spoil(scene);
    if (wrong === null) return;
    next(scene, wrong);
    // Otherwise the next event would often cancel this one.
    const { sandbox, random } = scene;
    for (let left = random.chance(0.7) ? 180 : 0; left > 0; left--)
      if (sandbox.condition("Stalled") !== "True") await sleep(sandbox.time, 1_000);
  }),
  tidy: (scene) => {
    moves.tidy?.(scene);
    backUpWhileWrong(scene);
  },
  missing: (scene) => corruption.missing?.(scene) ?? moves.missing?.(scene) ?? null,
};

export function createStore({ api }: Sandbox): void {
  const s3 = { bucket: "b", credentialsSecretRef: { name: "keys" } };
  api.store.create(QUORATE_BACKUP_STORE, made("QuorateBackupStore", "s3", { s3 }), "person");
}

export function createBackup({ api }: Sandbox, name: string): void {
  const spec = { clusterRef: { name: CLUSTER }, destination: { storeRef: { name: "s3" } } };
  api.store.create(QUORATE_BACKUP, made("QuorateBackup", name, spec), "person");
}

/**
 * Gives one voter wrong data, usually the leader, and resolves with its name. No comparison can cover a fault that comes after
 * it, so this waits until none is under way or has just allowed a removal.
 */
async function spoil({ sandbox, chaos, random }: Scene): Promise<string | null> {
  const { world, time } = sandbox;
  const isDue = (): boolean =>
    sandbox.isSettled(chaos.replicas) &&
    sandbox.journal?.comparison?.wasRequested !== true &&
    sandbox.journal?.comparisonRequestedAt === undefined &&
    spareVoters(world).length === chaos.replicas;
  if (chaos.replicas === 1) chaos.scaleTo(3);
  for (let left = 180; left > 0 && !isDue(); left--) await sleep(time, 1_000);
  const spare = isDue() ? spareVoters(world) : [];
  const leader = world.lineageOf(spare[0]?.pod ?? "")?.leader;
  const victim = random.chance(0.7)
    ? spare.find(({ disk }) => idOf(disk) === leader)
    : spare[random.between(0, Math.max(1, spare.length))];
  if (victim === undefined) return null;
  chaos.note(`${victim.pod} gets wrong data`);
  world.odd.add(idOf(victim.disk));
  return victim.pod;
}

function backUp({ sandbox, chaos }: Scene): void {
  chaos.note("a backup");
  createBackup(sandbox, `backup-${chaos.log.length}`);
}

function move({ sandbox, chaos }: Scene): void {
  const { storage } = sandbox.cluster.spec;
  const storageClassName = storage.storageClassName === "fast" ? "standard" : "fast";
  chaos.note(`a move to the class ${storageClassName}`);
  sandbox.edit({ storage: { ...storage, storageClassName } });
  sandbox.task(`move-${chaos.log.length}`, { moveVolumes: {} });
}

function scaleIn({ chaos }: Scene): void {
  chaos.scaleTo(1);
}

function replaceOthers({ sandbox, chaos }: Scene, wrong: string): void {
  for (const { pod: member } of othersThan(sandbox, wrong)) {
    chaos.note(`${member} is replaced`);
    sandbox.task(`replace-${chaos.log.length}`, { replaceMember: { member } });
  }
}

function othersThan({ world }: Sandbox, wrong: string): readonly { readonly pod: string }[] {
  const lineage = world.lineageOf(wrong);
  return lineage === null ? [] : world.running(lineage).filter(({ pod }) => pod !== wrong);
}

/** A later event may have canceled what would have found the wrong data. */
function backUpWhileWrong(scene: Scene): void {
  if (corruption.missing?.(scene) != null) backUp(scene);
  scene.sandbox.time.after(5 * MINUTE, () => backUpWhileWrong(scene));
}
