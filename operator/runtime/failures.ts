/**
 * Reports a persistent reconcile error in the object's status. Otherwise, the status would still show the last success. A report
 * is a set of conditions with the reason `RECONCILE_FAILED`. It is withdrawn when a reconcile succeeds again.
 */
import { timeText } from "../../src/base/time-text.ts";
import { RECONCILE_FAILED, setConditions } from "../api/conditions.ts";
import type { Condition } from "../api/gen/types.ts";
import { type KubeObject, type ObjectRef, type Resource, isRefusal } from "../kube/api.ts";
import type { Reconcile } from "../kube/runner.ts";
import { apiVersion } from "../kube/resources.ts";
import type { FailureConditions, OperatorContext } from "./context.ts";

/** The conditions that a report sets on a kind with Ready, Reconciling, and Stalled. */
export const STANDARD_FAILURE_CONDITIONS: FailureConditions = {
  Ready: "Unknown",
  Reconciling: "False",
  Stalled: "True",
};

/** An error that may be temporary is reported once it has lasted this long. A report is renewed at most once in this time. */
const REPORT_DELAY_MS = 30_000;

interface ObjectWithConditions extends KubeObject {
  readonly status?: { readonly conditions?: readonly Condition[] };
}

export interface FailureOptions extends Pick<OperatorContext, "api" | "time" | "recorder"> {
  readonly resource: Resource;
  readonly conditions: FailureConditions;
  /** Returns the object as the watch last saw it, or null if the watch has no such object. */
  readonly watched: (ref: ObjectRef) => KubeObject | null;
}

/** Wraps `reconcile`, so that its persistent errors are reported. The errors are still thrown. */
export function reportingFailures(options: FailureOptions, reconcile: Reconcile): Reconcile {
  const { time, conditions, watched } = options;
  // The objects whose reconciles are failing. `reportedAt` is -Infinity before the first report, which is therefore due at once.
  const failing = new Map<string, { readonly firstFailedAt: number; reportedAt: number }>();
  return async (ref, signal) => {
    const key = `${ref.namespace}/${ref.name}`;
    try {
      const result = await reconcile(ref, signal);
      failing.delete(key);
      const cached: ObjectWithConditions | null = watched(ref);
      const hasReport = (cached?.status?.conditions ?? []).some((each) =>
        isReport(conditions, each),
      );
      if (!hasReport) return result;
      await withdraw(options, ref);
      // Reconcile again at once, so that the controller writes its own conditions in place of the withdrawn ones.
      return { afterMs: 0 };
    } catch (thrown) {
      const now = time.now();
      const streak = failing.get(key) ?? { firstFailedAt: now, reportedAt: -Infinity };
      failing.set(key, streak);
      // If the API server has rejected a request as forbidden or invalid, a retry will not help, so there is no reason to wait.
      const isPersistent = isRefusal(thrown) || now - streak.firstFailedAt >= REPORT_DELAY_MS;
      if (isPersistent && now - streak.reportedAt >= REPORT_DELAY_MS) {
        streak.reportedAt = now;
        // A failure to write the status is ignored, because the reconcile's own error says more.
        await report(options, ref, thrown).catch(() => {});
      }
      throw thrown;
    }
  };
}

function isReport(conditions: FailureConditions, { type, reason }: Condition): boolean {
  return type in conditions && reason === RECONCILE_FAILED;
}

async function report(options: FailureOptions, ref: ObjectRef, thrown: unknown): Promise<void> {
  const { api, time, recorder, resource, conditions } = options;
  const object = await api.get<ObjectWithConditions>(resource, ref);
  if (object === null) return;
  const message = `the operator cannot continue: ${thrown instanceof Error ? thrown.message : String(thrown)}`;
  const existing = object.status?.conditions ?? [];
  if (existing.some((each) => isReport(conditions, each) && each.message === message)) return;
  recorder.event(object, "Warning", RECONCILE_FAILED, message);
  // A backup that has already failed gets only the event, so that its conditions keep the reason for that failure.
  if (existing.some(({ type, status }) => type === "Failed" && status === "True")) return;
  // A report may add the condition Stalled. It sets the other conditions only if the object already has them.
  const observations = Object.entries(conditions)
    .filter(([type]) => type === "Stalled" || existing.some((each) => each.type === type))
    .map(([type, status]) => ({ type, status, reason: RECONCILE_FAILED, message }) as const);
  const { generation = 1 } = object.metadata;
  const now = timeText(time.wall());
  await writeStatus(options, object, {
    conditions: setConditions(existing, observations, generation, now),
    // Tools that wait for an object stop at the condition Stalled, but only if `observedGeneration` is current.
    ...("Stalled" in conditions ? { observedGeneration: generation } : {}),
  });
}

async function withdraw(options: FailureOptions, ref: ObjectRef): Promise<void> {
  const object = await options.api.get<ObjectWithConditions>(options.resource, ref);
  const existing = object?.status?.conditions ?? [];
  const conditions = existing.filter((each) => !isReport(options.conditions, each));
  if (object !== null && conditions.length < existing.length)
    await writeStatus(options, object, { conditions });
}

/** Writes the status only if the object has not changed since it was read, because another controller may write it too. */
async function writeStatus(
  { api, resource }: FailureOptions,
  { metadata, status }: ObjectWithConditions,
  changes: object,
): Promise<void> {
  const { name, namespace = "", resourceVersion = "" } = metadata;
  const object: ObjectWithConditions = {
    apiVersion: apiVersion(resource),
    kind: resource.kind,
    metadata: { name, namespace, resourceVersion },
    status: { ...status, ...changes },
  };
  await api.applyStatus(resource, object);
}
