# Alerts for a Quorate cluster. Those that use etcd's metrics also work for an etcd cluster whose job name matches.
# A job of a PodMonitor is called NAMESPACE/NAME. Tested by test/conformance/alerts.test.ts.
# Generated from operator/alerts by `npm run generate`. Do not edit.
groups:
  - name: quorate-cluster
    rules:
      - alert: QuorateMembersDown
        expr: |
          min without (instance, pod, quorate_io_role) (
            up{container="quorate"} or up{job=~".*(etcd|quorate).*", job!="quorate-operator", container!="operator"}
          ) == 0
          or
          count without (To) (
            sum without (instance, pod, quorate_io_role) (rate(etcd_network_peer_sent_failures_total{job=~".*(etcd|quorate).*|.+/.+"}[2m])) > 0.01
          )
        for: 20m
        labels:
          severity: warning
        annotations:
          summary: A member is down, or the other members cannot reach it.
          description: The cluster keeps serving while a majority of its members is up. Check the member's process and the network
            between the members. Replace the member if its disk is lost.
      - alert: QuorateInsufficientMembers
        expr: |
          avg without (instance, pod, quorate_io_role) (
            up{container="quorate"} or up{job=~".*(etcd|quorate).*", job!="quorate-operator", container!="operator"}
          ) <= 0.5
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: Fewer members are up than a quorum needs.
          description: The cluster accepts no writes and no linearizable reads. Start the missing members again; do not delete any
            data.
      - alert: QuorateNoLeader
        expr: |
          etcd_server_has_leader{job=~".*(etcd|quorate).*|.+/.+"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A member has no leader.
          description: The member rejects linearizable requests. If every member reports this, the cluster has lost its quorum; if
            only one does, it is cut off from the others.
      - alert: QuorateHighNumberOfLeaderChanges
        expr: |
          increase((
            max without (instance, pod, quorate_io_role) (etcd_server_leader_changes_seen_total{job=~".*(etcd|quorate).*|.+/.+"})
            or 0 * absent(etcd_server_leader_changes_seen_total{job=~".*(etcd|quorate).*|.+/.+"})
          )[15m:1m]) >= 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The leader changed at least four times within 15 minutes.
          description: Each change fails the writes in progress. Usual causes are a slow disk, too little CPU, a network that
            loses packets, or an election timeout that is too short for the network.
      - alert: QuorateTargetsMissing
        expr: |
          max without (instance, pod, quorate_io_role) (quorate_members{job=~".*(etcd|quorate).*|.+/.+"})
            > count without (instance, pod, quorate_io_role) (
              up{container="quorate"} or up{job=~".*(etcd|quorate).*", job!="quorate-operator", container!="operator"}
            )
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The cluster has more members than Prometheus scrapes.
          description: "On Kubernetes, a member has no running pod. Elsewhere, a member was added without being monitored: add it
            to the scrape targets."
      - alert: QuorateFollowerFarBehind
        expr: |
          max without (instance, pod, quorate_io_role) (quorate_follower_lag_entries{job=~".*(etcd|quorate).*|.+/.+"}) > 5000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member is thousands of entries behind the leader and is not catching up.
          description: Writes cannot rely on this member. If the leader no longer has the missing entries, it sends a snapshot
            instead. Check the member's disk and network.
      - alert: QuorateStateTransfersFailing
        expr: |
          sum without (instance, pod, quorate_io_role) (increase(etcd_network_snapshot_send_failures{job=~".*(etcd|quorate).*|.+/.+"}[15m])) > 2
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A member that is far behind is not receiving its snapshot.
          description: "The logs of the leader and of the member give the reason: often the member's disk is full, the network
            fails, or another snapshot is still being sent."
      - alert: QuorateStandbyBehind
        expr: |
          max without (instance, pod, quorate_io_role, state) (quorate_follow_state{job=~".*(etcd|quorate).*|.+/.+", state="following"}) == 1
            unless min without (instance, pod, quorate_io_role) (quorate_follow_lag_seconds{job=~".*(etcd|quorate).*|.+/.+"}) < 60
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A cluster that follows another one is more than a minute behind.
          description: If it had to take over now, the latest writes would be lost. "quorate ctl follow status" says why it cannot
            read the other cluster.
      - alert: QuorateStandbyDiffers
        expr: |
          max without (instance, pod, quorate_io_role, state) (quorate_follow_state{job=~".*(etcd|quorate).*|.+/.+", state="diverged"}) == 1
        labels:
          severity: critical
        annotations:
          summary: A standby's data differs from that of the cluster it follows.
          description: It has stopped following. Check that the other cluster has lost no data, and then recreate this one.
      - alert: QuorateTwoWriters
        expr: |
          max without (instance, pod, quorate_io_role, evidence) (quorate_follow_second_writer{job=~".*(etcd|quorate).*|.+/.+", evidence="writes"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Two clusters with the same history both take writes.
          description: 'Their data is diverging. "quorate ctl follow status" names the other cluster: stop one of the two.'
      - alert: QuorateWriterUnconfirmed
        expr: |
          max without (instance, pod, quorate_io_role, evidence) (quorate_follow_second_writer{job=~".*(etcd|quorate).*|.+/.+", evidence!="writes"}) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A cluster cannot determine whether the cluster at its --follow-endpoints also accepts writes.
          description: '"quorate ctl follow status" says why. Make sure that only one of them is used, and remove the flag if the
            other cluster is gone for good.'
      - alert: QuorateClusterCutOff
        expr: |
          max without (instance, pod, quorate_io_role) (quorate_follow_cut_off{job=~".*(etcd|quorate).*|.+/.+"}) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A cluster no longer receives changes, usually because another one has taken over.
          description: It refuses watches and linearizable reads. Move its clients, and delete it or make it follow the cluster
            that takes writes.
      - alert: QuorateMembersDiffer
        expr: |
          sum without (instance, pod, quorate_io_role) (increase(quorate_integrity_differences_total{job=~".*(etcd|quorate).*|.+/.+"}[1h])) > 0
          or sum without (instance, pod, quorate_io_role, state) (quorate_server_state{job=~".*(etcd|quorate).*|.+/.+", state="outvoted"}) > 0
        labels:
          severity: critical
        annotations:
          summary: A comparison found that members hold different data.
          description: The members' logs name the member that differs from the majority. It serves no data until you replace it,
            or until --corruption-repair has rebuilt it from the others.
      - alert: QuorateMemberSidelined
        expr: |
          quorate_integrity_suspended{job=~".*(etcd|quorate).*|.+/.+"} + quorate_integrity_kept_out{job=~".*(etcd|quorate).*|.+/.+"} > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: A member neither votes nor serves, because its disk does not match the cluster.
          description: Its disk is empty, is an older copy, or has a different history from the majority. Its log and `quorate ctl
            doctor` say which. Save the disk before you erase it.
      - alert: QuorateMemberImpaired
        expr: |
          max without (cause) (quorate_server_impaired{job=~".*(etcd|quorate).*|.+/.+"}) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A member is much slower than its peers, and clients avoid it.
          description: The cluster tolerates one less failure. `quorate ctl doctor` says whether its disk, its network, or its CPU
            is the cause.
      - alert: QuorateMemberRebuilt
        expr: |
          quorate_integrity_rebuilt{job=~".*(etcd|quorate).*|.+/.+"} == 1
        labels:
          severity: warning
        annotations:
          summary: A member was rebuilt from the other members because its data was damaged.
          description: The member is serving again. Its log names the damaged file and position. Find the cause, and replace the
            disk if it happens again.
      - alert: QuorateAlarmCorrupt
        expr: |
          max without (instance, pod, quorate_io_role) (quorate_alarm{job=~".*(etcd|quorate).*|.+/.+", alarm="CORRUPT"}) == 1
        labels:
          severity: critical
        annotations:
          summary: "The CORRUPT alarm is raised: a member's data is damaged, or differs from that of the others."
          description: All members reject writes. Their logs name the member and the difference.
  - name: quorate-requests
    rules:
      - alert: QuorateHighNumberOfFailedGRPCRequests
        expr: |
          100 * sum without (grpc_type, grpc_code) (
            rate(grpc_server_handled_total{job=~".*(etcd|quorate).*|.+/.+", grpc_service=~"(etcdserver|v3lock|v3election)pb.+", grpc_code=~"Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m])
          )
          / sum without (grpc_type, grpc_code) (rate(grpc_server_handled_total{job=~".*(etcd|quorate).*|.+/.+", grpc_service=~"(etcdserver|v3lock|v3election)pb.+"}[5m])) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: More than 1% of a method's requests fail.
          description: Errors caused by clients are not counted. The label grpc_code of grpc_server_handled_total shows how the
            requests fail.
      - alert: QuorateHighNumberOfFailedGRPCRequests
        expr: |
          100 * sum without (grpc_type, grpc_code) (
            rate(grpc_server_handled_total{job=~".*(etcd|quorate).*|.+/.+", grpc_service=~"(etcdserver|v3lock|v3election)pb.+", grpc_code=~"Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m])
          )
          / sum without (grpc_type, grpc_code) (rate(grpc_server_handled_total{job=~".*(etcd|quorate).*|.+/.+", grpc_service=~"(etcdserver|v3lock|v3election)pb.+"}[5m])) > 5
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: More than 5% of a method's requests fail.
          description: Errors caused by clients are not counted. The label grpc_code of grpc_server_handled_total shows how the
            requests fail.
      - alert: QuorateGRPCRequestsSlow
        expr: |
          histogram_quantile(0.99, sum without (grpc_type) (
            rate(grpc_server_handling_seconds_bucket{job=~".*(etcd|quorate).*|.+/.+", grpc_service=~"(etcdserver|v3lock|v3election)pb.+", grpc_type="unary", grpc_method!~"Defragment|Hash|HashKV|Lock|Campaign"}[5m])
          )) > 0.15
          or
          histogram_quantile(0.99, sum without (success) (
            rate(etcd_server_request_duration_seconds_bucket{job=~".*(etcd|quorate).*|.+/.+", type=~"Range|Put|DeleteRange|Txn|ReadonlyTxn|LeaseGrant|LeaseRevoke"}[5m])
          )) > 0.15
          unless on (job, instance) grpc_server_handling_seconds_count{job=~".*(etcd|quorate).*|.+/.+"}
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: The slowest 1% of a method's requests take more than 150 ms.
          description: quorate_slow_requests_total and the log lines 'a request took long' show where the time goes.
      - alert: QuorateHighNumberOfFailedProposals
        expr: |
          rate(etcd_server_proposals_failed_total{job=~".*(etcd|quorate).*|.+/.+"}[15m]) > 5
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Writes fail after they were proposed to Raft.
          description: Check for leader changes and for full memory budgets.
      - alert: QuorateRequestsSlowed
        expr: |
          sum without (grpc_method) (rate(quorate_slow_requests_total{job=~".*(etcd|quorate).*|.+/.+"}[5m])) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: More than one request a second takes longer than --warning-unary-request-duration.
          description: "The label 'phase' shows where most of the time goes: queue (the member's event loop), log (its disk),
            replicate (the other members or the network), apply, read, respond."
      - alert: QuorateBudgetNearlyFull
        expr: |
          quorate_budget_used_bytes{job=~".*(etcd|quorate).*|.+/.+", budget!~"reply-slots|disk-reads|read-ahead|raft-cache|value-cache"} / quorate_budget_limit_bytes{job=~".*(etcd|quorate).*|.+/.+"} > 0.9
          or quorate_budget_waiting{job=~".*(etcd|quorate).*|.+/.+", budget="responses"} > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A memory budget, or a client's share of it, is nearly full.
          description: When it is full, calls wait for their turns. Slow down the clients, read ranges in pages, or raise the
            budget.
      - alert: QuorateApplyBehind
        expr: |
          quorate_apply_backlog_entries{job=~".*(etcd|quorate).*|.+/.+"} > 4000
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The member has thousands of committed entries that it has not applied yet.
          description: With more than 5000 of them, new writes wait. Usual causes are writes that change very many keys, or too
            little CPU.
      - alert: QuorateClientsRefused
        expr: |
          rate(quorate_client_connections_refused_total{job=~".*(etcd|quorate).*|.+/.+"}[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The member refuses client connections because too many are open.
          description: A client opens connections without closing them, or there are more clients than one member supports.
      - alert: QuorateLeasesLost
        expr: |
          increase(quorate_lease_ended_total{job=~".*(etcd|quorate).*|.+/.+", reason=~"leaderLost|serverSlow|memberLost"}[15m]) > 0
        labels:
          severity: warning
        annotations:
          summary: Clients have lost leases or locks because the cluster could not renew them.
          description: "'quorate ctl lease history' lists the leases, their clients, and the member that failed to renew them."
      - alert: QuorateWatchersBehind
        expr: |
          quorate_watch_backlog_revisions{job=~".*(etcd|quorate).*|.+/.+"} > 100000
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: A watcher is far behind and is not catching up.
          description: Its client reads too slowly. The watch is canceled when its revision is compacted.
  - name: quorate-resources
    rules:
      - alert: QuorateMemberCommunicationSlow
        expr: |
          histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket{job=~".*(etcd|quorate).*|.+/.+"}[5m])) > 0.15
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: A round trip between two members takes more than 150 ms.
          description: Every write waits for it. Check the network, and the CPU usage of both members.
      - alert: QuorateHighFsyncDurations
        expr: |
          histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*(etcd|quorate).*|.+/.+"}[5m])) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Writes to the write-ahead log take more than half a second.
          description: Put the write-ahead log on a disk of its own that syncs within milliseconds (--wal-dir).
      - alert: QuorateHighFsyncDurations
        expr: |
          histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*(etcd|quorate).*|.+/.+"}[5m])) > 1
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: Writes to the write-ahead log take more than a second.
          description: Put the write-ahead log on a disk of its own that syncs within milliseconds (--wal-dir).
      - alert: QuorateHighCommitDurations
        expr: |
          histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket{job=~".*(etcd|quorate).*|.+/.+"}[5m])) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The store writes its batches slowly.
          description: Batches wait in memory. When the budget store-buffer is full, new writes wait too. Check the disk of the
            data directory.
      - alert: QuorateLoopStalled
        expr: |
          histogram_quantile(0.99, rate(quorate_loop_delay_seconds_bucket{job=~".*(etcd|quorate).*|.+/.+"}[5m])) > 0.25
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The member's event loop is delayed by more than 250 ms.
          description: The member has too little CPU, because it is throttled or shares the machine, or too little memory for
            garbage collection.
      - alert: QuorateDatabaseQuotaLowSpace
        expr: |
          100 * (last_over_time(quorate_store_quota_used_bytes{job=~".*(etcd|quorate).*|.+/.+"}[5m])
            or last_over_time(etcd_mvcc_db_total_size_in_bytes{job=~".*(etcd|quorate).*|.+/.+"}[5m]))
            / (last_over_time(etcd_server_quota_backend_bytes{job=~".*(etcd|quorate).*|.+/.+"}[5m]) > 0) > 95
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: The database has nearly reached its quota.
          description: At the quota, puts are rejected. Compact and defragment, or raise --quota-backend-bytes. {{ range printf
            "topk(1, quorate_prefix_bytes{job=%q, prefix!='other'})" $labels.job | query }}The largest prefix is {{
            .Labels.prefix }} with {{ .Value | humanize1024 }}B. {{ end }}'quorate ctl usage' shows what fills the
            store.
      - alert: QuorateExcessiveDatabaseGrowth
        expr: |
          (predict_linear(quorate_store_quota_used_bytes{job=~".*(etcd|quorate).*|.+/.+"}[4h], 4 * 60 * 60)
            or predict_linear(etcd_mvcc_db_total_size_in_bytes{job=~".*(etcd|quorate).*|.+/.+"}[4h], 4 * 60 * 60))
            > (etcd_server_quota_backend_bytes{job=~".*(etcd|quorate).*|.+/.+"} > 0)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: At the current rate the database reaches its quota within four hours.
          description: Find the client that writes so much, compact more often (--auto-compaction-retention), or raise the quota.
            {{ range printf "topk(1, quorate_prefix_bytes{job=%q, prefix!='other'})" $labels.job | query }}The largest
            prefix is {{ .Labels.prefix }} with {{ .Value | humanize1024 }}B. {{ end }}'quorate ctl usage' shows what
            fills the store.
      - alert: QuorateDatabaseHighFragmentationRatio
        expr: |
          last_over_time(etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*(etcd|quorate).*|.+/.+"}[5m])
            / last_over_time(etcd_mvcc_db_total_size_in_bytes{job=~".*(etcd|quorate).*|.+/.+"}[5m]) < 0.5
          and etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*(etcd|quorate).*|.+/.+"} > 104857600
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Less than half of the space in the database files is in use.
          description: The store frees the space over time. 'quorate ctl defrag' frees it at once, and the member keeps serving
            meanwhile.
      - alert: QuorateAlarmNoSpace
        expr: |
          max without (instance, pod, quorate_io_role) (quorate_alarm{job=~".*(etcd|quorate).*|.+/.+", alarm="NOSPACE"}) == 1
        labels:
          severity: critical
        annotations:
          summary: The database has reached its quota, and puts are rejected.
          description: Compact and defragment, then run 'quorate ctl alarm disarm'. {{ range printf "topk(1,
            quorate_prefix_bytes{job=%q, prefix!='other'})" $labels.job | query }}The largest prefix is {{
            .Labels.prefix }} with {{ .Value | humanize1024 }}B. {{ end }}'quorate ctl usage' shows what fills the
            store.
      - alert: QuoratePrefixLimit
        expr: |
          max without (instance, pod, quorate_io_role) (quorate_prefix_limit_used_ratio{job=~".*(etcd|quorate).*|.+/.+"}) >= 0.9
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A prefix has reached 90% of its size limit.
          description: At the limit, writes that create or clearly enlarge a key under the prefix are rejected. 'quorate ctl
            usage' shows which clients write there. Stop the client and delete its keys, or raise the limit.
      - alert: QuorateLogFull
        expr: |
          quorate_log_full{job=~".*(etcd|quorate).*|.+/.+"} == 1
        labels:
          severity: critical
        annotations:
          summary: The disk has no space for the write-ahead log, and writes are rejected.
          description: Free some space on the disk of --wal-dir, or of the data directory without that flag. The member then
            continues by itself.
      - alert: QuorateRestartWouldTakeLong
        expr: |
          quorate_log_unreleased_entries{job=~".*(etcd|quorate).*|.+/.+"} > 200000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The store is far behind the write-ahead log.
          description: After a restart the member would have to apply all these entries again. Check the disk of the data
            directory and the metric etcd_disk_backend_commit_duration_seconds.
      - alert: QuorateCertificateExpires
        expr: |
          min without (instance, pod, quorate_io_role) (quorate_tls_certificate_expiry_seconds{job=~".*(etcd|quorate).*|.+/.+"}) < 7 * 86400
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: A certificate expires within a week.
          description: The label 'use' names the flag of its file. Replace the file; members load it without a restart.
      - alert: QuorateCertificatesNotReloaded
        expr: |
          increase(quorate_tls_reload_failures_total{job=~".*(etcd|quorate).*|.+/.+"}[1h]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Changed certificate files could not be loaded.
          description: The files cannot be read or do not match each other. The member's log names the file and the reason. The
            old certificates stay in use.
      - alert: QuorateFileDescriptorsLow
        expr: |
          process_open_fds{job=~".*(etcd|quorate).*|.+/.+"} / process_max_fds{job=~".*(etcd|quorate).*|.+/.+"} > 0.8
          and on (job, instance) etcd_server_has_leader{job=~".*(etcd|quorate).*|.+/.+"}
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: More than 80% of the process's file descriptors are in use.
          description: Raise the limit (LimitNOFILE, ulimit -n). Without free descriptors the member can open neither connections
            nor files.
