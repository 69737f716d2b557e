/** Declares the dependencies that the controllers of backups, schedules, stores, and archives have in common. */
import type { QuorateBackup, QuorateBackupStatus } from "../api/gen/types.ts";
import { QUORATE_BACKUP } from "../kube/resources.ts";
import type { KubeApi, KubeObject, ObjectRef } from "../kube/api.ts";
import type { ReconcileResult } from "../kube/queue.ts";
import { type BackupGauges, type Recorder } from "../runtime/context.ts";
import type { AdminPool } from "../members/port.ts";
import type { TransferImage } from "./jobs/job.ts";
import { writeStatus } from "../kube/write-status.ts";

export interface BackupContext {
  readonly kube: KubeApi;
  readonly recorder: Recorder;
  readonly gauges: BackupGauges;
  /** Reads the wall clock, in milliseconds since 1970. */
  readonly wall: () => number;
  /** The operator's own image. */
  readonly image: TransferImage;
}

/** The context for backups in which the operator calls the members itself, without a Job. */
export interface MemberBackupContext extends BackupContext {
  /** The operator's connections to the members of each cluster. */
  readonly admins: AdminPool;
}

/** The result of a reconcile that schedules no further one. */
export const NOTHING_MORE: ReconcileResult = { afterMs: null };

export function refOf({ metadata }: KubeObject): ObjectRef {
  return { namespace: metadata.namespace ?? null, name: metadata.name };
}

/** Runs the steps in order, and continues even if one fails. Then rejects with the first error, if there was one. */
export async function doAll(steps: readonly (() => Promise<unknown>)[]): Promise<void> {
  const errors: unknown[] = [];
  for (const step of steps) await step().catch((thrown: unknown) => errors.push(thrown));
  if (errors.length > 0) throw errors[0];
}

/** Writes the status of a backup, with an event if its phase changes. */
export async function reportStatus(
  { kube, recorder }: BackupContext,
  backup: QuorateBackup,
  status: QuorateBackupStatus,
): Promise<void> {
  const hasChanged = await writeStatus(kube, QUORATE_BACKUP, backup, status);
  if (!hasChanged) return;
  const { phase, message = "", uri = "" } = status;
  if (phase === undefined || phase === backup.status?.phase) return;
  const hasFailed = phase === "Failed";
  const note = phase === "Complete" ? `stored ${uri}` : message;
  recorder.event(backup, hasFailed ? "Warning" : "Normal", phase, note);
}
