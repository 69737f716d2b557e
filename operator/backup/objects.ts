/** Types of Jobs and their pods, with only the fields that the operator reads or writes. */
import type {
  V1Container,
  V1PodFailurePolicy,
  V1PodSpec,
  V1Volume,
  V1VolumeMount,
} from "@kubernetes/client-node";
import type { Condition, ContainerState } from "../cluster/model/kube-types.ts";
import type { KubeObject } from "../kube/api.ts";

export interface Job extends KubeObject {
  spec: JobSpec;
  status?: {
    startTime?: string;
    completionTime?: string;
    active?: number;
    failed?: number;
    succeeded?: number;
    conditions?: readonly Condition[];
  };
}

export interface JobSpec {
  readonly activeDeadlineSeconds: number;
  readonly backoffLimit: number;
  readonly ttlSecondsAfterFinished: number;
  readonly podFailurePolicy: V1PodFailurePolicy;
  readonly template: { readonly metadata: object; readonly spec: PodSpec };
}

export type PodSpec = Readonly<
  Omit<V1PodSpec, "initContainers" | "containers"> & {
    initContainers?: Container[];
    containers: Container[];
  }
>;
export type Container = Readonly<V1Container & { image: string; args: string[] }>;
export type Mount = Readonly<V1VolumeMount>;
export type Volume = Readonly<V1Volume>;

export interface JobPod extends KubeObject {
  spec?: { nodeName?: string };
  status?: {
    phase?: string;
    reason?: string;
    message?: string;
    conditions?: readonly Condition[];
    initContainerStatuses?: readonly { name: string; state?: ContainerState }[];
    containerStatuses?: readonly { name: string; state?: ContainerState }[];
  };
}
