/**
 * Keeps the objects of a cluster's archive in line with its spec, and starts regular proofs. The archive's `place` is the bucket
 * or PersistentVolumeClaim that holds it.
 */
import { withDefaults } from "../api/apply-defaults.ts";
import type { QuorateCluster } from "../api/gen/types.ts";
import { digestOf } from "../base/digest.ts";
import type { AppliedObject } from "../cluster/model/action.ts";
import type { BackupStorage } from "../cluster/model/backup-port.ts";
import { serverNamesOf } from "../cluster/model/managed-certificates.ts";
import { belongsTo, changedField, needsApply } from "../cluster/model/drift.ts";
import type { StatefulSet } from "../cluster/model/kube-types.ts";
import { podName } from "../cluster/model/names.ts";
import { isHeldBySidecar } from "../cluster/model/transfer-pod.ts";
import { jobTemplateOf } from "../cluster/objects/job-template.ts";
import { assignsJobIds } from "../cluster/objects/pod-security.ts";
import type { KubeApi, ObjectRef, Resource } from "../kube/api.ts";
import type { ReconcileResult } from "../kube/queue.ts";
import {
  DEPLOYMENT,
  JOB,
  NETWORK_POLICY,
  POD,
  POD_MONITOR,
  QUORATE_CLUSTER,
  SECRET,
  STATEFUL_SET,
} from "../kube/resources.ts";
import { proofPeriodMs } from "./archive-health.ts";
import { type BackupContext, NOTHING_MORE, doAll, refOf } from "./context.ts";
import {
  type ArchiveInput,
  buildArchive,
  buildArchiveMonitor,
  buildArchivePolicy,
  buildProof,
} from "./jobs/archive.ts";
import type { SourceCluster, SourceMember } from "./jobs/job.ts";
import { ARCHIVE_LABEL, archiveName, proofName } from "./names.ts";
import { type AskArchive, type ObservedArchive, observeArchive } from "./observe-archive.ts";
import { type MemberAccess, withClusterPullSettings } from "./observed-backup.ts";
import { readAccess } from "./reconcile-backup.ts";

/** The time between reconciles. No watch reports a change of a QuorateBackupStore, a Secret, or the archive itself. */
const RECONCILE_INTERVAL_MS = 60_000;
/** Time until the next proof after one that failed. */
const PROOF_RETRY_MS = 3_600_000;
/** The kinds of the archive's objects that the spec may turn off. */
const OPTIONAL_ARCHIVE_KINDS: readonly Resource[] = [NETWORK_POLICY, POD_MONITOR];

export async function reconcileArchive(
  context: BackupContext,
  askArchiver: AskArchive,
  ref: ObjectRef,
): Promise<ReconcileResult> {
  const { kube } = context;
  const cluster = await kube.get<QuorateCluster>(QUORATE_CLUSTER, ref);
  // Kubernetes deletes the objects with their owner.
  if (cluster === null || cluster.metadata.deletionTimestamp !== undefined) return NOTHING_MORE;
  if (cluster.spec.paused === true) return NOTHING_MORE;
  const observed = await observeArchive(kube, askArchiver, cluster, context.wall());
  if (observed === null) {
    // The spec asks for no archive.
    await removeAll(kube, cluster);
    return NOTHING_MORE;
  }
  // The QuorateBackupStore or the claim that should hold the archive does not exist yet. The cluster's status reports that.
  if (observed.place === null) return { afterMs: RECONCILE_INTERVAL_MS };
  const input = await readArchiveInput(context, observed, observed.place);
  const desired = await desiredObjects(kube, observed, input);
  const unwanted = OPTIONAL_ARCHIVE_KINDS.filter(
    (kind) => !desired.some(({ resource }) => resource === kind),
  );
  await doAll([
    ...desired.map((each) => () => apply(kube, cluster, each)),
    ...unwanted.map((kind) => () => remove(kube, cluster, kind, archiveName(ref.name))),
    () => reconcileProof(context, observed, input),
  ]);
  return { afterMs: RECONCILE_INTERVAL_MS };
}

/** Deletes what was created for an archive that the spec no longer asks for. Its files stay. */
async function removeAll(kube: KubeApi, cluster: QuorateCluster): Promise<void> {
  const name = archiveName(cluster.metadata.name);
  const deployment = await kube.get(DEPLOYMENT, refTo(cluster, name));
  if (deployment === null) return;
  await remove(kube, cluster, JOB, proofName(cluster.metadata.name));
  for (const resource of OPTIONAL_ARCHIVE_KINDS) await remove(kube, cluster, resource, name);
  // The Deployment goes last, since its existence tells the next reconcile that something is left.
  await remove(kube, cluster, DEPLOYMENT, name);
}

async function remove(
  kube: KubeApi,
  cluster: QuorateCluster,
  resource: Resource,
  name: string,
): Promise<void> {
  if (resource === POD_MONITOR && !(await kube.serves(resource))) return;
  const live = await kube.get(resource, refTo(cluster, name));
  if (live === null || !belongsTo(live, cluster, ARCHIVE_LABEL)) return;
  const { uid = "" } = live.metadata;
  await kube.delete(resource, refOf(live), { preconditions: { uid }, propagation: "Background" });
}

function refTo({ metadata }: QuorateCluster, name: string): ObjectRef {
  return { namespace: metadata.namespace ?? "", name };
}

async function apply(
  kube: KubeApi,
  cluster: QuorateCluster,
  { resource, object }: AppliedObject,
): Promise<void> {
  const live = await kube.get(resource, refOf(object));
  // An object of another owner is left alone. The cluster's status reports it.
  if (live !== null && (!belongsTo(live, cluster, ARCHIVE_LABEL) || !needsApply(object, live)))
    return;
  const applied = await kube.apply(resource, object);
  // If a field differs right after it was applied, applying it again would not help, so the reconcile fails.
  const field = changedField(object, applied);
  if (field !== null)
    throw new Error(
      `Kubernetes or a webhook keeps changing ${field} of ${object.kind} ${object.metadata.name}`,
    );
}

async function desiredObjects(
  kube: KubeApi,
  { cluster, stopReason }: ObservedArchive,
  input: ArchiveInput,
): Promise<AppliedObject[]> {
  const { networkPolicy, monitoring } = withDefaults(cluster.spec);
  const isMonitored = monitoring.podMonitor === "IfAvailable" && (await kube.serves(POD_MONITOR));
  // `stopReason` is set while the archiver must not run, for example because the cluster hibernates.
  const replicas = stopReason === null ? 1 : 0;
  return [
    ...(networkPolicy === "Enabled" ? [buildArchivePolicy(cluster)] : []),
    ...(isMonitored ? [buildArchiveMonitor(cluster, monitoring.labels)] : []),
    buildArchive(input, replicas),
  ];
}

/** Collects what is needed to build the archiver's Deployment and the Job of a proof. */
async function readArchiveInput(
  { kube, image }: BackupContext,
  { cluster, spec }: ObservedArchive,
  place: BackupStorage,
): Promise<ArchiveInput> {
  const { name } = cluster.metadata;
  const statefulSet = await kube.get<StatefulSet>(STATEFUL_SET, refTo(cluster, name));
  return {
    cluster,
    spec,
    place,
    source: buildSourceCluster(cluster, await readAccess(kube, refTo(cluster, name))),
    image: withClusterPullSettings(image, cluster),
    template: jobTemplateOf(cluster, cluster.spec.podTemplate),
    assignsIds: await assignsJobIds(kube, statefulSet),
    secrets: await digestSecrets(kube, cluster, spec, place),
  };
}

/**
 * Describes the cluster for the archiver. It lists all members that the spec asks for, even those without a pod. A list of the
 * current pods would restart the archiver whenever a member's pod is replaced.
 */
function buildSourceCluster(cluster: QuorateCluster, access: MemberAccess | null): SourceCluster {
  const { name, namespace = "" } = cluster.metadata;
  const { tls, replicas, unsafe } = withDefaults(cluster.spec);
  const schemes = [...(access?.schemes.values() ?? [])];
  // A member whose scheme is unknown is assumed to have that of another member, or else the one that the spec asks for.
  const fallbackScheme = schemes[0] ?? (unsafe.plaintext ? "http" : "https");
  const members = Array.from({ length: Math.max(1, replicas) }, (_, ordinal): SourceMember => {
    const pod = podName(name, ordinal);
    return { pod, scheme: access?.schemes.get(pod) ?? fallbackScheme };
  });
  return {
    name,
    namespace,
    // With mutual TLS, the operator's client certificate logs the archiver in as root.
    certificateIsRoot: tls?.client.mode === "Mutual" && access?.needsPassword !== true,
    serverNames: tls?.client.names === "ExtraNames" ? serverNamesOf(cluster.metadata, { tls }) : [],
    members,
    version: null,
  };
}

/**
 * Returns a digest that changes with each Secret that the pod uses. The pod must then restart, because its environment keeps the
 * credentials that it started with.
 */
async function digestSecrets(
  kube: KubeApi,
  cluster: QuorateCluster,
  { encryptionKeySecretRef }: ObservedArchive["spec"],
  place: BackupStorage,
): Promise<string> {
  const names = [...secretNamesOf(place), encryptionKeySecretRef?.name ?? ""];
  const versions = names.map(async (name) => {
    if (name === "") return "";
    const secret = await kube.get(SECRET, refTo(cluster, name));
    return `${secret?.metadata.uid ?? ""}/${secret?.metadata.resourceVersion ?? ""}`;
  });
  return digestOf(await Promise.all(versions));
}

/** Returns the names of the Secrets that give access to the place, with "" for each one that is not configured. */
function secretNamesOf(place: BackupStorage): readonly string[] {
  switch (place.kind) {
    case "s3":
      return [place.s3.credentialsSecretRef?.name ?? "", place.s3.caSecretRef?.name ?? ""];
    case "gcs":
      return [place.gcs.credentialsSecretRef?.name ?? ""];
    case "azure":
      return [place.azure.credentialsSecretRef?.name ?? ""];
    case "claim":
      return [];
  }
}

/**
 * Creates the Job of the next proof when it is due. `proof` is the existing Job, with its pods and its outcome, or null. It
 * normally stays until the next one is due, since it records the last outcome. It is deleted earlier if it blocks a restore, or
 * if it has succeeded but a sidecar keeps its pod running.
 */
async function reconcileProof(
  context: BackupContext,
  observed: ObservedArchive,
  input: ArchiveInput,
): Promise<void> {
  const { kube } = context;
  const { cluster, proof } = observed;
  const jobName = proofName(cluster.metadata.name);
  const isRunning = proof?.outcome.kind === "running";
  // A restore needs the archive's claim on another node, so a running proof has to release the claim.
  if (observed.stopReason === "Restoring") {
    if (isRunning) await remove(kube, cluster, JOB, jobName);
    return;
  }
  const heldPod = proof?.pods.find((pod) => isHeldBySidecar(pod));
  if (proof !== null && heldPod !== undefined) {
    // The pod is "held": the proof's container has ended, but a sidecar keeps the pod running. After a success the Job can go,
    // because the archive itself records the success. After a failure only the pod is deleted, so that the Job tries again or
    // fails.
    if (proof.outcome.kind === "succeeded") return await remove(kube, cluster, JOB, jobName);
    const { uid = "" } = heldPod.metadata;
    await kube.delete(POD, refOf(heldPod), { preconditions: { uid } });
    return;
  }
  if (!isProofDue(observed)) return;
  // All proofs use the same name. So this reconcile deletes the previous Job, and the next one creates the new Job.
  if (proof !== null) return await remove(kube, cluster, JOB, jobName);
  await kube.create(JOB, buildProof(input));
}

function isProofDue({ now, spec, report, proof }: ObservedArchive): boolean {
  const periodMs = proofPeriodMs(spec);
  // A proof is due only if proofs are turned on, and the archiver reports that there is something to restore.
  if (periodMs === null || !report.known || report.value.restorableTo === null) return false;
  const provedAt = Date.parse(report.value.provedAt ?? "") || 0;
  switch (proof?.outcome.kind) {
    case "running":
    case "held":
      // The previous proof is not over. A "held" Job tries again once its pod is deleted.
      return false;
    case "failed":
      return now - proof.failedAt >= PROOF_RETRY_MS;
    default:
      // The previous proof has succeeded, or there is no Job. The period counts from the last success that the archive records
      // (0 if there is none), or from the start of the Job if that is later.
      return now - Math.max(provedAt, proof?.beganAt ?? 0) >= periodMs;
  }
}
