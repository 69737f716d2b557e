/**
 * Reconciles one QuorateBackupSchedule. A reconcile decides whether a backup is due, and reports that in the status and the
 * metrics. It then creates the backup, deletes expired ones, and checks that the snapshots of the others still exist.
 *
 * While the cluster hibernates (has zero replicas), no backup is created. When it wakes, the schedule catches up: the last backup
 * that it missed is created, even if its starting deadline has passed. Otherwise a cluster that hibernates every night would
 * never get its nightly backup. The only sign that the cluster has just woken is that the stored status still says "Hibernating".
 */
import { timeText } from "../../src/base/time-text.ts";
import { withScheduleDefaults } from "../api/apply-defaults.ts";
import { setConditions, conditionsFor, findCondition } from "../api/conditions.ts";
import {
  QUORATE_BACKUP,
  QUORATE_BACKUP_SCHEDULE,
  QUORATE_CLUSTER,
  apiVersion,
} from "../kube/resources.ts";
import type {
  DefaultedBackupScheduleSpec,
  QuorateBackup,
  QuorateBackupSchedule,
  QuorateBackupScheduleStatus,
  QuorateCluster,
} from "../api/gen/types.ts";
import { CLUSTER_LABEL } from "../cluster/model/names.ts";
import type { ScheduleBackups } from "../runtime/context.ts";
import { KubeError, type ObjectRef } from "../kube/api.ts";
import type { ReconcileResult } from "../kube/queue.ts";
import { writeStatus } from "../kube/write-status.ts";
import { checkKeptSnapshots } from "./check-kept.ts";
import { type BackupContext, NOTHING_MORE, doAll } from "./context.ts";
import { Schedule } from "./cron.ts";
import { type Review, deleteBackup, reviewRetention, unfinished } from "./expire.ts";
import { type Held, heldMessage } from "./held-backups.ts";
import { SCHEDULED_AT_ANNOTATION, SCHEDULE_LABEL } from "./names.ts";
import { RECHECK_INTERVAL_MS } from "./observed-backup.ts";
import type { Surplus } from "./retention.ts";
import { type ScheduleDecision, backupNameOf, planSchedule } from "./schedule-plan.ts";
import { SKEW_MS_MAX, isActive, plausibleScheduledAt, scheduledAt } from "./scheduled-backup.ts";

/** Longest delay between reconciles, in case the wall clock changes. */
const REQUEUE_MS_MAX = 600_000;
/** Longest delay between reconciles while the cluster hibernates. This controller does not watch clusters. */
const HIBERNATING_REQUEUE_MS = 30_000;
/** The most names that the schema allows in `status.active`. */
const ACTIVE_MAX = 16;

export async function reconcileSchedule(
  context: BackupContext,
  ref: ObjectRef,
): Promise<ReconcileResult> {
  const { kube } = context;
  const schedule = await kube.get<QuorateBackupSchedule>(QUORATE_BACKUP_SCHEDULE, ref);
  if (schedule === null || schedule.metadata.deletionTimestamp !== undefined) {
    context.gauges.schedule(ref, null);
    return NOTHING_MORE;
  }
  const { items: backups } = await kube.list<QuorateBackup>(QUORATE_BACKUP, {
    namespace: ref.namespace,
    labelSelector: `${SCHEDULE_LABEL}=${ref.name}`,
  });
  const spec = withScheduleDefaults(schedule.spec);
  const now = context.wall();
  let cron: Schedule;
  try {
    cron = new Schedule(spec.schedule, spec.timeZone);
  } catch (thrown) {
    const reason = thrown instanceof Error ? thrown.message : String(thrown);
    context.gauges.schedule(ref, null);
    const invalid = invalidScheduleStatus(schedule, reason, now);
    await writeStatus(kube, QUORATE_BACKUP_SCHEDULE, schedule, invalid);
    return NOTHING_MORE;
  }
  const { name } = spec.backupTemplate.spec.clusterRef;
  const cluster = await kube.get<QuorateCluster>(QUORATE_CLUSTER, { ...ref, name });
  const pause = pauseOf(spec, cluster);
  const decision = decideOnBackup(
    schedule,
    { ...spec, suspend: pause !== null },
    cron,
    backups,
    now,
  );
  // A review that fails must not keep a backup from being created, so its error is thrown only after that.
  const review = reviewRetention(kube, spec, cluster, backups);
  const held = await review.then(
    (reviewed) => reviewed.held,
    () => schedule.status?.beyondRetention,
  );
  const status = statusOf(schedule, pause, { backups, held }, decision, now);
  context.gauges.schedule(ref, gaugesOf(spec, cron, decision, status));
  const { action } = decision;
  // The stored status must keep saying "Hibernating" until the missed backup exists. If the creation failed after the status was
  // overwritten, the next reconcile would apply the starting deadline, and skip that backup.
  const isCatchingUp = action.kind === "create" && wasHibernating(schedule);
  if (!isCatchingUp) await writeStatus(kube, QUORATE_BACKUP_SCHEDULE, schedule, status);
  // With concurrencyPolicy Replace, each reconcile deletes one unfinished backup. The new backup is created when none is left.
  const [replaced] = action.kind === "create" ? action.replace : [];
  if (replaced !== undefined) {
    await deleteBackup(context, schedule, backups, unfinished(replaced), "Replaced");
    return { afterMs: 0 };
  }
  const progress = await maintainBackups(context, schedule, spec, { backups, review }, action);
  return { afterMs: requeueDelayMs(action, pause, progress, now) };
}

interface MaintenanceProgress {
  readonly hasDeletedExpired: boolean;
  /** Whether the check that the snapshots still exist has more steps. */
  readonly isCheckInProgress: boolean;
}

/** Creates the backup if one is due, deletes the expired backups, and continues to check the snapshots of the others. */
async function maintainBackups(
  context: BackupContext,
  schedule: QuorateBackupSchedule,
  spec: DefaultedBackupScheduleSpec,
  {
    backups,
    review,
  }: { readonly backups: readonly QuorateBackup[]; readonly review: Promise<Review> },
  action: ScheduleDecision["action"],
): Promise<MaintenanceProgress> {
  let expired: readonly Surplus[] = [];
  let isCheckInProgress = false;
  // `doAll` runs the steps in order, even if one fails. Expired backups must be deleted even if the creation fails, because a
  // quota may reject a new backup until an old one is gone.
  await doAll([
    ...(action.kind === "create" ? [() => create(context, schedule, spec, action.at)] : []),
    async () => {
      ({ expired } = await review);
      await doAll(
        expired.map((each) => () => deleteBackup(context, schedule, backups, each, "Expired")),
      );
    },
    async () => {
      const kept = backups.filter(
        ({ metadata }) => !expired.some(({ name }) => name === metadata.name),
      );
      isCheckInProgress = await checkKeptSnapshots(context, schedule, kept);
    },
  ]);
  return { hasDeletedExpired: expired.length > 0, isCheckInProgress };
}

/** Returns the time until the next reconcile. After a change of the backups it is 0, so that the status shows the change. */
function requeueDelayMs(
  action: ScheduleDecision["action"],
  pause: Pause | null,
  { hasDeletedExpired, isCheckInProgress }: MaintenanceProgress,
  now: number,
): number {
  if (action.kind === "create" || hasDeletedExpired) return 0;
  if (pause?.reason === "Hibernating") return HIBERNATING_REQUEUE_MS;
  // `until` is the next scheduled time, or the time at which a blocked backup is skipped.
  const until = action.until ?? Number.POSITIVE_INFINITY;
  const pollMs = isCheckInProgress ? RECHECK_INTERVAL_MS : REQUEUE_MS_MAX;
  return Math.min(pollMs, Math.max(0, until - now));
}

/** Why a schedule makes no backups for now. */
interface Pause {
  readonly reason: "Suspended" | "Hibernating";
  readonly message: string;
}

function pauseOf(spec: DefaultedBackupScheduleSpec, cluster: QuorateCluster | null): Pause | null {
  if (spec.suspend)
    return { reason: "Suspended", message: "spec.suspend is true: no backups are made" };
  if (cluster?.spec.replicas !== 0) return null;
  const message = `the QuorateCluster ${cluster.metadata.name} is hibernating: no backups are made until it wakes`;
  return { reason: "Hibernating", message };
}

/** Whether the cluster was hibernating when the schedule's status was last written. */
function wasHibernating({ status }: QuorateBackupSchedule): boolean {
  return findCondition(status?.conditions, "Ready")?.reason === "Hibernating";
}

function decideOnBackup(
  schedule: QuorateBackupSchedule,
  spec: DefaultedBackupScheduleSpec,
  cron: Schedule,
  backups: readonly QuorateBackup[],
  now: number,
): ScheduleDecision {
  return planSchedule({
    now,
    schedule: cron,
    createdAt: Date.parse(schedule.metadata.creationTimestamp ?? ""),
    suspend: spec.suspend,
    immediate: spec.immediate,
    concurrencyPolicy: spec.concurrencyPolicy,
    // A backup that was missed during hibernation has no starting deadline.
    startingDeadlineMs: wasHibernating(schedule) ? Infinity : spec.startingDeadlineSeconds * 1000,
    lastAt: lastScheduledAt(schedule, backups, now),
    active: backups.filter(isActive).map(({ metadata }) => metadata.name),
  });
}

/**
 * Returns the latest scheduled time that has had a backup, or null if there is none. No backup is due until after that time, so
 * one time from a wrong clock, such as the year 2040, would stop all backups. A time therefore counts only if one of two clocks
 * confirms it:
 *
 * - The operator's clock confirms a time in the status or on a backup unless that time is far ahead of `now`.
 * - The API server's clock confirms a backup's time through its creation time (see `plausibleScheduledAt`). This matters if the
 *   operator's clock is behind now, and so rejects correct times.
 */
function lastScheduledAt(
  { status }: QuorateBackupSchedule,
  backups: readonly QuorateBackup[],
  now: number,
): number | null {
  const recorded = [Date.parse(status?.lastScheduleTime ?? ""), ...backups.map(scheduledAt)];
  const confirmedByOperator = recorded.filter((at) => at <= now + SKEW_MS_MAX);
  const confirmedByApiServer = backups.map(plausibleScheduledAt);
  const times = [...confirmedByOperator, ...confirmedByApiServer];
  return times.length === 0 ? null : Math.max(...times);
}

/** Creates the backup for the time `at`. The name contains that time, so a repeated attempt finds the existing backup. */
async function create(
  { kube, recorder }: BackupContext,
  schedule: QuorateBackupSchedule,
  { backupTemplate }: DefaultedBackupScheduleSpec,
  at: number,
): Promise<void> {
  const { name: scheduleName, namespace = "" } = schedule.metadata;
  const { metadata = {}, spec } = backupTemplate;
  const name = backupNameOf(scheduleName, at);
  const backup: QuorateBackup = {
    apiVersion: apiVersion(QUORATE_BACKUP),
    kind: QUORATE_BACKUP.kind,
    metadata: {
      name,
      namespace,
      labels: {
        ...metadata.labels,
        [SCHEDULE_LABEL]: scheduleName,
        [CLUSTER_LABEL]: spec.clusterRef.name,
      },
      annotations: { ...metadata.annotations, [SCHEDULED_AT_ANNOTATION]: timeText(at) },
    },
    spec,
  };
  try {
    await kube.create(QUORATE_BACKUP, backup);
    recorder.event(schedule, "Normal", "BackupCreated", `created ${name}`);
  } catch (thrown) {
    if (!(thrown instanceof KubeError) || thrown.code !== "alreadyExists") throw thrown;
  }
}

function statusOf(
  schedule: QuorateBackupSchedule,
  pause: Pause | null,
  { backups, held }: { readonly backups: readonly QuorateBackup[]; readonly held: Held },
  { action, next, missed }: ScheduleDecision,
  now: number,
): QuorateBackupScheduleStatus {
  const { metadata, status: oldStatus = {} } = schedule;
  const generation = metadata.generation ?? 1;
  const newestFirst = backups.toSorted((a, b) => plausibleScheduledAt(b) - plausibleScheduledAt(a));
  const [newest] = newestFirst;
  const success = newestFirst.find(({ status }) => status?.phase === "Complete");
  const failure = newest?.status?.phase === "Failed" ? newest : null;
  const message = pause?.message ?? messageOf(action, failure) ?? heldMessage(held);
  const reason = pause?.reason ?? (failure === null ? "Scheduled" : "LastBackupFailed");
  const hasFailed = reason === "LastBackupFailed";
  const observations = conditionsFor(reason, message, {
    Ready: !hasFailed,
    Reconciling: false,
    // A failure stalls the schedule: nothing happens before the next scheduled time, and the next backup may fail too.
    Stalled: hasFailed,
  });
  const lastAt = lastScheduledAt(schedule, backups, now);
  const lastSuccessTime = success?.status?.completedAt ?? oldStatus.lastSuccessTime;
  const lastRevision = success?.status?.revision ?? oldStatus.lastRevision;
  const lastBackup = newest?.metadata.name ?? oldStatus.lastBackup;
  return {
    observedGeneration: generation,
    ...(lastAt !== null ? { lastScheduleTime: timeText(lastAt) } : {}),
    ...(next === null ? {} : { nextScheduleTime: timeText(next) }),
    ...(lastSuccessTime === undefined ? {} : { lastSuccessTime }),
    ...(lastBackup === undefined ? {} : { lastBackup }),
    ...(lastRevision === undefined ? {} : { lastRevision }),
    active: backups
      .filter(isActive)
      .map((backup) => backup.metadata.name)
      .toSorted()
      .slice(0, ACTIVE_MAX),
    kept: backups.filter(({ status }) => status?.phase === "Complete").length,
    ...(held === undefined ? {} : { beyondRetention: held }),
    missed,
    message,
    conditions: setConditions(oldStatus.conditions, observations, generation, timeText(now)),
  };
}

function gaugesOf(
  { backupTemplate }: DefaultedBackupScheduleSpec,
  cron: Schedule,
  { next }: ScheduleDecision,
  { lastSuccessTime }: QuorateBackupScheduleStatus,
): ScheduleBackups {
  const lastSuccess = lastSuccessTime === undefined ? null : Date.parse(lastSuccessTime);
  const interval = next === null ? null : cron.intervalAfter(lastSuccess ?? next);
  return {
    cluster: backupTemplate.spec.clusterRef.name,
    lastSuccessSeconds: lastSuccess === null ? null : lastSuccess / 1000,
    intervalSeconds: interval === null ? null : interval / 1000,
  };
}

function messageOf(
  action: ScheduleDecision["action"],
  failure: QuorateBackup | null,
): string | null {
  if (action.kind === "blocked")
    return `the backup for ${timeText(action.at)} is waiting for the previous one to finish`;
  if (failure === null) return null;
  return `the backup ${failure.metadata.name} failed: ${failure.status?.message ?? ""}`;
}

/** Returns the status of a schedule whose cron expression or time zone is invalid. */
function invalidScheduleStatus(
  { metadata, status: oldStatus = {} }: QuorateBackupSchedule,
  reason: string,
  now: number,
): QuorateBackupScheduleStatus {
  const generation = metadata.generation ?? 1;
  const message = `spec.schedule or spec.timeZone is invalid: ${reason}`;
  const observations = conditionsFor("InvalidSchedule", message, {
    Ready: false,
    Reconciling: false,
    Stalled: true,
  });
  const { nextScheduleTime: _, ...kept } = oldStatus;
  return {
    ...kept,
    observedGeneration: generation,
    message,
    conditions: setConditions(oldStatus.conditions, observations, generation, timeText(now)),
  };
}
