/**
 * Runs one reconcile of one cluster: observe, plan, act, and write the status.
 *
 * An action that Kubernetes rejects, that keeps failing, or that has no lasting effect is a setback (`model/setbacks.ts`). It is
 * set aside, which means that the plan continues without it, and it is retried when there is nothing else to do.
 */
import { QUORATE_CLUSTER } from "../kube/resources.ts";
import type { QuorateCluster } from "../api/gen/types.ts";
import type { Observation as ObservedCondition } from "../api/conditions.ts";
import type { BackupGauges, ClusterBackups, Recorder } from "../runtime/context.ts";
import type { ObjectRef } from "../kube/api.ts";
import type { Reconcile } from "../kube/runner.ts";
import { act } from "./act/act.ts";
import type { Action, Setback } from "./model/action.ts";
import { type Failure, Setbacks, partsOf } from "./model/setbacks.ts";
import { UnhealthyTimes } from "./model/unhealthy-times.ts";
import { alarmLookout } from "./observe/alarm-lookout.ts";
import { Hashing } from "./observe/hashing.ts";
import { hashOrderOf } from "./plan/repair/comparison.ts";
import type { ObservedState } from "./model/observed-state.ts";
import { type Observation, type Observer, observe } from "./observe/observe.ts";
import { frozenWait } from "./plan/lifecycle/frozen.ts";
import { planWithinBudget } from "./plan/evictions.ts";
import { buildHistoryLeftBehind } from "./status/data-origin.ts";
import { eventsOf } from "./status/events.ts";
import { operationEvents } from "./status/operation-events.ts";
import { buildStatus } from "./status/status.ts";
import { buildView } from "./model/cluster-view.ts";
import { writeStatus } from "../kube/write-status.ts";
import { reportMissingCluster } from "./status/orphaned-tasks.ts";
import { problemsOf } from "./status/problems.ts";

export interface ClusterReconciler extends Observer {
  readonly recorder: Recorder;
  readonly gauges: BackupGauges;
  /** The actions of each cluster that did not work, by `namespace/name` of the cluster. */
  readonly setbacks: Map<string, Setbacks>;
  /** How long the members of each cluster have been unhealthy, by the same key. */
  readonly unhealthyTimes: Map<string, UnhealthyTimes>;
  /** The hashes that the members of each cluster compute in the background, by the same key. */
  readonly hashing: Map<string, Hashing>;
  /** Called before each action. */
  readonly onAction?: (cluster: ObjectRef, action: Action) => void;
}

/** Clusters without changes are reconciled too, since members send no events. */
const IDLE_MS = 30_000;

/**
 * Runs one reconcile, and returns when the next one is due. The returned `lookout` polls the members until then, and can ask for
 * an earlier reconcile. Rejects if a call has failed and its action is not set aside. The queue then retries with increasing
 * delays.
 */
export async function reconcileCluster(
  reconciler: ClusterReconciler,
  ref: ObjectRef,
): ReturnType<Reconcile> {
  const { kube, admins } = reconciler;
  const key = `${ref.namespace ?? ""}/${ref.name}`;
  const cluster = await kube.get<QuorateCluster>(QUORATE_CLUSTER, ref);
  if (cluster === null) {
    admins.forget(key);
    reconciler.setbacks.delete(key);
    reconciler.unhealthyTimes.delete(key);
    reconciler.hashing.delete(key);
    reconciler.gauges.cluster(ref, null);
    await reportMissingCluster(kube, ref, reconciler.now());
    return { afterMs: null };
  }
  const setbacks = reconciler.setbacks.get(key) ?? new Setbacks();
  reconciler.setbacks.set(key, setbacks);
  const unhealthyTimes = reconciler.unhealthyTimes.get(key) ?? new UnhealthyTimes();
  reconciler.unhealthyTimes.set(key, unhealthyTimes);
  const hashing = reconciler.hashing.get(key) ?? new Hashing();
  reconciler.hashing.set(key, hashing);

  const { observed: withoutUnhealthyTimes, admin } = await observe(reconciler, cluster);
  const observed = withHashes(
    { observed: unhealthyTimes.addTo(withoutUnhealthyTimes), admin },
    hashing,
  );
  reconciler.gauges.cluster(ref, backupsOf(observed));

  const { planned, action, mustAct, retryAt } = chooseAction(observed, setbacks);
  reconciler.onAction?.(ref, action);
  const failure = mustAct ? await perform(reconciler, { observed, admin }, setbacks, action) : null;
  // The status comes last, so that it can include what Kubernetes has refused, and so that a failed write of it blocks no action.
  await reportStatus(reconciler, observed, planned, setbacks.all);
  if (failure !== null) throw failure.thrown;

  const pauseMs = planned.kind === "wait" ? planned.afterMs : IDLE_MS;
  const untilRetryMs = retryAt - observed.now;
  // A reconcile takes only one action, so after an action the next reconcile follows at once.
  const afterMs = mustAct ? 0 : Math.min(pauseMs, untilRetryMs);
  return { afterMs, lookout: alarmLookout(admin, observed) };
}

/** Adds the hashes for a comparison that is due. */
function withHashes({ observed, admin }: Observation, hashing: Hashing): ObservedState {
  const { journal, now } = observed;
  const order = journal === null ? null : hashOrderOf(buildView(observed, journal.document));
  return order === null ? observed : { ...observed, ...hashing.read(admin, order, now) };
}

interface Choice {
  /** The result of the plan, which the status reports. */
  readonly planned: Action;
  /** The same as `planned`, unless the plan has nothing to do and the retry of a setback is due. */
  readonly action: Action;
  /** False if `action` only says to wait, or that the cluster matches its spec. */
  readonly mustAct: boolean;
  /** When the next retry of a setback is due; Infinity if there is none, or if the plan has something else to do. */
  readonly retryAt: number;
}

/**
 * Plans the next action, within the cluster's disruption budget and without the actions that are set aside.
 *
 * `begin` and `end` enclose the plan, so that `setbacks` can forget the actions that are no longer needed. In between, the plan
 * passes the actions that it proposes through `admit`. That removes the parts that are set aside, and returns a wait if no part
 * is left.
 */
function chooseAction(observed: ObservedState, setbacks: Setbacks): Choice {
  setbacks.begin(observed);
  const planned = planWithinBudget(observed, (proposed) => setbacks.admit(observed, proposed));
  const isIdle = planned.kind === "wait" || planned.kind === "settled";
  setbacks.end(observed, isIdle);
  // Retries come last, so that they cannot crowd out anything else, however slowly they fail.
  const retry = isIdle ? setbacks.nextRetry() : null;
  const action = retry !== null && retry.at <= observed.now ? retry.action : planned;
  const isRetry = action !== planned;
  return { planned, action, mustAct: !isIdle || isRetry, retryAt: retry?.at ?? Infinity };
}

/**
 * Carries out the action. An action on several objects is split into one part for each object, and the first part that fails ends
 * it. Returns that failure, unless the part is now set aside and reported in the status.
 */
async function perform(
  reconciler: ClusterReconciler,
  { observed, admin }: Observation,
  setbacks: Setbacks,
  action: Action,
): Promise<Failure | null> {
  for (const part of partsOf(action)) {
    const failure = await act(reconciler, admin, observed, part).then(
      () => null,
      (thrown: unknown): Failure => failureOf(part, thrown),
    );
    const isSetAside = setbacks.record(observed, part, failure, reconciler.now());
    if (failure !== null) return isSetAside ? null : failure;
    // Events about an operation are recorded after the journal is written. If two operators run at once, only one of their writes
    // succeeds, so no event is recorded twice.
    if (part.kind === "journal")
      for (const { type, reason, message } of operationEvents(observed, part.document))
        reconciler.recorder.event(observed.cluster, type, reason, message);
  }
  return null;
}

function failureOf(action: Action, thrown: unknown): Failure {
  // A failure with a `wait` sets its action aside at once, and the status shows that wait. This is wanted when a frozen cluster
  // cannot begin to follow the other cluster yet.
  if (action.kind === "beginFollowing" && thrown instanceof Error)
    return {
      thrown,
      wait: frozenWait(`it cannot follow the other cluster yet: ${thrown.message}`),
    };
  return { thrown };
}

function backupsOf(observed: ObservedState): ClusterBackups {
  const { backups, backupHealth, archive } = observed;
  const completionTimes = backups.flatMap(({ status }) =>
    status?.phase === "Complete" ? Date.parse(status.completedAt ?? "") : [],
  );
  const holds = (condition: ObservedCondition | undefined): boolean | null =>
    condition === undefined || condition.status === "Unknown" ? null : condition.status === "True";
  return {
    lastSuccessSeconds: completionTimes.length === 0 ? null : Math.max(...completionTimes) / 1000,
    healthy: holds(backupHealth),
    archived: holds(archive?.condition),
    hasLeftHistoryBehind: buildHistoryLeftBehind(observed) !== null,
  };
}

/** Writes the status if it changed, and records events for what is new in it. */
async function reportStatus(
  { kube, recorder }: ClusterReconciler,
  observed: ObservedState,
  action: Action,
  setbacks: readonly Setback[],
): Promise<void> {
  const { cluster, journal } = observed;
  if (cluster.metadata.deletionTimestamp !== undefined) return;
  const view = journal === null ? null : buildView(observed, journal.document);
  const outcome = { action, setbacks, problems: problemsOf(view, action, setbacks) };
  const status = buildStatus(observed, view, outcome);
  for (const { type, reason, message } of eventsOf(cluster, status, view, outcome))
    recorder.event(cluster, type, reason, message);
  await writeStatus(kube, QUORATE_CLUSTER, cluster, status);
}
