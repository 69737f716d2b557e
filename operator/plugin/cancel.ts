/**
 * Implements `kubectl quorate cancel`, which deletes a QuorateTask and reports what has become of the task's operation. The
 * operator decides whether that operation can still stop. The task is gone by then, so the outcome is read from the journal.
 */
import { QuorateError } from "../../src/base/errors.ts";
import { sleep } from "../../src/process/time.ts";
import type { QuorateTask } from "../api/gen/types.ts";
import type { FinishedOperation, Journal } from "../cluster/model/journal.ts";
import type { ConfigMap } from "../cluster/model/kube-types.ts";
import { clusterNames } from "../cluster/model/names.ts";
import { isOver } from "../cluster/model/task-status.ts";
import { readJournal } from "../cluster/observe/observe.ts";
import { CONFIG_MAP, QUORATE_TASK } from "../kube/resources.ts";
import { command } from "./command.ts";
import { type Session, rereadCluster, clusterOf, refOf, usageError } from "./session.ts";

const POLL_MS = 1_000;
/**
 * How long to wait for an operation to appear. A reconcile that read the task before its deletion may still begin the operation.
 * Most reconciles end much sooner than this.
 */
const OPERATION_BEGIN_MS = 10_000;

export const CANCEL_COMMAND = command({
  words: "cancel",
  usage: "CLUSTER [TASK]",
  help: "cancels a QuorateTask (by default the running task), and reports whether its operation could be stopped",
  async run(session, flags, [cluster, taskName]) {
    // Throws a usage error if the cluster does not exist.
    await clusterOf(session, cluster);
    const task = await chooseTask(session, cluster, taskName);
    const { name, uid = "" } = task.metadata;
    if (isOver(task))
      throw new QuorateError(
        "aborted",
        `${name} has already ended with the phase ${task.status?.phase}: ${task.status?.message}`,
      );
    // The journal is read first, so that a user who may not read it gets an error before anything changes.
    if (!flags["no-wait"]) await journalOf(session, cluster);
    await session.api.delete(QUORATE_TASK, refOf(session, name), { preconditions: { uid } });
    session.note(`QuorateTask ${name} deleted`);
    if (flags["no-wait"]) {
      session.out(`${name}\n`);
      return;
    }
    const ended = await awaitEnd(session, cluster, task, flags.timeout);
    if (ended?.outcome === "Done")
      throw new QuorateError(
        "aborted",
        `${name} could not be canceled, and is complete: ${ended.message}`,
      );
    session.out(`${name} is canceled: ${ended?.message ?? "its operation had not begun"}\n`);
  },
});

/** The tasks of this cluster in the session's namespace. */
export async function tasksOf(
  { api, namespace }: { readonly api: Pick<Session["api"], "list">; readonly namespace: string },
  cluster: string,
): Promise<QuorateTask[]> {
  const { items } = await api.list<QuorateTask>(QUORATE_TASK, { namespace });
  return items.filter(({ spec }) => spec.clusterRef.name === cluster);
}

async function chooseTask(
  session: Session,
  cluster: string,
  taskName: string | undefined,
): Promise<QuorateTask> {
  const tasks = await tasksOf(session, cluster);
  if (taskName !== undefined) {
    const found = tasks.find(({ metadata }) => metadata.name === taskName);
    if (found === undefined) throw usageError(`${cluster} has no QuorateTask ${taskName}`);
    return found;
  }
  const open = tasks.filter((task) => !isOver(task));
  const running = open.filter(({ status }) => status?.phase === "Running");
  const [task, ...others] = running.length > 0 ? running : open;
  if (task === undefined) throw usageError(`${cluster} has no unfinished QuorateTask`);
  if (others.length === 0) return task;
  const names = open.map(({ metadata }) => metadata.name).join(", ");
  throw usageError(`specify the task to cancel: ${names}`);
}

/** Resolves to the cluster's journal, or to null if there is no readable journal. Without a journal, no operation begins. */
async function journalOf(session: Session, name: string): Promise<Journal | null> {
  const cluster = await rereadCluster(session, name);
  const map = await session.api.get<ConfigMap>(
    CONFIG_MAP,
    refOf(session, clusterNames(name).journal),
  );
  return readJournal(map, cluster).journal?.document ?? null;
}

/** Waits for the task's operation to end. Resolves with its entry in the journal's history, or with null if it never began. */
async function awaitEnd(
  session: Session,
  cluster: string,
  { metadata, status }: QuorateTask,
  timeoutMs: number,
): Promise<FinishedOperation | null> {
  const { time, signal } = session;
  // A task that a tool such as Velero has recreated has a new UID. The operation of the original task is then found by the ID in
  // the task's status.
  const isOwn = ({ id, task }: Pick<FinishedOperation, "id" | "task">): boolean =>
    task === metadata.uid || id === status?.operationID;
  const start = time.now();
  let wasSeenRunning = false;
  while (!signal.aborted) {
    const {
      operation = null,
      history = [],
      volumeMove,
    } = (await journalOf(session, cluster)) ?? {};
    const waitedMs = time.now() - start;
    // A move to other volumes consists of several operations, so the journal has a separate record of it.
    const isMoving = volumeMove !== undefined && volumeMove.task === metadata.uid;
    if (isMoving || (operation !== null && isOwn(operation))) {
      if (!wasSeenRunning)
        session.note(`waiting for the operation ${operation?.type ?? "MoveVolumes"} to end`);
      wasSeenRunning = true;
    } else {
      const ended = history.findLast(isOwn) ?? null;
      if (ended !== null) return ended;
      const isKnownToHaveBegun = wasSeenRunning || status?.operationID !== undefined;
      const isTooLateToBegin = waitedMs >= Math.min(OPERATION_BEGIN_MS, timeoutMs);
      if (!isKnownToHaveBegun && isTooLateToBegin) return null;
    }
    if (waitedMs >= timeoutMs) break;
    await sleep(time, Math.min(POLL_MS, timeoutMs), signal);
  }
  const why = signal.aborted ? "interrupted" : `not finished after ${timeoutMs / 1000} s`;
  throw new QuorateError(
    "aborted",
    `${why}; the outcome will be in kubectl events --for qc/${cluster} -n ${session.namespace}`,
  );
}
