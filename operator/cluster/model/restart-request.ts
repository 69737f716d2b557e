/**
 * Handles `kubectl rollout restart` of the StatefulSet. That command writes the time into the pod template, which creates a new
 * revision. The operator rolls that revision out like any other.
 */
import type { ObjectMeta } from "../../kube/api.ts";
import type { Pod } from "./kube-types.ts";
import type { ObservedState } from "./observed-state.ts";

export const RESTART_ANNOTATION = "kubectl.kubernetes.io/restartedAt";

function requestIn(holder: { readonly metadata?: Partial<ObjectMeta> } | undefined): string | null {
  return holder?.metadata?.annotations?.[RESTART_ANNOTATION] ?? null;
}

/**
 * Returns the time of the last restart request, or null if there was none. While the StatefulSet is being recreated, only its
 * pods have it.
 */
export function lastRestartRequest({ statefulSet, pods }: ObservedState): string | null {
  if (statefulSet !== null) return requestIn(statefulSet.spec.template);
  const times = [...pods.values()].flatMap((pod) => requestIn(pod) ?? []);
  return times.toSorted((a, b) => Date.parse(a) - Date.parse(b)).at(-1) ?? null;
}

/** Whether a restart was asked for after this pod was created. */
export function isAskedToRestart(observed: ObservedState, pod: Pod): boolean {
  const request = lastRestartRequest(observed);
  return request !== null && request !== requestIn(pod);
}
