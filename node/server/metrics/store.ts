/** Metrics `etcd_mvcc_…` and `etcd_debugging_…` of the store, watchers and leases. Names, types and help texts are etcd's. */
import type { Registry } from "prom-client";
import type { WatchStore } from "../../../src/mvcc/watch/watch-store.ts";
import { expose, exposeHistogram, prefixed } from "../../../src/process/metrics.ts";
import { exponentialBounds } from "../../base/stats/histogram.ts";
import type { LeaseManager } from "../../replica/consensus/lease-manager.ts";
import type { Replica } from "../../replica/consensus/replica.ts";

interface StoreSources {
  readonly replica: Replica;
  readonly leases: LeaseManager;
  readonly watch: WatchStore;
}

export function exposeStore(registry: Registry, sources: StoreSources): void {
  exposeStateAndHashes(registry, sources);
  exposeOperations(registry, sources);
  exposeCompactions(registry, sources.replica);
  exposeWatchers(registry, sources);
  exposeWatchSendLoop(registry, sources.replica);
  exposeLeases(registry, sources);
}

function exposeStateAndHashes(registry: Registry, sources: StoreSources): void {
  const { gauge, histogram } = prefixed(registry, "");
  gauge(
    "etcd_mvcc_db_total_size_in_bytes",
    "Total size of the underlying database physically allocated in bytes.",
    () => sources.replica.space.bytes,
  );
  gauge(
    "etcd_mvcc_db_total_size_in_use_in_bytes",
    "Total size of the underlying database logically in use in bytes.",
    () => sources.replica.machine.buffer.liveBytes,
  );
  gauge(
    "etcd_mvcc_db_open_read_transactions",
    "The number of currently open read transactions",
    () => sources.replica.machine.store.pinCount,
  );
  gauge(
    "etcd_debugging_mvcc_keys_total",
    "Total number of keys.",
    () => sources.replica.machine.store.keyCount,
  );
  gauge(
    "etcd_debugging_mvcc_current_revision",
    "The current revision of store.",
    () => sources.replica.machine.store.revision,
  );
  gauge(
    "etcd_debugging_mvcc_compact_revision",
    "The revision of the last compaction in store.",
    () => sources.replica.machine.store.compactRevision,
  );
  gauge(
    "etcd_debugging_auth_revision",
    "The current revision of auth store.",
    () => sources.replica.machine.auth.revision,
  );
  histogram(
    "etcd_mvcc_hash_duration_seconds",
    "The latency distribution of storage hash operation.",
    sources.replica.stats.hashes,
  );
  histogram(
    "etcd_mvcc_hash_rev_duration_seconds",
    "The latency distribution of storage hash by revision operation.",
    sources.replica.stats.revisionHashes,
  );
}

function exposeOperations(registry: Registry, sources: StoreSources): void {
  const { gauge, counter } = prefixed(registry, "");
  counter(
    "etcd_mvcc_range_total",
    "Total number of ranges seen by this member.",
    () => sources.replica.machine.store.counts.ranges,
  );
  counter(
    "etcd_mvcc_put_total",
    "Total number of puts seen by this member.",
    () => sources.replica.machine.store.counts.puts,
  );
  counter(
    "etcd_mvcc_delete_total",
    "Total number of deletes seen by this member.",
    () => sources.replica.machine.store.counts.deletes,
  );
  counter(
    "etcd_mvcc_txn_total",
    "Total number of txns seen by this member.",
    () => sources.replica.machine.store.counts.txns,
  );
  gauge(
    "etcd_debugging_mvcc_total_put_size_in_bytes",
    "The total size of put kv pairs seen by this member.",
    () => sources.replica.machine.store.counts.putBytes,
  );
  counter(
    "etcd_debugging_mvcc_db_compaction_keys_total",
    "Total number of db keys compacted.",
    () => sources.replica.machine.store.counts.compactedRecords,
  );
}

function exposeCompactions(registry: Registry, { stats }: Replica): void {
  const { compactions } = stats;
  const { histogram } = prefixed(registry, "etcd_debugging_mvcc_");
  histogram(
    "db_compaction_pause_duration_milliseconds",
    "Bucketed histogram of db compaction pause duration.",
    compactions.pauses,
  );
  histogram(
    "db_compaction_total_duration_milliseconds",
    "Bucketed histogram of db compaction total duration.",
    compactions.totals,
  );
  histogram(
    "index_compaction_pause_duration_milliseconds",
    "Bucketed histogram of index compaction pause duration.",
    compactions.indexPauses,
  );
  expose(
    registry,
    "gauge",
    "etcd_debugging_mvcc_db_compaction_last",
    "The unix time of the last db compaction. Resets to 0 on start.",
    () => compactions.lastAt,
  );
}

function exposeWatchSendLoop(registry: Registry, { stats }: Replica): void {
  const { watches } = stats;
  const { histogram } = prefixed(registry, "etcd_debugging_server_watch_send_loop_");
  histogram(
    "watch_stream_duration_seconds",
    "The total duration in seconds of running through the send loop watch stream response all events.",
    watches.events,
  );
  histogram(
    "watch_stream_duration_per_event_seconds",
    "The average duration in seconds of running through the send loop watch stream response, per event.",
    watches.perEvent,
  );
  histogram(
    "control_stream_duration_seconds",
    "The total duration in seconds of running through the send loop control stream response.",
    watches.control,
  );
  histogram(
    "progress_duration_seconds",
    "The total duration in seconds of running through the progress loop control stream response.",
    watches.progress,
  );
}

function exposeWatchers(registry: Registry, sources: StoreSources): void {
  const { gauge, counter } = prefixed(registry, "etcd_debugging_mvcc_");
  gauge("watch_stream_total", "Total number of watch streams.", () => sources.watch.streamCount);
  gauge("watcher_total", "Total number of watchers.", () => sources.watch.watcherCount);
  gauge(
    "slow_watcher_total",
    "Total number of unsynced slow watchers.",
    () => sources.watch.slowWatcherCount,
  );
  gauge(
    "pending_events_total",
    "Total number of pending events to be sent.",
    () => sources.watch.backlog().pendingEvents,
  );
  counter(
    "events_total",
    "Total number of events sent by this member.",
    () => sources.watch.eventsDelivered,
  );
}

function exposeLeases(registry: Registry, sources: StoreSources): void {
  const { counter } = prefixed(registry, "etcd_debugging_");
  counter(
    "lease_granted_total",
    "The total number of granted leases.",
    () => sources.replica.machine.lessor.grantedCount,
  );
  counter(
    "lease_revoked_total",
    "The total number of revoked leases.",
    () => sources.replica.machine.lessor.revokedCount,
  );
  counter(
    "lease_renewed_total",
    "The number of renewed leases seen by the leader.",
    () => sources.leases.renewedCount,
  );
  counter(
    "server_lease_expired_total",
    "The total number of expired leases.",
    () => sources.leases.expiredCount,
  );
  exposeHistogram(
    registry,
    "etcd_debugging_lease_ttl_total",
    "Bucketed histogram of lease TTLs.",
    () => {
      const { grantedCount, grantedSeconds, grantedTtls } = sources.replica.machine.lessor;
      return {
        bounds: TTL_BOUNDS,
        counts: grantedTtls,
        sum: grantedSeconds,
        count: grantedCount,
      };
    },
  );
}

/** The bucket bounds of `Lessor.grantedTtls`, in seconds. */
const TTL_BOUNDS = exponentialBounds(1, 2, 24);
