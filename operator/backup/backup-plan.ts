/**
 * Decides the next action for a QuorateBackup whose destination is a file. A Job copies the snapshot to a QuorateBackupStore or
 * to a volume claim, and the Job's outcome becomes the backup's status. Pure.
 */
import { timeText } from "../../src/base/time-text.ts";
import { withBackupDefaults, withDefaults } from "../api/apply-defaults.ts";
import type { DefaultedBackupSpec, QuorateCluster } from "../api/gen/types.ts";
import { quantityOf } from "../api/quantity.ts";
import { serverNamesOf } from "../cluster/model/managed-certificates.ts";
import { isOwned } from "../cluster/model/drift.ts";
import { isTerminating } from "../cluster/model/kube-types.ts";
import { podName } from "../cluster/model/names.ts";
import { jobTemplateOf } from "../cluster/objects/job-template.ts";
import {
  type BackupDecision,
  type ObservedBackup,
  RECHECK_INTERVAL_MS,
  type MemberAccess,
  type ObservedJob,
  identityOf,
  storageOf,
  withClusterPullSettings,
  statusOf,
} from "./observed-backup.ts";
import { deadlineSecondsOf } from "./deadline.ts";
import { type SourceMember, buildBackupJob } from "./jobs/job.ts";
import { attachLineage } from "./jobs/lineage.ts";
import { CLAIM_ROOT } from "./jobs/storage.ts";
import { FILE_FINALIZER } from "./names.ts";
import { type JobOutcome, differenceSeenBy, isFinished, jobOutcome } from "./outcome.ts";
import { planRemoval } from "./removal-plan.ts";
import type { BackupResult } from "../../src/backup/transfer/result.ts";
import { hasTrait } from "../api/operations.ts";
import type { BackupReason } from "../api/conditions.ts";

export function planBackup(observed: ObservedBackup): BackupDecision {
  const { backup, job } = observed;
  const spec = withBackupDefaults(backup.spec);
  if (backup.metadata.deletionTimestamp !== undefined) return planRemoval(observed, spec);
  const phase = backup.status?.phase;
  if (phase === "Complete" || phase === "Failed") return planAfterEnd(observed);
  const hasFinalizer = backup.metadata.finalizers?.includes(FILE_FINALIZER) ?? false;
  // The finalizer keeps the backup until its file is deleted, so it has to be set before anything is stored.
  if (spec.deletionPolicy === "Delete" && !hasFinalizer)
    return { status: null, action: { kind: "finalizer", present: true }, afterMs: 0 };
  if (job === null) return planStart(observed, spec);
  if (!isOwned(job.job, backup))
    return waiting(
      observed,
      "JobExists",
      `the Job ${job.job.metadata.name} exists and does not belong to this backup: delete it, or choose another name for the backup`,
    );
  const decision = planWithJob(observed, spec, job, jobOutcome(job.job, job.pods, observed.now));
  const { status } = decision;
  return { ...decision, status: status && { ...status, ...differenceSeenBy(job.pods) } };
}

/**
 * Plans for a backup that has ended. An unfinished Job is deleted, because another container, such as a sidecar, may keep it
 * running.
 */
function planAfterEnd({ backup, job }: ObservedBackup): BackupDecision {
  const isJobLeftRunning =
    job !== null && isOwned(job.job, backup) && !isFinished(job.job) && !isTerminating(job.job);
  const action = isJobLeftRunning ? ({ kind: "deleteJob", job: job.job } as const) : NO_ACTION;
  return { status: null, action, afterMs: null };
}

const NO_ACTION: BackupDecision["action"] = { kind: "none" };

/** Plans the creation of the Job. A backup that cannot begin waits, and fails once its deadline has passed. */
function planStart(observed: ObservedBackup, spec: DefaultedBackupSpec): BackupDecision {
  const { backup, cluster, image, now } = observed;
  const place = storageOf(observed, spec);
  const blocker = reasonNotToBegin(observed, spec);
  // If the cluster or the storage is missing, `blocker` normally says so already. The compiler needs the other two checks.
  if (blocker !== null || cluster === null || place === null) {
    const [reason, message] = blocker ?? ["NotReady", "the cluster or the store does not exist"];
    const createdMs = Date.parse(backup.metadata.creationTimestamp ?? "");
    const deadlineSeconds = deadlineSecondsOf(spec);
    return now - createdMs > deadlineSeconds * 1000
      ? failed(
          observed,
          reason,
          `the backup could not begin within ${deadlineSeconds} s: ${message}`,
        )
      : waiting(observed, reason, message);
  }
  const template = jobTemplateOf(cluster, cluster.spec.podTemplate);
  const { tls } = withDefaults(cluster.spec);
  const job = buildBackupJob({
    backup: identityOf(backup),
    spec,
    place,
    lineage: attachLineage(cluster),
    cluster: {
      name: cluster.metadata.name,
      namespace: backup.metadata.namespace ?? "",
      // With mutual TLS, the operator's client certificate logs the Job in as root.
      certificateIsRoot: tls?.client.mode === "Mutual" && observed.access?.needsPassword !== true,
      // With ExtraNames, the members' certificates lack the host names in their URLs, so the Job must expect other names.
      serverNames:
        tls?.client.names === "ExtraNames" ? serverNamesOf(cluster.metadata, { tls }) : [],
      members: membersOf(cluster, observed.access),
      version: cluster.status?.version ?? null,
      sizeBytes: quantityOf(cluster.status?.dbSize ?? 0),
    },
    image: withClusterPullSettings(image, cluster),
    template,
    assignsIds: observed.assignsIds,
  });
  const status = statusOf(observed, {
    phase: "Running",
    message: "",
    jobName: job.metadata.name,
    clusterUID: cluster.metadata.uid,
    // The Job that deletes the file needs this copy if the cluster is gone by then.
    jobTemplate: { metadata: { ...template.metadata }, spec: template.spec ?? {} },
    startedAt: backup.status?.startedAt ?? timeText(now),
  });
  return {
    status,
    action: { kind: "createJob", job, isRemoval: false },
    afterMs: RECHECK_INTERVAL_MS,
  };
}

/** Returns the reason and message why the backup cannot begin, or null if it can. */
function reasonNotToBegin(
  observed: ObservedBackup,
  spec: DefaultedBackupSpec,
): [BackupReason, string] | null {
  const { cluster, store, claim } = observed;
  const { storeRef, pvc } = spec.destination;
  if (storeRef !== undefined && store === null)
    return ["StoreNotFound", `there is no QuorateBackupStore ${storeRef.name}: create it`];
  if (pvc !== undefined && claim === null)
    return ["ClaimNotFound", `there is no PersistentVolumeClaim ${pvc.claimName}: create it`];
  return clusterBlocker(cluster, spec.clusterRef.name);
}

/** Returns the reason and message why no backup of this cluster can begin, or null if one can. */
export function clusterBlocker(
  cluster: QuorateCluster | null,
  name: string,
): [BackupReason, string] | null {
  if (cluster === null) return ["ClusterNotFound", `there is no QuorateCluster ${name}`];
  if (cluster.metadata.deletionTimestamp !== undefined)
    return ["ClusterDeleted", `the QuorateCluster ${name} is being deleted`];
  if (cluster.spec.replicas === 0)
    return ["Hibernating", `the QuorateCluster ${name} is hibernating: spec.replicas is 0`];
  const operation = cluster.status?.operation;
  return hasTrait(operation, "startsOrStops")
    ? ["ClusterBusy", `the QuorateCluster ${name} is busy with the operation ${operation?.type}`]
    : null;
}

/** Plans for a backup that has a Job, according to the Job's outcome so far. */
function planWithJob(
  observed: ObservedBackup,
  spec: DefaultedBackupSpec,
  { job, pods }: ObservedJob,
  outcome: JobOutcome,
): BackupDecision {
  switch (outcome.kind) {
    case "running":
    case "held": {
      const { jobName = job.metadata.name, startedAt = timeText(observed.now) } =
        observed.backup.status ?? {};
      const status = { phase: "Running" as const, message: outcome.note, jobName, startedAt };
      const action =
        outcome.kind === "held" ? ({ kind: "deletePod", pod: outcome.pod } as const) : NO_ACTION;
      return { status: statusOf(observed, status), action, afterMs: RECHECK_INTERVAL_MS };
    }
    case "succeeded":
      return outcome.result.kind === "backup"
        ? complete(observed, spec, outcome.result)
        : failed(
            observed,
            "Failed",
            `unexpected result of the Job: ${JSON.stringify(outcome.result)}`,
          );
    case "failed": {
      // At the deadline, Kubernetes deletes the pod. Only the previous status then says what the pod was waiting for.
      const lastStatus = pods.length === 0 ? (observed.backup.status?.message ?? "") : "";
      const message =
        lastStatus === "" ? outcome.message : `${outcome.message}; last status: ${lastStatus}`;
      return failed(observed, outcome.reason, message);
    }
    default:
      // The outcome is "lost": the Job succeeded, but its result is gone with its pod. The next reconcile creates a new Job,
      // which finds that the backup is already stored, and reports the result again.
      return { status: null, action: { kind: "deleteJob", job }, afterMs: 1_000 };
  }
}

function complete(
  observed: ObservedBackup,
  spec: DefaultedBackupSpec,
  result: BackupResult,
): BackupDecision {
  const status = statusOf(observed, {
    phase: "Complete",
    message: "",
    member: result.member,
    revision: result.revision,
    clusterID: result.clusterId,
    serverVersion: result.serverVersion,
    sizeBytes: result.sizeBytes,
    storedBytes: result.storedBytes,
    sha256: result.sha256,
    uri: uriOf(spec, result.uri),
    authEnabled: result.authEnabled,
    verified: result.verified,
    ...(result.confirmed === undefined ? {} : { confirmed: result.confirmed }),
    ...(result.leftBehind === undefined ? {} : { leftBehind: [...result.leftBehind] }),
    completedAt: timeText(observed.now),
  });
  return { status, action: NO_ACTION, afterMs: null };
}

/** Returns the URI for the status. A file on a claim is shown as `pvc://CLAIM/PATH` instead of the Job's mount path. */
function uriOf({ destination }: DefaultedBackupSpec, uri: string): string {
  if (destination.pvc === undefined) return uri;
  return uri.replace(`file://${CLAIM_ROOT}/`, `pvc://${destination.pvc.claimName}/`);
}

function failed(observed: ObservedBackup, reason: BackupReason, message: string): BackupDecision {
  const changes = { phase: "Failed" as const, message, completedAt: timeText(observed.now) };
  return { status: statusOf(observed, changes, reason), action: NO_ACTION, afterMs: null };
}

function waiting(observed: ObservedBackup, reason: BackupReason, message: string): BackupDecision {
  const status = statusOf(observed, { phase: "Pending", message }, reason);
  return { status, action: NO_ACTION, afterMs: RECHECK_INTERVAL_MS };
}

/**
 * Returns the members that the Job may connect to, which are those that have a pod. If no member has a pod, `access` is null. The
 * list then comes from the cluster's status, or else from its spec.
 */
function membersOf(
  { metadata, spec, status }: QuorateCluster,
  access: MemberAccess | null,
): SourceMember[] {
  if (access !== null)
    return [...access.schemes]
      .toSorted(([a], [b]) => a.localeCompare(b, "en", { numeric: true }))
      .map(([pod, scheme]) => ({ pod, scheme }));
  const reportedPods = (status?.members ?? []).map(({ name }) => name);
  const specifiedPods = Array.from({ length: spec.replicas ?? 3 }, (_, ordinal) =>
    podName(metadata.name, ordinal),
  );
  const scheme = spec.unsafe?.plaintext === true ? "http" : "https";
  return (reportedPods.length > 0 ? reportedPods : specifiedPods).map((pod) => ({ pod, scheme }));
}
