/**
 * Builds the Jobs of transfers. A transfer is a run of `quorate-operator transfer`, which copies, checks, restores, or deletes a
 * snapshot. This file has the Jobs that take and delete a backup, and `buildJob` and `buildPod`, which the other builders share.
 * Pure.
 */
import type { DefaultedBackupSpec, JobTemplateSpec } from "../../api/gen/types.ts";
import { CLIENT_PORT, type ClusterKey, clusterNames } from "../../cluster/model/names.ts";
import { type OwnContainer, overlayMetadata, overlaySpec } from "../../cluster/objects/overlay.ts";
import { podSecurity } from "../../cluster/objects/pod-security.ts";
import type { BackupStorage } from "../../cluster/model/backup-port.ts";
import { TRANSFER_CONTAINER, TRANSFER_NAME } from "../../cluster/model/transfer-pod.ts";
import type { Scheme } from "../../cluster/model/transport.ts";
import type { OwnerReference } from "../../kube/api.ts";
import { BACKUP_LABEL, CLAIM_LABEL, jobNameOf } from "../names.ts";
import type { Job, PodSpec } from "../objects.ts";
import { EXIT_PERMANENT } from "../../../src/backup/transfer/result.ts";
import { WITNESSES_VARIABLE } from "../../../src/backup/transfer/recorded-witnesses.ts";
import { WITNESSES_KEY } from "../../cluster/model/findings.ts";
import { PASSWORDS_KEY } from "../../cluster/model/passwords.ts";
import { type Attached, NOTHING, attachSecret } from "./attached.ts";
import { attachStorage } from "./storage.ts";
import { deadlineSecondsOf } from "../deadline.ts";

export interface TransferImage {
  /** Image name with its tag. */
  readonly image: string;
  readonly pullPolicy: "IfNotPresent" | "Always" | "Never";
  readonly pullSecrets: readonly { readonly name: string }[];
}

const AUTH_DIR = "/etc/quorate/auth";
const TLS_DIR = "/etc/quorate/tls/operator";
const WITNESSES_DIR = "/etc/quorate/witnesses";
const TERMINATION_FILE = "/dev/termination-log";
/** The Job controller retries after 10, 20 and 40 s. */
const RETRIES = 3;
/** Time for aborting an unfinished upload. */
const GRACE_SECONDS = 30;
/** Transfers stream, so the size of the backup does not matter. */
export const MEMORY_LIMIT = "1Gi";
/** How long a finished Job is kept. By then its result is normally in a status. If it is not, the Job is created again. */
const KEPT_SECONDS = 86_400;
/** Deadline of the Job that deletes a stored file. */
const DELETE_DEADLINE_SECONDS = 600;

export interface BackupJobInput {
  readonly backup: BackupIdentity;
  readonly spec: DefaultedBackupSpec;
  /** The bucket or the claim that holds the file. */
  readonly place: BackupStorage;
  readonly cluster: SourceCluster;
  /** Says where the cluster's data came from. */
  readonly lineage?: Attached;
  readonly image: TransferImage;
  readonly template: JobTemplateSpec;
  /** Whether Kubernetes assigns the user and group ids of the pod, as OpenShift does. The pod then specifies none. */
  readonly assignsIds: boolean;
}

export interface BackupIdentity {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
}

export interface SourceCluster extends ClusterKey {
  /** Whether members accept the operator's client certificate as root; otherwise they may require the password. */
  readonly certificateIsRoot: boolean;
  readonly members: readonly SourceMember[];
  /** The size of the database; absent if it is not known. */
  readonly sizeBytes?: number;
  /**
   * The names that the Job accepts in a member's certificate, which must have one of them. If the list is empty, the certificate
   * must have the host name of the member's URL.
   */
  readonly serverNames: readonly string[];
  /** Version of the members; null if unknown. */
  readonly version: string | null;
}

export interface SourceMember {
  readonly pod: string;
  /** Scheme that the member serves now. During a change to or from TLS, members differ. */
  readonly scheme: Scheme;
}

export interface Connection {
  readonly args: readonly string[];
  /** The client certificate, root's passwords, and the record of witnesses. */
  readonly attached: readonly Attached[];
}

/** Returns the flags and credentials with which a transfer connects to the members as root. */
export function connectionTo(cluster: SourceCluster): Connection {
  const anyMemberServes = (wanted: Scheme): boolean =>
    cluster.members.some(({ scheme }) => scheme === wanted);
  const { peerService, operatorTls, operatorAuth, journal } = clusterNames(cluster.name);
  const endpoints = cluster.members.map(
    ({ pod, scheme }) =>
      `${scheme}://${pod}.${peerService}.${cluster.namespace}.svc:${CLIENT_PORT}`,
  );
  const tls: Attached = anyMemberServes("https")
    ? attachSecret("operator-tls", operatorTls, TLS_DIR, `--tls-dir=${TLS_DIR}`)
    : NOTHING;
  // A member without TLS sees no client certificate, so the Job needs the password if any member serves plain HTTP.
  const certificateIsRoot = cluster.certificateIsRoot && !anyMemberServes("http");
  const auth: Attached = certificateIsRoot ? NOTHING : attachPasswords(operatorAuth);
  return {
    args: [
      `--endpoints=${endpoints.join(",")}`,
      ...(cluster.serverNames.length === 0
        ? []
        : [`--server-names=${cluster.serverNames.join(",")}`]),
    ],
    attached: [tls, auth, attachWitnesses(journal)],
  };
}

export function buildBackupJob(input: BackupJobInput): Job {
  const { backup, spec, place, cluster, lineage = NOTHING } = input;
  const connection = connectionTo(cluster);
  return buildJob({
    ...commonJobInput(input, "backup"),
    deadlineSeconds: deadlineSecondsOf(spec, cluster.sizeBytes),
    args: [
      "backup",
      ...identityArguments(backup, spec),
      `--cluster=${cluster.name}`,
      ...(cluster.version === null ? [] : [`--server-version=${cluster.version}`]),
      ...connection.args,
      `--source=${spec.source}`,
      `--compression=${spec.compression}`,
      ...(spec.verify ? ["--verify"] : []),
    ],
    attached: [attachStorage(place, "readWrite"), ...connection.attached, lineage],
  });
}

/** Builds the Job that deletes the stored file of a backup. */
export function buildDeleteJob(input: Omit<BackupJobInput, "cluster">): Job {
  const { backup, spec, place } = input;
  return buildJob({
    ...commonJobInput(input, "delete"),
    deadlineSeconds: DELETE_DEADLINE_SECONDS,
    args: ["delete", ...identityArguments(backup, spec)],
    attached: [attachStorage(place, "readWrite")],
  });
}

function commonJobInput(
  {
    backup,
    image,
    template,
    assignsIds,
  }: Pick<BackupJobInput, "backup" | "image" | "template" | "assignsIds">,
  purpose: "backup" | "delete",
): Omit<JobInput, "deadlineSeconds" | "args" | "attached"> {
  const { namespace, name } = backup;
  return {
    namespace,
    image,
    template,
    assignsIds,
    name: jobNameOf(name, purpose),
    owner: ownerOf(backup),
    labels: { [BACKUP_LABEL]: name },
    memoryLimit: MEMORY_LIMIT,
  };
}

function identityArguments(backup: BackupIdentity, spec: DefaultedBackupSpec): string[] {
  const path = pathOf(spec);
  return [
    `--backup-namespace=${backup.namespace}`,
    `--backup-name=${backup.name}`,
    `--backup-uid=${backup.uid}`,
    ...(path === null ? [] : [`--path=${path}`]),
  ];
}

/** Returns the folder for all backups of a destination, or null for the root of the bucket or claim. */
export function pathOf({ destination }: Pick<DefaultedBackupSpec, "destination">): string | null {
  const path = destination.pvc === undefined ? destination.path : destination.pvc.subPath;
  return path === undefined || path === "" ? null : path;
}

function ownerOf({ name, uid }: BackupIdentity): OwnerReference {
  return {
    apiVersion: "quorate.io/v1alpha1",
    kind: "QuorateBackup",
    name,
    uid,
    controller: true,
    blockOwnerDeletion: true,
  };
}

/**
 * Mounts the Secret with the passwords that root may have, of which there are several while the password changes. The Secret is
 * optional, because it exists only if `spec.auth` is set.
 */
function attachPasswords(secretName: string): Attached {
  const arg = `--root-passwords=${AUTH_DIR}/${PASSWORDS_KEY}`;
  const attached = attachSecret("operator-auth", secretName, AUTH_DIR, arg);
  const secret = { secretName, defaultMode: 0o440, optional: true };
  return { ...attached, volumes: [{ name: "operator-auth", secret }] };
}

/** Mounts the operator's record of witnesses. It is a volume, so that a running archiver sees its changes. */
function attachWitnesses(journal: string): Attached {
  const name = "quorate-witnesses";
  const items = [{ key: WITNESSES_KEY, path: WITNESSES_KEY }];
  return {
    ...NOTHING,
    volumes: [{ name, configMap: { name: journal, items, optional: true } }],
    mounts: [{ name, mountPath: WITNESSES_DIR, readOnly: true }],
    env: [{ name: WITNESSES_VARIABLE, value: `${WITNESSES_DIR}/${WITNESSES_KEY}` }],
  };
}

export interface JobInput {
  readonly namespace: string;
  readonly image: TransferImage;
  readonly name: string;
  readonly owner: OwnerReference;
  readonly deadlineSeconds: number;
  /** The subcommand of `quorate-operator`. Defaults to `transfer`. */
  readonly program?: "transfer" | "archive";
  /** Arguments after the program. */
  readonly args: readonly string[];
  readonly attached: readonly Attached[];
  readonly labels: Readonly<Record<string, string>>;
  /** Null: no limit. */
  readonly memoryLimit: string | null;
  /** The space that the Job needs on the node's own disk; absent if it is negligible. */
  readonly diskBytes?: number;
  /** How long the finished Job is kept; a day by default. */
  readonly keptSeconds?: number;
  /** The cluster's settings for Jobs, which are merged into the Job and its pod. */
  readonly template: JobTemplateSpec;
  readonly assignsIds: boolean;
}

/** The fields of the transfer container that a cluster's template cannot change. */
export const TRANSFER_OWN_FIELDS: OwnContainer = {
  name: TRANSFER_CONTAINER,
  fields: ["name", "command", "args", "terminationMessagePath", "terminationMessagePolicy"],
  volumes: [],
};

/** Returns the labels of a transfer's pod. They must not match the selectors of a cluster's Services and disruption budgets. */
export function transferLabels(
  labels: Readonly<Record<string, string>>,
  attached: readonly Attached[],
): Record<string, string> {
  return {
    ...labels,
    ...Object.assign({}, ...attached.map((each) => each.labels)),
    "app.kubernetes.io/name": TRANSFER_NAME,
    "app.kubernetes.io/managed-by": "quorate-operator",
  };
}

export function buildJob(input: JobInput): Job {
  const { namespace, name, owner, deadlineSeconds, program = "transfer" } = input;
  // Keeps the Job out of the backups that Velero takes of the namespace. Otherwise Velero would later recreate an unfinished or
  // failed Job, and a restore Job would then replace newer data.
  const ownLabels = transferLabels(
    { ...input.labels, "velero.io/exclude-from-backup": "true" },
    input.attached,
  );
  // A disruption, such as a node's shutdown, does not count as a failed attempt. It does count for a Job that uses the node's
  // disk, since that Job may have caused its own eviction.
  const ignoreDisruptions =
    input.diskBytes === undefined
      ? [{ action: "Ignore", onPodConditions: [{ type: "DisruptionTarget", status: "True" }] }]
      : [];
  const { labels, annotations } = overlayMetadata(
    { labels: ownLabels, annotations: {} },
    input.template,
  );
  const metadata = { labels, ...(Object.keys(annotations).length === 0 ? {} : { annotations }) };
  return {
    apiVersion: "batch/v1",
    kind: "Job",
    metadata: { name, namespace, ...metadata, ownerReferences: [owner] },
    spec: {
      activeDeadlineSeconds: deadlineSeconds,
      backoffLimit: RETRIES,
      ttlSecondsAfterFinished: input.keptSeconds ?? KEPT_SECONDS,
      podFailurePolicy: {
        rules: [
          ...ignoreDisruptions,
          {
            action: "FailJob",
            onExitCodes: {
              containerName: TRANSFER_CONTAINER,
              operator: "In",
              values: [EXIT_PERMANENT],
            },
          },
        ],
      },
      template: {
        metadata,
        spec: overlaySpec(
          { restartPolicy: "Never", ...buildPod(input, [program, ...input.args], RESULT_FLAGS) },
          input.template,
          TRANSFER_OWN_FIELDS,
        ) as PodSpec,
      },
    },
  };
}

/**
 * Keeps all pods that use the same ReadWriteOnce claim on one node, because the scheduler ignores where a volume is attached. The
 * first pod may run anywhere, since it matches its own affinity term.
 */
function affinityOf(attached: readonly Attached[]): Pick<PodSpec, "affinity"> {
  const [claim] = attached.flatMap(({ labels }) => labels[CLAIM_LABEL] ?? []);
  if (claim === undefined) return {};
  const labelSelector = { matchLabels: { [CLAIM_LABEL]: claim } };
  const term = { labelSelector, topologyKey: "kubernetes.io/hostname" };
  return { affinity: { podAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [term] } } };
}

/** Makes the program write its result as the container's termination message, which the operator reads from the pod's status. */
const RESULT_FLAGS = [`--result=${TERMINATION_FILE}`];

/** Builds the pod's spec. The container's arguments are `args`, then those of `input.attached`, then `trailingArgs`. */
export function buildPod(
  input: Pick<JobInput, "image" | "attached" | "memoryLimit" | "diskBytes" | "assignsIds">,
  args: readonly string[],
  trailingArgs: readonly string[] = [],
): PodSpec {
  const { image, attached, memoryLimit, diskBytes, assignsIds } = input;
  const account = attached.flatMap(({ serviceAccountName }) => serviceAccountName ?? [])[0];
  return {
    automountServiceAccountToken: false,
    enableServiceLinks: false,
    terminationGracePeriodSeconds: GRACE_SECONDS,
    ...(account === undefined ? {} : { serviceAccountName: account }),
    ...(image.pullSecrets.length === 0 ? {} : { imagePullSecrets: [...image.pullSecrets] }),
    ...affinityOf(attached),
    securityContext: podSecurity(assignsIds),
    containers: [
      {
        name: TRANSFER_CONTAINER,
        image: image.image,
        imagePullPolicy: image.pullPolicy,
        command: ["quorate-operator"],
        args: [...args, ...attached.flatMap((each) => each.args), ...trailingArgs],
        env: attached.flatMap(({ env }) => env),
        resources: {
          requests: {
            cpu: "100m",
            memory: "256Mi",
            ...(diskBytes === undefined ? {} : { "ephemeral-storage": String(diskBytes) }),
          },
          ...(memoryLimit === null ? {} : { limits: { memory: memoryLimit } }),
        },
        securityContext: {
          allowPrivilegeEscalation: false,
          readOnlyRootFilesystem: true,
          capabilities: { drop: ["ALL"] },
        },
        terminationMessagePath: TERMINATION_FILE,
        // If the process is killed before it writes a result, the end of its log is the message.
        terminationMessagePolicy: "FallbackToLogsOnError",
        volumeMounts: attached.flatMap(({ mounts }) => mounts),
      },
    ],
    volumes: attached.flatMap(({ volumes }) => volumes),
  };
}
