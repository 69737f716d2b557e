/**
 * Runs QuorateTasks one at a time, the oldest first. Most tasks begin an operation in the journal, and their status then reports
 * that operation. The exception is `moveVolumes`, which is not an operation itself, and is tracked in `journal.volumeMove`.
 * Wherever the journal has a field `task`, it holds the UID of a QuorateTask.
 *
 * A GitOps tool or Velero may create a task again, with the same name and another UID. Such a replay must not run a destructive
 * action twice, so the journal keeps a record of each destructive task. Annotations on the volume claims and on the task, called
 * traces, protect against a replay even if the journal is lost (task-records.ts).
 *
 * In this file, `view.memberList === null` stands for a cluster without a quorum, since the list cannot be read without one. A
 * slot's `boot` is the member's report about its disk, and is null if the member does not answer.
 */
import { assertDefined } from "../../../../src/base/assert.ts";
import type { QuorateTask } from "../../../api/gen/types.ts";
import { withTaskDefaults } from "../../../api/apply-defaults.ts";
import { type Action, type TaskProgress, wait } from "../../model/action.ts";
import type { FinishedOperation, Operation } from "../../model/journal.ts";
import { begin, endTask, finish } from "../../model/step.ts";
import { isOver } from "../../model/task-status.ts";
import {
  type MemberSlot,
  type ClusterView,
  canRemove,
  slotOf,
  leadershipCandidatesOf,
  isDistant,
} from "../../model/cluster-view.ts";
import { isDecisionAbout } from "../../model/doubts.ts";
import { isTerminating } from "../../model/kube-types.ts";
import { lastContainerEndOf, indicatesDamagedData } from "../pod-diagnosis.ts";
import { beginQuorumRecovery } from "../repair/quorum-recovery.ts";
import { awaitReplacement } from "../../model/safe-copies.ts";
import { isClaimKept } from "../claim-deletion.ts";
import { awaitDecision, seedDataWait, setAsideText } from "../kept-claims.ts";
import { beginGivingUp, beginReplacement, isAiling } from "../repair/member-repair.ts";
import { restoreInPlace, describeRestoreProgress } from "../restore/restore.ts";
import { withArchiveDefaults } from "../restore/restore-source.ts";
import {
  mayBegin,
  findReplayFailure,
  planTaskRecords,
  planTaskTraces,
  recordOf,
} from "./task-records.ts";
import { refuseUnsupported, unsupportedVersionWait } from "../rollout/unsupported-version.ts";
import { majorMinorOf } from "../rollout/version-skew.ts";
import { inNamespace, REMEDIES } from "../../model/remedies.ts";
import { describeVolumeMove, planVolumeMove } from "../volumes/volume-move.ts";

/** A leadership transfer is retried for this long. */
const TRANSFER_MS = 60_000;

/** Records tasks, updates their status, and deletes expired ones. */
export function planTaskStatus(view: ClusterView): Action | readonly Action[] {
  const followUps = [planTaskTraces(view), planProgress(view)];
  // The records in the journal go first, so that no task is deleted before it is recorded.
  return planTaskRecords(view) ?? followUps.filter((action) => action !== null);
}

/** Returns the action for the first task that needs one: a status update, or the deletion of a task that has expired. */
function planProgress(view: ClusterView): Action | null {
  const { observed } = view;
  for (const task of observed.tasks) {
    const { name, uid = "" } = task.metadata;
    if (isTerminating(task)) continue;
    if (isOver(task)) {
      const ttlMs = withTaskDefaults(task.spec).ttlSecondsAfterFinished * 1_000;
      const completedAtMs = Date.parse(task.status?.completedAt ?? "");
      if (observed.now >= completedAtMs + ttlMs) return { kind: "deleteTask", task: name, uid };
      continue;
    }
    const progress = progressOf(view, task);
    const current = task.status;
    if (current?.phase === progress.phase && current.message === progress.message) continue;
    return { kind: "taskStatus", task: name, changes: progress };
  }
  return null;
}

/**
 * Returns the status that the task should have. The first of these cases that applies decides:
 *
 * 1. Its operation has finished: Complete or Failed.
 * 2. Its operation or its move of volumes is under way: Running.
 * 3. It is a move of volumes whose turn has come: Pending, with the details of the move.
 * 4. It is a replay that must not run: Failed.
 * 5. It waits for its turn: Pending.
 */
function progressOf(view: ClusterView, task: QuorateTask): TaskProgress {
  const { journal } = view;
  const taskUid = task.metadata.uid ?? "";
  // If a tool deletes a task during its operation and creates it again, the operation still has the original UID. The new task
  // reports that operation while it runs. It reports the outcome only if its status already names the operation.
  const originalUid = recordOf(view, task)?.uid ?? taskUid;
  const finished = journal.history.findLast(
    (entry) =>
      entry.task === taskUid ||
      (entry.task === originalUid && entry.id === task.status?.operationID),
  );
  if (finished !== undefined) return finalProgressOf(view, finished);
  const { operation } = journal;
  if (operation !== null && (operation.task === taskUid || operation.task === originalUid))
    return {
      phase: "Running",
      message: `${operation.type} is in progress${stageOf(view, operation)}`,
      operationID: operation.id,
    };
  if (journal.volumeMove?.task === taskUid)
    return { phase: "Running", message: describeVolumeMove(view) };
  if (task.spec.moveVolumes !== undefined && operation === null && task === nextTask(view))
    return { phase: "Pending", message: describeVolumeMove(view) };
  return findReplayFailure(view, task) ?? { phase: "Pending", message: describeWait(view, task) };
}

/** Says what a pending task waits for. A task that is ahead is named, because the user can cancel it if this one is urgent. */
function describeWait(view: ClusterView, task: QuorateTask): string {
  const unsupported = unsupportedVersionWait(view);
  if (unsupported !== null) return unsupported.message;
  const { operation, volumeMove } = view.journal;
  const { tasks, cluster } = view.observed;
  const runningUid = operation?.task ?? volumeMove?.task ?? null;
  const running = tasks.find(({ metadata }) => metadata.uid === runningUid);
  const ahead = running ?? (operation === null ? (recoveryTaskOf(view) ?? nextTask(view)) : null);
  if (ahead === null || ahead === task)
    return `waiting for ${operation === null ? "the cluster" : `the operation ${operation.type}`}`;
  const { name } = ahead.metadata;
  const cancel = inNamespace(view, REMEDIES.cancelTask(cluster.metadata.name, name));
  return `waiting for the QuorateTask ${name}. To stop that task, run ${cancel}`;
}

/** Returns the status of a task whose operation has finished, with the highest revision that any member reports. */
function finalProgressOf({ observed }: ClusterView, finished: FinishedOperation): TaskProgress {
  const revisions = [...observed.members.values()].flatMap(({ state }) =>
    state.known ? [state.value.revision] : [],
  );
  return {
    phase: finished.outcome === "Done" ? "Complete" : "Failed",
    message: finished.message,
    operationID: finished.id,
    ...(revisions.length === 0 ? {} : { revision: Math.max(...revisions) }),
  };
}

/** Details of a running operation that the administrator may need. */
function stageOf(view: ClusterView, operation: Operation): string {
  return operation.type === "Restore" ? `: ${describeRestoreProgress(view, operation)}` : "";
}

/** Returns the tasks that have not had an operation yet, the oldest first. */
export function openTasks(view: ClusterView): readonly QuorateTask[] {
  const { observed, journal } = view;
  const begunUids = new Set(journal.history.map(({ task }) => task));
  begunUids.add(journal.operation?.task ?? null);
  return observed.tasks.filter(
    (task) =>
      !isOver(task) &&
      !isTerminating(task) &&
      !begunUids.has(task.metadata.uid ?? "") &&
      mayBegin(view, task),
  );
}

/**
 * Returns the task whose turn it is. A `moveVolumes` task that has begun stays first, even if another task was created in the
 * same second.
 */
function nextTask(view: ClusterView): QuorateTask | null {
  const open = openTasks(view);
  return (
    open.find(({ metadata }) => metadata.uid === view.journal.volumeMove?.task) ?? open[0] ?? null
  );
}

/**
 * Returns the recovery or restore task whose turn it is, or null if there is none. These tasks work without a quorum. While there
 * is no quorum, they go before older tasks, which would wait for a quorum.
 */
export function recoveryTaskOf(view: ClusterView): QuorateTask | null {
  const open = openTasks(view);
  const candidates = view.memberList === null ? open : open.slice(0, 1);
  return candidates.find(({ spec }) => (spec.recoverQuorum ?? spec.restore) !== undefined) ?? null;
}

export function planRecoveryTask(view: ClusterView): Action | null {
  const task = recoveryTaskOf(view);
  if (task?.spec.recoverQuorum !== undefined) return beginRecovery(view, task);
  return task?.spec.restore === undefined ? null : beginRestore(view, task);
}

/**
 * Begins a requested replacement if the member does not answer, is ailing, or has a claim that is kept. Such a replacement
 * goes before other tasks, repairs, and rollouts, because they may be waiting for this member.
 */
export function planUrgentReplacement(view: ClusterView): Action | null {
  if (view.memberList === null) return null;
  for (const task of openTasks(view)) {
    const { spec, metadata } = task;
    // Tasks of other kinds name no member, and so find no slot.
    const slot = slotOf(view, spec.replaceMember?.member ?? "");
    if (slot === null) continue;
    const mayGo = slot.member === null || canRemove(view, slot);
    const decision = mayGo ? planDecision(view, task, slot) : null;
    if (decision !== null) return decision;
    if (slot.member === null) continue;
    const isUrgent = slot.boot === null || isAiling(view, slot);
    if (!isUrgent) continue;
    if (canRemove(view, slot) && awaitReplacement(view, slot) === null)
      return beginReplacement(view, slot, "Asked", metadata.uid ?? "");
  }
  return null;
}

/**
 * Lets a task give up data that is in doubt, or rejects a task whose author cannot have known why the claim is kept. Returns null
 * for an ordinary member.
 */
function planDecision(view: ClusterView, task: QuorateTask, slot: MemberSlot): Action | null {
  const taskUid = task.metadata.uid ?? "";
  const setAside = seedDataWait(view, slot)?.message ?? setAsideText(view, slot);
  if (setAside !== null) return refuse(view, task, setAside);
  if (isDecisionAbout(view, slot, taskUid)) return beginGivingUp(view, slot, taskUid);
  const finding = isClaimKept(view, slot) ? awaitDecision(view, slot) : null;
  return finding === null
    ? null
    : refuse(view, task, `this was not known when the task was created: ${finding.message}`);
}

/** Begins the next task. Every task needs a quorum, except for the tasks that `planRecoveryTask` begins. */
export function planTask(view: ClusterView): Action | null {
  const task = nextTask(view);
  if (task === null || view.memberList === null) return null;
  const taskUid = task.metadata.uid ?? "";
  const { defragment, moveLeader, replaceMember, moveVolumes, downgrade } = task.spec;
  if (moveVolumes !== undefined) return planVolumeMove(view, task);
  if (defragment !== undefined) {
    const members =
      defragment.members ??
      view.slots.flatMap(({ member, name }) => (member === null ? [] : [name]));
    return begin(view, { type: "Defragment", step: "Defragment", members, done: [] }, {}, taskUid);
  }
  if (moveLeader !== undefined) {
    const target = moveLeader.to ?? bestTransferTarget(view)?.name;
    if (target === undefined || slotOf(view, target) === null)
      return refuse(view, task, `there is no member ${target ?? "that could lead"}`);
    return begin(view, { type: "MoveLeader", step: "MoveLeader", member: target }, {}, taskUid);
  }
  if (replaceMember !== undefined) {
    const slot = slotOf(view, replaceMember.member);
    if (slot === null) return refuse(view, task, `there is no member ${replaceMember.member}`);
    if (view.voters.length === 1 && view.voters[0]?.id === slot.member?.id)
      return refuse(
        view,
        task,
        `${slot.name} is the only voter and has the only copy of the data: ${REMEDIES.addMembers()}`,
      );
    return (
      planDecision(view, task, slot) ??
      awaitReplacement(view, slot) ??
      beginReplacement(view, slot, "Asked", taskUid)
    );
  }
  if (downgrade !== undefined) {
    const { version } = downgrade;
    const problem = findDowngradeProblem(view.journal.pinned.version, version);
    if (problem !== null) return refuse(view, task, problem);
    return begin(view, { type: "Downgrade", step: "Enable", version }, {}, taskUid);
  }
  return refuse(
    view,
    task,
    "this operator does not support the action of this task: upgrade the operator",
  );
}

/** Ends a task that cannot be started. */
export function refuse(view: ClusterView, { metadata }: QuorateTask, message: string): Action {
  const startedAt = new Date(view.observed.now).toISOString();
  const task = metadata.uid ?? "";
  return endTask(view, { type: "Refused", task, startedAt, outcome: "Failed", message });
}

function beginRecovery(view: ClusterView, task: QuorateTask): Action {
  const { survivor, acknowledgeDataLoss } = assertDefined(
    task.spec.recoverQuorum,
    "the task is a recovery",
  );
  const slot = slotOf(view, survivor);
  if (!acknowledgeDataLoss) return refuse(view, task, "acknowledgeDataLoss must be true");
  // A person may prefer the data on a kept claim to that of the quorum.
  const choosesKeptClaim = slot !== null && isDecisionAbout(view, slot, task.metadata.uid ?? "");
  if (view.memberList !== null && !choosesKeptClaim)
    return refuse(
      view,
      task,
      `the cluster has a quorum. To replace a member, ${REMEDIES.createReplaceTask()}`,
    );
  if (slot?.pod == null) return refuse(view, task, `${survivor} has no pod`);
  // The survivor normally has to answer. But a member that its peers have rejected as an older copy exits before it can answer,
  // with an error that counts as damage. That member can still be the survivor, because it reads its boot ticket before it exits.
  const lastExit = lastContainerEndOf(slot.pod);
  if (slot.boot === null && (lastExit === null || !indicatesDamagedData(lastExit)))
    return wait(
      "AwaitSurvivor",
      `${survivor} does not answer, so the contents of its disk are unknown`,
    );
  if (slot.boot?.memberId === null && slot.boot.phase === "Starting")
    return wait("AwaitSurvivor", `${survivor} has not read its disk yet`);
  if (slot.boot?.memberId === null)
    return refuse(view, task, `the disk of ${survivor} contains no member data`);
  return beginQuorumRecovery(view, slot, task.metadata.uid ?? "");
}

function beginRestore(view: ClusterView, task: QuorateTask): Action {
  const { from, acknowledgeDataLoss } = assertDefined(task.spec.restore, "the task is a restore");
  if (!acknowledgeDataLoss) return refuse(view, task, "acknowledgeDataLoss must be true");
  const source = withArchiveDefaults(from, view.observed.cluster, view.journal.clusterId);
  return begin(view, restoreInPlace(view, source), {}, task.metadata.uid ?? "");
}

/** Returns the member with the longest log among those to which leadership may be transferred. */
function bestTransferTarget(view: ClusterView): MemberSlot | null {
  const index = ({ state }: MemberSlot): number => state?.raftIndex ?? 0;
  return leadershipCandidatesOf(view).toSorted((a, b) => index(b) - index(a))[0] ?? null;
}

export function planMoveLeaderStep(view: ClusterView, operation: Operation<"MoveLeader">): Action {
  const { leader } = view;
  if (leader?.name === operation.member)
    return finish(view, "Done", `${leader.name} is the leader`);
  if (view.observed.now - Date.parse(operation.startedAt) > TRANSFER_MS)
    return finish(view, "Failed", `${operation.member} did not become the leader within a minute`);
  if (leader === null) return wait("AwaitLeader", "the cluster has no leader now");
  const target = slotOf(view, operation.member);
  const targetId = target?.member?.id;
  if (targetId === undefined) return finish(view, "Failed", `${operation.member} is not a member`);
  if (target !== null && (target.isImpaired || isDistant(target))) {
    const why = target.isImpaired ? "impaired" : "far from its peers";
    return finish(
      view,
      "Failed",
      `${target.name} is ${why}, and would transfer the leadership to another member`,
    );
  }
  return { kind: "moveLeader", from: leader.name, targetId };
}

/**
 * Returns why a downgrade task is rejected, or null if `to` is in the minor version before `from`. A downgrade to another patch
 * version needs no task, and still older minor versions cannot read the data.
 */
function findDowngradeProblem(from: string, to: string): string | null {
  const [oldMajor, oldMinor] = majorMinorOf(from);
  const [major, minor] = majorMinorOf(to);
  return major === oldMajor && minor === oldMinor - 1
    ? refuseUnsupported(to)
    : `${to} is not in the minor version before ${from}. A downgrade goes back exactly one minor version`;
}

/**
 * Records the permission for a downgrade. Nothing else is needed, because the previous minor version can still read the data.
 * The members get no Downgrade request of etcd's API, because the versions in that request are etcd's, not Quorate's.
 */
export function planDowngradeStep(view: ClusterView, { version }: Operation<"Downgrade">): Action {
  const message = `a downgrade to ${version} is allowed: ${REMEDIES.setVersion()}`;
  return finish(view, "Done", message, { downgradeTo: version });
}
