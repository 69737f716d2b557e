/**
 * The definitions of all flags. A value comes from the command line, else from `QUORATE_<NAME>`, else from
 * `ETCD_<NAME>`. With `--config-file`, it comes only from that YAML file, as in etcd.
 */
import { DISCOVERY_FLAGS } from "./discovery-flags.ts";
import { formerFlags, UNUSED_FLAGS } from "./etcd-flags.ts";
import { type Flag, flag } from "./flag.ts";
import { FOLLOW_FLAGS } from "./follow-flags.ts";
import { GATE_FLAGS } from "./gate-flags.ts";
import { INTEGRITY_FLAGS } from "./integrity-flags.ts";
import { nearest } from "../../src/base/nearest.ts";
import { TLS_FLAGS } from "./tls-flags.ts";

export const DEFAULT_PEER_URL = "http://localhost:2380";

const MEMBER: readonly Flag[] = [
  flag("name", "text", "default", "name of this member"),
  flag("data-dir", "text", "", "where the member keeps its data (default: <name>.quorate)"),
  flag("wal-dir", "text", "", "directory of the write-ahead log (default: below --data-dir)"),
  flag("listen-client-urls", "urls", "http://localhost:2379", "URLs to serve clients on"),
  flag("listen-peer-urls", "urls", DEFAULT_PEER_URL, "URLs to serve the other members on"),
  flag(
    "listen-client-http-urls",
    "urls",
    "",
    "URLs that serve clients HTTP only; --listen-client-urls then serves gRPC only",
  ),
  flag("listen-metrics-urls", "urls", "", "additional URLs for /metrics and the health checks"),
  flag("heartbeat-interval", "integer", "100", "milliseconds between a leader's heartbeats"),
  flag("election-timeout", "integer", "1000", "milliseconds without a leader before an election"),
  flag(
    "initial-election-tick-advance",
    "flag",
    "true",
    "shorten the first election timeout after a start",
  ),
  flag("pre-vote", "flag", "true", "ask whether an election can be won before it is called"),
  flag(
    "strict-reconfig-check",
    "flag",
    "true",
    "refuse membership changes that would cost the quorum",
  ),
  flag("max-learners", "integer", "1", "learners that the cluster may have at one time"),
  flag(
    "unsafe-no-fsync",
    "flag",
    "false",
    "do not wait for the disk: loses data when the machine stops",
  ),
];

const CLUSTER: readonly Flag[] = [
  flag(
    "initial-advertise-peer-urls",
    "urls",
    DEFAULT_PEER_URL,
    "peer URLs advertised to the other members",
  ),
  flag("initial-cluster", "text", "", "members of a new cluster: name=peer-url,name=peer-url"),
  flag("initial-cluster-state", "text", "new", "new, or existing to join a running cluster"),
  flag(
    "initial-cluster-token",
    "text",
    "etcd-cluster",
    "distinguishes clusters that use the same URLs",
  ),
  flag(
    "advertise-client-urls",
    "urls",
    "http://localhost:2379",
    "client URLs advertised to clients",
  ),
  flag(
    "boot-dir",
    "text",
    "",
    "directory in which an operator puts <name>.json, which replaces --initial-cluster",
  ),
  flag(
    "force-new-cluster",
    "flag",
    "false",
    "make this member, with its data, the only member of a new cluster; for one start",
  ),
];

const LIMITS: readonly Flag[] = [
  flag(
    "snapshot-count",
    "integer",
    "10000",
    "accepted without effect; state is written to disk by size and time",
  ),
  flag("snapshot-catchup-entries", "integer", "5000", "log entries kept for slow followers"),
  flag(
    "quota-backend-bytes",
    "integer",
    "0",
    "size of the database that raises NOSPACE; 0 is 2 GiB, negative is no limit",
  ),
  flag("auto-compaction-mode", "text", "periodic", "periodic or revision"),
  flag(
    "auto-compaction-retention",
    "text",
    "0",
    "a duration (periodic; a bare number is hours) or revisions; 0 is off",
  ),
  flag("max-request-bytes", "integer", "1572864", "largest request"),
  flag("max-txn-ops", "integer", "128", "largest number of operations in one transaction"),
  flag(
    "max-concurrent-streams",
    "integer",
    "4294967295",
    "largest number of streams on one connection",
  ),
  flag(
    "grpc-keepalive-min-time",
    "duration",
    "5s",
    "shortest time that clients may leave between pings",
  ),
  flag(
    "grpc-keepalive-interval",
    "duration",
    "2h",
    "time between the server's pings on an idle connection",
  ),
  flag(
    "grpc-keepalive-timeout",
    "duration",
    "20s",
    "time to wait for the reply to a ping before the connection is closed",
  ),
  flag(
    "compaction-batch-limit",
    "integer",
    "1000",
    "revisions that one batch of a compaction removes",
  ),
  flag(
    "compaction-sleep-interval",
    "duration",
    "10ms",
    "pause between two batches of a compaction",
  ),
  flag("watch-progress-notify-interval", "duration", "10m", "time between progress notifications"),
  flag("warning-apply-duration", "duration", "100ms", "log an apply that takes longer"),
  flag("warning-unary-request-duration", "duration", "300ms", "log a request that takes longer"),
];

const BUDGETS: readonly Flag[] = [
  flag(
    "proposal-budget-bytes",
    "integer",
    "67108864",
    "writes of clients in flight; further writes wait",
  ),
  flag(
    "store-buffer-bytes",
    "integer",
    "67108864",
    "writes not yet in the store; further writes wait",
  ),
  flag("raft-cache-bytes", "integer", "8388608", "newest log entries kept in memory"),
  flag("value-cache-bytes", "integer", "8388608", "newest values kept in memory"),
  flag(
    "response-budget-bytes",
    "integer",
    "268435456",
    "large range responses in progress; further ones wait",
  ),
  flag("watch-stream-bytes", "integer", "1048576", "events waiting on one watch stream"),
  flag("wal-segment-bytes", "integer", "67108864", "size of one file of the write-ahead log"),
  flag(
    "network-threads",
    "text",
    "auto",
    "threads for the connections of clients; auto is 2 with four processors or more, otherwise 0",
  ),
];

const USERS: readonly Flag[] = [
  flag(
    "auth-token",
    "text",
    "simple",
    "simple, or jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m",
  ),
  flag("auth-token-ttl", "integer", "300", "seconds after which an unused simple token expires"),
  flag("bcrypt-cost", "integer", "10", "cost of a password's hash, 4 to 31: each step doubles it"),
];

const OBSERVE: readonly Flag[] = [
  flag("metrics", "text", "basic", "basic or extensive (adds grpc_server_handling_seconds)"),
  flag("log-level", "text", "info", "debug, info, warn, error, fatal or panic"),
  flag(
    "log-format",
    "text",
    "",
    "json or console (default: console on a terminal, json elsewhere)",
  ),
  flag("log-outputs", "list", "default", "default, stdout, stderr or file paths, comma-separated"),
  flag("host-whitelist", "list", "*", "host names accepted in HTTP requests without TLS"),
  flag("cors", "list", "*", "origins allowed to use the HTTP API"),
  flag("enable-grpc-gateway", "flag", "true", "serve JSON under /v3 on the client port"),
  flag(
    "config-file",
    "text",
    "",
    "YAML file with these names as keys; other flags and the environment are then ignored",
  ),
];

/** Sections of --help, in its order. */
export const FLAG_SECTIONS: readonly (readonly [title: string, flags: readonly Flag[]])[] = [
  ["Member", MEMBER],
  ["Cluster", CLUSTER],
  ["Discovery", DISCOVERY_FLAGS],
  ["TLS", TLS_FLAGS],
  ["Limits", LIMITS],
  ["Memory budgets", BUDGETS],
  ["Integrity", INTEGRITY_FLAGS],
  ["Following another cluster", FOLLOW_FLAGS],
  ["Users", USERS],
  ["Logs, metrics, HTTP", OBSERVE],
];

const CURRENT: readonly Flag[] = [
  ...FLAG_SECTIONS.flatMap(([, flags]) => flags),
  ...GATE_FLAGS,
  ...UNUSED_FLAGS,
];

export const FLAGS: ReadonlyMap<string, Flag> = new Map(
  [...CURRENT, ...formerFlags(CURRENT)].map((each) => [each.name, each]),
);

/** The flag with the most similar name, for errors about unknown flags. */
export function nearestFlag(name: string): string {
  return nearest(name, FLAGS.keys());
}
