/** Builds an event if the reason of a condition has changed. */
import { type ClusterConditionType, type Reason, findCondition } from "../../api/conditions.ts";
import type { QuorateClusterStatus } from "../../api/gen/types.ts";

export interface StatusEvent {
  readonly type: "Normal" | "Warning";
  readonly reason: Reason;
  readonly message: string;
}

/** `subject`: begins the message. No event if the new state is unknown. */
export function newState(
  before: QuorateClusterStatus | undefined,
  after: QuorateClusterStatus,
  condition: ClusterConditionType,
  subject: string,
): StatusEvent[] {
  const previous = findCondition(before?.conditions, condition);
  const current = findCondition(after.conditions, condition);
  if (current === null || current.status === "Unknown" || current.reason === previous?.reason)
    return [];
  const { status, reason, message } = current;
  const type = status === "True" ? "Normal" : "Warning";
  return [{ type, reason, message: `${subject}: ${message}` }];
}
