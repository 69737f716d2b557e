/**
 * Builds the events of operations: one when an operation begins, and one with its outcome. The events are derived from the change
 * of the journal, so an operation needs no code of its own for them.
 */
import type { Reason } from "../../api/conditions.ts";
import type { QuorateTask } from "../../api/gen/types.ts";
import { findOperation } from "../../api/operations.ts";
import type { FinishedOperation, Journal, Operation, VolumeMove } from "../model/journal.ts";
import { isTerminating } from "../model/kube-types.ts";
import type { ObservedState } from "../model/observed-state.ts";
import type { StatusEvent } from "./new-state.ts";

/** Returns the events for the change from the observed journal to the journal `written`. */
export function operationEvents(observed: ObservedState, written: Journal): StatusEvent[] {
  const { history = [], operation: before = null, volumeMove } = observed.journal?.document ?? {};
  // A refused task has had no operation, and gets the event TaskFailed.
  const ended = written.history.filter(
    ({ id, type }) => type !== "Refused" && !history.some((known) => known.id === id),
  );
  const { operation } = written;
  const move = volumeMove === undefined ? written.volumeMove : undefined;
  const hasBegun = operation !== null && operation.id !== before?.id;
  return [
    ...ended.map((entry) => outcomeEvent(observed, entry)),
    ...(hasBegun ? [startEvent(observed, operation)] : []),
    ...(move === undefined ? [] : [moveEvent(observed, move)]),
  ];
}

/**
 * Returns the event for the start of a move to other volumes. A move consists of several operations, but has its own entry in the
 * history.
 */
function moveEvent(observed: ObservedState, { task }: VolumeMove): StatusEvent {
  const name = findTask(observed, task)?.metadata.name ?? task;
  return {
    type: "Normal",
    reason: "OperationStarted",
    message: `MoveVolumes has begun for the QuorateTask ${name}. The members move to new volumes, one at a time.`,
  };
}

function startEvent(observed: ObservedState, operation: Operation): StatusEvent {
  const subject = subjectOf({ member: null, ...operation });
  const task = findTask(observed, operation.task);
  const request = task === null ? "" : ` for the QuorateTask ${task.metadata.name}`;
  const means = findOperation(operation.type)?.means ?? "";
  return {
    type: "Normal",
    reason: "OperationStarted",
    message: `${subject} has begun${request}. ${means}`,
  };
}

function outcomeEvent(observed: ObservedState, entry: FinishedOperation): StatusEvent {
  const event = (type: StatusEvent["type"], reason: Reason, what: string): StatusEvent => ({
    type,
    reason,
    message: `${subjectOf(entry)} ${what}: ${entry.message}`,
  });
  const isTaskDeleted = entry.task !== null && findTask(observed, entry.task) === null;
  if (entry.outcome === "Done") {
    const despite = isTaskDeleted ? ", although its QuorateTask was deleted" : "";
    return event("Normal", "OperationCompleted", `is complete${despite}`);
  }
  if (isTaskDeleted) return event("Normal", "OperationCanceled", "was canceled");
  return entry.outcome === "Abandoned"
    ? event("Normal", "OperationAbandoned", "was abandoned")
    : event("Warning", "OperationFailed", "has failed");
}

/** Returns the name of an operation for its events. The ID keeps Kubernetes from merging the events of two similar operations. */
function subjectOf({
  id,
  type,
  member,
}: Pick<FinishedOperation, "id" | "type" | "member">): string {
  return `${type}${member === null ? "" : ` ${member}`} (operation ${id})`;
}

function findTask({ tasks }: ObservedState, uid: string | null): QuorateTask | null {
  return tasks.find((task) => task.metadata.uid === uid && !isTerminating(task)) ?? null;
}
