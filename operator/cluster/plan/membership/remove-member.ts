/**
 * Plans the operation RemoveMember, which shrinks a cluster by the member with the highest ordinal. It transfers the member's
 * leadership, removes it from the member list, stops its pod, and deletes its disk if the retention policy says so. Each
 * reconcile asks for the next action.
 */
import { type Action, stalled, awaitMemberList, wait } from "../../model/action.ts";
import { isBackupReading } from "../../model/observed-state.ts";
import { withBootFile, type Operation } from "../../model/journal.ts";
import { isKeptByFinalizer, isTerminating } from "../../model/kube-types.ts";
import { finish, isLate, proceed, write } from "../../model/step.ts";
import {
  type MemberSlot,
  type ClusterView,
  canRemove,
  slotOf,
  quorumOf,
  leadershipCandidatesOf,
} from "../../model/cluster-view.ts";
import { specOf } from "../../model/observed-state.ts";
import { isSurge } from "../../model/surge.ts";
import { describePod } from "../pod-diagnosis.ts";
import { blockingAlarms } from "../repair/space-repair.ts";
import type { Exit } from "../../model/exit.ts";
import { deleteMemberClaim } from "../claim-deletion.ts";

/** After this many attempts to transfer leadership, the leader is removed anyway. */
const TRANSFERS_MAX = 3;

export function planRemoveMemberStep(
  view: ClusterView,
  operation: Operation<"RemoveMember">,
): Action {
  if (view.memberList === null) return awaitMemberList();
  const slot = slotOf(view, operation.member);
  if (slot?.member != null) return leaveMemberList(view, operation, slot);
  return deletePodAndDisk(view, operation, slot);
}

/**
 * Returns what may interrupt a removal:
 *
 * - While the member is in the member list, any other work that is waiting, such as a repair or a newer spec.
 * - After that, the removal cannot be undone, so only an outage or a step that cannot continue (a "dead end") interrupts it. That
 *   leaves only a pod and a claim behind, and `planLeftoverClaim` deletes the claim later.
 */
export function exitOfRemoval(view: ClusterView, { member }: { readonly member: string }): Exit {
  const isInMemberList = slotOf(view, member)?.member != null;
  if (isInMemberList) return { yieldsTo: "otherWork" };
  return { yieldsTo: "deadEnd" };
}

/** Returns the next step toward removing the member from the member list. */
function leaveMemberList(
  view: ClusterView,
  operation: Operation<"RemoveMember">,
  slot: MemberSlot,
): Action {
  const wantedReplicas = view.observed.cluster.spec.replicas ?? view.spec.replicas;
  if (wantedReplicas > slot.ordinal)
    return finish(view, "Abandoned", `the spec asks for ${wantedReplicas} members now`);
  const { member } = slot;
  // A learner does not vote, so it needs none of the checks below. The caller has already ruled out null.
  if (member === null || member.isLearner) return { kind: "memberRemove", id: member?.id ?? "" };
  const forAlarm = yieldToAlarm(view);
  if (forAlarm !== null) return forAlarm;
  if (isBackupReading(view.observed))
    return wait("AwaitBackup", "a backup is reading from a member");
  if (!canRemove(view, slot)) {
    const remaining = view.voters.length - 1;
    return stalled(
      "AwaitQuorum",
      `${slot.name} cannot be removed yet: ${quorumOf(remaining)} of the other ${remaining} voters must be healthy`,
    );
  }
  return transferLeadership(view, operation, slot) ?? { kind: "memberRemove", id: member.id };
}

/** Abandons an operation that would remove a healthy voter during an alarm. Returns null if there is certainly no such alarm. */
export function yieldToAlarm(view: ClusterView): Action | null {
  const { alarms } = view.observed;
  if (!alarms.known) return wait("AwaitAlarms", `the alarms cannot be read: ${alarms.why}`);
  const [alarm] = blockingAlarms(view);
  if (alarm !== undefined)
    return finish(view, "Abandoned", `the alarm ${alarm.alarm} must be handled first`);
  return null;
}

/** Returns the next step of a leadership transfer away from this member, or null if the member can be removed now. */
function transferLeadership(
  view: ClusterView,
  operation: Operation<"RemoveMember">,
  slot: MemberSlot,
): Action | null {
  if (view.leader?.name !== slot.name || operation.attempts >= TRANSFERS_MAX) return null;
  if (operation.step !== "MoveLeader") return proceed(view, operation, { step: "MoveLeader" });
  const targetId = leadershipCandidatesOf(view)[0]?.member?.id;
  return targetId === undefined ? null : { kind: "moveLeader", from: slot.name, targetId };
}

/**
 * Stops the pod and deletes the claim. The removal can no longer be undone. If something holds the pod or the claim, the
 * operation ends without waiting for them, so that it blocks no other operation.
 */
function deletePodAndDisk(
  view: ClusterView,
  operation: Operation<"RemoveMember">,
  slot: MemberSlot | null,
): Action {
  const { member } = operation;
  const { journal } = view;
  const ordinal = slot?.ordinal ?? journal.size;
  if (journal.boot[member] !== undefined)
    return write(view, { boot: withBootFile(journal, member, null) });
  // Shrinking the StatefulSet stops the pod. `size` is its number of replicas.
  if (journal.size > ordinal)
    return proceed(view, operation, { step: "StopPod" }, { size: ordinal });
  const pod = slot?.pod ?? null;
  const isPodHeldByFinalizer = pod !== null && isKeptByFinalizer(pod, view.observed.now);
  const isDoneWaiting = isLate(view, operation) || isPodHeldByFinalizer;
  if (slot !== null && pod !== null && !isDoneWaiting)
    return wait(
      "AwaitPodGone",
      `the pod of ${member} has not stopped yet: ${describePod(view, slot)}`,
    );
  const done = finish(view, "Done", `${member} was removed`);
  if (slot?.claim == null || !deletesClaim(view, slot)) return done;
  const { name, uid = "" } = slot.claim.metadata;
  // The StatefulSet may not have created the claim yet when the removal began.
  if (operation.claimUid === null)
    return proceed(view, operation, { step: "StopPod", claimUid: uid });
  if (uid !== operation.claimUid) return done;
  // An abandoned removal leaves the claim to `planLeftoverClaim`, which deletes it once nothing keeps it.
  if (!isTerminating(slot.claim))
    return (
      deleteMemberClaim(view, slot) ??
      finish(view, "Abandoned", `${member} was removed, but its claim ${name} is kept`)
    );
  return isDoneWaiting ? done : wait("AwaitDiskGone", `the claim ${name} is still being deleted`);
}

/** `Retain` counts even in a spec that is not accepted yet, because a deletion cannot be undone. */
export function deletesClaim(view: ClusterView, slot: MemberSlot): boolean {
  const specs = [view.spec, specOf(view.observed.cluster)];
  return (
    isSurge(view, slot) || specs.every(({ storage }) => storage.retention.onScaleIn === "Delete")
  );
}
