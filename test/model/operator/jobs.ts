/** Ends Jobs as Kubernetes does: with one pod that reports the result, and the Job's conditions. */
import { JOB, POD } from "../../../operator/kube/resources.ts";
import {
  type TransferResult,
  encodeResult,
  exitCodeOf,
} from "../../../src/backup/transfer/result.ts";
import type { Job, JobPod } from "../../../operator/backup/objects.ts";
import type { KubeObject } from "../../../operator/kube/api.ts";
import type { FakeApi } from "./fake-api/fake-api.ts";
import type { VirtualTime } from "./virtual-time.ts";
import { NAMESPACE } from "./world.ts";

const TAKES_MS = 3_000;

/** The command in the Job's container: `verify`, `restore`, `backup` or `delete`. */
export function purposeOf(job: Job): string {
  return job.spec.template.spec.containers[0]?.args[1] ?? "";
}

export function flagOf(job: Job, flag: string): string {
  const args = job.spec.template.spec.containers[0]?.args ?? [];
  return args.find((arg) => arg.startsWith(`--${flag}=`))?.slice(flag.length + 3) ?? "";
}

/** Unfinished Jobs with this command that have run long enough to end. */
export function dueJobs(api: FakeApi, time: VirtualTime, purpose: string): Job[] {
  const jobs = api.store.all(JOB) as unknown as Job[];
  return jobs.filter((job) => {
    const age = time.wall() - Date.parse(job.metadata.creationTimestamp ?? "");
    const { status, metadata } = job;
    return (
      purposeOf(job) === purpose &&
      status === undefined &&
      metadata.deletionTimestamp === undefined &&
      age >= TAKES_MS
    );
  });
}

/** Jobs with this command that Kubernetes deletes now because their `ttlSecondsAfterFinished` has passed. */
export function expiredJobs(api: FakeApi, time: VirtualTime, purpose: string): Job[] {
  const jobs = api.store.all(JOB) as unknown as Job[];
  return jobs.filter((job) => {
    const [ended] = job.status?.conditions ?? [];
    const age = time.wall() - Date.parse(ended?.lastTransitionTime ?? "");
    return purposeOf(job) === purpose && age >= job.spec.ttlSecondsAfterFinished * 1_000;
  });
}

/**
 * `result` is null if the pod was killed before it reported, and the Job ran into its deadline. `isMeshed`: an injected container
 * runs on in the pod, so that neither it nor the Job ends.
 */
export function endJob(
  api: FakeApi,
  time: VirtualTime,
  job: Job,
  result: TransferResult | null,
  isMeshed = false,
): void {
  const { name } = job.metadata;
  const lastTransitionTime = new Date(time.wall()).toISOString();
  if (result === null) {
    const condition = { type: "Failed", status: "True", reason: "DeadlineExceeded" };
    const conditions = [{ ...condition, lastTransitionTime }];
    api.setStatus(JOB, { namespace: NAMESPACE, name }, { conditions });
    return;
  }
  const pod = createPod(api, job);
  const succeeded = result.kind !== "failure";
  const terminated = {
    exitCode: exitCodeOf(result, purposeOf(job)),
    message: encodeResult(result),
    finishedAt: lastTransitionTime,
  };
  const ended = [{ name: "transfer", state: { terminated } }];
  const proxy = { name: "istio-proxy", state: { running: {} } };
  const phase = succeeded ? "Succeeded" : "Failed";
  api.setStatus(
    POD,
    { namespace: NAMESPACE, name: pod.metadata.name },
    isMeshed
      ? { phase: "Running", containerStatuses: [...ended, proxy] }
      : { phase, containerStatuses: ended },
  );
  if (isMeshed) {
    api.setStatus(JOB, { namespace: NAMESPACE, name }, { active: 1 });
    return;
  }
  const type = succeeded ? "Complete" : "Failed";
  const conditions = [{ type, status: "True", lastTransitionTime }];
  api.setStatus(JOB, { namespace: NAMESPACE, name }, { conditions });
}

function createPod(api: FakeApi, job: Job, nodeName?: string): JobPod {
  const { name, uid = "" } = job.metadata;
  const { metadata, spec } = job.spec.template;
  const owner = { apiVersion: "batch/v1", kind: "Job", name, uid, controller: true };
  const pod: JobPod = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {
      name: `${name}-${uid.slice(-4)}`,
      namespace: NAMESPACE,
      labels: {
        ...(metadata as KubeObject["metadata"]).labels,
        "batch.kubernetes.io/job-name": name,
      },
      ownerReferences: [owner],
    },
    spec: { volumes: spec.volumes, ...(nodeName === undefined ? {} : { nodeName }) } as NonNullable<
      JobPod["spec"]
    >,
  };
  api.store.create(POD, pod, "job-controller");
  return pod;
}

/**
 * Gives the Job a pod that does not end. Without a node it is unschedulable. `silentAt`: when the node controller has noticed
 * that the node is silent.
 */
export function keepActive(api: FakeApi, job: Job, node?: string, silentAt?: number): void {
  const message = "node(s) didn't match PersistentVolume's node affinity";
  const unscheduled = { type: "PodScheduled", status: "False", reason: "Unschedulable", message };
  const ready =
    silentAt === undefined
      ? { type: "Ready", status: "True" }
      : { type: "Ready", status: "False", lastTransitionTime: new Date(silentAt).toISOString() };
  const containerStatuses = [{ name: "transfer", state: { running: {} } }];
  api.setStatus(
    POD,
    { namespace: NAMESPACE, name: createPod(api, job, node).metadata.name },
    node === undefined
      ? { phase: "Pending", conditions: [unscheduled] }
      : { phase: "Running", conditions: [ready], containerStatuses },
  );
  api.setStatus(JOB, { namespace: NAMESPACE, name: job.metadata.name }, { active: 1 });
}

/** Gives the Job a pod on this node whose first container waits for this reason. */
export function keepWaiting(api: FakeApi, job: Job, node: string, reason: string): void {
  const [init] = job.spec.template.spec.initContainers ?? [];
  const statuses = [{ name: init?.name ?? "transfer", state: { waiting: { reason } } }];
  api.setStatus(
    POD,
    { namespace: NAMESPACE, name: createPod(api, job, node).metadata.name },
    {
      phase: "Pending",
      [init === undefined ? "containerStatuses" : "initContainerStatuses"]: statuses,
    },
  );
  api.setStatus(JOB, { namespace: NAMESPACE, name: job.metadata.name }, { active: 1 });
}

/** The image with the program that runs the Job. */
export function programImageOf(job: Job): string {
  const { initContainers = [], containers } = job.spec.template.spec;
  return [...initContainers, ...containers][0]?.image ?? "";
}

/** The Job has a pod on the machine "off". The pod was deleted, and the kubelet never confirms it. Returns its name. */
export function strandPod(api: FakeApi, job: Job): string {
  const { name, namespace = "", uid = "" } = job.metadata;
  const ref = { namespace, name: `${name}-stranded` };
  const metadata = {
    ...ref,
    labels: { "batch.kubernetes.io/job-name": name },
    ownerReferences: [{ apiVersion: "batch/v1", kind: "Job", name, uid, blockOwnerDeletion: true }],
    finalizers: ["test/kubelet"],
  };
  const pod: JobPod = { apiVersion: "v1", kind: "Pod", metadata, spec: { nodeName: "off" } };
  api.store.create(POD, pod, "job-controller");
  api.setStatus(POD, ref, { phase: "Running" });
  api.store.delete(POD, ref);
  api.setStatus(JOB, { namespace, name }, { terminating: 1 });
  return ref.name;
}
