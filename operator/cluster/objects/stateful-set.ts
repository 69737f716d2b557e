/**
 * Builds the StatefulSet. Its template depends only on the spec and the settings pinned in the journal, never on the number of
 * members. So neither scaling nor a newer operator restarts a pod.
 */
import type {
  V1Container,
  V1PersistentVolumeClaimSpec,
  V1PodSpec,
  V1Probe,
  V1StatefulSetSpec,
  V1Volume,
  V1VolumeMount,
} from "@kubernetes/client-node";
import { STATEFUL_SET } from "../../kube/resources.ts";
import type { DefaultedClusterSpec, QuorateCluster } from "../../api/gen/types.ts";
import type { KubeObject, ObjectMeta } from "../../kube/api.ts";
import type { AppliedObject } from "../model/action.ts";
import type { PinnedSettings } from "../model/journal.ts";
import type { Claim } from "../model/kube-types.ts";
import { assertDefined } from "../../../src/base/assert.ts";
import {
  CLIENT_PORT,
  type ClusterKey,
  CONTAINER,
  PEER_PORT,
  PROBE_PORT,
  clusterNames,
  labelsOf,
  memberLabels,
  selectorOf,
} from "../model/names.ts";
import {
  PEER_HOST_FLAG,
  REVOCATIONS_FLAG,
  buildArguments,
  mountsRevocations,
} from "./arguments.ts";
import { followVolumes } from "./follow.ts";
import { BOOT_DIR, DATA_DIR, PEER_TLS_DIR, REVOCATIONS_DIR, SERVER_TLS_DIR } from "./layout.ts";
import { overlayMetadata, overlaySpec } from "./overlay.ts";
import { owned } from "./owned.ts";
import { podSecurity } from "./pod-security.ts";
import { leavesOutSurge, schedulingOf } from "./scheduling.ts";
import { inheritedFrom } from "../model/inherited.ts";
import { NOT_PRUNED } from "../model/pruning.ts";
import { RESTART_ANNOTATION } from "../model/restart-request.ts";
import { argumentsOf, hasCertificates } from "../model/transport.ts";
import { REVOCATIONS_KEY } from "../model/user-certificates.ts";

/** Time to transfer leadership and close the store. */
const GRACE_SECONDS = 60;

export interface TemplateInput {
  readonly cluster: QuorateCluster;
  readonly spec: DefaultedClusterSpec;
  readonly pinned: PinnedSettings;
}

export interface StatefulSetInput extends TemplateInput {
  readonly replicas: number;
  /**
   * The time that `kubectl rollout restart` wrote into the existing template. It is kept, because removing it would change the
   * template again, and so create another revision of the StatefulSet.
   */
  readonly restartedAt?: string | null;
  /** Size in the existing claim template, which cannot be changed. */
  readonly claimSize: string | number;
  /** VolumeAttributesClass in the existing claim template; absent if it has none. */
  readonly attributesClass?: string | undefined;
  /** Metadata in the existing claim template. If it is absent, the metadata comes from the spec. */
  readonly claimMetadata?: ClaimMetadata;
}

export type ClaimMetadata = Pick<ObjectMeta, "labels" | "annotations">;

export function buildStatefulSet(input: StatefulSetInput): AppliedObject {
  const { cluster, spec, claimSize, attributesClass, claimMetadata } = input;
  const { name } = cluster.metadata;
  const settings: Omit<V1StatefulSetSpec, "template"> = {
    serviceName: clusterNames(name).peerService,
    podManagementPolicy: "Parallel",
    updateStrategy: { type: "OnDelete" },
    persistentVolumeClaimRetentionPolicy: { whenDeleted: "Retain", whenScaled: "Retain" },
    selector: { matchLabels: selectorOf(name) },
  };
  const { resource, object } = owned(cluster, STATEFUL_SET, name, {
    spec: {
      ...settings,
      template: buildTemplate(input),
      volumeClaimTemplates: [buildClaim(cluster, spec, claimSize, attributesClass, claimMetadata)],
    },
  });
  return { resource, object: withLiveFields(object, input) };
}

interface StatefulSetObject extends KubeObject {
  readonly spec?: { readonly template?: { readonly metadata?: Partial<ObjectMeta> } };
}

/**
 * Adds the replicas and the restart time. `owned` has already stamped the object with a digest of its content, by which the
 * operator recognizes a change. These two fields are added afterward, so that scaling or restarting does not change the digest.
 */
function withLiveFields(
  object: StatefulSetObject,
  { replicas, restartedAt }: StatefulSetInput,
): KubeObject {
  const { metadata, ...templateFields } = object.spec?.template ?? {};
  const restart = restartedAt == null ? {} : { [RESTART_ANNOTATION]: restartedAt };
  const annotations = { ...restart, ...metadata?.annotations };
  const template = {
    metadata: { ...metadata, ...(restartedAt == null ? {} : { annotations }) },
    ...templateFields,
  };
  const spec = { ...object.spec, template, replicas };
  const complete: StatefulSetObject = { ...object, spec };
  return complete;
}

function claimMetadataOf({ metadata, spec }: QuorateCluster): ClaimMetadata {
  const { labels, annotations } = inheritedFrom(spec.inheritedMetadata, spec.storage);
  return {
    labels: { ...labels, ...labelsOf(metadata.name) },
    annotations: { ...NOT_PRUNED, ...annotations },
  };
}

/** The claim template, and the claim that a restore creates before the pod. */
export function buildClaim(
  cluster: QuorateCluster,
  { storage }: DefaultedClusterSpec,
  size: string | number,
  attributesClass: string | undefined,
  metadata: ClaimMetadata = claimMetadataOf(cluster),
): Claim {
  const { storageClassName, accessMode } = storage;
  return {
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "data", ...metadata },
    spec: {
      accessModes: [accessMode],
      volumeMode: "Filesystem",
      ...(storageClassName === undefined ? {} : { storageClassName }),
      ...(attributesClass === undefined ? {} : { volumeAttributesClassName: attributesClass }),
      resources: { requests: { storage: String(size) } },
    } satisfies V1PersistentVolumeClaimSpec,
  };
}

export function buildTemplate({ cluster, spec, pinned }: TemplateInput): object {
  const { name, namespace } = cluster.metadata;
  const clusterKey = { name, namespace: assertDefined(namespace, "a cluster has a namespace") };
  const { serverTls, peerTls, userCertificates } = clusterNames(name);
  // Pods mount these Secrets even if the user supplies the certificates. The operator copies them there.
  const tlsVolumes: V1Volume[] = [
    { name: "server-tls", secret: { secretName: serverTls, defaultMode: 0o440 } },
    { name: "peer-tls", secret: { secretName: peerTls, defaultMode: 0o440 } },
  ];
  const revocationsVolume: V1Volume = {
    name: "revocations",
    secret: {
      secretName: userCertificates,
      defaultMode: 0o440,
      items: [{ key: REVOCATIONS_KEY, path: REVOCATIONS_KEY }],
    },
  };
  const forFollowing = followVolumes(pinned.follow);
  const pod = {
    serviceAccountName: name,
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    terminationGracePeriodSeconds: GRACE_SECONDS,
    securityContext: podSecurity(pinned.assignsIds === true),
    ...(spec.image.pullSecrets === undefined
      ? {}
      : { imagePullSecrets: [...spec.image.pullSecrets] }),
    ...schedulingOf(name, spec.scheduling, pinned.layoutRevision),
    containers: [buildContainer(clusterKey, spec, pinned)],
    volumes: [
      { name: "boot", configMap: { name: clusterNames(name).boot, optional: true } },
      { name: "tmp", emptyDir: {} },
      ...(hasCertificates(pinned.transport) ? tlsVolumes : []),
      ...(mountsRevocations({ spec, pinned }) ? [revocationsVolume] : []),
      ...forFollowing.volumes,
    ],
  } satisfies V1PodSpec;
  const metadata = overlayMetadata(
    { labels: memberLabels(name), annotations: {} },
    spec.podTemplate,
  );
  return { metadata, spec: overlaySpec(pod, spec.podTemplate) };
}

/** Infers the layout revision of an existing template or pod. If several layouts give the same result, returns the oldest. */
export function layoutOf(podOrTemplate: object): string {
  const args = argumentsOf(podOrTemplate, CONTAINER) ?? [];
  if (args.some((arg) => arg === REVOCATIONS_FLAG || arg.startsWith(PEER_HOST_FLAG))) return "v3";
  return leavesOutSurge(podOrTemplate) ? "v2" : "v1";
}

function buildContainer(
  clusterKey: ClusterKey,
  spec: DefaultedClusterSpec,
  pinned: PinnedSettings,
): V1Container {
  const tlsMounts: V1VolumeMount[] = [
    { name: "server-tls", mountPath: SERVER_TLS_DIR, readOnly: true },
    { name: "peer-tls", mountPath: PEER_TLS_DIR, readOnly: true },
  ];
  return {
    name: CONTAINER,
    image: imageOf(spec, pinned),
    imagePullPolicy: spec.image.pullPolicy,
    args: buildArguments(clusterKey, spec, pinned),
    env: [{ name: "POD_NAME", valueFrom: { fieldRef: { fieldPath: "metadata.name" } } }],
    ports: [
      { name: "client", containerPort: CLIENT_PORT, protocol: "TCP" },
      { name: "peer", containerPort: PEER_PORT, protocol: "TCP" },
      { name: "probe", containerPort: PROBE_PORT, protocol: "TCP" },
    ],
    // A start may take minutes to read a long log. Liveness does not depend on a quorum.
    startupProbe: probe("/livez", { periodSeconds: 1, failureThreshold: 600 }),
    livenessProbe: probe("/livez", { periodSeconds: 10, failureThreshold: 9 }),
    readinessProbe: probe("/ready", { periodSeconds: 2, failureThreshold: 3 }),
    resources: { requests: { cpu: "100m", memory: "256Mi" } },
    securityContext: {
      allowPrivilegeEscalation: false,
      readOnlyRootFilesystem: true,
      capabilities: { drop: ["ALL"] },
    },
    // The cluster's status shows the last output of a container that ended.
    terminationMessagePolicy: "FallbackToLogsOnError",
    volumeMounts: [
      { name: "data", mountPath: DATA_DIR },
      { name: "boot", mountPath: BOOT_DIR, readOnly: true },
      { name: "tmp", mountPath: "/tmp" },
      ...(hasCertificates(pinned.transport) ? tlsMounts : []),
      ...(mountsRevocations({ spec, pinned })
        ? [{ name: "revocations", mountPath: REVOCATIONS_DIR, readOnly: true }]
        : []),
      ...followVolumes(pinned.follow).mounts,
    ],
  };
}

/**
 * Returns the members' image. A container runtime ignores a tag beside a digest, but the tag is kept because it shows the version
 * if the journal is lost.
 */
export function imageOf({ image }: DefaultedClusterSpec, pinned: PinnedSettings): string {
  const tagged = `${image.repository ?? pinned.repository}:${pinned.version}`;
  return image.digest === undefined ? tagged : `${tagged}@${image.digest}`;
}

function probe(path: string, timing: Readonly<V1Probe>): V1Probe {
  return { httpGet: { path, port: "probe", scheme: "HTTP" }, timeoutSeconds: 3, ...timing };
}
