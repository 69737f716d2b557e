/** The member's configuration, read and checked once at the start. */
import { availableParallelism } from "node:os";
import { QuorateError } from "../../src/base/errors.ts";
import { decodeText } from "../../src/base/text.ts";
import { readUserBytes } from "../../src/base/user-file.ts";
import type { HostUrl } from "../../src/base/urls.ts";
import { readAuth, type AuthConfig } from "./auth-token.ts";
import { type Discovery, readDiscovery } from "./discovery.ts";
import { parseDuration } from "../../src/process/duration.ts";
import { readFeatureGates } from "./feature-gates.ts";
import { type FollowConfig, readFollow } from "./follow.ts";
import { type IntegrityConfig, readIntegrity } from "./integrity.ts";
import { initialClusterText, parseInitialCluster } from "./initial-cluster.ts";
import { FlagReader, throwConfigError, toPlainUrl } from "./flag-reader.ts";
import { type MemoryBudgets, readMemoryBudgets } from "./memory.ts";
import { readSettings, type Settings, type SettingsSource } from "./sources.ts";
import { readTlsSettings, type TlsSettings } from "./tls.ts";

export interface Config extends AuthConfig, MemoryBudgets {
  readonly name: string;
  readonly dataDir: string;
  /** False if `dataDir` is the default. */
  readonly isDataDirGiven: boolean;
  /** Null for a directory below the data directory. */
  readonly walDir: string | null;
  readonly listenClientUrls: readonly HostUrl[];
  readonly listenPeerUrls: readonly HostUrl[];
  readonly listenClientHttpUrls: readonly HostUrl[];
  readonly listenMetricsUrls: readonly HostUrl[];
  readonly advertiseClientUrls: readonly string[];
  readonly advertisePeerUrls: readonly string[];
  /** Peer URLs by member name, sorted as given. */
  readonly initialCluster: ReadonlyMap<string, readonly string[]>;
  readonly initialClusterState: "new" | "existing";
  readonly initialClusterToken: string;
  /** How a new member finds the others; null if `initialCluster` names them. */
  readonly discovery: Discovery | null;
  /** Directory in which an operator puts this member's boot file; null without an operator. */
  readonly bootDir: string | null;
  /** Make this member, with its data, the only member of a new cluster. */
  readonly forceNewCluster: boolean;
  readonly clientTls: TlsSettings;
  readonly peerTls: TlsSettings;
  readonly heartbeatMs: number;
  readonly electionMs: number;
  readonly initialElectionTickAdvance: boolean;
  readonly preVote: boolean;
  readonly strictReconfigCheck: boolean;
  readonly maxLearners: number;
  readonly fsync: boolean;
  readonly snapshotCatchUpEntries: number;
  /** Infinity if there is no limit. */
  readonly quotaBytes: number;
  readonly autoCompaction:
    | { readonly mode: "off" }
    | { readonly mode: "periodic"; readonly periodMs: number }
    | { readonly mode: "revision"; readonly revisions: number };
  readonly maxRequestBytes: number;
  readonly maxTxnOps: number;
  readonly maxConcurrentStreams: number;
  readonly keepaliveMinTimeMs: number;
  readonly keepaliveIntervalMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly compactionBatchRevisions: number;
  readonly compactionSleepMs: number;
  readonly watchProgressMs: number;
  readonly warnApplyMs: number;
  readonly warnRequestMs: number;
  readonly walSegmentBytes: number;
  /** Threads that read and write the sockets of clients. With none of them, the event loop does. */
  readonly networkThreads: number;
  readonly integrity: IntegrityConfig;
  readonly follow: FollowConfig;
  /** Whether each feature gate of etcd is on. */
  readonly featureGates: ReadonlyMap<string, boolean>;
  /** Whether this member is rebuilt from its peers if its data is damaged. */
  readonly corruptionRepair: boolean;
  readonly extensiveMetrics: boolean;
  readonly logLevel: string;
  /** Null: `console` on a terminal, `json` elsewhere. */
  readonly logFormat: "json" | "console" | null;
  readonly logOutputs: readonly string[];
  /** Whether the directory of a log file is created, as etcd does if it rotates the file. */
  readonly createsLogDirectory: boolean;
  readonly hostWhitelist: readonly string[];
  readonly corsOrigins: readonly string[];
  /** Whether the HTTP API under /v3 is served. */
  readonly gateway: boolean;
  /** Logged once there is a logger. */
  readonly warnings: readonly string[];
}

const HOUR_MS = 3_600_000;
const QUOTA_DEFAULT_BYTES = 2 * 1024 ** 3;
const QUOTA_ADVISED_BYTES = 8 * 1024 ** 3;

/** Throws "configuration" with one line that says what to change. Without `memoryLimitBytes` no budget is reduced. */
export function loadConfig(
  args: readonly string[],
  environment: SettingsSource["environment"],
  memoryLimitBytes: number | null = null,
): Config {
  const settings = readSettings({ args, environment, readFile: readConfigFile });
  try {
    return buildConfig(settings, memoryLimitBytes);
  } catch (error) {
    throw withPlace(error, settings.places);
  }
}

/** Adds file and line to an error about a value from a file. The first flag that the error names decides. */
function withPlace(error: unknown, places: Settings["places"]): unknown {
  if (!(error instanceof QuorateError) || places === undefined) return error;
  const names = Array.from(error.message.matchAll(/--([a-z][a-z0-9-]*)/g), ([, name = ""]) => name);
  const place = names.map((name) => places.get(name)).find((each) => each !== undefined);
  return place === undefined
    ? error
    : new QuorateError(error.code, `${place}: ${error.message}`, error);
}

function readConfigFile(path: string): string {
  return decodeText(path, readUserBytes(path, `--config-file=${path}`));
}

export function buildConfig(settings: Settings, memoryLimitBytes: number | null = null): Config {
  const read = new FlagReader(settings);
  const gates = readFeatureGates(read);
  const warnings = [...settings.warnings, ...read.warnIgnored(), ...gates.warnings];
  const name = read.text("name");
  const listenClientUrls = read.urls("listen-client-urls");
  if (read.isSet("listen-client-urls") && !read.isSet("advertise-client-urls")) {
    throwConfigError(
      "--advertise-client-urls is required when --listen-client-urls is set: add it",
    );
  }
  const advertisePeerUrls = read.peerUrls("initial-advertise-peer-urls").map(toPlainUrl);
  const quota = read.integer("quota-backend-bytes");
  if (quota > QUOTA_ADVISED_BYTES) {
    warnings.push(`--quota-backend-bytes=${quota} exceeds the 8 GiB that etcd advises`);
  }
  return {
    ...memberFields(read, name),
    ...observeFields(read, warnings),
    ...clusterFields(read, name, advertisePeerUrls),
    ...limitFields(read, warnings),
    ...budgetFields(read, memoryLimitBytes),
    ...readAuth(read, warnings),
    ...tlsFields(read, warnings),
    listenClientUrls,
    advertiseClientUrls: read.urls("advertise-client-urls").map(toPlainUrl),
    advertisePeerUrls,
    discovery: readDiscovery(read),
    integrity: readIntegrity(read, gates.enabled),
    follow: readFollow(read),
    featureGates: gates.enabled,
    corruptionRepair: read.flag("corruption-repair"),
    quotaBytes: quota === 0 ? QUOTA_DEFAULT_BYTES : quota < 0 ? Number.POSITIVE_INFINITY : quota,
    warnings,
  };
}

function tlsFields(read: FlagReader, warnings: string[]): Pick<Config, "clientTls" | "peerTls"> {
  const urls = (...flags: readonly string[]): Record<string, HostUrl[]> =>
    Object.fromEntries(flags.map((flag) => [flag, read.urls(flag)]));
  const clients = urls("listen-client-urls", "listen-client-http-urls", "listen-metrics-urls");
  return {
    clientTls: readTlsSettings(read, "client", clients, warnings),
    peerTls: readTlsSettings(read, "peer", urls("listen-peer-urls"), warnings),
  };
}

function memberFields(read: FlagReader, name: string) {
  const heartbeatMs = read.atLeast("heartbeat-interval", 1);
  const electionMs = read.atLeast("election-timeout", 1);
  if (electionMs < 5 * heartbeatMs) {
    throwConfigError(
      `--election-timeout=${electionMs} must be at least 5 times --heartbeat-interval=${heartbeatMs}: raise it to ${5 * heartbeatMs}`,
    );
  }
  if (electionMs > 50_000)
    throwConfigError(`--election-timeout=${electionMs} must not exceed 50000: lower it`);
  const walDir = read.text("wal-dir");
  if (name === "") throwConfigError("--name must not be empty");
  const dataDir = read.text("data-dir");
  return {
    name,
    dataDir: dataDir === "" ? `${name}.quorate` : dataDir,
    isDataDirGiven: dataDir !== "",
    walDir: walDir === "" ? null : walDir,
    listenPeerUrls: read.peerUrls("listen-peer-urls"),
    listenClientHttpUrls: read.urls("listen-client-http-urls"),
    listenMetricsUrls: read.urls("listen-metrics-urls"),
    heartbeatMs,
    electionMs,
    initialElectionTickAdvance: read.flag("initial-election-tick-advance"),
    preVote: read.flag("pre-vote"),
    strictReconfigCheck: read.flag("strict-reconfig-check"),
    maxLearners: read.atLeast("max-learners", 0),
    fsync: !read.flag("unsafe-no-fsync"),
  };
}

function observeFields(read: FlagReader, warnings: string[]) {
  const metrics = read.text("metrics");
  if (!["", "basic", "extensive"].includes(metrics)) {
    warnings.push(`--metrics=${metrics} is neither basic nor extensive: using basic`);
  }
  return {
    extensiveMetrics: metrics === "extensive",
    logLevel: logLevel(read),
    logFormat:
      read.text("log-format") === ""
        ? null
        : read.oneOf<"json" | "console">("log-format", ["json", "console"]),
    logOutputs: logOutputs(read),
    createsLogDirectory: read.flag("enable-log-rotation"),
    hostWhitelist: read.list("host-whitelist"),
    corsOrigins: read.list("cors"),
    gateway: read.flag("enable-grpc-gateway"),
  };
}

const LOG_LEVELS: readonly string[] = ["debug", "info", "warn", "error", "fatal", "panic"];
/** Further names that etcd's logger accepts. */
const OTHER_LEVELS: ReadonlyMap<string, string> = new Map([
  ["", "info"],
  ["warning", "warn"],
  ["dpanic", "panic"],
]);

function logLevel(read: FlagReader): string {
  const text = read.text("log-level");
  const lower = text.toLowerCase();
  const level = OTHER_LEVELS.get(lower) ?? lower;
  if (LOG_LEVELS.includes(level)) return level;
  return throwConfigError(`--log-level=${text} is not one of ${LOG_LEVELS.join(", ")}`);
}

/** systemd writes the standard error of a service into the journal. */
function logOutputs(read: FlagReader): readonly string[] {
  const outputs = read
    .list("log-outputs")
    .map((each) => (each === "systemd/journal" ? "stderr" : each.replace(/^file:\/\//, "")));
  return outputs.length === 0 ? ["default"] : [...new Set(outputs)];
}

function clusterFields(read: FlagReader, name: string, advertised: readonly string[]) {
  const bootDir = read.text("boot-dir");
  if (bootDir !== "") rejectWithBootDir(read);
  const text = initialClusterText(read);
  const initialCluster =
    text === ""
      ? new Map([[name, [...advertised]]])
      : parseInitialCluster("--initial-cluster", text);
  return {
    initialCluster,
    initialClusterState: read.oneOf("initial-cluster-state", ["new", "existing"]),
    initialClusterToken: read.text("initial-cluster-token"),
    bootDir: bootDir === "" ? null : bootDir,
    forceNewCluster: read.flag("force-new-cluster"),
  };
}

/** The boot file and these flags both tell how a new member starts, so they exclude each other. */
function rejectWithBootDir(read: FlagReader): void {
  for (const name of ["initial-cluster", "initial-cluster-state", "initial-cluster-token"]) {
    if (read.isSet(name)) {
      throwConfigError(`the boot file in --boot-dir replaces this flag: remove --${name}`);
    }
  }
  if (read.flag("force-new-cluster")) {
    throwConfigError(
      "--force-new-cluster cannot be used with --boot-dir, where a boot ticket replaces it: remove it",
    );
  }
}

/** What gRPC enforces if etcd passes it no limit. */
const GRPC_KEEPALIVE_MIN_TIME_MS = 5 * 60_000;
/** More than any batch holds. */
const BATCH_REVISIONS_MAX = 2 ** 31 - 1;

/** 0 and negative values mean what they mean to etcd, where 0 often stands for the default. */
function limitFields(read: FlagReader, warnings: string[]) {
  const count = (name: string): number => read.atLeast(name, 0) || read.defaults.integer(name);
  const time = (name: string): number => read.signedDuration(name) || read.defaults.duration(name);
  // The value is not used, but must still be valid.
  read.atLeast("snapshot-count", 0);
  const maxTxnOps = read.atLeast("max-txn-ops", 0);
  if (maxTxnOps === 0) warnings.push("--max-txn-ops=0 rejects every transaction that is not empty");
  const pingMs = read.signedDuration("grpc-keepalive-min-time");
  const [batch, progress] = ["compaction-batch-limit", "watch-progress-notify-interval"];
  return {
    snapshotCatchUpEntries: count("snapshot-catchup-entries"),
    autoCompaction: autoCompaction(read, warnings),
    // With 0, etcd cannot publish itself, and never serves.
    maxRequestBytes: read.atLeast("max-request-bytes", 1),
    maxTxnOps,
    maxConcurrentStreams: count("max-concurrent-streams"),
    // Unlike in etcd, 0 means no limit: deployments rely on that, and a limit would disconnect their clients.
    keepaliveMinTimeMs: pingMs >= 0 ? pingMs : GRPC_KEEPALIVE_MIN_TIME_MS,
    ...keepalive(
      read.signedDuration("grpc-keepalive-interval"),
      read.signedDuration("grpc-keepalive-timeout"),
    ),
    compactionBatchRevisions: read.integer(batch) < 0 ? BATCH_REVISIONS_MAX : count(batch),
    compactionSleepMs: Math.max(0, time("compaction-sleep-interval")),
    watchProgressMs:
      time(progress) < 0 ? read.defaults.duration(progress) : Math.max(100, time(progress)),
    warnApplyMs: read.signedDuration("warning-apply-duration"),
    warnRequestMs: time("warning-unary-request-duration"),
  };
}

/** As in etcd, gRPC's defaults apply if one of the two is not positive, and the shortest interval is a second. */
function keepalive(
  intervalMs: number,
  timeoutMs: number,
): Pick<Config, "keepaliveIntervalMs" | "keepaliveTimeoutMs"> {
  return intervalMs > 0 && timeoutMs > 0
    ? { keepaliveIntervalMs: Math.max(1_000, intervalMs), keepaliveTimeoutMs: timeoutMs }
    : { keepaliveIntervalMs: 7_200_000, keepaliveTimeoutMs: 20_000 };
}

function autoCompaction(read: FlagReader, warnings: string[]): Config["autoCompaction"] {
  const mode = read.oneOf("auto-compaction-mode", ["periodic", "revision"]);
  const text = read.text("auto-compaction-retention").replace(/^\+(?=\d+$)/, "");
  const given = `--auto-compaction-retention=${text}`;
  if (/^(-?0+)?$/.test(text)) return { mode: "off" };
  if (/^\d+$/.test(text)) {
    const number = Number(text);
    return mode === "revision" ? { mode, revisions: number } : { mode, periodMs: number * HOUR_MS };
  }
  const periodMs = parseDuration(text);
  if (periodMs === null) {
    const wanted =
      mode === "revision" ? "a number of revisions" : "hours or a duration such as 30m";
    throwConfigError(`${given} must be ${wanted}`);
  }
  if (periodMs === 0) return { mode: "off" };
  if (mode === "periodic") {
    if (periodMs < 0) warnings.push(`${given} is negative, so no history is kept`);
    return { mode, periodMs: Math.max(1, periodMs) };
  }
  // etcd counts the nanoseconds as revisions. With a negative number, it asks for a future revision in vain.
  const revisions = Math.round(periodMs * 1e6);
  warnings.push(`${given} counts as ${revisions} revisions: write --auto-compaction-mode=periodic`);
  return revisions > 0 ? { mode, revisions } : { mode: "off" };
}

const MIB = 1024 * 1024;

function budgetFields(read: FlagReader, memoryLimitBytes: number | null) {
  return {
    ...readMemoryBudgets(read, memoryLimitBytes),
    walSegmentBytes: read.atLeast("wal-segment-bytes", 4 * MIB),
    networkThreads: networkThreads(read),
  };
}

/** With fewer processors the event loop and the log need them. More threads would bring the event loop more than it can serve. */
export function defaultNetworkThreads(processors: number): number {
  return processors >= 4 ? 2 : 0;
}

function networkThreads(read: FlagReader): number {
  const text = read.text("network-threads");
  if (text === "auto" || text === "") return defaultNetworkThreads(availableParallelism());
  if (!/^\d{1,3}$/.test(text)) {
    throwConfigError(`--network-threads=${text} must be auto or a number of threads, such as 2`);
  }
  return Number(text);
}

/** As in etcd, the time after which a request fails with a timeout. */
export function requestTimeoutMs({ electionMs }: Pick<Config, "electionMs">): number {
  return 5_000 + 2 * electionMs;
}
