/**
 * Reads `--config-file`, a YAML file whose keys are flag names. As in etcd, some flags are nested in sections, such as
 * `client-transport-security`.
 *
 * The file is first flattened into entries, one for each key with a value. An entry is unread, and sets no flag, if its key is
 * unknown, or if etcd would skip it: a later entry repeats its key, or it is not in the first YAML document. An unread entry
 * causes only a warning, unless it looks like a security setting that the user relies on.
 *
 * A template is a section with a YAML anchor (`&name`) that other sections reuse. Its own name need not be one that etcd knows.
 */
import { createRequire } from "node:module";
import type * as Yaml from "yaml";
import { QuorateError } from "../../../src/base/errors.ts";
import { OLDER_KEYS } from "./etcd-flags.ts";
import { currentName } from "../../../src/process/flag-parser.ts";
import { ACCEPTED_FLAGS, FLAG_NAMES, type FlagName, nearestFlag } from "./flags.ts";
import { parseInteger } from "../../../src/process/go-values.ts";
import { editDistance, nearest } from "../../../src/base/nearest.ts";
import { isAboutSecurity } from "./security-keys.ts";

const requireHere = createRequire(import.meta.url);

export interface FileSettings {
  /** The values by flag name. A name may be the former name of a flag. */
  readonly values: ReadonlyMap<string, string>;
  /** File and line of each value. The keys are the current names of the flags, because error messages use those. */
  readonly places: ReadonlyMap<string, string>;
  readonly warnings: readonly string[];
  /**
   * The entries that name a trusted CA with a key of an older etcd, such as `ca-file`, and are therefore ignored. `key` includes
   * the place in the file, and `flag` is the flag to use instead.
   */
  readonly outdatedCaKeys: readonly { readonly key: string; readonly flag: string }[];
}

/** The limit for nested sections. etcd has four levels. Without a limit, a section that contains itself would be read forever. */
const DEPTH_MAX = 8;
/** Only this many characters of an unknown key are compared with the known keys to find a suggestion. */
const PATH_LENGTH_MAX = 100;
/**
 * A section name with at most this many wrong letters counts as a misspelling of one of etcd's sections. A name that differs
 * more, such as `transport-security`, may be a template.
 */
const SECTION_TYPOS_MAX = 3;
const IN_SECOND_DOCUMENT = "is in a second YAML document";

interface Entry {
  /** Keys from the outermost section to this one, joined by dots. */
  readonly path: string;
  /** Starts at 1. */
  readonly line: number;
  readonly value: Yaml.Node | null;
  /**
   * Why etcd would skip this entry even if its key were known, as the end of a sentence, such as "is replaced by a later name".
   * Null if the entry is not skipped.
   */
  readonly skipReason: string | null;
  /** Whether the entry is in a template. */
  readonly isTemplate: boolean;
}

/** Parses the text of a configuration file. Throws "configuration" with one line that names file, line and cause. */
export function readYaml(file: string, text: string): FileSettings {
  const warnings: string[] = [];
  const values = new Map<string, string>();
  const places = new Map<string, string>();
  const unread: Entry[] = [];
  for (const entry of entriesOf(file, text)) {
    const { path, line, value } = entry;
    const place = `line ${line} of ${file}`;
    const flag = findFlag(path);
    if (entry.skipReason !== null) {
      unread.push(entry);
      continue;
    }
    if (SECTIONS.has(path.toLowerCase())) {
      // All keys of the section are commented out.
      if (isEmpty(value)) continue;
      throw new QuorateError(
        "configuration",
        `${place}: ${path} is a section: write its keys below it, indented`,
      );
    }
    // Users may well write this flag as a mapping. Its limits would then be ignored as unknown keys, so that is an error instead.
    if (path.toLowerCase().startsWith("prefix-limits.")) {
      const reason = "prefix-limits must be a list, such as [/jobs/=100MiB]";
      throw new QuorateError("configuration", `${place}: ${reason}`);
    }
    // The key is unknown.
    if (flag === undefined) {
      unread.push(entry);
      continue;
    }
    // etcd knows the key, but a member has no flag for it.
    if (flag === null) {
      warnings.push(`${place}: ${path} is accepted, but has no effect`);
      continue;
    }
    const flagValue = toFlagValue(flag, value, `${place}: ${path}`, warnings);
    if (flagValue === null) continue;
    const name = currentName(ACCEPTED_FLAGS, flag);
    if (name !== flag) warnings.push(`${place}: ${path} is a key of an older etcd: write ${name}`);
    values.set(flag, flagValue);
    places.set(name, place);
  }
  for (const entry of unread) warnings.push(explainUnread(file, entry, values));
  if (values.size === 0) warnings.push(`${file} sets no flags: all flags have their defaults`);
  return { values, places, warnings, outdatedCaKeys: outdatedCaKeys(file, unread) };
}

/** Finds the entries that name a trusted CA with the key of an older etcd. */
function outdatedCaKeys(file: string, unread: readonly Entry[]): FileSettings["outdatedCaKeys"] {
  return unread
    .filter(
      ({ path, value }) =>
        /ca-file$/i.test(path) &&
        OLDER_KEYS.has(path.toLowerCase()) &&
        !isEmpty(value) &&
        String(value) !== "",
    )
    .map(({ path, line }) => ({
      key: `line ${line} of ${file}: ${path}`,
      flag: /^peer/i.test(path) ? "peer-trusted-ca-file" : "trusted-ca-file",
    }));
}

/**
 * Returns the warning for an entry that is ignored. Like etcd, a member ignores unknown keys, repeated keys, and all YAML
 * documents after the first. Throws "configuration" instead if the member would be less protected than the file seems to say.
 */
function explainUnread(file: string, entry: Entry, values: FileSettings["values"]): string {
  const { path, line, skipReason } = entry;
  const place = `line ${line} of ${file}`;
  // The advice is the end of the warning, such as ": write log-level". It may be empty.
  const olderKeyAdvice = OLDER_KEYS.get(path.toLowerCase());
  if (olderKeyAdvice !== undefined)
    return `${place}: ${path} is a key of an older etcd, and is ignored${olderKeyAdvice}`;
  const meantFlag = findFlag(path) ?? guessFlag(path.slice(0, PATH_LENGTH_MAX));
  const isUnknownKey = skipReason === null;
  const problem = isUnknownKey
    ? `unknown key ${path}: did you mean ${suggestKey(meantFlag, path)}?`
    : `${path}, which ${skipReason}`;
  // The keys of a template are checked where the template is reused, so they are harmless here. That does not hold if the
  // template's name looks like a misspelled section of etcd.
  const isHarmlessTemplate = entry.isTemplate && isUnknownKey && !resemblesSection(path);
  const weakensSecurity =
    !isHarmlessTemplate &&
    isAboutSecurity(path, meantFlag) &&
    !isSafeToIgnore(entry, meantFlag, values);
  if (!weakensSecurity) return `${place}: ignoring ${problem}`;
  const reason = isUnknownKey ? problem : `${path} ${skipReason}: move it, or remove it`;
  throw new QuorateError("configuration", `${place}: ${reason}`);
}

/**
 * Returns whether an unread entry that was meant to set the security flag `flag` can be ignored. `values` has the flags that the
 * other entries set. For example, a misspelled `client-cert-auht: true` is harmless if the file also sets `client-cert-auth` or
 * `trusted-ca-file`. Without those, the member would accept clients that the user wants to keep out.
 */
function isSafeToIgnore(
  { path, value, skipReason }: Entry,
  flag: string,
  values: FileSettings["values"],
): boolean {
  // YAML reads `{key:value}` and `{key=value}` as one key without a value, so such an entry only seems to be empty.
  if (/[:=]/.test(path)) return false;
  // A repeated key is harmless if the later entry leaves the flag turned on.
  const isRepeatedLater = skipReason !== null && skipReason !== IN_SECOND_DOCUMENT;
  const isTurnedOn = !["", "false"].includes(values.get(flag) ?? "");
  if (isRepeatedLater && isTurnedOn) return true;
  // An empty value asks for nothing.
  if (isEmpty(value) || (yaml().isSeq(value) && value.items.length === 0)) return true;
  // A list with nested items cannot be compared with the flag's value.
  if (yaml().isSeq(value) && !value.items.every((item) => yaml().isScalar(item))) return false;
  const wanted = toFlagValue(flag, value, "", []) ?? "";
  const actual = values.get(flag) ?? FLAG_NAMES.get(flag)?.default ?? "";
  // The entry asks for nothing, for the value that the flag has anyway, or to turn off a flag that is not set.
  if (wanted === "" || wanted === actual || (wanted === "false" && actual === "")) return true;
  // Setting a trusted CA makes the member require client certificates, even without `client-cert-auth`.
  const trustedCaFlag = flag.replace(/client-cert-auth$/, "trusted-ca-file");
  const isClientCertAuth = trustedCaFlag !== flag;
  return isClientCertAuth && (values.get(trustedCaFlag) ?? "") !== "";
}

/** Keys in etcd's sections that are not a flag name with a prefix. Null for keys that a member does not need. */
const SECTION_KEYS: Readonly<Record<string, FlagName | null>> = {
  "client-transport-security.allow-plaintext": "client-allow-plaintext",
  "client-transport-security.allowed-cn": "client-cert-allowed-cn",
  "client-transport-security.allowed-hostname": "client-cert-allowed-hostname",
  "client-transport-security.skip-client-san-verification": null,
  "peer-transport-security.allowed-cn": "peer-cert-allowed-cn",
  "peer-transport-security.allowed-hostname": "peer-cert-allowed-hostname",
  "discovery-config.client.endpoints": "discovery-endpoints",
  "discovery-config.client.auth.username": "discovery-user",
  "discovery-config.client.auth.token": null,
  "discovery-config.client.max-request-bytes": null,
  "discovery-config.client.max-recv-bytes": null,
  "discovery-config.client.secure.server-name": null,
  "grpc-additional-server-options": null,
};
/**
 * etcd's sections. A key in a section sets the flag whose name is the prefix followed by the key. For example,
 * `peer-transport-security.cert-file` sets `peer-cert-file`. A nested section comes before the section that contains it.
 */
const SECTION_PREFIXES: readonly (readonly [section: string, prefix: string])[] = [
  ["client-transport-security.", ""],
  ["peer-transport-security.", "peer-"],
  ["socket-options.", "socket-"],
  ["discovery-config.client.secure.", "discovery-"],
  ["discovery-config.client.auth.", "discovery-"],
  ["discovery-config.client.", "discovery-"],
  ["discovery-config.", "discovery-"],
];

const SECTIONS: ReadonlySet<string> = new Set(
  SECTION_PREFIXES.map(([start]) => start.slice(0, -1)),
);

/**
 * Returns the name of the flag that a key sets. Returns undefined for an unknown key, and null for a key of etcd that has no flag
 * here. Ignores case, as etcd does.
 */
function findFlag(written: string): string | null | undefined {
  const path = written.toLowerCase();
  if (Object.hasOwn(SECTION_KEYS, path)) return SECTION_KEYS[path];
  const section = SECTION_PREFIXES.find(([start]) => path.startsWith(start));
  const name = section === undefined ? path : section[1] + path.slice(section[0].length);
  return FLAG_NAMES.has(name) ? name : undefined;
}

/** Whether the key is in a section of etcd, or in a misspelled one. */
function resemblesSection(path: string): boolean {
  const written = path.slice(0, path.indexOf(".") + 1).toLowerCase();
  return SECTION_PREFIXES.some(([start]) => editDistance(written, start) <= SECTION_TYPOS_MAX);
}

/**
 * Returns the section of etcd that a key is in, with the prefix of its flags. For a misspelled section, returns the nearest one.
 */
function sectionOf(path: string): readonly [section: string, prefix: string] {
  const written = path.slice(0, path.lastIndexOf(".") + 1).toLowerCase();
  const section = nearest(written, ["", ...SECTION_PREFIXES.map(([start]) => start)]);
  return SECTION_PREFIXES.find(([start]) => start === section) ?? ["", ""];
}

/** Returns the name of the flag that an unknown key was most likely meant to set. */
function guessFlag(path: string): string {
  const [section, prefix] = sectionOf(path);
  const key = path.slice(path.lastIndexOf(".") + 1).toLowerCase();
  // Some users write the flag's full name in the section, including the prefix that the section already implies.
  const isFlag = key.startsWith(prefix) && FLAG_NAMES.has(key);
  return findFlag(section + key) ?? (isFlag ? key : nearestFlag(prefix + key));
}

/** Returns the key that sets the flag `name`, as the user should write it in place of `path`. */
function suggestKey(name: string, path: string): string {
  const [section, prefix] = sectionOf(path);
  const key = name.slice(name.startsWith(prefix) ? prefix.length : 0);
  return path.toLowerCase().startsWith(section) ? key : section + key;
}

function entriesOf(file: string, text: string): Entry[] {
  const counter = new (yaml().LineCounter)();
  const options = { lineCounter: counter, uniqueKeys: false };
  return Array.from(yaml().parseAllDocuments(text, options)).flatMap((document, at) =>
    entriesOfDocument({ file, document, counter, reused: reusedNodes(document) }, text, {
      prefix: "",
      depth: 1,
      skipReason: at === 0 ? null : IN_SECOND_DOCUMENT,
      isTemplate: false,
    }),
  );
}

function entriesOfDocument(source: Source, text: string, scope: Scope): Entry[] {
  const { file, document, counter } = source;
  const [error] = document.errors;
  if (error !== undefined) {
    const [line = ""] = error.message.split("\n");
    // After a colon, the parser quotes the file, which may have a password.
    const reason =
      line.replace(/:$/, "").replace(/(?<=\w): .*?(?= at line \d+, column \d+$|$)/, "") +
      describeForeignSpace(text);
    throw new QuorateError("configuration", `${file} is not YAML: ${reason}`);
  }
  const { contents } = document;
  if (yaml().isMap(contents)) return [...flatten(source, contents, scope)];
  if (isEmpty(contents) || contents === null) return [];
  const { line } = counter.linePos(contents.range[0]);
  throw new QuorateError(
    "configuration",
    `${file} must be a mapping of flag names to values: write 'name: value' in line ${line}`,
  );
}

/** Names a character that word processors and web pages use as a space, but YAML does not accept. */
function describeForeignSpace(text: string): string {
  const at = text.search(/[\u00a0\u2000-\u200b\u202f\u3000]/);
  if (at < 0) return "";
  const code = text.charCodeAt(at).toString(16).toUpperCase().padStart(4, "0");
  const line = text.slice(0, at).split("\n").length;
  return `; line ${line} has the character U+${code}, which is not a space: replace it`;
}

interface Source {
  readonly file: string;
  readonly document: Yaml.Document.Parsed;
  readonly counter: Yaml.LineCounter;
  /** The nodes that an alias refers to. */
  readonly reused: ReadonlySet<unknown>;
}

/** What the entries of a section have in common. */
interface Scope extends Pick<Entry, "skipReason" | "isTemplate"> {
  readonly prefix: string;
  readonly depth: number;
}

/**
 * Yields the entries of a mapping and of its nested sections. Resolves aliases (`*name`) and merged sections (`<<: *name`). If a
 * key is repeated, the last one counts, as in etcd.
 */
function* flatten(source: Source, map: Yaml.YAMLMap, scope: Scope): Iterable<Entry> {
  const { prefix, depth, isTemplate } = scope;
  const names = map.items.map(({ key }) => String(yaml().isScalar(key) ? key.value : key));
  const lastIndexByName = new Map(names.map((name, at) => [name, at]));
  for (const [at, { key, value }] of map.items.entries()) {
    const line = source.counter.linePos(yaml().isNode(key) ? (key.range?.[0] ?? 0) : 0).line;
    const place = `line ${line} of ${source.file}`;
    const name = names[at] ?? "";
    const isMerge = name === "<<";
    const isRepeated = !isMerge && lastIndexByName.get(name) !== at;
    const skipReason =
      scope.skipReason ?? (isRepeated ? `is replaced by a later ${prefix}${name}` : null);
    // If several sections are merged, the first one wins. So they are yielded in reverse order.
    const nodesOrAliases = isMerge && yaml().isSeq(value) ? value.items.toReversed() : [value];
    for (const written of nodesOrAliases) {
      const node = yaml().isAlias(written) ? written.resolve(source.document) : written;
      if (node === undefined) {
        const reason = /password/i.test(name)
          ? `${name} begins with *: put it in quotes`
          : `${name} has no such anchor: ${String(written)}`;
        throw new QuorateError("configuration", `${place}: ${reason}`);
      }
      if (!yaml().isMap(node)) {
        const path = prefix + name;
        yield { path, line, value: yaml().isNode(node) ? node : null, skipReason, isTemplate };
      } else if (depth === DEPTH_MAX) {
        const reason = `${prefix}${name} is nested in ${DEPTH_MAX} sections: remove it`;
        throw new QuorateError("configuration", `${place}: ${reason}`);
      } else {
        // A reused section is a template only where it is defined, not where an alias refers to it.
        const isDefinedHere = node === written;
        yield* flatten(source, node, {
          prefix: isMerge ? prefix : `${prefix}${name}.`,
          depth: depth + 1,
          skipReason,
          isTemplate: isTemplate || (isDefinedHere && source.reused.has(node)),
        });
      }
    }
  }
}

/** The nodes that an alias refers to. */
function reusedNodes(document: Yaml.Document.Parsed): ReadonlySet<unknown> {
  const nodes = new Set<unknown>();
  yaml().visit(document, { Alias: (_key, alias) => void nodes.add(alias.resolve(document)) });
  return nodes;
}

/** Booleans of YAML 1.1, which etcd reads. */
const YAML_BOOLEANS: ReadonlyMap<string, string> = new Map([
  ...["y", "yes", "on"].map((text): [string, string] => [text, "true"]),
  ...["n", "no", "off"].map((text): [string, string] => [text, "false"]),
]);
const MS_NANOSECONDS = 1_000_000;

/** Returns the value as it would be on the command line, or null if the key has none. `where` begins errors and warnings. */
function toFlagValue(
  flag: string,
  value: Yaml.Node | null,
  where: string,
  warnings: string[],
): string | null {
  if (value === null) return null;
  if (yaml().isSeq(value)) {
    return value.items
      .map((item) => (yaml().isScalar(item) ? textOfScalar(item) : rejectMapping(where)))
      .join(",");
  }
  if (!yaml().isScalar(value)) return rejectMapping(where);
  const text = textOfScalar(value);
  // A quoted value is taken as it is. Only an unquoted ("PLAIN") value can be a YAML boolean or number.
  if (text === null || value.type !== "PLAIN") return text;
  const kind = FLAG_NAMES.get(flag)?.kind;
  if (kind === "boolean") return YAML_BOOLEANS.get(text.toLowerCase()) ?? text;
  // YAML may write a whole number as 1e9 or 10.0, which `parseInteger` rejects. Such a number is passed on as plain digits.
  const number = parseInteger(text) ?? Number(text);
  if (!Number.isSafeInteger(number) || (kind !== "duration" && kind !== "integer")) return text;
  if (kind === "integer") return parseInteger(text) === null ? String(number) : text;
  // The flag is a duration. etcd reads one without a unit as nanoseconds. Less than a millisecond was probably meant as seconds.
  if (number > 0 && number < MS_NANOSECONDS) {
    warnings.push(`${where}: ${text} is in nanoseconds, as with etcd: write ${text}s for seconds`);
  }
  return `${number}ns`;
}

function isEmpty(value: Yaml.Node | null): boolean {
  return value === null || (yaml().isScalar(value) && value.value === null);
}

/** Returns a scalar as it is spelled in the file, so that a name such as 007 or 1e3 does not become a number. */
function textOfScalar(scalar: Yaml.Scalar): string | null {
  if (scalar.value === null) return null;
  return scalar.type === "PLAIN" && scalar.source !== undefined
    ? scalar.source
    : String(scalar.value as string | number | boolean);
}

function rejectMapping(where: string): never {
  throw new QuorateError("configuration", `${where} must be a value, or a list of values`);
}

/**
 * Loads the YAML library. That happens only if there is a configuration file, since it adds a tenth to the code that a start
 * loads.
 */
function yaml(): typeof Yaml {
  return requireHere("yaml") as typeof Yaml;
}
