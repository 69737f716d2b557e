/**
 * Reads flag values as text from the command line, the environment or a YAML file. Does not interpret them.
 *
 * Also rejects "unread" settings: those that look like security settings, but that the member ignores. For example, if there is a
 * configuration file, the member ignores all other flags and variables.
 */
import { QuorateError } from "../../../src/base/errors.ts";
import {
  byCurrentName,
  type Dialect,
  PLAIN,
  scanEnvironment,
  scanFlags,
} from "../../../src/process/flag-parser.ts";
import { parseBoolean, parseInteger } from "../../../src/process/go-values.ts";
import { readYaml } from "./config-file.ts";
import { ACCEPTED_FLAGS, DEFAULT_CLIENT_URL, FLAG_NAMES, nearestFlag } from "./flags.ts";
import {
  describeUnread,
  flagOfVariable,
  type Unread,
  unreadSetting,
  unreadVariable,
} from "./unread-security.ts";

/** The flag syntax of Go's flag package, which etcd uses. */
export const DIALECT: Dialect = {
  ...PLAIN,
  takesDashedValues: true,
  // An empty value counts as false.
  parseBoolean: (text) => text !== "" && parseBoolean(text),
  parseInteger,
  error(problem) {
    if (problem.kind !== "unknown") return PLAIN.error(problem);
    const { name, argument } = problem;
    if (!/^[a-z]/i.test(name)) return PLAIN.error({ kind: "operand", argument });
    const message = `unknown flag --${name}: did you mean --${nearestFlag(name)}?`;
    return new QuorateError("configuration", message);
  },
};

/** Explains `--config FILE`. The usual advice to write `--config=FILE` would start a member that ignores the file. */
function dialectFor(words: readonly string[]): Dialect {
  const error: Dialect["error"] = (problem) => {
    if (problem.kind !== "operand") return DIALECT.error(problem);
    const { argument } = problem;
    return words.some((word, at) => /^--?config$/.test(word) && words[at + 1] === argument)
      ? new QuorateError("configuration", `--config has no effect: write --config-file=${argument}`)
      : DIALECT.error(problem);
  };
  return { ...DIALECT, error };
}

export interface Settings {
  /** The given values, without defaults, by the current names of the flags. */
  readonly values: ReadonlyMap<string, string>;
  readonly warnings: readonly string[];
  /** File and line of each value, if they come from a file. */
  readonly places?: ReadonlyMap<string, string>;
}

interface SettingsWithUnread extends Settings {
  /** The problem with each ignored setting, or null where ignoring the setting is harmless. */
  readonly unread: readonly (Unread | null)[];
}

export interface SettingsSource {
  /** Without the program's name. */
  readonly args: readonly string[];
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly readFile: (path: string) => string;
}

/** Set by the process itself when it restarts with options of the runtime. */
const RUNTIME_VARIABLE = "QUORATE_RUNTIME";

/** Returns the settings that the user has given. Throws a "configuration" error with one line that says what to change. */
export function readSettings(source: SettingsSource): Settings {
  // `--version=false` asks for nothing, so it is dropped.
  const words = source.args.filter((word) => !/^--?version=(0|f|false)$/i.test(word));
  // Both maps have values by the name of the flag. A QUORATE_ variable overrides an ETCD_ variable.
  const commandLineFlags = scanFlags(ACCEPTED_FLAGS, words, dialectFor(words)).given;
  const environmentFlags = new Map([
    ...scanEnvironment(ACCEPTED_FLAGS, source.environment, "ETCD_"),
    ...scanEnvironment(ACCEPTED_FLAGS, source.environment, "QUORATE_"),
  ]);
  const file = commandLineFlags.get("config-file") ?? environmentFlags.get("config-file") ?? "";
  const { unread, ...settings } =
    file === ""
      ? fromFlagsAndVariables(source, words, commandLineFlags, environmentFlags)
      : fromFile(file, source.readFile(file), commandLineFlags);
  const problems = describeUnread([
    ...unread,
    ...Object.entries(source.environment).map(([name, text = ""]) =>
      unreadVariable(name, text, settings.values, file === "" ? null : file),
    ),
  ]);
  if (problems.length > 0) throw new QuorateError("configuration", problems.join("; "));
  return settings;
}

/** Returns the settings if there is no configuration file. The command line overrides the environment. */
function fromFlagsAndVariables(
  source: SettingsSource,
  words: readonly string[],
  commandLineFlags: ReadonlyMap<string, string>,
  environmentFlags: ReadonlyMap<string, string>,
): SettingsWithUnread {
  return {
    values: new Map([...environmentFlags, ...commandLineFlags]),
    warnings: [
      ...warnOfUnknownVariables(source.environment),
      ...warnOfSurprisingValues(words, environmentFlags),
    ],
    unread: [],
  };
}

/**
 * Returns the settings in a YAML file. Two kinds of settings are then ignored, and may be reported as unread:
 * - All flags on the command line.
 * - The file's `outdatedCaKeys`, which name a trusted CA in a way that only older releases of etcd understood.
 */
function fromFile(
  path: string,
  text: string,
  commandLineFlags: ReadonlyMap<string, string>,
): SettingsWithUnread {
  const { values: given, places, warnings, outdatedCaKeys } = readYaml(path, text);
  const values = byCurrentName(ACCEPTED_FLAGS, given);
  const ignored = [...commandLineFlags.keys()].filter((name) => name !== "config-file");
  const notes = ignored.map((name) => `--${name} is ignored: ${path} is the only source of flags`);
  if (values.has("listen-client-urls") && !values.has("advertise-client-urls")) {
    // As in etcd, leaving this flag out is an error on the command line, but not in a file.
    values.set("advertise-client-urls", DEFAULT_CLIENT_URL);
    notes.push(`${path} has no advertise-client-urls: advertising ${DEFAULT_CLIENT_URL}`);
  }
  // In a file, but not on the command line, etcd reads 0 as the default.
  if (values.get("self-signed-cert-validity") === "0") values.delete("self-signed-cert-validity");
  const unread = [
    ...[...commandLineFlags].map(([flag, value]) =>
      unreadSetting(`--${flag}`, flag, value, values, path),
    ),
    ...outdatedCaKeys.map(({ key, flag }) => unreadSetting(key, flag, null, values, null)),
  ];
  return { values, places, warnings: [...warnings, ...notes], unread };
}

/** Warns of values that the member probably reads differently than the user intended. */
function* warnOfSurprisingValues(
  words: readonly string[],
  environmentFlags: ReadonlyMap<string, string>,
): Iterable<string> {
  // As in etcd, the last value of a repeated flag counts. For most flags, that is what the user wants.
  if (words.filter((word) => /^--?prefix-limits(=|$)/.test(word)).length > 1)
    yield "--prefix-limits is repeated, and only the last one counts: separate the limits with commas";
  // The carriage return is kept. Removing it would change the name or data directory of a member that has already run with it.
  for (const [name, text] of environmentFlags)
    if (text.endsWith("\r"))
      yield `the environment variable for --${name} ends with a carriage return, which counts as a part of its value`;
}

/** Warns of each ETCD_ or QUORATE_ variable that stands for no flag. */
function warnOfUnknownVariables(environment: SettingsSource["environment"]): string[] {
  return Object.keys(environment).flatMap((name) => {
    const flag = flagOfVariable(name);
    if (flag === null || name === RUNTIME_VARIABLE || FLAG_NAMES.has(flag)) return [];
    return [`environment variable ${name} is ignored: there is no such flag`];
  });
}
