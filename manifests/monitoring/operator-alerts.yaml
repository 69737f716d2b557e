# Alerts that use the metrics of the operator and of its archivers. Tested by test/conformance/operator-alerts.test.ts.
# Generated from operator/alerts by `npm run generate`. Do not edit.
groups:
  - name: quorate-operator
    rules:
      - alert: QuorateOperatorDown
        expr: |
          max by (cluster, namespace, job) (last_over_time(quorate_operator_leader[1d]))
            unless on (cluster, namespace, job) quorate_operator_leader == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: No replica of the operator is active.
          description: The members keep serving. But no backups are made, and no member is replaced, restarted or added. Check the
            pods of the Deployment and their logs.
  - name: quorate-conditions
    rules:
      - alert: QuorateClusterStalled
        expr: |
          max by (cluster, namespace, quorate_io_cluster, reason) (label_replace(last_over_time(quorate_operator_condition{kind=~"QuorateCluster", condition="Stalled", status=~"True"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The operator cannot continue with a cluster until you act.
          description: kubectl quorate status {{ $labels.quorate_io_cluster }} -n {{ $labels.namespace }} says what to do.
      - alert: QuorateClusterNotReady
        expr: |
          (
            max by (cluster, namespace, quorate_io_cluster) (label_replace(last_over_time(quorate_operator_condition{kind=~"QuorateCluster", condition="Ready", status=~"False|Unknown", reason!~"AwaitWindow"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
            or max by (cluster, namespace, quorate_io_cluster) (label_replace(last_over_time(quorate_operator_condition{kind=~"QuorateCluster", condition="Degraded", status=~"True"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
          )
          unless max by (cluster, namespace, quorate_io_cluster) (label_replace(last_over_time(quorate_operator_condition{kind=~"QuorateCluster", condition="Ready", reason=~"Hibernating|Frozen"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
          unless max by (cluster, namespace, quorate_io_cluster) (label_replace(last_over_time(quorate_operator_condition{kind=~"QuorateCluster", condition="Reconciling", reason=~"Paused"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: A cluster has not been ready for 30 minutes.
          description: A member is unhealthy, or a change is taking long. kubectl quorate status {{ $labels.quorate_io_cluster }}
            -n {{ $labels.namespace }} says what to do.
      - alert: QuorateQuorumLost
        expr: |
          max by (cluster, namespace, quorate_io_cluster) (label_replace(last_over_time(quorate_operator_condition{kind=~"QuorateCluster", condition="QuorumLost", status=~"True"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
        labels:
          severity: critical
        annotations:
          summary: A cluster has lost its quorum, and the operator does not recover it unasked.
          description: It accepts no writes. Do not delete any volume. kubectl quorate status {{ $labels.quorate_io_cluster }} -n
            {{ $labels.namespace }} says what to do.
      - alert: QuorateMembersDiffer
        expr: |
          max by (cluster, namespace, quorate_io_cluster) (label_replace(last_over_time(quorate_operator_cluster_members_differ[5m]), "namespace", "$1", "exported_namespace", "(.+)")) == 1
        labels:
          severity: critical
        annotations:
          summary: The operator has found that members hold different data.
          description: Unless a majority has outvoted it, a member with wrong data keeps serving. kubectl quorate status {{
            $labels.quorate_io_cluster }} -n {{ $labels.namespace }} says what to do.
      - alert: QuorateAccessAtRisk
        expr: |
          max by (cluster, namespace, quorate_io_cluster, reason) (label_replace(last_over_time(quorate_operator_condition{kind=~"QuorateCluster", condition="AccessAtRisk", status=~"True"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Someone may have more access to a cluster than its spec suggests.
          description: kubectl quorate status {{ $labels.quorate_io_cluster }} -n {{ $labels.namespace }} says what to do.
      - alert: QuorateClusterNeedsAttention
        expr: |
          max by (cluster, namespace, quorate_io_cluster, condition, reason) (label_replace(last_over_time(quorate_operator_condition{kind=~"QuorateCluster", condition="MemoryPressure", status=~"True"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
          or max by (cluster, namespace, quorate_io_cluster, condition, reason) (label_replace(last_over_time(quorate_operator_condition{kind=~"QuorateCluster", condition="SpaceLow", status=~"True"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
          or max by (cluster, namespace, quorate_io_cluster, condition, reason) (label_replace(last_over_time(quorate_operator_condition{kind=~"QuorateCluster", condition="TLSReady", reason=~"AwaitCertificate|RefusedCertificate|CertificateExpired"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
          or max by (cluster, namespace, quorate_io_cluster, condition, reason) (label_replace(last_over_time(quorate_operator_condition{kind=~"QuorateCluster", condition="Following", reason=~"SourceFails|TooFarBehind|Diverged"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: A cluster has a problem that the operator does not solve.
          description: The condition {{ $labels.condition }} has the reason {{ $labels.reason }}. kubectl quorate status {{
            $labels.quorate_io_cluster }} -n {{ $labels.namespace }} says what to do.
      - alert: QuorateResourceStalled
        expr: |
          max by (cluster, namespace, quorate_io_cluster, kind, name, reason) (label_replace(last_over_time(quorate_operator_condition{kind=~"Quorate(Backup|BackupSchedule|BackupStore|Task|User)", condition="Stalled", status=~"True"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
          unless ignoring (reason) max by (cluster, namespace, quorate_io_cluster, kind, name) (label_replace(last_over_time(quorate_operator_condition{kind=~"QuorateBackup", condition="Failed", status=~"True"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A user, task, backup, schedule, or backup store has failed, or waits for you to act.
          description: kubectl describe {{ $labels.kind }} {{ $labels.name }} -n {{ $labels.namespace }} says why.
      - alert: QuorateResourceNotReady
        expr: |
          (
            max by (cluster, namespace, quorate_io_cluster, kind, name) (label_replace(last_over_time(quorate_operator_condition{kind=~"Quorate(Backup|BackupSchedule|BackupStore|Task|User)", condition="Ready", status=~"False|Unknown", reason!~"ClusterNotReady"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
            or max by (cluster, namespace, quorate_io_cluster, kind, name) (label_replace(last_over_time(quorate_operator_condition{kind=~"QuorateBackup", condition="Reconciling", status=~"True", reason!~"Running|Hibernating|ClusterBusy"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
          )
          unless max by (cluster, namespace, quorate_io_cluster, kind, name) (label_replace(last_over_time(quorate_operator_condition{kind=~"Quorate(Backup|BackupSchedule|BackupStore|Task|User)", condition="Stalled", status=~"True"}[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: The operator has tried a user, backup, or backup store for 30 minutes without success.
          description: Something that it needs may be missing or unreachable. kubectl describe {{ $labels.kind }} {{ $labels.name
            }} -n {{ $labels.namespace }} says why.
  - name: quorate-backups
    rules:
      - alert: QuorateBackupUnhealthy
        expr: |
          min by (cluster, namespace, quorate_io_cluster) (label_replace(last_over_time(quorate_operator_cluster_backup_healthy[5m]), "namespace", "$1", "exported_namespace", "(.+)")) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A cluster's newest backup is older than its schedules allow.
          description: The last backup failed, or none was created when it was due. The condition BackupHealthy of the
            QuorateCluster names the backup or schedule and the reason.
      - alert: QuorateBackupOld
        expr: |
          time() - max by (cluster, namespace, quorate_io_cluster, schedule) (label_replace(last_over_time(quorate_operator_schedule_last_success_timestamp_seconds[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
            > 3 * max by (cluster, namespace, quorate_io_cluster, schedule) (label_replace(last_over_time(quorate_operator_schedule_interval_seconds[5m]), "namespace", "$1", "exported_namespace", "(.+)"))
        for: 15m
        labels:
          severity: critical
        annotations:
          summary: The newest backup of a schedule is older than three of its intervals.
          description: If the cluster is lost, everything written since then is lost. kubectl describe qbs shows the last backup
            and its error.
  - name: quorate-archives
    rules:
      - alert: QuorateArchiveUnhealthy
        expr: |
          min by (cluster, namespace, quorate_io_cluster) (label_replace(last_over_time(quorate_operator_cluster_archive_ready[5m]), "namespace", "$1", "exported_namespace", "(.+)")) == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A cluster's archive is not ready for a point-in-time restore.
          description: Its latest changes are not archived, or a test restore failed or is overdue. The condition ArchiveReady of
            the QuorateCluster says which, and why.
      - alert: QuorateHistoryLeftBehind
        expr: |
          max by (cluster, namespace, quorate_io_cluster) (label_replace(last_over_time(quorate_operator_cluster_history_left_behind[5m]), "namespace", "$1", "exported_namespace", "(.+)")) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A cluster does not have the data that another cluster has left in its archive or its folder of backups.
          description: The cluster has probably started empty after a disaster. The condition HistoryLeftBehind of the
            QuorateCluster has the commands to restore that data, or to dismiss it.
      - alert: QuorateArchiveBehind
        expr: |
          min_over_time(quorate_archive_lag_seconds[10m]) > 60
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: The latest changes of a cluster are not archived.
          description: If the cluster is lost, so are these changes. The archiver's log says why the store rejects uploads, or why
            no member answers.
      - alert: QuorateArchiveGap
        expr: |
          increase(quorate_archive_gaps_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: Some changes of a cluster were never archived.
          description: The archiver was down or too slow, and the members no longer had the log for it. No point in that period
            can be restored. Earlier and later ones can.
