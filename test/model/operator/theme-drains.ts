/** Drains evict whatever the disruption budget allows, above all around the operator's steps, while members are replaced. */
import type { Action } from "../../../operator/cluster/model/action.ts";
import { isTerminating } from "../../../operator/cluster/model/kube-types.ts";
import { PERSISTENT_VOLUME_CLAIM, POD } from "../../../operator/kube/resources.ts";
import { sleep } from "../../../src/process/time.ts";
import { evictablePods } from "./judge-evictions.ts";
import { CLUSTER } from "./sandbox.ts";
import type { Scene, Theme } from "./themes.ts";
import { ask, tasksLeft } from "./themes-of-care.ts";
import { Topology } from "./topology.ts";
import { NAMESPACE } from "./world.ts";

const RISKY: ReadonlySet<Action["kind"]> = new Set([
  "memberRemove",
  "memberPromote",
  "deletePod",
  "defragment",
]);
/** Drains go on for this long after the last other event. */
const LAST_DRAINS_MS = 60_000;
const AT_REST_MS = 120_000;

const finished = new WeakSet<Scene>();

function startDrains(scene: Scene): void {
  const { sandbox, judges, chaos, random } = scene;
  const evict = (): void => {
    const pods = judges.lookAtBudget();
    const name = pods[random.between(0, Math.max(1, pods.length))];
    if (name === undefined || finished.has(scene)) return;
    chaos.note(`${name} is evicted`);
    judges.onEvict(name);
    sandbox.api.disruptions.evict({ namespace: NAMESPACE, name });
  };
  const { onAction } = sandbox;
  sandbox.onAction = (action) => {
    onAction(action);
    judges.lookAtBudget();
    if (!random.chance(RISKY.has(action.kind) ? 0.7 : 0.02)) return;
    if (random.chance(0.3)) evict();
    else sandbox.time.after(random.between(0, 1_000), evict);
  };
}

function replace({ sandbox, chaos, random }: Scene): void {
  const member = `${CLUSTER}-${random.between(0, 3)}`;
  chaos.note(`replace ${member}`);
  sandbox.task(`replace-${chaos.log.length}`, { replaceMember: { member } });
}

/** Waits until the cluster is at rest, since a pod that is being deleted would take its claim along. */
async function deleteClaims({ sandbox, chaos }: Scene): Promise<void> {
  const { api, world, time } = sandbox;
  const isAtRest = (): boolean =>
    sandbox.journal?.operation === null &&
    sandbox.isSettled(chaos.replicas) &&
    world.isWhole(chaos.replicas) &&
    !api.store.all(POD).some(isTerminating);
  const end = time.now() + AT_REST_MS;
  while (!isAtRest() && time.now() < end) await sleep(time, 1_000);
  if (!isAtRest()) return;
  chaos.note("all claims are deleted");
  for (const { metadata } of api.store.all(PERSISTENT_VOLUME_CLAIM))
    api.store.delete(PERSISTENT_VOLUME_CLAIM, { namespace: NAMESPACE, name: metadata.name });
}

export const drains: Theme = {
  name: "drains",
  prepare: (scene) => {
    const { sandbox, chaos, random } = scene;
    // With unknown nodes, members are replaced without a surge member.
    if (random.chance(0.7)) new Topology(sandbox, ["a1", "b1", "c1", "a2", "b2"]).start();
    chaos.isFragile = () => sandbox.api.store.all(PERSISTENT_VOLUME_CLAIM).some(isTerminating);
    startDrains(scene);
  },
  strokes: [replace, deleteClaims, ask],
  finale: async (scene) => {
    await scene.sandbox.time.run(LAST_DRAINS_MS);
    finished.add(scene);
  },
  missing: ({ sandbox }) => {
    const { world, cluster } = sandbox;
    const isOpen = evictablePods(world).length === cluster.spec.replicas;
    return tasksLeft(sandbox) ?? (isOpen ? null : "the budget still blocks drains");
  },
};
