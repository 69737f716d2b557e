/**
 * Finds the pods that can get the CPU and memory of the newest template without a restart, and builds the change for each.
 *
 * Such a resize is part of a rollout. While a pod is being resized, `RESIZING_ANNOTATION` has the revision that the pod will get.
 */
import type { Actions } from "../model/action.ts";
import {
  type ClusterView,
  type MemberSlot,
  isOutdated,
  revisionOf,
  updateRevision,
  isDown,
} from "../model/cluster-view.ts";
import { templateSource } from "../model/journal.ts";
import { type Pod, isTerminating } from "../model/kube-types.ts";
import {
  hasOtherResources,
  isResizable,
  mayResize,
  resizedContainers,
} from "../model/pod-resources.ts";
import { RESIZING_ANNOTATION } from "../model/names.ts";
import { isAskedToRestart } from "../model/restart-request.ts";
import { buildTemplate } from "./stateful-set.ts";

/**
 * Returns the revision whose pods differ from the newest template only in CPU and memory, or null if there is none. Only the last
 * good template qualifies, which is the last one with which a majority was healthy. That template changes during a rollout, so
 * the rollout stores the revision when it begins.
 */
export function resizableRevision({ journal, observed }: ClusterView): string | null {
  const { operation, lastGood, failed } = journal;
  if (operation !== null) return operation.type === "Roll" ? (operation.resizeFrom ?? null) : null;
  if (lastGood === null || failed !== null) return null;
  const { cluster } = observed;
  const { spec, pinned, revision } = lastGood;
  const before = buildTemplate({ cluster, spec, pinned });
  const after = buildTemplate({ cluster, ...templateSource(journal) });
  return isResizable(before, after) ? revision : null;
}

/** Outdated pods that need no restart, unhealthy members first. */
export function resizableSlots(view: ClusterView): MemberSlot[] {
  const { now, refusedResizes } = view.observed;
  const outdated = view.slots.filter((slot) => isOutdated(view, slot));
  if (outdated.length === 0 || view.spec.update.strategy === "Manual") return [];
  const revision = resizableRevision(view);
  const found = outdated.filter(
    (slot) =>
      slot.pod !== null &&
      revision !== null &&
      hasOrAwaitsRevision(slot.pod, revision) &&
      !isTerminating(slot.pod) &&
      !isDown(slot) &&
      !isAskedToRestart(view.observed, slot.pod) &&
      !keepsEarlierResize(view, slot.pod) &&
      !refusedResizes.has(slot.name) &&
      mayResize(slot.pod, now),
  );
  return found.toSorted((a, b) => Number(a.isHealthy) - Number(b.isHealthy));
}

/** Whether the pod has this revision, or an earlier rollout was resizing the pod to it. */
function hasOrAwaitsRevision(pod: Pod, revision: string): boolean {
  return [revisionOf(pod), pod.metadata.annotations?.[RESIZING_ANNOTATION]].includes(revision);
}

/** Whether an unfinished change for an earlier spec may have added a request or a limit, which Kubernetes cannot remove. */
function keepsEarlierResize(view: ClusterView, pod: Pod): boolean {
  const target = pod.metadata.annotations?.[RESIZING_ANNOTATION];
  if (target === undefined || target === updateRevision(view)) return false;
  return hasOtherResources(pod, templateOf(view));
}

function templateOf({ observed, journal }: ClusterView): object {
  return buildTemplate({ cluster: observed.cluster, ...templateSource(journal) });
}

/** Returns the action that resizes this pod, or null if the pod has the new resources already. */
export function resizeOf(view: ClusterView, { pod }: MemberSlot): Actions["resizePod"] | null {
  if (pod === null) return null;
  const containers = resizedContainers(pod, templateOf(view));
  if (containers === null) return null;
  const { name, uid = "" } = pod.metadata;
  return { kind: "resizePod", name, uid, containers };
}
