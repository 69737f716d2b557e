/** Deletes the volumes of a deleted cluster, if its spec says so. Kubernetes deletes the objects that it owns. */
import { type Action, wait } from "../model/action.ts";
import { isOwned } from "../model/drift.ts";
import { type ObservedState, specOf } from "../model/observed-state.ts";
import { isOverdue, isTerminating } from "../model/kube-types.ts";

/** Set while `storage.retention.onDelete` is `Delete`. */
export const FINALIZER = "quorate.io/volumes";

/** After this time, the cluster no longer waits for a deleted claim that something else keeps. */
const CLAIM_MS = 600_000;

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

export function planDeletion(observed: ObservedState): Action {
  const { cluster, statefulSet, pods, claims } = observed;
  if (!(cluster.metadata.finalizers?.includes(FINALIZER) ?? false)) return { kind: "settled" };
  const keep = specOf(cluster).storage.retention.onDelete === "Retain";
  if (keep || isOrphaning(observed)) return { kind: "finalizer", present: false };
  if (statefulSet !== null && !isTerminating(statefulSet))
    return { kind: "deleteStatefulSet", uid: statefulSet.metadata.uid ?? "" };
  // Pods on machines that are off may stay forever, so they are not waited for. Kubernetes deletes their claims once they are
  // gone.
  const left = [...pods.values()].filter((pod) => !isOverdue(pod, observed.now));
  // Also waits for the StatefulSet to disappear, unless a pod that may stay forever is left.
  if (left.length > 0 || (statefulSet !== null && pods.size === 0))
    return wait("AwaitPodsGone", `${left.length} pods have not stopped yet`);
  for (const { metadata } of claims.values()) {
    if (metadata.deletionTimestamp === undefined)
      return { kind: "deleteClaim", name: metadata.name, uid: metadata.uid ?? "", vacated: null };
  }
  // A Job that has done its work may still have a pod, which would keep a claim from being deleted.
  const [job] = observed.heldJobs;
  if (job !== undefined) return { kind: "deleteHeldJob", job };
  // Waits for the deleted claims that no pod uses. The claim of a pod is named `data-POD`.
  const ending = [...claims.values()].filter(
    ({ metadata }) =>
      !pods.has(metadata.name.slice("data-".length)) &&
      observed.now < Date.parse(metadata.deletionTimestamp ?? "") + CLAIM_MS,
  );
  if (ending.length > 0)
    return wait("AwaitDiskGone", `${ending.length} claims are still being deleted`);
  return { kind: "finalizer", present: false };
}
