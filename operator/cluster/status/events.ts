/**
 * Builds the Kubernetes Events of a QuorateCluster, from the differences between its previous status and its new one. Some events
 * also depend on the outcome of the reconcile, which has an action and a list of problems (`problems.ts`):
 * - A new problem becomes a warning.
 * - The action "wait", which means that the operator can do nothing now, gets an event when its reason is new.
 * - A wait that needs a person is "stalled". It is also among the problems, and gets only the problem's warning.
 */
import { findCondition, type Reason } from "../../api/conditions.ts";
import type {
  Condition,
  MemberStatus,
  QuorateCluster,
  QuorateClusterStatus,
} from "../../api/gen/types.ts";
import type { Action } from "../model/action.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { valueOf } from "../model/observed-state.ts";
import { FENCED } from "../plan/pod-diagnosis.ts";
import { risksOf } from "./access.ts";
import { archiveEvents } from "./archive-events.ts";
import { dataOriginEvents } from "./data-origin.ts";
import { followingEvents } from "./following.ts";
import type { Outcome } from "./problems.ts";
import { spaceWarnings } from "./space.ts";
import type { StatusEvent } from "./new-state.ts";

type UntypedEvent = Omit<StatusEvent, "type">;

/** Returns the events for the change from `cluster.status`, which is the previous status, to `status`. */
export function eventsOf(
  cluster: QuorateCluster,
  status: QuorateClusterStatus,
  view: ClusterView | null,
  { action, problems }: Outcome,
): StatusEvent[] {
  const withType = (type: StatusEvent["type"], events: readonly UntypedEvent[]): StatusEvent[] =>
    events.map(({ reason, message }) => ({ type, reason, message }));
  const before = cluster.status ?? {};
  const waitReason = action.kind === "wait" ? action.reason : null;
  const isWaitAProblem = problems.some(({ reason }) => reason === waitReason);
  // The message of a stalled wait may change in every reconcile, and `newWarnings` would report each new message. So its problem
  // is left out once the condition Stalled has its reason.
  const wasWaitReported = findCondition(before.conditions, "Stalled")?.reason === waitReason;
  const isReportedWait = ({ reason }: UntypedEvent): boolean =>
    wasWaitReported && reason === waitReason;
  const reportableProblems = problems.filter((problem) => !isReportedWait(problem));
  return [
    ...(isWaitAProblem ? [] : actionEvents(before, action)),
    ...withType("Warning", newWarnings(before, status, reportableProblems, view)),
    ...withType("Normal", [
      ...repairedSpace(before, view),
      ...newTlsStages(cluster, status),
      ...fencingEvents(cluster, status),
    ]),
    ...archiveEvents(cluster.status, status),
    ...dataOriginEvents(before, status),
    ...followingEvents(cluster.status, status),
  ];
}

/**
 * Returns the event for a failed task, or for a wait with a new reason. The status shows the progress of a wait, so progress gets
 * no event. A stalled wait is reported with the problems instead.
 */
function actionEvents(before: QuorateClusterStatus, action: Action): StatusEvent[] {
  if (action.kind === "taskStatus" && action.changes.phase === "Failed")
    return [
      {
        type: "Warning",
        reason: "TaskFailed",
        message: `${action.task}: ${action.changes.message}`,
      },
    ];
  if (action.kind !== "wait") return [];
  const { reason, message } = action;
  if (findCondition(before.conditions, "Reconciling")?.reason === reason) return [];
  // An unreadable member list is a warning, because reading the list needs a quorum.
  return [{ type: reason === "AwaitMemberList" ? "Warning" : "Normal", reason, message }];
}

/** Returns the problems and other warnings that are new in `status`, and a warning if Ready has just got the reason NoQuorum. */
function newWarnings(
  before: QuorateClusterStatus,
  status: QuorateClusterStatus,
  problems: readonly UntypedEvent[],
  view: ClusterView | null,
): UntypedEvent[] {
  const otherWarnings = warningsBesidesProblems(status, problems, view);
  // Ready gets the reason NoQuorum at once, while the condition QuorumLost waits to see whether the quorum comes back.
  const ready = findCondition(status.conditions, "Ready");
  const isNoQuorumNew =
    ready?.reason === "NoQuorum" &&
    findCondition(before.conditions, "Ready")?.reason !== ready.reason;
  const warnings = [...problems, ...otherWarnings].filter((warning) =>
    isNewWarning(warning, before, status),
  );
  return isNoQuorumNew ? [...warnings, ready] : warnings;
}

/**
 * A warning is new in two cases:
 * - Its message has just appeared in one of the conditions.
 * - Its reason has just become that of the condition Stalled, which names the first problem that needs a person. The message may
 *   have been recorded already, but now the user has to act.
 */
function isNewWarning(
  { reason, message }: UntypedEvent,
  before: QuorateClusterStatus,
  status: QuorateClusterStatus,
): boolean {
  const hasMessage = ({ conditions = [] }: QuorateClusterStatus): boolean =>
    conditions.some((each) => each.message.includes(message));
  const isReasonOfStalled = ({ conditions }: QuorateClusterStatus): boolean =>
    findCondition(conditions, "Stalled")?.reason === reason;
  return (
    (hasMessage(status) && !hasMessage(before)) ||
    (isReasonOfStalled(status) && !isReasonOfStalled(before))
  );
}

/**
 * Returns the warnings for a lost quorum, for a shortage of memory or space that `problems` lacks, for impaired members, and
 * about access.
 */
function warningsBesidesProblems(
  status: QuorateClusterStatus,
  problems: readonly UntypedEvent[],
  view: ClusterView | null,
): UntypedEvent[] {
  const lost = findCondition(status.conditions, "QuorumLost");
  const warnings: UntypedEvent[] = [];
  if (lost?.status === "True") warnings.push({ reason: "QuorumLost", message: lost.message });
  const memory = findCondition(status.conditions, "MemoryPressure");
  const shortages = [
    ...(memory?.status === "True" ? [memory] : []),
    ...(view === null ? [] : spaceWarnings(view)),
  ];
  for (const warning of shortages)
    if (!problems.some(({ reason }) => reason === warning.reason)) warnings.push(warning);
  const degraded = findCondition(status.conditions, "Degraded");
  if (degraded?.reason === "MembersImpaired") warnings.push(degraded);
  return [...warnings, ...(view === null ? [] : risksOf(view))];
}

/** Returns an event if the previous status had a NOSPACE alarm, and the members now report no alarm at all. */
function repairedSpace(
  { alarms = [] }: QuorateClusterStatus,
  view: ClusterView | null,
): UntypedEvent[] {
  const hasEnded =
    alarms.some((alarm) => alarm.startsWith("NOSPACE")) &&
    valueOf(view?.observed.alarms)?.length === 0;
  return hasEnded
    ? [{ reason: "SpaceRepaired", message: "there is space again, and the cluster takes writes" }]
    : [];
}

const TLS_STAGES: ReadonlySet<Reason> = new Set([
  "TurningTLSOn",
  "TurningTLSOff",
  "PlaintextAccepted",
  "RefusingPlaintext",
  "AcceptingPlaintext",
]);

/** Returns an event if a move to TLS or away from it has reached a new stage, or if the advice for clients has changed. */
function newTlsStages(
  { status: before }: QuorateCluster,
  { conditions = [] }: QuorateClusterStatus,
): UntypedEvent[] {
  // The reason names the stage. The part of the message after the last "; " says what clients have to do.
  const stageAndAdvice = ({ reason, message }: Condition): string =>
    `${reason} ${message.slice(message.lastIndexOf("; "))}`;
  const previous = findCondition(before?.conditions, "TLSReady");
  const current = findCondition(conditions, "TLSReady");
  if (current === null || !TLS_STAGES.has(current.reason)) return [];
  const isUnchanged = previous !== null && stageAndAdvice(previous) === stageAndAdvice(current);
  return isUnchanged ? [] : [current];
}

/** Returns an event for each member that has stopped because a user fenced it, and for each member that may serve again. */
function fencingEvents(
  { status: before }: QuorateCluster,
  { members = [] }: QuorateClusterStatus,
): UntypedEvent[] {
  const isFenced = (member: MemberStatus | undefined): boolean =>
    member?.phase === "Fenced" && member.reason === FENCED;
  return members.flatMap((member): UntypedEvent[] => {
    const { name } = member;
    const wasFenced = isFenced(before?.members?.find((each) => each.name === name));
    if (isFenced(member) === wasFenced) return [];
    return wasFenced
      ? [{ reason: "MemberUnfenced", message: `${name} may serve again` }]
      : [
          {
            reason: "MemberFenced",
            message: `${name} has stopped serving; its pod and volume are kept`,
          },
        ];
  });
}
