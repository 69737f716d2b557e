/**
 * Exports metrics for the parts of etcd that Quorate does not have. Their value is always 0. Without them, dashboards would show
 * empty panels, and alerts would report a missing metric.
 */
import type { Registry } from "prom-client";
import { expose, exposeHistogram } from "../../../src/process/metrics.ts";
import { exponentialBounds, Histogram } from "../../base/stats/histogram.ts";

const DISK_SECONDS = exponentialBounds(0.001, 2, 14);
const SAVE_SECONDS = exponentialBounds(0.1, 2, 10);

const COUNTS: readonly (readonly [type: "gauge" | "counter", name: string, help: string])[] = [
  // etcd's gRPC proxy.
  ["gauge", "grpc_proxy_cache_hits_total", "Total number of cache hits"],
  ["gauge", "grpc_proxy_cache_keys_total", "Total number of keys/ranges cached"],
  ["gauge", "grpc_proxy_cache_misses_total", "Total number of cache misses"],
  ["counter", "grpc_proxy_events_coalescing_total", "Total number of events coalescing"],
  ["gauge", "grpc_proxy_watchers_coalescing_total", "Total number of current watchers coalescing"],
  // etcd's store for the v2 API.
  ["counter", "debugging_store_expires_total", "Total number of expired keys."],
  [
    "counter",
    "debugging_store_watch_requests_total",
    "Total number of incoming watch requests (new or reestablished).",
  ],
  ["gauge", "debugging_store_watchers", "Count of currently active watchers."],
];

const TIMES: readonly (readonly [name: string, bounds: readonly number[], help: string])[] = [
  // etcd's database bbolt.
  [
    "debugging_disk_backend_commit_rebalance_duration_seconds",
    DISK_SECONDS,
    "The latency distributions of commit.rebalance called by bboltdb backend.",
  ],
  [
    "debugging_disk_backend_commit_spill_duration_seconds",
    DISK_SECONDS,
    "The latency distributions of commit.spill called by bboltdb backend.",
  ],
  // etcd's snapshot files .snap and .snap.db. A Quorate member writes a received snapshot directly to its store.
  [
    "debugging_snap_save_marshalling_duration_seconds",
    DISK_SECONDS,
    "The marshalling cost distributions of save called by snapshot.",
  ],
  [
    "debugging_snap_save_total_duration_seconds",
    DISK_SECONDS,
    "The total latency distributions of save called by snapshot.",
  ],
  [
    "snap_fsync_duration_seconds",
    DISK_SECONDS,
    "The latency distributions of fsync called by snap.",
  ],
  [
    "snap_db_fsync_duration_seconds",
    DISK_SECONDS,
    "The latency distributions of fsyncing .snap.db file",
  ],
  [
    "snap_db_save_total_duration_seconds",
    SAVE_SECONDS,
    "The total latency distributions of v3 snapshot save",
  ],
];

export function exposeAbsent(registry: Registry): void {
  for (const [type, name, help] of COUNTS) expose(registry, type, `etcd_${name}`, help, () => 0);
  for (const [name, bounds, help] of TIMES) {
    const empty = new Histogram(bounds);
    exposeHistogram(registry, `etcd_${name}`, help, () => empty);
  }
}
