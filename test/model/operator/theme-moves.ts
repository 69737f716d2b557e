/** Moves to other classes and to smaller volumes, which a user starts, cancels, and repeats. One class does not exist. */
import type { Claim, StatefulSet } from "../../../operator/cluster/model/kube-types.ts";
import { templateOf } from "../../../operator/cluster/model/volumes.ts";
import {
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_TASK,
  STATEFUL_SET,
  STORAGE_CLASS,
} from "../../../operator/kube/resources.ts";
import type { Sandbox } from "./sandbox.ts";
import type { Scene, Theme } from "./themes.ts";
import { NAMESPACE } from "./world.ts";

const CLASSES = ["standard", "fast", "missing"] as const;
const TASK = { namespace: NAMESPACE, name: "move-volumes" };
const LOOK_MS = 5_000;

export const moves: Theme = {
  name: "moves",
  prepare: (scene) => {
    createClass(scene.sandbox, "fast");
    watchTemplate(scene);
    watchSetAside(scene);
  },
  strokes: [changeClass, changeClass, shrink, startMove, cancelMove],
  surprises: [cancelMove],
  tidy: finishMove,
  missing: ({ sandbox }) => {
    const { storageClassName = "standard", size } = sandbox.cluster.spec.storage;
    const other = claimsOf(sandbox).find(
      ({ spec }) =>
        spec?.storageClassName !== storageClassName || spec.resources?.requests?.storage !== size,
    );
    return other === undefined ? null : `${other.metadata.name} has not moved`;
  },
};

export function createClass({ api }: Sandbox, name: string): void {
  const head = { apiVersion: "storage.k8s.io/v1", kind: "StorageClass", metadata: { name } };
  api.store.create(STORAGE_CLASS, { ...head, allowVolumeExpansion: true }, "person");
}

function claimsOf({ api }: Sandbox): Claim[] {
  const claims = api.store.all(PERSISTENT_VOLUME_CLAIM) as Claim[];
  return claims.filter(({ metadata }) => metadata.name.startsWith("data-"));
}

/** Before the first volume is bound, the operator takes any class at its word. */
function changeClass(scene: Scene): void {
  const { sandbox, chaos, random } = scene;
  if (sandbox.journal?.clusterId == null) return;
  const storageClassName = CLASSES[random.between(0, CLASSES.length)];
  chaos.note(`the class ${storageClassName}`);
  sandbox.edit({ storage: { ...sandbox.cluster.spec.storage, storageClassName } });
  if (random.chance(0.7)) startMove(scene);
}

function shrink(scene: Scene): void {
  if (scene.sandbox.cluster.spec.storage.size !== "8Gi") return;
  scene.chaos.note("volumes of 6Gi");
  scene.sandbox.edit({ storage: { size: "6Gi" } });
  startMove(scene);
}

/** Does nothing while an earlier task has not ended. */
function startMove({ sandbox, chaos }: Scene): void {
  const { store } = sandbox.api;
  if (sandbox.taskStatus(TASK.name)?.completedAt !== undefined) store.delete(QUORATE_TASK, TASK);
  if (store.get(QUORATE_TASK, TASK) !== null) return;
  chaos.note("a move of the volumes");
  sandbox.task(TASK.name, { moveVolumes: {} });
}

function cancelMove({ sandbox, chaos }: Scene): void {
  if (sandbox.api.store.get(QUORATE_TASK, TASK) === null) return;
  chaos.note("the move is canceled");
  sandbox.api.store.delete(QUORATE_TASK, TASK);
}

/** The user corrects the class, deletes keys if the task asks for that, and repeats the task until no volume is outdated. */
function finishMove(scene: Scene): void {
  const { sandbox } = scene;
  const { spec, status } = sandbox.cluster;
  if (spec.storage.storageClassName === "missing")
    sandbox.edit({ storage: { ...spec.storage, storageClassName: "fast" } });
  if (sandbox.taskStatus(TASK.name)?.message?.includes("too little room") === true)
    sandbox.world.sizes.clear();
  if (status?.outdatedVolumes !== undefined) startMove(scene);
  sandbox.time.after(LOOK_MS, () => finishMove(scene));
}

/** A move must not delete a volume that has data from before a restore. */
function watchSetAside({ sandbox, judges }: Scene): void {
  const { onAction } = sandbox;
  sandbox.onAction = (action) => {
    const operation = action.kind === "deleteClaim" ? sandbox.journal?.operation : null;
    const isMove =
      operation?.type === "ReplaceMember" &&
      operation.reason === "Asked" &&
      operation.task === null;
    if (isMove && (sandbox.world.disks.get(action.uid)?.setAside?.size ?? 0) > 0)
      judges.breach("operator-15", `a move deleted the data that was set aside on ${action.name}`);
    onAction(action);
  };
}

/** Repairs and joins use the claim template, so it must never name the class that no member can have. */
function watchTemplate(scene: Scene): void {
  const { sandbox, judges } = scene;
  for (const set of sandbox.api.store.all(STATEFUL_SET) as StatefulSet[])
    if (templateOf(set)?.storageClassName === "missing")
      judges.breachOnce("volumes", "the claim template has a class that was not proven");
  sandbox.time.after(LOOK_MS, () => watchTemplate(scene));
}
