/**
 * Reads the state of a cluster's archive, from which the operator reconciles the archive's objects and computes its status. The
 * archiver reports its progress over HTTP.
 */
import { withDefaults } from "../api/apply-defaults.ts";
import type { DefaultedArchiveSpec, QuorateBackupStore, QuorateCluster } from "../api/gen/types.ts";
import { fetchText } from "../base/fetch-text.ts";
import type { BackupStorage } from "../cluster/model/backup-port.ts";
import { belongsTo } from "../cluster/model/drift.ts";
import { type Claim, type Pod, isTerminating } from "../cluster/model/kube-types.ts";
import { TRANSFER_CONTAINER } from "../cluster/model/transfer-pod.ts";
import { type Read, known, unknown } from "../cluster/model/observed-state.ts";
import type { KubeApi, KubeObject, ObjectRef } from "../kube/api.ts";
import {
  DEPLOYMENT,
  PERSISTENT_VOLUME_CLAIM,
  POD,
  QUORATE_BACKUP_STORE,
} from "../kube/resources.ts";
import type { ArchiveFacts } from "./archive-health.ts";
import { type ArchiveReport, parseReport } from "./archive-report.ts";
import { ARCHIVE_PORT, archiveSelector } from "./jobs/archive.ts";
import { ARCHIVE_LABEL, archiveName, proofName } from "./names.ts";
import { type ObservedJob, bucketOf, storageOfClaim } from "./observed-backup.ts";
import {
  type JobOutcome,
  differenceSeenBy,
  failedAt,
  jobOutcome,
  whyNotStarted,
} from "./outcome.ts";
import { readJob } from "./reconcile-backup.ts";

/** Asks the pod with this IP address for its report. */
export type AskArchive = (ip: string) => Promise<string>;

export async function askArchive(ip: string): Promise<string> {
  const host = ip.includes(":") ? `[${ip}]` : ip;
  return await fetchText(new URL(`http://${host}:${ARCHIVE_PORT}/status`));
}

export interface ObservedArchive extends ArchiveFacts {
  readonly cluster: QuorateCluster;
  /** The bucket or the claim that holds the archive. Null if the QuorateBackupStore or the claim does not exist. */
  readonly place: BackupStorage | null;
  readonly deployment: KubeObject | null;
  readonly proof: ObservedProof | null;
}

export interface ObservedProof extends ObservedJob {
  readonly outcome: JobOutcome;
  /** When the Job was created, in milliseconds since 1970. */
  readonly beganAt: number;
  /** When the Job failed, in milliseconds since 1970. Meaningful only if the outcome is "failed". */
  readonly failedAt: number;
}

/** Returns the state of the archive, or null if the spec asks for none. Rejects with errors of the API server. */
export async function observeArchive(
  kube: KubeApi,
  ask: AskArchive,
  cluster: QuorateCluster,
  now: number,
): Promise<ObservedArchive | null> {
  const { archive: spec } = withDefaults(cluster.spec);
  if (spec === undefined) return null;
  const { name, namespace = "" } = cluster.metadata;
  const refTo = (object: string): ObjectRef => ({ namespace, name: object });
  const storage = await findStorage(kube, namespace, spec);
  const deployment = await kube.get(DEPLOYMENT, refTo(archiveName(name)));
  const proof = await readProof(kube, refTo(proofName(name)), now);
  const deployedAt = Date.parse(deployment?.metadata.creationTimestamp ?? "");
  return {
    now,
    cluster,
    spec,
    place: storage.known ? storage.value : null,
    obstacle: findObstacle(cluster, deployment, storage),
    stopReason: whyArchiverPauses(cluster, storage),
    report: await readReport(kube, ask, refTo(name)),
    deployment,
    proof,
    proofFailure: proof === null ? null : proofFailureOf(proof, now),
    ...differenceSeenBy(proof?.pods ?? []),
    deployedUnixMs: Number.isNaN(deployedAt) ? now : deployedAt,
    previousStatus: cluster.status?.archive,
  };
}

/** How long the pod of a proof may take to start. It is long enough for a new node to join. */
const PROOF_START_MS = 900_000;

/**
 * Returns why the proof has failed, or null. A pod that has not started after `PROOF_START_MS` already counts as a failure. At
 * the Job's own deadline, Kubernetes would delete the pod, and with it the reason why it did not start.
 */
function proofFailureOf(
  { job, pods, outcome, beganAt }: ObservedProof,
  now: number,
): string | null {
  if (outcome.kind === "failed") return outcome.message;
  const isLate = outcome.kind === "running" && now - beganAt > PROOF_START_MS;
  return isLate ? whyNotStarted(job, pods) : null;
}

/** Returns why the archiver should be stopped for now, or null if it should run. */
function whyArchiverPauses(
  { spec, status }: QuorateCluster,
  storage: Read<BackupStorage>,
): ArchiveFacts["stopReason"] {
  if (spec.replicas === 0) return "Hibernating";
  const followsAnotherCluster = spec.follow !== undefined && status?.follow?.phase !== "Done";
  if (followsAnotherCluster) return "Following";
  const { type, step } = status?.operation ?? {};
  // A cluster can be created from volumes that were copied from another namespace. Until its Bootstrap or RecoverQuorum ends,
  // such a cluster has the ID of the original, and would write into the original's archive.
  if (type === "Bootstrap" || type === "RecoverQuorum") return "NotBegun";
  // The restore Job runs on the node of the first member's volume, and may need to mount the archive's claim there. If only one
  // node can mount that claim, the archiver releases it while the members stop and the Job writes the data ("MakeDisk").
  const isOnOneNode =
    storage.known && storage.value.kind === "claim" && storage.value.isOnOneNode === true;
  const isRestoring = type === "Restore" && (step === "StopMembers" || step === "MakeDisk");
  return isOnOneNode && isRestoring ? "Restoring" : null;
}

/** Returns the problem that the user must correct before the archiver can run, or null if there is none. */
function findObstacle(
  cluster: QuorateCluster,
  deployment: KubeObject | null,
  storage: Read<BackupStorage>,
): ArchiveFacts["obstacle"] {
  if (deployment !== null && !belongsTo(deployment, cluster, ARCHIVE_LABEL)) {
    const { name } = deployment.metadata;
    const message = `the Deployment ${name} belongs to another owner: delete or rename it`;
    return { reason: "ForeignObject", message };
  }
  return storage.known ? null : { reason: "StoreFails", message: storage.why };
}

async function findStorage(
  kube: KubeApi,
  namespace: string,
  { storeRef, pvc }: DefaultedArchiveSpec,
): Promise<Read<BackupStorage>> {
  if (pvc !== undefined) {
    const { claimName } = pvc;
    const claim = await kube.get<Claim>(PERSISTENT_VOLUME_CLAIM, { namespace, name: claimName });
    return claim === null
      ? unknown(`there is no PersistentVolumeClaim ${claimName}: create it`)
      : known(storageOfClaim(claim));
  }
  const name = storeRef?.name ?? "";
  const store = await kube.get<QuorateBackupStore>(QUORATE_BACKUP_STORE, { namespace, name });
  return store === null
    ? unknown(`there is no QuorateBackupStore ${name}: create it`)
    : known(bucketOf(store));
}

async function readProof(
  kube: KubeApi,
  ref: ObjectRef,
  now: number,
): Promise<ObservedProof | null> {
  const seen = await readJob(kube, ref);
  if (seen === null || isTerminating(seen.job)) return null;
  const { job, pods } = seen;
  return {
    ...seen,
    outcome: jobOutcome(job, pods, now),
    beganAt: Date.parse(job.metadata.creationTimestamp ?? ""),
    failedAt: failedAt(job, pods),
  };
}

/** Asks the archiver's pod for its report. While the pod is being replaced there may be two pods, and the first answer counts. */
async function readReport(
  kube: KubeApi,
  ask: AskArchive,
  { namespace, name }: ObjectRef,
): Promise<Read<ArchiveReport>> {
  const labels = Object.entries(archiveSelector(name));
  const labelSelector = labels.map(([label, value]) => `${label}=${value}`).join(",");
  const { items } = await kube.list<Pod>(POD, { namespace, labelSelector });
  let why = "its pod does not exist yet";
  for (const pod of items.filter((each) => !isTerminating(each))) {
    const ip = pod.status?.podIP ?? "";
    const problem = whyPodIsNotRunning(pod);
    why = problem ?? `the pod ${pod.metadata.name} has not started yet`;
    if (problem !== null || ip === "") continue;
    try {
      return known(parseReport(await ask(ip)));
    } catch (thrown) {
      const reason = thrown instanceof Error ? thrown.message : String(thrown);
      why = `the pod ${pod.metadata.name} does not answer: ${reason}`;
    }
  }
  return unknown(why);
}

/** The most characters of a container's last output that a message quotes. */
const OUTPUT_LENGTH_MAX = 600;

/** Why the container does not run, with its last output; null if it runs or has only just been created. */
function whyPodIsNotRunning({ metadata, status }: Pod): string | null {
  const unscheduled = status?.conditions?.find(
    (each) => each.type === "PodScheduled" && each.status === "False",
  );
  if (unscheduled !== undefined)
    return `the pod ${metadata.name} is not scheduled: ${unscheduled.message ?? ""}`;
  const container = status?.containerStatuses?.find(({ name }) => name === TRANSFER_CONTAINER);
  const { waiting, terminated } = container?.state ?? {};
  const last = terminated ?? container?.lastState?.terminated;
  const isStuck = waiting?.reason !== undefined && waiting.reason !== "ContainerCreating";
  if (terminated === undefined && !isStuck) return null;
  const output = (last?.message ?? waiting?.message ?? "").trim().slice(-OUTPUT_LENGTH_MAX);
  return `the pod ${metadata.name} is not running (${waiting?.reason ?? last?.reason ?? "Error"}): ${output}`;
}
