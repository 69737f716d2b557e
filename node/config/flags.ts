/**
 * All flags of a member. A value comes from the command line, else from `QUORATE_<NAME>`, else from `ETCD_<NAME>`. With
 * `--config-file`, it comes only from that YAML file, as in etcd. 0 and negative values mean what they mean to etcd.
 */
import { nearest } from "../../src/base/nearest.ts";
import { type Flags, namesOf } from "../../src/process/flag-parser.ts";
import {
  boolean,
  choice,
  duration,
  type Flag,
  type FlagOptions,
  type FlagTable,
  type FlagValues,
  integer,
  list,
  map,
  text,
} from "../../src/process/flag.ts";
import { UNUSED_FLAGS } from "./etcd-flags.ts";
import { free, type MemberFlag, owned } from "./flag.ts";
import { logLevel, logOutputs, networkThreads } from "./flag-values.ts";
import { GATE_FLAGS } from "./gate-flags.ts";
import { prefixLimits } from "./prefix-limits.ts";
import { peerUrls, plain, urls, written } from "./urls.ts";

export const DEFAULT_PEER_URL = "http://localhost:2380";
export const DEFAULT_CLIENT_URL = "http://localhost:2379";
const KIB = 1024;
const MIB = 1024 * KIB;
const ON_USE = { checkedOnUse: true };

/** Null if the flag is not set, or empty. */
const directory = (help: string) => map(text(null, help), (path) => path || null);
/** Without a default, and null for an empty value too. */
const unset = <Value>(flag: Flag<Value>): Flag<Value | null> => ({
  ...flag,
  default: null,
  read: (given, reading) => (given === "" ? null : flag.read(given, reading)),
});

const MEMBER = {
  name: owned(text("default", "name of this member"), "name"),
  "data-dir": owned(text("", "where the member keeps its data (default: <name>.quorate; as etcd, <name>.etcd)")),
  "wal-dir": owned(directory("directory of the write-ahead log (default: below --data-dir)"), "walDir"),
  "listen-client-urls": owned(urls(DEFAULT_CLIENT_URL, "URLs to serve clients on"), "listenClientUrls"),
  "listen-peer-urls": owned(peerUrls(DEFAULT_PEER_URL, "URLs to serve the other members on"), "listenPeerUrls"),
  "listen-client-http-urls": owned(
    urls("", "URLs that serve clients HTTP only; --listen-client-urls then serves gRPC only"),
    "listenClientHttpUrls",
  ),
  "listen-metrics-urls": owned(urls("", "additional URLs for /metrics and the health checks"), "listenMetricsUrls"),
  "socket-reuse-port": free(
    unset(boolean(false, "let listeners share a port (SO_REUSEPORT), also with other programs of the same user")),
    "reusePort",
  ),
  "heartbeat-interval": owned(
    integer(100, "milliseconds between a leader's heartbeats; it may skip one for a follower that has just answered", { min: 1 }),
    "heartbeatMs",
  ),
  "election-timeout": owned(
    integer(1000, "milliseconds without a leader before an election", { min: 1, max: 50_000 }),
    "electionMs",
  ),
  "initial-election-tick-advance": free(
    boolean(true, "shorten the first election timeout after a start"),
    "initialElectionTickAdvance",
  ),
  "pre-vote": free(boolean(true, "ask whether an election can be won before it is called"), "preVote"),
  "avoid-when-impaired": free(
    boolean(true, "give up leadership and readiness, and pass clients on, while this member is much slower than its peers"),
    "avoidImpaired",
  ),
  "strict-reconfig-check": owned(boolean(true, "refuse membership changes that would cost the quorum"), "strictReconfigCheck"),
  "max-learners": owned(integer(1, "learners that the cluster may have at one time", { min: 0 }), "maxLearners"),
  "store-format": free(
    choice(["auto", "1", "2"], "auto", "1 (all releases read it), 2 (faster), or auto: 2 from 30 minutes after an upgrade"),
    "storeFormat",
  ),
  "unsafe-no-fsync": owned(boolean(false, "do not wait for the disk: loses data when the machine stops")),
};

const CLUSTER = {
  "initial-advertise-peer-urls": owned(
    plain(peerUrls(DEFAULT_PEER_URL, "peer URLs advertised to the other members")),
    "advertisePeerUrls",
  ),
  "initial-cluster": owned(text("", "members of a new cluster: name=peer-url,name=peer-url")),
  "initial-cluster-state": owned(
    choice(["new", "existing"], "new", "new, or existing to join a running cluster"),
    "initialClusterState",
  ),
  "initial-cluster-token": owned(text("etcd-cluster", "distinguishes clusters that use the same URLs"), "initialClusterToken"),
  "advertise-client-urls": owned(written(urls(DEFAULT_CLIENT_URL, "client URLs advertised to clients")), "advertiseClientUrls"),
  "boot-dir": owned(directory("directory in which an operator puts <name>.json, which replaces --initial-cluster"), "bootDir"),
  "force-new-cluster": owned(
    boolean(false, "make this member, with its data, the only member of a new cluster; for one start"),
    "forceNewCluster",
  ),
  "v2-deprecation": free(
    text("", "write-only-drop-data: adopt etcd's directory although its keys of the v2 API are lost"),
    "v2Deprecation",
  ),
};

const DISCOVERY = {
  "discovery-srv": owned(text("", "domain with SRV records that name the members of a new cluster")),
  "discovery-srv-name": free(text("", "suffix of the names of the SRV records")),
  "discovery-endpoints": owned(text("", "endpoints of another cluster, through which the members of a new one find each other")),
  "discovery-token": owned(text("", "token of the new cluster in the discovery cluster")),
  "discovery-dial-timeout": free(duration("2s", "timeout of connections to the discovery cluster", { ...ON_USE, negative: 0 })),
  "discovery-request-timeout": free(duration("5s", "timeout of requests to the discovery cluster", ON_USE)),
  "discovery-insecure-transport": free(boolean(true, "connect to the discovery cluster without TLS", ON_USE)),
  "discovery-insecure-skip-tls-verify": free(boolean(false, "accept any certificate of the discovery cluster", ON_USE)),
  "discovery-cacert": free(text("", "certificate authorities of the discovery cluster (PEM)")),
  "discovery-cert": free(text("", "client certificate for the discovery cluster (PEM)")),
  "discovery-key": free(text("", "key of --discovery-cert")),
  "discovery-user": free(text("", "name, or name:password, for the discovery cluster")),
  "discovery-password": free(text("", "password of --discovery-user")),
  discovery: owned(text("", "URL of the discovery service that etcd supports until 3.5")),
};

const TLS = {
  "cert-file": owned(text("", "server certificate for clients (PEM, with its chain)")),
  "key-file": owned(text("", "key of --cert-file")),
  "client-cert-file": owned(text("", "accepted without effect: a member never connects to itself")),
  "client-key-file": owned(text("", "key of --client-cert-file")),
  "trusted-ca-file": owned(text("", "certificate authorities of clients (PEM); requires certificates from them")),
  "client-cert-auth": owned(boolean(false, "require certificates of clients"), "clientCertAuth"),
  "client-crl-file": free(text("", "revocation list for certificates of clients (PEM or DER)")),
  "client-cert-allowed-hostname": owned(list("", "accept only certificates of clients for one of these host names")),
  "auto-tls": owned(boolean(false, "use a self-signed certificate for clients")),
  "client-allow-plaintext": owned(
    boolean(false, "https URLs also serve clients without TLS, while a cluster moves to TLS or back"),
  ),
  "peer-cert-file": owned(text("", "server certificate for the other members (PEM, with its chain)")),
  "peer-key-file": owned(text("", "key of --peer-cert-file")),
  "peer-client-cert-file": owned(text("", "client certificate for connections to other members (default: --peer-cert-file)")),
  "peer-client-key-file": owned(text("", "key of --peer-client-cert-file")),
  "peer-trusted-ca-file": owned(text("", "certificate authorities of the other members (PEM); requires certificates from them")),
  "peer-client-cert-auth": owned(boolean(false, "require certificates of the other members")),
  "peer-crl-file": free(text("", "revocation list for certificates of the other members (PEM or DER)")),
  "peer-cert-allowed-cn": owned(list("", "accept only certificates of members with one of these common names")),
  "peer-cert-allowed-hostname": owned(list("", "accept only certificates of the other members for one of these host names")),
  "peer-auto-tls": owned(boolean(false, "use a self-signed certificate for the other members")),
  "peer-allow-plaintext": owned(
    boolean(false, "https URLs also serve the other members without TLS, while a cluster moves to TLS or back"),
  ),
  "client-cert-allowed-cn": owned(list("", "accept only certificates of clients with one of these common names")),
  "peer-skip-client-san-verification": owned(
    boolean(false, "do not compare a member's address with the names in its certificate", {
      formerNames: ["experimental-peer-skip-client-san-verification"],
    }),
  ),
  "self-signed-cert-validity": free(integer(1, "years for which self-signed certificates are valid", { ...ON_USE, min: 1 })),
  "cipher-suites": free(list("", "cipher suites for TLS 1.2, by their IANA names")),
  "tls-min-version": free(text("TLS1.2", "TLS1.2 or TLS1.3")),
  "tls-max-version": free(text("", "TLS1.2 or TLS1.3 (default: the newest)")),
};

const LIMITS = {
  "snapshot-count": free(integer(10_000, "accepted without effect; state is written to disk by size and time", { min: 0 })),
  "snapshot-catchup-entries": free(
    integer(5000, "log entries kept for slow followers", {
      min: 0,
      zero: "default",
      // The second is the spelling in configuration files of etcd 3.5 and 3.6.
      formerNames: ["experimental-snapshot-catchup-entries", "experimental-snapshot-catch-up-entries"],
    }),
    "snapshotCatchUpEntries",
  ),
  "quota-backend-bytes": owned(
    integer(0, "size of the database that raises NOSPACE; 0 is 2 GiB, negative is no limit", {
      zero: 2048 * MIB,
      negative: Infinity,
    }),
    "quotaBytes",
  ),
  "prefix-limits": owned(
    map(list("", "sizes above which prefixes get no new or larger keys, such as /jobs/=100MiB,/cache/=1GiB"), prefixLimits),
    "prefixLimits",
  ),
  "auto-compaction-mode": owned(choice(["periodic", "revision"], "periodic", "periodic or revision")),
  "auto-compaction-retention": owned(text("0", "a duration (periodic; a bare number is hours) or revisions; 0 is off")),
  // With 0, etcd cannot publish itself, and never serves.
  "max-request-bytes": free(integer(1.5 * MIB, "largest request", { min: 1 }), "maxRequestBytes"),
  "max-txn-ops": free(integer(128, "largest number of operations in one transaction", { min: 0 }), "maxTxnOps"),
  "max-concurrent-streams": free(
    integer(2 ** 32 - 1, "largest number of streams on one connection", { min: 0, zero: "default" }),
    "maxConcurrentStreams",
  ),
  // Unlike in etcd, 0 means no limit: deployments rely on that, and a limit would disconnect their clients. A negative value
  // stands for what gRPC enforces if etcd passes it no limit.
  "grpc-keepalive-min-time": free(
    duration("5s", "shortest time that clients may leave between pings", { negative: 5 * 60_000 }),
    "keepaliveMinTimeMs",
  ),
  "grpc-keepalive-interval": free(duration("2h", "time between the server's pings on an idle connection")),
  "grpc-keepalive-timeout": free(duration("20s", "time to wait for the reply to a ping before the connection is closed")),
  "compaction-batch-limit": free(
    integer(1000, "revisions that one batch of a compaction removes", {
      zero: "default",
      negative: 2 ** 31 - 1, // more than any batch holds
      formerNames: ["experimental-compaction-batch-limit"],
    }),
    "compactionBatchRevisions",
  ),
  "compaction-sleep-interval": free(
    duration("10ms", "pause for each batch of a compaction, spread over the batch", {
      zero: "default",
      negative: 0,
      formerNames: ["experimental-compaction-sleep-interval"],
    }),
    "compactionSleepMs",
  ),
  "watch-progress-notify-interval": free(
    map(
      duration("10m", "time between progress notifications", {
        zero: "default",
        negative: "default",
        formerNames: ["experimental-watch-progress-notify-interval"],
      }),
      (ms) => Math.max(100, ms),
    ),
    "watchProgressMs",
  ),
  "warning-apply-duration": free(
    duration("100ms", "log an apply that takes longer", { formerNames: ["experimental-warning-apply-duration"] }),
    "warnApplyMs",
  ),
  "warning-unary-request-duration": free(
    duration("300ms", "log a request that takes longer", {
      zero: "default",
      formerNames: ["experimental-warning-unary-request-duration"],
    }),
    "warnRequestMs",
  ),
};

const BUDGETS = {
  "proposal-budget-bytes": free(integer(64 * MIB, "writes of clients in flight; further writes wait", { min: MIB })),
  "store-buffer-bytes": free(integer(64 * MIB, "writes not yet in the store; further writes wait", { min: MIB })),
  "raft-cache-bytes": free(integer(8 * MIB, "newest log entries kept in memory for followers that lack them", { min: 0 })),
  "value-cache-bytes": free(integer(8 * MIB, "newest values kept in memory", { min: 0 })),
  "response-budget-bytes": free(integer(256 * MIB, "large range responses in progress; further ones wait", { min: MIB })),
  "watch-stream-bytes": free(integer(MIB, "events waiting on one watch stream", { min: 64 * KIB })),
  "wal-segment-bytes": free(integer(64 * MIB, "largest size of a write-ahead log file", { min: 4 * MIB }), "walSegmentBytes"),
  "network-threads": free(
    map(text("auto", "number of threads that handle the connections of clients; auto means none"), networkThreads),
    "networkThreads",
  ),
};

const INTEGRITY = {
  "corrupt-check-time": free(
    duration("0s", "time between comparisons of all members' data; 0 is off", {
      sign: "notNegative",
      formerNames: ["experimental-corrupt-check-time"],
    }),
  ),
  "compact-hash-check-time": free(
    duration("1m", "time between comparisons of compaction hashes, with the feature gate CompactHashCheck", {
      ...ON_USE,
      sign: "notNegative",
      formerNames: ["experimental-compact-hash-check-time"],
    }),
  ),
  "feature-gates": free(text("", "etcd's feature gates, such as InitialCorruptCheck=true,CompactHashCheck=true")),
  "corruption-repair": free(
    boolean(false, "rebuild this member from its peers when its data is damaged, instead of stopping"),
    "corruptionRepair",
  ),
  "scrub-interval": free(
    duration("24h", "time in which the member reads and checks all its data once; 0 is off", { sign: "notNegative" }),
  ),
};

/** These have no effect in a cluster that follows no other. */
const FOLLOW = {
  "follow-endpoints": owned(plain(urls("", "client URLs of the cluster that this one follows"))),
  "follow-trusted-ca-file": owned(text("", "certificate authorities of that cluster (PEM)")),
  "follow-cert-file": owned(text("", "client certificate for that cluster (PEM)")),
  "follow-key-file": owned(text("", "key of --follow-cert-file")),
  "follow-server-name": owned(text("", "name in that cluster's certificates, if it is not the host of the URL")),
  "follow-user": owned(text("", "user with the role root, if that cluster has authentication")),
  "follow-password-file": owned(text("", "file with the password of --follow-user")),
  "follow-max-staleness": owned(
    duration("0s", "refuse reads when this cluster is further behind; 0 is no limit", { sign: "notNegative", zero: Infinity }),
  ),
};

const USERS = {
  "auth-token": free(text("simple", "simple, or jwt,sign-method=RS256,priv-key=FILE,pub-key=FILE,ttl=5m")),
  "auth-token-ttl": free(integer(300, "seconds after which an unused simple token expires", { min: 0, zero: "default" })),
  "bcrypt-cost": free(integer(10, "cost of a password's hash, 4 to 31: each step doubles it", { min: 0 })),
};

const OBSERVE = {
  metrics: free(text("basic", "basic or extensive (adds grpc_server_handling_seconds)")),
  "prefix-metrics": free(
    choice(
      ["auto", "on", "off"],
      "auto",
      "whether /metrics names the largest prefixes: on, off, or auto (none with authentication, only those under /registry/ with client certificates)",
    ),
    "prefixMetrics",
  ),
  "log-level": free(map(text("info", "debug, info, warn, error, fatal or panic"), logLevel), "logLevel"),
  "log-format": free(
    choice(["json", "console"], null, "json or console (default: console on a terminal, json elsewhere)"),
    "logFormat",
  ),
  "log-outputs": free(map(list("default", "default, stdout, stderr or file paths, comma-separated"), logOutputs), "logOutputs"),
  "host-whitelist": free(list("*", "host names accepted in HTTP requests without TLS"), "hostWhitelist"),
  cors: free(list("*", "origins allowed to use the HTTP API"), "corsOrigins"),
  "enable-grpc-gateway": free(boolean(true, "serve JSON under /v3 on the client port"), "gateway"),
  "config-file": owned(text("", "YAML file with these names as keys; other flags and the environment are then ignored")),
};

/** Null if the flag is not set. */
const optIn = (help: string, options: FlagOptions = {}): Flag<boolean | null> => ({
  ...boolean(false, help, options),
  default: null,
});
const emptyAsUnset = (flag: Flag<number | null>): Flag<number | null> => ({
  ...flag,
  read: (given, reading) => (given === "" ? null : flag.read(given, reading)),
});
const experimental = (name: string): FlagOptions => ({ formerNames: [`experimental-${name}`] });

const TRACES = {
  "enable-distributed-tracing": free(
    optIn("send spans of clients' calls to an OpenTelemetry collector", experimental("enable-distributed-tracing")),
  ),
  "distributed-tracing-address": free(
    text(
      null,
      "host:port of the collector's OTLP over gRPC; https://host:port for TLS (default: localhost:4317)",
      experimental("distributed-tracing-address"),
    ),
  ),
  "distributed-tracing-service-name": free(
    text(null, "service.name of the spans (default: etcd)", experimental("distributed-tracing-service-name")),
  ),
  "distributed-tracing-instance-id": free(
    text(null, "service.instance.id of the spans (default: --name)", experimental("distributed-tracing-instance-id")),
  ),
  "distributed-tracing-sampling-rate": free(
    emptyAsUnset(
      integer(
        null,
        "calls per million that are traced if their client sends no traceparent (default: 0)",
        experimental("distributed-tracing-sampling-rate"),
      ),
    ),
  ),
  "enable-pprof": free(optIn("serve CPU and heap profiles under /debug/pprof on the client URLs")),
};

/** Sections of --help, in its order. */
export const FLAG_SECTIONS = {
  Member: MEMBER,
  Cluster: CLUSTER,
  Discovery: DISCOVERY,
  TLS,
  Limits: LIMITS,
  "Memory budgets": BUDGETS,
  Integrity: INTEGRITY,
  "Following another cluster": FOLLOW,
  Users: USERS,
  "Logs, metrics, HTTP": OBSERVE,
  "Traces and profiles": TRACES,
} satisfies Record<string, Record<string, MemberFlag>>;

/** The flags of all sections. */
export const FLAGS = {
  ...MEMBER,
  ...CLUSTER,
  ...DISCOVERY,
  ...TLS,
  ...LIMITS,
  ...BUDGETS,
  ...INTEGRITY,
  ...FOLLOW,
  ...USERS,
  ...OBSERVE,
  ...TRACES,
};

type Table = typeof FLAGS;
type Values = FlagValues<Table>;
export type FlagName = keyof Table;
/** The names of the flags whose values have this type. */
export type FlagOf<Value> = { [Name in FlagName]: Values[Name] extends Value ? Name : never }[FlagName];
/** The value of each flag, by its name. */
export type MemberFlags = Values & Pick<Flags<Table>, "isSet">;
/** The part of `Config` that the rows name. */
export type FlagFields = { readonly [Name in FlagName as NonNullable<Table[Name]["field"]>]: Values[Name] };

/** With the flags that only etcd's users write. */
export const ACCEPTED_FLAGS: FlagTable = { ...FLAGS, ...GATE_FLAGS, ...UNUSED_FLAGS };
/** The accepted flags by their current and their former names. */
export const FLAG_NAMES = namesOf(ACCEPTED_FLAGS);

/** The flag with the most similar name, for errors about unknown flags. */
export function nearestFlag(name: string): string {
  return nearest(name, FLAG_NAMES.keys());
}
