/** Flags and keys that have no effect on a Quorate member. Nearly all are those of etcd 3.5, 3.6 and 3.7. */
import { boolean, choice, duration, type Flag, integer, text } from "../../../src/process/flag.ts";

// One flag of each type, without a default or a help text. The type decides which values are accepted.
const [TEXT, INTEGER, DURATION] = [text(null, ""), integer(null, ""), duration(null, "")];
const BOOLEAN: Flag<boolean | null> = { ...boolean(false, ""), default: null };
/** A flag that needs no value, and ignores a value if it gets one. */
const ANY_VALUE: Flag = { ...BOOLEAN, read: () => null };

function ignored<const Name extends string>(flag: Flag, ...names: Name[]): Record<Name, Flag> {
  return Object.fromEntries(names.map((name) => [name, flag])) as Record<Name, Flag>;
}

/**
 * An ignored flag that was `--experimental-NAME` in etcd 3.5 and 3.6. Both names are accepted. The return type omits the name, so
 * the flag is in `UNUSED_FLAGS`, but not in its type.
 */
function formerlyExperimental(flag: Flag, name: string): Record<never, Flag> {
  return { [name]: { ...flag, formerNames: [`experimental-${name}`] } };
}

/** A member logs a warning for each of these flags, and rejects values that etcd would reject. */
export const UNUSED_FLAGS = {
  // Quorate has its own storage engine, sockets and log files.
  ...ignored(TEXT, "backend-bbolt-freelist-type", "logger", "log-rotation-config-json"),
  ...ignored(INTEGER, "backend-batch-limit", "max-snapshots", "max-wals"),
  ...formerlyExperimental(INTEGER, "bootstrap-defrag-threshold-megabytes"),
  ...ignored(DURATION, "backend-batch-interval", "raft-read-timeout", "raft-write-timeout"),
  ...formerlyExperimental(DURATION, "downgrade-check-time"),
  ...formerlyExperimental(BOOLEAN, "memory-mlock"),
  ...ignored(BOOLEAN, "enable-log-rotation"),
  ...ignored(BOOLEAN, "socket-reuse-address"),
  // The v2 API and its proxy, which etcd 3.6 has removed.
  ...ignored(BOOLEAN, "enable-v2"),
  ...ignored(TEXT, "experimental-enable-v2v3", "proxy"),
  ...ignored(INTEGER, "proxy-failure-wait", "proxy-refresh-interval", "proxy-dial-timeout"),
  ...ignored(INTEGER, "proxy-write-timeout", "proxy-read-timeout"),
  // Flags that etcd itself has ignored since version 0.5.
  ...ignored(ANY_VALUE, "cluster-active-size", "cluster-remove-delay", "cluster-sync-interval"),
  ...ignored(ANY_VALUE, "config", "force", "max-result-buffer", "max-retry-attempts"),
  ...ignored(ANY_VALUE, "peer-heartbeat-interval", "peer-election-timeout", "retry-interval"),
  ...ignored(ANY_VALUE, "snapshot", "v", "vv", "test.coverprofile", "test.outputdir"),
  // Discovery retries without a limit, and its client checks its connections itself.
  ...ignored(TEXT, "discovery-proxy", "discovery-fallback"),
  ...ignored(DURATION, "discovery-keepalive-time", "discovery-keepalive-timeout"),
  // Flags of Quorate 0.5, which users have in unit files and in `server.extraArgs`.
  "network-threads": text("auto", ""),
  "store-format": choice(["auto", "1", "2"], "auto", ""),
};

/** The flag that a user probably means by one of the `UNUSED_FLAGS`. */
export const MEANT_FLAGS: ReadonlyMap<string, string> = new Map([
  ["config", "--config-file"],
  ["v", "--version or --log-level"],
  ["vv", "--log-level"],
]);

const WRITE_TRUSTED = ": write trusted-ca-file, which requires certificates";

/**
 * Keys that configuration files for older versions of etcd have, and that etcd 3.7 ignores. Each maps to the advice that is
 * appended to its warning, as in "debug is a key of an older etcd, and is ignored: write log-level".
 */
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
