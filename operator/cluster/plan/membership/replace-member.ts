/**
 * Plans the steps of the operation `ReplaceMember`: it removes a member from the member list, and then deletes its claim and its
 * pod. The new pod waits with an empty disk, and `AddMember` lets it join like any other.
 */
import { type Action, stalled, awaitMemberList, wait } from "../../model/action.ts";
import { isBackupReading } from "../../model/observed-state.ts";
import { withBootFile, type Operation } from "../../model/journal.ts";
import { isKeptByFinalizer, isTerminating } from "../../model/kube-types.ts";
import { finish, isLate, write } from "../../model/step.ts";
import {
  type MemberSlot,
  type ClusterView,
  canRemove,
  mayServe,
  leadershipCandidatesOf,
  slotOf,
  quorumOf,
} from "../../model/cluster-view.ts";
import { restoreAdvice } from "../../model/stored-states.ts";
import type { Exit } from "../../model/exit.ts";
import { withAbandonedReplacement } from "./abandoned-replacement.ts";
import { exitOfRemoval, yieldToAlarm } from "./remove-member.ts";
import { deleteMemberClaim } from "../claim-deletion.ts";
import { corruptAlarms } from "../repair/comparison.ts";

export function planReplaceMemberStep(
  view: ClusterView,
  operation: Operation<"ReplaceMember">,
): Action {
  if (view.memberList === null) return awaitMemberList();
  const slot = slotOf(view, operation.member);
  if (slot === null) return finish(view, "Done", `${operation.member} does not exist`);
  if (slot.member !== null && slot.member.id === operation.memberId)
    return remove(view, operation, slot, slot.member.id);
  // A member with the same peer URL and another ID is already the replacement.
  if (slot.member !== null) return finish(view, "Done", `${slot.name} was already replaced`);
  return deleteDiskAndPod(view, operation, slot);
}

/**
 * Returns how a replacement is interrupted: like a removal, but with a record in the journal, so that a claim that is left behind
 * is still deleted later.
 */
export function exitOfReplacement(view: ClusterView, operation: Operation<"ReplaceMember">): Exit {
  const journalChanges = withAbandonedReplacement(view.journal, operation);
  return { ...exitOfRemoval(view, operation), journalChanges };
}

/** Returns the next step toward removing the member from the member list. */
function remove(
  view: ClusterView,
  operation: Operation<"ReplaceMember">,
  slot: MemberSlot,
  id: string,
): Action {
  if (slot.member?.isLearner !== true && !canRemove(view, slot)) {
    // A member that the alarm CORRUPT names rejects reads. The journal remembers the mismatch, so that alarm can go.
    const alarm = corruptAlarms(view).find(({ memberId }) =>
      view.voters.some((voter) => voter.id === memberId && memberId !== id),
    );
    if (operation.reason === "Diverged" && alarm !== undefined) return { kind: "disarm", alarm };
    const remaining = view.voters.length - 1;
    const why =
      remaining === 0
        ? `it is the only voter: ${restoreAdvice(view.observed)}`
        : `${quorumOf(remaining)} of the other ${remaining} voters must be healthy`;
    return stalled(
      "AwaitQuorum",
      `${slot.name} cannot be removed yet (${operation.reason}): ${why}`,
    );
  }
  // Any other replacement may be the repair for an alarm.
  const isForMove =
    operation.reason === "Asked" &&
    operation.task === null &&
    view.journal.volumeMove !== undefined;
  const forAlarm = isForMove ? yieldToAlarm(view) : null;
  if (forAlarm !== null) return forAlarm;
  // A backup may be reading from a member that still serves, so the removal waits for it. Two kinds of member still serve: one
  // that is replaced on request (`Asked`), and one whose claim was deleted, which may be healthy until its pod stops.
  const isServing =
    operation.reason === "Asked" || (operation.reason === "ClaimDeleted" && mayServe(view, slot));
  if (isServing && isBackupReading(view.observed))
    return wait("AwaitBackup", "a backup is reading from a member");
  if (operation.reason === "Asked" && view.leader?.name === slot.name) {
    const nextLeader = leadershipCandidatesOf(view)[0];
    const targetId = nextLeader?.member?.id;
    if (targetId !== undefined) return { kind: "moveLeader", from: slot.name, targetId };
  }
  return { kind: "memberRemove", id };
}

/**
 * Deletes the claim and the pod. The replacement can no longer be undone. The claim is deleted first, because otherwise the new
 * pod would use the old volume again. If something else holds the claim or the pod, this operation ends anyway, so that it blocks
 * no other operation. The obstacle is reported when the new pod is due to join.
 */
function deleteDiskAndPod(
  view: ClusterView,
  operation: Operation<"ReplaceMember">,
  slot: MemberSlot,
): Action {
  const { journal } = view;
  if (journal.boot[slot.name] !== undefined)
    return write(view, { boot: withBootFile(journal, slot.name, null) });
  const { claim, pod } = slot;
  const claimUid = claim?.metadata.uid ?? null;
  // The wait ends at the deadline, or as soon as it is clear that a finalizer keeps the deleted pod.
  const isDoneWaiting =
    isLate(view, operation) || (pod !== null && isKeptByFinalizer(pod, view.observed.now));
  // The new claim and the new pod have the same names as the old ones, so the old ones are recognized by their UIDs.
  if (claim !== null && claimUid !== null && claimUid === operation.claimUid) {
    if (!isTerminating(claim))
      return (
        deleteMemberClaim(view, slot) ??
        finish(
          view,
          "Failed",
          `${slot.name} was removed, but its claim ${claim.metadata.name} is kept`,
          withAbandonedReplacement(journal, operation),
        )
      );
    // Kubernetes keeps a deleted claim until the pod that uses it is gone.
    if (pod !== null && !isTerminating(pod))
      return { kind: "deletePod", name: pod.metadata.name, uid: pod.metadata.uid ?? "" };
    if (!isDoneWaiting)
      return wait("AwaitDiskGone", `the claim ${claim.metadata.name} is still being deleted`);
  }
  // The old pod can outlast its claim, because a pod that never ran does not keep a claim from being deleted. Such a pod would
  // wait forever for that claim.
  if (pod !== null && pod.metadata.uid === operation.podUid) {
    if (!isTerminating(pod))
      return { kind: "deletePod", name: pod.metadata.name, uid: operation.podUid };
    if (!isDoneWaiting)
      return wait("AwaitPodGone", `the pod ${pod.metadata.name} has not stopped yet`);
  }
  return finish(
    view,
    "Done",
    `${slot.name} was removed (${operation.reason}), and its new pod can join`,
  );
}
