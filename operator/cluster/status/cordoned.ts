/**
 * Finds the members that are waiting for a cordoned node. The operator may not be allowed to read nodes or volumes, so this file
 * reads the scheduler's message instead.
 */
import { durationMs } from "../../../src/process/duration.ts";
import { type ClusterView, type MemberSlot, canRemove } from "../model/cluster-view.ts";
import { isTerminating } from "../model/kube-types.ts";
import { inNamespace, REMEDIES } from "../model/remedies.ts";
import { hasNoNodeForVolume, unscheduledOf } from "../plan/pod-diagnosis.ts";

/** The scheduler's words for cordoned nodes. */
const CORDONED = "were unschedulable";
/** The scheduler's words for nodes that cannot mount the volume, in earlier and in later versions of Kubernetes. */
const VOLUME_ELSEWHERE = /volume node affinity conflict|PersistentVolume's node affinity/;

function schedulerMessage({ pod }: MemberSlot): string {
  return pod === null || isTerminating(pod) ? "" : (unscheduledOf(pod)?.message ?? "");
}

/**
 * Whether the member's pod is waiting for a cordoned node. Two kinds of pods do not count, since they have no node to return to:
 * - A pod that has never had a member, such as the pod of a new surge member.
 * - A pod whose volume matches no node.
 */
export function awaitsCordonedNode(view: ClusterView, slot: MemberSlot): boolean {
  // The journal remembers the member's ID even if the member list cannot be read.
  const hasJoined = slot.member !== null || view.journal.boot[slot.name]?.fence?.memberId != null;
  return hasJoined && schedulerMessage(slot).includes(CORDONED) && !hasNoNodeForVolume(view, slot);
}

/** Whether the pod has waited longer than `repair.notReadyAfter`. A drained node usually restarts and is back within minutes. */
export function hasWaitedLong({ observed, spec }: ClusterView, { pod }: MemberSlot): boolean {
  const waitedMs = observed.now - Date.parse(pod?.metadata.creationTimestamp ?? "");
  return waitedMs >= durationMs(spec.repair.notReadyAfter);
}

/**
 * Returns the message for a pod that waits for a cordoned node. A replacement costs a copy of the data, so the message advises
 * one only if the volume keeps the pod from running on other nodes.
 */
export function cordonedMessage(view: ClusterView, slot: MemberSlot): string {
  const message = `the pod ${slot.name} cannot be scheduled while a node is cordoned: ${REMEDIES.uncordonNode()}`;
  if (!VOLUME_ELSEWHERE.test(schedulerMessage(slot)) || !canRemove(view, slot)) return message;
  const command = inNamespace(
    view,
    REMEDIES.replaceMember(view.observed.cluster.metadata.name, slot.name),
  );
  return `${message}. If its volume is on a node that stays out of service, an empty member can take its place: ${command}`;
}
