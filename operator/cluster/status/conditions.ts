/** Builds the conditions of a cluster. If the user has to act, the message says what to do. */
import { timeText } from "../../../src/base/time-text.ts";
import {
  type ClusterConditionType,
  type Observation,
  setConditions,
  type ClusterCondition,
  condition,
  findCondition,
} from "../../api/conditions.ts";
import type { Condition } from "../../api/gen/types.ts";
import { hasTrait } from "../../api/operations.ts";
import type { CLUSTER_CONDITIONS } from "../../api/reasons.ts";
import type { Action } from "../model/action.ts";
import { isFrozen } from "../model/freeze.ts";
import { type ObservedState, valueOf } from "../model/observed-state.ts";
import { suppliedCertificateProblem } from "../model/external-certificate.ts";
import { bestSurvivor, emptiedMajority, expectsQuorum } from "../plan/repair/quorum-recovery.ts";
import { deletedClaimsWait } from "../plan/keep-copies.ts";
import { describePod } from "../plan/pod-diagnosis.ts";
import { buildAccessAtRisk } from "./access.ts";
import { describeCaChange } from "./ca-change.ts";
import { buildBootstrapApplied, buildHistoryLeftBehind } from "./data-origin.ts";
import { followingState } from "./following.ts";
import { buildMemoryPressure } from "./memory.ts";
import { type Problem, messageOf, type Outcome } from "./problems.ts";
import { buildReady, hasCurrentTemplate } from "./ready.ts";
import { buildSpaceLow } from "./space.ts";
import { buildTransportCondition } from "./tls-condition.ts";
import {
  type ClusterView,
  type MemberSlot,
  canRemove,
  healthyVoters,
  hasOutdatedPod,
  quorumOf,
  updateRevision,
} from "../model/cluster-view.ts";
import { placeOf, spreadAdvice, votersByPlace } from "../model/spread.ts";
import { stepMs } from "../model/step.ts";
import { inNamespace, REMEDIES } from "../model/remedies.ts";

/**
 * One entry for each type of condition. Some conditions exist only while the spec asks for their feature, and have `onlyWith` in
 * `CLUSTER_CONDITIONS`. Only their entries may be null.
 */
type Conditions = {
  readonly [Type in ClusterConditionType]:
    | ClusterCondition<Type>
    | ((typeof CLUSTER_CONDITIONS)[Type] extends { onlyWith: string } ? null : never);
};

/** How long a majority must be missing before the quorum is reported as lost. */
const LOST_AFTER_MS = 300_000;
/** How long the pod of a new voter may take to become ready. */
const FIRST_PROBE_MS = 30_000;

export function buildConditions(
  observed: ObservedState,
  view: ClusterView | null,
  { action, setbacks, problems }: Outcome,
): Condition[] {
  const available = buildAvailable(view);
  const following = view === null ? null : followingState(view, action);
  const degraded = buildDegraded(view);
  const spaceLow = buildSpaceLow(view);
  const stalled = buildStalled(problems, degraded, spaceLow);
  const conditions: Conditions = {
    Ready:
      view === null
        ? condition("Ready", false, "NotBegun", "the cluster has not been created yet")
        : buildReady(view, action, problems, available),
    Available: available,
    Reconciling: buildReconciling(view, action, stalled.status === "True"),
    Stalled: stalled,
    Degraded: degraded,
    Updated: buildUpdated(view),
    TopologySatisfied: buildTopology(view),
    TLSReady: buildTls(view, { action, setbacks, problems }),
    AccessAtRisk: buildAccessAtRisk(view),
    BackupHealthy: observed.backupHealth,
    QuorumLost: buildQuorumLost(observed, view, available),
    MemoryPressure: buildMemoryPressure(view),
    SpaceLow: spaceLow,
    ArchiveReady: observed.archive?.condition ?? null,
    BootstrapApplied: buildBootstrapApplied(observed),
    HistoryLeftBehind: buildHistoryLeftBehind(observed),
    Following: following?.condition ?? null,
  };
  const { metadata, status } = observed.cluster;
  const now = timeText(observed.now);
  if (observed.unusableJournal !== undefined) {
    // Without the journal, only these two conditions can be determined, and the status gets no others. `setConditions` returns
    // these two first, followed by the earlier values of the others, which `slice` drops.
    const { reason, message } = observed.unusableJournal;
    const determined = [
      condition("Ready", false, reason, message),
      condition("Stalled", true, reason, message),
    ];
    const withEarlier = setConditions(
      status?.conditions,
      determined,
      metadata.generation ?? 1,
      now,
    );
    return withEarlier.slice(0, determined.length);
  }
  // A condition is removed when the spec no longer asks for its feature.
  const previous = status?.conditions?.filter(({ type }) => Reflect.get(conditions, type) !== null);
  const current = Object.values(conditions).filter((each) => each !== null);
  return setConditions(previous, current, metadata.generation ?? 1, now);
}

function buildAvailable(view: ClusterView | null): ClusterCondition<"Available"> {
  if (view === null)
    return condition("Available", false, "NotBegun", "the cluster has not been created yet");
  if (view.memberList === null)
    return condition("Available", false, "NoQuorum", unansweredMessage(view));
  if (isFrozen(view.observed))
    return condition("Available", false, "Frozen", "the cluster is frozen: it takes no writes");
  const healthy = healthyVoters(view) + view.slots.filter((slot) => awaitsProbe(view, slot)).length;
  const quorum = quorumOf(view.voters.length);
  const [alarm] = valueOf(view.observed.alarms) ?? [];
  const alarmText =
    alarm === undefined
      ? ""
      : `, but the cluster refuses writes because of the alarm ${alarm.alarm}`;
  return healthy >= quorum && view.voters.length > 0
    ? condition(
        "Available",
        true,
        "Quorum",
        `${healthy} of ${view.voters.length} voters are healthy${alarmText}`,
      )
    : condition(
        "Available",
        false,
        "NoQuorum",
        `${healthy} of ${view.voters.length} voters are healthy, and ${quorum} are needed`,
      );
}

/**
 * Whether the member has just become a voter and takes part, but the kubelet has yet to report its pod as ready. The second
 * member of a cluster is needed for the quorum from its promotion on, so every new cluster would otherwise seem to lose it.
 */
function awaitsProbe({ journal, observed }: ClusterView, slot: MemberSlot): boolean {
  const { name, member, state, isHealthy } = slot;
  if (isHealthy || member?.isLearner !== false || state?.leader == null) return false;
  const recent = journal.history.filter(
    ({ finishedAt }) => Math.abs(observed.now - Date.parse(finishedAt)) < FIRST_PROBE_MS,
  );
  return [journal.operation, ...recent].some(
    (each) => each?.type === "AddMember" && each.member === name,
  );
}

/**
 * Returns the message for a member list that cannot be read. If a member knows a leader, there is a quorum, and the fault may lie
 * between the operator and the members.
 */
function unansweredMessage(view: ClusterView): string {
  const { observed, journal } = view;
  const why = observed.memberList.known ? "" : `: ${observed.memberList.why}`;
  if (hasLeader(view))
    return `the operator cannot read the member list, although a member knows a leader${why}`;
  const shouldHaveQuorum =
    expectsQuorum(view) && journal.size > 0 && !hasTrait(journal.operation, "startsOrStops");
  return `the cluster has no quorum${why}${shouldHaveQuorum ? `; ${REMEDIES.bringBackMembers()}` : ""}`;
}

function hasLeader({ slots }: ClusterView): boolean {
  return slots.some(({ boot }) => boot?.leader != null);
}

function buildReconciling(
  view: ClusterView | null,
  action: Action,
  isStalled: boolean,
): ClusterCondition<"Reconciling"> {
  const waiting = action.kind === "wait" ? action : null;
  const operation = view?.journal.operation ?? null;
  const activity = operation === null ? "InProgress" : operation.type;
  // The user has chosen to wait. Tools that deploy other objects after this cluster should not have to wait too.
  const isPutOff =
    waiting?.reason === "Paused" ||
    waiting?.reason === "Frozen" ||
    (waiting?.reason === "AwaitWindow" && operation === null);
  const isAtRest = action.kind === "settled" || (view !== null && onlyRecords(view, action));
  const reconciling = !isAtRest && !isPutOff && !isStalled;
  return reconciling
    ? condition(
        "Reconciling",
        true,
        waiting?.reason ?? activity,
        waiting?.message ?? "changes are being made",
      )
    : condition(
        "Reconciling",
        false,
        waiting?.reason ?? "Settled",
        waiting?.message ?? "no changes are in progress",
      );
}

/** Whether a cluster that was at rest only gets a note in its journal, as after the daily comparison of its members. */
function onlyRecords({ journal, observed: { cluster } }: ClusterView, action: Action): boolean {
  const before = findCondition(cluster.status?.conditions, "Reconciling");
  return (
    action.kind === "journal" &&
    (journal.operation ?? action.document.operation) === null &&
    before?.reason === "Settled" &&
    before.observedGeneration === cluster.metadata.generation
  );
}

/** Returns the condition Stalled, which is True if a problem ends only when a person acts. */
function buildStalled(
  problems: readonly Problem[],
  degraded: Observation,
  spaceLow: Observation,
): ClusterCondition<"Stalled"> {
  const stalling = problems.filter((problem) => problem.isStalling);
  if (stalling[0] !== undefined)
    return condition("Stalled", true, stalling[0].reason, messageOf(stalling));
  return condition("Stalled", false, "None", notStalledMessage(problems, degraded, spaceLow));
}

function notStalledMessage(
  problems: readonly Problem[],
  degraded: Observation,
  spaceLow: Observation,
): string {
  if (problems.length === 0 && degraded.status === "False")
    return spaceLow.status === "True"
      ? "the operator can continue, but see the SpaceLow condition"
      : "no action needed";
  const what =
    problems.length === 0
      ? "some members are unhealthy (see the Degraded condition)"
      : messageOf(problems);
  return `this may resolve on its own: ${what}`;
}

function buildDegraded(view: ClusterView | null): ClusterCondition<"Degraded"> {
  if (view === null || view.journal.size === 0 || view.journal.clusterId === null)
    return condition("Degraded", false, "None", "no members are expected to run now");
  // Without a quorum there is no member list, and no member is healthy.
  const unhealthySlots = view.slots.filter(({ member, isHealthy, ordinal }) =>
    view.memberList === null ? ordinal < view.journal.size : member !== null && !isHealthy,
  );
  const deletedClaims = deletedClaimsWait(view);
  const impaired = view.slots.filter((slot) => slot.isImpaired && !unhealthySlots.includes(slot));
  if (deletedClaims !== null && unhealthySlots.length === 0)
    return condition("Degraded", true, "ClaimsDeleted", deletedClaims.message);
  const reasons = [
    ...[...unhealthySlots, ...impaired].map(
      (slot) => `${slot.name}: ${describePod(view, slot)}${impairmentAdvice(view, slot)}`,
    ),
    ...view.unknownMembers.map(
      ({ peerUrls }) => `${peerUrls.join(", ")}: no pod has the peer URL of this member`,
    ),
  ];
  if (reasons.length === 0) return condition("Degraded", false, "None", "all members are healthy");
  // Each impaired member has exactly one entry in `reasons`. So if the counts are equal, no entry is about another member.
  const isOnlyImpaired = view.slots.filter((slot) => slot.isImpaired).length === reasons.length;
  return condition(
    "Degraded",
    true,
    isOnlyImpaired ? "MembersImpaired" : "MembersAbsent",
    reasons.join("; "),
  );
}

/** Returns the advice that follows the description of an impaired member, or an empty string for any other member. */
function impairmentAdvice(view: ClusterView, slot: MemberSlot): string {
  if (!slot.isImpaired) return "";
  const { name } = view.observed.cluster.metadata;
  const seeDoctor = `. For the cause, see ${inNamespace(view, `kubectl quorate doctor ${name}`)}`;
  return canRemove(view, slot)
    ? `${seeDoctor}. If its volume is at fault, an empty member can take its place: ${inNamespace(view, REMEDIES.replaceMember(name, slot.name))}`
    : seeDoctor;
}

function buildUpdated(view: ClusterView | null): ClusterCondition<"Updated"> {
  const outdated = view?.slots.filter((slot) => hasOutdatedPod(view, slot)) ?? [];
  if (view === null || updateRevision(view) === null)
    return condition(
      "Updated",
      null,
      "RevisionUnknown",
      "the StatefulSet controller has not processed the template yet",
    );
  if (view.journal.failed !== null)
    return condition(
      "Updated",
      false,
      "RollFailed",
      "pods use the last good template because the last rollout failed",
    );
  if (outdated.length === 0 && !hasCurrentTemplate(view))
    return condition(
      "Updated",
      null,
      "RevisionUnknown",
      "the StatefulSet does not match the spec yet",
    );
  if (outdated.length === 0)
    return condition("Updated", true, "AllPods", "all pods match the spec");
  const names = outdated.map(({ name }) => name).join(", ");
  return condition("Updated", false, "Outdated", `pods that do not match the spec yet: ${names}`);
}

function buildTopology(view: ClusterView | null): ClusterCondition<"TopologySatisfied"> {
  const unknown = "the nodes have no zone labels, or the operator is not allowed to read nodes";
  if (view === null) return condition("TopologySatisfied", null, "ZonesUnknown", unknown);
  const voters = view.slots.filter(({ member }) => member?.isLearner === false).length;
  const hasZones = votersByPlace(view, "zones").length > 0;
  const [kind, noun] = hasZones ? (["zones", "zone"] as const) : (["hosts", "node"] as const);
  const [fullest = []] = votersByPlace(view, kind);
  const [first] = fullest;
  // The surge member crowds a place only until it leaves.
  const advice = view.journal.surge === undefined ? `. ${spreadAdvice(view, kind)}` : "";
  const risk =
    first === undefined || voters < 3 || voters - fullest.length >= quorumOf(voters)
      ? null
      : `${noun} ${placeOf(view, first, kind)} has ${fullest.length} of ${voters} voters: ` +
        `if that ${noun} fails, the cluster loses its quorum${advice}`;
  if (!hasZones) {
    const message = risk === null ? unknown : `${unknown}. The ${risk}`;
    return condition("TopologySatisfied", null, "ZonesUnknown", message);
  }
  if (risk !== null) return condition("TopologySatisfied", false, "ZoneHoldsMajority", risk);
  const spread =
    voters < 3 ? "there are too few voters to spread" : "a quorum remains if any one zone fails";
  return condition("TopologySatisfied", true, "Spread", spread);
}

/**
 * Returns the condition TLSReady, from the first of these that applies:
 * 1. Certificates are being issued or awaited, by the current action or by one that is stuck. A current action that issues them
 *    does not count while the pinned transport is Plaintext.
 * 2. A supplied certificate was rejected.
 * 3. A certificate has expired.
 * 4. The cluster accepts plaintext, or is migrating to or from TLS (`tls-condition.ts`).
 * 5. The certificates are valid.
 */
function buildTls(
  view: ClusterView | null,
  { action, setbacks, problems }: Outcome,
): ClusterCondition<"TLSReady"> {
  const expired = problems.find(({ reason }) => reason === "CertificateExpired");
  const isIssuing = action.kind === "createCa" || action.kind === "issue";
  // While the members still use plaintext, the condition reports the move to TLS instead.
  if (isIssuing && view?.journal.pinned.transport !== "Plaintext")
    return condition("TLSReady", false, "Issuing", "certificates are being issued");
  if (action.kind === "wait" && action.reason === "AwaitCertificate")
    return condition("TLSReady", false, action.reason, action.message);
  // `setbacks` are the actions that the plan skips because they do not work.
  for (const { action: stuck, wait } of setbacks) {
    if (wait.reason === "AwaitCertificate")
      return condition("TLSReady", false, wait.reason, wait.message);
    if (stuck.kind === "createCa" || stuck.kind === "issue")
      return condition("TLSReady", false, "Issuing", wait.message);
  }
  const refused = view === null ? null : suppliedCertificateProblem(view);
  if (refused !== null)
    return condition(
      "TLSReady",
      false,
      "RefusedCertificate",
      `${refused}; ${expired?.message ?? "members continue with their current certificates"}`,
    );
  if (expired !== undefined)
    return condition("TLSReady", false, "CertificateExpired", expired.message);
  const transport = view === null ? null : buildTransportCondition(view);
  if (transport !== null) return transport;
  const change = view === null ? null : describeCaChange(view);
  return change === null
    ? condition("TLSReady", true, "Issued", "all certificates are valid")
    : condition("TLSReady", true, "ReplacingAuthority", change);
}

/**
 * Returns the condition QuorumLost. The condition is only a report, and the administrator decides what to do.
 * - False, "None": the cluster has a quorum, or is not expected to take writes because it is frozen, not started, or scaled to 0.
 * - False, "Transient": no quorum answers, but a member knows a leader, or `LOST_AFTER_MS` has not passed yet.
 * - True, "Transient": that time has passed, but a missing or pending pod may still start and bring the quorum back.
 * - True, "Suspected": that time has passed although all pods are there, or too many voters have empty disks.
 */
function buildQuorumLost(
  observed: ObservedState,
  view: ClusterView | null,
  available: Observation,
): ClusterCondition<"QuorumLost"> {
  if (
    view === null ||
    available.status === "True" ||
    available.reason === "Frozen" ||
    !expectsQuorum(view) ||
    view.journal.size === 0
  )
    return condition(
      "QuorumLost",
      false,
      "None",
      available.status === "True"
        ? "the cluster has a quorum"
        : "the cluster is not expected to take writes now",
    );
  const previousAvailable = findCondition(observed.cluster.status?.conditions, "Available");
  const unavailableSinceMs =
    previousAvailable?.status === "False"
      ? Date.parse(previousAvailable.lastTransitionTime)
      : observed.now;
  // If too many voters have empty disks, the quorum cannot come back, so there is no reason to wait for `LOST_AFTER_MS`.
  const hasTooManyEmptyDisks = emptiedMajority(view).length > 0;
  const isTooEarly = observed.now - unavailableSinceMs < LOST_AFTER_MS || isStarting(view);
  if (hasLeader(view) || (isTooEarly && !hasTooManyEmptyDisks))
    return condition(
      "QuorumLost",
      false,
      "Transient",
      "no quorum answers at the moment, but the quorum is not considered lost yet",
    );
  const hasPendingPod = view.slots.some(
    ({ pod }) => pod === null || pod.status?.phase === "Pending",
  );
  const best = bestSurvivor(view);
  const hint =
    best === null
      ? "no member has reported the contents of its disk"
      : `if the other members are lost for good, ${REMEDIES.recoverQuorum(best.name)}. The cluster then continues with the data of ${best.name}`;
  return condition(
    "QuorumLost",
    true,
    hasPendingPod && !hasTooManyEmptyDisks ? "Transient" : "Suspected",
    `${hasTooManyEmptyDisks ? "too many voters have empty disks" : "a majority of the voters are not responding"}; ${hint}`,
  );
}

/** Whether the operator has only just started the members. The time for which it had stopped them was no outage. */
function isStarting(view: ClusterView): boolean {
  const { operation } = view.journal;
  const previous = findCondition(view.observed.cluster.status?.conditions, "QuorumLost");
  return (
    operation !== null &&
    hasTrait(operation, "startsOrStops") &&
    previous?.status !== "True" &&
    stepMs(view, operation) < LOST_AFTER_MS
  );
}
