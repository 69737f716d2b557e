/**
 * Decides the next action for a QuorateBackup that is being deleted. A finalizer keeps the QuorateBackup until a Job has deleted
 * its stored file, unless that file has to stay. Pure.
 */
import type { DefaultedBackupSpec, JobTemplateSpec } from "../api/gen/types.ts";
import { jobTemplateOf } from "../cluster/objects/job-template.ts";
import {
  type BackupDecision,
  type ObservedBackup,
  type ObservedJob,
  identityOf,
  storageOf,
  withClusterPullSettings,
  statusOf,
} from "./observed-backup.ts";
import { buildDeleteJob } from "./jobs/job.ts";
import { LAST_COPY_MESSAGE } from "./last-copy.ts";
import { ABANDON_FILE_ANNOTATION, FILE_FINALIZER } from "./names.ts";
import { failedAt, jobOutcome, strandedPod } from "./outcome.ts";
import { isCopy } from "./record.ts";

const RECHECK_MS = 5_000;
/** Delay between two Jobs that try to delete the file. */
export const DELETE_JOB_RETRY_MS = 60_000;

export function planRemoval(facts: ObservedBackup, spec: DefaultedBackupSpec): BackupDecision {
  // `job` takes the backup, and `deleteJob` deletes the stored file.
  const { backup, job, deleteJob } = facts;
  const { finalizers = [], annotations = {} } = backup.metadata;
  if (!finalizers.includes(FILE_FINALIZER)) return { status: null, action: NONE, afterMs: null };
  const isAbandoned = annotations[ABANDON_FILE_ANNOTATION] === "true";
  const wasNeverBegun = backup.status?.phase === "Pending" && job === null;
  // Without its volume claim the file is gone too.
  const isClaimGone = spec.destination.pvc !== undefined && facts.claim === null;
  if (isAbandoned || wasNeverBegun || isClaimGone) return removeFinalizer();
  // A copy of a QuorateBackup, such as one that Velero has restored, shares its file with the original, which may still need it.
  if (isCopy(backup)) return removeFinalizer();
  if (job !== null && needsStopping(job, facts.now))
    return deleting(facts, "the running backup is being stopped", {
      kind: "deleteJob",
      job: job.job,
    });
  const place = storageOf(facts, spec);
  // The store may have been deleted with its CRD or its namespace, and then never comes back.
  if (place === null)
    return keepData(
      `the QuorateBackupStore ${spec.destination.storeRef?.name ?? ""} does not exist`,
    );
  if (deleteJob !== null) return planDeleteJob(facts, deleteJob);
  if (facts.dataFate === "keepAndWait")
    return deleting(
      facts,
      "the stored file stays, and the files of older backups are being deleted",
    );
  if (facts.dataFate !== "delete") return keepData(LAST_COPY_MESSAGE);
  const image = withClusterPullSettings(facts.image, facts.cluster);
  const template = backupJobTemplateOf(facts);
  const { assignsIds } = facts;
  const identity = identityOf(backup);
  const newJob = buildDeleteJob({ backup: identity, spec, place, image, template, assignsIds });
  const action = { kind: "createJob", job: newJob, isRemoval: true } as const;
  return deleting(facts, "the stored file is being deleted", action);
}

/** Returns the cluster's template for Jobs. A backup may outlive its cluster, so its status has a copy to fall back on. */
export function backupJobTemplateOf({
  cluster,
  backup,
}: Pick<ObservedBackup, "cluster" | "backup">): JobTemplateSpec {
  if (cluster !== null) return jobTemplateOf(cluster, cluster.spec.podTemplate);
  return (backup.status?.jobTemplate ?? {}) as JobTemplateSpec;
}

/** Whether the Job must be stopped, or is still stopping. */
function needsStopping({ job, pods }: ObservedJob, now: number): boolean {
  // A deleted pod that is stranded on a failed node may never stop, so the deletion does not wait for it.
  if (strandedPod(pods, now) !== undefined) return false;
  const { kind } = jobOutcome(job, pods, now);
  return job.metadata.deletionTimestamp !== undefined || kind === "running" || kind === "held";
}

function planDeleteJob(facts: ObservedBackup, { job, pods }: ObservedJob): BackupDecision {
  const outcome = jobOutcome(job, pods, facts.now);
  switch (outcome.kind) {
    case "running":
    case "held": {
      const note = outcome.note === "" ? "" : `: ${outcome.note}`;
      const action =
        outcome.kind === "held" ? ({ kind: "deletePod", pod: outcome.pod } as const) : NONE;
      return deleting(facts, `the stored file is being deleted${note}`, action);
    }
    case "failed": {
      const message = `the stored file could not be deleted: ${outcome.message}. The operator will try again. To leave the file behind, set the annotation ${ABANDON_FILE_ANNOTATION}=true`;
      // After the delay, the failed Job is deleted, so that the next reconcile creates a new one.
      return facts.now - failedAt(job, pods) < DELETE_JOB_RETRY_MS
        ? deleting(facts, message)
        : deleting(facts, message, { kind: "deleteJob", job, leavesPods: true });
    }
    // The Job has succeeded, so the file is gone.
    default:
      return removeFinalizer();
  }
}

const NONE: BackupDecision["action"] = { kind: "none" };

function removeFinalizer(): BackupDecision {
  return { status: null, action: { kind: "finalizer", present: false }, afterMs: null };
}

function keepData(why: string): BackupDecision {
  return { status: null, action: { kind: "keepData", why }, afterMs: null };
}

/** Returns a decision that reports the phase Deleting with this message, takes the action, and checks again soon. */
function deleting(
  facts: ObservedBackup,
  message: string,
  action: BackupDecision["action"] = NONE,
): BackupDecision {
  return { status: statusOf(facts, { phase: "Deleting", message }), action, afterMs: RECHECK_MS };
}
