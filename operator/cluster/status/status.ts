/**
 * Builds the status of a QuorateCluster, which each reconcile writes.
 *
 * `journal.pinned` has the inputs of the pod template besides the spec, such as the version. They are stored in the journal so
 * that an upgrade of the operator does not change them.
 */
import { timeText } from "../../../src/base/time-text.ts";
import { versionInTag } from "../../../src/base/version.ts";
import type { MemberStatus, OperationStatus, QuorateClusterStatus } from "../../api/gen/types.ts";
import { roundedQuantity } from "../../api/quantity.ts";
import type { Action } from "../model/action.ts";
import { doubtOf, lastComparison } from "../model/doubts.ts";
import { buildConditions } from "./conditions.ts";
import { imageOf } from "../objects/stateful-set.ts";
import { type ObservedState, specOf, valueOf } from "../model/observed-state.ts";
import { capacityOf } from "../model/volumes.ts";
import type { Operation } from "../model/journal.ts";
import { CLUSTER_LABEL } from "../model/names.ts";
import { isReady, isTerminating } from "../model/kube-types.ts";
import { describePod } from "../plan/pod-diagnosis.ts";
import { expectsQuorum } from "../plan/repair/quorum-recovery.ts";
import { followingState } from "./following.ts";
import { orphanedUsersOf } from "./orphaned-users.ts";
import { setAsideStatusOf } from "./set-aside.ts";
import { endpointOf, memberEndpointsOf } from "./tls-condition.ts";
import {
  type MemberSlot,
  type ClusterView,
  memberClaims,
  revisionOf,
  updateRevision,
} from "../model/cluster-view.ts";
import type { Outcome } from "./problems.ts";
import { onOutdatedVolumes } from "../model/proven-volumes.ts";

/** Significant digits of a database's size. With more, each write of a client would change the status. */
const SIZE_DIGITS = 2;
const QUOTA_DIGITS = 4;

const VERSION_ORDER = new Intl.Collator("en", { numeric: true });

/** `view` is null while the cluster has no journal. The status then has little more than the pod counts and the conditions. */
export function buildStatus(
  observed: ObservedState,
  view: ClusterView | null,
  outcome: Outcome,
): QuorateClusterStatus {
  const { action } = outcome;
  const { cluster } = observed;
  const pods = [...observed.pods.values()].filter((pod) => !isTerminating(pod));
  const conditions = buildConditions(observed, view, outcome);
  const readyReplicas = pods.filter(isReady).length;
  const base: QuorateClusterStatus = {
    observedGeneration: cluster.metadata.generation ?? 1,
    ...(observed.defaults.lease === undefined ? {} : { operatorLease: observed.defaults.lease }),
    replicas: pods.length,
    readyReplicas,
    readyMembers: `${readyReplicas}/${specOf(cluster).replicas}`,
    selector: `${CLUSTER_LABEL}=${cluster.metadata.name}`,
    conditions,
  };
  if (view === null) return base;
  const { journal, spec } = view;
  // Null unless this cluster follows another one.
  const following = followingState(view, action);
  // Sorted, so that `status.version` is the oldest version that a member runs.
  const versions = view.slots
    .flatMap(({ boot }) => boot?.version ?? [])
    .toSorted(VERSION_ORDER.compare);
  // The members whose volumes do not match the spec, for example in their storage class.
  const outdatedVolumes = onOutdatedVolumes(view).map(({ name }) => name);
  const alarms = valueOf(observed.alarms) ?? [];
  return {
    ...base,
    ...(journal.clusterId === null ? {} : { clusterID: journal.clusterId }),
    incarnation: journal.incarnation,
    updatedReplicas: countUpdatedPods(view),
    ...(versions[0] === undefined ? {} : { version: versions[0] }),
    ...commitAndStoreFormatOf(view.slots),
    targetVersion: versionInTag(journal.pinned.version),
    image: imageOf(spec, journal.pinned),
    layoutRevision: journal.pinned.layoutRevision,
    ...(view.leader === null ? {} : { leader: view.leader.name }),
    endpoint: endpointOf(view),
    endpoints: memberEndpointsOf(view),
    ...dbSizeAndQuotaOf(view.slots),
    ...volumeSizeOf(view),
    ...(outdatedVolumes.length === 0 ? {} : { outdatedVolumes }),
    accessMode: spec.storage.accessMode,
    alarms: alarms.map(({ alarm, memberId }) => `${alarm} ${memberId}`),
    ...(journal.operation === null
      ? {}
      : { operation: operationStatus(journal.operation, action) }),
    members: view.slots.map((slot) => memberStatus(view, slot)),
    ...lastBackupOf(observed),
    ...comparisonOf(view, outcome),
    ...orphanedUsersOf(observed),
    ...setAsideStatusOf(view),
    ...(journal.lineage === undefined ? {} : { lineage: journal.lineage }),
    ...(observed.archive === null ? {} : { archive: observed.archive.status }),
    ...(following?.status == null ? {} : { follow: following.status }),
  };
}

/** Returns the number of pods that have the template that the spec asks for, even if the rollout of that template has failed. */
function countUpdatedPods(view: ClusterView): number {
  // A revision here is the StatefulSet's name for a template. After a failed rollout, the StatefulSet goes back to the last good
  // template, so only the journal knows the revision that the spec asks for.
  const wantedRevision = view.journal.failed?.revision ?? updateRevision(view);
  if (wantedRevision === null) return 0;
  return view.slots.filter(({ pod }) => pod !== null && revisionOf(pod) === wantedRevision).length;
}

/** Returns the largest database and the smallest quota among the members that answer. */
function dbSizeAndQuotaOf(
  slots: readonly MemberSlot[],
): Pick<QuorateClusterStatus, "dbSize" | "dbQuota"> {
  const states = slots.flatMap(({ state }) => state ?? []);
  if (states.length === 0) return {};
  const size = Math.max(...states.map(({ dbSize }) => dbSize));
  const quota = Math.min(...states.map(({ dbSizeQuota }) => dbSizeQuota));
  return {
    dbSize: roundedQuantity(size, SIZE_DIGITS),
    ...(quota > 0 ? { dbQuota: roundedQuantity(quota, QUOTA_DIGITS) } : {}),
  };
}

function volumeSizeOf(view: ClusterView): { readonly volumeSize?: string } {
  const [smallest] = memberClaims(view).toSorted((a, b) => capacityOf(a) - capacityOf(b));
  const size = smallest?.status?.capacity?.storage;
  return size === undefined ? {} : { volumeSize: size };
}

/** While the operation waits, the status shows the reason for the wait in place of the step. */
function operationStatus(operation: Operation, action: Action): OperationStatus {
  const { id, type, step, attempts, startedAt, deadline } = operation;
  return {
    id,
    type,
    ...("member" in operation ? { member: operation.member } : {}),
    step: action.kind === "wait" ? action.reason : step,
    ...(action.kind === "wait" ? { message: action.message } : {}),
    attempts,
    startedAt,
    ...(deadline === null ? {} : { deadline }),
  };
}

function memberStatus(view: ClusterView, slot: MemberSlot): MemberStatus {
  const { pod, member, claim, state, boot, name } = slot;
  const node = pod?.spec?.nodeName;
  const zone = node === undefined ? undefined : view.observed.zones.get(node);
  const id = member?.id ?? boot?.memberId ?? null;
  const ready = pod !== null && isReady(pod);
  return {
    name,
    ...(id === null ? {} : { id }),
    role: member === null ? "None" : member.isLearner ? "Learner" : "Voter",
    phase: phaseOf(view, slot),
    ready,
    ...(ready ? {} : { reason: describePod(view, slot) }),
    leader: view.leader?.name === name,
    ...(doubtOf(view, slot)?.isFenced === true ? { outvoted: true } : {}),
    ...(boot === null ? {} : { version: boot.version }),
    ...(boot?.commit === undefined ? {} : { commit: boot.commit }),
    ...(node === undefined ? {} : { node }),
    ...(zone === undefined ? {} : { zone }),
    ...(claim?.metadata.uid === undefined ? {} : { pvcUID: claim.metadata.uid }),
    ...(state === null ? {} : { dbSize: roundedQuantity(state.dbSize, SIZE_DIGITS) }),
    ...logPositionOf(view, slot),
    recreates: view.journal.recreates[name]?.count ?? 0,
  };
}

/**
 * Returns the position of the member's last log entry, but only while the cluster has no leader. The administrator may then need
 * the position to choose a survivor. At other times, the position would change the status with every write.
 */
function logPositionOf(
  view: ClusterView,
  { boot }: MemberSlot,
): Pick<MemberStatus, "raftTerm" | "raftIndex"> {
  // The member list is read linearizably, which succeeds only if there is a leader.
  const hasLeader =
    view.memberList !== null || view.slots.some((slot) => slot.boot?.leader != null);
  // No quorum is expected of a new cluster that has not started yet.
  if (hasLeader || !expectsQuorum(view) || boot === null) return {};
  const { lastTerm, lastIndex } = boot;
  return {
    ...(lastTerm === null ? {} : { raftTerm: lastTerm }),
    ...(lastIndex === null ? {} : { raftIndex: lastIndex }),
  };
}

function phaseOf(view: ClusterView, { pod, boot, name }: MemberSlot): MemberStatus["phase"] {
  if (pod === null) return "Pending";
  if (isTerminating(pod)) return "Terminating";
  if (boot !== null) return boot.phase;
  // `observed.members` has every member that the operator has asked for its report, whether or not it has answered.
  return view.observed.members.has(name) && pod.status?.phase === "Running"
    ? "Unreachable"
    : "Pending";
}

/** A claim's annotation can say that its member differs although a new journal has no comparison yet. */
function comparisonOf(
  view: ClusterView,
  { problems }: Outcome,
): Pick<QuorateClusterStatus, "comparison"> {
  const membersDiffer = problems.some(({ reason }) => reason === "MembersDiffer");
  const last = lastComparison(view);
  if (last === null) return membersDiffer ? { comparison: { membersDiffer } } : {};
  return { comparison: { lastTime: timeText(Date.parse(last.at)), membersDiffer } };
}

function lastBackupOf({ backups }: ObservedState): Pick<QuorateClusterStatus, "backup"> {
  const done = backups
    .filter(({ status }) => status?.phase === "Complete" && status.completedAt !== undefined)
    .toSorted((a, b) => (b.status?.completedAt ?? "").localeCompare(a.status?.completedAt ?? ""));
  const [newest] = done;
  if (newest?.status === undefined) return {};
  const { completedAt, revision } = newest.status;
  return {
    backup: {
      name: newest.metadata.name,
      ...(completedAt === undefined ? {} : { lastSuccess: completedAt }),
      ...(revision === undefined ? {} : { revision }),
    },
  };
}

/**
 * Returns what the members report about their software and data:
 * - `commit` is the Git commit of their build. It is absent unless all members that answer report the same one.
 * - `storeFormat` is the newest format of their stores. It is absent unless every member reports its format.
 */
function commitAndStoreFormatOf(slots: readonly MemberSlot[]): {
  commit?: string;
  storeFormat?: number;
} {
  const [commit, ...otherCommits] = new Set(
    slots.flatMap(({ boot }) => (boot === null ? [] : [boot.commit])),
  );
  // `needs.store` is the format of the member's store, which a release must be able to read to run on it.
  const formats = slots.flatMap(({ boot }) => boot?.needs?.store ?? []);
  const areAllFormatsKnown = formats.length > 0 && formats.length === slots.length;
  return {
    ...(commit === undefined || otherCommits.length > 0 ? {} : { commit }),
    ...(areAllFormatsKnown ? { storeFormat: Math.max(...formats) } : {}),
  };
}
