/**
 * Decides the next action from the observed state. A decision is a function that returns an action, a wait, or null if it has
 * nothing to do. The first action that a decision returns is carried out, and then everything is read and decided again.
 *
 * For a cluster that has a journal, and is neither deleted nor paused, `plan` asks the decisions in this order:
 * 1. Those that adopt the journal, maintain the finalizer, accept a new spec, and choose the layout.
 * 2. `ALWAYS`, which keeps objects and the journal up to date.
 * 3. `planFrozen`, for a frozen cluster.
 * 4. If an operation runs, its next step. Otherwise `BETWEEN_OPERATIONS`, which has the repairs, and then `AT_REST`.
 *
 * A cluster of an unsupported release gets only its finalizer, and the part of `ALWAYS` that leaves the members alone.
 *
 * Nothing that waits may block repairs, scaling, or passwords forever. So in `BETWEEN_OPERATIONS`, a decision that waits lets the
 * later ones act. An operation begins only when its first step is possible, and makes room for others if it waits too long. An
 * action that does not work (`model/setbacks.ts`) is skipped, together with everything that depends on that action.
 *
 * A disruption is an operation that disturbs working members, such as a rollout. Disruptions are not allowed while an object that
 * pods need cannot be written, because a pod that starts might lack its template, its certificates, or its peers.
 */
import { hasTrait } from "../../api/operations.ts";
import { type Action, type Wait, wait } from "../model/action.ts";
import { planAdoption, planJournalAdoption } from "./lifecycle/adoption.ts";
import { planClusterCreation } from "./lifecycle/cluster-creation.ts";
import { planDeletion, planFinalizer } from "./lifecycle/deletion.ts";
import { planDeletedUsers } from "./restore/deleted-users.ts";
import type { ObservedState } from "../model/observed-state.ts";
import { planAuthenticationRecord } from "./security/authentication.ts";
import {
  planCa,
  planCertificateRecord,
  planCertificates,
  planPeerCa,
} from "./security/certificates.ts";
import type { Operation } from "../model/journal.ts";
import { isTerminating } from "../model/kube-types.ts";
import { isOnDeletedClaim } from "../model/safe-copies.ts";
import { isLate, proceed } from "../model/step.ts";
import { planSpecAcceptance } from "./spec-acceptance.ts";
import {
  planPasswordDuringOperation,
  planPasswordRecord,
  planRootPassword,
} from "./security/root-password.ts";
import { planForcedDeletion } from "./repair/overdue-pods.ts";
import { planInheritedMetadata } from "./lifecycle/inherited-metadata.ts";
import { planCaRotationStart } from "./security/ca-rotation.ts";
import { planComparisonRecord } from "./repair/comparison.ts";
import { planReportedComparison } from "./repair/comparison-requests.ts";
import { planCorruptionRepairStart } from "./repair/corruption-repair.ts";
import { planFencing, planFencingOfOutvoted, planUnfencing } from "./membership/fencing.ts";
import { planFollowedCluster, planSeedAgain } from "./lifecycle/following.ts";
import { keepingCopies, planDeletedClaims } from "./keep-copies.ts";
import { planDoubtRecords, planOutvotedAnnotations } from "./kept-claims.ts";
import { planLayoutUpgrade } from "./security/layout-upgrade.ts";
import { planKeptSecrets } from "./security/kept-secrets.ts";
import { planFrozen } from "./lifecycle/frozen.ts";
import { planHibernationStart } from "./lifecycle/hibernation.ts";
import { planSpaceRepairStart } from "./repair/space-repair.ts";
import {
  planRecoveryTask,
  planTask,
  planTaskStatus,
  planUrgentReplacement,
} from "./tasks/tasks.ts";
import {
  planClaimChange,
  planQuota,
  planVolumeGrowthStart,
  planVolumeWait,
} from "./volumes/volume-growth.ts";
import { planRecreateCountReset, planMemberRepair } from "./repair/member-repair.ts";
import {
  planAbandonedReplacementCleanup,
  planUnfinishedReplacement,
} from "./membership/abandoned-replacement.ts";
import {
  planFailedPodRollback,
  planLastGoodTemplate,
  planRolloutRetry,
} from "./rollout/rollout-rollback.ts";
import { planRolloutStart, planEarlyRolloutFailure } from "./rollout/rollout.ts";
import {
  planCertificateCleanup,
  planTlsMigrationStart,
  planTlsMigrationWait,
} from "./security/tls-migration.ts";
import {
  planJoinStart,
  planLeftoverClaim,
  planScalingBeforeRollout,
  planScaling,
  planScalingWithAbsentMembers,
} from "./membership/scaling.ts";
import { planOperation } from "./operations.ts";
import {
  planRecoveryPreemption,
  planRepairPreemption,
  planSpecPreemption,
  planTurnOfAnother,
} from "./preemption.ts";
import { planSurgeEnd } from "./membership/surge-end.ts";
import { planPreconditions } from "./preconditions.ts";
import {
  isNew,
  planBootConfigMap,
  planPodLabels,
  planPodObjects,
  planStatefulSetReplicas,
  planStatefulSet,
  planStuckPodDeletion,
  planOwnedObjects,
} from "./lifecycle/owned-objects.ts";
import { belongsTo } from "../model/drift.ts";
import { unsupportedVersionWait } from "./rollout/unsupported-version.ts";
import { planUpgradedMembers } from "./rollout/version-skew.ts";
import { type ClusterView, buildView, mayServe, slotOf } from "../model/cluster-view.ts";
import { planRevisionSamples } from "./repair/kept-history.ts";
import { planReachedRevision } from "./restore/reached-revision.ts";
import { planRestoreTimeout } from "./restore/restore-cancel.ts";
import { planStuckCheck } from "./restore/restore-check.ts";
import { planImageFallback } from "./restore/restore-fallback.ts";
import { planHeldJob, planLeftoverJobs } from "./restore/restore-job.ts";
import { planSetAsideRecord } from "./restore/set-aside.ts";
import { planStrandedJoin, planSurgeClaim, planVolumeMoveEnd } from "./volumes/volume-move.ts";

/** `disruptionBlocker` is null while disruptions are allowed. Otherwise it is a wait that says why they are not. */
type Decision<Result = Action> = (
  view: ClusterView,
  disruptionBlocker: Wait | null,
) => Result | null;

/**
 * What has to wait while a decision's action is skipped because it does not work:
 * - "nothing": the later decisions are asked as usual.
 * - "disruptions": no disruption begins or continues. Repairs, scaling, and recovery still do.
 * - "everything": no later decision is asked.
 */
type Blocked = "nothing" | "disruptions" | "everything";

/** A decision that keeps objects or the journal up to date, whether or not an operation runs. */
interface Upkeep {
  /** May return several actions, which must not depend on each other. */
  readonly decide: Decision<Action | readonly Action[]>;
  /** What has to wait if this decision's action is skipped. */
  readonly holdsUp: Blocked | ((view: ClusterView) => Blocked);
  /** Set if the decision changes the pod template, or may stop or start a member. */
  readonly changesMembers?: true;
}

/**
 * Filters out what is known not to work (`Setbacks.admit`). Returns the part of the action that may be tried now, or a wait that
 * says why the whole action is skipped.
 */
export type Admit = (action: Action) => Action;

/** The decisions that are asked whether or not an operation runs, before its next step. */
const ALWAYS: readonly Upkeep[] = [
  { decide: planPodObjects, holdsUp: blockedWithoutPodObjects },
  { decide: planOwnedObjects, holdsUp: "nothing" },
  { decide: planKeptSecrets, holdsUp: "nothing" },
  { decide: planCa, holdsUp: blockedWithoutPodObjects },
  // Members that have a peer certificate can go on without a new CA for it.
  { decide: planPeerCa, holdsUp: (view) => (isNew(view) ? "everything" : "nothing") },
  { decide: planCertificateRecord, holdsUp: blockedWithoutPodObjects },
  { decide: planCertificates, holdsUp: blockedWithoutPodObjects },
  // With outdated boot files an empty disk could use a ticket that was revoked.
  { decide: planBootConfigMap, holdsUp: "everything" },
  {
    decide: planStatefulSet,
    holdsUp: ({ observed: { cluster, statefulSet } }) =>
      // A StatefulSet of another owner blocks everything.
      statefulSet === null || belongsTo(statefulSet, cluster) ? "disruptions" : "everything",
    changesMembers: true,
  },
  { decide: disruptive(planCertificateCleanup), holdsUp: "nothing", changesMembers: true },
  {
    decide: (view) => planSurgeClaim(view) ?? planStatefulSetReplicas(view),
    // A size of 0 means that no pod may run. A restore relies on that, so nothing continues until the StatefulSet is scaled.
    holdsUp: ({ journal }) => (journal.size === 0 ? "everything" : "nothing"),
    changesMembers: true,
  },
  { decide: planDoubtRecords, holdsUp: "nothing" },
  { decide: planComparisonRecord, holdsUp: "nothing" },
  { decide: planFencingOfOutvoted, holdsUp: "nothing", changesMembers: true },
  { decide: planOutvotedAnnotations, holdsUp: "nothing" },
  { decide: planReportedComparison, holdsUp: "nothing" },
  { decide: planDeletedUsers, holdsUp: "nothing" },
  { decide: planPodLabels, holdsUp: "nothing" },
  { decide: planHeldJob, holdsUp: "nothing" },
  { decide: planLeftoverJobs, holdsUp: "nothing" },
  { decide: planUpgradedMembers, holdsUp: "nothing" },
  { decide: planAuthenticationRecord, holdsUp: "nothing" },
  { decide: planPasswordRecord, holdsUp: "nothing" },
  { decide: planSetAsideRecord, holdsUp: "nothing" },
  { decide: planReachedRevision, holdsUp: "nothing" },
  { decide: planRevisionSamples, holdsUp: "nothing" },
  { decide: planAbandonedReplacementCleanup, holdsUp: "nothing", changesMembers: true },
  { decide: planEarlyRolloutFailure, holdsUp: "nothing", changesMembers: true },
  { decide: planUnfencing, holdsUp: "nothing", changesMembers: true },
  { decide: planStuckPodDeletion, holdsUp: "nothing", changesMembers: true },
  { decide: planTaskStatus, holdsUp: "nothing" },
  { decide: planAdoption, holdsUp: "nothing" },
  { decide: planInheritedMetadata, holdsUp: "nothing" },
];

/** The decisions for when no operation runs, the most important first. If a decision waits, the later ones are still asked. */
const BETWEEN_OPERATIONS: readonly Decision[] = [
  planHibernationStart,
  planRecoveryTask,
  planFencing,
  planUrgentReplacement,
  planCorruptionRepairStart,
  planSpaceRepairStart,
  planLastGoodTemplate,
  planRolloutRetry,
  planFailedPodRollback,
  planForcedDeletion,
  planSeedAgain,
  planMemberRepair,
  planLeftoverClaim,
  planVolumeMoveEnd,
  planSurgeEnd,
  planJoinStart,
  planDeletedClaims,
  planVolumeGrowthStart,
  planStrandedJoin,
  planQuota,
  planRootPassword,
  planTask,
  planScalingWithAbsentMembers,
  // This comes last, because the replacement may have been abandoned to make room for one of the decisions above.
  planUnfinishedReplacement,
];

/**
 * The decisions for when no operation runs, and no decision of `BETWEEN_OPERATIONS` acts or waits. They need a cluster at rest,
 * so one that waits blocks the later ones.
 */
const AT_REST: readonly Decision[] = [
  disruptive(planTlsMigrationStart),
  planPreconditions,
  planCaRotationStart,
  planScalingBeforeRollout,
  planRolloutStart,
  planScaling,
  planRecreateCountReset,
  planVolumeWait,
  planTlsMigrationWait,
];

/** Returns what is blocked while an object that pods need in order to start cannot be written. */
function blockedWithoutPodObjects(view: ClusterView): Blocked {
  return isNew(view) ? "everything" : "disruptions";
}

/**
 * Wraps a decision that relies on the StatefulSet and the Secrets matching the journal. The decision is skipped while disruptions
 * are not allowed.
 */
function disruptive<Result>(decide: Decision<Result>): Decision<Result> {
  return (view, disruptionBlocker) =>
    disruptionBlocker === null ? decide(view, disruptionBlocker) : null;
}

/** The state of one call of `plan`, while it walks through the decisions. */
interface PlanWalk {
  readonly view: ClusterView;
  readonly admit: Admit;
  /** Why the first skipped action was skipped. Null if no action was skipped. */
  skipped: Wait | null;
  /** Why disruptions are not allowed. Null if they are allowed. */
  disruptionBlocker: Wait | null;
}

/** Returns the next action for a cluster, a wait, or "settled" if there is nothing left to do. */
export function plan(observed: ObservedState, admit: Admit = (action) => action): Action {
  if (isTerminating(observed.cluster)) return admitUnlessWait(admit, planDeletion(observed));
  if (observed.cluster.spec.paused === true)
    return wait("Paused", "spec.paused is true: the operator makes no changes", 60_000);
  if (observed.journal === null) return admitUnlessWait(admit, planClusterCreation(observed));
  const view = buildView(observed, observed.journal.document);
  const adoption = planJournalAdoption(view);
  if (adoption !== null) return admitUnlessWait(admit, adoption);
  const walk: PlanWalk = { view, admit, skipped: null, disruptionBlocker: null };
  const unsupported = unsupportedVersionWait(view);
  if (unsupported !== null) {
    const harmless = ALWAYS.filter(({ changesMembers }) => changesMembers !== true);
    return ask(() => planFinalizer(observed), walk) ?? planUpkeep(harmless, walk) ?? unsupported;
  }
  const upkeepAction =
    firstActionOrWait(
      [() => planFinalizer(observed), planSpecAcceptance, planLayoutUpgrade, planFollowedCluster],
      walk,
    ) ?? planUpkeep(ALWAYS, walk);
  if (upkeepAction !== null) return upkeepAction;
  const whileFrozen = planFrozen(view);
  if (whileFrozen !== null)
    return waitIfDisruptionBlocked(walk, whileFrozen) ?? admitUnlessWait(admit, whileFrozen);
  const { operation } = view.journal;
  if (operation !== null) return planDuringOperation(walk, operation);
  const next = firstActionPastWaits(BETWEEN_OPERATIONS, walk) ?? firstActionOrWait(AT_REST, walk);
  if (next !== null && next.kind !== "settled") return next;
  // A cluster is not settled while an action that it needs is being skipped.
  return walk.skipped ?? { kind: "settled" };
}

/** Returns the part of the action that can be done now, or a wait. */
function admitUnlessWait(admit: Admit, action: Action): Action {
  return action.kind === "wait" ? action : admit(action);
}

/**
 * Returns the first action of `upkeep` that can be done, or a wait that holds up everything. Returns null if the plan may
 * continue. In that case, `walk` records whether an action was skipped, and whether that blocks disruptions.
 */
function planUpkeep(upkeep: readonly Upkeep[], walk: PlanWalk): Action | null {
  for (const { decide, holdsUp } of upkeep) {
    const blocked = typeof holdsUp === "string" ? holdsUp : holdsUp(walk.view);
    const wantedActions = [decide(walk.view, walk.disruptionBlocker) ?? []].flat();
    for (const wanted of wantedActions) {
      // The plan ends here either way: with the action, or with the wait that says why it is skipped.
      if (blocked === "everything") return admitUnlessWait(walk.admit, wanted);
      const action = walk.admit(wanted);
      if (action.kind !== "wait") return action;
      walk.skipped ??= action;
      if (blocked === "disruptions") walk.disruptionBlocker ??= action;
    }
  }
  return null;
}

/** Returns the next action of the running operation. If the operation has to wait, other decisions may act or interrupt it. */
function planDuringOperation(walk: PlanWalk, operation: Operation): Action {
  const { view } = walk;
  // `wanted` is the operation's own next step, and `next` is what remains of it: the part that may be done now, or a wait.
  const wanted = keepingCopies(view, operation, planOperation(view, operation));
  // While disruptions are not allowed, a disruptive operation may still write the journal, so that the operation can end.
  const isDisruption =
    hasTrait(operation, "disruptive") && !["journal", "wait"].includes(wanted.kind);
  const next =
    isDisruption && walk.disruptionBlocker !== null
      ? walk.disruptionBlocker
      : admitUnlessWait(walk.admit, wanted);
  if (next.kind !== "wait") return next;
  // The operation has an action, but that action does not work or is a disruption that is not allowed now.
  const isStuck = wanted.kind !== "wait";
  // A leadership transfer that does not work counts as an attempt, so that the operation goes on without it after several. Going
  // to the same step again raises the operation's `attempts`.
  const countFailedTransfer: Decision = () =>
    wanted.kind === "moveLeader" && hasTrait(operation, "transferIsOptional")
      ? proceed(view, operation, { step: operation.step })
      : null;
  // From here on, `next` is a wait. These decisions may act in the meantime.
  const meanwhile: readonly Decision[] = [
    countFailedTransfer,
    // Interrupts the operation for a newer spec.
    () => planSpecPreemption(view, operation, next),
    // These three help a restore along, or end it.
    () => planImageFallback(view, operation, next),
    () => (isStuck ? planStuckCheck(view, operation, next) : null),
    () => planRestoreTimeout(view, operation, next),
    // These two interrupt the operation for something more urgent.
    () => planRecoveryPreemption(view, operation, next),
    () => planRepairPreemption(view, operation, next),
    // These three act alongside the operation.
    planForcedDeletion,
    planClaimChange,
    () => planPasswordDuringOperation(view, operation),
    // Interrupts an operation that is past its deadline, to make room for other work. A stuck operation makes room earlier if its
    // wait is `stalled`, which means that waiting will not help.
    () => planTurnOfAnother(view, operation, next, isStuck && next.stalled),
  ];
  return firstActionOrWait(meanwhile, walk) ?? withDeadline(view, operation, next);
}

/** Returns a wait if this action would begin a disruption while disruptions are not allowed, and otherwise null. */
function waitIfDisruptionBlocked(
  { view, disruptionBlocker }: PlanWalk,
  action: Action,
): Wait | null {
  // An operation begins with a write of the journal that records it under a new ID.
  const operation = action.kind === "journal" ? action.document.operation : null;
  const isNewOperation = operation !== null && operation.id !== view.journal.operation?.id;
  if (!isNewOperation) return null;
  const isDisruption = hasTrait(operation, "disruptive") || replacesWorkingMember(view, operation);
  return isDisruption ? disruptionBlocker : null;
}

/**
 * Whether the operation would replace a member that may still be serving, and whose claim is not being deleted. That is a
 * disruption, because the successor may not start. The reason "Asked" marks a replacement that is not a repair, such as one that
 * a task requests.
 */
function replacesWorkingMember(view: ClusterView, operation: Operation): boolean {
  if (operation.type !== "ReplaceMember" || operation.reason !== "Asked") return false;
  const slot = slotOf(view, operation.member);
  return slot !== null && mayServe(view, slot) && !isOnDeletedClaim(view, slot);
}

/** Returns the result of a decision. Returns null if the decision has nothing to do, or if its action is skipped. */
function ask(decide: Decision, walk: PlanWalk): Action | null {
  const wanted = decide(walk.view, walk.disruptionBlocker);
  if (wanted === null || wanted.kind === "wait") return wanted;
  const action = waitIfDisruptionBlocked(walk, wanted) ?? walk.admit(wanted);
  if (action.kind !== "wait") return action;
  walk.skipped ??= action;
  return null;
}

/** Returns the first result of the decisions. A wait keeps the later decisions from being asked. */
function firstActionOrWait(decisions: readonly Decision[], walk: PlanWalk): Action | null {
  for (const decide of decisions) {
    const action = ask(decide, walk);
    if (action !== null) return action;
  }
  return null;
}

/**
 * Returns the first action that can be done now. If the decisions only wait, returns the first `stalled` wait, which needs an
 * administrator, or else the first wait.
 */
function firstActionPastWaits(decisions: readonly Decision[], walk: PlanWalk): Action | null {
  let waiting: Wait | null = null;
  for (const decide of decisions) {
    const action = ask(decide, walk);
    if (action === null) continue;
    if (action.kind !== "wait") return action;
    if (waiting === null || (action.stalled && !waiting.stalled)) waiting = action;
  }
  return waiting;
}

/** Returns the wait, marked as stalled if the operation is past its deadline. The operation continues to wait. */
function withDeadline(view: ClusterView, operation: Operation, action: Wait): Wait {
  if (!isLate(view, operation)) return action;
  return {
    ...action,
    stalled: true,
    message: `${operation.type} is taking longer than expected: ${action.message}`,
  };
}
