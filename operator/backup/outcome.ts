/**
 * Derives the outcome of a Job that transfers data, such as a backup or a restore, from its status and its pods.
 *
 * Each pod is one attempt. Its transfer container does the work, such as copying a snapshot, and writes the result as its
 * termination message. The Job's status alone is not enough, because two kinds of pods keep Kubernetes from ending a Job:
 *
 * - A held pod: its transfer has ended, but another container, such as a service mesh's proxy, keeps running.
 * - A stranded pod: it was deleted but does not stop, usually because its machine is off.
 */
import { type Condition, isOverdue, hasStopped } from "../cluster/model/kube-types.ts";
import type { RunningJob } from "../cluster/model/backup-port.ts";
import { REMEDIES } from "../cluster/model/remedies.ts";
import { NODE_LOST, TRANSFER_CONTAINER, isHeldBySidecar } from "../cluster/model/transfer-pod.ts";
import { CLAIM_VOLUME } from "./jobs/storage.ts";
import type { Job, JobPod } from "./objects.ts";
import {
  EXIT_PERMANENT,
  type TransferResult,
  decodeResult,
} from "../../src/backup/transfer/result.ts";
import type { SeenDifference } from "../api/gen/types.ts";
import type { TransferReason, KubernetesReason } from "../api/conditions.ts";

export type JobOutcome =
  /** `note`: what the Job waits for or how its last attempt failed; may be empty. */
  | { readonly kind: "running"; readonly note: string }
  /** An attempt has failed, but another container keeps the pod running. Once the pod is deleted, the Job tries again. */
  | { readonly kind: "held"; readonly pod: HeldPod; readonly note: string }
  | { readonly kind: "succeeded"; readonly result: TransferResult }
  | { readonly kind: "failed"; readonly reason: TransferReason; readonly message: string }
  /** The Job succeeded, but its pods and thereby its result are gone. Transfers are idempotent, so it can run again. */
  | { readonly kind: "lost" };

export interface HeldPod {
  readonly name: string;
  readonly uid: string;
}

/** Whether Kubernetes regards the Job as ended. If not, its owner has to delete it after the outcome is recorded. */
export function isFinished(job: Job): boolean {
  return hasCondition(job, "Complete") || hasCondition(job, "Failed");
}

function hasCondition({ status }: Job, type: string): boolean {
  return (status?.conditions ?? []).some((each) => each.type === type && each.status === "True");
}

/**
 * Returns a stranded pod, if there is one. Kubernetes neither ends a Job nor starts another pod for it until all of its deleted
 * pods have stopped.
 */
export function strandedPod(pods: readonly JobPod[], now: number): JobPod | undefined {
  return pods.find((pod) => isOverdue(pod, now) && !hasStopped(pod));
}

/**
 * Returns the condition that says that the Job has failed. Kubernetes sets `FailureTarget` before `Failed`. It counts only once
 * all pods have stopped, since a stopping pod may still report its result.
 */
function failureConditionOf(job: Job, pods: readonly JobPod[]): Condition | undefined {
  const types = pods.every(hasStopped) ? ["Failed", "FailureTarget"] : ["Failed"];
  return job.status?.conditions?.find(
    ({ type, status }) => types.includes(type) && status === "True",
  );
}

/**
 * Explains how to get rid of a stranded pod. Forcing its deletion does not help, because the Job controller keeps its finalizer
 * on the pod until the pod has the phase Failed.
 */
function describeStranded({ metadata, spec }: JobPod): string {
  const node = spec?.nodeName ?? "";
  return `the node ${node} has not stopped the deleted pod ${metadata.name}. If the machine is off, run one of these commands: ${REMEDIES.taintNode(node)}, ${REMEDIES.deleteNode(node)}`;
}

/** Returns the outcome of a Job. `now` is in milliseconds since 1970. */
export function jobOutcome(job: Job, pods: readonly JobPod[], now: number): JobOutcome {
  const stranded = strandedPod(pods, now);
  const failedCondition = failureConditionOf(job, pods);
  const endedAttempts = pods
    .flatMap((pod) => attemptEndOf(pod) ?? [])
    .toSorted((a, b) => a.finishedAt.localeCompare(b.finishedAt));
  const held = pods.find((pod) => isHeldBySidecar(pod));
  const successResult = endedAttempts.findLast(({ exitCode }) => exitCode === 0)?.result ?? null;
  const hasEnded = isFinished(job) || failedCondition !== undefined;
  const cannotEnd = held !== undefined || stranded !== undefined;
  // A successful transfer counts even if the Job has failed, since another container may have kept the Job running until its
  // deadline.
  if (successResult !== null && (hasEnded || cannotEnd))
    return { kind: "succeeded", result: successResult };
  // The Job has succeeded, but no pod has the result.
  if (hasCondition(job, "Complete")) return { kind: "lost" };
  if (stranded !== undefined)
    return { kind: "failed", reason: NODE_LOST, message: describeStranded(stranded) };
  const lastFailed = endedAttempts.findLast(({ exitCode }) => exitCode !== 0);
  const failure = lastFailed === undefined ? null : failureOf(lastFailed);
  if (failedCondition !== undefined) return failedJobOutcome(failedCondition, failure);
  const note = failure === null ? "" : `an attempt failed: ${failure.message}`;
  if (held !== undefined && lastFailed !== undefined && failure !== null) {
    // Kubernetes has not counted the held pod's failure, so the Job's failure policy and retry limit are applied here.
    const attempts = (job.status?.failed ?? 0) + 1;
    if (lastFailed.exitCode === EXIT_PERMANENT || attempts > job.spec.backoffLimit)
      return { kind: "failed", ...failure };
    const { name, uid = "" } = held.metadata;
    return { kind: "held", pod: { name, uid }, note };
  }
  return { kind: "running", note: whyNotStarted(job, pods) ?? note };
}

/**
 * Returns the outcome of a Job that Kubernetes regards as failed. The `failure` of the last failed attempt is normally the best
 * reason. After the Job's deadline, however, that attempt only reports that it was interrupted, so the Job's reason is used.
 */
function failedJobOutcome(condition: Condition, failure: AttemptFailure | null): JobOutcome {
  const { reason = "Failed", message = "" } = condition;
  if (reason === "DeadlineExceeded" || failure === null)
    return {
      kind: "failed",
      reason: reason as KubernetesReason,
      message: withLastAttempt(message, failure?.message ?? ""),
    };
  return { kind: "failed", ...failure };
}

/** Describes an unfinished Job: whether its transfer is running, and if not, for how long it has been idle and why. */
export function runningJob(
  { job, pods }: { readonly job: Job; readonly pods: readonly JobPod[] },
  note: string,
  now: number,
): RunningJob {
  const running = pods.filter(({ status }) =>
    status?.containerStatuses?.some(
      ({ name, state }) => name === TRANSFER_CONTAINER && state?.running !== undefined,
    ),
  );
  const runsOnLiveNode = running.some((pod) => nodeLostAt(pod) === undefined);
  if (runsOnLiveNode) return { kind: "running", note };
  // The Job has been idle since the latest of these: its creation, the end of an attempt, and the loss of a pod's node.
  const times = [
    job.metadata.creationTimestamp,
    ...pods.flatMap((pod) => [attemptEndOf(pod)?.finishedAt, nodeLostAt(pod)]),
  ];
  const idleMs = now - Math.max(...times.map((time) => Date.parse(time ?? "") || 0));
  // If a pod cannot be scheduled and mounts the PersistentVolumeClaim with the backups, that claim is taken to be the cause.
  const cannotMountBackups =
    pods.some((pod) => conditionOf(pod, "PodScheduled")?.reason === "Unschedulable") &&
    job.spec.template.spec.volumes?.some(({ name }) => name === CLAIM_VOLUME) === true;
  // A transfer that still appears to be running here is on a node that has stopped answering.
  const lostNode = running[0]?.spec?.nodeName;
  const why = lostNode === undefined ? note : `the node ${lostNode} does not answer`;
  const blockedImages = blockedImagesOf(job, pods);
  return { kind: "running", note: why, idleMs, cannotMountBackups, blockedImages };
}

/** Matches the kubelet's reasons for a container whose image it cannot get, such as ErrImagePull and ImagePullBackOff. */
const PULL_FAILURE_REASON = /Image|^RegistryUnavailable$|^SignatureValidationFailed$/;

/**
 * Returns the images that the Job's pods cannot pull. Returns all images if the Job has no pod, since an admission policy may
 * have rejected any of them.
 */
function blockedImagesOf(job: Job, pods: readonly JobPod[]): string[] {
  const { initContainers = [], containers } = job.spec.template.spec;
  const waiting = pods
    .flatMap(({ status }) => [status?.initContainerStatuses, status?.containerStatuses])
    .flatMap((statuses) => statuses ?? [])
    .filter(({ state }) => PULL_FAILURE_REASON.test(state?.waiting?.reason ?? ""));
  const hasNoPod = missingPodHint(job, pods) !== undefined;
  return [...initContainers, ...containers]
    .filter(({ name }) => hasNoPod || waiting.some((each) => each.name === name))
    .map(({ image }) => image);
}

/**
 * Returns when the pod was marked as unready because its node stopped answering, or undefined if it was not. The node controller
 * marks a pod without giving a reason, whereas a kubelet gives one.
 */
function nodeLostAt(pod: JobPod): string | undefined {
  const ready = conditionOf(pod, "Ready");
  return ready?.status === "False" && ready.reason === undefined
    ? ready.lastTransitionTime
    : undefined;
}

function conditionOf({ status }: JobPod, type: string): Condition | undefined {
  return status?.conditions?.find((each) => each.type === type);
}

/** What keeps the Job's pod from starting; null if nothing does. */
export function whyNotStarted(job: Job, pods: readonly JobPod[]): string | null {
  return pods.flatMap((pod) => waitingReasonOf(pod) ?? [])[0] ?? missingPodHint(job, pods) ?? null;
}

/** Returns the field of a status that reports the first difference between members that an attempt has seen, if any has. */
export function differenceSeenBy(pods: readonly JobPod[]): { difference?: SeenDifference } {
  const seen = pods.flatMap((pod) => attemptEndOf(pod)?.result?.difference ?? []);
  const [first] = seen.toSorted((a, b) => a.time.localeCompare(b.time));
  return first === undefined ? {} : { difference: { ...first, members: [...first.members] } };
}

/** When the Job failed, in milliseconds since 1970; 0 if it is unknown. */
export function failedAt({ status }: Job, pods: readonly JobPod[]): number {
  const condition = status?.conditions?.find(({ type }) =>
    ["Failed", "FailureTarget"].includes(type),
  );
  const ends = pods.flatMap(
    (pod) => attemptEndOf(pod)?.finishedAt ?? pod.metadata.deletionTimestamp ?? [],
  );
  return Date.parse(condition?.lastTransitionTime ?? ends.toSorted().at(-1) ?? "") || 0;
}

interface AttemptEnd {
  readonly exitCode: number;
  readonly finishedAt: string;
  /** The container's termination message, or the pod's message if the container has no final status. */
  readonly text: string;
  readonly reason: string;
  readonly result: TransferResult | null;
}

/** Returns how the pod's transfer container has ended, or null if it has not. */
function attemptEndOf(pod: JobPod): AttemptEnd | null {
  const state = pod.status?.containerStatuses?.find(
    ({ name }) => name === TRANSFER_CONTAINER,
  )?.state;
  const ended = state?.terminated;
  if (ended !== undefined) {
    const { exitCode, finishedAt = "", message: text = "", reason = "" } = ended;
    return { exitCode, finishedAt, text, reason, result: decodeResult(text) };
  }
  // A pod can fail without a status for its container, for example if it is evicted. That counts as an ordinary failure.
  if (pod.status?.phase !== "Failed") return null;
  const { reason = "", message: text = "" } = pod.status;
  return { exitCode: 1, finishedAt: "", text, reason, result: null };
}

interface AttemptFailure {
  readonly reason: TransferReason;
  readonly message: string;
}

function failureOf({ result, text, reason, exitCode }: AttemptEnd): AttemptFailure {
  if (result?.kind === "failure") return { reason: result.reason, message: result.message };
  const output = text.trim().slice(-1000);
  const message = `the transfer exited with code ${exitCode}${reason === "" ? "" : ` (${reason})`}${output === "" ? "" : `: ${output}`}`;
  // The reason from Kubernetes, such as OOMKilled, is used only if it is valid in a condition and says more than "Error".
  const isReasonUseful = /^[A-Z][A-Za-z]+$/.test(reason) && reason !== "Error";
  return { reason: isReasonUseful ? (reason as KubernetesReason) : "Failed", message };
}

function withLastAttempt(message: string, last: string): string {
  return last === "" ? message : `${message}; the last attempt: ${last}`;
}

/**
 * Returns a hint if the Job has started but has no pod. A quota or an admission policy may reject its pods, and only the Job's
 * events say so.
 */
function missingPodHint({ metadata, status }: Job, pods: readonly JobPod[]): string | undefined {
  const { startTime, active = 0, failed = 0 } = status ?? {};
  if (startTime === undefined || pods.length + active + failed > 0) return undefined;
  return `the Job has no pod yet: see kubectl describe job ${metadata.name} -n ${metadata.namespace ?? ""}`;
}

/** Why a pod has not started; null if nothing is wrong. */
function waitingReasonOf({ metadata, status }: JobPod): string | null {
  if (status?.phase !== "Pending") return null;
  const transferStatuses =
    status.containerStatuses?.filter(({ name }) => name === TRANSFER_CONTAINER) ?? [];
  // Every container passes through ContainerCreating or PodInitializing, so only other reasons show a problem.
  const waiting = [...(status.initContainerStatuses ?? []), ...transferStatuses]
    .map(({ state }) => state?.waiting)
    .find((each) => ![undefined, "ContainerCreating", "PodInitializing"].includes(each?.reason));
  if (waiting !== undefined)
    return `the pod ${metadata.name} is waiting: ${waiting.reason}: ${waiting.message ?? ""}`;
  const scheduled = status.conditions?.find(({ type }) => type === "PodScheduled");
  return scheduled?.status === "False"
    ? `the pod ${metadata.name} is waiting: ${scheduled.reason ?? ""}: ${scheduled.message ?? ""}`
    : null;
}
