/**
 * Keeps the operator from reducing the number of safe copies of the data (operator-13). A claim that is being deleted is not
 * safe, because Kubernetes keeps it only until its pod stops, and the deletion cannot be canceled.
 */
import { type Wait, wait } from "./action.ts";
import { type ClusterView, type MemberSlot, mayServe } from "./cluster-view.ts";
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
  // Zero replicas mean hibernation, which waits for replacements. Until then, the cluster keeps its size without the surge
  // member.
  const regular = replicas === 0 ? Math.min(size, surge?.ordinal ?? size) : replicas;
  const wanted = surge?.isOver === false ? Math.max(regular, surge.ordinal + 1) : regular;
  if (isReplacementManual(view)) return wanted;
  // Asks for one member more than there are voters on deleted claims, but for no more than three.
  return Math.max(wanted, Math.min(votersOnDeletedClaims(view).length + 1, VOTERS_WITH_SPARE));
}

/**
 * Returns a wait if this member may not be removed yet, and otherwise null. A member that serves is removed only while no other
 * member is missing.
 */
export function awaitReplacement(view: ClusterView, slot: MemberSlot): Wait | null {
  const { voters, journal } = view;
  const isDeleted = isOnDeletedClaim(view, slot);
  // With two voters, the member list is readable only if both answer. So this voter runs, even if other calls to it failed.
  const mustBeRunning = isDeleted && voters.length <= 2;
  if (!mayServe(view, slot) && !mustBeRunning) return null;
  const { surge } = journal;
  const surgeSlot = view.slots.find(
    ({ ordinal }) => ordinal === surge?.ordinal && ordinal < journal.size,
  );
  // The pod of an abandoned surge member would take the node that this member frees.
  if (surge?.isOver === true && surgeSlot?.member === null)
    return wait(
      "AwaitPodGone",
      `${slot.name} will not be removed until the pod ${surgeSlot.name} is gone`,
    );
  // If this member's claim is being deleted, the cluster can still grow to three pods.
  const podsMax = isDeleted ? Math.max(journal.size, VOTERS_WITH_SPARE) : journal.size;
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
export function unsafeWithout(view: ClusterView, slot: MemberSlot): string | null {
  if (slot.member?.isLearner !== false || isUnsafe(view, slot)) return null;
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
