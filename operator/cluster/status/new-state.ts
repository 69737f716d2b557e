/** Builds an event if the reason of a condition has changed. */
import { type ClusterConditionType, type Reason, findCondition } from "../../api/conditions.ts";
import type { QuorateClusterStatus } from "../../api/gen/types.ts";

export interface StatusEvent {
  readonly type: "Normal" | "Warning";
  readonly reason: Reason;
  readonly message: string;
}

/** Returns the event for a changed reason of `condition`, or none if its status is Unknown. The message begins with `subject`. */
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
