/** Reads the flags of `quorate ctl` as etcdctl does, with the messages of its library, pflag. */
import { suggestName } from "../../../src/base/nearest.ts";
import type { Flag, FlagTable, FlagValues } from "../../../src/process/flag.ts";
import {
  type CommandLine,
  describeProblem,
  type Dialect,
  type FlagProblem,
  type Flags,
  readFlags,
  scanFlags,
} from "../../../src/process/flag-parser.ts";
import { CtlError, Exit, messageOf } from "./exit.ts";
import { parseInt64, quote } from "./go-text.ts";

/** A command line after the words of the command. */
export interface Line<Table extends FlagTable> {
  readonly flags: FlagValues<Table>;
  readonly args: readonly string[];
  /** How many of `args` came before `--`. Null if there was no `--`. */
  readonly argsBeforeDashes: number | null;
}

export const PFLAG: Dialect = {
  takesOperands: true,
  takesOneDash: false,
  takesDashedValues: true,
  checksEveryValue: true,
  ignoresEmpty: false,
  parseBoolean(text) {
    if (/^(1|t|T|TRUE|true|True)$/.test(text)) return true;
    return /^(0|f|F|FALSE|false|False|)$/.test(text) ? false : null;
  },
  parseInteger: (text) => (integerError(text) === null ? Number(text) : null),
  error: (problem) => new CtlError(Exit.error, pflagMessage(problem)),
};

/**
 * Parses a command line. `fromEnvironment` has the flag values from environment variables, which the command line overrides. In
 * the result, `isSet` is true for a flag from either place, and `given` has only the flags on the command line.
 */
export function parseLine<Table extends FlagTable>(
  table: Table,
  words: readonly string[],
  fromEnvironment: readonly (readonly [name: string, text: string])[] = [],
): Line<Table> & Pick<Flags<Table>, "isSet"> & Pick<CommandLine, "given"> {
  const { given, operands, operandsBeforeDashes } = scanFlags(table, words, PFLAG);
  const { values, isSet } = readFlags(table, new Map([...fromEnvironment, ...given]), PFLAG);
  return { flags: values, isSet, given, args: operands, argsBeforeDashes: operandsBeforeDashes };
}

function pflagMessage(problem: FlagProblem): string {
  if (problem.kind === "invalid") {
    const { name, flag, text } = problem;
    const shown = flag.short === undefined ? `--${name}` : `-${flag.short}, --${name}`;
    const reason = valueError(flag, text) ?? `must be ${problem.expected}`;
    return `invalid argument ${quote(text)} for ${quote(shown)} flag: ${reason}`;
  }
  if (problem.kind === "notText") return describeProblem(problem);
  const { argument } = problem;
  if (problem.kind === "valueMissing") return `flag needs an argument: ${argument}`;
  const message = argument.startsWith("--")
    ? `unknown flag: ${argument.replace(/=.*/s, "")}`
    : `unknown shorthand flag: '${argument.charAt(1)}' in ${argument}`;
  const guess = problem.kind === "unknown" ? suggestName(problem.name, problem.known) : null;
  return `${message}\n${guess === null ? "Add --help to list the flags." : `Did you mean --${guess}?`}`;
}

/** Returns Go's error message for an invalid flag value, or null if Go would have accepted the text. */
function valueError({ kind }: Flag, text: string): string | null {
  if (kind === "text") return null;
  if (kind === "integer") return integerError(text);
  if (kind === "boolean") return `strconv.ParseBool: parsing ${quote(text)}: invalid syntax`;
  const isBareNumber = /^\d+$/.test(text);
  return `time: ${isBareNumber ? "missing unit in" : "invalid"} duration ${quote(text)}`;
}

/** Returns Go's error message for an invalid integer, or null if `text` is a valid one. */
function integerError(text: string): string | null {
  try {
    parseInt64(text, 10);
    return null;
  } catch (thrown) {
    return messageOf(thrown);
  }
}
