/**
 * Finds the pods that can get the CPU and memory of the newest template without a restart, and builds the change for each.
 *
 * Such a resize is part of a rollout. A revision in this file is that of the StatefulSet, which identifies one pod template.
 * While a pod is being resized, `RESIZING_ANNOTATION` has the revision that the pod will get.
 */
import type { Actions } from "../model/action.ts";
import {
  type ClusterView,
  type MemberSlot,
  hasOutdatedPod,
  revisionOf,
  updateRevision,
  isDown,
} from "../model/cluster-view.ts";
import { templateSource } from "../model/journal.ts";
import { type Pod, isTerminating } from "../model/kube-types.ts";
import {
  hasResourcesNotInTemplate,
  isResizable,
  mayResize,
  resizedContainers,
} from "../model/pod-resources.ts";
import { RESIZING_ANNOTATION } from "../model/names.ts";
import { isAskedToRestart } from "../model/restart-request.ts";
import { buildTemplate } from "./stateful-set.ts";

/**
 * Returns the revision whose pods differ from the newest template only in CPU and memory, or null if there is none.
 *
 * The only candidate is the last good template. During a rollout, the new template becomes the last good one. So the rollout
 * stores the result in `resizeFrom` when it begins.
 */
export function resizableRevision({ journal, observed }: ClusterView): string | null {
  const { operation, lastGood, failed: failedRollout } = journal;
  if (operation !== null) return operation.type === "Roll" ? (operation.resizeFrom ?? null) : null;
  if (lastGood === null || failedRollout !== null) return null;
  const { cluster } = observed;
  const { spec, pinned, revision } = lastGood;
  const lastGoodTemplate = buildTemplate({ cluster, spec, pinned });
  const newestTemplate = buildTemplate({ cluster, ...templateSource(journal) });
  return isResizable(lastGoodTemplate, newestTemplate) ? revision : null;
}

/** Returns the members whose outdated pods can be resized instead of restarted, unhealthy members first. */
export function resizableSlots(view: ClusterView): MemberSlot[] {
  const { now, refusedResizes } = view.observed;
  const outdated = view.slots.filter((slot) => hasOutdatedPod(view, slot));
  if (outdated.length === 0 || view.spec.update.strategy === "Manual") return [];
  const revision = resizableRevision(view);
  if (revision === null) return [];
  const resizable = outdated.filter((slot) => {
    const { pod } = slot;
    if (pod === null || !hasOrAwaitsRevision(pod, revision)) return false;
    // A resize is pointless for a pod that is about to be replaced, or in which nothing runs.
    if (isTerminating(pod) || isDown(slot) || isAskedToRestart(view.observed, pod)) return false;
    if (hasLeftoverResources(view, pod)) return false;
    return !refusedResizes.has(slot.name) && mayResize(pod, now);
  });
  return resizable.toSorted((a, b) => Number(a.isHealthy) - Number(b.isHealthy));
}

/** Whether the pod has this revision, or an earlier rollout was resizing the pod to it. */
function hasOrAwaitsRevision(pod: Pod, revision: string): boolean {
  return [revisionOf(pod), pod.metadata.annotations?.[RESIZING_ANNOTATION]].includes(revision);
}

/**
 * Whether the pod was being resized for an earlier spec, and now has a request or a limit that the newest template lacks.
 * Kubernetes cannot remove those from a running pod.
 */
function hasLeftoverResources(view: ClusterView, pod: Pod): boolean {
  const target = pod.metadata.annotations?.[RESIZING_ANNOTATION];
  if (target === undefined || target === updateRevision(view)) return false;
  return hasResourcesNotInTemplate(pod, buildNewestTemplate(view));
}

function buildNewestTemplate({ observed, journal }: ClusterView): object {
  return buildTemplate({ cluster: observed.cluster, ...templateSource(journal) });
}

/** Returns the action that resizes this pod, or null if the pod has the new resources already. */
export function resizeOf(view: ClusterView, { pod }: MemberSlot): Actions["resizePod"] | null {
  if (pod === null) return null;
  const containers = resizedContainers(pod, buildNewestTemplate(view));
  if (containers === null) return null;
  const { name, uid = "" } = pod.metadata;
  return { kind: "resizePod", name, uid, containers };
}
