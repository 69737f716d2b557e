/**
 * The operator's metrics of backups. A cluster has the time of its last successful backup, and whether its backups and its
 * archive are up to date. A schedule has the time of its last successful backup, and its interval.
 */
import { Gauge, type Registry } from "prom-client";
import type { BackupGauges, ClusterBackups, ScheduleBackups } from "./runtime/context.ts";
import type { ObjectRef } from "./kube/api.ts";

type Labels = Readonly<Record<string, string>>;

/** A gauge with one series for each object. The series of a deleted object is removed. */
class GaugeByObject {
  readonly #gauge: Gauge;
  readonly #labelsByObject = new Map<string, Labels>();

  constructor(registry: Registry, name: string, help: string, labelNames: readonly string[]) {
    const fullName = `quorate_operator_${name}`;
    this.#gauge = new Gauge({
      name: fullName,
      help,
      labelNames: [...labelNames],
      registers: [registry],
    });
  }

  /** Sets the series of the object `key`, or removes the series if `value` is null. */
  set(key: string, labels: Labels, value: number | null): void {
    // An object's labels can change, such as the cluster of a schedule. The series with the old labels must not stay.
    const oldLabels = this.#labelsByObject.get(key);
    if (oldLabels !== undefined) this.#gauge.remove(oldLabels);
    this.#labelsByObject.delete(key);
    if (value === null) return;
    this.#labelsByObject.set(key, labels);
    this.#gauge.set(labels, value);
  }
}

export class BackupMetrics implements BackupGauges {
  readonly #clusterSuccess: GaugeByObject;
  readonly #clusterHealthy: GaugeByObject;
  readonly #clusterArchived: GaugeByObject;
  readonly #clusterLeftBehind: GaugeByObject;
  readonly #scheduleSuccess: GaugeByObject;
  readonly #scheduleInterval: GaugeByObject;

  constructor(registry: Registry) {
    const cluster = ["namespace", "cluster", "quorate_io_cluster"];
    const schedule = ["namespace", "schedule", "cluster", "quorate_io_cluster"];
    this.#clusterSuccess = new GaugeByObject(
      registry,
      "cluster_backup_last_success_timestamp_seconds",
      "Time of the last successful backup of a cluster.",
      cluster,
    );
    this.#clusterHealthy = new GaugeByObject(
      registry,
      "cluster_backup_healthy",
      "1 if the backups of a cluster are as recent as its schedules require, else 0. Absent if nothing is required yet.",
      cluster,
    );
    this.#clusterArchived = new GaugeByObject(
      registry,
      "cluster_archive_ready",
      "1 if a cluster can go back to any moment up to the last minute, else 0. Absent without an archive.",
      cluster,
    );
    this.#clusterLeftBehind = new GaugeByObject(
      registry,
      "cluster_history_left_behind",
      "1 if a cluster's archive or folder of backups has the data of another cluster, which this one did not get, else 0.",
      cluster,
    );
    this.#scheduleSuccess = new GaugeByObject(
      registry,
      "schedule_last_success_timestamp_seconds",
      "Time of the last successful backup of a schedule.",
      schedule,
    );
    this.#scheduleInterval = new GaugeByObject(
      registry,
      "schedule_interval_seconds",
      "Mean time between the three backups that are due after a schedule's last success. Absent while it is suspended.",
      schedule,
    );
  }

  cluster({ namespace, name }: ObjectRef, backups: ClusterBackups | null): void {
    const key = `${namespace ?? ""}/${name}`;
    const labels = { namespace: namespace ?? "", ...clusterLabels(name) };
    this.#clusterSuccess.set(key, labels, backups?.lastSuccessSeconds ?? null);
    this.#clusterHealthy.set(key, labels, toZeroOrOne(backups?.healthy));
    this.#clusterArchived.set(key, labels, toZeroOrOne(backups?.archived));
    this.#clusterLeftBehind.set(key, labels, toZeroOrOne(backups?.hasLeftHistoryBehind));
  }

  schedule({ namespace, name }: ObjectRef, backups: ScheduleBackups | null): void {
    const key = `${namespace ?? ""}/${name}`;
    const labels = {
      namespace: namespace ?? "",
      schedule: name,
      ...clusterLabels(backups?.cluster ?? ""),
    };
    this.#scheduleSuccess.set(key, labels, backups?.lastSuccessSeconds ?? null);
    this.#scheduleInterval.set(key, labels, backups?.intervalSeconds ?? null);
  }
}

/** Many installations of Prometheus use the label `cluster` for the Kubernetes cluster, which then replaces ours. */
function clusterLabels(name: string): Labels {
  return { cluster: name, quorate_io_cluster: name };
}

function toZeroOrOne(condition: boolean | null | undefined): number | null {
  return condition == null ? null : Number(condition);
}
