/**
 * Finds the node to which a claim with backups is attached. A ReadWriteOnce volume can be attached to only one node, but the
 * scheduler ignores that, so a pod on another node would never start. An affinity keeps the operator's own pods together, but any
 * other pod may use the claim too.
 */
import type { RunningJob } from "../cluster/model/backup-port.ts";
import { type Pod, isTerminating } from "../cluster/model/kube-types.ts";
import type { KubeApi } from "../kube/api.ts";
import { POD } from "../kube/resources.ts";
import { CLAIM_VOLUME } from "./jobs/storage.ts";
import { CLAIM_LABEL } from "./names.ts";
import type { Job, JobPod } from "./objects.ts";
import { runningJob } from "./outcome.ts";

/**
 * How long a pod may stay pending before a claim on another node is reported as the cause. The report is not immediate, because
 * some storage, such as NFS, lets several nodes mount a ReadWriteOnce volume anyway.
 */
const MOUNT_WAIT_MS = 60_000;

/** Returns the node on which a pod uses the Job's backup claim. Returns null if no pod does, or if nodes can share the claim. */
export async function attachedNode(kube: KubeApi, { metadata, spec }: Job): Promise<string | null> {
  // Only a Job with a claim that a single node can mount has this label.
  if (metadata.labels?.[CLAIM_LABEL] === undefined) return null;
  const volume = spec.template.spec.volumes?.find(({ name }) => name === CLAIM_VOLUME);
  const claim = volume?.persistentVolumeClaim?.claimName ?? "";
  const { items } = await kube.list<Pod>(POD, { namespace: metadata.namespace ?? "" });
  const podWithClaim = items.find(
    (pod) =>
      pod.status?.phase === "Running" &&
      !isTerminating(pod) &&
      pod.spec?.volumes?.some((each) => each.persistentVolumeClaim?.claimName === claim) === true,
  );
  return podWithClaim?.spec?.nodeName ?? null;
}

/**
 * Describes an unfinished Job, as `runningJob` does with the same arguments. Also sets `cannotMountBackups` if the Job's pod
 * waits for a claim that is attached to another node.
 */
export async function readRunningJob(
  kube: KubeApi,
  jobWithPods: { readonly job: Job; readonly pods: readonly JobPod[] },
  note: string,
  now: number,
): Promise<RunningJob> {
  const running = runningJob(jobWithPods, note, now);
  const pendingPod = jobWithPods.pods.find(({ status }) => status?.phase === "Pending");
  const jobNode = pendingPod?.spec?.nodeName;
  if (jobNode === undefined || (running.idleMs ?? 0) < MOUNT_WAIT_MS) return running;
  const claimNode = await attachedNode(kube, jobWithPods.job);
  return { ...running, cannotMountBackups: claimNode !== null && claimNode !== jobNode };
}
