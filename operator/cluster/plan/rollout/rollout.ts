/**
 * Gives outdated pods the new template, one at a time. If only CPU and memory differ, a pod changes in place. Other pods restart:
 * unhealthy and impaired members first, then followers, and the leader last. The next restart waits until the previous member was
 * seen healthy twice and is not impaired.
 *
 * `planRolloutStart` begins the operation "Roll", and `planRolloutStep` continues it in each reconcile. The steps of a restart:
 * 1. ChoosePod picks the next pod, and records it in the operation as `current`.
 * 2. DeletePod deletes it, and waits for a new pod with a healthy member. For the leader, this continues as MoveLeader.
 * 3. SeeAgain waits a few seconds from `seenAt`, when the member was first seen healthy. If the member becomes unhealthy in that
 *    time, the step AwaitParticipating waits for it again.
 *
 * A revision is the StatefulSet's name for a template.
 */
import { assertDefined } from "../../../../src/base/assert.ts";
import { type Action, stalled, wait } from "../../model/action.ts";
import { isFreeze } from "../../model/freeze.ts";
import { isBackupReading } from "../../model/observed-state.ts";
import { isTerminating } from "../../model/kube-types.ts";
import { REMEDIES } from "../../model/remedies.ts";
import { begin, extendDeadline, finish, proceed } from "../../model/step.ts";
import {
  type MemberSlot,
  type ClusterView,
  canRestart,
  hasOutdatedPod,
  slotOf,
  leadershipCandidatesOf,
  revisionOf,
  updateRevision,
  isDown,
} from "../../model/cluster-view.ts";
import { resizableRevision, resizableSlots } from "../../objects/resizes.ts";
import { type Operation, templateSource } from "../../model/journal.ts";
import { whyUnreadable } from "./formats.ts";
import {
  cannotStart,
  deleteDownPod,
  describePod,
  isFaulty,
  isOnSilentNode,
  podRejectionText,
} from "../pod-diagnosis.ts";
import { planTemplateRollback, updatedLastGoodTemplate } from "./rollout-rollback.ts";
import { needsReplacement } from "../repair/member-repair.ts";
import { planResize } from "./resize.ts";
import { blockingAlarms, willRolloutRaiseQuota, spaceAlarms } from "../repair/space-repair.ts";
import { isWindowOpen } from "./update-windows.ts";
import { awaitLargerQuota, planQuotaForData } from "../volumes/volume-growth.ts";

/** The minimum time between the two observations of a healthy member after its restart. */
const STAY_HEALTHY_MS = 3_000;
/** After this many attempts to transfer leadership, the leader is restarted anyway. The leader tries again on SIGTERM. */
const TRANSFERS_MAX = 3;

export function planRolloutStart(view: ClusterView): Action | null {
  // The template that failed is not tried again before the spec changes.
  if (view.journal.failed !== null) return null;
  const revision = updateRevision(view);
  const outdated = slotsToUpdate(view);
  if (revision === null)
    return wait("AwaitRevision", "the StatefulSet controller has not processed the template yet");
  if (outdated.length === 0) return null;
  // With the strategy Manual, the user restarts the pods. The operator asks for that only if the alarm NOSPACE is raised and the
  // new template has a larger quota.
  if (view.spec.update.strategy === "Manual") {
    if (spaceAlarms(view).length === 0 || !willRolloutRaiseQuota(view)) return null;
    const why = "the members must restart to get the larger quota, and update.strategy is Manual";
    return stalled("AwaitRestarts", `${why}: ${REMEDIES.restartPods()}`);
  }
  // Pods of the old revision `resizeFrom` differ from the new template only in CPU and memory, so they can change in place, even
  // outside an update window. It is null if every outdated pod has to restart.
  const resizeFrom = resizableSlots(view).length === 0 ? null : resizableRevision(view);
  if (resizeFrom === null && !isInUpdateWindow(view))
    return wait(
      "AwaitWindow",
      `${outdated.length} pods are outdated and are waiting for the next update window`,
      60_000,
    );
  // Volumes that are growing will raise the quota in the template. Waiting for them saves a second round of restarts.
  const waitForVolumes = resizeFrom === null ? awaitLargerQuota(view) : null;
  if (waitForVolumes !== null) return waitForVolumes;
  return begin(view, {
    type: "Roll",
    step: "ChoosePod",
    revision,
    current: null,
    seenAt: null,
    ...(resizeFrom === null ? {} : { resizeFrom }),
  });
}

/** Returns the slots with outdated pods, except for pods that are being deleted: those come back with the new template. */
function slotsToUpdate(view: ClusterView): MemberSlot[] {
  return view.slots.filter(
    (slot) => hasOutdatedPod(view, slot) && slot.pod !== null && !isTerminating(slot.pod),
  );
}

function isInUpdateWindow({ spec, observed }: ClusterView): boolean {
  return isWindowOpen(spec.update.windows ?? [], spec.update.timeZone, observed.now);
}

/**
 * Rolls the template back if a pod has failed before the rollout reached it. A pod that is recreated for another reason also gets
 * the new template. If that pod cannot start, or its peers reject it, the rollout has failed. There is no rollback if the member
 * has to be replaced anyway, or if there is a newer spec, which may solve the problem.
 */
export function planEarlyRolloutFailure(view: ClusterView): Action | null {
  const revision = updateRevision(view);
  if (revision === null || view.journal.failed !== null) return null;
  const slot = view.slots.find(
    (each) =>
      each.pod !== null &&
      revisionOf(each.pod) === revision &&
      (cannotStart(each) || isRejectedByPeers(each)) &&
      needsReplacement(view, each) === null,
  );
  if (slot === undefined || hasNewerSpec(view)) return null;
  const why = `${slot.name} was restarted and is not healthy: ${describePod(view, slot)}`;
  return planTemplateRollback(view, slot, why);
}

function isRejectedByPeers({ boot }: MemberSlot): boolean {
  return boot?.refusal !== undefined;
}

export function planRolloutStep(view: ClusterView, operation: Operation<"Roll">): Action {
  const revision = updateRevision(view);
  if (revision === null)
    return wait("AwaitRevision", "the StatefulSet controller has not processed the template yet");
  const broken = view.slots.find((slot) => needsReplacement(view, slot) !== null);
  if (broken !== undefined)
    return finish(view, "Abandoned", `${broken.name} has to be replaced first`);
  // The data may have outgrown a lower quota since the rollout began.
  const quotaChange = planQuotaForData(view);
  if (quotaChange !== null) return quotaChange;
  // A restart that has begun is completed first, even if the template has changed again.
  if (operation.current !== null) return planCurrentPod(view, operation, operation.current);
  if (revision !== operation.revision)
    return finish(view, "Abandoned", "the template has changed again");
  const resize = planResize(view);
  if (resize !== null) return resize;
  const next = choosePod(view);
  if (next === null)
    return finish(view, "Done", `every pod has revision ${revision}`, {
      lastGood: updatedLastGoodTemplate(view),
    });
  // A rollout that resizes pods may have begun outside an update window, but a restart needs a window.
  if (operation.resizeFrom !== undefined && !isInUpdateWindow(view))
    return finish(
      view,
      "Abandoned",
      `${next.name} must restart, and has to wait for the next update window`,
    );
  // The member may have converted its data to a newer store format since the spec was accepted, for example while the rollout
  // waited for its window. The new template's version may be unable to read that format.
  const unreadable = whyUnreadable(templateSource(view.journal), [next]);
  if (unreadable !== null)
    return planRolloutFailure(view, next, unreadable) ?? stalled("RollFailed", unreadable);
  const delay = planWaitBeforeRestart(view, next);
  if (delay !== null) return delay;
  const podUid = assertDefined(next.pod, "an outdated slot has a pod").metadata.uid ?? "";
  return proceed(view, operation, {
    step: "DeletePod",
    current: { member: next.name, podUid },
    seenAt: null,
    attempts: 0,
  });
}

/**
 * Plans the restart of the chosen pod: deletes the old pod, waits for the new one, and waits until its member was seen healthy
 * twice.
 */
function planCurrentPod(
  view: ClusterView,
  operation: Operation<"Roll">,
  current: NonNullable<Operation<"Roll">["current"]>,
): Action {
  const slot = slotOf(view, current.member);
  const pod = slot?.pod ?? null;
  if (slot === null) return wait("AwaitPod", `${current.member} no longer exists`);
  if (pod === null) {
    const why = `${slot.name} has no pod yet${podRejectionText(view, slot)}`;
    if (isBeforeDeadline(view, operation)) return wait("AwaitPod", why);
    return planRolloutFailure(view, slot, why) ?? wait("AwaitPod", why);
  }
  const isOldPod = pod.metadata.uid === current.podUid;
  if (!isOldPod) return planNewPod(view, operation, slot);
  if (isTerminating(pod)) return wait("AwaitPodGone", `the old pod of ${slot.name} is stopping`);
  // The pod may no longer need a restart, for example because the template was changed back.
  if (!hasOutdatedPod(view, slot))
    return proceed(view, operation, { step: "ChoosePod", current: null });
  if (isDown(slot)) return deleteDownPod(pod);
  return planWaitBeforeRestart(view, slot) ?? replacePod(view, operation, slot, current.podUid);
}

/** Checks the pod that has replaced the deleted one, and then goes on to choose the next pod. */
function planNewPod(view: ClusterView, operation: Operation<"Roll">, slot: MemberSlot): Action {
  // The new pod still has the old template, so it must be replaced again.
  if (hasOutdatedPod(view, slot))
    return proceed(view, operation, { step: "ChoosePod", current: null, seenAt: null });
  // Only a member has to become healthy. If the member list cannot be read, the pod is treated as a member.
  const isMember = view.memberList === null || slot.member !== null;
  const healthCheck = isMember ? planHealthCheck(view, operation, slot) : null;
  return (
    healthCheck ?? proceed(view, operation, { step: "ChoosePod", current: null, seenAt: null })
  );
}

/** Returns null once the restarted member was seen healthy twice, at least `STAY_HEALTHY_MS` apart. */
function planHealthCheck(
  view: ClusterView,
  operation: Operation<"Roll">,
  slot: MemberSlot,
): Action | null {
  if (!slot.isHealthy) return planUnhealthyAfterRestart(view, operation, slot);
  const { now } = view.observed;
  if (operation.seenAt === null)
    return proceed(view, operation, { step: "SeeAgain", seenAt: new Date(now).toISOString() });
  if (now - Date.parse(operation.seenAt) < STAY_HEALTHY_MS)
    return wait(
      "SeeAgain",
      `${slot.name} has restarted and is healthy: the rollout continues if it stays healthy for a few seconds`,
      STAY_HEALTHY_MS,
    );
  return null;
}

/** Waits for a restarted member that may still become healthy. Otherwise the rollout has failed. */
function planUnhealthyAfterRestart(
  view: ClusterView,
  operation: Operation<"Roll">,
  slot: MemberSlot,
): Action {
  // The member is unhealthy again, so its first healthy observation no longer counts.
  if (operation.seenAt !== null)
    return proceed(view, operation, { step: "AwaitParticipating", seenAt: null });
  const why = `${slot.name} was restarted and is not healthy: ${describePod(view, slot)}`;
  // A member that is catching up gets more time.
  const extension = extendDeadline(view, operation, slot);
  if (extension !== null) return extension;
  const mayRecover = isBeforeDeadline(view, operation) && !isFaulty(slot);
  // If the pod's node has stopped reporting, the template is not to blame, so the wait continues beyond the deadline.
  if (mayRecover || isOnSilentNode(view, slot)) return wait("AwaitParticipating", why);
  return (
    planRolloutFailure(view, slot, why) ??
    stalled("RollFailed", `${why}. The other members are not restarted`)
  );
}

function isBeforeDeadline({ observed }: ClusterView, { deadline }: Operation<"Roll">): boolean {
  return deadline === null || observed.now <= Date.parse(deadline);
}

/**
 * Ends the rollout at its first failure. If there is a newer spec, the rollout makes way for that spec, which may solve the
 * problem. Otherwise the pods go back to the last good template. Returns null if a majority could not run with that template.
 */
function planRolloutFailure(view: ClusterView, slot: MemberSlot, why: string): Action | null {
  return hasNewerSpec(view) ? finish(view, "Failed", why) : planTemplateRollback(view, slot, why);
}

function hasNewerSpec({ observed, journal }: ClusterView): boolean {
  return (observed.cluster.metadata.generation ?? 0) > journal.accepted.generation;
}

/** Deletes the pod. If its member leads, this first transfers the leadership to a member that already has the new template. */
function replacePod(
  view: ClusterView,
  operation: Operation<"Roll">,
  slot: MemberSlot,
  uid: string,
): Action {
  const deletion: Action = { kind: "deletePod", name: slot.name, uid };
  if (view.leader?.name !== slot.name || view.voters.length < 2) return deletion;
  // `plan.ts` raises `attempts` when the transfer does not work.
  if (operation.attempts >= TRANSFERS_MAX) return deletion;
  const target = leadershipCandidatesOf(view).find((other) => !hasOutdatedPod(view, other));
  const targetId = target?.member?.id;
  if (targetId === undefined) return deletion;
  // One reconcile records the step in the journal, and the next one makes the transfer.
  return operation.step === "MoveLeader"
    ? { kind: "moveLeader", from: slot.name, targetId }
    : proceed(view, operation, { step: "MoveLeader" });
}

/**
 * Returns the next pod to restart, or null if no pod is outdated. Unhealthy members come first, then impaired members, then
 * followers from the highest ordinal down, and the leader last.
 */
function choosePod(view: ClusterView): MemberSlot | null {
  const outdated = slotsToUpdate(view);
  const rank = (slot: MemberSlot): number => {
    if (slot.member === null || isDown(slot)) return 0;
    if (!slot.isHealthy) return 1;
    if (slot.isImpaired) return 2;
    return slot.name === view.leader?.name ? 4 : 3;
  };
  const sorted = outdated.toSorted((a, b) => rank(a) - rank(b) || b.ordinal - a.ordinal);
  return sorted[0] ?? null;
}

/** Returns a wait if this pod must not be stopped now, and otherwise null. A pod in which nothing runs may always be deleted. */
function planWaitBeforeRestart(view: ClusterView, next: MemberSlot): Action | null {
  const { observed } = view;
  if (isDown(next)) return null;
  // Without the member list, `member` is null in every slot, so even the leader's pod would look safe to delete below.
  if (view.memberList === null)
    return wait("AwaitMemberList", "the member list cannot be read now");
  // A pod that is not a member does not count toward the quorum.
  if (next.member === null) return null;
  const unhealthyOther = view.slots.find(
    ({ member, isHealthy, name }) => member !== null && !isHealthy && name !== next.name,
  );
  if (unhealthyOther !== undefined)
    return wait(
      "AwaitParticipating",
      `${unhealthyOther.name} is not healthy: ${describePod(view, unhealthyOther)}`,
    );
  // While a healthy member restarts, every write would have to wait for the impaired member.
  const impaired = view.slots.find(({ isImpaired }) => isImpaired);
  if (impaired !== undefined && next.isHealthy && !next.isImpaired)
    return wait(
      "AwaitParticipating",
      `${impaired.name} is not healthy: ${describePod(view, impaired)}`,
    );
  if (view.learners.length > 0) return wait("AwaitLearner", "a learner has to be promoted first");
  // The alarm that marks a frozen cluster does not block a rollout.
  const isClear = observed.alarms.known && blockingAlarms(view).every(isFreeze);
  if (!isClear) return wait("AwaitAlarms", "an alarm is raised, or the alarms cannot be read");
  if (isBackupReading(observed)) return wait("AwaitBackup", "a backup is reading from a member");
  if (!isInUpdateWindow(view))
    return wait(
      "AwaitWindow",
      "the update window has closed; the rollout continues in the next one",
      60_000,
    );
  if (!canRestart(view, next))
    return wait(
      "AwaitQuorum",
      `the cluster needs ${next.name} for its quorum, so ${next.name} cannot restart yet`,
    );
  // With fewer than three voters, `canRestart` allows a restart although the quorum is lost until the member is back. But if the
  // member has a local volume on a cordoned node, its next pod could not start anywhere.
  const node = next.pod?.spec?.nodeName ?? "";
  if (view.voters.length < 3 && observed.cordonedNodes.has(node))
    return wait(
      "AwaitQuorum",
      `the cluster needs ${next.name} for its quorum, and ${next.name} is on the node ${node}, which is cordoned`,
    );
  return null;
}
