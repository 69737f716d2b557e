/**
 * Only one operation runs at a time, so the operator sometimes has to abandon it for something else. An operation "yields to" a
 * cause if that cause may interrupt it, and its `Exit` says which causes those are. `plan/operations.ts` has the exit of each
 * operation.
 */
import type { Action } from "./action.ts";
import type { Journal } from "./journal.ts";

/**
 * The causes of an interruption, the most urgent first. An operation that yields to a cause also yields to all earlier causes.
 */
export const CAUSES = [
  /** The cluster takes no writes, and the administrator has asked to recover, restore, or stop the cluster. */
  "outage",
  /** The next step is refused or unsafe, or it waits for something that a newer spec may provide. */
  "deadEnd",
  /** A repair, a task, or a newer spec is waiting for its turn. */
  "otherWork",
] as const;

export type Cause = (typeof CAUSES)[number];

/** How the current operation can be interrupted. */
export interface Exit {
  /**
   * The least urgent cause that may interrupt the operation now, or null if none may. For example, with "deadEnd", an outage or a
   * dead end interrupts the operation, but other work has to wait.
   */
  readonly yieldsTo: Cause | null;
  /**
   * Changes to the journal that are written together with the interruption, so that the work begins again later. Most operations
   * need none, because the state of the cluster shows what is left to do.
   */
  readonly journalChanges?: Partial<Journal>;
  /** Begins to remove what the operation has added, if that would be in the way of the next operation. */
  readonly undo?: (why: string) => Action;
}

export function isInterruptedBy({ yieldsTo }: Exit, cause: Cause): boolean {
  return yieldsTo !== null && CAUSES.indexOf(cause) <= CAUSES.indexOf(yieldsTo);
}
