/**
 * Recognizes transfer Jobs that are stuck. Such a Job transfers a snapshot for a backup or a restore.
 *
 * A Job ends only when all its containers have ended, but an injected container, such as the proxy of a service mesh, may run
 * forever. A pod in that state is called "held". The operator then takes the outcome from the transfer container alone, and
 * deletes the pod or the Job.
 */
import { type Claim, type Pod, hasStopped } from "./kube-types.ts";
import { isTerminating } from "./kube-types.ts";

/** The name of the container that runs the transfer. */
export const TRANSFER_CONTAINER = "transfer";
/** `app.kubernetes.io/name` of Jobs and their pods. */
export const TRANSFER_NAME = "quorate-transfer";
/** Set by Kubernetes on the pods of a Job. */
export const JOB_NAME_LABEL = "batch.kubernetes.io/job-name";

/** Whether the transfer has ended while another container keeps the pod running, and with it the pod's volumes and its Job. */
export function isHeldBySidecar(
  pod: Pick<Pod, "apiVersion" | "kind" | "metadata" | "status">,
): boolean {
  const containers = pod.status?.containerStatuses ?? [];
  const hasEnded = ({ state }: (typeof containers)[number]): boolean =>
    state?.terminated !== undefined;
  return (
    !isTerminating(pod) &&
    containers.some((each) => each.name === TRANSFER_CONTAINER && hasEnded(each)) &&
    !containers.every(hasEnded)
  );
}

/** Whether a pod that has ended blocks the deletion of a claim. Kubernetes keeps a claim for as long as any pod names it. */
function keepsDeletedClaim(pod: Pod, claims: ReadonlyMap<string, Claim>): boolean {
  if (!hasStopped(pod)) return false;
  return (pod.spec?.volumes ?? []).some(({ persistentVolumeClaim }) => {
    const claim = claims.get(persistentVolumeClaim?.claimName ?? "");
    return claim !== undefined && isTerminating(claim);
  });
}

/**
 * Returns the names of the transfer Jobs that have done their work, but keep a volume until the operator deletes them. There are
 * two cases:
 *
 * - The Job's pod is held by another container.
 * - The pod has stopped, but blocks the deletion of one of `claims`.
 */
export function heldJobs(
  pods: readonly Pod[],
  claims: ReadonlyMap<string, Claim>,
): readonly string[] {
  const blockingPods = pods.filter(
    (pod) =>
      pod.metadata.labels?.["app.kubernetes.io/name"] === TRANSFER_NAME &&
      (isHeldBySidecar(pod) || (!isTerminating(pod) && keepsDeletedClaim(pod, claims))),
  );
  return [
    ...new Set(blockingPods.flatMap(({ metadata }) => metadata.labels?.[JOB_NAME_LABEL] ?? [])),
  ];
}

/** The reason with which a transfer fails if its pod was deleted but does not disappear, usually because its node is off. */
export const NODE_LOST = "NodeLost";
