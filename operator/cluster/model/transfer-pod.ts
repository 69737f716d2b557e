/**
 * Reads the outcome of a Job that transfers a snapshot. A Job ends only when all its containers have ended, but an injected
 * container, such as the proxy of a service mesh, may run forever. So the outcome comes from the transfer container, and the
 * operator ends the rest.
 */
import { type Claim, type Pod, hasStopped } from "./kube-types.ts";
import { isTerminating } from "./kube-types.ts";

/** The container that transfers. */
export const TRANSFER_CONTAINER = "transfer";
/** `app.kubernetes.io/name` of Jobs and their pods. */
export const TRANSFER_NAME = "quorate-transfer";
/** Set by Kubernetes on the pods of a Job. */
export const JOB_NAME_LABEL = "batch.kubernetes.io/job-name";

/** Whether the transfer has ended while another container keeps the pod running, and with it the pod's volumes and its Job. */
export function isHeld(pod: Pick<Pod, "apiVersion" | "kind" | "metadata" | "status">): boolean {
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
 * Returns the names of the Jobs that only another container keeps from ending, and of finished Jobs that block the deletion of
 * one of `claims`.
 */
export function heldJobs(
  pods: readonly Pod[],
  claims: ReadonlyMap<string, Claim>,
): readonly string[] {
  const held = pods.filter(
    (pod) =>
      pod.metadata.labels?.["app.kubernetes.io/name"] === TRANSFER_NAME &&
      (isHeld(pod) || (!isTerminating(pod) && keepsDeletedClaim(pod, claims))),
  );
  return [...new Set(held.flatMap(({ metadata }) => metadata.labels?.[JOB_NAME_LABEL] ?? []))];
}

/** The reason for a Job whose pod was deleted but does not disappear, usually because its machine is off. */
export const NODE_LOST = "NodeLost";
