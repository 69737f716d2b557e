/**
 * Builds the `ClusterView`, from which the operator plans its next action in each reconcile. The view arranges the observed state
 * by member: its pod, its claim, its entry in the member list, its health, and whether it leads. The other functions answer
 * questions about a view, such as whether a member may be removed.
 */
import { type BootFile, type BootReport, isSidelined } from "../../../src/api/boot.ts";
import { MEMBER_STATES, type StateTraits, toMemberState } from "../../../src/api/member-states.ts";
import { assertDefined } from "../../../src/base/assert.ts";
import type { MemberEntry, MemberState } from "../../members/port.ts";
import type { DefaultedClusterSpec } from "../../api/gen/types.ts";
import { type ObservedState, valueOf, isFollowing, isStaleReplica } from "./observed-state.ts";
import { copySeconds } from "./copy-time.ts";
import { isFrozen } from "./freeze.ts";
import type { Journal } from "./journal.ts";
import {
  CONTAINER,
  PEER_PORT,
  RESIZING_ANNOTATION,
  REVISION_LABEL,
  claimName,
  claimOrdinalOf,
  ordinalOf,
  podHost,
  podName,
} from "./names.ts";
import {
  type Claim,
  type Pod,
  isReady,
  isTerminating,
  type ContainerStatus,
  isBeingRestored,
} from "./kube-types.ts";
import {
  type RunningMember,
  type Transport,
  advertisedBy,
  isSameAddress,
  schemeOf,
  transportOf,
  wantedTransport,
} from "./transport.ts";

/** A member may be this many log entries behind and still count as healthy, or be promoted. */
const LAG_MAX = 1_000;
/**
 * How long a running voter must be unhealthy before the operator assumes that it no longer serves (see `mayServe`). This is
 * longer than an election, a few calls that time out, and the probes that make a pod ready again.
 */
const UNHEALTHY_GRACE_MS = 60_000;

/** A slot is one ordinal of the StatefulSet, with its pod, claim, and member. */
export interface MemberSlot {
  readonly ordinal: number;
  /** Name of the pod and of the member. */
  readonly name: string;
  /** The peer URL in the member list. For a new member, the URL that the member will get. */
  readonly peerUrl: string;
  readonly pod: Pod | null;
  /** Whether the running pod serves TLS, plaintext, or both; null if there is no pod. */
  readonly transport: Transport | null;
  readonly claim: Claim | null;
  /** The entry in the member list. Null if the list has no member at this peer URL, or could not be read. */
  readonly member: MemberEntry | null;
  /** The member's answer to `GET /boot`, which it gives even before it serves clients. Null if the member did not answer. */
  readonly boot: BootReport | null;
  /** The status that the member reports over gRPC, such as its leader and log indexes. Null if it is unknown. */
  readonly state: MemberState | null;
  /**
   * Whether this is a voter on which a quorum can rely: its pod is ready, and it knows a leader, answers linearizable reads, is
   * not far behind, and is not fenced by a user. `mayBeUnready` and `mayFailReads` have the exceptions.
   */
  readonly isHealthy: boolean;
  /**
   * Whether the member reports that it is much slower than its peers. An impaired member can still be healthy, because a
   * quorum can rely on it.
   */
  readonly isImpaired: boolean;
}

export interface ClusterView {
  readonly observed: ObservedState;
  readonly journal: Journal;
  /** The spec that the operator has accepted, which may be older than the spec of the QuorateCluster. */
  readonly spec: DefaultedClusterSpec;
  /** Every ordinal below the journal's size, or with a pod, a claim or a member. */
  readonly slots: readonly MemberSlot[];
  /** Null if the member list could not be read. */
  readonly memberList: readonly MemberEntry[] | null;
  readonly voters: readonly MemberEntry[];
  readonly learners: readonly MemberEntry[];
  /** Members with a peer URL that belongs to no pod. */
  readonly unknownMembers: readonly MemberEntry[];
  readonly leader: MemberSlot | null;
}

export function buildView(observed: ObservedState, journal: Journal): ClusterView {
  const memberList = valueOf(observed.memberList);
  const states = [...observed.members.values()].flatMap(({ state }) => valueOf(state) ?? []);
  const highestRaftIndex = states.reduce((most, { raftIndex }) => Math.max(most, raftIndex), 0);
  const slots = slotOrdinals(observed, journal, memberList).map((ordinal) =>
    buildSlot(observed, journal, memberList, ordinal, highestRaftIndex),
  );
  const belongsToSlot = (url: string): boolean =>
    slots.some(({ peerUrl }) => isSameAddress(peerUrl, url));
  const members = memberList ?? [];
  return {
    observed,
    journal,
    spec: journal.accepted.spec,
    slots,
    memberList,
    voters: members.filter(({ isLearner }) => !isLearner),
    learners: members.filter(({ isLearner }) => isLearner),
    unknownMembers: members.filter(({ peerUrls }) => !peerUrls.some(belongsToSlot)),
    leader: leaderOf(slots),
  };
}

function slotOrdinals(
  observed: ObservedState,
  journal: Journal,
  memberList: readonly MemberEntry[] | null,
): number[] {
  const { name } = observed.cluster.metadata;
  const found = new Set<number>(Array.from({ length: journal.size }, (_, at) => at));
  const add = (ordinal: number | null): void => {
    if (ordinal !== null) found.add(ordinal);
  };
  for (const pod of observed.pods.keys()) add(ordinalOf(name, pod));
  for (const claim of observed.claims.keys()) add(claimOrdinalOf(name, claim));
  for (const { peerUrls } of memberList ?? []) add(ordinalOfUrls(observed, journal, peerUrls));
  return [...found].toSorted((a, b) => a - b);
}

function ordinalOfUrls(
  observed: ObservedState,
  journal: Journal,
  peerUrls: readonly string[],
): number | null {
  const { name } = observed.cluster.metadata;
  for (const url of peerUrls) {
    const host = /^https?:\/\/([^.:/]+)\./.exec(url)?.[1];
    const ordinal = host === undefined ? null : ordinalOf(name, host);
    if (ordinal !== null && isSameAddress(peerUrlOf(observed, journal, ordinal), url))
      return ordinal;
  }
  return null;
}

/**
 * Returns the peer URL for a new member. An existing member may still have the other scheme while the cluster moves to TLS or
 * away from it. So only the host and the port identify a member.
 */
export function peerUrlOf(observed: ObservedState, journal: Journal, ordinal: number): string {
  const { name, namespace } = observed.cluster.metadata;
  const key = { name, namespace: assertDefined(namespace, "a cluster has a namespace") };
  const scheme = advertisedBy(journal.pinned.transport);
  const host = podHost(key, podName(name, ordinal), journal.pinned.clusterDomain);
  return `${scheme}://${host}:${PEER_PORT}`;
}

function buildSlot(
  observed: ObservedState,
  journal: Journal,
  memberList: readonly MemberEntry[] | null,
  ordinal: number,
  highestRaftIndex: number,
): MemberSlot {
  const cluster = observed.cluster.metadata.name;
  const name = podName(cluster, ordinal);
  const ownUrl = peerUrlOf(observed, journal, ordinal);
  const isOwn = (url: string): boolean => isSameAddress(url, ownUrl);
  const answers = observed.members.get(name);
  const boot = valueOf(answers?.boot);
  const state = valueOf(answers?.state);
  const member = memberList?.find(({ peerUrls }) => peerUrls.some(isOwn)) ?? null;
  const pod = observed.pods.get(name) ?? null;
  const isListedAndRunning =
    member !== null &&
    pod !== null &&
    !isTerminating(pod) &&
    (isReady(pod) || mayBeUnready(observed, journal, boot));
  // The pod answers as the listed member, knows a leader, is not far behind, and has answered a linearizable read.
  const isServing =
    isListedAndRunning &&
    state !== null &&
    state.memberId === member.id &&
    state.leader !== null &&
    state.appliedIndex + LAG_MAX >= highestRaftIndex &&
    (answers?.linearizableRead.known === true || mayFailReads(observed));
  // `counts` says whether a quorum can rely on a member in the state that it reports. The member knows that several seconds
  // before the kubelet's probes do.
  const isReliable = isServing && traitsOf(boot).counts;
  return {
    ordinal,
    name,
    peerUrl: member?.peerUrls.find(isOwn) ?? ownUrl,
    pod,
    transport: pod === null ? null : (transportOf(pod, CONTAINER) ?? journal.pinned.transport),
    claim: observed.claims.get(claimName(cluster, ordinal)) ?? null,
    member,
    boot,
    state,
    isHealthy: isReliable && !member.isLearner && !isFencedByUser(journal, name),
    isImpaired: boot?.isImpaired === true,
  };
}

/**
 * Whether the member can be healthy with an unready pod. An impaired member becomes ready as soon as the quorum needs it, and a
 * read replica whose data is too old is unready although nothing is wrong with the member.
 */
function mayBeUnready(observed: ObservedState, journal: Journal, boot: BootReport | null): boolean {
  return boot?.isImpaired === true || isStaleReplica(observed, journal.pinned.follow);
}

/** Whether healthy members can fail linearizable reads. A following cluster needs its source, and a frozen one rejects them. */
function mayFailReads(observed: ObservedState): boolean {
  return isFollowing(observed) || isFrozen(observed);
}

/**
 * Returns the traits of the state in a boot report, such as "serving" or "impaired". A state that this operator does not know
 * counts as one of these two.
 */
function traitsOf(boot: BootReport | null): StateTraits {
  const assumed = boot?.isImpaired === true ? "impaired" : "serving";
  return MEMBER_STATES[toMemberState(boot?.state ?? "") ?? assumed];
}

/** Whether the member is healthy, but would give leadership away because its peers are nearer to each other. */
export function isDistant({ boot }: MemberSlot): boolean {
  return boot?.state === "distant";
}

/** The members to which leadership may be transferred. */
export function leadershipCandidatesOf({ slots, leader }: ClusterView): MemberSlot[] {
  return slots.filter((slot) => slot.isHealthy && slot !== leader && traitsOf(slot.boot).mayLead);
}

/** The member that calls itself the leader in the highest term. */
function leaderOf(slots: readonly MemberSlot[]): MemberSlot | null {
  const terms = slots.map(({ state }) => state?.raftTerm ?? 0);
  const term = Math.max(0, ...terms);
  return (
    slots.find(
      ({ state }) => state !== null && state.raftTerm === term && state.leader === state.memberId,
    ) ?? null
  );
}

/** Returns the transport of each pod and the scheme of its peer URL, from which a move to TLS or away from it is planned. */
export function runningMembersOf({ slots }: ClusterView): readonly RunningMember[] {
  return slots
    .filter(({ pod, member }) => pod !== null || member !== null)
    .map(({ name, transport, member, peerUrl }) => ({
      name,
      runs: transport,
      url: member === null ? null : schemeOf(peerUrl),
    }));
}

/** Whether a member has certificates, or will get them. */
export function isWithTls(view: ClusterView): boolean {
  const { spec, journal, slots } = view;
  const planned = [wantedTransport(spec), journal.pinned.transport];
  return [...planned, ...slots.flatMap(({ transport }) => transport ?? [])].some(
    (one) => one !== "Plaintext",
  );
}

export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

/** The number of healthy voters. `without`: name of a member that does not count. */
export function healthyVoters(view: ClusterView, without: string | null = null): number {
  return view.slots.filter(({ isHealthy, name }) => isHealthy && name !== without).length;
}

/**
 * Whether this voter might still serve: it is healthy, or it runs and has been unhealthy for less than `UNHEALTHY_GRACE_MS`.
 *
 * `isHealthy` comes from a single observation, which may be wrong. One bad observation is reason enough to delay an action. A
 * decision that gives up the member's copy of the data asks this function instead.
 */
export function mayServe({ observed, journal }: ClusterView, slot: MemberSlot): boolean {
  const { member, pod, boot, name } = slot;
  if (slot.isHealthy) return true;
  if (member === null || member.isLearner || isFencedByUser(journal, name)) return false;
  if (pod === null || isTerminating(pod) || isDown(slot)) return false;
  // A sidelined member runs, but stays out of the cluster because it has the wrong disk.
  if (boot !== null && (boot.phase !== "Running" || isSidelined(boot.reason))) return false;
  return (observed.unhealthyMs?.get(member.id) ?? 0) < UNHEALTHY_GRACE_MS;
}

/** Whether the remaining healthy voters form a quorum once this member is removed (rule operator-2 in operator/DESIGN.md). */
export function canRemove(view: ClusterView, slot: MemberSlot): boolean {
  if (view.memberList === null) return false;
  const remaining = view.voters.filter(({ id }) => id !== slot.member?.id).length;
  return remaining > 0 && healthyVoters(view, slot.name) >= quorumOf(remaining);
}

/**
 * Whether this pod may restart, which requires that a quorum remains. With fewer than three voters, no restart leaves a quorum.
 * Those pods must still be able to restart, so the requirement does not apply to them.
 */
export function canRestart(view: ClusterView, slot: MemberSlot): boolean {
  const voters = view.voters.length;
  return (
    view.memberList !== null && (voters < 3 || healthyVoters(view, slot.name) >= quorumOf(voters))
  );
}

/** Whether the learner can be promoted. */
export function isCaughtUp(view: ClusterView, slot: MemberSlot): boolean {
  const { leader } = view;
  if (slot.state === null || leader === null || leader.state === null) return false;
  return slot.state.appliedIndex + LAG_MAX >= leader.state.raftIndex;
}

/**
 * Returns the extra time that a member gets before it counts as late, which is the time to copy the database. Returns 0 unless
 * the member is opening its data or receiving data from the leader.
 */
export function catchUpMs(view: ClusterView, { boot, member }: MemberSlot): number {
  if (boot === null) return 0;
  // A learner always counts as behind, because its distance in entries can mislead. After a restore the log is short, so even an
  // empty learner may be within `LAG_MAX` of the leader, however much data it has to copy.
  const isBehind =
    member?.isLearner === true ||
    (boot.appliedIndex ?? 0) + LAG_MAX < (view.leader?.state?.raftIndex ?? 0);
  const isReceivingData = boot.leader !== null && isBehind;
  return boot.phase === "Starting" || isReceivingData ? copyMs(view) : 0;
}

/** Returns the time that is allowed for reading or writing the largest database once. */
export function copyMs({ slots }: ClusterView): number {
  const largestDbBytes = Math.max(...slots.map(({ state }) => state?.dbSize ?? 0));
  return 1_000 * copySeconds(largestDbBytes);
}

/**
 * Whether the member is still getting further with a copy that it began by `dueAt`, the time at which it would otherwise count as
 * late. Such a copy may take any time. One that begins later may not, so that copies which keep starting over come to an end.
 */
export function isCopyAdvancing(view: ClusterView, { boot }: MemberSlot, dueAt: number): boolean {
  if (boot?.copy === undefined || view.observed.now - boot.copy.ageMs > dueAt) return false;
  if (boot.copy.stage === "snapshot" || boot.phase === "Starting") return true;
  // A member that has caught up applies entries too.
  return (boot.appliedIndex ?? 0) + LAG_MAX < (view.leader?.state?.raftIndex ?? 0);
}

export function slotOf(view: ClusterView, name: string): MemberSlot | null {
  return view.slots.find((slot) => slot.name === name) ?? null;
}

export function bootFileOf(view: ClusterView, name: string): BootFile {
  return view.journal.boot[name] ?? { ticket: null, fence: null };
}

/** Whether a user has fenced this member. Such a member serves nothing, and the operator neither repairs nor restarts it. */
export function isFencedByUser({ boot }: Pick<Journal, "boot">, member: string): boolean {
  return boot[member]?.fencedByUser === true;
}

/** The template revision of a pod. */
export function revisionOf(pod: Pod): string | null {
  return pod.metadata.labels?.[REVISION_LABEL] ?? null;
}

/** Returns the revision of the newest template, or null until the StatefulSet controller has seen that template. */
export function updateRevision(view: ClusterView): string | null {
  const set = view.observed.statefulSet;
  if (set === null || set.status?.updateRevision === undefined) return null;
  const seen = set.status.observedGeneration ?? 0;
  return seen >= (set.metadata.generation ?? 0) ? set.status.updateRevision : null;
}

/** Whether the pod does not match the newest template. That includes a pod whose CPU and memory are still being changed. */
export function hasOutdatedPod(view: ClusterView, { pod }: MemberSlot): boolean {
  const revision = updateRevision(view);
  if (pod === null || revision === null) return false;
  return (
    revisionOf(pod) !== revision || pod.metadata.annotations?.[RESIZING_ANNOTATION] !== undefined
  );
}

/** Returns the claims of current, joining, and hibernating members. Claims that removed members have left are not included. */
export function memberClaims({ slots, journal }: ClusterView): Claim[] {
  // While the cluster hibernates, it has no pods, and `wakeSize` is its earlier size.
  const size = journal.wakeSize ?? journal.size;
  return slots.flatMap(({ claim, pod, member, ordinal }) =>
    claim !== null && (pod !== null || member !== null || ordinal < size) ? [claim] : [],
  );
}

/** The value of `--initial-cluster`. */
export function initialCluster(slots: readonly MemberSlot[]): string {
  return slots.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
}

export function containerOf(pod: Pod): ContainerStatus | null {
  return pod.status?.containerStatuses?.find(({ name }) => name === CONTAINER) ?? null;
}

/**
 * Whether the slot has a pod in which nothing runs, so that deleting the pod stops no member. False if there is nothing to
 * delete, because the pod is missing or already terminating.
 */
export function isDown({ pod, boot }: MemberSlot): boolean {
  // A member that answers runs, even if the pod's status does not say so yet.
  if (pod === null || boot !== null || isTerminating(pod)) return false;
  // Velero is still copying files into the pod's volume, and a deletion would interrupt that.
  if (isBeingRestored(pod)) return false;
  if (pod.status?.phase === "Pending" || pod.status?.phase === "Failed") return true;
  const state = containerOf(pod)?.state;
  return state?.waiting !== undefined || state?.terminated !== undefined;
}
