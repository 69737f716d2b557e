/** Reads flag values as text from the command line, the environment or a YAML file. Does not interpret them. */
import { QuorateError } from "../../src/base/errors.ts";
import { readYaml } from "./config-file.ts";
import type { Flag } from "./flag.ts";
import { FLAGS, nearestFlag } from "./flags.ts";
import { parseBoolean } from "../../src/process/go-values.ts";

export interface Settings {
  /** The given values, without defaults, by the current names of the flags. */
  readonly values: ReadonlyMap<string, string>;
  readonly warnings: readonly string[];
  /** File and line of each value, if they come from a file. */
  readonly places?: ReadonlyMap<string, string>;
}

export interface SettingsSource {
  /** Without the program's name. */
  readonly args: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly readFile: (path: string) => string;
}

/** Set by the process itself when it restarts with options of the runtime. */
const RUNTIME_VARIABLE = "QUORATE_RUNTIME";

/** Throws "configuration" with one line that says what to change. */
export function readSettings(source: SettingsSource): Settings {
  const args = byName(fromArguments(source.args));
  const environment = new Map([
    ...byName(fromEnvironment(source.environment, "ETCD_")),
    ...byName(fromEnvironment(source.environment, "QUORATE_")),
  ]);
  const file = args.get("config-file") ?? environment.get("config-file") ?? "";
  if (file !== "") return fromFile(file, source.readFile(file), args);
  return {
    values: new Map([...environment, ...args]),
    warnings: unknownVariables(source.environment),
  };
}

/** Replaces former names by current ones. If a flag is given by both names, the current one counts. */
function byName(given: ReadonlyMap<Flag, string>): Map<string, string> {
  const values = new Map<string, string>();
  for (const [{ currentName }, value] of given)
    if (currentName !== null) values.set(currentName, value);
  for (const [{ currentName, name }, value] of given)
    if (currentName === null) values.set(name, value);
  return values;
}

function fromFile(path: string, text: string, args: ReadonlyMap<string, string>): Settings {
  const { values: given, places, warnings } = readYaml(path, text);
  const values = byName(given);
  const unread = [...args.keys()].filter((name) => name !== "config-file");
  const notes = unread.map((name) => `--${name} is ignored: ${path} is the only source of flags`);
  if (values.has("listen-client-urls") && !values.has("advertise-client-urls")) {
    // An error on the command line, but not in a file, as in etcd.
    const fallback = FLAGS.get("advertise-client-urls")?.fallback ?? "";
    values.set("advertise-client-urls", fallback);
    notes.push(`${path} has no advertise-client-urls: advertising ${fallback}`);
  }
  // In a file, but not on the command line, etcd takes 0 for the default.
  if (values.get("self-signed-cert-validity") === "0") values.delete("self-signed-cert-validity");
  return { values, places, warnings: [...warnings, ...notes] };
}

/** An empty variable counts as unset, as in etcd. */
function fromEnvironment(
  environment: SettingsSource["environment"],
  prefix: "ETCD_" | "QUORATE_",
): Map<Flag, string> {
  const given = new Map<Flag, string>();
  for (const flag of FLAGS.values()) {
    const value = environment[prefix + flag.name.toUpperCase().replaceAll("-", "_")];
    if (value !== undefined && value !== "") given.set(flag, value);
  }
  return given;
}

function unknownVariables(environment: SettingsSource["environment"]): string[] {
  return Object.keys(environment).flatMap((name) => {
    const flag = /^(?:ETCD|QUORATE)_(.+)$/.exec(name)?.[1]?.toLowerCase().replaceAll("_", "-");
    if (flag === undefined || name === RUNTIME_VARIABLE || FLAGS.has(flag)) return [];
    return [`environment variable ${name} is ignored: there is no such flag`];
  });
}

function fromArguments(args: readonly string[]): Map<Flag, string> {
  const given = new Map<Flag, string>();
  for (let at = 0; at < args.length; at++) {
    const argument = args[at] ?? "";
    if (argument === "--" && at === args.length - 1) break;
    const [, name, value] = /^--?([a-z][a-z0-9.-]*)(?:=(.*))?$/is.exec(argument) ?? [];
    if (name === undefined) {
      throw new QuorateError(
        "configuration",
        `'${argument}' is not a flag: flags are written --name=value`,
      );
    }
    if (name === "version" && parseBoolean(value ?? "") === false) continue;
    const flag = FLAGS.get(name);
    if (flag === undefined) {
      throw new QuorateError(
        "configuration",
        `unknown flag --${name}: did you mean --${nearestFlag(name)}?`,
      );
    }
    const needsNoValue = flag.kind === "flag" || flag.kind === "void";
    const next = value ?? (needsNoValue ? "true" : args[++at]);
    if (next === undefined) {
      throw new QuorateError("configuration", `--${name} needs a value: write --${name}=VALUE`);
    }
    given.set(flag, next);
  }
  return given;
}
