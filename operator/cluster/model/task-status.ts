/** Builds and reads the status of a QuorateTask. */
import type { Condition, QuorateTask, QuorateTaskStatus } from "../../api/gen/types.ts";
import type { ConditionType } from "../../api/conditions.ts";
import type { TaskProgress } from "./action.ts";

export function isOver({ status }: QuorateTask): boolean {
  return status?.phase === "Complete" || status?.phase === "Failed";
}

export function taskStatus(
  { metadata, status }: QuorateTask,
  changes: TaskProgress,
  now: number,
): QuorateTaskStatus {
  const at = new Date(now).toISOString();
  const { phase, reason = phase, message, operationID, revision } = changes;
  const over = phase === "Complete" || phase === "Failed";
  const generation = metadata.generation ?? 1;
  const condition = (type: ConditionType, holds: boolean): Condition => {
    const before = status?.conditions?.find((each) => each.type === type);
    const is = holds ? "True" : "False";
    const lastTransitionTime = before?.status === is ? before.lastTransitionTime : at;
    return {
      type,
      status: is,
      observedGeneration: generation,
      lastTransitionTime,
      reason,
      message,
    };
  };
  return {
    observedGeneration: generation,
    phase,
    message,
    ...(operationID === undefined ? {} : { operationID }),
    ...(status?.startedAt === undefined && phase === "Pending"
      ? {}
      : { startedAt: status?.startedAt ?? at }),
    ...(over ? { completedAt: status?.completedAt ?? at } : {}),
    ...(revision === undefined ? {} : { revision }),
    conditions: [
      condition("Complete", phase === "Complete"),
      condition("Failed", phase === "Failed"),
      condition("Reconciling", !over),
      condition("Stalled", phase === "Failed"),
    ],
  };
}
