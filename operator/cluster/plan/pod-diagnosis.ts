/**
 * Diagnoses why a pod is not running or its member is unhealthy, for the operator's messages and for its decisions about repairs
 * and rollouts.
 */
import type { BootReport } from "../../../src/api/boot.ts";
import { accessModeOf } from "../model/access-mode.ts";
import type { Action } from "../model/action.ts";
import type { Claim, Condition, ContainerState, Pod } from "../model/kube-types.ts";
import { isBeingRestored, isOverdue, isTerminating, unreadySince } from "../model/kube-types.ts";
import {
  type MemberSlot,
  type ClusterView,
  isFencedByUser,
  containerOf,
} from "../model/cluster-view.ts";
import { doubtOf } from "../model/doubts.ts";

/** Why a member is not healthy if a user has fenced it, which means stopped it for inspection. */
export const FENCED = "a user has fenced it";
/** The most characters of a container's last output that a message quotes. */
const OUTPUT_LENGTH_MAX = 600;

/**
 * Returns why the member is unhealthy, as the second half of a sentence. The causes are tried from the outside in: first those of
 * the pod and its node, then those of the container and the member.
 */
export function describePod(view: ClusterView, slot: MemberSlot): string {
  const { pod, claim, boot } = slot;
  if (pod === null) return `it has no pod${podRejectionText(view, slot)}`;
  if (isOverdue(pod, view.observed.now))
    return `its pod was deleted, and ${pod.spec?.nodeName ?? "its node"} has not confirmed that the pod has stopped`;
  if (isOnSilentNode(view, slot)) return `its node ${pod.spec?.nodeName ?? ""} does not answer`;
  if (isTerminating(pod)) return "its pod is being deleted";
  if (doubtOf(view, slot)?.isFenced === true)
    return "it is fenced, because its data differs from that of the majority";
  if (isFencedByUser(view.journal, slot.name))
    return boot?.phase === "Fenced" ? FENCED : `${FENCED}, and it has not stopped yet`;
  // This comes before the scheduler's message, which the scheduler does not update while it waits for the volume.
  if (claim !== null && awaitsProvisioner(claim))
    return `its claim ${claim.metadata.name}, which has the access mode ${accessModeOf(claim) ?? "none"}, has no volume yet`;
  const unscheduled = unscheduledOf(pod);
  if (unscheduled !== undefined) {
    const why = unscheduled.message ?? unscheduled.reason ?? "no reason given";
    // The scheduler's message ends with a period, and callers continue the sentence.
    return `its pod is not scheduled: ${why.replace(/\.$/, "")}`;
  }
  if (isBeingRestored(pod)) return "its volume is being restored";
  return describeContainer(view, slot, pod);
}

/** Returns why the member is unhealthy, from the state of its container (such as ImagePullBackOff) or of the member itself. */
function describeContainer(view: ClusterView, slot: MemberSlot, pod: Pod): string {
  const { boot } = slot;
  if (boot === null && lacksMemory(view, slot)) return "it ran out of memory";
  const container = containerOf(pod);
  const waiting = container?.state?.waiting;
  const previousEnd = container?.lastState?.terminated;
  if (waiting !== undefined) {
    // For a container that keeps failing, the kubelet says only how long it will wait. The last output is more useful.
    const why = lastOutput(previousEnd?.message) || lastOutput(waiting.message);
    return `its container is waiting: ${waiting.reason ?? "no reason given"}${why}`;
  }
  const ended = container?.state?.terminated;
  if (ended !== undefined)
    return `its container exited with code ${ended.exitCode}${lastOutput(ended.message)}`;
  if (boot !== null) return describeAnsweringMember(view, slot, boot);
  // The member does not answer. An earlier exit explains that only if the pod has not been ready since.
  if (previousEnd !== undefined && !wasReadySinceStart(pod))
    return `its container exited with code ${previousEnd.exitCode} and was restarted${lastOutput(previousEnd.message)}`;
  // The result of the operator's request to `/boot`. `known` is false if the request has failed.
  const bootRead = view.observed.members.get(slot.name)?.boot;
  if (bootRead?.known === false) return `it does not answer: ${bootRead.why}`;
  return "its state is not known yet";
}

/** Returns why a member is unhealthy although it answers at `/boot`. */
function describeAnsweringMember(view: ClusterView, slot: MemberSlot, boot: BootReport): string {
  if (boot.phase === "Running" && boot.reason === "") {
    // The results of the requests that the operator has sent to the member. `known` is false if a request has failed.
    const reads = view.observed.members.get(slot.name);
    const failedRead = [reads?.state, reads?.linearizableRead].find(
      (read) => read?.known === false,
    );
    if (failedRead?.known === false)
      return `it is running, but a request to it failed: ${failedRead.why}`;
    return view.memberList === null
      ? "it is running, but the operator cannot read the member list"
      : "it is running, but is behind the leader";
  }
  if (reportsEmptyDisk(slot))
    return "its disk is empty, and it is waiting for the operator to let it join";
  return boot.reason === "" ? `it is ${boot.phase}` : `it is ${boot.phase}: ${boot.reason}`;
}

/** Continues a sentence which says that the member has no pod; empty if no cause is known. */
export function podRejectionText({ observed }: ClusterView, { name }: MemberSlot): string {
  const error = observed.rejectedPods.get(name);
  return error === undefined ? "" : `, because Kubernetes rejects the pod: ${error}`;
}

/** Returns a container's message without its nonfatal log lines, as the end of a sentence. Empty if nothing is left. */
function lastOutput(message: string | undefined): string {
  const lines = (message ?? "").split("\n").filter((line) => !NONFATAL_LINE.test(line));
  const text = lines.map(messageOfLogLine).join(" ").replaceAll(/\s+/g, " ").trim();
  return text === "" ? "" : `: ${text.slice(-OUTPUT_LENGTH_MAX)}`;
}

/** What a line of the log says, without its JSON. */
function messageOfLogLine(line: string): string {
  try {
    const { msg, reason } = JSON.parse(line) as Readonly<Record<string, unknown>>;
    return typeof msg === "string" && typeof reason === "string" ? `${msg}: ${reason}` : line;
  } catch {
    return line;
  }
}

export function unscheduledOf({ status }: Pod): Condition | undefined {
  return status?.conditions?.find(
    (each) => each.type === "PodScheduled" && each.status === "False",
  );
}

/** Whether the scheduler has chosen a node for the claim's pod, and is waiting for the volume to be created there. */
function awaitsProvisioner({ metadata, status }: Claim): boolean {
  const node = metadata.annotations?.["volume.kubernetes.io/selected-node"];
  return node !== undefined && status?.phase === "Pending";
}

/** Time for Kubernetes to hand a new claim to a provisioner, or to bind it to a volume that exists. */
const BINDING_MS = 20_000;

/**
 * Whether the pod's claim has no StorageClass that will provide a volume. The operator may not be allowed to read StorageClasses,
 * so it infers this from two signs:
 *
 * - The scheduler reports an "unbound immediate" claim. It does so only if the class binds volumes at once, or does not exist.
 * - The claim still names no provisioner after `BINDING_MS`. If the class existed, Kubernetes would have added that annotation.
 */
export function lacksStorageClass({ observed }: ClusterView, { pod, claim }: MemberSlot): boolean {
  if (pod === null || claim === null || claim.status?.phase !== "Pending") return false;
  const { annotations = {}, creationTimestamp = "" } = claim.metadata;
  return (
    unscheduledOf(pod)?.message?.includes("unbound immediate PersistentVolumeClaims") === true &&
    // The empty name asks for a volume without a class.
    claim.spec?.storageClassName !== "" &&
    claim.spec?.volumeName === undefined &&
    annotations["volume.kubernetes.io/storage-provisioner"] === undefined &&
    observed.now - Date.parse(creationTimestamp) >= BINDING_MS
  );
}

/** Reasons for which the kubelet cannot start a container, and waiting rarely helps. */
const START_FAILURES: ReadonlySet<string> = new Set([
  "CrashLoopBackOff",
  "CreateContainerConfigError",
  "CreateContainerError",
  "ErrImageNeverPull",
  "ErrImagePull",
  "ImageInspectError",
  "ImagePullBackOff",
  "InvalidImageName",
  "RunContainerError",
]);

/** Whether the member does not answer, and its container waits for one of the `START_FAILURES`. */
export function cannotStart({ pod, boot }: MemberSlot): boolean {
  if (boot !== null || pod === null || isTerminating(pod)) return false;
  return START_FAILURES.has(containerOf(pod)?.state?.waiting?.reason ?? "");
}

/** Whether the member has a fault that waiting will probably not end. */
export function isFaulty(slot: MemberSlot): boolean {
  const { pod, boot } = slot;
  // `refusal` is set if too many of the member's peers reject it.
  if (boot !== null) return boot.refusal !== undefined;
  if (pod === null) return false;
  if (containerOf(pod)?.state?.waiting !== undefined) return cannotStart(slot);
  const end = lastContainerEndOf(pod);
  return end !== null && !isEndedByNode(pod, end);
}

/** Exit codes of a process that SIGKILL or SIGTERM has ended. */
const KILLED_EXITS: ReadonlySet<number> = new Set([137, 143]);
/** Reasons that the kubelet gives for a container that was gone when its node had restarted. */
const LOST_CONTAINER: ReadonlySet<string> = new Set(["ContainerStatusUnknown", "Unknown"]);

/**
 * Whether the node has ended the container, because it restarted, was shut down or evicted the pod. A container that exceeds
 * its memory limit is killed too, but that does not count: the cause is the limit in the pod template, not the node.
 */
function isEndedByNode({ status }: Pod, { exitCode, reason = "" }: ContainerEnd): boolean {
  if (reason === "OOMKilled") return false;
  return status?.phase === "Failed" || KILLED_EXITS.has(exitCode) || LOST_CONTAINER.has(reason);
}

/** Whether the pod's node has stopped reporting to Kubernetes, so that the member's state is unknown. */
export function isOnSilentNode({ observed }: ClusterView, { pod, boot }: MemberSlot): boolean {
  const node = pod?.spec?.nodeName;
  if (node === undefined) return false;
  if (observed.readyNodes.size > 0) return !observed.readyNodes.has(node);
  // Without the right to read nodes, the member must be silent too, and the pod's conditions must show one of two signs:
  // - The node controller has set Ready to False, and changed nothing else. A kubelet would give a reason if the containers are
  //   ready and the pod is not.
  // - The pod is being evicted because of a taint, as happens some time after its node has stopped reporting.
  const conditionOf = (type: string): Condition | undefined =>
    pod?.status?.conditions?.find((each) => each.type === type);
  const isMarkedByNodeController =
    conditionOf("Ready")?.status === "False" &&
    conditionOf("Ready")?.reason === undefined &&
    conditionOf("ContainersReady")?.status === "True";
  return (
    boot === null &&
    (isMarkedByNodeController ||
      conditionOf("DisruptionTarget")?.reason === "DeletionByTaintManager")
  );
}

/** Returns the action that deletes a pod in which nothing runs. The pod is not deleted if it has changed since it was read. */
export function deleteDownPod(pod: Pod): Action {
  const { name, uid = "", resourceVersion = "" } = pod.metadata;
  return { kind: "deletePod", name, uid, resourceVersion };
}

/** Returns how the member's container last ended, or null if it never has. */
export function lastContainerEndOf(pod: Pod): ContainerEnd | null {
  const container = containerOf(pod);
  return container?.state?.terminated ?? container?.lastState?.terminated ?? null;
}

type ContainerEnd = NonNullable<ContainerState["terminated"]>;

/** What Node.js prints when the heap is full. The end of a long stack trace may be all that is left. */
const HEAP_FULL = /JavaScript heap out of memory|FatalProcessOutOfMemory|ERR_WORKER_OUT_OF_MEMORY/;

/**
 * Whether the member's container last ended for lack of memory, however long ago. Either the kernel or Node.js may have ended it.
 * `ranOutOfMemory` narrows this to a recent end, and `lacksMemory` to one from which the member has not recovered.
 */
export function isOomKilled(pod: Pod): boolean {
  const end = lastContainerEndOf(pod);
  return end?.reason === "OOMKilled" || HEAP_FULL.test(end?.message ?? "");
}

/** A member that runs again is still reported as having run out of memory for this long. */
const OUT_OF_MEMORY_MS = 3_600_000;

/** Whether the container last ended for lack of memory, and either is not running or ended less than `OUT_OF_MEMORY_MS` ago. */
export function ranOutOfMemory({ observed }: ClusterView, { pod }: MemberSlot): boolean {
  if (pod === null || isTerminating(pod) || !isOomKilled(pod)) return false;
  const agoMs = observed.now - Date.parse(lastContainerEndOf(pod)?.finishedAt ?? "");
  return containerOf(pod)?.state?.running === undefined || agoMs < OUT_OF_MEMORY_MS;
}

/** Whether the member ran out of memory and has not recovered yet. Once it has recovered, any later problem has another cause. */
export function lacksMemory(view: ClusterView, slot: MemberSlot): boolean {
  return slot.pod !== null && ranOutOfMemory(view, slot) && !wasReadySinceStart(slot.pod);
}

/** Whether the pod has been ready since its container last started. */
function wasReadySinceStart(pod: Pod): boolean {
  const startedAt = containerOf(pod)?.state?.running?.startedAt;
  if (startedAt === undefined) return false;
  // `Infinity` if the pod is still ready.
  const readyUntil = unreadySince(pod) ?? Infinity;
  return readyUntil > Date.parse(startedAt) + KUBELET_LAG_MS;
}

/**
 * How late the kubelet may mark a pod as unready. After a first crash it restarts the container at once, and may update the pod
 * only afterward.
 */
const KUBELET_LAG_MS = 10_000;

const DAMAGE = /\bcorrupt|checksum|\bdamaged\b/i;
/** The error with which earlier releases exit if their disk is an older copy. They never start from that disk again. */
const OLDER_COPY_ERROR = /^(?:quorate: |\{"level":"error").*has already been bootstrapped/m;
/**
 * The exit code for a wrong command line. Its message may name a flag such as `--corrupt-check-time`, which says nothing about
 * the data.
 */
const USAGE_EXIT = 2;

/** Exit codes above this one mean that a signal ended the process. */
const SIGNALED_EXIT = 128;
/**
 * Matches log lines that did not end the process. That includes a line whose beginning, and so its level, was cut off because the
 * termination message was too long.
 */
const NONFATAL_LINE = /"level":"(?:debug|info|warn)"|^[^{]*"msg":/;

/**
 * Whether the member ended because its data is damaged or outdated. `message` holds the last lines of its log, of which only
 * errors count. Other lines can mislead: a member that is killed while it verifies checksums has logged that word, and one that
 * rejects a peer has logged that peer's error.
 */
export function indicatesDamagedData({ exitCode, message = "" }: ContainerEnd): boolean {
  if (exitCode === 0 || exitCode > SIGNALED_EXIT) return false;
  if (OLDER_COPY_ERROR.test(message)) return true;
  if (exitCode === USAGE_EXIT) return false;
  return message.split("\n").some((line) => DAMAGE.test(line) && !NONFATAL_LINE.test(line));
}

/** Whether the pod cannot run because the node of its local volume does not exist any more. */
export function isStranded(view: ClusterView, { pod, claim }: MemberSlot): boolean {
  if (pod === null || pod.status?.phase !== "Pending" || claim === null) return false;
  return view.observed.strandedClaims.has(claim.metadata.name);
}

/** Whether the pod is waiting for a node, and no node matches its volume. */
export function hasNoNodeForVolume(view: ClusterView, { claim }: MemberSlot): boolean {
  return claim !== null && view.observed.claimsWithoutNode.has(claim.metadata.name);
}

/** The phase alone does not tell, because a member also waits in it if its disk has files that it cannot use. */
export function reportsEmptyDisk({ boot }: MemberSlot): boolean {
  return (
    boot?.phase === "AwaitingTicket" && boot.memberId === null && boot.reason.includes("no ticket")
  );
}
