/**
 * Plans what the operator does when a QuorateCluster is deleted. Kubernetes' garbage collector deletes the objects that the
 * cluster owns, but not the members' volume claims. If the spec asks for those to be deleted too, a finalizer keeps the cluster
 * until the operator has done so.
 */
import { type Action, wait } from "../../model/action.ts";
import { isOwned } from "../../model/drift.ts";
import { type ObservedState, specOf } from "../../model/observed-state.ts";
import { isOverdue, isTerminating } from "../../model/kube-types.ts";
import { deleteClaimWithCluster } from "../claim-deletion.ts";

/** Set while `storage.retention.onDelete` is `Delete`. */
export const FINALIZER = "quorate.io/volumes";

/** How long the finalizer waits for a deleted claim to disappear. Something else may keep the claim forever. */
const CLAIM_WAIT_MS = 600_000;

/** Adds or removes the finalizer when the spec has changed. */
export function planFinalizer({ cluster }: ObservedState): Action | null {
  const wanted = specOf(cluster).storage.retention.onDelete === "Delete";
  const isSet = cluster.metadata.finalizers?.includes(FINALIZER) ?? false;
  return wanted === isSet ? null : { kind: "finalizer", present: wanted };
}

/**
 * Whether the cluster was deleted with `--cascade=orphan`, which asks that the members keep running. Kubernetes removes the
 * finalizer `orphan` once the objects have lost their owner, so the owners are checked too.
 */
function isOrphaning({ cluster, statefulSet, configMaps }: ObservedState): boolean {
  return (
    cluster.metadata.finalizers?.includes("orphan") === true ||
    [statefulSet, ...configMaps].some((each) => each !== null && !isOwned(each, cluster))
  );
}

/**
 * Returns the next step for a deleted cluster: delete the StatefulSet, wait for its pods, delete the claims, wait for them, and
 * remove the finalizer.
 */
export function planDeletion(observed: ObservedState): Action {
  const { cluster, statefulSet, pods, claims } = observed;
  if (!(cluster.metadata.finalizers?.includes(FINALIZER) ?? false)) return { kind: "settled" };
  const keepsVolumes = specOf(cluster).storage.retention.onDelete === "Retain";
  if (keepsVolumes || isOrphaning(observed)) return { kind: "finalizer", present: false };
  if (statefulSet !== null && !isTerminating(statefulSet))
    return { kind: "deleteStatefulSet", uid: statefulSet.metadata.uid ?? "" };
  // The machine of an overdue pod may be off, and the pod may then stay forever, so it is not waited for. Its claim is deleted
  // below, and Kubernetes removes the claim once the pod is gone.
  const stoppingPods = [...pods.values()].filter((pod) => !isOverdue(pod, observed.now));
  // The StatefulSet is waited for too, but not while an overdue pod is left.
  const awaitsStatefulSet = statefulSet !== null && pods.size === 0;
  if (stoppingPods.length > 0 || awaitsStatefulSet)
    return wait("AwaitPodsGone", `${stoppingPods.length} pods have not stopped yet`);
  for (const claim of claims.values())
    if (!isTerminating(claim)) return deleteClaimWithCluster(claim);
  // A Job that has finished transferring a snapshot may still have a pod, which would keep a claim from being deleted.
  const [job] = observed.heldJobs;
  if (job !== undefined) return { kind: "deleteJob", name: job };
  // All claims are being deleted by now. Wait for them, except for those of overdue pods. The claim of a pod is named `data-POD`.
  const awaitedClaims = [...claims.values()].filter(
    ({ metadata }) =>
      !pods.has(metadata.name.slice("data-".length)) &&
      observed.now < Date.parse(metadata.deletionTimestamp ?? "") + CLAIM_WAIT_MS,
  );
  if (awaitedClaims.length > 0)
    return wait("AwaitDiskGone", `${awaitedClaims.length} claims are still being deleted`);
  return { kind: "finalizer", present: false };
}
