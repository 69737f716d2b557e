/** Every setting of etcd 3.7 at zero, empty and negative: as a flag, as a variable and as a key of the configuration file. */
import { readFileSync } from "node:fs";
import { FLAG_NAMES } from "../../node/base/config/flags.ts";

export type Source = "flag" | "variable" | "key";

export interface EdgeSetting {
  readonly source: Source;
  /** Of the flag, or the path of the key. */
  readonly name: string;
  readonly value: string;
  /** Such as `flag max-txn-ops=0`. */
  readonly title: string;
  readonly args: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** The content of `CONFIG_FILE`. */
  readonly file: string;
}

export const CONFIG_FILE = "member.yml";

const { flags, keys } = fixture("flags.json") as {
  readonly flags: Readonly<Record<string, readonly string[]>>;
  readonly keys: readonly string[];
};
const NAMES: readonly string[] = Object.entries(flags)
  .flatMap(([versions, names]) => (versions.includes("3.7") ? names : []))
  .toSorted();

const SECURITY_KEYS: readonly string[] = [
  "cert-file",
  "key-file",
  "client-cert-file",
  "client-key-file",
  "client-cert-auth",
  "trusted-ca-file",
  "auto-tls",
  "allowed-cn",
  "allowed-hostname",
  "skip-client-san-verification",
];
const DISCOVERY_KEYS: readonly string[] = [
  "endpoints",
  "request-timeout",
  "dial-timeout",
  "keepalive-time",
  "keepalive-timeout",
  "max-request-bytes",
  "max-recv-bytes",
  "auth.username",
  "auth.password",
  "auth.token",
  "secure.cert",
  "secure.key",
  "secure.cacert",
  "secure.server-name",
  "secure.insecure-transport",
  "secure.insecure-skip-tls-verify",
];
const KEYS: readonly string[] = [
  ...keys.filter((key) => NAMES.includes(key) && !SECURITY_KEYS.includes(key)),
  ...SECURITY_KEYS.map((key) => `client-transport-security.${key}`),
  ...SECURITY_KEYS.map((key) => `peer-transport-security.${key}`),
  "socket-options.reuse-port",
  "socket-options.reuse-address",
  "discovery-config.token",
  ...DISCOVERY_KEYS.map((key) => `discovery-config.client.${key}`),
];

/** etcd takes no number for a key with text. */
const YAML_VALUES: readonly string[] = ["0", "'0'", "", "''", "-1", "'-1'"];

/** With these, a start takes little time. */
const QUICK: Readonly<Record<string, string>> = {
  "heartbeat-interval": "5",
  "election-timeout": "25",
  "unsafe-no-fsync": "true",
  "advertise-client-urls": "http://localhost:2379",
};
/** These exclude discovery, so that no name is looked up. */
const NAMED_MEMBERS: Readonly<Record<string, string>> = {
  "initial-cluster": "default=http://127.0.0.1:2380",
  "initial-advertise-peer-urls": "http://127.0.0.1:2380",
};

export const EDGE_SETTINGS: readonly EdgeSetting[] = [
  ...(["flag", "variable"] as const).flatMap((source) =>
    NAMES.flatMap((name) => {
      const negative = FLAG_NAMES.get(name)?.kind === "duration" ? "-1s" : "-1";
      return ["0", "", negative].map((value) => edgeSetting(source, name, value));
    }),
  ),
  ...KEYS.flatMap((key) => YAML_VALUES.map((value) => edgeSetting("key", key, value))),
  edgeSetting("flag", "auto-compaction-retention", "-1s"),
];

/** Whether etcd serves with the setting, as `test/conformance/edge-settings.test.ts` sees it. */
export function etcdServesWith({ source, name, value }: EdgeSetting): boolean {
  recorded ??= fixture("edge-settings.json") as Recording;
  return recorded[name]?.[source]?.includes(value) ?? false;
}

/** The values with which etcd serves, by name and source. */
export type Recording = Record<string, Partial<Record<Source, string[]>>>;
let recorded: Recording | undefined;

function edgeSetting(source: Source, name: string, value: string): EdgeSetting {
  const given = { ...QUICK, ...(name.startsWith("discovery") && NAMED_MEMBERS) };
  const others = Object.entries(given).filter(([each]) => each !== name);
  const args = others.map(([each, text]) => `--${each}=${text}`);
  const title = `${source} ${name}=${value}`;
  const setting = { source, name, value, title, args, environment: {}, file: "" };
  if (source === "flag") return { ...setting, args: [...args, `--${name}=${value}`] };
  if (source === "variable") {
    const variable = `ETCD_${name.toUpperCase().replaceAll("-", "_")}`;
    return { ...setting, environment: { [variable]: value } };
  }
  const nested = name.split(".").map((key, depth) => `${"  ".repeat(depth)}${key}:`);
  const lines = [...others.map(([each, text]) => `${each}: ${text}`), ...nested];
  const file = `${lines.join("\n")} ${value}\n`;
  return { ...setting, args: [`--config-file=${CONFIG_FILE}`], file };
}

function fixture(name: string): unknown {
  return JSON.parse(readFileSync(new URL(`./fixtures/etcd/${name}`, import.meta.url), "utf8"));
}
