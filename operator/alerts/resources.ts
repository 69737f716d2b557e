/**
 * Alerts about disks, space, the network, and certificates. `inCluster` says where an alert goes:
 *
 * - absent: into manifests/monitoring/alerts.yaml, which covers all clusters
 * - true: also into the PrometheusRule that the operator creates for each cluster
 * - "only": into that PrometheusRule alone
 */
import { SPACE_LOW_SHARE } from "../cluster/model/space.ts";
import { type Alert, MEMBERS } from "./alert.ts";

/** The last sentences of the descriptions of alerts about space: a Prometheus template that names the largest prefix. */
const LARGEST_PREFIX =
  "{{ range printf \"topk(1, quorate_prefix_bytes{job=%q, prefix!='other'})\" $labels.job | query }}The largest prefix " +
  "is {{ .Labels.prefix }} with {{ .Value | humanize1024 }}B. {{ end }}'quorate ctl usage' shows what fills the store.";

/**
 * The percentage of the quota that is used. etcd and earlier releases of Quorate lack the first metric, so the size of their
 * files counts as used.
 */
const QUOTA_PERCENT = `
  100 * (last_over_time(quorate_store_quota_used_bytes{${MEMBERS}}[5m])
    or last_over_time(etcd_mvcc_db_total_size_in_bytes{${MEMBERS}}[5m]))
    / (last_over_time(etcd_server_quota_backend_bytes{${MEMBERS}}[5m]) > 0)`;

export const RESOURCE_ALERTS: readonly Alert[] = [
  {
    alert: "QuorateMemberCommunicationSlow",
    severity: "critical",
    for: "10m",
    expr: `histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket{${MEMBERS}}[5m])) > 0.15`,
    summary: "A round trip between two members takes more than 150 ms.",
    description: "Every write waits for it. Check the network, and the CPU usage of both members.",
  },
  {
    alert: "QuorateHighFsyncDurations",
    severity: "warning",
    for: "10m",
    expr: `histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{${MEMBERS}}[5m])) > 0.5`,
    summary: "Writes to the write-ahead log take more than half a second.",
    description:
      "Put the write-ahead log on a disk of its own that syncs within milliseconds (--wal-dir).",
  },
  {
    alert: "QuorateHighFsyncDurations",
    severity: "critical",
    for: "10m",
    expr: `histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{${MEMBERS}}[5m])) > 1`,
    summary: "Writes to the write-ahead log take more than a second.",
    description:
      "Put the write-ahead log on a disk of its own that syncs within milliseconds (--wal-dir).",
  },
  {
    alert: "QuorateHighCommitDurations",
    severity: "warning",
    for: "10m",
    expr: `histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket{${MEMBERS}}[5m])) > 0.25`,
    summary: "The store writes its batches slowly.",
    description:
      "Batches wait in memory. When the budget store-buffer is full, new writes wait too. Check the disk of the data " +
      "directory.",
  },
  {
    alert: "QuorateLoopStalled",
    severity: "warning",
    for: "10m",
    expr: `histogram_quantile(0.99, rate(quorate_loop_delay_seconds_bucket{${MEMBERS}}[5m])) > 0.25`,
    summary: "The member's event loop is delayed by more than 250 ms.",
    description:
      "The member has too little CPU, because it is throttled or shares the machine, or too little memory for garbage " +
      "collection.",
  },
  {
    alert: "QuorateDatabaseNearlyFull",
    severity: "warning",
    for: "10m",
    expr: `${QUOTA_PERCENT} > ${100 * SPACE_LOW_SHARE}`,
    summary: `The database has reached ${100 * SPACE_LOW_SHARE}% of its quota.`,
    inCluster: "only",
  },
  {
    alert: "QuorateDatabaseQuotaLowSpace",
    severity: "critical",
    for: "10m",
    expr: `${QUOTA_PERCENT} > 95`,
    summary: "The database has nearly reached its quota.",
    description:
      "At the quota, puts are rejected. Compact and defragment, or raise --quota-backend-bytes. " +
      LARGEST_PREFIX,
  },
  {
    alert: "QuorateExcessiveDatabaseGrowth",
    severity: "warning",
    for: "10m",
    expr: `
      (predict_linear(quorate_store_quota_used_bytes{${MEMBERS}}[4h], 4 * 60 * 60)
        or predict_linear(etcd_mvcc_db_total_size_in_bytes{${MEMBERS}}[4h], 4 * 60 * 60))
        > (etcd_server_quota_backend_bytes{${MEMBERS}} > 0)`,
    summary: "At the current rate the database reaches its quota within four hours.",
    description:
      "Find the client that writes so much, compact more often (--auto-compaction-retention), or raise the quota. " +
      LARGEST_PREFIX,
  },
  {
    alert: "QuorateDatabaseHighFragmentationRatio",
    severity: "warning",
    for: "10m",
    expr: `
      last_over_time(etcd_mvcc_db_total_size_in_use_in_bytes{${MEMBERS}}[5m])
        / last_over_time(etcd_mvcc_db_total_size_in_bytes{${MEMBERS}}[5m]) < 0.5
      and etcd_mvcc_db_total_size_in_use_in_bytes{${MEMBERS}} > 104857600`,
    summary: "Less than half of the space in the database files is in use.",
    description:
      "The store frees the space over time. 'quorate ctl defrag' frees it at once, and the member keeps serving meanwhile.",
  },
  {
    alert: "QuorateAlarmNoSpace",
    severity: "critical",
    expr: `max without (instance, pod, quorate_io_role) (quorate_alarm{${MEMBERS}, alarm="NOSPACE"}) == 1`,
    summary: "The database has reached its quota, and puts are rejected.",
    description: "Compact and defragment, then run 'quorate ctl alarm disarm'. " + LARGEST_PREFIX,
    inCluster: true,
  },
  {
    alert: "QuoratePrefixLimit",
    severity: "warning",
    for: "1m",
    expr: `max without (instance, pod, quorate_io_role) (quorate_prefix_limit_used_ratio{${MEMBERS}}) >= 0.9`,
    summary: "A prefix has reached 90% of its size limit.",
    description:
      "At the limit, writes that create or clearly enlarge a key under the prefix are rejected. 'quorate ctl usage' shows " +
      "which clients write there. Stop the client and delete its keys, or raise the limit.",
    inCluster: true,
  },
  {
    alert: "QuorateLogFull",
    severity: "critical",
    expr: `quorate_log_full{${MEMBERS}} == 1`,
    summary: "The disk has no space for the write-ahead log, and writes are rejected.",
    description:
      "Free some space on the disk of --wal-dir, or of the data directory without that flag. The member then continues by " +
      "itself.",
    inCluster: true,
  },
  {
    alert: "QuorateRestartWouldTakeLong",
    severity: "warning",
    for: "10m",
    expr: `quorate_log_unreleased_entries{${MEMBERS}} > 200000`,
    summary: "The store is far behind the write-ahead log.",
    description:
      "After a restart the member would have to apply all these entries again. Check the disk of the data directory and " +
      "the metric etcd_disk_backend_commit_duration_seconds.",
  },
  {
    alert: "QuorateCertificateExpires",
    severity: "warning",
    for: "1h",
    expr: `min without (instance, pod, quorate_io_role) (quorate_tls_certificate_expiry_seconds{${MEMBERS}}) < 7 * 86400`,
    summary: "A certificate expires within a week.",
    description:
      "The label 'use' names the flag of its file. Replace the file; members load it without a restart.",
  },
  {
    alert: "QuorateCertificatesNotReloaded",
    severity: "warning",
    for: "5m",
    expr: `increase(quorate_tls_reload_failures_total{${MEMBERS}}[1h]) > 0`,
    summary: "Changed certificate files could not be loaded.",
    description:
      "The files cannot be read or do not match each other. The member's log names the file and the reason. The old " +
      "certificates stay in use.",
  },
  {
    alert: "QuorateFileDescriptorsLow",
    severity: "warning",
    for: "10m",
    // Other programs export the `process_` metrics too, so the second line keeps only members.
    expr: `
      process_open_fds{${MEMBERS}} / process_max_fds{${MEMBERS}} > 0.8
      and on (job, instance) etcd_server_has_leader{${MEMBERS}}`,
    summary: "More than 80% of the process's file descriptors are in use.",
    description:
      "Raise the limit (LimitNOFILE, ulimit -n). Without free descriptors the member can open neither connections nor " +
      "files.",
  },
];
