/**
 * Builds the objects of a cluster's archive, which is its continuous backup. A Deployment runs the archiver, which writes
 * snapshots and every change to a bucket or a volume (the store). A Job runs a proof.
 */
import type { V1DeploymentSpec, V1NetworkPolicySpec } from "@kubernetes/client-node";
import type { DefaultedArchiveSpec, JobTemplateSpec, QuorateCluster } from "../../api/gen/types.ts";
import { durationMs } from "../../../src/process/duration.ts";
import { partsOf } from "../../../src/backup/layout.ts";
import { quantityOf } from "../../api/quantity.ts";
import type { AppliedObject } from "../../cluster/model/action.ts";
import type { ArchivedState, BackupStorage } from "../../cluster/model/backup-port.ts";
import { withAppliedDigest } from "../../cluster/model/drift.ts";
import { inheritedFrom } from "../../cluster/model/inherited.ts";
import { COMPONENT_LABEL } from "../../cluster/model/names.ts";
import { overlayMetadata, overlaySpec } from "../../cluster/objects/overlay.ts";
import { ownerOf } from "../../cluster/objects/owned.ts";
import { tcp } from "../../cluster/objects/policies.ts";
import type { Resource } from "../../kube/api.ts";
import { DEPLOYMENT, NETWORK_POLICY, POD_MONITOR, apiVersion } from "../../kube/resources.ts";
import { ARCHIVE_LABEL, archiveName, proofName } from "../names.ts";
import type { Container, Job } from "../objects.ts";
import { type Attached, NOTHING, attachSecret } from "./attached.ts";
import {
  MEMORY_LIMIT,
  type SourceCluster,
  TRANSFER_OWN_FIELDS,
  type TransferImage,
  buildJob,
  buildPod,
  connectionTo,
  transferLabels,
} from "./job.ts";
import { attachLineage } from "./lineage.ts";
import { attachStorage } from "./storage.ts";

/** The port on which the archiver serves its metrics, the state of the archive, and its liveness check. */
export const ARCHIVE_PORT = 8080;
const PORT_NAME = "metrics";
/** Annotation of the pod: a digest of the Secrets that the pod reads only when it starts. A change restarts the pod. */
const SECRETS_ANNOTATION = "quorate.io/secrets";
const KEYS_DIR = "/etc/quorate/encryption";
const KEYS_FILE = "encryption-keys";
const WORK_DIR = "/var/lib/quorate";
const WORK_VOLUME = "work";
/** The disk space for a proof, as a multiple of the database's size: 1 for the downloaded snapshot, and 2.5 to restore it. */
const PROOF_COPIES = 3.5;
const PROOF_SPARE_BYTES = 512 * 2 ** 20;
const HOUR_SECONDS = 3_600;
const PROOF_DEADLINE_SECONDS = 6 * HOUR_SECONDS;
/** How long a finished proof's Job is kept. That is longer than the time between two proofs, so the last outcome is known. */
const PROOF_KEPT_SECONDS = 15 * 24 * HOUR_SECONDS;

export interface ArchiveInput {
  readonly cluster: QuorateCluster;
  readonly spec: DefaultedArchiveSpec;
  /** The bucket or volume that holds the archive. */
  readonly place: BackupStorage;
  /** How to connect to the members. */
  readonly source: SourceCluster;
  readonly image: TransferImage;
  readonly template: JobTemplateSpec;
  /** Whether Kubernetes assigns the user and group ids of the pod, as OpenShift does. The pod then specifies none. */
  readonly assignsIds: boolean;
  /** A digest that changes with the Secrets that the pod reads only when it starts. */
  readonly secrets: string;
}

/** Returns the flags that locate an archive. Each cluster has its own folder in `path`. */
function locationArguments(path: string, cluster: string): string[] {
  return [`--path=${path}`, `--cluster=${cluster}`];
}

/** Returns what a Job needs, in addition to the store, to read an archive up to a given time or revision. */
export function attachArchivedState({ archive }: ArchivedState): readonly Attached[] {
  const { path, cluster, clusterId, keys, at } = archive;
  const flags = { "cluster-id": clusterId, "to-time": at?.time, "to-revision": at?.revision };
  const selectionFlags = Object.entries(flags).flatMap(([name, value]) =>
    value === undefined ? [] : [`--${name}=${value}`],
  );
  return attachArchive(path, cluster, keys, selectionFlags);
}

/**
 * Returns what a Job needs, in addition to the store, to read an archive. `keys` names the Secret with the encryption keys, and
 * is null if the archive is not encrypted.
 */
export function attachArchive(
  path: string,
  cluster: string,
  keys: string | null,
  flags: readonly string[] = [],
): readonly Attached[] {
  return [attachKeys(keys), { ...NOTHING, args: [...locationArguments(path, cluster), ...flags] }];
}

function attachKeys(secretName: string | null): Attached {
  if (secretName === null) return NOTHING;
  const flag = `--encryption-key-file=${KEYS_DIR}/${KEYS_FILE}`;
  return attachSecret("encryption-keys", secretName, KEYS_DIR, flag);
}

/**
 * Returns the folder for archives in the store. It defaults to the namespace, because other namespaces may have a cluster of the
 * same name.
 */
export function archivePath(path: string | undefined, namespace: string): string {
  return partsOf(path ?? namespace).join("/");
}

function commonArguments({ cluster, spec, source }: ArchiveInput): string[] {
  const { name, namespace = "" } = cluster.metadata;
  return [
    ...locationArguments(archivePath(spec.path, namespace), name),
    ...connectionTo(source).args,
  ];
}

/** Returns what both the archiver and a proof need: the store, the encryption keys, and the credentials for the members. */
function commonAttachments({ spec, place, source }: ArchiveInput): Attached[] {
  return [
    attachStorage(place, "readWrite"),
    attachKeys(spec.encryptionKeySecretRef?.name ?? null),
    ...connectionTo(source).attached,
  ];
}

/** Selects the pod of the Deployment, and not that of a proof. */
export function archiveSelector(cluster: string): Record<string, string> {
  return { [ARCHIVE_LABEL]: cluster, [COMPONENT_LABEL]: "archive" };
}

/** Converts a duration such as "2m" to "120s". */
function durationInSeconds(text: string): string {
  return `${durationMs(text) / 1000}s`;
}

/** Builds the archiver's Deployment. `replicas` is 0 while there is nothing to archive. */
export function buildArchive(input: ArchiveInput, replicas: 0 | 1): AppliedObject {
  const { cluster, spec, template } = input;
  const { name } = cluster.metadata;
  const attached = [...commonAttachments(input), attachLineage(cluster)];
  const args = [
    "archive",
    "run",
    ...commonArguments(input),
    `--interval=${durationInSeconds(spec.interval)}`,
    `--base-every=${durationInSeconds(spec.baseEvery)}`,
    `--window=${durationInSeconds(spec.window)}`,
    `--port=${ARCHIVE_PORT}`,
  ];
  const pod = buildPod({ ...input, attached, memoryLimit: MEMORY_LIMIT }, args);
  const archiverPod = {
    ...pod,
    containers: pod.containers.map((container): Container => ({
      ...container,
      ports: [{ name: PORT_NAME, containerPort: ARCHIVE_PORT, protocol: "TCP" }],
      livenessProbe: {
        httpGet: { path: "/healthz", port: PORT_NAME, scheme: "HTTP" },
        timeoutSeconds: 3,
        periodSeconds: 10,
        failureThreshold: 9,
      },
    })),
  };
  // Merges the cluster's `jobTemplate` into the pod. `TRANSFER_OWN_FIELDS` lists the container's fields that a template cannot
  // change in a Job, and the archiver protects two more. `activeDeadlineSeconds` is dropped: the template may set it for Jobs,
  // but a Deployment's pods must not have it.
  const { activeDeadlineSeconds: _, ...podSpec } = overlaySpec(archiverPod, template, {
    ...TRANSFER_OWN_FIELDS,
    fields: [...TRANSFER_OWN_FIELDS.fields, "ports", "livenessProbe"],
  });
  const labels = transferLabels(archiveSelector(name), attached);
  const annotations = { [SECRETS_ANNOTATION]: input.secrets };
  return buildOwnedObject(cluster, DEPLOYMENT, {
    replicas,
    // Two archivers at once would do no harm, but their volume may admit only one pod.
    strategy: { type: "Recreate" },
    revisionHistoryLimit: 2,
    selector: { matchLabels: archiveSelector(name) },
    template: { metadata: overlayMetadata({ labels, annotations }, template), spec: podSpec },
  } satisfies Omit<V1DeploymentSpec, "template"> & { template: object });
}

export function buildArchivePolicy(cluster: QuorateCluster): AppliedObject {
  return buildOwnedObject(cluster, NETWORK_POLICY, {
    podSelector: { matchLabels: archiveSelector(cluster.metadata.name) },
    policyTypes: ["Ingress"],
    ingress: [{ ports: [tcp(ARCHIVE_PORT)] }],
  } satisfies V1NetworkPolicySpec);
}

export function buildArchiveMonitor(
  cluster: QuorateCluster,
  labels: Readonly<Record<string, string>> = {},
): AppliedObject {
  const { name } = cluster.metadata;
  const relabelings = [{ targetLabel: "quorate_io_cluster", replacement: name }];
  const endpoint = { port: PORT_NAME, path: "/metrics", interval: "30s", relabelings };
  const selector = { matchLabels: archiveSelector(name) };
  return buildOwnedObject(
    cluster,
    POD_MONITOR,
    { selector, podMetricsEndpoints: [endpoint] },
    labels,
  );
}

/**
 * Builds an object of the archive that the cluster owns. The object does not get the cluster label, because the cluster
 * controller deletes unknown objects with that label.
 */
function buildOwnedObject(
  cluster: QuorateCluster,
  resource: Resource,
  spec: object,
  extraLabels: Readonly<Record<string, string>> = {},
): AppliedObject {
  const { name, namespace = "" } = cluster.metadata;
  const { labels, annotations } = inheritedFrom(cluster.spec.inheritedMetadata);
  const operatorLabels = {
    "app.kubernetes.io/managed-by": "quorate-operator",
    [ARCHIVE_LABEL]: name,
  };
  const object = {
    apiVersion: apiVersion(resource),
    kind: resource.kind,
    metadata: {
      name: archiveName(name),
      namespace,
      labels: { ...labels, ...extraLabels, ...operatorLabels },
      ...(Object.keys(annotations).length === 0 ? {} : { annotations }),
      ownerReferences: [ownerOf(cluster)],
    },
    spec,
  };
  return { resource, object: withAppliedDigest(object) };
}

/**
 * Builds the Job of a proof, which restores the newest state and compares it with the members' data. The Job works on the node's
 * own disk, unless the template has a volume for that.
 */
export function buildProof(input: ArchiveInput): Job {
  const { cluster, image, template, assignsIds } = input;
  const { name, namespace = "" } = cluster.metadata;
  const templateVolumes = (template.spec?.["volumes"] ?? []) as readonly {
    readonly name?: string;
  }[];
  const usesNodeDisk = !templateVolumes.some((each) => each.name === WORK_VOLUME);
  const diskBytes =
    Math.ceil(PROOF_COPIES * quantityOf(cluster.status?.dbSize ?? 0)) + PROOF_SPARE_BYTES;
  // The proof also downloads the log since the last snapshot. Its size is not known, so the limit allows for a whole member's
  // volume on top of the requested `diskBytes`.
  const sizeLimit = String(diskBytes + quantityOf(cluster.spec.storage.size));
  const workDir: Attached = {
    ...NOTHING,
    args: [`--dir=${WORK_DIR}`],
    volumes: usesNodeDisk ? [{ name: WORK_VOLUME, emptyDir: { sizeLimit } }] : [],
    mounts: [{ name: WORK_VOLUME, mountPath: WORK_DIR }],
  };
  return buildJob({
    namespace,
    name: proofName(name),
    owner: ownerOf(cluster),
    image,
    template,
    assignsIds,
    labels: { [ARCHIVE_LABEL]: name },
    // No limit, because the Job holds an index of all keys in memory, like a member.
    memoryLimit: null,
    ...(usesNodeDisk && !limitsDisk(template) ? { diskBytes } : {}),
    deadlineSeconds: PROOF_DEADLINE_SECONDS,
    keptSeconds: PROOF_KEPT_SECONDS,
    program: "archive",
    args: ["prove", ...commonArguments(input)],
    attached: [...commonAttachments(input), workDir],
  });
}

/**
 * Whether the template limits the container's ephemeral storage. The Job then sets no request of its own, because Kubernetes
 * would reject a request above the limit. Without a request, Kubernetes uses the limit as the request.
 */
function limitsDisk({ spec }: JobTemplateSpec): boolean {
  const containers = (spec?.["containers"] ?? []) as readonly {
    readonly name?: string;
    readonly resources?: { readonly limits?: Readonly<Record<string, unknown>> };
  }[];
  const transferContainer = containers.find(({ name }) => name === TRANSFER_OWN_FIELDS.name);
  return transferContainer?.resources?.limits?.["ephemeral-storage"] !== undefined;
}
