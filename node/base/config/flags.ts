/**
 * All flags of a member. A value comes from the command line, else from `QUORATE_<NAME>`, else from `ETCD_<NAME>`. With
 * `--config-file`, it comes only from that YAML file, as in etcd.
 *
 * Each flag is declared with `owned` or `free`. On Kubernetes, the operator controls the `owned` flags, and users may set only
 * the `free` ones in `server.extraArgs`. The optional second argument names the field of `Config` that gets the flag's value.
 *
 * 0 and negative values mean what they mean to etcd. The options `zero` and `negative` give the values that replace them.
 * A flag for URLs yields parsed URLs. Wrapped in `asPlainUrls`, it yields normalized strings, and in `asWrittenUrls`, the user's
 * spelling.
 */
import { nearest } from "../../../src/base/nearest.ts";
import { type Flags, flagsByName } from "../../../src/process/flag-parser.ts";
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
} from "../../../src/process/flag.ts";
import { UNUSED_FLAGS } from "./etcd-flags.ts";
import { free, type MemberFlag, owned } from "./flag.ts";
import { logLevel, logOutputs } from "./flag-values.ts";
import { GATE_FLAGS } from "./gate-flags.ts";
import { prefixLimits } from "./prefix-limits.ts";
import { peerUrls, asPlainUrls, urls, asWrittenUrls } from "./urls.ts";

export const DEFAULT_PEER_URL = "http://localhost:2380";
export const DEFAULT_CLIENT_URL = "http://localhost:2379";
const KIB = 1024;
const MIB = 1024 * KIB;
/** With this option, an invalid value is an error only if the member uses the flag. */
const ON_USE = { checkedOnUse: true };

/** Declares a flag for a directory. Its value is null if the flag is unset or empty. */
const directory = (help: string) => map(text(null, help), (path) => path || null);
/** Returns the flag without its default. Its value is null if the flag is unset or empty. */
const withoutDefault = <Value>(flag: Flag<Value>): Flag<Value | null> => ({
  ...flag,
  default: null,
  read: (given, reading) => (given === "" ? null : flag.read(given, reading)),
});

const MEMBER = {
  name: owned(text("default", "name of this member"), "name"),
  "data-dir": owned(text("", "directory of the member's data (default: <name>.quorate, or <name>.etcd if started as etcd)")),
  "wal-dir": owned(directory("directory of the write-ahead log (default: below --data-dir)"), "walDir"),
  "listen-client-urls": owned(urls(DEFAULT_CLIENT_URL, "URLs to listen on for client traffic"), "listenClientUrls"),
  "listen-peer-urls": owned(peerUrls(DEFAULT_PEER_URL, "URLs to listen on for peer traffic"), "listenPeerUrls"),
  "listen-client-http-urls": owned(
    urls("", "URLs to listen on for HTTP clients; if set, --listen-client-urls serves only gRPC"),
    "listenClientHttpUrls",
  ),
  "listen-metrics-urls": owned(urls("", "additional URLs for /metrics and the health checks"), "listenMetricsUrls"),
  "socket-reuse-port": free(
    withoutDefault(boolean(false, "let listeners share a port (SO_REUSEPORT), also with other programs of the same user")),
    "reusePort",
  ),
  "heartbeat-interval": owned(
    integer(
      100,
      "milliseconds between the leader's heartbeats; the leader can skip a heartbeat to a follower that has just responded",
      { min: 1 },
    ),
    "heartbeatMs",
  ),
  "election-timeout": owned(
    integer(1000, "milliseconds that a follower waits for the leader before it starts an election", { min: 1, max: 50_000 }),
    "electionMs",
  ),
  "initial-election-tick-advance": free(
    boolean(true, "shorten the first election timeout after a start"),
    "initialElectionTickAdvance",
  ),
  "pre-vote": free(boolean(true, "check that this member can win an election before it starts one"), "preVote"),
  "avoid-when-impaired": free(
    boolean(
      true,
      "while this member is much slower than its peers, give up leadership and readiness, and send its clients to a peer",
    ),
    "avoidImpaired",
  ),
  "strict-reconfig-check": owned(boolean(true, "reject membership changes that would lose the quorum"), "strictReconfigCheck"),
  "max-learners": owned(integer(1, "maximum number of learners in the cluster", { min: 0 }), "maxLearners"),
  "unsafe-no-fsync": owned(boolean(false, "do not sync writes to disk; data is lost if the machine stops")),
};

const CLUSTER = {
  "initial-advertise-peer-urls": owned(
    asPlainUrls(peerUrls(DEFAULT_PEER_URL, "peer URLs advertised to the other members")),
    "advertisePeerUrls",
  ),
  "initial-cluster": owned(text("", "members of a new cluster: name=peer-url,name=peer-url")),
  "initial-cluster-state": owned(
    choice(["new", "existing"], "new", "new, or existing to join a running cluster"),
    "initialClusterState",
  ),
  "initial-cluster-token": owned(text("etcd-cluster", "distinguishes clusters that use the same URLs"), "initialClusterToken"),
  "advertise-client-urls": owned(
    asWrittenUrls(urls(DEFAULT_CLIENT_URL, "client URLs advertised to clients")),
    "advertiseClientUrls",
  ),
  "boot-dir": owned(
    directory("directory in which the operator provides <name>.json, which replaces --initial-cluster"),
    "bootDir",
  ),
  "force-new-cluster": owned(
    boolean(false, "start a new cluster with this member and its data as the only member; takes effect once"),
    "forceNewCluster",
  ),
  "v2-deprecation": free(
    text("", "set to write-only-drop-data to adopt an etcd directory that has v2 keys, and drop those keys"),
    "v2Deprecation",
  ),
};

const DISCOVERY = {
  "discovery-srv": owned(text("", "domain with SRV records that name the members of a new cluster")),
  "discovery-srv-name": free(text("", "suffix of the names of the SRV records")),
  "discovery-endpoints": owned(
    text("", "endpoints of the discovery cluster, through which the members of a new cluster find each other"),
  ),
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
  "trusted-ca-file": owned(text("", "certificate authorities of clients (PEM); if set, clients must present a certificate")),
  "client-cert-auth": owned(boolean(false, "require clients to present a certificate"), "clientCertAuth"),
  "client-crl-file": free(text("", "revocation list for certificates of clients (PEM or DER)")),
  "client-cert-allowed-hostname": owned(list("", "accept a client only if its certificate has one of these host names")),
  "auto-tls": owned(boolean(false, "use a self-signed certificate for clients")),
  "client-allow-plaintext": owned(boolean(false, "also serve clients without TLS on https URLs, for a migration to or from TLS")),
  "peer-cert-file": owned(text("", "server certificate for the other members (PEM, with its chain)")),
  "peer-key-file": owned(text("", "key of --peer-cert-file")),
  "peer-client-cert-file": owned(text("", "client certificate for connections to other members (default: --peer-cert-file)")),
  "peer-client-key-file": owned(text("", "key of --peer-client-cert-file")),
  "peer-trusted-ca-file": owned(text("", "certificate authorities of peers (PEM); if set, peers must present a certificate")),
  "peer-client-cert-auth": owned(boolean(false, "require peers to present a certificate")),
  "peer-crl-file": free(text("", "revocation list for certificates of the other members (PEM or DER)")),
  "peer-cert-allowed-cn": owned(list("", "accept a peer only if its certificate has one of these common names")),
  "peer-cert-allowed-hostname": owned(list("", "accept a peer only if its certificate has one of these host names")),
  "peer-auto-tls": owned(boolean(false, "use a self-signed certificate for the other members")),
  "peer-allow-plaintext": owned(boolean(false, "also serve peers without TLS on https URLs, for a migration to or from TLS")),
  "client-cert-allowed-cn": owned(list("", "accept a client only if its certificate has one of these common names")),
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
    integer(5000, "number of log entries to keep so that a slow follower can catch up", {
      min: 0,
      zero: "default",
      // The second name is the spelling in configuration files of etcd 3.5 and 3.6.
      formerNames: ["experimental-snapshot-catchup-entries", "experimental-snapshot-catch-up-entries"],
    }),
    "snapshotCatchUpEntries",
  ),
  "quota-backend-bytes": owned(
    integer(0, "database size that raises the NOSPACE alarm; 0 means 2 GiB, and a negative value means no limit", {
      zero: 2048 * MIB,
      negative: Infinity,
    }),
    "quotaBytes",
  ),
  "prefix-limits": owned(
    map(
      list(
        "",
        "size limits for key prefixes, such as /jobs/=100MiB,/cache/=1GiB; above its limit, a prefix accepts no new or larger keys",
      ),
      prefixLimits,
    ),
    "prefixLimits",
  ),
  "auto-compaction-mode": owned(
    choice(["periodic", "revision"], "periodic", "how to read --auto-compaction-retention: periodic or revision"),
  ),
  "auto-compaction-retention": owned(
    text(
      "0",
      "history to keep: a duration or a number of hours in periodic mode, or a number of revisions; 0 turns compaction off",
    ),
  ),
  // 0 is rejected. With 0, etcd cannot publish its own member attributes, and never serves.
  "max-request-bytes": free(integer(1.5 * MIB, "maximum size of a request", { min: 1 }), "maxRequestBytes"),
  "max-txn-ops": free(integer(128, "maximum number of operations in a transaction", { min: 0 }), "maxTxnOps"),
  "max-concurrent-streams": free(
    integer(2 ** 32 - 1, "maximum number of streams on a connection", { min: 0, zero: "default" }),
    "maxConcurrentStreams",
  ),
  // Unlike in etcd, 0 allows pings at any rate. Deployments rely on that, and a minimum would disconnect their clients. A
  // negative value means five minutes, as in etcd, where gRPC's default then applies.
  "grpc-keepalive-min-time": free(
    duration("5s", "minimum time between a client's pings", { negative: 5 * 60_000 }),
    "keepaliveMinTimeMs",
  ),
  "grpc-keepalive-interval": free(duration("2h", "time between the server's pings on an idle connection")),
  "grpc-keepalive-timeout": free(duration("20s", "time to wait for the reply to a ping before the connection is closed")),
  "compaction-batch-limit": free(
    integer(1000, "number of revisions that a compaction removes in each batch", {
      zero: "default",
      negative: 2 ** 31 - 1, // more than any batch holds
      formerNames: ["experimental-compaction-batch-limit"],
    }),
    "compactionBatchRevisions",
  ),
  "compaction-sleep-interval": free(
    duration("10ms", "time that a compaction pauses during each batch", {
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
    duration("100ms", "log a warning if applying an entry takes longer than this", {
      formerNames: ["experimental-warning-apply-duration"],
    }),
    "warnApplyMs",
  ),
  "warning-unary-request-duration": free(
    duration("300ms", "log a warning if a request takes longer than this", {
      zero: "default",
      formerNames: ["experimental-warning-unary-request-duration"],
    }),
    "warnRequestMs",
  ),
};

const BUDGETS = {
  "proposal-budget-bytes": free(integer(64 * MIB, "memory for the calls in progress; further calls wait", { min: MIB })),
  "store-buffer-bytes": free(
    integer(64 * MIB, "maximum size of the writes that have not reached the store; further writes wait", { min: MIB }),
  ),
  "raft-cache-bytes": free(integer(8 * MIB, "memory for caching the newest log entries for followers", { min: 0 })),
  "value-cache-bytes": free(integer(8 * MIB, "memory for caching the newest values", { min: 0 })),
  "response-budget-bytes": free(
    integer(256 * MIB, "memory for the large responses in progress; further responses wait", { min: MIB }),
  ),
  "watch-stream-bytes": free(integer(MIB, "maximum size of the events that are queued on a watch stream", { min: 64 * KIB })),
  "wal-segment-bytes": free(integer(64 * MIB, "maximum size of a write-ahead log file", { min: 4 * MIB }), "walSegmentBytes"),
};

const INTEGRITY = {
  "compare-interval": free(
    duration(
      "24h",
      "how often members compare their data without an alarm, as they also do after a start; 0 turns off both. On Kubernetes, the operator compares instead",
      {
        sign: "notNegative",
      },
    ),
  ),
  "corrupt-check-time": free(
    duration("0s", "time between comparisons of all members' data that raise the alarm CORRUPT; 0 is off", {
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
    duration("24h", "how often the member reads and verifies all its data; 0 is off", { sign: "notNegative" }),
  ),
};

/** These flags have an effect only in a cluster that follows another cluster. */
const FOLLOW = {
  "follow-endpoints": owned(asPlainUrls(urls("", "client URLs of the source cluster that this cluster follows"))),
  "follow-trusted-ca-file": owned(text("", "certificate authorities of the source cluster (PEM)")),
  "follow-cert-file": owned(text("", "client certificate for the source cluster (PEM)")),
  "follow-key-file": owned(text("", "key of --follow-cert-file")),
  "follow-server-name": owned(text("", "name to expect in the source cluster's certificates (default: the host of the URL)")),
  "follow-user": owned(text("", "user with the root role, if the source cluster has authentication enabled")),
  "follow-password-file": owned(text("", "file with the password of --follow-user")),
  "follow-max-staleness": owned(
    duration("0s", "reject reads while this cluster is further behind its source than this; 0 is no limit", {
      sign: "notNegative",
      zero: Infinity,
    }),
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
  cors: free(list("", "origins whose web pages may use the HTTP API, or * for all"), "corsOrigins"),
  "enable-grpc-gateway": free(boolean(true, "serve JSON under /v3 on the client port"), "gateway"),
  "config-file": owned(text("", "YAML file with these names as keys; other flags and the environment are then ignored")),
};

/** Declares a boolean flag whose value is null if the flag is unset. An empty value gets no special treatment. */
const optIn = (help: string, options: FlagOptions = {}): Flag<boolean | null> => ({
  ...boolean(false, help, options),
  default: null,
});
/** Makes a numeric flag read an empty value as null. */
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
/** The fields of `Config` that come directly from a flag, because the flag's declaration names the field. */
export type FlagFields = { readonly [Name in FlagName as NonNullable<Table[Name]["field"]>]: Values[Name] };

/** All flags that a member accepts, including those that exist only for compatibility with etcd. */
export const ACCEPTED_FLAGS: FlagTable = { ...FLAGS, ...GATE_FLAGS, ...UNUSED_FLAGS };
/** The accepted flags by their current and their former names. */
export const FLAG_NAMES = flagsByName(ACCEPTED_FLAGS);

/** The flag with the most similar name, for errors about unknown flags. */
export function nearestFlag(name: string): string {
  return nearest(name, FLAG_NAMES.keys());
}
