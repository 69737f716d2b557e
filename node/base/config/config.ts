/** The member's configuration, read and checked once at the start. */
import { QuorateError } from "../../../src/base/errors.ts";
import { decodeText } from "../../../src/base/text.ts";
import { readUserBytes } from "../../../src/base/user-file.ts";
import { readFlags } from "../../../src/process/flag-parser.ts";
import { type Program, programOf } from "../runtime/program.ts";
import { readAuth, type AuthConfig } from "./auth-token.ts";
import { defaultDataDir } from "./default-data-dir.ts";
import { type Discovery, readDiscovery } from "./discovery.ts";
import { parseDuration } from "../../../src/process/duration.ts";
import { MEANT_FLAGS, UNUSED_FLAGS } from "./etcd-flags.ts";
import { readFeatureGates } from "./feature-gates.ts";
import { type FollowConfig, readFollow } from "./follow.ts";
import { type IntegrityConfig, readIntegrity } from "./integrity.ts";
import { initialClusterText, parseInitialCluster } from "./initial-cluster.ts";
import { throwConfigError } from "./flag.ts";
import { type FlagFields, type FlagName, FLAGS, type MemberFlags } from "./flags.ts";
import { type MemoryBudgets, readMemoryBudgets } from "./memory.ts";
import { DIALECT, readSettings, type Settings, type SettingsSource } from "./sources.ts";
import { readTlsSettings, type TlsSettings } from "./tls.ts";
import { readTracing, type TracingConfig } from "./tracing.ts";
import { warnOfPrefixes } from "./prefix-limits.ts";

/**
 * The member's configuration. A field that is simply the value of one flag is declared with that flag in flags.ts, and comes from
 * `FlagFields`. The fields here are computed from the flags.
 */
export interface Config extends FlagFields, AuthConfig, MemoryBudgets {
  readonly dataDir: string;
  /** False if `dataDir` is the default. */
  readonly isDataDirGiven: boolean;
  /** Peer URLs by member name, in the order in which they were given. */
  readonly initialCluster: ReadonlyMap<string, readonly string[]>;
  /** How a new member finds the others; null if `initialCluster` names them. */
  readonly discovery: Discovery | null;
  readonly clientTls: TlsSettings;
  readonly peerTls: TlsSettings;
  readonly fsync: boolean;
  readonly autoCompaction:
    | { readonly mode: "off" }
    | { readonly mode: "periodic"; readonly periodMs: number }
    | { readonly mode: "revision"; readonly revisions: number };
  readonly keepaliveIntervalMs: number;
  readonly keepaliveTimeoutMs: number;
  readonly integrity: IntegrityConfig;
  readonly follow: FollowConfig;
  /** Whether each feature gate of etcd is on. */
  readonly featureGates: ReadonlyMap<string, boolean>;
  readonly extensiveMetrics: boolean;
  /** Null if tracing is off. */
  readonly tracing: TracingConfig | null;
  readonly servesProfiles: boolean;
  /** Whether the directory of a log file is created, as etcd does if it rotates the file. */
  readonly createsLogDirectory: boolean;
  /** Logged once there is a logger. */
  readonly warnings: readonly string[];
}

const HOUR_MS = 3_600_000;
const QUOTA_ADVISED_BYTES = 8 * 1024 ** 3;

/**
 * Reads the configuration from arguments, environment, and configuration file. Throws "configuration" with one line that says
 * what to change. If `memoryLimitBytes` is null, the memory budgets keep their defaults.
 */
export function loadConfig(
  args: readonly string[],
  environment: SettingsSource["environment"],
  memoryLimitBytes: number | null = null,
): Config {
  const settings = readSettings({ args, environment, readFile: readConfigFile });
  try {
    return buildConfig(settings, memoryLimitBytes);
  } catch (error) {
    throw withFileAndLine(error, settings.places);
  }
}

/**
 * If an error is about a value from the configuration file, adds the file and line. Uses the first flag in the error's message
 * that the file sets.
 */
function withFileAndLine(error: unknown, places: Settings["places"]): unknown {
  if (!(error instanceof QuorateError) || places === undefined) return error;
  const names = Array.from(error.message.matchAll(/--([a-z][a-z0-9-]*)/g), ([, name = ""]) => name);
  const place = names.map((name) => places.get(name)).find((each) => each !== undefined);
  return place === undefined
    ? error
    : new QuorateError(error.code, `${place}: ${error.message}`, error);
}

export function readConfigFile(path: string): string {
  return decodeText(path, readUserBytes(path, `--config-file=${path}`));
}

export function buildConfig(
  settings: Settings,
  memoryLimitBytes: number | null = null,
  program: Program = programOf(),
): Config {
  const { values, isSet } = readFlags(FLAGS, settings.values, DIALECT);
  const flags: MemberFlags = Object.assign(values, { isSet });
  // A member accepts these flags of etcd, but ignores them, except that --enable-log-rotation sets `createsLogDirectory`.
  const etcdOnlyFlags = readFlags(UNUSED_FLAGS, settings.values, DIALECT).values;
  const gates = readFeatureGates(flags["feature-gates"], settings);
  rejectContradictions(flags);
  const warnings = [
    ...settings.warnings,
    ...ignoredFlagWarnings(settings),
    ...gates.warnings,
    ...unusualValueWarnings(flags),
  ];
  const initialCluster = initialClusterText(flags);
  return {
    ...fieldsOf(flags),
    dataDir: flags["data-dir"] || defaultDataDir(flags.name),
    isDataDirGiven: flags["data-dir"] !== "",
    initialCluster:
      initialCluster === ""
        ? new Map([[flags.name, flags["initial-advertise-peer-urls"]]])
        : parseInitialCluster("--initial-cluster", initialCluster),
    fsync: !flags["unsafe-no-fsync"],
    autoCompaction: autoCompaction(flags, program, warnings),
    ...keepalive(flags["grpc-keepalive-interval"], flags["grpc-keepalive-timeout"]),
    ...readMemoryBudgets(flags, memoryLimitBytes),
    ...readAuth(flags, warnings),
    clientTls: readTlsSettings(flags, "client", program, warnings),
    peerTls: readTlsSettings(flags, "peer", program, warnings),
    discovery: readDiscovery(flags),
    integrity: readIntegrity(flags, gates.enabled),
    follow: readFollow(flags),
    featureGates: gates.enabled,
    extensiveMetrics: flags.metrics === "extensive",
    tracing: readTracing(flags, warnings),
    servesProfiles: flags["enable-pprof"] === true,
    createsLogDirectory: etcdOnlyFlags["enable-log-rotation"] === true,
    warnings,
  };
}

/** Copies the value of each flag that declares a `field` to that field of the configuration. */
function fieldsOf(flags: MemberFlags): FlagFields {
  const fields = Object.entries(FLAGS).flatMap(([name, { field }]) =>
    field === undefined ? [] : [[field, flags[name as FlagName]]],
  );
  return Object.fromEntries(fields) as FlagFields;
}

function rejectContradictions(flags: MemberFlags): void {
  if (flags.isSet("listen-client-urls") && !flags.isSet("advertise-client-urls")) {
    throwConfigError(
      "--advertise-client-urls is required when --listen-client-urls is set: add it",
    );
  }
  const { "heartbeat-interval": heartbeatMs, "election-timeout": electionMs } = flags;
  if (electionMs < 5 * heartbeatMs) {
    throwConfigError(
      `--election-timeout=${electionMs} must be at least 5 times --heartbeat-interval=${heartbeatMs}: raise it to ${5 * heartbeatMs}`,
    );
  }
  if (flags.name === "") throwConfigError("--name must not be empty");
  if (flags["boot-dir"] !== null) rejectWithBootDir(flags);
}

function ignoredFlagWarnings({ values }: Settings): string[] {
  const ignored = [...values.keys()].filter((name) => Object.hasOwn(UNUSED_FLAGS, name));
  return ignored.map((name) => {
    const meant = MEANT_FLAGS.get(name);
    return `--${name} is accepted, but has no effect${meant === undefined ? "" : `: did you mean ${meant}?`}`;
  });
}

function* unusualValueWarnings(flags: MemberFlags): Iterable<string> {
  const quota = flags["quota-backend-bytes"];
  if (quota > QUOTA_ADVISED_BYTES && quota !== Infinity)
    yield `--quota-backend-bytes=${quota} exceeds the 8 GiB that etcd advises`;
  if (!["", "basic", "extensive"].includes(flags.metrics))
    yield `--metrics=${flags.metrics} is neither basic nor extensive: using basic`;
  yield* warnOfPrefixes(flags["prefix-limits"]);
  if (flags["max-txn-ops"] === 0)
    yield "--max-txn-ops=0 rejects every transaction that is not empty";
}

/**
 * Rejects the flags that conflict with --boot-dir. The operator puts a boot file with the member's boot ticket into that
 * directory. The boot file and these flags both tell how a new member starts, so they are mutually exclusive.
 */
function rejectWithBootDir(flags: MemberFlags): void {
  for (const name of [
    "initial-cluster",
    "initial-cluster-state",
    "initial-cluster-token",
  ] as const) {
    if (flags.isSet(name)) {
      throwConfigError(`the boot file in --boot-dir replaces this flag: remove --${name}`);
    }
  }
  if (flags["force-new-cluster"]) {
    throwConfigError(
      "--force-new-cluster cannot be used with --boot-dir, where a boot ticket replaces it: remove it",
    );
  }
}

/**
 * Returns the keepalive settings. As in etcd, gRPC's defaults apply unless both values are positive, and the interval is at least
 * a second.
 */
function keepalive(
  intervalMs: number,
  timeoutMs: number,
): Pick<Config, "keepaliveIntervalMs" | "keepaliveTimeoutMs"> {
  return intervalMs > 0 && timeoutMs > 0
    ? { keepaliveIntervalMs: Math.max(1_000, intervalMs), keepaliveTimeoutMs: timeoutMs }
    : { keepaliveIntervalMs: 7_200_000, keepaliveTimeoutMs: 20_000 };
}

function autoCompaction(
  flags: MemberFlags,
  program: Program,
  warnings: string[],
): Config["autoCompaction"] {
  const mode = flags["auto-compaction-mode"];
  // A plain number may have a plus sign: "+5" is 5.
  const text = flags["auto-compaction-retention"].replace(/^\+(?=\d+$)/, "");
  const given = `--auto-compaction-retention=${text}`;
  // An empty value or 0 turns compaction off.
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
    const negative = `${given} is negative, so no history is kept, whereas 0 keeps all of it`;
    if (periodMs < 0 && program !== "etcd") throwConfigError(negative);
    if (periodMs < 0) warnings.push(negative);
    return { mode, periodMs: Math.max(1, periodMs) };
  }
  // In revision mode, etcd takes the duration's nanoseconds as the number of revisions. If that number is negative, etcd tries to
  // compact at a future revision, which always fails, so compaction is off.
  const revisions = Math.round(periodMs * 1e6);
  warnings.push(`${given} counts as ${revisions} revisions: write --auto-compaction-mode=periodic`);
  return revisions > 0 ? { mode, revisions } : { mode: "off" };
}

/** As in etcd, the time after which a request fails with a timeout. */
export function requestTimeoutMs({ electionMs }: Pick<Config, "electionMs">): number {
  return 5_000 + 2 * electionMs;
}
