/** Lists the problems of a cluster by their cause. Both conditions and events are built from this list. */
import { hasTrait } from "../../api/operations.ts";
import { type ClusterReason, type WaitReason, findCondition } from "../../api/conditions.ts";
import type { Action, Setback } from "../model/action.ts";
import type { ClusterView, MemberSlot } from "../model/cluster-view.ts";
import { trustedCaProblem } from "../model/external-certificate.ts";
import { CONTAINER } from "../model/names.ts";
import { REMEDIES } from "../model/remedies.ts";
import { restoreAdvice } from "../model/stored-states.ts";
import { fenceRefusal } from "../plan/membership/fencing.ts";
import { deletedClaimsWait } from "../plan/keep-copies.ts";
import { decisionWaits } from "../plan/kept-claims.ts";
import { overdueComparisonWait } from "../plan/repair/comparison-requests.ts";
import { overduePodsMessage, silentNodesMessage } from "../plan/repair/overdue-pods.ts";
import { lacksMemory, lacksStorageClass } from "../plan/pod-diagnosis.ts";
import { bestSurvivor, emptiedMajority, recoveryCommand } from "../plan/repair/quorum-recovery.ts";
import { seedObstacle } from "../plan/restore/seed.ts";
import { failedRolloutMessage } from "../plan/rollout/rollout-rollback.ts";
import { whyAuthCannotBeEnabled } from "../plan/security/root-password.ts";
import { spaceAdviceForAdmin } from "../plan/repair/space-repair.ts";
import { volumeProblem } from "../plan/volumes/volume-problems.ts";
import { awaitsCordonedNode, cordonedMessage, hasWaitedLong } from "./cordoned.ts";
import { expiredCertificatesMessage } from "./expired-certificates.ts";
import {
  areFullDisksGrowing,
  largestPrefixClause,
  fullDisksMessage,
  hasSpaceAlarm,
  keptQuotaMessage,
} from "./space.ts";
import { volumesWithoutNodeMessage } from "./volumes-without-node.ts";

/** A disk may be full for some seconds, until the member has released its log or reclaimed space. */
const DISK_FULL_MS = 30_000;

/**
 * A problem of the cluster. `message` must stay the same while the problem lasts, because each new message causes an event.
 * `isStalling` means that the problem ends only if a person acts. Other problems are transient: they may end by themselves.
 */
export type Problem = { readonly message: string } & (
  | { readonly isStalling: true; readonly reason: WaitReason }
  | { readonly isStalling: false; readonly reason: ClusterReason<"Ready"> }
);

/** The result of a reconcile. */
export interface Outcome {
  readonly action: Action;
  /** The actions that the plan skips because they do not work (../model/setbacks.ts). Only a stalled one is also a problem. */
  readonly setbacks: readonly Setback[];
  readonly problems: readonly Problem[];
}

/**
 * Returns the cluster's problems. A cause comes before the problems that result from it. `action` is what this reconcile has
 * planned. If that is to wait, and the wait is stalled, it is a problem too. `view` is null while the cluster has no journal.
 */
export function problemsOf(
  view: ClusterView | null,
  action: Action,
  setbacks: readonly Setback[],
): Problem[] {
  // A failed search stays a problem while the operator repeats it.
  const operation = view?.journal.operation;
  const failedSearch = operation?.type === "Restore" ? operation.searchFailure : undefined;
  const stuck = action.kind === "wait" && action.stalled ? action : failedSearch;
  const actionProblems = stuck === undefined ? [] : stalling(stuck.reason, stuck.message);
  if (view === null) return actionProblems;
  // Reports voters whose claims are being deleted. It is listed early if it is stalled, and last if it is not.
  const claimsWait = deletedClaimsWait(view);
  const decisions = [...decisionWaits(view), overdueComparisonWait(view) ?? []].flat();
  const seedWait = seedObstacle(view);
  const outOfMemorySlots = view.slots.filter((slot) => !slot.isHealthy && lacksMemory(view, slot));
  return [
    // What is wrong with the members, their pods, and their disks. A null message adds no problem.
    ...stalling("DataLost", lostQuorumMessage(view)),
    ...(claimsWait?.stalled === true ? stalling(claimsWait.reason, claimsWait.message) : []),
    ...decisions.flatMap(({ reason, message }) => stalling(reason, message)),
    ...stalling("PodNotStopped", overduePodsMessage(view)),
    ...stalling("RollFailed", failedRolloutMessage(view)),
    ...stalling("OutOfMemory", outOfMemoryMessage(outOfMemorySlots)),
    ...stalling("NoStorageClass", storageClassMessage(view)),
    ...stalling("DataLost", lostDataMessage(view)),
    ...stalling("CertificateExpired", expiredCertificatesMessage(view)),
    ...diskProblem(view),
    ...spaceProblem(view),
    ...cordonProblems(view),
    ...stalling("NoNodeForVolume", volumesWithoutNodeMessage(view)),

    // What the operator cannot get done. The action may be one of the waits above, which is not listed again.
    ...actionProblems.filter(
      ({ reason, message }) =>
        reason !== claimsWait?.reason && !decisions.some((each) => each.message === message),
    ),
    // A setback may be what the action waits for, and is then not listed again.
    ...setbacks.flatMap(({ wait }) =>
      wait.stalled && wait.message !== actionProblems[0]?.message
        ? stalling(wait.reason, wait.message)
        : [],
    ),
    ...(seedWait?.stalled === true ? stalling(seedWait.reason, seedWait.message) : []),
    ...stalling("SpecRefused", unfulfilledSpec(view)),

    // What may end by itself.
    ...transient("PodRejected", rejectedPodMessage(view)),
    ...transient("NodeDown", silentNodesMessage(view)),
    ...(claimsWait?.stalled === false ? transient(claimsWait.reason, claimsWait.message) : []),
  ];
}

function stalling(reason: WaitReason, message: string | null): Problem[] {
  return message === null ? [] : [{ reason, message, isStalling: true }];
}

function transient(reason: ClusterReason<"Ready">, message: string | null): Problem[] {
  return message === null ? [] : [{ reason, message, isStalling: false }];
}

export function messageOf(problems: readonly Problem[]): string {
  return problems.map(({ message }) => message).join("; ");
}

/** Returns the message for members that have run out of memory, or null if `slots` is empty. */
export function outOfMemoryMessage(slots: readonly MemberSlot[]): string | null {
  const [first] = slots;
  if (first === undefined) return null;
  const container = first.pod?.spec?.containers?.find(({ name }) => name === CONTAINER);
  const limit = container?.resources?.limits?.["memory"];
  const at = limit === undefined ? "without a limit" : `at a limit of ${limit}`;
  const names = slots.map(({ name }) => name).join(", ");
  return `${names} ran out of memory ${at}: ${REMEDIES.raiseMemory()}`;
}

/**
 * Returns the message for the first rejected pod, or null if there is none. All pods have the same template, so one is enough.
 */
function rejectedPodMessage({ observed }: ClusterView): string | null {
  const [first] = observed.rejectedPods;
  if (first === undefined) return null;
  const [name, reason] = first;
  return `Kubernetes rejects the pod ${name}: ${reason}`;
}

function storageClassMessage(view: ClusterView): string | null {
  const claim = view.slots.find((slot) => lacksStorageClass(view, slot))?.claim ?? null;
  if (claim === null) return null;
  const name = claim.spec?.storageClassName;
  const isNoClaimBound = view.slots.every((slot) => slot.claim?.status?.phase !== "Bound");
  const otherRemedy = isNoClaimBound ? `, or ${REMEDIES.applyWithAnotherClass()}` : "";
  return name === undefined
    ? `the claims cannot be bound, because they specify no StorageClass and there is no default: ${REMEDIES.createDefaultClass()}${otherRemedy}`
    : `the claims cannot be bound, because the StorageClass ${name} does not exist or has no provisioner: ${REMEDIES.createStorageClass(name)}${otherRemedy}`;
}

/**
 * Returns a message if the disks of all members are empty, and otherwise null. The repairs cannot report this case: they work
 * from the member list, and only a member with data can serve that list. So here, a slot counts as a member if the journal has a
 * member ID for it.
 */
function lostDataMessage({ journal, slots, observed }: ClusterView): string | null {
  const members = slots.filter(({ name }) => journal.boot[name]?.fence?.memberId != null);
  const hasEmptyDisk = ({ boot }: MemberSlot): boolean =>
    boot?.phase === "AwaitingTicket" && boot.memberId === null;
  const areAllEmpty = members.length > 0 && members.every(hasEmptyDisk);
  return areAllEmpty && !hasTrait(journal.operation, "replacesData")
    ? `the disks of all members are empty: ${restoreAdvice(observed)}`
    : null;
}

function lostQuorumMessage(view: ClusterView): string | null {
  const names = emptiedMajority(view).map(({ name }) => name);
  return names.length === 0 || bestSurvivor(view) === null
    ? null
    : `the cluster cannot regain its quorum, because the disks of ${names.join(", ")} are empty. To continue with the newest remaining data: ${recoveryCommand(view)}`;
}

function spaceProblem(view: ClusterView): Problem[] {
  if (!hasSpaceAlarm(view)) return [];
  const what = "the cluster refuses writes for lack of space (alarm NOSPACE)";
  // There is advice only if the operator cannot end the alarm by itself.
  const advice = spaceAdviceForAdmin(view);
  return advice === null
    ? transient("NoSpace", `${what}${largestPrefixClause(view)}`)
    : stalling("NoSpace", `${what}, and ${advice}${largestPrefixClause(view)}`);
}

function diskProblem(view: ClusterView): Problem[] {
  const message = fullDisksMessage(view);
  if (message === null) return [];
  const { cluster, now } = view.observed;
  // The time since the cluster became unready stands in for how long the disks have been full.
  const ready = findCondition(cluster.status?.conditions, "Ready");
  const isLasting =
    ready?.status === "False" && now - Date.parse(ready.lastTransitionTime) >= DISK_FULL_MS;
  const needsPerson = isLasting && !areFullDisksGrowing(view);
  return needsPerson ? stalling("DiskFull", message) : transient("DiskFull", message);
}

function cordonProblems(view: ClusterView): Problem[] {
  return view.slots
    .filter((slot) => awaitsCordonedNode(view, slot))
    .flatMap((slot) =>
      hasWaitedLong(view, slot)
        ? stalling("NodeCordoned", cordonedMessage(view, slot))
        : transient("NodeCordoned", cordonedMessage(view, slot)),
    );
}

/** Which parts of the spec cannot be fulfilled, and why; null if none. */
function unfulfilledSpec(view: ClusterView): string | null {
  const unfulfilled = [
    view.journal.accepted.refusal,
    volumeProblem(view),
    keptQuotaMessage(view),
    whyAuthCannotBeEnabled(view),
    trustedCaProblem(view),
    fenceRefusal(view),
  ].filter((each) => each !== null);
  return unfulfilled.length === 0 ? null : unfulfilled.join("; ");
}
