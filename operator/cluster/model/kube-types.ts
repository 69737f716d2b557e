/** Kubernetes objects of a cluster, with only the fields that the operator reads or writes. */
import type { KubeObject, ObjectMeta } from "../../kube/api.ts";

export interface Condition {
  type: string;
  status: "True" | "False" | "Unknown";
  reason?: string;
  message?: string;
  lastTransitionTime?: string;
}

export interface ContainerStatus {
  name: string;
  ready?: boolean;
  restartCount?: number;
  state?: ContainerState;
  lastState?: ContainerState;
}

export interface ContainerState {
  waiting?: { reason?: string; message?: string };
  running?: { startedAt?: string };
  terminated?: { exitCode: number; reason?: string; message?: string; finishedAt?: string };
}

/** Amounts by the name of the resource, such as `{ memory: "1Gi" }`. */
export type Quantities = Readonly<Record<string, string | number>>;

export interface Container {
  readonly name: string;
  readonly resources?: { readonly requests?: Quantities; readonly limits?: Quantities };
  readonly resizePolicy?: readonly { readonly restartPolicy: string }[];
  readonly env?: readonly { readonly valueFrom?: { readonly resourceFieldRef?: object } }[];
}

export interface Pod extends KubeObject {
  spec?: {
    nodeName?: string;
    nodeSelector?: Readonly<Record<string, string>>;
    affinity?: { nodeAffinity?: { requiredDuringSchedulingIgnoredDuringExecution?: NodeSelector } };
    tolerations?: readonly { key?: string; operator?: string; value?: string; effect?: string }[];
    initContainers?: readonly Container[];
    containers?: readonly Container[];
    volumes?: readonly { name: string; persistentVolumeClaim?: { claimName: string } }[];
  };
  status?: {
    /** The generation of the spec that the status describes. */
    observedGeneration?: number;
    phase?: string;
    podIP?: string;
    conditions?: readonly Condition[];
    initContainerStatuses?: readonly ContainerStatus[];
    containerStatuses?: readonly ContainerStatus[];
  };
}

type NodeRequirement = {
  readonly key: string;
  readonly operator: string;
  readonly values?: readonly string[];
};

export type NodeTerm = {
  readonly matchExpressions?: readonly NodeRequirement[];
  readonly matchFields?: readonly NodeRequirement[];
};

export interface NodeSelector {
  readonly nodeSelectorTerms?: readonly NodeTerm[];
}

/** A PersistentVolumeClaim. */
export interface Claim extends KubeObject {
  spec?: {
    accessModes?: readonly string[];
    volumeMode?: string;
    storageClassName?: string;
    volumeName?: string;
    volumeAttributesClassName?: string;
    dataSource?: { apiGroup: string; kind: string; name: string };
    dataSourceRef?: object;
    selector?: object;
    resources?: { requests?: { storage?: string } };
  };
  status?: {
    phase?: string;
    capacity?: { storage?: string };
    /** The size to which the volume is being resized. */
    allocatedResources?: { storage?: string };
    allocatedResourceStatuses?: { storage?: string };
    currentVolumeAttributesClassName?: string;
    modifyVolumeStatus?: { targetVolumeAttributesClassName?: string; status?: string };
    conditions?: readonly Condition[];
  };
}

export interface StorageClass extends KubeObject {
  readonly provisioner?: string;
  readonly allowedTopologies?: readonly {
    readonly matchLabelExpressions?: readonly Omit<NodeRequirement, "operator">[];
  }[];
}

export interface StatefulSet extends KubeObject {
  spec: {
    replicas: number;
    serviceName?: string;
    template?: object;
    volumeClaimTemplates?: readonly Claim[];
  };
  status?: {
    observedGeneration?: number;
    replicas?: number;
    readyReplicas?: number;
    currentRevision?: string;
    updateRevision?: string;
  };
}

/** A PodDisruptionBudget. */
export interface Budget extends KubeObject {
  spec?: { minAvailable?: number | string; unhealthyPodEvictionPolicy?: string };
  status?: {
    observedGeneration?: number;
    currentHealthy: number;
    desiredHealthy: number;
    disruptionsAllowed: number;
    /** By pod name: when its eviction was granted. The entry is removed once the pod is being deleted. */
    disruptedPods?: Readonly<Record<string, string>>;
  };
}

export interface ConfigMap extends KubeObject {
  data?: Record<string, string>;
}

export interface Secret extends KubeObject {
  type?: string;
  /** Base64. */
  data?: Record<string, string>;
}

export interface Node extends KubeObject {
  metadata: ObjectMeta;
  spec?: {
    unschedulable?: boolean;
    taints?: readonly { key: string; value?: string; effect?: string }[];
  };
  status?: { conditions?: readonly Condition[] };
}

export function isReady(pod: Pod): boolean {
  const conditions = pod.status?.conditions ?? [];
  return conditions.some(({ type, status }) => type === "Ready" && status === "True");
}

/** When the pod became unready, in milliseconds since 1970; null if it is ready. */
export function unreadySince(pod: Pod): number | null {
  if (isReady(pod)) return null;
  const ready = pod.status?.conditions?.find(({ type }) => type === "Ready");
  const since = ready?.lastTransitionTime ?? pod.metadata.creationTimestamp;
  return since === undefined ? null : Date.parse(since);
}

/**
 * Whether Velero is still copying files into the pod's volume. If the pod is deleted, Velero gives up and leaves the copy
 * incomplete.
 */
export function isBeingRestored({ spec, status }: Pod): boolean {
  // Velero adds this init container, which runs until the copy is complete.
  const isRestoreWait = ({ name }: { readonly name: string }): boolean => name === "restore-wait";
  return (
    spec?.initContainers?.some(isRestoreWait) === true &&
    status?.initContainerStatuses?.find(isRestoreWait)?.state?.terminated === undefined
  );
}

export function hasStopped({ status }: { readonly status?: { readonly phase?: string } }): boolean {
  return status?.phase === "Succeeded" || status?.phase === "Failed";
}

export function isTerminating(object: KubeObject): boolean {
  return object.metadata.deletionTimestamp !== undefined;
}

/** Time for the kubelet to report that a pod has stopped, after the pod's grace period. */
const CONFIRMATION_MS = 60_000;

/** Whether a deleted pod should be gone by now. If it is still there, its node does not answer, or a finalizer keeps it. */
export function isOverdue({ metadata }: KubeObject, now: number): boolean {
  // Kubernetes sets `deletionTimestamp` to the end of the grace period, not to the time of the request.
  const { deletionTimestamp } = metadata;
  return deletionTimestamp !== undefined && now >= Date.parse(deletionTimestamp) + CONFIRMATION_MS;
}

/** Whether a finalizer keeps an overdue pod. Such a pod remains until a person acts, even if its deletion is forced. */
export function isKeptByFinalizer(pod: Pod, now: number): boolean {
  return isOverdue(pod, now) && (pod.metadata.finalizers ?? []).length > 0;
}
