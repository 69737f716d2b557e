/**
 * Plans the steps that bring a cluster to `spec.replicas` members, one member at a time. Each planner returns the operator's next
 * action, or null if it has none.
 *
 * Four counts matter, which are equal in a cluster at rest:
 *
 * - `spec.replicas` is the number of members that the user asks for.
 * - `neededMembers` is the number that the cluster needs for now, which may be higher while members are being replaced.
 * - `journal.size` is the number of pods.
 * - `voters.length` is the number of members that have joined and vote.
 *
 * To scale out, the operator raises `journal.size` by one, and the new pod then joins in the operation `AddMember`. To scale in,
 * it begins the operation `RemoveMember` for the highest ordinal.
 */
import { type Action, stalled, awaitMemberList } from "../../model/action.ts";
import { durationMs } from "../../../../src/process/duration.ts";
import { lastComparison } from "../../model/doubts.ts";
import { isTerminating, unreadySince } from "../../model/kube-types.ts";
import { neededMembers, whyRemovalIsUnsafe } from "../../model/safe-copies.ts";
import { deletesClaim } from "./remove-member.ts";
import { begin, write } from "../../model/step.ts";
import { mayBlockReplacementPod } from "../../model/surge.ts";
import { isPartlyReplaced } from "./abandoned-replacement.ts";
import { planAnnouncement } from "./add-member.ts";
import { awaitComparison } from "../repair/comparison-requests.ts";
import { blockingAlarms } from "../repair/space-repair.ts";
import {
  type MemberSlot,
  type ClusterView,
  canRemove,
  healthyVoters,
  quorumOf,
} from "../../model/cluster-view.ts";
import { REMEDIES } from "../../model/remedies.ts";
import { deleteMemberClaim, isClaimKept } from "../claim-deletion.ts";

/**
 * Begins the join of a pod that is not a voter yet. The operation begins only when its first step is possible, because no other
 * operation can begin until the join ends.
 */
export function planJoinStart(view: ClusterView): Action | null {
  if (view.memberList === null) return awaitMemberList();
  if (view.unknownMembers.length > 0) {
    const urls = view.unknownMembers.flatMap(({ peerUrls }) => peerUrls).join(", ");
    return stalled(
      "Stranger",
      `the cluster has a member without a pod: ${urls}. ${REMEDIES.removeStranger()}`,
    );
  }
  const learner = view.slots.find(({ member }) => member?.isLearner === true);
  if (learner !== undefined) return beginJoin(view, learner);
  // A slot should have a member if the StatefulSet includes it, and a scale-in is not about to remove it.
  const wantedSlotCount = Math.min(view.journal.size, neededMembers(view));
  // An abandoned replacement may have removed a member and left its claim. That pod cannot join until the old claim is gone.
  const withoutMember = view.slots.filter(
    (slot) =>
      slot.member === null && slot.ordinal < wantedSlotCount && !isPartlyReplaced(view, slot),
  );
  // Begin the first join that is possible now. If all have to wait, report the wait of the first.
  let firstWait: Action | null = null;
  for (const slot of withoutMember) {
    // The first step of a join adds the member to the member list as a learner.
    const firstStep = planAnnouncement(view, slot);
    if (firstStep.kind !== "wait") return beginJoin(view, slot);
    firstWait ??= firstStep;
  }
  return firstWait;
}

function beginJoin(view: ClusterView, { name }: MemberSlot): Action {
  return begin(view, {
    type: "AddMember",
    step: "Announce",
    member: name,
    memberId: null,
    nonce: null,
    abandoned: null,
  });
}

/**
 * Continues scaling until the number of voters is odd and every pod is a voter, so that pods can restart safely. Four voters
 * tolerate only one failure, as three do. A pod that has not joined may be waiting for a node, and would take that of a
 * restarting member, whose volume may allow no other.
 */
export function planScalingBeforeRollout(view: ClusterView): Action | null {
  const voterCount = view.voters.length;
  return voterCount % 2 === 0 || voterCount < view.journal.size ? planScaling(view) : null;
}

/**
 * Scales the cluster although members have been missing for a long time, if the quorum allows that. Otherwise a lost machine
 * would block the very change that makes up for the loss.
 */
export function planScalingWithAbsentMembers(view: ClusterView): Action | null {
  const { spec, journal, voters, observed } = view;
  if (view.memberList === null || view.learners.length > 0 || view.unknownMembers.length > 0)
    return null;
  if (!observed.alarms.known || blockingAlarms(view).length > 0) return null;
  const missing = view.slots.filter(
    ({ ordinal, isHealthy }) => ordinal < journal.size && !isHealthy,
  );
  if (missing.length === 0 || !missing.every((slot) => isLongAbsent(view, slot))) return null;
  const highestSlot = view.slots.find(({ ordinal }) => ordinal === journal.size - 1);
  // To scale out, the healthy voters must be a quorum of the larger cluster. To scale in, the highest ordinal must have no
  // member, or one that the cluster can do without.
  const isPossible =
    spec.replicas > journal.size
      ? healthyVoters(view) >= quorumOf(voters.length + 1)
      : highestSlot !== undefined && (highestSlot.member === null || canRemove(view, highestSlot));
  return isPossible ? planScaling(view) : null;
}

/**
 * Whether the member has been missing for `repair.notReadyAfter`. An ordinal with neither a pod nor a member counts if the spec
 * no longer asks for it.
 */
function isLongAbsent(
  { observed, spec }: ClusterView,
  { pod, member, ordinal }: MemberSlot,
): boolean {
  const afterMs = durationMs(spec.repair.notReadyAfter);
  if (pod === null) {
    if (member === null) return ordinal >= spec.replicas;
    return (observed.unhealthyMs?.get(member.id) ?? 0) >= afterMs;
  }
  const since = unreadySince(pod);
  return since !== null && observed.now - since >= afterMs;
}

/** Adds one member, or removes the one with the highest ordinal. */
export function planScaling(view: ClusterView): Action | null {
  const { spec, journal } = view;
  // Zero replicas mean hibernation, which `hibernation.ts` plans.
  if (spec.replicas === 0 || spec.replicas === journal.size) return null;
  if (spec.replicas > journal.size)
    return (
      (isInService(view) ? awaitComparison(view) : null) ?? write(view, { size: journal.size + 1 })
    );
  const highestSlot = view.slots.find(({ ordinal }) => ordinal === journal.size - 1);
  if (highestSlot === undefined || mustStay(view, highestSlot)) return null;
  const isVoter = highestSlot.member?.isLearner === false;
  return (isVoter ? awaitComparison(view) : null) ?? beginRemoval(view, highestSlot);
}

/**
 * Whether a scale-out can wait for a comparison, so that new members do not copy a wrong leader. It cannot if it makes up for a
 * missing member. A cluster that is still growing after its bootstrap, a restore, or a recovery has not been compared yet.
 */
function isInService(view: ClusterView): boolean {
  return lastComparison(view) !== null && healthyVoters(view) === view.journal.size;
}

/** Whether the slot with the highest ordinal must stay for now, although there are more pods than the spec asks for. */
function mustStay(view: ClusterView, slot: MemberSlot): boolean {
  // A voter whose data is safe stays while another voter has an empty disk, or a claim that is being deleted.
  if (whyRemovalIsUnsafe(view, slot) !== null) return true;
  // Every pod is still needed, for example because this one is the surge member.
  if (neededMembers(view) >= view.journal.size) return true;
  // The remaining reasons protect a member, and this pod has not joined.
  if (slot.member === null) return false;
  // The status asks a person to decide about the claim first.
  if (deletesClaim(view, slot) && isClaimKept(view, slot)) return true;
  // A pod too many does not mean a voter too many. Suppose that the spec asks for three members, and the voters are 0, 2, and 3,
  // because pod 1 cannot join yet. Member 3 then stands in for it, and stays. The exception is a surge member whose pod may have
  // taken the only node on which pod 1 fits.
  const isStandIn = view.voters.length <= view.spec.replicas;
  if (isStandIn && !mayBlockReplacementPod(view, slot)) return true;
  // An alarm makes `RemoveMember` give up, so the operation would begin and be abandoned forever, and block other operations.
  return blockingAlarms(view).length > 0;
}

function beginRemoval(view: ClusterView, slot: MemberSlot): Action {
  return begin(view, {
    type: "RemoveMember",
    step: "Leave",
    member: slot.name,
    claimUid: deletesClaim(view, slot) ? (slot.claim?.metadata.uid ?? null) : null,
  });
}

/** Deletes the claim that a removal has left behind, because it was interrupted after it had scaled the pod away. */
export function planLeftoverClaim(view: ClusterView): Action | null {
  const { journal, memberList, slots } = view;
  if (memberList === null) return null;
  for (const slot of slots) {
    const { claim, member, ordinal } = slot;
    if (ordinal < journal.size || member !== null) continue;
    if (claim === null || isTerminating(claim)) continue;
    const last = journal.history.findLast((each) => each.member === slot.name);
    if (last?.claimUid !== (claim.metadata.uid ?? "")) continue;
    if (deletesClaim(view, slot)) {
      const deletion = deleteMemberClaim(view, slot);
      if (deletion === null) continue;
      return deletion;
    }
    // The claim is retained and belongs to the user now, so a later policy must not delete it.
    const history = journal.history.with(journal.history.indexOf(last), {
      ...last,
      claimUid: null,
    });
    return write(view, { history });
  }
  return null;
}
