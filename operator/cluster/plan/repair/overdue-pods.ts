/**
 * Handles overdue pods, which are deleted pods that should be gone by now. Usually their machine is off. Kubernetes keeps such a
 * pod until its node confirms that the pod has stopped. Until then, the StatefulSet creates no other pod with that name.
 */
import { durationMs } from "../../../../src/process/duration.ts";
import { hasTrait } from "../../../api/operations.ts";
import type { Action } from "../../model/action.ts";
import { type Pod, isKeptByFinalizer, isOverdue, unreadySince } from "../../model/kube-types.ts";
import { type ClusterView, type MemberSlot, canRemove } from "../../model/cluster-view.ts";
import { inNamespace, REMEDIES } from "../../model/remedies.ts";
import { isOnSilentNode } from "../pod-diagnosis.ts";

/**
 * Forces the deletion of an overdue pod, but only if the cluster's member list has no member for the pod's ordinal. The pod's
 * process may still be running on an unreachable node, so it must no longer have a vote (rule operator-12 in operator/DESIGN.md).
 */
export function planForcedDeletion(view: ClusterView): Action | null {
  const { memberList, observed, journal } = view;
  // A new pod must not start with a disk that is about to be discarded.
  if (memberList === null || hasTrait(journal.operation, "discardsDisks")) return null;
  for (const { member, pod, peerUrl } of view.slots) {
    if (member !== null || pod === null) continue;
    // A forced deletion would not remove a pod that a finalizer keeps.
    if (!isOverdue(pod, observed.now) || isKeptByFinalizer(pod, observed.now)) continue;
    const { name, uid = "" } = pod.metadata;
    // `vacated` forces the deletion, after a last check that no member has this peer URL.
    return { kind: "deletePod", name, uid, vacated: peerUrl };
  }
  return null;
}

/** Returns what a person has to do about deleted pods that do not go away. Returns null if nothing is needed yet. */
export function overduePodsMessage(view: ClusterView): string | null {
  const messages = view.slots.flatMap((slot) => {
    const { pod, member } = slot;
    if (pod === null || !isLongOverdue(view, pod)) return [];
    if (isKeptByFinalizer(pod, view.observed.now)) return [describeFinalizers(pod)];
    // If the pod has no member, the operator forces its deletion, so no person has to act.
    return member === null && view.memberList !== null ? [] : [describeNode(view, slot, pod)];
  });
  return messages.length === 0 ? null : messages.join("; ");
}

/** Returns a message about nodes that do not answer but may still come back by themselves, or null if there are none. */
export function silentNodesMessage(view: ClusterView): string | null {
  const messages = view.slots.flatMap((slot) => {
    const { pod, isHealthy } = slot;
    if (pod === null || isHealthy || isLongOverdue(view, pod)) return [];
    return isOnSilentNode(view, slot) ? [describeNode(view, slot, pod)] : [];
  });
  return messages.length === 0 ? null : messages.join("; ");
}

/**
 * Whether the pod is overdue, and has been unready for at least `spec.repair.notReadyAfter`. If the pod still counts as ready,
 * that time runs from its `deletionTimestamp`.
 */
function isLongOverdue({ observed: { now }, spec }: ClusterView, pod: Pod): boolean {
  const unreadySinceMs = unreadySince(pod) ?? Date.parse(pod.metadata.deletionTimestamp ?? "");
  return isOverdue(pod, now) && now - unreadySinceMs >= durationMs(spec.repair.notReadyAfter);
}

function describeFinalizers({ metadata }: Pod): string {
  const { name, finalizers = [] } = metadata;
  return `the pod ${name} was deleted, but is blocked by the finalizer ${finalizers.join(", ")}: ${REMEDIES.removeFinalizer()}`;
}

function describeNode(view: ClusterView, slot: MemberSlot, pod: Pod): string {
  const { name } = slot;
  const node = pod.spec?.nodeName ?? "";
  const cluster = view.observed.cluster.metadata.name;
  const replaceHint =
    slot.member !== null && canRemove(view, slot)
      ? `. To replace ${name} with an empty member, run ${inNamespace(view, REMEDIES.replaceMember(cluster, name))}`
      : "";
  if (view.observed.readyNodes.has(node))
    return `the node ${node} has not stopped the deleted pod ${name}: see ${inNamespace(view, `kubectl describe pod ${name}`)}${replaceHint}`;
  return (
    `the node ${node} does not answer, so Kubernetes will not start ${name} anywhere else. If the machine is off, run one of these commands: ` +
    `${REMEDIES.taintNode(node)}, ${REMEDIES.deleteNode(node)}, ` +
    `${inNamespace(view, REMEDIES.forcePodDeletion(name))}${replaceHint}`
  );
}
