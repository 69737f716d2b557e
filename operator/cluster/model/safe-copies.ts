/**
 * Keeps the operator from reducing the number of safe copies of the data (the rule operator-13 in operator/DESIGN.md). The plans
 * that remove or replace a member ask here first.
 *
 * Each voter has a copy, which is safe unless the voter's disk is empty or its PersistentVolumeClaim is being deleted. Kubernetes
 * keeps such a claim only until its pod stops, and the deletion cannot be canceled.
 *
 * `journal.size` is the current number of pods.
 */
import { type Wait, wait } from "./action.ts";
import { type ClusterView, type MemberSlot, mayServe } from "./cluster-view.ts";
import { doubtOf } from "./doubts.ts";
import { isTerminating } from "./kube-types.ts";

/** The smallest number of voters that leaves two copies of the data when one voter is removed. */
const VOTERS_WITH_SPARE = 3;

/**
 * Whether this is a voter whose claim is being deleted, so that its data is lost when its pod stops. Without a member list, any
 * pod of the cluster may be a voter.
 */
export function isOnDeletedClaim(view: ClusterView, slot: MemberSlot): boolean {
  const { claim, pod, member, ordinal } = slot;
  const isVoter =
    view.memberList === null ? ordinal < view.journal.size : member?.isLearner === false;
  const hasVolume = claim !== null && claim.status?.phase !== "Pending";
  return isVoter && pod !== null && hasVolume && isTerminating(claim);
}

/** Whether the operator leaves it to the user to replace a member that has lost its data. */
export function isReplacementManual({ spec: { repair } }: ClusterView): boolean {
  return repair.mode === "Manual" || repair.onDataLoss === "Manual";
}

export function votersOnDeletedClaims(view: ClusterView): MemberSlot[] {
  return view.slots.filter((slot) => isOnDeletedClaim(view, slot));
}

/**
 * Returns the number of members that the cluster needs now, including a surge member. While claims are being deleted, the number
 * may exceed `replicas`, because the data must be copied to another member before the members on those claims are replaced.
 */
export function neededMembers(view: ClusterView, replicas: number = view.spec.replicas): number {
  const { size, surge } = view.journal;
  // Zero replicas ask for hibernation, which begins only after pending replacements. Until then, the cluster needs the members
  // that it has now. The surge member's ordinal is the number of members before it.
  const withoutSurge = replicas === 0 ? Math.min(size, surge?.ordinal ?? size) : replicas;
  const withSurge =
    surge?.isOver === false ? Math.max(withoutSurge, surge.ordinal + 1) : withoutSurge;
  if (isReplacementManual(view)) return withSurge;
  // One voter on a deleted claim needs a second member to copy its data to, and two need a third. With three or more members, the
  // voters can be replaced one at a time.
  const neededToCopy = Math.min(votersOnDeletedClaims(view).length + 1, VOTERS_WITH_SPARE);
  return Math.max(withSurge, neededToCopy);
}

/**
 * Returns what the operator must wait for before it removes this member, or null if it need not wait. This rule does not hold
 * back a member that is down, or whose data was given up. Any other has a copy of the data, so it stays in these cases:
 *
 * - A surge is over, and its pod still exists without being a member.
 * - The cluster has fewer voters than it needs.
 */
export function awaitReplacement(view: ClusterView, slot: MemberSlot): Wait | null {
  const { voters, journal } = view;
  if (doubtOf(view, slot)?.isGivenUp === true) return null;
  const isClaimDeleted = isOnDeletedClaim(view, slot);
  // With up to two voters, the member list is readable only if all of them answer. So this voter runs, even if it seems down.
  const mustBeRunning = isClaimDeleted && voters.length <= 2;
  if (!mayServe(view, slot) && !mustBeRunning) return null;
  const { surge } = journal;
  const surgeSlot = view.slots.find(
    ({ ordinal }) => ordinal === surge?.ordinal && ordinal < journal.size,
  );
  // A leftover surge pod must go first, because it would take the node that this member frees.
  if (surge?.isOver === true && surgeSlot?.member === null)
    return wait(
      "AwaitPodGone",
      `${slot.name} will not be removed until the pod ${surgeSlot.name} is gone`,
    );
  // If this member's claim is being deleted, the cluster can still grow to three pods.
  const podsMax = isClaimDeleted ? Math.max(journal.size, VOTERS_WITH_SPARE) : journal.size;
  // Every needed member that can have a pod must vote. At least two must vote, so that a copy remains after the removal.
  const needed = Math.max(2, Math.min(podsMax, neededMembers(view)));
  if (voters.length >= needed) return null;
  return wait(
    "AwaitReplacement",
    `${slot.name} will not be removed until another member has joined: ${voters.length} of ${needed} members vote`,
  );
}

/**
 * Returns why this voter may not be removed yet, or null if it may be removed. A voter with a safe copy is removed only when all
 * other voters have a safe copy too.
 */
export function whyRemovalIsUnsafe(view: ClusterView, slot: MemberSlot): string | null {
  if (slot.member?.isLearner !== false || isUnsafe(view, slot)) return null;
  if (doubtOf(view, slot)?.isGivenUp === true) return null;
  const other = view.slots.find((each) => isUnsafe(view, each));
  return other === undefined
    ? null
    : `${slot.name} cannot be removed yet: ${other.name} has no safe copy of the data, and must be replaced first`;
}

function isUnsafe(view: ClusterView, slot: MemberSlot): boolean {
  const { member, boot } = slot;
  if (member?.isLearner !== false) return false;
  // A voter that waits for a boot ticket has an empty disk.
  return boot?.phase === "AwaitingTicket" || isOnDeletedClaim(view, slot);
}
