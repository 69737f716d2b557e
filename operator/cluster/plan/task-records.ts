/**
 * Ensures that a QuorateTask that destroys data runs only once for each request. Velero and GitOps tools create such a task again
 * with another UID and without a status, so it is recognized by its name and action. Any one of three traces keeps such a replay
 * from running: the record in the journal, the copy of that record on the volume claims, and the mark, which is an annotation on
 * the task.
 */
import type { QuorateTask } from "../../api/gen/types.ts";
import { digestOf } from "../../base/digest.ts";
import { isSameJson, parseObject } from "../../base/json.ts";
import type { KubeObject, Resource } from "../../kube/api.ts";
import { PERSISTENT_VOLUME_CLAIM, QUORATE_TASK } from "../../kube/resources.ts";
import type { Action, ObjectMetadata, TaskProgress } from "../model/action.ts";
import type { ClusterView } from "../model/cluster-view.ts";
import type { TaskRecord } from "../model/journal.ts";
import { isTerminating } from "../model/kube-types.ts";
import { VELERO_LABEL } from "../model/names.ts";
import { write } from "../model/step.ts";
import { isOver } from "../model/task-status.ts";
import { REMEDIES } from "../model/remedies.ts";
import { REPEAT_ANNOTATION, allowsRepeat, isAskedAgain } from "./task-repeats.ts";

/** On volume claims: the records, which thereby last as long as the data. */
const RECORDS_ANNOTATION = "quorate.io/tasks";
/** On a task: the mark, which has the task's name, its UID, and the UID of its cluster when the task was accepted. */
const ACCEPTED_ANNOTATION = "quorate.io/accepted";

/** The most records that are kept of tasks that no longer exist. */
const RECORDS_MAX = 100;
/** Tools that restore or apply a namespace create its tasks within this time after its cluster. */
const ARRIVAL_MS = 60_000;
/** A restore that is created this soon after its cluster cannot be a person's reaction to the cluster's status. */
const REACTION_MS = 2_000;
/** Conditions to which an administrator may react with a task. */
const REPORTS: ReadonlySet<string> = new Set(["Ready", "Stalled", "QuorumLost"]);

/** Returns the key of a task's record, or null for a task that may be repeated without harm. */
function keyOf({ metadata, spec }: QuorateTask): string | null {
  const action = spec.restore ?? spec.recoverQuorum ?? spec.replaceMember;
  return action === undefined ? null : `${metadata.name}/${digestOf(action)}`;
}

export function recordOf({ journal }: ClusterView, task: QuorateTask): TaskRecord | undefined {
  const key = keyOf(task);
  return key === null ? undefined : journal.tasks?.[key];
}

/** Whether a task may begin. Only for tasks that have no operation in the journal yet. */
export function mayBegin(view: ClusterView, task: QuorateTask): boolean {
  if (keyOf(task) === null) return true;
  return recordOf(view, task) !== undefined && notRepeated(view, task) === null;
}

/**
 * Returns the final status for a task that must not run, or null if it may run. Only for tasks that have no operation in the
 * journal.
 */
export function notRepeated(view: ClusterView, task: QuorateTask): TaskProgress | null {
  if (keyOf(task) === null) return null;
  const record = recordOf(view, task);
  const why = record === undefined ? suspicionOf(view, task) : earlierRunOf(record, task);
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
function earlierRunOf({ uid, at, phase }: TaskRecord, task: QuorateTask): string | null {
  const earlier = `a task with this name and action was created at ${at}`;
  if (phase !== undefined)
    return `${earlier} and has ${phase === "Complete" ? "completed" : "failed"}`;
  // A record without a UID was recovered from a claim.
  if (uid === null) return JOURNAL_LOST;
  if (uid !== task.metadata.uid) return `${earlier}, and was deleted before it finished`;
  // The task has begun, although the journal has no operation for it.
  return task.status?.phase === "Running" ? JOURNAL_LOST : null;
}

/** Why a task without a record may have run all the same; null if it is new. */
function suspicionOf(view: ClusterView, task: QuorateTask): string | null {
  const { metadata, status } = task;
  if (status?.phase === "Running") return JOURNAL_LOST;
  const mark = metadata.annotations?.[ACCEPTED_ANNOTATION];
  // A mark counts only if it has this task's name, because a copy with another name is a new request. If the whole mark matches,
  // this very task was accepted, and its record was lost.
  if (mark?.startsWith(`${metadata.name}/`) === true)
    return mark === markOf(view, task)
      ? JOURNAL_LOST
      : "this task is a copy of a task that may have run already";
  if (mark === undefined && metadata.labels?.[VELERO_LABEL] !== undefined)
    return "Velero has restored this task, which may have run already";
  // The API server gives every object a default status, so only the phase shows that an operator has seen this one.
  return status?.phase === undefined && !allowsRepeat(task) && cameWithCluster(view, task)
    ? "this task was created together with its cluster, as when a namespace is restored, and may have run already"
    : null;
}

/**
 * Whether the task was created together with its cluster: soon after it, and before the operator had reported anything about it.
 */
function cameWithCluster(
  { observed, journal }: ClusterView,
  { metadata, spec }: QuorateTask,
): boolean {
  const { cluster } = observed;
  const clusterCreated = Date.parse(cluster.metadata.creationTimestamp ?? "");
  const taskCreated = Date.parse(metadata.creationTimestamp ?? "");
  if (spec.restore !== undefined && taskCreated < clusterCreated + REACTION_MS) return true;
  const reported = (cluster.status?.conditions ?? []).flatMap((condition) =>
    REPORTS.has(condition.type) && condition.status === "True" ? condition.lastTransitionTime : [],
  );
  const reportTimes = [...reported, ...journal.history.map(({ finishedAt }) => finishedAt)];
  // Kubernetes keeps creation times in whole seconds.
  const isBetween = (time: number): boolean => time >= clusterCreated && time < taskCreated + 1_000;
  return taskCreated < clusterCreated + ARRIVAL_MS && !reportTimes.map(Date.parse).some(isBetween);
}

function markOf({ observed }: ClusterView, { metadata }: QuorateTask): string {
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
  const begun = new Set([journal.operation?.task, ...journal.history.map(({ task }) => task)]);
  for (const task of observed.tasks) {
    const key = keyOf(task);
    if (key === null) continue;
    const { uid = "", creationTimestamp: at = "" } = task.metadata;
    // A new request replaces an earlier record. Without an earlier record, a task is recorded if it has ended, has begun, or is
    // certainly new.
    const earlier = records.get(key);
    if (earlier !== undefined) {
      const isNewRequest =
        !isOver(task) && suspicionOf(view, task) === null && isAskedAgain(view, task, earlier);
      if (isNewRequest) records.set(key, { uid, at });
    } else if (isOver(task))
      mergeRecord(records, key, {
        uid,
        at,
        phase: task.status?.phase === "Complete" ? "Complete" : "Failed",
      });
    else if (begun.has(uid) || suspicionOf(view, task) === null)
      mergeRecord(records, key, { uid, at });
  }
  const existingKeys = new Set(observed.tasks.map(keyOf));
  const deletedNewestFirst = [...records]
    .filter(([key]) => !existingKeys.has(key))
    .toSorted(([a, one], [b, other]) => other.at.localeCompare(one.at) || a.localeCompare(b));
  for (const [key] of deletedNewestFirst.slice(RECORDS_MAX)) records.delete(key);
  return Object.fromEntries(records);
}

/** Adds a record. A known record is not replaced, but gets the outcome (`phase`) if it has none yet. */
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

/** Copies the records to the claims, and marks the tasks that have one. */
export function planTaskTraces(view: ClusterView): Action | null {
  const { observed, journal } = view;
  const records = Object.entries(journal.tasks ?? {});
  if (records.length === 0) return null;
  const text = JSON.stringify(
    Object.fromEntries(records.map(([key, { at, phase }]) => [key, { at, phase }])),
  );
  const changes = [
    ...[...observed.claims.values()].flatMap((claim) =>
      annotated(PERSISTENT_VOLUME_CLAIM, claim, RECORDS_ANNOTATION, text),
    ),
    ...observed.tasks
      .filter((task) => recordOf(view, task)?.uid === task.metadata.uid)
      .flatMap((task) => annotated(QUORATE_TASK, task, ACCEPTED_ANNOTATION, markOf(view, task))),
  ];
  return changes.length === 0 ? null : { kind: "metadata", changes };
}

function annotated(
  resource: Resource,
  object: KubeObject,
  key: string,
  value: string,
): ObjectMetadata[] {
  const { name, uid = "", annotations } = object.metadata;
  if (isTerminating(object) || annotations?.[key] === value) return [];
  return [{ resource, name, uid, change: { labels: {}, annotations: { [key]: value } } }];
}
