/** Reports on unfinished QuorateTasks that their cluster does not exist. Otherwise they would wait without a sign. */
import { timeText } from "../../../src/base/time-text.ts";
import { conditionsFor, setConditions } from "../../api/conditions.ts";
import type { QuorateTask } from "../../api/gen/types.ts";
import type { KubeApi, ObjectRef } from "../../kube/api.ts";
import { QUORATE_TASK } from "../../kube/resources.ts";
import { writeStatus } from "../../kube/write-status.ts";
import { isOver } from "../model/task-status.ts";

/** Leaves the phase as it is, because the protection against replays relies on it (../plan/tasks/task-records.ts). */
export async function reportMissingCluster(
  kube: KubeApi,
  { namespace, name }: ObjectRef,
  now: number,
): Promise<void> {
  const message = `there is no QuorateCluster ${name}`;
  const observations = conditionsFor("ClusterNotFound", message, {
    Reconciling: false,
    Stalled: true,
  });
  const { items } = await kube.list<QuorateTask>(QUORATE_TASK, { namespace });
  for (const task of items) {
    if (task.spec.clusterRef.name !== name || isOver(task)) continue;
    const { generation = 1 } = task.metadata;
    await writeStatus(kube, QUORATE_TASK, task, {
      ...task.status,
      observedGeneration: generation,
      message,
      conditions: setConditions(task.status?.conditions, observations, generation, timeText(now)),
    });
  }
}
