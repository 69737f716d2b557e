/**
 * Plans the steps that bring a cluster to `spec.replicas` members, one member at a time. Each planner returns the operator's next
 * action, or null if it has none. A slot is one ordinal of the StatefulSet, with its pod, volume claim, and member.
 *
 * `journal.size` is the number of pods. To scale out, the operator raises that number by one, and the new pod then joins in the
 * operation `AddMember`. To scale in, it begins the operation `RemoveMember` for the highest ordinal.
 */
import { type Action, stalled, awaitMemberList } from "../model/action.ts";
import { durationMs } from "../../../src/process/duration.ts";
import { unreadySince } from "../model/kube-types.ts";
import { neededMembers, whyRemovalIsUnsafe } from "../model/safe-copies.ts";
import { begin, write } from "../model/step.ts";
import { mayBlockReplacementPod, isSurge } from "../model/surge.ts";
import { isPartlyReplaced } from "./abandoned-replacement.ts";
import { planAnnouncement } from "./add-member.ts";
import { alarmAgainstRemoval } from "./remove-member.ts";
import {
  type MemberSlot,
  type ClusterView,
  canRemove,
  healthyVoters,
  quorumOf,
} from "../model/cluster-view.ts";
import { REMEDIES } from "../model/remedies.ts";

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
  const size = Math.min(view.journal.size, neededMembers(view));
  // The pods that should have a member and have none. An abandoned replacement may have removed a member and left its claim. That
  // pod cannot join until the old claim is gone.
  const withoutMember = view.slots.filter(
    (slot) => slot.member === null && slot.ordinal < size && !isPartlyReplaced(view, slot),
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
 * Continues scaling if the number of voters is even. It runs before a rollout is planned, so that the number is odd when pods
 * restart. Four voters tolerate only one failure, as three do.
 */
export function planOddVoterCount(view: ClusterView): Action | null {
  return view.voters.length % 2 === 0 ? planScaling(view) : null;
}

/**
 * Scales the cluster although members have been missing for a long time, if the quorum allows that. Otherwise a lost machine
 * would block the very change that makes up for the loss.
 */
export function planScalingWithAbsentMembers(view: ClusterView): Action | null {
  const { spec, journal, voters, observed } = view;
  if (view.memberList === null || view.learners.length > 0 || view.unknownMembers.length > 0)
    return null;
  if (!observed.alarms.known || observed.alarms.value.length > 0) return null;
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
  if (spec.replicas > journal.size) return write(view, { size: journal.size + 1 });
  const slot = view.slots.find(({ ordinal }) => ordinal === journal.size - 1);
  // A voter with a safe copy of the data stays while another voter has none.
  if (slot === undefined || whyRemovalIsUnsafe(view, slot) !== null) return null;
  // The cluster may need more members than the spec asks for, while members are being replaced.
  if (neededMembers(view) >= journal.size) return null;
  // Suppose that the spec asks for three members, and the voters are 0, 2, and 3, because pod 1 cannot join yet. Member 3 then
  // stands in for it, and stays. The exception is a surge member whose pod may have taken the only node on which pod 1 fits.
  const isStandIn = slot.member !== null && view.voters.length <= spec.replicas;
  if (isStandIn && !mayBlockReplacementPod(view, slot)) return null;
  // During an alarm, the removal would be abandoned and restarted forever. That would block the rollout that ends the alarm.
  if (slot.member !== null && alarmAgainstRemoval(view) !== null) return null;
  const deletesClaim = spec.storage.retention.onScaleIn === "Delete" || isSurge(view, slot);
  return begin(view, {
    type: "RemoveMember",
    step: "Leave",
    member: slot.name,
    claimUid: deletesClaim ? (slot.claim?.metadata.uid ?? null) : null,
  });
}
