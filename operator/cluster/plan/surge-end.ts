/**
 * Removes the surge member, which is an extra member that exists while healthy members are replaced. It leaves when the
 * replacements are done, or when it would hold them up.
 *
 * A surge ends in these steps: the journal marks it as over (`isOver`), the surge member is removed as in a scale-in, and the
 * record of the surge is deleted. Before the last step, a displaced member is replaced once more. That is a new member that
 * shares a zone or node with another member, because the surge member had taken the free place.
 */
import type { Action } from "../model/action.ts";
import { type ClusterView, type MemberSlot, healthyVoters } from "../model/cluster-view.ts";
import type { Surge } from "../model/journal.ts";
import { isReplacementManual, unsafeWithout, votersOnDeletedClaims } from "../model/safe-copies.ts";
import { write } from "../model/step.ts";
import { displacedMember, isInTheWay, unscheduledMs } from "../model/surge.ts";
import { beginReplacement } from "./member-repair.ts";
import { planScaling } from "./scaling.ts";
import { openTasks } from "./tasks.ts";

/** Time for the pod of a surge member to get a node. */
const SCHEDULING_MS = 60_000;
/** Time from the start of a surge until the surge member must have begun its join. */
const START_MS = 180_000;

export function planSurgeEnd(view: ClusterView): Action | null {
  const { surge, size } = view.journal;
  if (surge === undefined || view.memberList === null) return null;
  // The cluster was scaled out, so the surge member stays as an ordinary member.
  if (view.spec.replicas > surge.ordinal) return write(view, { surge: undefined });
  // Undefined once the surge member has been removed.
  const slot = view.slots.find(({ ordinal }) => ordinal === surge.ordinal && ordinal < size);
  if (!surge.isOver) {
    if (slot !== undefined && isUseful(view, surge, slot)) return null;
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
  const { size } = view.journal;
  // The journal keeps the finished surge, so that the remaining replacements do not begin another one.
  if (hasReplacementsLeft(view)) return null;
  const displaced = view.slots.find(({ member }) => member?.id === surge.displaced);
  if (displaced === undefined || view.spec.replicas !== surge.ordinal)
    return write(view, { surge: undefined });
  const isSafe = healthyVoters(view) === size && unsafeWithout(view, displaced) === null;
  return isSafe ? beginReplacement(view, displaced, "Asked", null) : null;
}

/**
 * Whether the surge member should stay. A voter stays until all replacements have joined, unless it may have taken the only place
 * for a replacement's pod. Any other surge member stays while replacements are left and its join is not late.
 */
function isUseful(view: ClusterView, { since }: Surge, slot: MemberSlot): boolean {
  if (slot.member?.isLearner === false) {
    const isDone = view.voters.length >= view.journal.size && !hasReplacementsLeft(view);
    return !isDone && !isInTheWay(view, slot);
  }
  const isInTime =
    unscheduledMs(view, slot) < SCHEDULING_MS && view.observed.now - Date.parse(since) < START_MS;
  // `isInTime` does not apply to a learner, whose join has a deadline of its own.
  return hasReplacementsLeft(view) && (slot.member !== null || isInTime);
}

/**
 * Whether replacements still need the surge member. Tasks that are queued behind a `moveVolumes` task do not count, because a
 * move begins with a surge member of its own.
 */
function hasReplacementsLeft(view: ClusterView): boolean {
  const next = openTasks(view).find(
    ({ spec }) => (spec.replaceMember ?? spec.moveVolumes) !== undefined,
  );
  return (
    view.journal.volumeMove !== undefined ||
    next?.spec.replaceMember !== undefined ||
    (!isReplacementManual(view) && votersOnDeletedClaims(view).length > 0)
  );
}
