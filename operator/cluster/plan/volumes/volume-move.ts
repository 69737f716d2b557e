/**
 * Runs the task `moveVolumes`, which replaces the members on outdated volumes one at a time. A volume is outdated if it does not
 * match `spec.storage` and cannot be changed in place. The move is not an operation itself, so repairs continue between its
 * steps. An old volume is deleted only while all members are healthy, and have just had the same data.
 *
 * A surge member on a new volume joins first, and proves that the new settings work. Until then (`awaitsProof`), the
 * StatefulSet's claim template keeps the earlier settings. Messages call the surge member the "additional member".
 *
 * `planVolumeMove` begins the move, which adds the surge member, and later begins each replacement. `planVolumeMoveEnd` ends it.
 * An "obstacle" is something that may pass, such as an unhealthy member. The move waits for that for ten minutes (`STEP_MS`),
 * while any other problem fails it at once.
 *
 * `journal.size` is the number of pods that the StatefulSet is scaled to, including the surge member's.
 */
import type { QuorateTask } from "../../../api/gen/types.ts";
import { roundedQuantity } from "../../../api/quantity.ts";
import { type Action, wait } from "../../model/action.ts";
import { type ClusterView, type MemberSlot, healthyVoters } from "../../model/cluster-view.ts";
import { holdOf } from "../../model/doubts.ts";
import type { FinishedOperation, Journal, VolumeMove } from "../../model/journal.ts";
import { claimName } from "../../model/names.ts";
import { specOf } from "../../model/observed-state.ts";
import {
  asCreated,
  awaitsProof,
  crampedMember,
  isMoveWanted,
  onOutdatedVolumes,
  sizeOfExcessData,
  suitsNewestSpec,
} from "../../model/proven-volumes.ts";
import { askedQuota } from "../../model/quota.ts";
import { REMEDIES } from "../../model/remedies.ts";
import { STEP_MS, endTask, write } from "../../model/step.ts";
import { isSurge, withSurge } from "../../model/surge.ts";
import { awaitComparison } from "../repair/comparison-requests.ts";
import { beginReplacement } from "../repair/member-repair.ts";
import { blockingAlarms } from "../repair/space-repair.ts";
import { mismatchWait, setAsideText } from "../kept-claims.ts";
import { describePod, unscheduledOf } from "../pod-diagnosis.ts";
import { TASK_DELETED } from "../restore/restore-cancel.ts";
import { allowedCrowding, crowdedMoveOf, lessSpreadText } from "./move-spread.ts";
import { planUnboundClaims } from "./unbound-claims.ts";
import { isTemplateOutdated } from "./volume-growth.ts";

const NOTHING_OUTDATED = "all members have the volumes that spec.storage asks for";

/**
 * Returns the next action of the move when it is the task's turn. Returns null while the move cannot begin, so that other
 * decisions can get the cluster ready.
 */
export function planVolumeMove(view: ClusterView, task: QuorateTask): Action | null {
  const { journal, observed } = view;
  if (journal.volumeMove !== undefined) return planNextMember(view);
  const move = { task: task.metadata.uid ?? "", startedAt: new Date(observed.now).toISOString() };
  const obstacle = obstacleOf(view);
  if (obstacle === null && onOutdatedVolumes(view).length === 0)
    return end(view, move, "Done", NOTHING_OUTDATED);
  if (obstacle !== null)
    return isIdleTooLong(view, task.metadata.creationTimestamp)
      ? end(view, move, "Failed", `nothing was changed, because ${obstacle}`)
      : null;
  const volumeMove = { ...move, crowding: allowedCrowding(view) };
  const failure =
    excessDataText(view) ??
    retainedClaimText(view) ??
    outdatedSetAsideText(view) ??
    lessSpreadText(view, volumeMove) ??
    splitText(view);
  if (failure !== null) return end(view, move, "Failed", `nothing was changed, because ${failure}`);
  const comparison = awaitComparison(view);
  if (comparison !== null) return comparison;
  // The move begins. The journal gets the surge member, and the StorageClass that the members are leaving.
  const formerClass = onOutdatedVolumes(view)[0]?.claim?.spec?.storageClassName ?? "";
  return write(view, { ...withSurge(view, { formerClass }), volumeMove });
}

/** Creates the claim of the surge member before its pod, because the claim template has the earlier settings. */
export function planSurgeClaim(view: ClusterView): Action | null {
  const slot = surgeSlotOf(view);
  if (slot === null || view.journal.surge?.isOver === true || !isMoveWanted(view)) return null;
  return slot.claim === null && slot.pod === null
    ? { kind: "createNewVolume", ordinal: slot.ordinal }
    : null;
}

/**
 * Ends a move that is complete, has failed, or was canceled. This is asked before the surge member is removed, so that the
 * message can say what is wrong with the surge member's pod.
 */
export function planVolumeMoveEnd(view: ClusterView): Action | null {
  const move = view.journal.volumeMove;
  if (move === undefined) return null;
  const outdated = namesOf(onOutdatedVolumes(view));
  const outdatedNote = outdated === "" ? "" : `. Members on outdated volumes: ${outdated}`;
  // Once the last old volume is deleted, nothing is left to cancel: its member joins with a new volume in any case.
  if (!isMoveWanted(view))
    return outdated === "" && !awaitsProof(view)
      ? end(view, move, "Done", "the last old volume had already been deleted")
      : end(view, move, "Abandoned", `${TASK_DELETED}${outdatedNote}`);
  const failure = failureOf(view, move);
  if (failure !== null) return end(view, move, "Failed", `${failure}${outdatedNote}`);
  // The spread is known only while all members are there.
  if (obstacleOf(view) !== null) return null;
  const lessSpread = lessSpreadText(view, move);
  if (lessSpread === null)
    return outdated === "" ? end(view, move, "Done", NOTHING_OUTDATED) : null;
  const crowdedMove = outdated === "" ? undefined : crowdedMoveOf(view, move);
  return end(view, move, "Failed", `${lessSpread}${outdatedNote}`, { crowdedMove });
}

/**
 * Recreates the unbound claim of a joining member if its StorageClass is no longer the one in the spec. For example, the new
 * class may run out of volumes in the middle of a move, and the user then goes back to the old class. The waiting member's claim
 * still asks for the new class, and would never be bound.
 */
export function planStrandedJoin(view: ClusterView): Action | null {
  if (view.memberList === null || view.spec.storage.storageClassName === undefined) return null;
  // Until the claim template is updated, a recreated claim would get the same class again.
  if (isTemplateOutdated(view)) return null;
  const joining = view.slots.filter(
    (slot) => slot.member === null && slot.ordinal < view.journal.size && !isSurge(view, slot),
  );
  return planUnboundClaims({ ...view, slots: joining }, joining);
}

/** The message in the status of the task. */
export function describeVolumeMove(view: ClusterView): string {
  const obstacle = obstacleOf(view);
  if (view.journal.volumeMove === undefined) {
    const comparison = awaitComparison(view);
    const why = obstacle ?? (comparison?.kind === "wait" ? comparison.message : null);
    return `waiting for the cluster${why === null ? "" : `: ${why}`}`;
  }
  const outdated = namesOf(onOutdatedVolumes(view));
  const surge = surgeSlotOf(view);
  if (surge?.pod != null && surge.member === null && unscheduledOf(surge.pod) !== undefined)
    return `the additional member ${surge.name} cannot start yet: ${describePod(view, surge)}`;
  if (awaitsProof(view))
    return "an additional member is joining, to test a volume with the new settings";
  const unbound = unboundText(view);
  if (unbound !== null) return unbound;
  return outdated === ""
    ? "the last member is joining with a new volume"
    : `members that are still on outdated volumes: ${outdated}`;
}

/** Begins to replace the next member on an outdated volume, or waits. */
function planNextMember(view: ClusterView): Action {
  const obstacle = obstacleOf(view);
  // The lowest rank goes first. That is an impaired member (-1), because it may be the reason for the move. A healthy leader (1)
  // goes last, so that leadership moves only once.
  const rank = (slot: MemberSlot): number =>
    (slot === view.leader ? 1 : 0) - (slot.isImpaired ? 1 : 0);
  const [next] = onOutdatedVolumes(view).toSorted((a, b) => rank(a) - rank(b));
  if (obstacle === null && next !== undefined) return beginReplacement(view, next, "Asked", null);
  return wait("AwaitMove", `members are moving to new volumes: ${obstacle ?? NOTHING_OUTDATED}`);
}

/** Why the move cannot take its next step now; null if it can. */
function obstacleOf(view: ClusterView): string | null {
  const { journal, observed, slots, spec, voters } = view;
  const { volumeMove, surge, size } = journal;
  if ((observed.cluster.metadata.generation ?? 0) > journal.accepted.generation)
    return "the newest spec is not accepted yet";
  if (size === 0) return "the cluster is hibernating";
  const hasBegun = volumeMove !== undefined;
  // Once the move has begun, the surge member is its own, and `failureOf` checks the number of members.
  if (!hasBegun && (surge !== undefined || size !== spec.replicas))
    return "the number of members is changing";
  const unhealthy = slots.find(({ ordinal, isHealthy }) => ordinal < size && !isHealthy);
  if (unhealthy !== undefined)
    return unboundText(view) ?? `${unhealthy.name} is not a healthy voter`;
  // All pods below `size` are healthy voters, so an unhealthy voter or a learner cannot be one of them.
  if (voters.length !== healthyVoters(view) || view.learners.length > 0)
    return "the cluster has a member without a pod";
  if (!observed.alarms.known) return "the alarms cannot be read";
  const [alarm] = blockingAlarms(view);
  if (alarm?.alarm === "NOSPACE")
    return "the alarm NOSPACE is raised, and the spec asks for no larger quota";
  if (alarm !== undefined) return `the alarm ${alarm.alarm} is raised`;
  // Until the claim template has the new settings, the next member would get the old kind of volume again.
  const hasNewTemplate =
    !awaitsProof(view) && observed.statefulSet !== null && !isTemplateOutdated(view);
  return hasBegun && !hasNewTemplate ? "the StatefulSet does not have the new settings yet" : null;
}

/** Returns why the move has failed, or null if it has not. Unlike a repair, a move never continues without its surge member. */
function failureOf(view: ClusterView, move: VolumeMove): string | null {
  const { journal, spec } = view;
  const slot = surgeSlotOf(view);
  // The surge member has the first ordinal after the regular members: with 3 replicas, it has the ordinal 3.
  if (slot === null || spec.replicas !== slot.ordinal)
    return "the number of members has changed during the move";
  // During a move, the surge is over only if `surge-end.ts` has given up on the surge member.
  if (journal.surge?.isOver === true) return failedJoinText(view, slot);
  if (slot.claim !== null && !suitsNewestSpec(view, asCreated(slot.claim)))
    return `the volume of the additional member ${slot.name} no longer matches spec.storage`;
  // A restore or a seed can interrupt a move.
  const dataInTheWay = excessDataText(view) ?? outdatedSetAsideText(view);
  if (dataInTheWay !== null) return dataInTheWay;
  const obstacle = obstacleOf(view);
  if (obstacle === null || !isIdleTooLong(view, move.startedAt)) return null;
  return slot.member === null && view.memberList !== null
    ? failedJoinText(view, slot)
    : `the move has made no progress for ten minutes, because ${obstacle}`;
}

/** Returns why the surge member could not join. */
function failedJoinText(view: ClusterView, slot: MemberSlot): string {
  const storageClass = classText(specOf(view.observed.cluster).storage);
  const cause = describePod(view, slot);
  const text = `the additional member ${slot.name} could not join with a new volume of ${storageClass}: ${cause}`;
  const needsOwnNode = view.spec.scheduling.hosts === "Required" && cause.includes("anti-affinity");
  return needsOwnNode ? `${text}. ${REMEDIES.makeRoomForMove()}` : text;
}

/**
 * Whether more than `STEP_MS` have passed both since the time `since` and since the last operation succeeded. So a move that
 * keeps replacing members is never idle. Later tasks wait for the move, so the move must not wait forever.
 */
function isIdleTooLong({ journal, observed }: ClusterView, since: string = ""): boolean {
  const lastSuccess = journal.history.findLast(({ outcome }) => outcome === "Done");
  const times = [since, lastSuccess?.finishedAt ?? since].map((time) => Date.parse(time));
  return observed.now - Math.max(...times) > STEP_MS;
}

/** Returns a message that names a member whose claim has no volume yet, or null if there is none. */
function unboundText({ journal, slots }: ClusterView): string | null {
  const slot = slots.find(
    ({ ordinal, claim }) => ordinal < journal.size && claim?.status?.phase === "Pending",
  );
  if (slot === undefined) return null;
  return `${slot.name} is waiting for a volume of ${classText(slot.claim?.spec ?? {})}`;
}

function classText({ storageClassName }: { readonly storageClassName?: string }): string {
  return storageClassName ? `the StorageClass ${storageClassName}` : "the default StorageClass";
}

/** Returns why the data does not fit the new volumes or the new quota, or null if it fits. */
function excessDataText(view: ClusterView): string | null {
  const cramped = crampedMember(view);
  if (cramped !== undefined)
    return `the data leaves too little room on the new volume of ${cramped.name}: ${REMEDIES.makeDataFit()}`;
  const bytes = sizeOfExcessData(view);
  if (bytes === null) return null;
  const quotaBytes = askedQuota(specOf(view.observed.cluster), view.journal.pinned);
  const data = roundedQuantity(bytes, 2);
  const quota = roundedQuantity(quotaBytes, 2);
  return `the database takes ${data}, which leaves too little room in the new quota of ${quota}: ${REMEDIES.makeDataFit()}`;
}

/** Returns a message if members that differ hold the move. It must not wait for a person, who may need other tasks to decide. */
function splitText(view: ClusterView): string | null {
  return holdOf(view) === null ? null : (mismatchWait(view)?.message ?? null);
}

/** Returns a message if the move would delete data that is set aside, and otherwise null. */
function outdatedSetAsideText(view: ClusterView): string | null {
  return onOutdatedVolumes(view).flatMap((slot) => setAsideText(view, slot) ?? [])[0] ?? null;
}

/**
 * Returns a message if a claim that was kept after a scale-in is in the way of the surge member, and otherwise null. The surge
 * member would get the ordinal `journal.size`, and so a claim of the same name.
 */
function retainedClaimText({ journal, observed, slots }: ClusterView): string | null {
  if (!slots.some(({ ordinal }) => ordinal === journal.size)) return null;
  const name = claimName(observed.cluster.metadata.name, journal.size);
  return `the retained claim ${name} has the name that the claim of the additional member needs: ${REMEDIES.deleteClaimBeforeMove()}`;
}

/** The slot of the surge member; null if there is none, or if the journal has already scaled it away. */
function surgeSlotOf(view: ClusterView): MemberSlot | null {
  return view.slots.find((slot) => isSurge(view, slot) && slot.ordinal < view.journal.size) ?? null;
}

function namesOf(slots: readonly MemberSlot[]): string {
  return slots.map(({ name }) => name).join(", ");
}

function end(
  view: ClusterView,
  { task, startedAt }: VolumeMove,
  outcome: FinishedOperation["outcome"],
  message: string,
  changes: Pick<Journal, "crowdedMove"> = outcome === "Done" ? { crowdedMove: undefined } : {},
): Action {
  return endTask(
    view,
    { type: "MoveVolumes", task, startedAt, outcome, message },
    { ...changes, volumeMove: undefined },
  );
}
