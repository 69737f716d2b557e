/** Builds and reads the status of a QuorateTask. */
import type { Condition, QuorateTask, QuorateTaskStatus } from "../../api/gen/types.ts";
import type { ConditionType } from "../../api/conditions.ts";
import type { TaskProgress } from "./action.ts";

export function isOver({ status }: QuorateTask): boolean {
  return status?.phase === "Complete" || status?.phase === "Failed";
}

/** Returns the task's whole new status, with the times and the conditions that follow from `changes`. */
export function taskStatus(
  { metadata, status }: QuorateTask,
  changes: TaskProgress,
  now: number,
): QuorateTaskStatus {
  const nowText = new Date(now).toISOString();
  const { phase, reason = phase, message, operationID, revision } = changes;
  const hasEnded = phase === "Complete" || phase === "Failed";
  const generation = metadata.generation ?? 1;
  const condition = (type: ConditionType, holds: boolean): Condition => {
    const previous = status?.conditions?.find((each) => each.type === type);
    const conditionStatus = holds ? "True" : "False";
    const lastTransitionTime =
      previous?.status === conditionStatus ? previous.lastTransitionTime : nowText;
    return {
      type,
      status: conditionStatus,
      observedGeneration: generation,
      lastTransitionTime,
      reason,
      message,
    };
  };
  const hasNeverStarted = status?.startedAt === undefined && phase === "Pending";
  return {
    observedGeneration: generation,
    phase,
    message,
    ...(operationID === undefined ? {} : { operationID }),
    ...(hasNeverStarted ? {} : { startedAt: status?.startedAt ?? nowText }),
    ...(hasEnded ? { completedAt: status?.completedAt ?? nowText } : {}),
    ...(revision === undefined ? {} : { revision }),
    conditions: [
      condition("Complete", phase === "Complete"),
      condition("Failed", phase === "Failed"),
      // Tools that follow kstatus, such as Flux, read these two.
      condition("Reconciling", !hasEnded),
      condition("Stalled", phase === "Failed"),
    ],
  };
}
