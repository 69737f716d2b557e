/** Problems with storage and nodes in each environment. Only a user who follows the status helps the operator. */
import { quantityOf } from "../../../operator/api/quantity.ts";
import type { Claim } from "../../../operator/cluster/model/kube-types.ts";
import { capacityOf } from "../../../operator/cluster/model/volumes.ts";
import { PERSISTENT_VOLUME_CLAIM } from "../../../operator/kube/resources.ts";
import { ENVIRONMENTS, type Environment, enter } from "./environments.ts";
import { ObedientUser } from "./obedient-user.ts";
import type { Sandbox } from "./sandbox.ts";
import { MINUTE } from "./settled.ts";
import { spareVoters } from "./soundness.ts";
import { alarmsLeft } from "./theme-space.ts";
import { tasksLeft } from "./themes-of-care.ts";
import type { Scene, Theme } from "./themes.ts";
import type { Topology } from "./topology.ts";

type Problem = (scene: Scene, nodes: Topology) => void;

const PROBLEMS: Readonly<Record<string, Problem>> = {
  "a full quota": ({ sandbox }) => fillQuota(sandbox),
  "full disks": ({ sandbox: { world } }) => {
    for (const pod of world.processes.keys()) world.hindrances.fillDisk(pod);
  },
  "a larger size": ({ sandbox }) => resize(sandbox, 2),
  "a smaller size": ({ sandbox }) => resize(sandbox, 0.5),
  "another class": ({ sandbox }) => {
    // Before the first volume is bound, the operator takes any class at its word.
    if (sandbox.journal?.clusterId == null) return;
    sandbox.edit({ storage: { ...sandbox.cluster.spec.storage, storageClassName: "fast" } });
  },
  "a lost node": loseNode,
  scaling: ({ chaos }) => chaos.scaleTo(chaos.replicas === 3 ? 1 : 3),
  "a rollout": ({ sandbox, chaos }) => {
    const annotations = { "example.org/edit": `${chaos.log.length}` };
    sandbox.edit({ podTemplate: { metadata: { annotations } } });
  },
};

/** Live data fills the largest quota that a member has. */
export function fillQuota({ world }: Sandbox): void {
  const quota = Math.max(0, ...[...world.processes.values()].map((each) => each.quotaBytes));
  for (const { leader, seats } of world.lineages.values()) {
    if (leader === null || quota === 0) continue;
    for (const { id } of seats) world.sizes.set(id, (1.01 * quota) / world.percentBytes);
    world.alarms.add(`NOSPACE ${leader}`);
  }
}

function resize(sandbox: Sandbox, factor: number): void {
  const gibibytes = (factor * quantityOf(sandbox.cluster.spec.storage.size)) / 2 ** 30;
  if (gibibytes >= 2) sandbox.edit({ storage: { size: `${gibibytes}Gi` } });
}

/** A node with one member that the cluster can spare is deleted, and a new node takes its place. */
function loseNode({ sandbox: { world }, random }: Scene, nodes: Topology): void {
  const candidates = spareVoters(world)
    .map(({ pod }) => world.podOf(pod)?.spec?.nodeName ?? "")
    .filter((node) => nodes.taken.filter((each) => each === node).length === 1);
  const node = candidates[random.between(0, Math.max(1, candidates.length))];
  if (node === undefined) return;
  nodes.deleteNode(node);
  nodes.addNode(node.charAt(0));
}

/** What a healthy cluster still lacks, judged by the modeled world and not by the status. */
function missing({ sandbox }: Scene): string | null {
  const { api, cluster, world } = sandbox;
  const { storageClassName = "standard", size } = cluster.spec.storage;
  const wrong = (api.store.all(PERSISTENT_VOLUME_CLAIM) as Claim[]).find(
    (claim) =>
      claim.spec?.storageClassName !== storageClassName || capacityOf(claim) < quantityOf(size),
  );
  if (wrong !== undefined) return `${wrong.metadata.name} does not match the spec`;
  if (cluster.status?.outdatedVolumes !== undefined) return "the status still advises a move";
  for (const process of world.processes.values()) {
    if (world.hindrances.diskOf(process).isFull) return `the disk of ${process.pod} is full`;
    const seat = world.lineageOf(process.pod)?.seats.find(({ name }) => name === process.pod);
    const bytes = (world.sizes.get(seat?.id ?? "") ?? 1) * world.percentBytes;
    if (bytes > process.quotaBytes) return `the data exceeds the quota of ${process.pod}`;
  }
  return tasksLeft(sandbox) ?? alarmsLeft(world.alarms);
}

/** Without `pair`, the problems come at random, among the other faults of a run. */
function themeIn(environment: Environment, pair?: readonly [string, string]): Theme {
  let nodes: Topology;
  const cause = (scene: Scene, problem: string): void => {
    scene.chaos.note(problem);
    PROBLEMS[problem]?.(scene, nodes);
  };
  const common = {
    spec: environment.spec ?? {},
    prepare: ({ sandbox, chaos }: Scene): void => {
      nodes = enter(sandbox, environment);
      new ObedientUser(sandbox, (step) => chaos.note(step)).start();
    },
    missing,
    // Several moves may each wait for a node, or fail only after ten minutes.
    waitingMs: (): number => 30 * MINUTE,
  };
  if (pair === undefined) {
    const strokes = Object.keys(PROBLEMS).map((name) => (scene: Scene) => cause(scene, name));
    return { ...common, name: environment.name, strokes };
  }
  const finale = async (scene: Scene): Promise<void> => {
    const { sandbox, chaos, random } = scene;
    // Operators are still being killed, so this gets as long as the faults of any other run.
    await sandbox.time.until("it is ready", 60 * MINUTE, () => sandbox.isSettled(chaos.replicas));
    cause(scene, pair[0]);
    await sandbox.time.run(random.between(0, MINUTE));
    cause(scene, pair[1]);
  };
  return { ...common, name: `${environment.name}: ${pair.join(", ")}`, strokes: [], finale };
}

export const ENVIRONMENT_THEMES: readonly Theme[] = ENVIRONMENTS.map((each) => themeIn(each));

/** Each ordered pair of problems, in each environment. */
export const PAIR_THEMES: readonly Theme[] = Object.keys(PROBLEMS).flatMap((first) =>
  Object.keys(PROBLEMS)
    .filter((second) => second !== first)
    .flatMap((second) => ENVIRONMENTS.map((each) => themeIn(each, [first, second]))),
);
