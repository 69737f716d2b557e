/**
 * Repairs an unhealthy member, either with a new pod or with a new member on an empty disk.
 *
 * A slot's `boot` is the member's report about its disk, and is null if the member does not answer. The phase `AwaitingTicket`
 * means that the disk is empty, and `Fenced` means that the member may not run with this disk.
 */
import { type Action, stalled } from "../../model/action.ts";
import {
  lastContainerEndOf,
  isOomKilled,
  isStranded,
  indicatesDamagedData,
} from "../pod-diagnosis.ts";
import { keepsFailedTemplate } from "../rollout/rollout-rollback.ts";
import { isBeingRestored, isTerminating, unreadySince } from "../../model/kube-types.ts";
import { awaitReplacement, isOnDeletedClaim } from "../../model/safe-copies.ts";
import { begin, write } from "../../model/step.ts";
import { beginSurge } from "../../model/surge.ts";
import { durationMs } from "../../../../src/process/duration.ts";
import {
  type MemberSlot,
  type ClusterView,
  canRemove,
  canRestart,
  isFencedByUser,
  hasOutdatedPod,
  catchUpMs,
  isCopyAdvancing,
  containerOf,
  mayServe,
} from "../../model/cluster-view.ts";
import { type MemberReplacement, isDiskInDoubt } from "../../model/journal.ts";
import { REMEDIES } from "../../model/remedies.ts";
import { restoreAdvice } from "../../model/stored-states.ts";
import { isStaleReplica } from "../../model/observed-state.ts";
import { claimUidOf, doubtOf, doubtsWith, isSetAside, newDoubt } from "../../model/doubts.ts";
import type { Doubt } from "../../model/findings.ts";
import { isClaimKept } from "../claim-deletion.ts";
import { awaitDecision } from "../kept-claims.ts";
import { awaitComparison, failsToHash } from "./comparison-requests.ts";

/** Failed restarts of a container before its member is replaced. */
const FAILURES_MIN = 3;

export function planMemberRepair(view: ClusterView): Action | null {
  if (view.spec.repair.mode === "Manual") return null;
  const replacement = planReplacementStart(view);
  // A member that is down waits for no comparison, not even for that of another member's replacement.
  const isComparing =
    replacement?.kind === "wait" &&
    ["AwaitHashes", "ComparisonFailed"].includes(replacement.reason);
  if (isComparing) return planPodRecreationStart(view) ?? replacement;
  return replacement ?? planPodRecreationStart(view) ?? planKeptMember(view);
}

/** Waits for a person if a member that is down or must be replaced has a claim that stays. */
function planKeptMember(view: ClusterView): Action | null {
  const isBroken = (slot: MemberSlot): boolean =>
    isSetAside(view, slot) || needsReplacement(view, slot) !== null;
  const slot = view.slots.find(
    (each) => each.member !== null && isBroken(each) && isClaimKept(view, each),
  );
  return slot === undefined ? null : awaitDecision(view, slot);
}

/**
 * Replaces the first member that needs it, if the cluster can do without it. Unhealthy members go first. A healthy member may
 * need a replacement too, for example if its claim is being deleted.
 */
export function planReplacementStart(view: ClusterView): Action | null {
  if (view.memberList === null) return null;
  const unhealthyFirst = view.slots.toSorted((a, b) => Number(a.isHealthy) - Number(b.isHealthy));
  for (const slot of unhealthyFirst) {
    const reason = needsReplacement(view, slot);
    if (reason === null || isClaimKept(view, slot)) continue;
    // A member that may still serve has a copy of the data, and stays until enough other members have joined.
    const isCopyNeeded = awaitReplacement(view, slot) !== null;
    if (isCopyNeeded) continue;
    if (view.spec.repair.onDataLoss === "Manual")
      return stalled(
        "DataLost",
        `${slot.name} must be replaced (${reason}), and spec.repair.onDataLoss is Manual: ${REMEDIES.createReplaceTask()}`,
      );
    // Whether or not a voter has data, the healthy voters that remain without it must be a quorum.
    const wouldLoseQuorum = slot.member?.isLearner !== true && !canRemove(view, slot);
    if (wouldLoseQuorum) {
      // Another member may be replaceable.
      if (view.voters.length > 1) continue;
      return stalled(
        "DataLost",
        `${slot.name} is the only voter and has lost its data (${reason}): ${restoreAdvice(view.observed)}`,
      );
    }
    return beginReplacement(view, slot, reason, null);
  }
  return null;
}

/**
 * Begins to replace a member. If that member still works, this first compares the members, and adds a surge member. The caller
 * calls again after each of those. `task` is the UID of the QuorateTask that asks for this, if there is one. Waits if the claim
 * must stay.
 */
export function beginReplacement(
  view: ClusterView,
  slot: MemberSlot,
  reason: MemberReplacement,
  task: string | null,
): Action {
  const decision = isClaimKept(view, slot) ? awaitDecision(view, slot) : null;
  if (decision !== null) return decision;
  const hasData = reason === "Asked" || reason === "ClaimDeleted";
  if (hasData && mayServe(view, slot)) {
    const preparation = (isAiling(view, slot) ? null : awaitComparison(view)) ?? beginSurge(view);
    if (preparation !== null) return preparation;
  }
  return begin(
    view,
    {
      type: "ReplaceMember",
      step: "Remove",
      member: slot.name,
      reason,
      memberId: slot.member?.id ?? null,
      claimUid: slot.claim?.metadata.uid ?? null,
      podUid: slot.pod?.metadata.uid ?? null,
    },
    {},
    task,
  );
}

/** Whether the member serves, but its disk is slow or cannot be read in full. Its replacement is then a repair. */
export function isAiling(view: ClusterView, slot: MemberSlot): boolean {
  return slot.isImpaired || failsToHash(view, slot);
}

/** Records that a task gives up the present data of a claim that is in doubt, and begins to replace its member. */
export function beginGivingUp(view: ClusterView, slot: MemberSlot, task: string): Action {
  const known = doubtOf(view, slot) ?? newDoubt(view, slot, "differs");
  const end = known.end === null ? null : Math.max(known.end, slot.boot?.lastIndex ?? 0);
  const doubts = doubtsWith(
    view,
    new Map([[claimUidOf(slot), { ...known, end, isGivenUp: true }]]),
  );
  const journal = { ...view.journal, doubts };
  return beginReplacement({ ...view, journal }, slot, replacementFor(known), task);
}

function replacementFor({ reason }: Doubt): MemberReplacement {
  return reason === "otherHistory" ? "DiskOfAnother" : "Diverged";
}

/**
 * Returns the first member that must be replaced, for any reason of `needsReplacement`. That includes a member that still runs,
 * but whose claim is being deleted. An operation that waits for healthy members must then end, so that the replacement can begin.
 */
export function lostMember(view: ClusterView): MemberSlot | null {
  const isLost = (slot: MemberSlot): boolean => needsReplacement(view, slot) !== null;
  return view.slots.find((slot) => isLost(slot) && awaitDecision(view, slot) === null) ?? null;
}

/** Why this member must be replaced; null if it need not, or if that is unknown. */
export function needsReplacement(view: ClusterView, slot: MemberSlot): MemberReplacement | null {
  const { member, boot, pod, claim } = slot;
  if (member === null) return null;
  const doubt = doubtOf(view, slot);
  if (doubt?.isGivenUp === true) return replacementFor(doubt);
  if (isFencedByUser(view.journal, slot.name)) return null;
  if (claim !== null && isTerminating(claim)) return "ClaimDeleted";
  // A member that has a boot ticket is about to join, so its empty disk is expected.
  const hasTicket = view.journal.boot[slot.name]?.ticket != null;
  const isDiskEmpty = boot !== null && boot.phase === "AwaitingTicket" && boot.memberId === null;
  if (isDiskEmpty && !hasTicket) return "DiskEmpty";
  // The disk has the data of another member, or an abandoned restore may have replaced its data.
  if (
    boot !== null &&
    boot.phase === "Fenced" &&
    boot.memberId !== null &&
    (boot.memberId !== member.id || isDiskInDoubt(view.journal, slot.name))
  )
    return "DiskOfAnother";
  // The pod is pending, and the node of its local volume no longer exists.
  if (isStranded(view, slot)) return "NodeGone";
  // The remaining reasons apply to a member that does not answer because its container has exited.
  if (pod === null || boot !== null) return null;
  const lastExit = lastContainerEndOf(pod);
  // Neither a lack of memory nor a clean exit points to the disk.
  if (lastExit === null || isOomKilled(pod) || lastExit.exitCode === 0) return null;
  if (indicatesDamagedData(lastExit)) return "DiskCorrupt";
  const recreates = view.journal.recreates[slot.name]?.count ?? 0;
  const keepsExiting = (containerOf(pod)?.restartCount ?? 0) >= FAILURES_MIN;
  const hasNoRecreatesLeft = recreates >= view.spec.repair.maxRecreates;
  // A member with an outdated pod is not replaced, because the new template may repair it.
  return keepsExiting && hasNoRecreatesLeft && !hasOutdatedPod(view, slot) ? "KeepsFailing" : null;
}

/** Recreates a pod that was unready for too long, a limited number of times. Members that ran out of memory are only reported. */
function planPodRecreationStart(view: ClusterView): Action | null {
  const { observed, spec, journal } = view;
  // The pods of a read replica are unready while its data is too old. New pods would not change that.
  if (isStaleReplica(observed, journal.pinned.follow)) return null;
  const afterMs = durationMs(spec.repair.notReadyAfter);
  for (const slot of view.slots) {
    const { pod } = slot;
    if (pod === null || !needsNewPod(view, slot, afterMs) || mustKeepPod(view, slot)) continue;
    const recreateCount = journal.recreates[slot.name]?.count ?? 0;
    if (recreateCount >= spec.repair.maxRecreates) continue;
    // A member that still answers restarts only if the quorum can do without it.
    if (!canRestart(view, slot) && slot.boot !== null) continue;
    const recreates = {
      ...journal.recreates,
      [slot.name]: { count: recreateCount + 1, since: new Date(observed.now).toISOString() },
    };
    const podUid = pod.metadata.uid ?? "";
    return begin(
      view,
      { type: "RecreatePod", step: "DeletePod", member: slot.name, podUid },
      { recreates },
    );
  }
  return null;
}

/** Whether the member's pod has been unready for `afterMs`, and a new pod might help. */
function needsNewPod(view: ClusterView, slot: MemberSlot, afterMs: number): boolean {
  const { pod, member } = slot;
  // A pod without a member has nothing to repair, and a terminating pod is about to be recreated anyway.
  if (pod === null || member === null || isTerminating(pod)) return false;
  // A new pod would wait for a node too.
  if (pod.spec?.nodeName === undefined) return false;
  // The pod is unready because Velero is still copying files into its volume.
  if (isBeingRestored(pod)) return false;
  const unreadySinceMs = unreadySince(pod);
  if (unreadySinceMs === null) return false;
  // A new pod would run out of memory too.
  if (isOomKilled(pod)) return false;
  // A member that is opening its data, or receiving it from the leader, gets extra time.
  const dueAt = unreadySinceMs + afterMs + catchUpMs(view, slot);
  return view.observed.now >= dueAt && !isCopyAdvancing(view, slot, dueAt);
}

/** Whether the operator must leave the pod alone, however long it has been unready. */
function mustKeepPod(view: ClusterView, slot: MemberSlot): boolean {
  return (
    // After a failed rollout, a new pod would get the earlier version, which may be unable to read this member's disk.
    keepsFailedTemplate(view, slot) ||
    // A user has stopped the member for inspection.
    isFencedByUser(view.journal, slot.name) ||
    // Kubernetes deletes the claim, and with it the data, as soon as the pod stops.
    isOnDeletedClaim(view, slot) ||
    // A new pod would have the same disk, about which a person must decide.
    isSetAside(view, slot)
  );
}

/** Resets the count of recreated pods for a member that is healthy, once `repair.notReadyAfter` has passed since the last one. */
export function planRecreateCountReset(view: ClusterView): Action | null {
  const { observed, journal, spec } = view;
  const afterMs = durationMs(spec.repair.notReadyAfter);
  const entries = Object.entries(journal.recreates);
  const kept = entries.filter(([name, { since }]) => {
    const isHealthy = view.slots.some((slot) => slot.name === name && slot.isHealthy);
    return !isHealthy || observed.now - Date.parse(since) < afterMs;
  });
  return kept.length === entries.length
    ? null
    : write(view, { recreates: Object.fromEntries(kept) });
}
