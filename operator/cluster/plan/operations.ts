/**
 * Maps each type of operation to its next step, and to the way in which it can be interrupted. Only `interrupt` ends an operation
 * from the outside.
 *
 * There are three causes for an interruption, the most urgent first:
 * - "outage": the administrator wants to recover, restore, or stop a cluster that takes no writes.
 * - "deadEnd": the operation cannot continue.
 * - "otherWork": a repair, a task, or a newer spec is waiting.
 *
 * An operation's `exit` names one cause. That cause and all more urgent ones interrupt the operation. For example,
 * `yieldsTo("deadEnd")` allows "outage" and "deadEnd", but makes other work wait. With `yieldsTo(null)`, nothing interrupts it.
 */
import { assertDefined } from "../../../src/base/assert.ts";
import type { OperationType } from "../../api/operations.ts";
import type { Action } from "../model/action.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import { type Cause, type Exit, isInterruptedBy } from "../model/exit.ts";
import type { Operation } from "../model/journal.ts";
import { finish } from "../model/step.ts";
import { exitOfJoin, planAddMemberStep } from "./membership/add-member.ts";
import { planBootstrapStep } from "./lifecycle/bootstrap.ts";
import { exitOfCaRotation, planCaRotationStep } from "./security/ca-rotation.ts";
import { exitOfCorruptionRepair, planCorruptionRepairStep } from "./repair/corruption-repair.ts";
import { planHibernateStep, planWakeStep } from "./lifecycle/hibernation.ts";
import { planInitialSource } from "./lifecycle/initial-source.ts";
import { planPeerUrlStep } from "./security/peer-urls.ts";
import { planQuorumRecoveryStep } from "./repair/quorum-recovery.ts";
import { planRecreatePodStep } from "./repair/recreate-pod.ts";
import { exitOfRemoval, planRemoveMemberStep } from "./membership/remove-member.ts";
import { exitOfReplacement, planReplaceMemberStep } from "./membership/replace-member.ts";
import { planRestoreStep } from "./restore/restore.ts";
import { planRolloutStep } from "./rollout/rollout.ts";
import { planDefragmentStep, planSpaceRepairStep } from "./repair/space-repair.ts";
import { planDowngradeStep, planMoveLeaderStep } from "./tasks/tasks.ts";
import { planVolumeGrowthStep } from "./volumes/volume-growth.ts";

interface Plan<Type extends OperationType> {
  readonly step: (view: ClusterView, operation: Operation<Type>) => Action;
  readonly exit: (view: ClusterView, operation: Operation<Type>) => Exit;
}

/** Returns the `exit` of an operation that yields to the same cause at every step. */
function yieldsTo(cause: Cause | null): () => Exit {
  return () => ({ yieldsTo: cause });
}

const PLANS: { readonly [Type in OperationType]: Plan<Type> } = {
  // These three need no quorum, so they do not hold up a recovery.
  Bootstrap: { step: planBootstrapStep, exit: yieldsTo(null) },
  Hibernate: { step: planHibernateStep, exit: yieldsTo(null) },
  Restore: {
    step: (view, operation) =>
      planInitialSource(view, operation) ?? planRestoreStep(view, operation),
    exit: yieldsTo(null),
  },
  RecoverQuorum: { step: planQuorumRecoveryStep, exit: yieldsTo("outage") },
  MoveLeader: { step: planMoveLeaderStep, exit: yieldsTo("outage") },
  Downgrade: { step: planDowngradeStep, exit: yieldsTo("outage") },
  Wake: { step: planWakeStep, exit: yieldsTo("deadEnd") },
  RecreatePod: { step: planRecreatePodStep, exit: yieldsTo("deadEnd") },
  GrowVolumes: { step: planVolumeGrowthStep, exit: yieldsTo("deadEnd") },
  Roll: { step: planRolloutStep, exit: yieldsTo("otherWork") },
  RepairSpace: { step: planSpaceRepairStep, exit: yieldsTo("otherWork") },
  Defragment: { step: planDefragmentStep, exit: yieldsTo("otherWork") },
  MovePeers: { step: planPeerUrlStep, exit: yieldsTo("otherWork") },
  AddMember: { step: planAddMemberStep, exit: exitOfJoin },
  RemoveMember: { step: planRemoveMemberStep, exit: exitOfRemoval },
  ReplaceMember: { step: planReplaceMemberStep, exit: exitOfReplacement },
  RepairCorruption: { step: planCorruptionRepairStep, exit: exitOfCorruptionRepair },
  RotateAuthority: { step: planCaRotationStep, exit: exitOfCaRotation },
};

function planOf<Type extends OperationType>({ type }: Operation<Type>): Plan<Type> {
  return assertDefined(PLANS[type], `the operation ${type} is known`);
}

export function planOperation<Type extends OperationType>(
  view: ClusterView,
  operation: Operation<Type>,
): Action {
  return planOf(operation).step(view, operation);
}

/** Ends the operation for this cause, or begins to undo it. Returns null if the operation goes on. */
export function interrupt<Type extends OperationType>(
  view: ClusterView,
  operation: Operation<Type>,
  cause: Cause,
  why: string,
): Action | null {
  const exit = planOf(operation).exit(view, operation);
  if (!isInterruptedBy(exit, cause)) return null;
  // Some operations first remove what they have added, such as a member that was joining. That needs a quorum, so it is skipped
  // in an outage.
  const undo = cause === "outage" ? undefined : exit.undo?.(why);
  // `exit.journalChanges` has further changes to the journal, which make the abandoned work begin again later.
  return undo ?? finish(view, "Abandoned", why, exit.journalChanges);
}
