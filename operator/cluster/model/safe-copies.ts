/**
 * Keeps the operator from reducing the number of safe copies of the data (operator-13). A claim that is being deleted is not
 * safe, because Kubernetes keeps it only until its pod stops, and the deletion cannot be canceled.
 */
import { type Wait, wait } from "./action.ts";
import { type ClusterView, type MemberSlot, mayServe } from "./cluster-view.ts";
import { isTerminating } from "./kube-types.ts";

/** The fewest voters of which one can go while two copies remain. */
const VOTERS_WITH_SPARE = 3;

/** Whether this is a voter whose data go with its pod. Without a member list, each pod of the cluster may be a voter. */
export function isOnDeletedClaim(view: ClusterView, slot: MemberSlot): boolean {
  const { claim, pod, member, ordinal } = slot;
  const isVoter =
    view.memberList === null ? ordinal < view.journal.size : member?.isLearner === false;
  const hasVolume = claim !== null && claim.status?.phase !== "Pending";
  return isVoter && pod !== null && hasVolume && isTerminating(claim);
}

/** Whether only a user replaces a member whose data are lost. */
export function isReplacementManual({ spec: { repair } }: ClusterView): boolean {
  return repair.mode === "Manual" || repair.onDataLoss === "Manual";
}

export function votersOnDeletedClaims(view: ClusterView): MemberSlot[] {
  return view.slots.filter((slot) => isOnDeletedClaim(view, slot));
}

/**
 * The number of members that the cluster needs now. While claims are being deleted it may be more than `replicas`: the data of a
 * single member must be copied before it is replaced, and a cluster hibernates only afterwards. A surge member counts too.
 */
export function neededMembers(view: ClusterView, replicas: number = view.spec.replicas): number {
  const { size, surge } = view.journal;
  const regular = replicas === 0 ? Math.min(size, surge?.ordinal ?? size) : replicas;
  const wanted = surge?.isOver === false ? Math.max(regular, surge.ordinal + 1) : regular;
  if (isReplacementManual(view)) return wanted;
  return Math.max(wanted, Math.min(votersOnDeletedClaims(view).length + 1, VOTERS_WITH_SPARE));
}

/** A member that serves is removed only when no other one is missing. Null if this one need not wait. */
export function awaitReplacement(view: ClusterView, slot: MemberSlot): Wait | null {
  const { voters, journal } = view;
  const isDeleted = isOnDeletedClaim(view, slot);
  // The member list cannot be read without both of two voters, whatever else this one has failed to answer.
  if (!mayServe(view, slot) && !(isDeleted && voters.length <= 2)) return null;
  const { surge } = journal;
  const extra = view.slots.find(
    ({ ordinal }) => ordinal === surge?.ordinal && ordinal < journal.size,
  );
  // The pod of a surge member that was given up would take the node that this member frees.
  if (surge?.isOver === true && extra?.member === null)
    return wait(
      "AwaitPodGone",
      `${slot.name} will not be removed until the pod ${extra.name} is gone`,
    );
  const size = isDeleted ? Math.max(journal.size, VOTERS_WITH_SPARE) : journal.size;
  const needed = Math.max(2, Math.min(size, neededMembers(view)));
  if (voters.length >= needed) return null;
  return wait(
    "AwaitReplacement",
    `${slot.name} will not be removed until another member has joined: ${voters.length} of ${needed} members vote`,
  );
}

/** A voter whose copy is safe is removed only when the others have one too. Null if it may go. */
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
  return boot?.phase === "AwaitingTicket" || isOnDeletedClaim(view, slot);
}
