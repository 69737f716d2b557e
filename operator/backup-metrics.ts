/** Metrics of backups: the age of the last success of each cluster and schedule, and the time between two backups. */
import { Gauge, type Registry } from "prom-client";
import type { BackupGauges, ClusterBackups, ScheduleBackups } from "./runtime/context.ts";
import type { ObjectRef } from "./kube/api.ts";

type Labels = Readonly<Record<string, string>>;

/** A gauge with one series for each object. The series of a deleted object is removed. */
class Series {
  readonly #gauge: Gauge;
  readonly #labels = new Map<string, Labels>();

  constructor(registry: Registry, name: string, help: string, labelNames: readonly string[]) {
    const full = `quorate_operator_${name}`;
    this.#gauge = new Gauge({
      name: full,
      help,
      labelNames: [...labelNames],
      registers: [registry],
    });
  }

  /** Sets the series of the object `key`, or removes the series if `value` is null. */
  set(key: string, labels: Labels, value: number | null): void {
    const before = this.#labels.get(key);
    if (before !== undefined) this.#gauge.remove(before);
    this.#labels.delete(key);
    if (value === null) return;
    this.#labels.set(key, labels);
    this.#gauge.set(labels, value);
  }
}

export class BackupMetrics implements BackupGauges {
  readonly #clusterSuccess: Series;
  readonly #clusterHealthy: Series;
  readonly #clusterArchived: Series;
  readonly #scheduleSuccess: Series;
  readonly #scheduleInterval: Series;

  constructor(registry: Registry) {
    const cluster = ["namespace", "cluster"];
    const schedule = ["namespace", "schedule", "cluster"];
    this.#clusterSuccess = new Series(
      registry,
      "cluster_backup_last_success_timestamp_seconds",
      "Time of the last successful backup of a cluster.",
      cluster,
    );
    this.#clusterHealthy = new Series(
      registry,
      "cluster_backup_healthy",
      "1 if the backups of a cluster are as recent as its schedules require, else 0. Absent if nothing is required yet.",
      cluster,
    );
    this.#clusterArchived = new Series(
      registry,
      "cluster_archive_ready",
      "1 if a cluster can go back to any moment up to the last minute, else 0. Absent without an archive.",
      cluster,
    );
    this.#scheduleSuccess = new Series(
      registry,
      "schedule_last_success_timestamp_seconds",
      "Time of the last successful backup of a schedule.",
      schedule,
    );
    this.#scheduleInterval = new Series(
      registry,
      "schedule_interval_seconds",
      "Time between the next two backups of a schedule. Absent while it is suspended.",
      schedule,
    );
  }

  cluster({ namespace, name }: ObjectRef, backups: ClusterBackups | null): void {
    const key = `${namespace ?? ""}/${name}`;
    const labels = { namespace: namespace ?? "", cluster: name };
    this.#clusterSuccess.set(key, labels, backups?.lastSuccessSeconds ?? null);
    this.#clusterHealthy.set(key, labels, numberOf(backups?.healthy));
    this.#clusterArchived.set(key, labels, numberOf(backups?.archived));
  }

  schedule({ namespace, name }: ObjectRef, backups: ScheduleBackups | null): void {
    const key = `${namespace ?? ""}/${name}`;
    const labels = { namespace: namespace ?? "", schedule: name, cluster: backups?.cluster ?? "" };
    this.#scheduleSuccess.set(key, labels, backups?.lastSuccessSeconds ?? null);
    this.#scheduleInterval.set(key, labels, backups?.intervalSeconds ?? null);
  }
}

function numberOf(holds: boolean | null | undefined): number | null {
  return holds == null ? null : Number(holds);
}
