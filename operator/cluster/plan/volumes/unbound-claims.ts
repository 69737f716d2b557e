/** Replaces claims that can never be bound. */
import { accessModeOf } from "../../model/access-mode.ts";
import type { Action } from "../../model/action.ts";
import { type ClusterView, type MemberSlot, isDown } from "../../model/cluster-view.ts";
import { isBeingRestored, isTerminating } from "../../model/kube-types.ts";
import { CLUSTER_LABEL } from "../../model/names.ts";
import { deleteDownPod } from "../pod-diagnosis.ts";
import { deleteEmptyClaim } from "../claim-deletion.ts";

/**
 * Deletes an unbound claim whose class or access mode differs from the spec, so that the claim is recreated from the spec. An
 * earlier cluster may have asked for a class that does not exist, or for a mode that the class does not support. Such a claim
 * never had a volume, so it has no data, and it would keep its pod from ever starting. Only the claims of the slots in `prior`
 * are considered.
 */
export function planUnboundClaims(view: ClusterView, prior: readonly MemberSlot[]): Action | null {
  for (const { claim, pod } of prior) {
    if (claim === null || isTerminating(claim) || (pod !== null && isBeingRestored(pod))) continue;
    const { labels } = claim.metadata;
    const { storageClassName, volumeName, dataSource, dataSourceRef, selector } = claim.spec ?? {};
    const isEmpty =
      claim.status?.phase === "Pending" &&
      (volumeName ?? dataSource ?? dataSourceRef ?? selector) === undefined;
    const isOwn = labels?.[CLUSTER_LABEL] === view.observed.cluster.metadata.name;
    const { storage } = view.spec;
    const differs =
      storageClassName !== storage.storageClassName || accessModeOf(claim) !== storage.accessMode;
    if (isEmpty && isOwn && differs) return deleteEmptyClaim(claim);
  }
  // The pod is deleted too, because the StatefulSet creates a claim only together with a pod.
  const isGone = ({ claim }: MemberSlot): boolean =>
    claim === null || (isTerminating(claim) && claim.status?.phase === "Pending");
  const { pod = null } = view.slots.find((slot) => isGone(slot) && isDown(slot)) ?? {};
  return pod === null ? null : deleteDownPod(pod);
}
