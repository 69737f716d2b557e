/**
 * Declares flags. Parsing, the types of the values, help, and completion all derive from one table of flags by name:
 *
 *     const FLAGS = { timeout: flag.duration("5s", "time to wait", { short: "t" }) };
 *     parseFlags(FLAGS, args).values.timeout; // in milliseconds
 *
 * The value of a flag whose default is null is null unless the flag is given.
 */
import { helpLine } from "../base/terminal-text.ts";
import { parseDuration } from "./duration.ts";

export interface FlagOptions {
  /** One letter, as in `-o json`. */
  readonly short?: string;
  /** Stands for the value in --help, such as FILE. */
  readonly placeholder?: string;
  /**
   * Old names that still work. If the command line has both an old and the current name, the current name counts. The same holds
   * for the environment.
   */
  readonly formerNames?: readonly string[];
  /** The value is parsed only when the program reads it, so an invalid value that is never read is no error. */
  readonly checkedOnUse?: boolean;
  /** The arguments after this flag are not read, as after --help. */
  readonly isFinal?: boolean;
  /** A boolean flag whose value may be the next argument: `--name false` as well as `--name=false`. */
  readonly takesWord?: boolean;
  /** The value may have any bytes, which `bytesOfWord` returns. Other values must be UTF-8. */
  readonly takesBytes?: boolean;
}

export interface Flag<Value = unknown> extends FlagOptions {
  /** A boolean needs no value on the command line. */
  readonly kind: "text" | "boolean" | "integer" | "duration";
  /** The default, written as on the command line. */
  readonly default: string | null;
  /** One line. */
  readonly help: string;
  readonly read: (text: string, reading: Reading) => Value;
}

/** The parsers and the error function with which a flag reads its value. The program's `Dialect` provides them. */
export interface Reading {
  readonly name: string;
  readonly parseBoolean: (text: string) => boolean | null;
  readonly parseInteger: (text: string) => number | null;
  /** Throws an error. `expected` completes the sentence "--name=value must be ...". */
  readonly reject: (expected: string) => never;
}

export type FlagTable = Readonly<Record<string, Flag>>;
export type FlagValues<Table extends FlagTable> = {
  readonly [Name in keyof Table]: ReturnType<Table[Name]["read"]>;
};

/** Adds null to the type of a flag's value if its default is null, and nothing otherwise. */
export type OrNull<Default> = Default extends null ? null : never;

/**
 * What a flag returns instead of 0 or a negative number. For example, with `{ zero: "default", negative: Infinity }`, 0 becomes
 * the flag's default and -1 becomes Infinity. Without a replacement, the number is returned as it is.
 */
interface Replacements {
  readonly zero?: number | "default";
  readonly negative?: number | "default";
}

export function text<Default extends string | null>(
  initial: Default,
  help: string,
  options: FlagOptions = {},
): Flag<string | OrNull<Default>> {
  return { ...options, kind: "text", default: initial, help, read: (given) => given };
}

export function boolean(initial: boolean, help: string, options: FlagOptions = {}): Flag<boolean> {
  const read = (given: string, { parseBoolean, reject }: Reading): boolean =>
    parseBoolean(given) ?? reject("true or false");
  return { ...options, kind: "boolean", default: String(initial), help, read };
}

export function integer<Default extends number | null>(
  initial: Default,
  help: string,
  options: FlagOptions & Replacements & { readonly min?: number; readonly max?: number } = {},
): Flag<number | OrNull<Default>> {
  const { min = -Infinity, max = Infinity } = options;
  const read = (given: string, { parseInteger, reject }: Reading): number => {
    const value = parseInteger(given) ?? reject("a whole number");
    if (value < min) reject(`at least ${min}`);
    if (value > max) reject(`at most ${max}`);
    return applyReplacements(value, initial, options);
  };
  return { ...options, kind: "integer", default: initial?.toString() ?? null, help, read };
}

/** Declares a flag that takes a Go duration. The value is in milliseconds. */
export function duration<Default extends string | null>(
  initial: Default,
  help: string,
  options: FlagOptions & Replacements & { readonly sign?: "positive" | "notNegative" } = {},
): Flag<number | OrNull<Default>> {
  const { sign } = options;
  const read = (given: string, { reject }: Reading): number => {
    const ms = parseDuration(given);
    if (ms === null || (ms < 0 && sign !== undefined) || (ms === 0 && sign === "positive"))
      return reject("a duration such as 500ms, 10s or 2h");
    return applyReplacements(ms, parseDuration(initial ?? ""), options);
  };
  return { ...options, kind: "duration", default: initial, help, read };
}

/** Replaces 0 or a negative number as `Replacements` says. `initial` is the flag's default. */
function applyReplacements(
  value: number,
  initial: number | null,
  { zero, negative }: Replacements,
): number {
  let replaced: number | "default" | undefined = value;
  if (value === 0) replaced = zero;
  else if (value < 0) replaced = negative;
  return (replaced === "default" ? initial : replaced) ?? value;
}

/** Declares a flag that takes one of `choices`. An empty value stands for the default. */
export function choice<const Choice extends string, Default extends NoInfer<Choice> | null>(
  choices: readonly Choice[],
  initial: Default,
  help: string,
  options: FlagOptions = {},
): Flag<Choice | Default> {
  const read = (given: string, { reject }: Reading): Choice | Default =>
    given === ""
      ? initial
      : (choices.find((each) => each === given) ?? reject(`one of: ${choices.join(", ")}`));
  return { ...text(initial, help, options), read };
}

export function list(
  initial: string,
  help: string,
  options: FlagOptions = {},
): Flag<readonly string[]> {
  return map(text(initial, help, options), splitList);
}

/** The comma-separated items, without empty and repeated ones. */
export function splitList(given: string): readonly string[] {
  return [...new Set(given.split(",").map((item) => item.trim()))].filter((item) => item !== "");
}

/** The same flag with a value that is converted or checked further. */
export function map<From, To>(
  flag: Flag<From>,
  convert: (value: NonNullable<From>, reading: Reading) => To,
): Flag<To | OrNull<From>> {
  const read = (given: string, reading: Reading): To | OrNull<From> => {
    const value = flag.read(given, reading);
    return value === null || value === undefined ? (null as OrNull<From>) : convert(value, reading);
  };
  return { ...flag, read };
}

/** One line of --help for each flag, each with its newline. */
export function flagHelp(table: FlagTable, nameColumns: number): string {
  const lines = Object.entries(table).map(([name, flag]) => {
    const short = flag.short === undefined ? "" : `-${flag.short}, `;
    const value = flag.placeholder === undefined ? "" : ` ${flag.placeholder}`;
    const defaultNote = [null, "", "false"].includes(flag.default)
      ? ""
      : ` (default: ${flag.default})`;
    return `${helpLine(`${short}--${name}${value}`, nameColumns, flag.help + defaultNote)}\n`;
  });
  return lines.join("");
}
