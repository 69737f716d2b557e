/**
 * The command-line parser of the member, its commands, the operator, and the kubectl plugin. Each declares its flags in a table
 * (see `flag.ts`). A flag is written as `--name value`, `--name=value`, `-o json`, or `-ojson`, anywhere before `--`. All other
 * arguments are operands.
 *
 * Parsing has two steps: `scanFlags` finds the text of each flag, and `readFlags` converts those texts to values.
 */
import { QuorateError } from "../base/errors.ts";
import { suggestName } from "../base/nearest.ts";
import type { Flag, FlagTable, FlagValues, Reading } from "./flag.ts";
import { parseBoolean } from "./go-values.ts";

/** What is wrong with a command line. `argument` is as the user wrote it. */
export type FlagProblem =
  | { kind: "unknown"; argument: string; name: string; known: readonly string[] }
  | { kind: "valueMissing"; argument: string; name: string }
  | { kind: "notText"; name: string }
  | { kind: "operand"; argument: string }
  | { kind: "invalid"; name: string; flag: Flag; text: string; expected: string };

/** The parsing rules in which programs differ. Some must read a command line exactly as their counterpart in etcd does. */
export interface Dialect extends Pick<Reading, "parseBoolean" | "parseInteger"> {
  /** Whether arguments other than flags are allowed. */
  readonly takesOperands: boolean;
  /** Whether `-name` means `--name`, as for Go's flag package. */
  readonly takesOneDash: boolean;
  /** Whether `--b` is the value of `--a` in `--a --b`. Otherwise the value of `--a` is missing. */
  readonly takesDashedValues: boolean;
  /**
   * Whether each value is checked as soon as it is scanned, even if a later one replaces it. Otherwise only the last value of a
   * repeated flag is checked, so that `--count=x --count=1` passes.
   */
  readonly checksEveryValue: boolean;
  /** Whether an empty value stands for the default. */
  readonly ignoresEmpty: boolean;
  readonly error: (problem: FlagProblem) => Error;
}

/** The default dialect, of which the others are variations. Its errors are QuorateError "configuration". */
export const PLAIN: Dialect = {
  takesOperands: false,
  takesOneDash: true,
  takesDashedValues: false,
  checksEveryValue: false,
  ignoresEmpty: false,
  parseBoolean,
  parseInteger: (text) => (/^-?\d+$/.test(text) && Number.isSafeInteger(+text) ? +text : null),
  error: (problem) => new QuorateError("configuration", describeProblem(problem)),
};

/** One line that says what to change. */
export function describeProblem(problem: FlagProblem): string {
  switch (problem.kind) {
    case "unknown": {
      const guess = suggestName(problem.name, problem.known);
      const hint = guess === null ? "see --help" : `did you mean --${guess}?`;
      return `unknown flag ${problem.argument.split("=", 1).join("")}: ${hint}`;
    }
    case "valueMissing":
      return `--${problem.name} needs a value: write --${problem.name}=VALUE`;
    case "notText":
      return `--${problem.name} must be valid UTF-8`;
    case "operand":
      return `'${problem.argument}' is not a flag: flags are written --name=value`;
    case "invalid":
      return problem.text.endsWith("\r")
        ? `--${problem.name}=${problem.text.trimEnd()} ends with a carriage return: save its file with Unix line endings`
        : `--${problem.name}=${problem.text} must be ${problem.expected}`;
  }
}

export interface CommandLine {
  /** The text of each flag that is given, by its current name. */
  readonly given: ReadonlyMap<string, string>;
  readonly operands: readonly string[];
  /** How many of the operands stand before `--`; null if there is no `--`. */
  readonly operandsBeforeDashes: number | null;
}

export interface Flags<Table extends FlagTable> {
  readonly values: FlagValues<Table>;
  /** False if the flag has its default because it is not given. */
  readonly isSet: (name: keyof Table & string) => boolean;
}

/** Parses a command line. A program with further sources, such as the environment, calls `scanFlags` and `readFlags` instead. */
export function parseFlags<Table extends FlagTable>(
  table: Table,
  args: readonly string[],
  dialect: Dialect = PLAIN,
): Flags<Table> & CommandLine {
  const line = scanFlags(table, args, dialect);
  return { ...line, ...readFlags(table, line.given, dialect) };
}

/** Separates flags from operands. If a flag is repeated, its last value counts. */
export function scanFlags(
  table: FlagTable,
  args: readonly string[],
  dialect: Dialect = PLAIN,
): CommandLine {
  const names = flagsByName(table);
  const written = new Map<string, string>();
  const operands: string[] = [];
  let operandsBeforeDashes: number | null = null;
  const rest = [...args];
  for (let argument = rest.shift(); argument !== undefined; argument = rest.shift()) {
    if (operandsBeforeDashes !== null || !isDashed(argument)) {
      if (!dialect.takesOperands) throw dialect.error({ kind: "operand", argument });
      operands.push(argument);
    } else if (argument === "--") operandsBeforeDashes = operands.length;
    else {
      const { name, flag, attached, grouped } = findFlag(names, argument, dialect);
      if (grouped !== undefined) rest.unshift(grouped);
      const text = attached ?? takeValue(flag, rest, dialect);
      if (text === undefined) throw dialect.error({ kind: "valueMissing", argument, name });
      if (dialect.checksEveryValue) readValue(name, flag, text, dialect);
      written.set(name, text);
      // Nothing is read after a flag such as --help.
      if (flag.isFinal === true) break;
    }
  }
  return { given: byCurrentName(table, written), operands, operandsBeforeDashes };
}

/** Whether the argument looks like a flag or is `--`. A single `-` is an operand or a value. */
function isDashed(argument: string): boolean {
  return /^-./s.test(argument);
}

/** Returns a map from each name, current or former, to its flag. */
export function flagsByName<Row extends Flag>(
  table: Readonly<Record<string, Row>>,
): Map<string, Row> {
  const names = new Map(Object.entries(table));
  for (const flag of Object.values(table))
    for (const name of flag.formerNames ?? []) names.set(name, flag);
  return names;
}

/** Returns the name that has replaced a former name. Returns any other name unchanged. */
export function currentName(table: FlagTable, name: string): string {
  return Object.keys(table).find((each) => table[each]?.formerNames?.includes(name)) ?? name;
}

/** Replaces former names. If a flag is given by both names, the current one counts. */
export function byCurrentName(
  table: FlagTable,
  written: ReadonlyMap<string, string>,
): Map<string, string> {
  const given = new Map<string, string>();
  for (const [name, text] of written) {
    const current = currentName(table, name);
    if (current === name || !written.has(current)) given.set(current, text);
  }
  return given;
}

interface FlagMatch {
  readonly name: string;
  readonly flag: Flag;
  /** The value, if it is a part of the same argument. */
  readonly attached?: string | undefined;
  /** The remaining short flags of a group, such as `-p` in `-fp`. */
  readonly grouped?: string;
}

/** Finds the flag that an argument names: first by its long name, and then by its letter. Throws if there is none. */
function findFlag(names: ReadonlyMap<string, Flag>, argument: string, dialect: Dialect): FlagMatch {
  // For `--output=json`, the parts are `--`, `output`, and `json`.
  const [, dashes, word = "", value] = /^(--?)([^=]*)(?:=(.*))?$/s.exec(argument) ?? [];
  const long = dashes === "--" || dialect.takesOneDash ? names.get(word) : undefined;
  if (long !== undefined) return { name: word, flag: long, attached: value };
  const letter = argument[1];
  const [name, flag] = [...names].find(([, { short }]) => short === letter) ?? [];
  if (name === undefined || flag === undefined)
    throw dialect.error({ kind: "unknown", argument, name: word, known: [...names.keys()] });
  const tail = argument.slice(2);
  if (tail === "") return { name, flag };
  // The tail is either more flags (`-fp`), or a value (`-ojson`, `-o=json`, `-ftrue`). It is more flags only if this flag is
  // boolean, and the tail begins with the letter of a flag.
  const isGroup =
    flag.kind === "boolean" && [...names.values()].some(({ short }) => short === tail[0]);
  return isGroup
    ? { name, flag, grouped: `-${tail}` }
    : { name, flag, attached: tail.replace(/^=/, "") };
}

/**
 * Removes the flag's value from the start of `rest`, and returns it; undefined if it is missing. A boolean flag needs no value,
 * and takes the next argument only if it declares `takesWord`, which allows `--name false`.
 */
function takeValue(flag: Flag, rest: string[], dialect: Dialect): string | undefined {
  const hasValue = rest.length > 0 && (dialect.takesDashedValues || !isDashed(rest[0] ?? ""));
  if (flag.kind === "boolean") return hasValue && flag.takesWord === true ? rest.shift() : "true";
  return hasValue ? rest.shift() : undefined;
}

/** The flags that variables set, such as `PREFIX_DATA_DIR` for `--data-dir`. An empty variable counts as unset, as in etcd. */
export function scanEnvironment(
  table: FlagTable,
  environment: Readonly<Record<string, string | undefined>>,
  prefix: string,
): Map<string, string> {
  const written = new Map<string, string>();
  for (const name of flagsByName(table).keys()) {
    const text = environment[prefix + name.toUpperCase().replaceAll("-", "_")] ?? "";
    if (text !== "") written.set(name, text);
  }
  return byCurrentName(table, written);
}

/** Checks and converts the given texts, and adds the defaults. */
export function readFlags<Table extends FlagTable>(
  table: Table,
  given: ReadonlyMap<string, string>,
  dialect: Dialect = PLAIN,
): Flags<Table> {
  const isSet = (name: string): boolean =>
    given.has(name) && !(dialect.ignoresEmpty && given.get(name) === "");
  const values = {};
  for (const [name, flag] of Object.entries(table)) {
    const text = (isSet(name) ? given.get(name) : flag.default) ?? null;
    const get = (): unknown => (text === null ? null : readValue(name, flag, text, dialect));
    // A getter delays the check until the value is used. It is not enumerable, so copying the values does not run the check.
    const property = flag.checkedOnUse === true ? { get } : { value: get(), enumerable: true };
    Object.defineProperty(values, name, property);
  }
  return { values: values as FlagValues<Table>, isSet };
}

function readValue(name: string, flag: Flag, text: string, dialect: Dialect): unknown {
  if (flag.takesBytes !== true && !text.isWellFormed())
    throw dialect.error({ kind: "notText", name });
  const reject = (expected: string): never => {
    throw dialect.error({ kind: "invalid", name, flag, text, expected });
  };
  return flag.read(text, { ...dialect, name, reject });
}

/** Whether the next argument is the value of this one, as after `-o`, `--output`, or the group `-fo`. */
export function takesNext(table: FlagTable, argument: string): boolean {
  return [...flagsByName(table)].some(([name, { kind, short }]) => {
    const isShort = short !== undefined && argument.startsWith(`-${short}`);
    const tail = argument.slice(2);
    if (kind === "boolean") return isShort && /^\w/.test(tail) && takesNext(table, `-${tail}`);
    return argument === `--${name}` || (isShort && tail === "");
  });
}
