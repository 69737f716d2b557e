/**
 * Removes the surge member. It leaves when the replacements are done, or when it would hold them up.
 *
 * A surge ends in these steps:
 *
 * 1. The journal marks the surge as over (`isOver`), and notes the displaced member if there is one. That is a new member that
 *    shares a zone or node with another member, because the surge member had taken the free place.
 * 2. The surge member is removed as in a scale-in.
 * 3. The displaced member is replaced once more, so that it moves to the place that is now free.
 * 4. The record of the surge is deleted from the journal.
 *
 * The surge member's ordinal equals the size of the cluster before the surge: with the members 0, 1, and 2, it is 3.
 */
import type { Action } from "../../model/action.ts";
import { type ClusterView, type MemberSlot, healthyVoters } from "../../model/cluster-view.ts";
import type { Surge } from "../../model/journal.ts";
import {
  isReplacementManual,
  whyRemovalIsUnsafe,
  votersOnDeletedClaims,
} from "../../model/safe-copies.ts";
import { write } from "../../model/step.ts";
import { displacedMember, mayBlockReplacementPod, unscheduledMs } from "../../model/surge.ts";
import { beginReplacement } from "../repair/member-repair.ts";
import { planScaling } from "./scaling.ts";
import { openTasks } from "../tasks/tasks.ts";

/** Time for the pod of a surge member to get a node. After that, a repair goes on without the surge member. */
const SCHEDULING_TIMEOUT_MS = 60_000;
/** Time from the start of a surge until the surge member must have begun its join. */
const JOIN_START_TIMEOUT_MS = 180_000;

export function planSurgeEnd(view: ClusterView): Action | null {
  const { surge, size: podCount } = view.journal;
  if (surge === undefined || view.memberList === null) return null;
  // The cluster was scaled out, so the surge member stays as an ordinary member.
  if (view.spec.replicas > surge.ordinal) return write(view, { surge: undefined });
  // Undefined once the surge member has been removed.
  const slot = view.slots.find(({ ordinal }) => ordinal === surge.ordinal && ordinal < podCount);
  if (!surge.isOver) {
    if (slot !== undefined && shouldSurgeMemberStay(view, surge, slot)) return null;
    const displaced = slot === undefined ? null : (displacedMember(view, slot)?.member?.id ?? null);
    return write(view, { surge: { ...surge, isOver: true, displaced } });
  }
  if (slot === undefined) return planAfterRemoval(view, surge);
  // A scale-in removes the surge member. If that member has joined, the scale-in waits until all voters are healthy.
  const areAllHealthy = healthyVoters(view) === view.voters.length;
  return slot.member === null || areAllHealthy ? planScaling(view) : null;
}

/** Replaces the displaced member if there is one, and then deletes the record of the surge. */
function planAfterRemoval(view: ClusterView, surge: Surge): Action | null {
  const { size: podCount } = view.journal;
  // No new surge begins while the journal has the record of this one. So it stays until no replacement is left.
  if (hasReplacementsLeft(view)) return null;
  const displaced = view.slots.find(({ member }) => member?.id === surge.displaced);
  const isScaledSinceSurge = view.spec.replicas !== surge.ordinal;
  if (displaced === undefined || isScaledSinceSurge) return write(view, { surge: undefined });
  const isSafe = healthyVoters(view) === podCount && whyRemovalIsUnsafe(view, displaced) === null;
  return isSafe ? beginReplacement(view, displaced, "Asked", null) : null;
}

/**
 * Whether the surge member should stay. That depends on how far it has come:
 *
 * - A voter stays until all replacements have joined, unless it may have taken the only place for a replacement's pod.
 * - A learner stays while replacements are left. Its join has a deadline of its own.
 * - A pod that is not a member yet stays while replacements are left, unless it is late in getting a node or beginning its join.
 */
function shouldSurgeMemberStay(
  view: ClusterView,
  { since: startedAt }: Surge,
  slot: MemberSlot,
): boolean {
  if (slot.member?.isLearner === false) {
    const isDone = view.voters.length >= view.journal.size && !hasReplacementsLeft(view);
    return !isDone && !mayBlockReplacementPod(view, slot);
  }
  // A move cannot go on without its surge member, so it waits for an autoscaler. The move has a deadline of its own.
  if (view.journal.volumeMove !== undefined) return true;
  const isInTime =
    unscheduledMs(view, slot) < SCHEDULING_TIMEOUT_MS &&
    view.observed.now - Date.parse(startedAt) < JOIN_START_TIMEOUT_MS;
  return hasReplacementsLeft(view) && (slot.member !== null || isInTime);
}

/**
 * Whether replacements still need the surge member. They do in three cases:
 *
 * - A move to other volumes is in progress.
 * - A `replaceMember` task is next. One that is queued behind a `moveVolumes` task does not count, because a move begins with a
 *   surge member of its own.
 * - A voter's claim is being deleted, and the operator replaces such members without being asked.
 */
function hasReplacementsLeft(view: ClusterView): boolean {
  const nextTask = openTasks(view).find(
    ({ spec }) => (spec.replaceMember ?? spec.moveVolumes) !== undefined,
  );
  return (
    view.journal.volumeMove !== undefined ||
    nextTask?.spec.replaceMember !== undefined ||
    (!isReplacementManual(view) && votersOnDeletedClaims(view).length > 0)
  );
}
