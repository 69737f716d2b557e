/** Flags of etcd 3.5, 3.6 and 3.7 that have no effect on a Quorate member, and former names of those that have one. */
import { type Flag, formerName, ignored } from "./flag.ts";

/** A member logs a warning for each of these flags, and rejects values that etcd would reject. */
export const UNUSED_FLAGS: readonly Flag[] = [
  // Quorate has its own storage engine, sockets and log files, and no tracer.
  ...ignored("text", "backend-bbolt-freelist-type", "logger", "log-rotation-config-json"),
  ...ignored("text", "distributed-tracing-address", "distributed-tracing-service-name"),
  ...ignored("text", "distributed-tracing-instance-id"),
  ...ignored("integer", "backend-batch-limit", "max-snapshots", "max-wals"),
  ...ignored("integer", "bootstrap-defrag-threshold-megabytes"),
  ...ignored("integer", "distributed-tracing-sampling-rate"),
  ...ignored("duration", "backend-batch-interval"),
  ...ignored("duration", "raft-read-timeout", "raft-write-timeout", "downgrade-check-time"),
  ...ignored("flag", "enable-pprof", "enable-distributed-tracing", "enable-log-rotation"),
  ...ignored("flag", "memory-mlock", "socket-reuse-address", "socket-reuse-port"),
  // The v2 API and its proxy, which etcd 3.6 has removed.
  ...ignored("flag", "enable-v2"),
  ...ignored("text", "experimental-enable-v2v3", "v2-deprecation", "proxy"),
  ...ignored("integer", "proxy-failure-wait", "proxy-refresh-interval", "proxy-dial-timeout"),
  ...ignored("integer", "proxy-write-timeout", "proxy-read-timeout"),
  // Flags that etcd itself has ignored since version 0.5.
  ...ignored("void", "cluster-active-size", "cluster-remove-delay", "cluster-sync-interval"),
  ...ignored("void", "config", "force", "max-result-buffer", "max-retry-attempts"),
  ...ignored("void", "peer-heartbeat-interval", "peer-election-timeout", "retry-interval"),
  ...ignored("void", "snapshot", "v", "vv", "test.coverprofile", "test.outputdir"),
  // Discovery retries without a limit, and its client checks its connections itself.
  ...ignored("text", "discovery-proxy", "discovery-fallback"),
  ...ignored("duration", "discovery-keepalive-time", "discovery-keepalive-timeout"),
];

/** `--experimental-X` of etcd 3.5 and 3.6 became `--X`. */
const FORMERLY_EXPERIMENTAL: readonly string[] = [
  "bootstrap-defrag-threshold-megabytes",
  "compact-hash-check-time",
  "compaction-batch-limit",
  "compaction-sleep-interval",
  "corrupt-check-time",
  "distributed-tracing-address",
  "distributed-tracing-instance-id",
  "distributed-tracing-sampling-rate",
  "distributed-tracing-service-name",
  "downgrade-check-time",
  "enable-distributed-tracing",
  "memory-mlock",
  "peer-skip-client-san-verification",
  "snapshot-catchup-entries",
  "warning-apply-duration",
  "warning-unary-request-duration",
  "watch-progress-notify-interval",
];

const FORMER_NAMES: ReadonlyMap<string, string> = new Map([
  ...FORMERLY_EXPERIMENTAL.map((name): [string, string] => [`experimental-${name}`, name]),
  // The spelling in configuration files of etcd 3.5 and 3.6.
  ["experimental-snapshot-catch-up-entries", "snapshot-catchup-entries"],
]);

/** The former names of `flags`. */
export function formerFlags(flags: readonly Flag[]): Flag[] {
  const byName = new Map(flags.map((each) => [each.name, each]));
  return Array.from(FORMER_NAMES).flatMap(([former, name]) => {
    const current = byName.get(name);
    return current === undefined ? [] : [formerName(former, current)];
  });
}

const WRITE_TRUSTED = ": write trusted-ca-file, which requires certificates";

/** Keys in configuration files for older versions of etcd, which etcd 3.7 ignores. Each has the end of its warning. */
export const OLDER_KEYS: ReadonlyMap<string, string> = new Map([
  ["debug", ": write log-level"],
  ["log-package-levels", ": write log-level"],
  ["log-output", ": write log-outputs"],
  ["ca-file", WRITE_TRUSTED],
  ["peer-ca-file", WRITE_TRUSTED],
  ["client-transport-security.ca-file", WRITE_TRUSTED],
  ["peer-transport-security.ca-file", WRITE_TRUSTED],
  ["experimental-max-learners", ": write max-learners"],
  ["experimental-backend-bbolt-freelist-type", ""],
  ["experimental-wait-cluster-ready-timeout", ""],
]);
