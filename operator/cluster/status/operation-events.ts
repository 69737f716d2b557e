/**
 * Builds the Kubernetes events of operations: one when an operation begins, and one with its outcome. The events are derived from
 * the change of the journal, so an operation needs no code of its own for them.
 */
import type { Reason } from "../../api/conditions.ts";
import type { QuorateTask } from "../../api/gen/types.ts";
import { findOperation } from "../../api/operations.ts";
import type { FinishedOperation, Journal, Operation, VolumeMove } from "../model/journal.ts";
import { reportedDifferences } from "../model/differences.ts";
import { isTerminating } from "../model/kube-types.ts";
import type { ObservedState } from "../model/observed-state.ts";
import type { StatusEvent } from "./new-state.ts";

/** Compares the journal that the operator has just `written` with the one that it had observed, and returns the events. */
export function operationEvents(observed: ObservedState, written: Journal): StatusEvent[] {
  const {
    history: oldHistory = [],
    operation: oldOperation = null,
    volumeMove: oldMove,
  } = observed.journal?.document ?? {};
  // The history also lists refused tasks. They never had an operation, and get the event TaskFailed instead.
  const ended = written.history.filter(
    ({ id, type }) => type !== "Refused" && !oldHistory.some((known) => known.id === id),
  );
  const { operation } = written;
  const begunMove = oldMove === undefined ? written.volumeMove : undefined;
  const hasBegun = operation !== null && operation.id !== oldOperation?.id;
  return [
    ...ended.map((entry) => outcomeEvent(observed, entry)),
    ...(hasBegun ? [startEvent(observed, operation)] : []),
    ...(begunMove === undefined ? [] : [moveEvent(observed, begunMove)]),
    ...differenceEvents(observed, written),
  ];
}

/** Returns a warning for each report of a difference that this write has handled. */
function differenceEvents(observed: ObservedState, written: Journal): StatusEvent[] {
  const before = observed.journal?.document.handledDifferences ?? [];
  return reportedDifferences(observed)
    .filter(({ id }) => written.handledDifferences?.includes(id) && !before.includes(id))
    .map(({ message }) => ({
      type: "Warning",
      reason: "DifferenceReported",
      message: `${message}, so the operator compares the members now`,
    }));
}

/**
 * Returns the event for the start of a move to other volumes. A move consists of several operations, but has its own entry in the
 * history.
 */
function moveEvent(observed: ObservedState, { task }: VolumeMove): StatusEvent {
  const name = findLiveTask(observed, task)?.metadata.name ?? task;
  return {
    type: "Normal",
    reason: "OperationStarted",
    message: `MoveVolumes has begun for the QuorateTask ${name}. The members move to new volumes, one at a time.`,
  };
}

function startEvent(observed: ObservedState, operation: Operation): StatusEvent {
  // Only some types of operations have a `member`.
  const subject = subjectOf({ member: null, ...operation });
  const task = findLiveTask(observed, operation.task);
  const request = task === null ? "" : ` for the QuorateTask ${task.metadata.name}`;
  const explanation = findOperation(operation.type)?.means ?? "";
  return {
    type: "Normal",
    reason: "OperationStarted",
    message: `${subject} has begun${request}. ${explanation}`,
  };
}

function outcomeEvent(observed: ObservedState, entry: FinishedOperation): StatusEvent {
  const event = (type: StatusEvent["type"], reason: Reason, what: string): StatusEvent => ({
    type,
    reason,
    message: `${subjectOf(entry)} ${what}: ${entry.message}`,
  });
  const isTaskDeleted = entry.task !== null && findLiveTask(observed, entry.task) === null;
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

/** Returns the task with this UID, or null if it is gone or is being deleted. */
function findLiveTask({ tasks }: ObservedState, uid: string | null): QuorateTask | null {
  return tasks.find((task) => task.metadata.uid === uid && !isTerminating(task)) ?? null;
}
