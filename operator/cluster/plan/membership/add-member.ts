/**
 * Turns a waiting pod with an empty disk into a voter. The operator announces the member, which means adding it to the member
 * list as a learner. The operator then gives the learner a boot ticket, and promotes it when it has caught up. New members and
 * replaced ones join in the same way.
 */
import type { BootFile } from "../../../../src/api/boot.ts";
import { assertDefined } from "../../../../src/base/assert.ts";
import { type Action, stalled, awaitMemberList, wait } from "../../model/action.ts";
import { withBootFile, type Operation } from "../../model/journal.ts";
import { isTerminating } from "../../model/kube-types.ts";
import { awaitReplacement, isReplacementManual, neededMembers } from "../../model/safe-copies.ts";
import { wipe } from "./wipe.ts";
import {
  STEP_MS,
  extendDeadline,
  finish,
  isLate,
  proceed,
  bootFilesWithoutTicket,
  write,
} from "../../model/step.ts";
import { advertisedBy } from "../../model/transport.ts";
import {
  type MemberSlot,
  type ClusterView,
  bootFileOf,
  healthyVoters,
  initialCluster,
  isCaughtUp,
  slotOf,
  quorumOf,
} from "../../model/cluster-view.ts";
import { describePod } from "../pod-diagnosis.ts";
import { needsReplacement } from "../repair/member-repair.ts";
import { REMEDIES } from "../../model/remedies.ts";
import type { Exit } from "../../model/exit.ts";
import { isMoveWanted } from "../../model/proven-volumes.ts";
import { holdOf, mismatchOf } from "../../model/doubts.ts";
import { awaitFenceOfOutvoted } from "./fencing.ts";
import { deleteEmptyClaim, deleteMemberClaim, isClaimKept } from "../claim-deletion.ts";
import { awaitDecision, keptClaimWait, mismatchWait } from "../kept-claims.ts";
import { corruptAlarms } from "../repair/comparison.ts";

export function planAddMemberStep(view: ClusterView, operation: Operation<"AddMember">): Action {
  if (view.memberList === null) return awaitMemberList();
  const slot = slotOf(view, operation.member);
  if (operation.abandoned !== null)
    return planJoinRollback(view, operation, slot, operation.abandoned);
  if (slot?.member != null && !slot.member.isLearner) {
    const withoutTicket = bootFilesWithoutTicket(view, slot.name);
    return finish(view, "Done", `${slot.name} is a voter`, { boot: withoutTicket });
  }
  // Copying a large database may take a learner longer than the deadline of a step allows.
  const extension = slot?.member == null ? null : extendDeadline(view, operation, slot);
  if (extension !== null) return extension;
  const reason = reasonToAbandon(view, operation);
  if (reason !== null) return proceed(view, operation, { step: "Abandon", abandoned: reason });
  if (slot === null) return wait("AwaitPod", `${operation.member} has no pod yet`);
  if (slot.member === null) return planAnnouncement(view, slot);
  if (slot.pod === null) return wait("AwaitPod", `${operation.member} has no pod yet`);
  return planPromotion(view, operation, slot, slot.member.id);
}

/**
 * Returns what may interrupt the join (`yieldsTo`). An outage here means that the cluster takes no writes, and the administrator
 * has asked to recover, restore, or stop it.
 * - While the join is being undone, only an outage.
 * - Before the learner is in the member list, any waiting work, such as a repair or a newer spec.
 * - After that, only an outage, because the learner will probably be promoted soon.
 * - Once the join has taken too long, any waiting work again. Except in an outage, the learner is removed first.
 */
export function exitOfJoin(view: ClusterView, operation: Operation<"AddMember">): Exit {
  if (operation.abandoned !== null) return { yieldsTo: "outage" };
  if (slotOf(view, operation.member)?.member == null) return { yieldsTo: "otherWork" };
  // `isLate` checks the deadline of the current step, which is extended while a learner catches up. That must not delay repairs,
  // so the duration of the whole join counts too.
  const isWholeJoinSlow = view.observed.now - Date.parse(operation.startedAt) > STEP_MS;
  if (!isWholeJoinSlow && !isLate(view, operation)) return { yieldsTo: "outage" };
  return {
    yieldsTo: "otherWork",
    undo: (why) => proceed(view, operation, { step: "Abandon", abandoned: why }),
  };
}

/**
 * Returns why the join should be abandoned, or null if it should continue. A join can be abandoned until the promotion. The
 * decision uses the newest spec, and not the accepted spec.
 */
function reasonToAbandon(view: ClusterView, operation: Operation<"AddMember">): string | null {
  const ordinal = slotOf(view, operation.member)?.ordinal ?? 0;
  const wantedReplicas = view.observed.cluster.spec.replicas ?? view.spec.replicas;
  const isVoter = view.voters.some(({ peerUrls }) =>
    peerUrls.includes(slotOf(view, operation.member)?.peerUrl ?? ""),
  );
  if (isVoter) return null;
  return (
    whySurgeShouldEnd(view, operation, ordinal) ??
    whyMemberIsSurplus(view, ordinal, wantedReplicas) ??
    whyReplacementComesFirst(view, operation)
  );
}

/** Applies only if the joining member is the surge member. */
function whySurgeShouldEnd(
  view: ClusterView,
  operation: Operation<"AddMember">,
  ordinal: number,
): string | null {
  const { surge, volumeMove } = view.journal;
  if (surge?.ordinal !== ordinal) return null;
  if (isLate(view, operation)) return "the join of the additional member is taking too long";
  if (volumeMove !== undefined && !isMoveWanted(view))
    return "the move to new volumes was canceled";
  return null;
}

/** A member is surplus if the cluster no longer needs its ordinal, such as ordinal 3 after a change from 5 replicas to 3. */
function whyMemberIsSurplus(
  view: ClusterView,
  ordinal: number,
  wantedReplicas: number,
): string | null {
  const isSurplus = neededMembers(view, wantedReplicas) <= ordinal && ordinal > 0;
  // A surplus member joins anyway if the spec asks for hibernation, or if a voter has a higher ordinal, so that it fills a gap.
  const wantsHibernation = wantedReplicas <= 0;
  const fillsGap = ordinal < view.voters.length;
  if (isSurplus && !wantsHibernation && !fillsGap)
    return `the spec asks for ${wantedReplicas} members now`;
  return null;
}

/**
 * Only one operation runs at a time, so the join gives way to another member that needs to be replaced. The join continues in two
 * cases:
 * - The replacement would have to wait anyway (`awaitReplacement`), for example for this very join.
 * - Removing the broken member would leave fewer than two voters.
 */
function whyReplacementComesFirst(
  view: ClusterView,
  operation: Operation<"AddMember">,
): string | null {
  const broken = view.slots.find(
    (slot) =>
      slot.name !== operation.member &&
      needsReplacement(view, slot) !== null &&
      !isClaimKept(view, slot) &&
      awaitReplacement(view, slot) === null,
  );
  if (broken !== undefined && view.voters.length > 2)
    return `${broken.name} must be replaced first`;
  return null;
}

/**
 * Returns the next step toward adding the learner to the member list. The learner is added once its pod waits with an empty disk,
 * no older boot file is left, and enough members are healthy. Until then, the step removes an obstacle or waits.
 */
export function planAnnouncement(view: ClusterView, slot: MemberSlot): Action {
  const { boot, claim, pod } = slot;
  if (pod === null && claim !== null && isTerminating(claim))
    return wait(
      "AwaitDiskGone",
      `the claim ${claim.metadata.name} is still being deleted. After that, ${slot.name} starts with a new claim`,
    );
  if (pod === null) return wait("AwaitPod", `${slot.name} has no pod yet`);
  const keptClaim = keptClaimWait(view, slot);
  if (keptClaim !== null) return keptClaim;
  const [otherLearner] = view.learners;
  if (otherLearner !== undefined)
    return wait(
      "AwaitLearner",
      `${slot.name} cannot join while there is another learner: ${otherLearner.peerUrls.join(", ")}`,
    );
  const { ticket, fence } = bootFileOf(view, slot.name);
  const hasOldBootFile = ticket !== null || fence !== null;
  if (hasOldBootFile) return write(view, { boot: withBootFile(view.journal, slot.name, null) });
  // The disk is not empty: it has the data of an earlier member.
  if (boot !== null && boot.memberId !== null) return planUsedDisk(view, slot, boot.memberId);
  if (boot === null || boot.phase !== "AwaitingTicket")
    return wait("AwaitIdle", `${slot.name} is not ready to join: ${describePod(view, slot)}`);
  // While the cluster moves to TLS or away from it, the pod may still advertise the old scheme. The pod would then look for its
  // old URL in the member list, so it is recreated.
  const { transport } = slot;
  if (transport !== null && !slot.peerUrl.startsWith(`${advertisedBy(transport)}:`))
    return { kind: "deletePod", name: slot.name, uid: slot.pod?.metadata.uid ?? "" };
  // The members reject an addition unless they would still have a quorum with one more voter that is down.
  const quorum = quorumOf(view.voters.length + 1);
  if (view.voters.length > 1 && healthyVoters(view) < quorum)
    return wait("AwaitQuorum", `${quorum} healthy members are needed before ${slot.name} is added`);
  return awaitAgreement(view) ?? { kind: "memberAdd", peerUrl: slot.peerUrl };
}

/** Deletes the disk of an earlier member, unless the retention policy keeps it, or that member is listed at another pod. */
function planUsedDisk(view: ClusterView, slot: MemberSlot, memberId: string): Action {
  const isListed = view.memberList?.some(({ id }) => id === memberId) ?? true;
  const isRetained = isListed || view.spec.storage.retention.onScaleIn !== "Delete";
  const deletion = isRetained ? null : deleteMemberClaim(view, slot);
  if (deletion !== null) return wipe(slot, deletion);
  return (
    (isRetained ? null : awaitDecision(view, slot)) ??
    stalled(
      "RetainedClaim",
      `the claim ${slot.claim?.metadata.name ?? ""} has the data of member ${memberId}, which does not belong to the cluster: ` +
        REMEDIES.deleteRetainedClaim(),
    )
  );
}

/** A new member copies the leader's data, so none joins while that data may be wrong. Returns null if a member may join. */
function awaitAgreement(view: ClusterView): Action | null {
  if (holdOf(view) !== null) return mismatchWait(view);
  // Under the alarm, the join waits only for the repair's comparison. If that has found a mismatch, a person has released it.
  const awaitsRepair =
    corruptAlarms(view).length > 0 && !isReplacementManual(view) && mismatchOf(view) === null;
  return awaitsRepair
    ? wait(
        "AwaitAlarms",
        "no member joins until the data of the members has been compared for the alarm CORRUPT",
      )
    : awaitFenceOfOutvoted(view);
}

/** Returns the next step for the learner `id`: issue its ticket, wait until it has started and caught up, and promote it. */
function planPromotion(
  view: ClusterView,
  operation: Operation<"AddMember">,
  slot: MemberSlot,
  id: string,
): Action {
  const { boot } = slot;
  const { ticket } = bootFileOf(view, slot.name);
  // No ticket was issued for this learner yet.
  if (operation.memberId !== id) return issueTicket(view, operation, slot, id);
  if (boot === null || isTerminating(assertDefined(slot.pod, "the slot has a pod")))
    return wait("AwaitStart", `${slot.name} has not started: ${describePod(view, slot)}`);
  if (boot.phase === "AwaitingTicket") {
    // The pod has an empty disk, although the learner had started when its ticket was revoked.
    if (ticket === null)
      return proceed(view, operation, {
        step: "Abandon",
        abandoned: "its disk was lost during the join",
      });
    // A name in the member list shows a start, but no loss: the learner may have started just after its pod answered.
    if (slot.member?.name === "")
      return wait("AwaitStart", `${slot.name} has not received permission to join yet`);
  } else if (boot.memberId !== id) {
    return wait(
      "AwaitStart",
      `${slot.name} is not running as member ${id} yet: ${describePod(view, slot)}`,
    );
  }
  // The learner has started, so its ticket is revoked.
  if (ticket !== null)
    return proceed(
      view,
      operation,
      { step: "CatchUp" },
      { boot: bootFilesWithoutTicket(view, slot.name) },
    );
  if (slot.state === null || !isCaughtUp(view, slot)) {
    const at = slot.state?.appliedIndex ?? boot.appliedIndex ?? 0;
    const end = view.leader?.state?.raftIndex ?? 0;
    return wait(
      "AwaitCatchUp",
      `${slot.name} has applied ${at} of ${end} entries: ${describePod(view, slot)}`,
    );
  }
  // After the promotion, the learner is one more voter, and a healthy one.
  const quorum = quorumOf(view.voters.length + 1);
  if (healthyVoters(view) + 1 < quorum)
    return wait(
      "AwaitQuorum",
      `${slot.name} cannot be promoted yet, because the quorum would then need ${quorum} healthy members`,
    );
  return { kind: "memberPromote", id };
}

function issueTicket(
  view: ClusterView,
  operation: Operation<"AddMember">,
  slot: MemberSlot,
  id: string,
): Action {
  const { clusterId, incarnation } = view.journal;
  const nonce = view.observed.entropy;
  const members = view.slots.filter(({ member }) => member !== null);
  const file: BootFile = {
    ticket: {
      mode: "join",
      nonce,
      incarnation,
      clusterId,
      initialCluster: initialCluster(members),
    },
    fence: { incarnation, clusterId, memberId: id },
  };
  const boot = withBootFile(view.journal, slot.name, file);
  return proceed(view, operation, { step: "Join", memberId: id, nonce }, { boot });
}

/** Removes the learner, and then its disk, which has only a copy of the data. */
function planJoinRollback(
  view: ClusterView,
  operation: Operation<"AddMember">,
  slot: MemberSlot | null,
  reason: string,
): Action {
  if (slot?.member != null) {
    // Another client has promoted the learner, so the member stays a voter.
    if (!slot.member.isLearner) return proceed(view, operation, { step: "Join", abandoned: null });
    return { kind: "memberRemove", id: slot.member.id };
  }
  const boot = withBootFile(view.journal, operation.member, null);
  if (view.journal.boot[operation.member] !== undefined) return write(view, { boot });
  const idOnDisk = slot?.boot?.memberId ?? null;
  const hasLearnerData = idOnDisk !== null && idOnDisk === operation.memberId;
  if (slot?.claim != null && hasLearnerData)
    return wipe(slot, deleteEmptyClaim(slot.claim, slot.peerUrl));
  return finish(view, "Abandoned", reason);
}
