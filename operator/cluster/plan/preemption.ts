/**
 * Abandons a waiting operation: at once for an urgent repair, such as of an alarm or of a member that has lost its data, and
 * after its deadline for anything else that can begin.
 */
import { hasTrait } from "../../api/operations.ts";
import type { Action, Wait } from "../model/action.ts";
import { type Operation, finished } from "../model/journal.ts";
import { STEP_MS, isLate, proceed } from "../model/step.ts";
import { type ClusterView, slotOf } from "../model/cluster-view.ts";
import { planCorruptionRepairStart } from "./corruption-repair.ts";
import { planHibernationStart } from "./hibernation.ts";
import { planMemberRepair, planReplacementStart } from "./member-repair.ts";
import { planJoinStart, planScalingWithAbsentMembers } from "./scaling.ts";
import { planSpaceRepairStart } from "./space-repair.ts";
import { abort, besideAbort, planRecoveryTask, planTask, planUrgentReplacement } from "./tasks.ts";

/**
 * There is only one operation at a time. One that waits for a member, a pod or the administrator would delay the repair, and the
 * cluster might refuse writes meanwhile. What it has done so far is seen in the cluster when it starts again. Null if it
 * continues.
 */
export function planRepairPreemption(
  view: ClusterView,
  operation: Operation,
  { message, stalled }: Wait,
): Action | null {
  if (operation.type === "RecoverQuorum" && (stalled || isLate(view, operation)))
    return planOtherRecovery(view, message);
  if (!canAbandon(view, operation)) return null;
  const repair =
    planUrgentReplacement(view) ??
    planCorruptionRepairStart(view) ??
    planSpaceRepairStart(view) ??
    planReplacementStart(view);
  const urgent = repair?.kind === "journal" ? repair.document.operation : null;
  if (urgent == null || subjectOf(urgent) === subjectOf(operation)) return null;
  const why = `${urgent.type} is more urgent; the operation was waiting: ${message}`;
  return operation.type === "AddMember"
    ? proceed(view, operation, { step: "Abandon", abandoned: why })
    : abort(view, operation, why);
}

/** A recovery whose survivor does not start gives way to another one, or to a restore, in one write: its fences stay raised. */
function planOtherRecovery(view: ClusterView, message: string): Action | null {
  if (view.memberList !== null) return null;
  const { journal, observed } = view;
  const ended = { ...journal, ...finished(journal, "Abandoned", message, observed.now) };
  const action = planRecoveryTask({ ...view, journal: ended });
  const hasBegun = action?.kind === "journal" && action.document.operation !== null;
  return hasBegun ? action : planRecoveryTask(view);
}

const OTHERS = [
  planHibernationStart,
  planMemberRepair,
  planJoinStart,
  planTask,
  planScalingWithAbsentMembers,
] as const;

/**
 * After its deadline an operation makes room for a newer spec, or for another operation that can begin. It begins again when it
 * is its turn. Null if there is none, or if the operation cannot be abandoned any more. `isStuck`: its next action does not
 * work, so that there is no reason to wait for the deadline.
 */
export function planTurnOfAnother(
  view: ClusterView,
  operation: Operation,
  { message }: Wait,
  isStuck = false,
): Action | null {
  const isDue = isStuck || isLate(view, operation);
  const mayEnd = canAbandon(view, operation) || (isStuck && hasTrait(operation, "endsIfStuck"));
  if (!isDue || !mayEnd) return null;
  const { observed, journal } = view;
  const isUpToDate = (observed.cluster.metadata.generation ?? 0) <= journal.accepted.generation;
  if (!isUpToDate)
    return abort(view, operation, `the spec has changed; the operation was waiting: ${message}`);
  // What it has added to the cluster must be removed first.
  if (operation.type === "AddMember" && slotOf(view, operation.member)?.member != null) return null;
  const why = `another operation took over; this one was waiting: ${message}`;
  const ended: ClusterView = {
    ...view,
    journal: {
      ...journal,
      ...besideAbort(view, operation),
      ...finished(journal, "Abandoned", why, observed.now),
    },
  };
  for (const decide of OTHERS) {
    const action = decide(ended);
    if (action?.kind !== "journal") continue;
    const next = action.document.operation;
    if (next === null || subjectOf(next) !== subjectOf(operation)) return action;
  }
  return null;
}

/** A repair is not abandoned for the same repair. */
function subjectOf(operation: Operation): string {
  return `${operation.type} ${"member" in operation ? operation.member : ""}`;
}

export function canAbandon(view: ClusterView, operation: Operation): boolean {
  if (!hasTrait(operation, "abandonable")) return false;
  switch (operation.type) {
    case "RepairCorruption":
      return !knowsDivergentMember(operation);
    case "RemoveMember":
    case "ReplaceMember":
      // A removal cannot be undone once the member has left the list.
      return slotOf(view, operation.member)?.member != null;
    case "AddMember": {
      // A learner that makes progress will be promoted soon. One that got a later deadline must not hold up repairs for longer.
      const isSlow = view.observed.now - Date.parse(operation.startedAt) > STEP_MS;
      const isLearner = slotOf(view, operation.member)?.member != null;
      return operation.abandoned === null && (!isLearner || isSlow || isLate(view, operation));
    }
    default:
      return true;
  }
}

/** Only the operation knows the divergent member once the alarms that named other members are cleared. */
export function knowsDivergentMember(operation: Operation): boolean {
  return operation.type === "RepairCorruption" && (operation.divergentId ?? null) !== null;
}
