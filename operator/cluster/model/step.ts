/** Starts, continues, and ends operations. Each of these changes is a write of the journal. */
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
import { type ClusterView, type MemberSlot, catchUpMs } from "./cluster-view.ts";

/** The time that a step may take. A step that takes longer is reported as stalled, but continues. */
export const STEP_MS = 600_000;

/** The properties of a new operation that its type adds. */
export type OperationStart = Operation extends infer One
  ? One extends Operation
    ? Omit<One, "id" | "attempts" | "startedAt" | "deadline" | "task">
    : never
  : never;

export function write(view: ClusterView, changes: Partial<Journal>): Action {
  return { kind: "journal", document: revised(view.journal, changes) };
}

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
    operation: started(start, journal, observed.now, task),
  });
}

export function started(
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

/** How long the current step has taken so far. */
export function stepMs({ observed }: ClusterView, operation: Operation): number {
  return operation.deadline === null ? 0 : observed.now - Date.parse(operation.deadline) + STEP_MS;
}

function deadline(now: number): string {
  return new Date(now + STEP_MS).toISOString();
}

/** Returns the write that goes to the next step. `beside` has other changes of the journal for the same write. */
export function proceed<One extends Operation>(
  view: ClusterView,
  operation: One,
  changes: Partial<One> & { readonly step: string },
  beside: Partial<Journal> = {},
): Action {
  const next: One = {
    ...operation,
    attempts: changes.step === operation.step ? operation.attempts + 1 : 0,
    deadline: deadline(view.observed.now),
    ...changes,
  };
  return write(view, { ...beside, operation: next });
}

/**
 * Returns the write that extends the step's deadline while the member in `slot` catches up, or null if the deadline stays. The
 * deadline is extended as soon as half of the step's time has passed, so that the operation does not depend on a single
 * observation. Extensions end when the member has had the time for a copy of the database.
 */
export function extendDeadline(
  view: ClusterView,
  operation: Operation,
  slot: MemberSlot,
): Action | null {
  const { now } = view.observed;
  const createdAt = Date.parse(slot.pod?.metadata.creationTimestamp ?? operation.startedAt);
  const since = Math.max(createdAt, Date.parse(operation.startedAt));
  if (stepMs(view, operation) < STEP_MS / 2 || now - since >= catchUpMs(view, slot)) return null;
  return write(view, { operation: { ...operation, deadline: deadline(now) } });
}

export function finish(
  view: ClusterView,
  outcome: FinishedOperation["outcome"],
  message: string,
  beside: Partial<Journal> = {},
): Action {
  return write(view, {
    ...beside,
    ...finished(view.journal, outcome, message, view.observed.now),
  });
}

/** Records the outcome of a task that has no operation of its own. */
export function endTask(
  view: ClusterView,
  entry: Pick<FinishedOperation, "type" | "task" | "startedAt" | "outcome" | "message">,
  beside: Partial<Journal> = {},
): Action {
  const { journal, observed } = view;
  const counter = journal.counter + 1;
  const id = `${journal.accepted.generation}-${counter}`;
  const finishedAt = new Date(observed.now).toISOString();
  const history = appendHistory(journal, { id, member: null, ...entry, finishedAt });
  return write(view, { ...beside, history, counter });
}

/** Returns the boot files without this member's boot ticket. The member's fence, which says which disk it may run with, stays. */
export function revoked(view: ClusterView, name: string): Journal["boot"] {
  const file = view.journal.boot[name];
  if (file === undefined || file.ticket === null) return view.journal.boot;
  return withBootFile(view.journal, name, { ...file, ticket: null });
}
