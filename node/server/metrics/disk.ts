/** Metrics `etcd_disk_…` of the WAL and the store. Names, types and buckets are etcd's. */
import type { Registry } from "prom-client";
import { exposeHistogram, prefixed } from "../../../src/process/metrics.ts";
import type { Replica } from "../../replica/consensus/replica.ts";

export function exposeDisk(registry: Registry, replica: Replica): void {
  const { stats } = replica;
  const { gauge, histogram } = prefixed(registry, "etcd_disk_");
  // etcd times the write and the fsync separately. Here they are one step, so both metrics show the same histogram.
  histogram(
    "wal_fsync_duration_seconds",
    "The latency distributions of durable WAL writes. Write and fsync are one step.",
    stats.logWrites,
  );
  histogram(
    "wal_write_duration_seconds",
    "The latency distributions of durable WAL writes. Write and fsync are one step.",
    stats.logWrites,
  );
  histogram(
    "backend_commit_duration_seconds",
    "The latency distributions of commit called by backend.",
    stats.storeCommits,
  );
  // A commit of etcd's database has several phases. This store has only the write.
  exposeHistogram(
    registry,
    "etcd_debugging_disk_backend_commit_write_duration_seconds",
    "The latency distributions of commit.write called by bboltdb backend.",
    () => stats.storeCommits,
  );
  histogram(
    "backend_defrag_duration_seconds",
    "The latency distribution of backend defragmentation.",
    stats.defragmentations,
  );
  histogram(
    "backend_snapshot_duration_seconds",
    "The latency distribution of backend snapshots.",
    stats.snapshots,
  );
  gauge(
    "defrag_inflight",
    "Whether or not defrag is active on the member. 1 means active, 0 means not.",
    () => (stats.defragmenting > 0 ? 1 : 0),
  );
  // This is a gauge in etcd, although it only increases.
  gauge(
    "wal_write_bytes_total",
    "Total number of bytes written in WAL.",
    () => replica.wal.counters.bytes,
  );
}
