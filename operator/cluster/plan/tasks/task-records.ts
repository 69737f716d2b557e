/**
 * Ensures that a QuorateTask that destroys data runs only once for each request. Velero and GitOps tools create such a task again
 * with another UID and without a status, so it is recognized by its name and action. A task leaves three traces, and any one of
 * them keeps such a replay from running:
 *
 * - Its record in the journal, which has the task's UID, its creation time (`at`), and, once it has ended, its `phase`.
 * - A copy of that record on the volume claims, in case the journal is lost.
 * - An annotation on the task, which says that the operator has accepted it. A restored copy of the task has it too.
 *
 * For a new task, `planTaskRecords` first writes the record. Then `mayBegin` lets the task run, and `planTaskTraces` writes the
 * other two traces. A replay gets no record with its own UID before it has ended, so it cannot begin, and `findReplayFailure`
 * fails it.
 */
import type { QuorateTask } from "../../../api/gen/types.ts";
import { digestOf } from "../../../base/digest.ts";
import { isSameJson, parseObject } from "../../../base/json.ts";
import type { KubeObject } from "../../../kube/api.ts";
import { PERSISTENT_VOLUME_CLAIM, QUORATE_TASK } from "../../../kube/resources.ts";
import type { Action, TaskProgress } from "../../model/action.ts";
import type { ClusterView } from "../../model/cluster-view.ts";
import type { TaskRecord } from "../../model/journal.ts";
import { VELERO_LABEL } from "../../model/names.ts";
import { write } from "../../model/step.ts";
import { isOver } from "../../model/task-status.ts";
import { REMEDIES } from "../../model/remedies.ts";
import { planAnnotation } from "../annotation.ts";
import { REPEAT_ANNOTATION, allowsRepeat, isAskedAgain } from "./task-repeats.ts";

/** On volume claims: a copy of the records, which lasts as long as the data. */
const RECORDS_ANNOTATION = "quorate.io/tasks";
/** On a task: its name, its UID, and the UID of its cluster, as they were when the task was accepted. */
const ACCEPTED_ANNOTATION = "quorate.io/accepted";

/** The most records that are kept of tasks that no longer exist. */
const RECORDS_MAX = 100;
/** Tools that restore or apply a namespace create its tasks within this time after its cluster. */
const ARRIVAL_MS = 60_000;
/** A restore that is created this soon after its cluster cannot be a person's reaction to the cluster's status. */
const REACTION_MS = 2_000;
/** Conditions to which an administrator may react with a task. */
const REPORTED_CONDITIONS: ReadonlySet<string> = new Set(["Ready", "Stalled", "QuorumLost"]);

/** Returns the key of a task's record, or null for a task that may be repeated without harm. */
function recordKeyOf({ metadata, spec }: QuorateTask): string | null {
  const action = spec.restore ?? spec.recoverQuorum ?? spec.replaceMember;
  return action === undefined ? null : `${metadata.name}/${digestOf(action)}`;
}

export function recordOf({ journal }: ClusterView, task: QuorateTask): TaskRecord | undefined {
  const key = recordKeyOf(task);
  return key === null ? undefined : journal.tasks?.[key];
}

/**
 * Whether a task may begin. One that destroys data must be recorded first, and must not be a replay. Call this only for a task
 * that has no operation in the journal yet.
 */
export function mayBegin(view: ClusterView, task: QuorateTask): boolean {
  if (recordKeyOf(task) === null) return true;
  return recordOf(view, task) !== undefined && findReplayFailure(view, task) === null;
}

/**
 * Returns the final status for a task that must not run because it may be a replay, or null for any other task. Call this only
 * for a task that has no operation in the journal.
 */
export function findReplayFailure(view: ClusterView, task: QuorateTask): TaskProgress | null {
  if (recordKeyOf(task) === null) return null;
  const record = recordOf(view, task);
  const why = record === undefined ? whyMayHaveRun(view, task) : whyIsReplay(record, task);
  if (why === null) return null;
  return {
    // Fails even if the earlier task has completed, because a client that waits for this task expects its effect now.
    phase: "Failed",
    reason: "NotRepeated",
    message: `the task was not run: ${why}. ${REMEDIES.renameTask()}, or ${REMEDIES.allowRepeat(REPEAT_ANNOTATION)}`,
  };
}

const JOURNAL_LOST = "the operator has lost its journal, and this task may have run already";

/** Returns why the record keeps the task from running, or null if the record is this task's own and the task has not begun. */
function whyIsReplay({ uid, at, phase }: TaskRecord, task: QuorateTask): string | null {
  const earlier = `a task with this name and action was created at ${at}`;
  if (phase !== undefined)
    return `${earlier} and has ${phase === "Complete" ? "completed" : "failed"}`;
  // A record without a UID was recovered from a claim.
  if (uid === null) return JOURNAL_LOST;
  if (uid !== task.metadata.uid) return `${earlier}, and was deleted before it finished`;
  // The task has begun, although the journal has no operation for it.
  return task.status?.phase === "Running" ? JOURNAL_LOST : null;
}

/** Returns why a task may have run already although it has no record, or null if it is certainly new. */
function whyMayHaveRun(view: ClusterView, task: QuorateTask): string | null {
  const { metadata, status } = task;
  if (status?.phase === "Running") return JOURNAL_LOST;
  const acceptance = metadata.annotations?.[ACCEPTED_ANNOTATION];
  // The annotation counts only if it has this task's name, because a copy with another name is a new request. If its UIDs match
  // too, this very task was accepted, and its record was lost.
  if (acceptance?.startsWith(`${metadata.name}/`) === true)
    return acceptance === acceptanceOf(view, task)
      ? JOURNAL_LOST
      : "this task is a copy of a task that may have run already";
  if (acceptance === undefined && metadata.labels?.[VELERO_LABEL] !== undefined)
    return "Velero has restored this task, which may have run already";
  // The API server gives every object a default status, so only the phase shows that an operator has seen this one.
  const isUnseen = status?.phase === undefined;
  return isUnseen && !allowsRepeat(task) && cameWithCluster(view, task)
    ? "this task was created together with its cluster, as when a namespace is restored, and may have run already"
    : null;
}

/**
 * Whether the task seems to have been created together with its cluster by a tool, rather than by a person who reacted to the
 * cluster's status. That is so in two cases:
 *
 * - The task is a restore, and came within `REACTION_MS` of the cluster.
 * - The task came within `ARRIVAL_MS`, and the operator had not yet reported a condition or finished an operation.
 */
function cameWithCluster(
  { observed, journal }: ClusterView,
  { metadata, spec }: QuorateTask,
): boolean {
  const { cluster } = observed;
  const clusterCreated = Date.parse(cluster.metadata.creationTimestamp ?? "");
  const taskCreated = Date.parse(metadata.creationTimestamp ?? "");
  if (spec.restore !== undefined && taskCreated < clusterCreated + REACTION_MS) return true;
  const conditionTimes = (cluster.status?.conditions ?? []).flatMap((condition) =>
    REPORTED_CONDITIONS.has(condition.type) && condition.status === "True"
      ? condition.lastTransitionTime
      : [],
  );
  const reportTimes = [...conditionTimes, ...journal.history.map(({ finishedAt }) => finishedAt)];
  // Kubernetes keeps creation times in whole seconds, so the task may have been created up to a second later than it says.
  const isBetweenCreations = (time: number): boolean =>
    time >= clusterCreated && time < taskCreated + 1_000;
  const hadReportToReactTo = reportTimes.map(Date.parse).some(isBetweenCreations);
  return taskCreated < clusterCreated + ARRIVAL_MS && !hadReportToReactTo;
}

/** Returns the value of `ACCEPTED_ANNOTATION` for this task. */
function acceptanceOf({ observed }: ClusterView, { metadata }: QuorateTask): string {
  return [metadata.name, metadata.uid, observed.cluster.metadata.uid].join("/");
}

/** Brings the journal's records up to date. No task begins, or is deleted, before it is recorded. */
export function planTaskRecords(view: ClusterView): Action | null {
  const tasks = currentRecords(view);
  return isSameJson(tasks, view.journal.tasks ?? {}) ? null : write(view, { tasks });
}

/**
 * Returns the journal's records, updated from the history of operations, from the copies on the claims, and from the tasks that
 * exist now.
 */
function currentRecords(view: ClusterView): Record<string, TaskRecord> {
  const { observed, journal } = view;
  const records = new Map(Object.entries(journal.tasks ?? {}));
  // A task whose operation is in the history has ended, so its record gets the outcome.
  for (const [key, record] of records) {
    const entry = journal.history.findLast(({ task }) => task !== null && task === record.uid);
    if (entry !== undefined)
      mergeRecord(records, key, {
        ...record,
        phase: entry.outcome === "Done" ? "Complete" : "Failed",
      });
  }
  for (const claim of observed.claims.values())
    for (const [key, record] of recordsOn(claim)) mergeRecord(records, key, record);
  recordExistingTasks(view, records);
  dropOldRecords(view, records);
  return Object.fromEntries(records);
}

/**
 * Records the tasks that exist now:
 *
 * - If a task's name and action have a record already, the task replaces it only if the user has deliberately asked for the same
 *   action again (`task-repeats.ts`).
 * - Otherwise, a task that has ended is recorded with its outcome.
 * - Any other task is recorded if it has begun or is certainly new. One that may be a replay gets no record, and so cannot begin.
 */
function recordExistingTasks(view: ClusterView, records: Map<string, TaskRecord>): void {
  const { observed, journal } = view;
  const begunUids = new Set([journal.operation?.task, ...journal.history.map(({ task }) => task)]);
  for (const task of observed.tasks) {
    const key = recordKeyOf(task);
    if (key === null) continue;
    const { uid = "", creationTimestamp: at = "" } = task.metadata;
    const earlier = records.get(key);
    if (earlier !== undefined) {
      const isNewRequest =
        !isOver(task) && whyMayHaveRun(view, task) === null && isAskedAgain(view, task, earlier);
      if (isNewRequest) records.set(key, { uid, at });
    } else if (isOver(task)) {
      const phase = task.status?.phase === "Complete" ? "Complete" : "Failed";
      mergeRecord(records, key, { uid, at, phase });
    } else if (begunUids.has(uid) || whyMayHaveRun(view, task) === null) {
      mergeRecord(records, key, { uid, at });
    }
  }
}

/** Of the records whose tasks no longer exist, keeps only the newest `RECORDS_MAX`. */
function dropOldRecords({ observed }: ClusterView, records: Map<string, TaskRecord>): void {
  const existingKeys = new Set(observed.tasks.map(recordKeyOf));
  const deletedNewestFirst = [...records]
    .filter(([key]) => !existingKeys.has(key))
    .toSorted(([a, one], [b, other]) => other.at.localeCompare(one.at) || a.localeCompare(b));
  for (const [key] of deletedNewestFirst.slice(RECORDS_MAX)) records.delete(key);
}

/**
 * Adds a record. A known record is not replaced. If it has no outcome (`phase`) yet, it gets that of `record`, unless `record` is
 * about an older task.
 */
function mergeRecord(records: Map<string, TaskRecord>, key: string, record: TaskRecord): void {
  const known = records.get(key);
  if (known === undefined) records.set(key, record);
  else if (known.phase === undefined && record.phase !== undefined && record.at >= known.at)
    records.set(key, { ...known, phase: record.phase });
}

/**
 * Returns the records on a claim. Only the journal knows whether a task has begun, so these records have no UID, and let no task
 * run.
 */
function recordsOn({ metadata }: KubeObject): (readonly [string, TaskRecord])[] {
  const stored = parseObject(metadata.annotations?.[RECORDS_ANNOTATION]) ?? {};
  return Object.entries(stored).flatMap(([key, value]) => {
    const { at, phase } = (value ?? {}) as Partial<TaskRecord>;
    if (typeof at !== "string") return [];
    const hasEnded = phase === "Complete" || phase === "Failed";
    return [[key, { uid: null, at, ...(hasEnded ? { phase } : {}) }] as const];
  });
}

/** Copies the records to the claims, and annotates each recorded task as accepted. */
export function planTaskTraces(view: ClusterView): Action | null {
  const { observed, journal } = view;
  const records = Object.entries(journal.tasks ?? {});
  if (records.length === 0) return null;
  const text = JSON.stringify(
    Object.fromEntries(records.map(([key, { at, phase }]) => [key, { at, phase }])),
  );
  const changes = [
    ...[...observed.claims.values()].flatMap((claim) =>
      planAnnotation(PERSISTENT_VOLUME_CLAIM, claim, RECORDS_ANNOTATION, text),
    ),
    ...observed.tasks
      .filter((task) => recordOf(view, task)?.uid === task.metadata.uid)
      .flatMap((task) =>
        planAnnotation(QUORATE_TASK, task, ACCEPTED_ANNOTATION, acceptanceOf(view, task)),
      ),
  ];
  return changes.length === 0 ? null : { kind: "metadata", changes };
}
