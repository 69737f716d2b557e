/** People and their tools meddle with the objects of a cluster that has tasks and backups, at any step of the operator. */
import {
  NETWORK_POLICY,
  QUORATE_BACKUP,
  QUORATE_BACKUP_STORE,
} from "../../../operator/kube/resources.ts";
import { MeddlingJudge } from "./judge-meddling.ts";
import { Meddler } from "./meddler.ts";
import { CLUSTER } from "./sandbox.ts";
import { made } from "./theme-backups.ts";
import type { Scene, Theme } from "./themes.ts";
import { tasksLeft } from "./themes-of-care.ts";
import { quorum, restore } from "./themes-of-loss.ts";

/** Probability that somebody meddles right before a step of the operator. */
const AT_STEP = 0.03;
const ADVICE_MS = 60_000;
const REPAIRED_MS = 30 * 60_000;

const meddlers = new WeakMap<Scene, Meddler>();

function meddlerOf(scene: Scene): Meddler {
  const meddler = meddlers.get(scene) ?? new Meddler(scene);
  meddlers.set(scene, meddler);
  return meddler;
}

const AT_ONCE = ["delete", "deleteClaims", "prune", "strip", "recreate", "refuse"] as const;
const SLOW = ["reapply", "restoreNamespace"] as const;

export const people: Theme = {
  name: "people",
  // Most events of a run are this theme's, since it has many kinds of them.
  share: 0.85,
  prepare: (scene) => {
    const { sandbox, random, judges, chaos } = scene;
    if (random.chance(0.3)) sandbox.edit({ unsafe: { plaintext: false } });
    restore.prepare?.(scene);
    quorum.prepare?.(scene);
    const meddler = meddlerOf(scene);
    const judge = new MeddlingJudge(sandbox);
    meddler.onDelete = (object) => {
      judge.forget(object);
      if (object.metadata.name === `${CLUSTER}-journal`) judges.startAnew();
    };
    const look = (): void => {
      meddler.followAdvice();
      sandbox.time.after(ADVICE_MS, look);
    };
    look();
    const { onAction } = sandbox;
    sandbox.onAction = (action) => {
      onAction(action);
      for (const [rule, what] of judge.judge(action))
        if (what !== null) judges.breachOnce(rule, what);
      const isStep = action.kind !== "wait" && action.kind !== "settled";
      if (isStep && chaos.mayInterfere && random.chance(AT_STEP))
        meddler[AT_ONCE[random.between(0, AT_ONCE.length)] ?? "delete"]();
    };
  },
  strokes: [
    ...[...AT_ONCE, ...SLOW, "deleteClaims" as const].map(
      (how) => (scene: Scene) => meddlerOf(scene)[how](),
    ),
    request,
    request,
  ],
  finale: async (scene) => {
    const { sandbox, chaos } = scene;
    const { refused } = meddlerOf(scene);
    if (![...refused.values()].includes(Infinity)) return;
    // A new cluster starts no pod without its NetworkPolicy, on purpose.
    const isHeldBack = (): boolean =>
      refused.has(NETWORK_POLICY.plural) && sandbox.journal?.operation?.type === "Bootstrap";
    chaos.heal();
    await sandbox.time.until(
      "all members run although an object is refused",
      REPAIRED_MS,
      () => sandbox.world.isWhole(chaos.replicas) || isHeldBack(),
    );
  },
  tidy: (scene) => meddlerOf(scene).refused.clear(),
  missing: ({ sandbox }) => tasksLeft(sandbox),
};

/** Asks for a restore, a replacement or a backup. */
function request({ sandbox, judges, chaos, random }: Scene): void {
  const name = `request-${chaos.log.length}`;
  const draw = random.next();
  if (draw < 0.5) {
    chaos.note(`${name}: restore`);
    sandbox.restores.snapshot = [...judges.acknowledged];
    const from = { pvc: { claimName: "shelf", path: `${name}.db` } };
    sandbox.task(name, { restore: { from, acknowledgeDataLoss: true } });
  } else if (draw < 0.75) {
    const member = `${CLUSTER}-${random.between(0, 3)}`;
    chaos.note(`${name}: replace ${member}`);
    sandbox.task(name, { replaceMember: { member } });
  } else {
    chaos.note(`${name}: backup`);
    const { store } = sandbox.api;
    const s3 = { bucket: "b", credentialsSecretRef: { name: "keys" } };
    store.apply(QUORATE_BACKUP_STORE, made("QuorateBackupStore", "s3", { s3 }), "person");
    const spec = { clusterRef: { name: CLUSTER }, destination: { storeRef: { name: "s3" } } };
    store.create(QUORATE_BACKUP, made("QuorateBackup", name, spec), "person");
  }
}
