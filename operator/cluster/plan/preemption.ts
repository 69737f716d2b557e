/**
 * Only one operation runs at a time, so an operation that waits holds up all other work. While it waits, plan.ts calls the
 * functions of this file. Each checks one reason to interrupt it: a newer spec, a recovery, an urgent repair, or other work after
 * the operation's deadline.
 *
 * The operation itself decides whether it yields, and `interrupt` returns null if it does not. That depends on the cause. From
 * the most urgent, to which the most operations yield, the causes are "outage", "deadEnd" (the operation cannot continue), and
 * "otherWork".
 *
 * To learn whether other work is due, a function calls the decision (a `plan…` function) for that work. If the decision returns a
 * write of the journal (an action of the kind "journal") with an operation in it, it would begin that operation.
 */
import { type WaitReason, findCondition } from "../../api/conditions.ts";
import { hasTrait } from "../../api/operations.ts";
import type { Action, Wait } from "../model/action.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { type Operation, finished } from "../model/journal.ts";
import { isLate, stepMs, write } from "../model/step.ts";
import { planCorruptionRepairStart } from "./repair/corruption-repair.ts";
import { planHibernationStart } from "./lifecycle/hibernation.ts";
import { planMemberRepair, planReplacementStart } from "./repair/member-repair.ts";
import { interrupt } from "./operations.ts";
import { planJoinStart, planScalingWithAbsentMembers } from "./membership/scaling.ts";
import { planSpaceRepairStart } from "./repair/space-repair.ts";
import {
  planRecoveryTask,
  planTask,
  planUrgentReplacement,
  recoveryTaskOf,
} from "./tasks/tasks.ts";
import { planVolumeMoveEnd } from "./volumes/volume-move.ts";

/** The reasons for a wait that a newer spec may end. */
const SOLVABLE_BY_SPEC: ReadonlySet<WaitReason> = new Set([
  "AwaitQuorum",
  "AwaitMemberList",
  "AwaitMembers",
  "AwaitParticipating",
  "AwaitResize",
]);

/** For any other wait, a newer spec interrupts the operation after this time. Most waits end sooner on their own. */
const PATIENCE_MS = 30_000;

function hasNewerSpec({ observed, journal }: ClusterView): boolean {
  return (observed.cluster.metadata.generation ?? 0) > journal.accepted.generation;
}

/**
 * Interrupts a waiting operation for a newer spec, unless a task has asked for the operation. A spec is accepted only between
 * operations, and the wait might never end.
 */
export function planSpecPreemption(
  view: ClusterView,
  operation: Operation,
  { reason, message }: Wait,
): Action | null {
  if (operation.task !== null || !hasNewerSpec(view)) return null;
  const why = `the spec changed while the operation was waiting: ${message}`;
  if (SOLVABLE_BY_SPEC.has(reason)) return interrupt(view, operation, "deadEnd", why);
  return stepMs(view, operation) > PATIENCE_MS
    ? interrupt(view, operation, "otherWork", why)
    : null;
}

/**
 * Interrupts a waiting operation for a recovery task, while the member list cannot be read. An operation that waits for lost
 * members would otherwise block the task forever.
 *
 * - A task that was created during the outage interrupts the operation at once.
 * - An older task waits for the condition `QuorumLost`, because otherwise any election would start that task.
 */
export function planRecoveryPreemption(
  view: ClusterView,
  operation: Operation,
  { message }: Wait,
): Action | null {
  const task = recoveryTaskOf(view);
  if (task === null || view.memberList !== null) return null;
  const { conditions } = view.observed.cluster.status ?? {};
  const available = findCondition(conditions, "Available");
  // A cluster is expected to be unavailable while an operation starts or stops it, so that does not count as an outage.
  const isForThisOutage =
    available?.status === "False" &&
    !hasTrait(operation, "startsOrStops") &&
    Date.parse(available.lastTransitionTime) < Date.parse(task.metadata.creationTimestamp ?? "");
  if (!isForThisOutage && findCondition(conditions, "QuorumLost")?.status !== "True") return null;
  const why = `the quorum was lost while the operation was waiting: ${message}`;
  return interrupt(view, operation, "outage", why);
}

/**
 * Interrupts a waiting operation for an urgent repair. An operation that waits for a member, a pod, or the administrator would
 * otherwise delay the repair, and the cluster might reject writes in the meantime.
 */
export function planRepairPreemption(
  view: ClusterView,
  operation: Operation,
  { message, stalled }: Wait,
): Action | null {
  // A recovery that makes no progress may be replaced by another recovery task.
  if (operation.type === "RecoverQuorum" && (stalled || isLate(view, operation)))
    return planOtherRecovery(view, message);
  const repair =
    planUrgentReplacement(view) ??
    planCorruptionRepairStart(view) ??
    planSpaceRepairStart(view) ??
    planReplacementStart(view);
  if (repair?.kind !== "journal") return null;
  // A comparison that the repair needs runs alongside this operation. A replacement that has begun has had its comparison.
  if (repair.document.comparisonRequestedAt !== view.journal.comparisonRequestedAt)
    return operation.type === "ReplaceMember" ? null : repair;
  const urgentOperation = repair.document.operation;
  if (urgentOperation === null || subjectOf(urgentOperation) === subjectOf(operation)) return null;
  const why = `${urgentOperation.type} is more urgent than this operation, which was waiting: ${message}`;
  return interrupt(view, operation, "otherWork", why);
}

/**
 * Ends a recovery whose surviving member does not start, and begins another recovery or a restore. The first recovery has fenced
 * all disks, which keeps members from running with them. The change takes a single write, so the disks stay fenced.
 */
function planOtherRecovery(view: ClusterView, message: string): Action | null {
  if (view.memberList !== null) return null;
  const { journal, observed } = view;
  const journalAfterEnd = { ...journal, ...finished(journal, "Abandoned", message, observed.now) };
  const action = planRecoveryTask({ ...view, journal: journalAfterEnd });
  const hasBegun = action?.kind === "journal" && action.document.operation !== null;
  // If the task waits or is rejected, it is planned again with the unchanged journal, so that the first recovery continues.
  return hasBegun ? action : planRecoveryTask(view);
}

/** The decisions for which an operation that is past its deadline makes room. */
const OTHER_WORK = [
  planHibernationStart,
  planMemberRepair,
  planVolumeMoveEnd,
  planJoinStart,
  planTask,
  planScalingWithAbsentMembers,
] as const;

/**
 * Interrupts an operation that is past its deadline, to make room for a newer spec or for another operation that can begin. The
 * interrupted operation begins again when its turn comes. `isStuck` means that the operation's next action does not work, so
 * there is no reason to wait for the deadline.
 */
export function planTurnOfAnother(
  view: ClusterView,
  operation: Operation,
  { message }: Wait,
  isStuck: boolean,
): Action | null {
  if (!isStuck && !isLate(view, operation)) return null;
  const cause = isStuck ? "deadEnd" : "otherWork";
  if (hasNewerSpec(view)) {
    const why = `the spec has changed; the operation was waiting: ${message}`;
    return interrupt(view, operation, cause, why);
  }
  const why = `another operation took over; this one was waiting: ${message}`;
  const interruption = interrupt(view, operation, cause, why);
  // Continue only if the interruption ends the operation at once. Otherwise the operation does not yield, or would first be
  // undone. An undo loses the work that was done, which is worth it only for a repair.
  if (interruption?.kind !== "journal" || interruption.document.operation !== null) return null;
  // One write ends this operation and begins the other one. So the decisions see the journal without this operation, but with the
  // journal's revision that is stored now.
  const viewAfterEnd = {
    ...view,
    journal: { ...interruption.document, revision: view.journal.revision },
  };
  for (const decide of OTHER_WORK) {
    const action = decide(viewAfterEnd);
    if (action?.kind !== "journal") continue;
    // This operation goes on until the comparison is over, or else it would begin again with a new deadline.
    const { comparisonRequestedAt } = action.document;
    if (comparisonRequestedAt !== view.journal.comparisonRequestedAt)
      return write(view, { comparisonRequestedAt });
    const next = action.document.operation;
    // The write may begin another operation or none, but must not begin the interrupted one again.
    if (next === null || subjectOf(next) !== subjectOf(operation)) return action;
  }
  return null;
}

/** Returns the operation's type and member. Comparing these keeps a repair from being abandoned for the same repair. */
function subjectOf(operation: Operation): string {
  return `${operation.type} ${"member" in operation ? operation.member : ""}`;
}
