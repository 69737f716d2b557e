/** Alerts that use the metrics of the operator and of its archivers. Only the operator's Helm chart installs them. */
import type { ConditionStatus, ConditionType, Reason } from "../api/conditions.ts";
import type { Alert } from "./alert.ts";

/**
 * The labels that identify a QuorateCluster. If Prometheus has a label `cluster` of its own, that one tells Kubernetes clusters
 * apart. Otherwise the metrics of backups have the QuorateCluster's name in it.
 */
const CLUSTER = "cluster, namespace, quorate_io_cluster";
const RESOURCE = `${CLUSTER}, kind, name`;

/**
 * Returns the query for the operator's series about resources.
 * - It keeps them for five minutes, so that an alert neither resolves nor starts over while the operator's leader changes.
 * - It gives them the namespace of their resource. Prometheus labels them with that of the operator's pod, and renames the
 *   metric's own label, unless `honor_labels` is set.
 */
function recent(selector: string): string {
  return `label_replace(last_over_time(${selector}[5m]), "namespace", "$1", "exported_namespace", "(.+)")`;
}

interface ConditionQuery {
  /** A regular expression. */
  readonly kind?: string;
  readonly type: ConditionType;
  readonly status?: readonly ConditionStatus[];
  readonly reasons?: readonly Reason[];
  readonly exceptReasons?: readonly Reason[];
}

/** Returns the query for the conditions that match, with one series for each value of `labels`. */
function conditions(labels: string, query: ConditionQuery): string {
  const { kind = "QuorateCluster", type, status, reasons, exceptReasons } = query;
  const matchers = [
    `kind=~"${kind}"`,
    `condition="${type}"`,
    ...(status === undefined ? [] : [`status=~"${status.join("|")}"`]),
    ...(reasons === undefined ? [] : [`reason=~"${reasons.join("|")}"`]),
    ...(exceptReasons === undefined ? [] : [`reason!~"${exceptReasons.join("|")}"`]),
  ];
  return `max by (${labels}) (${recent(`quorate_operator_condition{${matchers.join(", ")}}`)})`;
}

const TRUE = ["True"] as const;
const NOT_TRUE = ["False", "Unknown"] as const;
const WITH_REASON = `${CLUSTER}, reason`;
const WITH_CONDITION = `${CLUSTER}, condition, reason`;
const OTHER_KINDS = "Quorate(Backup|BackupSchedule|BackupStore|Task|User)";

const SEE_STATUS =
  "kubectl quorate status {{ $labels.quorate_io_cluster }} -n {{ $labels.namespace }} says what to do.";
const SEE_RESOURCE =
  "kubectl describe {{ $labels.kind }} {{ $labels.name }} -n {{ $labels.namespace }} says why.";

const CLUSTER_ALERTS: readonly Alert[] = [
  {
    alert: "QuorateClusterStalled",
    severity: "warning",
    for: "10m",
    expr: conditions(WITH_REASON, { type: "Stalled", status: TRUE }),
    summary: "The operator cannot continue with a cluster until you act.",
    description: SEE_STATUS,
  },
  {
    alert: "QuorateClusterNotReady",
    severity: "warning",
    for: "30m",
    // The alert has no reason, because a cluster that stays unready may change it often. A cluster may wait for its update window
    // as long as its members are healthy.
    expr: `
      (
        ${conditions(CLUSTER, { type: "Ready", status: NOT_TRUE, exceptReasons: ["AwaitWindow"] })}
        or ${conditions(CLUSTER, { type: "Degraded", status: TRUE })}
      )
      unless ${conditions(CLUSTER, { type: "Ready", reasons: ["Hibernating", "Frozen"] })}
      unless ${conditions(CLUSTER, { type: "Reconciling", reasons: ["Paused"] })}`,
    summary: "A cluster has not been ready for 30 minutes.",
    description: `A member is unhealthy, or a change is taking long. ${SEE_STATUS}`,
  },
  {
    alert: "QuorateQuorumLost",
    severity: "critical",
    expr: conditions(CLUSTER, { type: "QuorumLost", status: TRUE }),
    summary: "A cluster has lost its quorum, and the operator does not recover it unasked.",
    description: `It accepts no writes. Do not delete any volume. ${SEE_STATUS}`,
  },
  {
    // The reason of Stalled cannot be used, because it names only the first of several problems.
    alert: "QuorateMembersDiffer",
    severity: "critical",
    expr: `max by (${CLUSTER}) (${recent("quorate_operator_cluster_members_differ")}) == 1`,
    summary: "The operator has found that members hold different data.",
    description: `Unless a majority has outvoted it, a member with wrong data keeps serving. ${SEE_STATUS}`,
  },
  {
    alert: "QuorateAccessAtRisk",
    severity: "warning",
    for: "15m",
    expr: conditions(WITH_REASON, { type: "AccessAtRisk", status: TRUE }),
    summary: "Someone may have more access to a cluster than its spec suggests.",
    description: SEE_STATUS,
  },
  {
    alert: "QuorateClusterNeedsAttention",
    severity: "warning",
    for: "30m",
    // TopologySatisfied is left out, because it is false for good where all nodes are in one zone.
    expr: [
      conditions(WITH_CONDITION, { type: "MemoryPressure", status: TRUE }),
      conditions(WITH_CONDITION, { type: "SpaceLow", status: TRUE }),
      conditions(WITH_CONDITION, {
        type: "TLSReady",
        reasons: ["AwaitCertificate", "RefusedCertificate", "CertificateExpired"],
      }),
      conditions(WITH_CONDITION, {
        type: "Following",
        reasons: ["SourceFails", "TooFarBehind", "Diverged"],
      }),
    ].join("\nor "),
    summary: "A cluster has a problem that the operator does not solve.",
    description: `The condition {{ $labels.condition }} has the reason {{ $labels.reason }}. ${SEE_STATUS}`,
  },
];

const RESOURCE_ALERTS: readonly Alert[] = [
  {
    alert: "QuorateResourceStalled",
    severity: "warning",
    for: "10m",
    // A failed backup stays as a record. QuorateBackupUnhealthy reports it until a later one succeeds.
    expr: `
      ${conditions(`${RESOURCE}, reason`, { kind: OTHER_KINDS, type: "Stalled", status: TRUE })}
      unless ignoring (reason) ${conditions(RESOURCE, { kind: "QuorateBackup", type: "Failed", status: TRUE })}`,
    summary: "A user, task, backup, schedule, or backup store has failed, or waits for you to act.",
    description: SEE_RESOURCE,
  },
  {
    alert: "QuorateResourceNotReady",
    severity: "warning",
    for: "30m",
    // What only waits for its cluster is left to the cluster's alerts.
    expr: `
      (
        ${conditions(RESOURCE, { kind: OTHER_KINDS, type: "Ready", status: NOT_TRUE, exceptReasons: ["ClusterNotReady"] })}
        or ${conditions(RESOURCE, { kind: "QuorateBackup", type: "Reconciling", status: TRUE, exceptReasons: ["Running", "Hibernating", "ClusterBusy"] })}
      )
      unless ${conditions(RESOURCE, { kind: OTHER_KINDS, type: "Stalled", status: TRUE })}`,
    summary:
      "The operator has tried a user, backup, or backup store for 30 minutes without success.",
    description: `Something that it needs may be missing or unreachable. ${SEE_RESOURCE}`,
  },
];

const BACKUP_ALERTS: readonly Alert[] = [
  {
    alert: "QuorateBackupUnhealthy",
    severity: "warning",
    for: "15m",
    expr: `min by (${CLUSTER}) (${recent("quorate_operator_cluster_backup_healthy")}) == 0`,
    summary: "A cluster's newest backup is older than its schedules allow.",
    description:
      "The last backup failed, or none was created when it was due. The condition BackupHealthy of the QuorateCluster names " +
      "the backup or schedule and the reason.",
  },
  {
    alert: "QuorateBackupOld",
    severity: "critical",
    for: "15m",
    expr: `
      time() - max by (${CLUSTER}, schedule) (${recent("quorate_operator_schedule_last_success_timestamp_seconds")})
        > 3 * max by (${CLUSTER}, schedule) (${recent("quorate_operator_schedule_interval_seconds")})`,
    summary: "The newest backup of a schedule is older than three of its intervals.",
    description:
      "If the cluster is lost, everything written since then is lost. kubectl describe qbs shows the last backup and its error.",
  },
];

const ARCHIVE_ALERTS: readonly Alert[] = [
  {
    alert: "QuorateArchiveUnhealthy",
    severity: "warning",
    for: "15m",
    expr: `min by (${CLUSTER}) (${recent("quorate_operator_cluster_archive_ready")}) == 0`,
    summary: "A cluster's archive is not ready for a point-in-time restore.",
    description:
      "Its latest changes are not archived, or a test restore failed or is overdue. The condition ArchiveReady of the " +
      "QuorateCluster says which, and why.",
  },
  {
    alert: "QuorateHistoryLeftBehind",
    severity: "critical",
    for: "1m",
    expr: `max by (${CLUSTER}) (${recent("quorate_operator_cluster_history_left_behind")}) == 1`,
    summary:
      "A cluster does not have the data that another cluster has left in its archive or its folder of backups.",
    description:
      "The cluster has probably started empty after a disaster. The condition HistoryLeftBehind of the QuorateCluster has " +
      "the commands to restore that data, or to dismiss it.",
  },
  {
    alert: "QuorateArchiveBehind",
    severity: "critical",
    for: "5m",
    // With a long interval, the lag is above a minute most of the time, but not always.
    expr: "min_over_time(quorate_archive_lag_seconds[10m]) > 60",
    summary: "The latest changes of a cluster are not archived.",
    description:
      "If the cluster is lost, so are these changes. The archiver's log says why the store rejects uploads, or why no " +
      "member answers.",
  },
  {
    alert: "QuorateArchiveGap",
    severity: "warning",
    expr: "increase(quorate_archive_gaps_total[1h]) > 0",
    summary: "Some changes of a cluster were never archived.",
    description:
      "The archiver was down or too slow, and the members no longer had the log for it. No point in that period can be restored. " +
      "Earlier and later ones can.",
  },
];

export const OPERATOR_GROUPS: Readonly<Record<string, readonly Alert[]>> = {
  "quorate-operator": [
    {
      alert: "QuorateOperatorDown",
      severity: "warning",
      for: "15m",
      // Fires only where the operator's metrics were collected within a day.
      expr: `
        max by (cluster, namespace, job) (last_over_time(quorate_operator_leader[1d]))
          unless on (cluster, namespace, job) quorate_operator_leader == 1`,
      summary: "No replica of the operator is active.",
      description:
        "The members keep serving. But no backups are made, and no member is replaced, restarted or added. Check the pods of " +
        "the Deployment and their logs.",
    },
  ],
  "quorate-conditions": [...CLUSTER_ALERTS, ...RESOURCE_ALERTS],
  "quorate-backups": BACKUP_ALERTS,
  "quorate-archives": ARCHIVE_ALERTS,
};
