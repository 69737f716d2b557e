/**
 * Helps the planners in ../plan to start, continue, and end operations. Nothing here has an effect: a "write" is an `Action` with
 * the new journal, which the caller returns to be carried out.
 */
import type { Action } from "./action.ts";
import {
  type FinishedOperation,
  type Journal,
  type Operation,
  appendHistory,
  finished,
  revised,
  withBootFile,
} from "./journal.ts";
import { type ClusterView, type MemberSlot, catchUpMs, isCopyAdvancing } from "./cluster-view.ts";

/** The time that a step may take. A step that takes longer is reported as stalled, but continues. */
export const STEP_MS = 600_000;

/**
 * What a planner provides to start an operation: an `Operation` without the properties that `buildOperation` fills in. The
 * conditional type applies `Omit` to each type of the union separately, so that each keeps its own properties.
 */
export type OperationStart = Operation extends infer One
  ? One extends Operation
    ? Omit<One, "id" | "attempts" | "startedAt" | "deadline" | "task">
    : never
  : never;

/** Returns the action that stores the journal with these changes. */
export function write(view: ClusterView, changes: Partial<Journal>): Action {
  return { kind: "journal", document: revised(view.journal, changes) };
}

/** Returns the write that starts an operation. `task` is the UID of the QuorateTask that asked for it, if any. */
export function begin(
  view: ClusterView,
  start: OperationStart,
  changes: Partial<Journal> = {},
  task: string | null = null,
): Action {
  const { journal, observed } = view;
  const counter = journal.counter + 1;
  return write(view, {
    ...changes,
    counter,
    operation: buildOperation(start, journal, observed.now, task),
  });
}

/** Builds the record of a new operation. The caller must also increase the journal's `counter`, which numbers the operations. */
export function buildOperation(
  start: OperationStart,
  journal: Pick<Journal, "counter" | "accepted">,
  now: number,
  task: string | null,
): Operation {
  return {
    ...start,
    id: `${journal.accepted.generation}-${journal.counter + 1}`,
    attempts: 0,
    startedAt: new Date(now).toISOString(),
    deadline: deadline(now),
    task,
  };
}

/** Whether the current step takes longer than expected. */
export function isLate({ observed }: ClusterView, operation: Operation): boolean {
  return operation.deadline !== null && observed.now > Date.parse(operation.deadline);
}

/**
 * How long the current step has taken since its deadline was last set, which happened `STEP_MS` before that deadline. Returns 0
 * if the step has no deadline.
 */
export function stepMs({ observed }: ClusterView, operation: Operation): number {
  return operation.deadline === null ? 0 : observed.now - Date.parse(operation.deadline) + STEP_MS;
}

function deadline(now: number): string {
  return new Date(now + STEP_MS).toISOString();
}

/**
 * Returns the write that goes to the step `changes.step`, with a new deadline. If that is the current step, it counts as another
 * attempt. `journalChanges` are stored in the same write.
 */
export function proceed<One extends Operation>(
  view: ClusterView,
  operation: One,
  changes: Partial<One> & { readonly step: string },
  journalChanges: Partial<Journal> = {},
): Action {
  const next: One = {
    ...operation,
    attempts: changes.step === operation.step ? operation.attempts + 1 : 0,
    deadline: deadline(view.observed.now),
    ...changes,
  };
  return write(view, { ...journalChanges, operation: next });
}

/**
 * Returns the write that extends the step's deadline while the member in `slot` catches up, or null if the deadline stays. The
 * deadline is extended as soon as half of the step's time has passed, so that the operation does not depend on a single
 * observation. Extensions end when the member has had the time for a copy of the database, unless its copy still advances.
 */
export function extendDeadline(
  view: ClusterView,
  operation: Operation,
  slot: MemberSlot,
): Action | null {
  const { now } = view.observed;
  const podCreatedAt = Date.parse(slot.pod?.metadata.creationTimestamp ?? operation.startedAt);
  const catchUpStartedAt = Math.max(podCreatedAt, Date.parse(operation.startedAt));
  if (stepMs(view, operation) < STEP_MS / 2) return null;
  const copyDueAt = catchUpStartedAt + catchUpMs(view, slot);
  if (now >= copyDueAt && !isCopyAdvancing(view, slot, copyDueAt + STEP_MS)) return null;
  return write(view, { operation: { ...operation, deadline: deadline(now) } });
}

/** Returns the write that ends the current operation, and records its outcome in the journal's history. */
export function finish(
  view: ClusterView,
  outcome: FinishedOperation["outcome"],
  message: string,
  journalChanges: Partial<Journal> = {},
): Action {
  return write(view, {
    ...journalChanges,
    ...finished(view.journal, outcome, message, view.observed.now),
  });
}

/** Records the outcome of a task that has no operation of its own. */
export function endTask(
  view: ClusterView,
  entry: Pick<FinishedOperation, "type" | "task" | "startedAt" | "outcome" | "message">,
  journalChanges: Partial<Journal> = {},
): Action {
  const { journal, observed } = view;
  const counter = journal.counter + 1;
  const id = `${journal.accepted.generation}-${counter}`;
  const finishedAt = new Date(observed.now).toISOString();
  const history = appendHistory(journal, { id, member: null, ...entry, finishedAt });
  return write(view, { ...journalChanges, history, counter });
}

/** Returns the boot files without this member's boot ticket. The member's fence stays. */
export function bootFilesWithoutTicket(view: ClusterView, name: string): Journal["boot"] {
  const file = view.journal.boot[name];
  if (file === undefined || file.ticket === null) return view.journal.boot;
  return withBootFile(view.journal, name, { ...file, ticket: null });
}
