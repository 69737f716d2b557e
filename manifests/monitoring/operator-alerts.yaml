# Alerts that use the operator's metrics. Tested by test/conformance/operator-alerts.test.ts.
# Prometheus has a namespace for each pod, and calls the one of the metric exported_namespace, unless honor_labels is set.
groups:
  - name: quorate-operator
    rules:
      - alert: QuorateOperatorDown
        # Only where the operator's metrics were collected within a day.
        expr: |
          max by (namespace, job) (last_over_time(quorate_operator_leader[1d]))
            unless on (namespace, job) quorate_operator_leader == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            No replica of the operator is active.
          description: >-
            The members keep serving. But no backups are made, and no member is replaced, restarted or added. Check the
            pods of the Deployment and their logs.
  - name: quorate-backups
    rules:
      - alert: QuorateBackupUnhealthy
        expr: |
          min by (namespace, cluster) (
            label_replace(quorate_operator_cluster_backup_healthy, "namespace", "$1", "exported_namespace", "(.+)")
          ) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            A cluster's newest backup is older than its schedules allow.
          description: >-
            The last backup failed, or none was created when it was due. The condition BackupHealthy of the
            QuorateCluster names the backup or schedule and the reason.
      - alert: QuorateBackupOld
        expr: |
          time() - max by (namespace, schedule, cluster) (
            label_replace(quorate_operator_schedule_last_success_timestamp_seconds, "namespace", "$1", "exported_namespace", "(.+)")
          ) > 3 * max by (namespace, schedule, cluster) (
            label_replace(quorate_operator_schedule_interval_seconds, "namespace", "$1", "exported_namespace", "(.+)")
          )
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: >-
            The newest backup of a schedule is older than three of its intervals.
          description: >-
            If the cluster is lost, everything written since then is lost. kubectl describe qbs shows the last
            backup and its error.
  - name: quorate-archives
    rules:
      - alert: QuorateArchiveUnhealthy
        expr: |
          min by (namespace, cluster) (
            label_replace(quorate_operator_cluster_archive_ready, "namespace", "$1", "exported_namespace", "(.+)")
          ) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: >-
            A cluster's archive is not ready for a point-in-time restore.
          description: >-
            Its latest changes are not archived, or a test restore failed or is overdue. The condition ArchiveReady of the
            QuorateCluster says which, and why.
      - alert: QuorateHistoryLeftBehind
        expr: |
          max by (namespace, cluster) (
            label_replace(quorate_operator_cluster_history_left_behind, "namespace", "$1", "exported_namespace", "(.+)")
          ) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: >-
            A cluster does not have the data that another cluster has left in its archive or its folder of backups.
          description: >-
            The cluster has probably started empty after a disaster. The condition HistoryLeftBehind of the QuorateCluster has
            the commands to restore that data, or to dismiss it.
      - alert: QuorateArchiveBehind
        # With a long interval the lag is above a minute most of the time, but not always.
        expr: |
          min_over_time(quorate_archive_lag_seconds[10m]) > 60
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: >-
            The latest changes of a cluster are not archived.
          description: >-
            If the cluster is lost, so are these changes. The archiver's log says why the store rejects uploads, or
            why no member answers.
      - alert: QuorateArchiveGap
        expr: |
          increase(quorate_archive_gaps_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: >-
            Some changes of a cluster were never archived.
          description: >-
            The archiver was down for longer than the members retain their log for it. No point in that period can be
            restored. Earlier and later ones can.
