/**
 * A user who runs the commands that the status prints about kept claims and members that differ. If the status cannot say which
 * members are wrong, this user examines their data. A question that nothing in the history justifies is a violation.
 */
import { findCondition } from "../../../operator/api/conditions.ts";
import type { QuorateCluster, QuorateTask } from "../../../operator/api/gen/types.ts";
import {
  PERSISTENT_VOLUME_CLAIM,
  QUORATE_CLUSTER,
  QUORATE_TASK,
} from "../../../operator/kube/resources.ts";
import { CLUSTER, type Sandbox } from "./sandbox.ts";
import { runPrinted } from "./set-aside.ts";
import type { Scene } from "./themes.ts";
import { NAMESPACE } from "./world.ts";

const LOOK_MS = 20_000;
const TASK_PREFIX = "give-up-";

export function startDeciding(scene: Scene): void {
  decide(scene);
  deleteSetAsideIfAsked(scene);
  scene.sandbox.time.after(LOOK_MS, () => startDeciding(scene));
}

/** A task that would delete data that is set aside fails, and the user deletes that data first. */
function deleteSetAsideIfAsked({ sandbox, chaos }: Scene): void {
  const tasks = sandbox.api.store.all(QUORATE_TASK) as unknown as QuorateTask[];
  if (!tasks.some(({ status }) => status?.message?.includes("earlier data that is set aside")))
    return;
  const entries = (sandbox.cluster as QuorateCluster | null)?.status?.setAside ?? [];
  for (const { id, deleteCommand } of sandbox.world.processes.has("kv-0") ? entries : []) {
    chaos.note(`the user deletes the data that ${id} has set aside`);
    runPrinted(sandbox, deleteCommand);
  }
}

function stalledMessageOf(sandbox: Sandbox): string {
  const { conditions } = (sandbox.cluster as QuorateCluster | null)?.status ?? {};
  return findCondition(conditions, "Stalled")?.message ?? "";
}

/** Runs the command that releases the hold. Returns false if the status has none. */
export function releaseAsTold(sandbox: Sandbox): boolean {
  const [, key, value] =
    /release this hold, run kubectl annotate .*? --overwrite (\S+)=(\w+)/.exec(
      stalledMessageOf(sandbox),
    ) ?? [];
  if (key === undefined) return false;
  const patch = { metadata: { annotations: { [key]: value } } };
  const ref = { namespace: NAMESPACE, name: CLUSTER };
  sandbox.api.store.mergePatch(QUORATE_CLUSTER, ref, patch, "person");
  return true;
}

function decide(scene: Scene): void {
  const { sandbox, chaos, random } = scene;
  const message = stalledMessageOf(sandbox);
  const [, kept] = /give up its data, run kubectl quorate replace \S+ ([\w-]+)/.exec(message) ?? [];
  const isSplit = message.includes("No side has a majority");
  if ((kept === undefined && !isSplit) || isAwaitingTask(sandbox)) return;
  if (kept !== undefined) return giveUpKept(scene, kept);
  if (random.chance(0.3) && releaseAsTold(sandbox)) return chaos.note("the user releases the hold");
  const { lineages, odd } = sandbox.world;
  const seats = [...lineages.values()].flatMap((each) => (each.leader === null ? [] : each.seats));
  const wrong = seats.find(({ id }) => odd.has(id));
  if (wrong !== undefined) replace(scene, wrong.name);
}

function isAwaitingTask({ api }: Sandbox): boolean {
  return (api.store.all(QUORATE_TASK) as unknown as QuorateTask[]).some(
    ({ metadata, status }) =>
      metadata.name.startsWith(TASK_PREFIX) && status?.completedAt === undefined,
  );
}

function giveUpKept(scene: Scene, pod: string): void {
  const { sandbox, judges } = scene;
  const { api, world, journal } = sandbox;
  const ref = { namespace: NAMESPACE, name: `data-${pod}` };
  const uid = api.store.get(PERSISTENT_VOLUME_CLAIM, ref)?.metadata.uid ?? "";
  const doubt = journal?.doubts?.[uid];
  // The status may be older than the claim.
  if (doubt === undefined || doubt.isGivenUp === true) return;
  const clusterId = world.disks.get(uid)?.identity?.clusterId.toString(16);
  if (world.odd.size === 0 && clusterId === journal?.clusterId)
    judges.breach("operator-15", `the claim of ${pod} is kept without a conflict`);
  // The user has chosen between two clusters, for example after a restore that lost its journal halfway.
  const other = world.lineages.get(clusterId ?? "");
  const chosen = world.lineages.get(journal?.clusterId ?? "");
  if (other !== undefined && chosen !== undefined && other !== chosen && !other.isGivenUp) {
    other.isGivenUp = true;
    judges.goBack(chosen.writes);
  }
  replace(scene, pod);
}

function replace({ sandbox, chaos }: Scene, member: string): void {
  chaos.note(`the user gives up the data of ${member}`);
  sandbox.task(`${TASK_PREFIX}${chaos.log.length}`, { replaceMember: { member } });
}
