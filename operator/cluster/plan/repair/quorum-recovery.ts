/**
 * Recovers a cluster that has lost its majority for good, from the survivor, which is the member that the administrator named.
 *
 * The steps of a recovery are:
 * 1. Raise the incarnation in every fence, so that lost members that return later stay out.
 * 2. Give the survivor a boot ticket to continue alone.
 * 3. Delete the claims of the other members, which then join with empty disks. A claim stays if its member returns
 *    with a longer log than was known.
 */
import { type BootFile, CANNOT_FORCE } from "../../../../src/api/boot.ts";
import { hasTrait } from "../../../api/operations.ts";
import { type Action, stalled, wait } from "../../model/action.ts";
import { type Journal, type Operation, isDiskInDoubt } from "../../model/journal.ts";
import { doubtOf } from "../../model/doubts.ts";
import { isTerminating } from "../../model/kube-types.ts";
import { withIdReplaced } from "../../model/lineage.ts";
import { ROLE_LABEL } from "../../model/names.ts";
import { isOnDeletedClaim } from "../../model/safe-copies.ts";
import { begin, finish, proceed } from "../../model/step.ts";
import {
  type MemberSlot,
  type ClusterView,
  bootFileOf,
  quorumOf,
  slotOf,
  isDown,
} from "../../model/cluster-view.ts";
import { deleteDownPod, describePod, lastContainerEndOf } from "../pod-diagnosis.ts";
import { REMEDIES } from "../../model/remedies.ts";
import { restoreAdvice } from "../../model/stored-states.ts";
import { deleteDiscardedClaim, discardedClaims } from "../claim-deletion.ts";

/**
 * Whether there are members that should have a quorum. That is so once the cluster has started. It is also so if `Bootstrap`,
 * which checks existing claims before it issues the first ticket, finds a member's data on one of them.
 */
export function expectsQuorum({ journal: { clusterId, operation }, slots }: ClusterView): boolean {
  const isBeforeFirstTicket = operation?.type === "Bootstrap" && operation.nonce === null;
  return (
    clusterId !== null || (isBeforeFirstTicket && slots.some(({ boot }) => boot?.memberId != null))
  );
}

/**
 * Returns the voters that have lost their data, if the remaining voters are too few for a quorum, and otherwise none. There is no
 * member list without a quorum. So a slot counts as a voter if its fence has a member ID, and its pod is not labeled a learner.
 */
export function emptiedMajority({ journal, slots, memberList }: ClusterView): MemberSlot[] {
  // Empty disks are no loss while a bootstrap, a recovery, or a restore gives the cluster new data (`replacesData`).
  if (memberList !== null || hasTrait(journal.operation, "replacesData")) return [];
  const voters = slots.filter(
    ({ name, pod }) =>
      journal.boot[name]?.fence?.memberId != null &&
      pod?.metadata.labels?.[ROLE_LABEL] !== "learner",
  );
  // A member with an empty disk waits for a ticket. If the operator has issued one, the empty disk is expected.
  const emptied = voters.filter(
    ({ name, boot }) =>
      boot?.phase === "AwaitingTicket" &&
      boot.memberId === null &&
      journal.boot[name]?.ticket === null,
  );
  return voters.length - emptied.length < quorumOf(voters.length) ? emptied : [];
}

/**
 * Returns the member with the newest data, by incarnation, then term, then log index. Returns null if no member reports these. A
 * disk is left out if it is "in doubt", which means that an abandoned restore may have replaced its data. A disk that
 * differs, or belongs to another cluster, comes last.
 */
export function bestSurvivor(view: ClusterView): MemberSlot | null {
  const { journal, slots } = view;
  const isWrong = (slot: MemberSlot): boolean =>
    (doubtOf(view, slot)?.reason ?? "apart") !== "apart";
  const reporting = slots.filter(
    ({ name, boot }) => boot !== null && boot.lastIndex !== null && !isDiskInDoubt(journal, name),
  );
  const [best = null] = reporting.toSorted(
    (a, b) =>
      Number(isWrong(a)) - Number(isWrong(b)) ||
      (b.boot?.incarnation ?? 0) - (a.boot?.incarnation ?? 0) ||
      (b.boot?.lastTerm ?? 0) - (a.boot?.lastTerm ?? 0) ||
      (b.boot?.lastIndex ?? 0) - (a.boot?.lastIndex ?? 0),
  );
  return best;
}

/**
 * Returns the highest incarnation in the journal, its fences, and the members' disks. The disks count because a journal that was
 * created after them, for example because the old one was lost, may not know of their recoveries.
 */
export function incarnationReached({ journal, slots }: ClusterView): number {
  const disksAndFences = slots.flatMap(({ name, boot }) => [boot, journal.boot[name]?.fence]);
  return Math.max(journal.incarnation, ...disksAndFences.map((each) => each?.incarnation ?? 1));
}

/** Returns the changes to the journal that raise the incarnation, so that the fences keep all current disks out. */
export function fencesOfNextIncarnation(
  view: ClusterView,
): Pick<Journal, "incarnation" | "boot" | "clusterId"> {
  const incarnation = incarnationReached(view) + 1;
  const fence = { incarnation, clusterId: null, memberId: null };
  const boot = Object.fromEntries(view.slots.map(({ name }) => [name, { ticket: null, fence }]));
  return { incarnation, boot, clusterId: null };
}

/**
 * Fences all members, and gives the survivor its ticket. `task` is the UID of the QuorateTask, or null if the operator recovers
 * on its own because nothing can be lost.
 */
export function beginQuorumRecovery(
  view: ClusterView,
  survivor: MemberSlot,
  task: string | null,
): Action {
  const { name: member, peerUrl } = survivor;
  const nonce = view.observed.entropy;
  // The claims of all other members, which `deleteOtherDisks` deletes after the survivor has recovered.
  const discarded = discardedClaims(view, {
    keeps: survivor,
    isAsked: task !== null,
    stopsLater: false,
  });
  const fenced = fencesOfNextIncarnation(view);
  const { incarnation } = fenced;
  const file: BootFile = {
    ticket: {
      mode: "forceNew",
      nonce,
      incarnation,
      clusterId: survivor.boot?.clusterId ?? view.journal.clusterId,
      initialCluster: `${member}=${peerUrl}`,
    },
    fence: { incarnation, clusterId: null, memberId: null },
  };
  return begin(
    view,
    { type: "RecoverQuorum", step: "RaiseFences", member, nonce, ...discarded },
    {
      ...fenced,
      boot: { ...fenced.boot, [member]: file },
      lineage: withIdReplaced(view.journal, view.observed.now),
    },
    task,
  );
}

/** Returns the command that recovers from the newest disk, for the end of a message. */
export function recoveryCommand(view: ClusterView): string {
  const { name, namespace = "" } = view.observed.cluster.metadata;
  const survivor = bestSurvivor(view)?.name ?? "MEMBER";
  return REMEDIES.recoverCommand(name, namespace, survivor);
}

export function planQuorumRecoveryStep(
  view: ClusterView,
  operation: Operation<"RecoverQuorum">,
): Action {
  const survivor = slotOf(view, operation.member);
  if (survivor === null || survivor.pod === null)
    return wait("AwaitPod", `${operation.member}, the chosen survivor, has no pod`);
  const { boot } = survivor;
  // The survivor reports the nonce of its ticket once it has used that ticket.
  if (boot === null || boot.usedNonce !== operation.nonce || boot.memberId === null)
    return planSurvivorStart(view, operation, survivor);
  // The survivor has recovered. One write of the journal revokes its ticket, and records the IDs of the cluster and the member.
  const isRecoveryRecorded =
    view.journal.clusterId !== null && bootFileOf(view, survivor.name).ticket === null;
  if (!isRecoveryRecorded) {
    const { incarnation } = view.journal;
    const { clusterId, memberId } = boot;
    const file: BootFile = { ticket: null, fence: { incarnation, clusterId, memberId } };
    const newIds = { clusterId, boot: { ...view.journal.boot, [survivor.name]: file } };
    return proceed(view, operation, { step: "VerifyReads" }, newIds);
  }
  // If the survivor's disk was copied from another namespace, the member list still has the peer URL of the original pod.
  const [entryWithOldUrl] = view.unknownMembers.filter(({ id }) => id === boot.memberId);
  if (entryWithOldUrl !== undefined)
    return { kind: "memberMove", id: entryWithOldUrl.id, peerUrl: survivor.peerUrl };
  // The member list may come from the old cluster as long as its members serve.
  const unfenced = view.slots.find((slot) => slot !== survivor && slot.isHealthy);
  if (unfenced !== undefined)
    return wait("AwaitSurvivor", `${unfenced.name} has not stopped serving the old data yet`);
  if (!survivor.isHealthy)
    return wait(
      "AwaitSurvivor",
      `${survivor.name} does not answer reads yet: ${describePod(view, survivor)}`,
    );
  return (
    deleteOtherDisks(view, operation) ??
    finish(view, "Done", `${survivor.name} continues as cluster ${view.journal.clusterId}`)
  );
}

/** Plans the next action while the survivor has not yet started with its ticket. */
function planSurvivorStart(
  view: ClusterView,
  operation: Operation<"RecoverQuorum">,
  survivor: MemberSlot,
): Action {
  const { name, pod, boot } = survivor;
  // A member that its peers have rejected keeps exiting, and the kubelet may wait for minutes before the next start. Deleting the
  // pod skips that wait. To do so only once, the pod must be older than the operation. Its creation time is rounded down to
  // seconds, so one second is added.
  const isOlderThanOperation =
    Date.parse(pod?.metadata.creationTimestamp ?? "") + 1_000 <= Date.parse(operation.startedAt);
  // If the survivor's claim is being deleted, only the pod still keeps the data from being lost.
  const mayDelete = isOlderThanOperation && !isOnDeletedClaim(view, survivor);
  if (pod !== null && mayDelete && isDown(survivor)) {
    const hasExitedBefore = lastContainerEndOf(pod) !== null;
    if (hasExitedBefore) return deleteDownPod(pod);
  }
  const why = describePod(view, survivor);
  const cannotContinueAlone =
    boot?.phase === "AwaitingTicket" || boot?.reason.startsWith(CANNOT_FORCE) === true;
  return cannotContinueAlone
    ? stalled(
        "AwaitSurvivor",
        `${name} cannot continue alone: ${why}. ${REMEDIES.recoverWithAnother()}, or ${restoreAdvice(view.observed)}`,
      )
    : wait("AwaitSurvivor", `${name} has not recovered as a single member yet: ${why}`);
}

/**
 * Deletes the claims whose loss the administrator has acknowledged, and their pods, one at a time. Returns null if none is left.
 * It does not wait until a pod is gone, since the pod's node may be dead.
 */
function deleteOtherDisks(view: ClusterView, operation: Operation<"RecoverQuorum">): Action | null {
  for (const slot of view.slots) {
    const { name, claim, pod, member } = slot;
    const isSurvivor = name === operation.member;
    const isInMemberList = member !== null;
    if (isSurvivor || isInMemberList || claim === null) continue;
    const uid = claim.metadata.uid ?? "";
    if (!operation.claimUids.includes(uid)) continue;
    const deletion = isTerminating(claim) ? null : deleteDiscardedClaim(view, slot);
    if (deletion !== null) return deletion;
    if (isTerminating(claim) && pod !== null && !isTerminating(pod))
      return { kind: "deletePod", name: pod.metadata.name, uid: pod.metadata.uid ?? "" };
  }
  return null;
}
