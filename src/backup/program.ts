/**
 * What the programs `quorate archive` and `quorate-operator transfer` share: how they declare their commands, read flags,
 * print help, and run.
 */
import type { Writable } from "node:stream";
import { columnsOf, fitText } from "../base/terminal-text.ts";
import { timeText } from "../base/time-text.ts";
import { timeoutSignal } from "../base/timer.ts";
import {
  type Command,
  commandHelp,
  commandLines,
  findCommand,
  flagWarnings,
  helpTopic,
  type Program,
} from "../process/command.ts";
import {
  type Dialect,
  describeProblem,
  PLAIN,
  readFlags,
  scanFlags,
} from "../process/flag-parser.ts";
import type { FlagTable, FlagValues } from "../process/flag.ts";
import { EVERY_FLAG, EXTRACT, ONE_TIME, SNAPSHOT, TARGET } from "./flags.ts";
import {
  misconfigured,
  toFailure,
  TransferError,
  type TransferFailure,
  type WithDifference,
} from "./transfer/result.ts";

/** What a program needs from its process. */
export interface ProcessIo {
  readonly stdout: Writable;
  readonly stderr: Writable;
  readonly signal: AbortSignal;
  /** The command that starts this program again, if it is `quorate`. */
  readonly ownCommand?: readonly string[] | undefined;
}

/** What a command needs from its process. */
export interface TransferIo extends Pick<ProcessIo, "ownCommand"> {
  /** Prints the result. */
  readonly print: (line: string) => void;
  /** Writes a line for users. */
  readonly log: (line: string) => void;
  /** Aborted by SIGINT or SIGTERM, which also aborts unfinished uploads. */
  readonly signal: AbortSignal;
  /** Milliseconds since 1970. */
  readonly now: () => number;
  /** Adds members whose data differs to the command's result. */
  readonly onDifference?: ((members: readonly string[]) => void) | undefined;
}

/** The flags on the command line: the unparsed value of each, by its name. */
export type Given = ReadonlyMap<string, string>;

export interface Runnable<Result> extends Command {
  readonly flags: FlagTable;
  readonly run: (given: Given, io: TransferIo) => Promise<Result>;
}

export interface BackupProgram<Result> extends Program<Runnable<Result>> {
  /** The words that start the program. */
  readonly name: string;
  /** The error message for each reason of an abort. */
  readonly abortMessages: Readonly<Record<"Interrupted" | "DeadlineExceeded", string>>;
  /** Throws if the path of --result cannot be used. */
  readonly checkResultFile?: (path: string) => void;
}

/** A command that ignored one of these flags would report on other data than the user has named. */
const SELECTING = { ...TARGET, ...SNAPSHOT, ...EXTRACT };

const DIALECT: Dialect = {
  ...PLAIN,
  ignoresEmpty: true,
  error: (problem) => new TransferError("Misconfigured", describeProblem(problem)),
};

/**
 * The flags of `Own` that are missing from `EVERY_FLAG`, the table of all commands' flags. The parser would reject such a flag,
 * so a command that declares one must not compile.
 */
type UnlistedFlags<Own> = Exclude<keyof Own, keyof typeof EVERY_FLAG>;

/** Declares a command. `run` sees only the flags that the command declares. */
export function command<Own extends FlagTable, Result>(
  declared: Command & { readonly flags: Own & Record<UnlistedFlags<Own>, never> },
  run: (options: FlagValues<Own>, io: TransferIo) => Promise<Result>,
): Runnable<Result> {
  return {
    ...declared,
    run(given, io) {
      for (const warning of flagWarnings(declared, given)) io.log(warning);
      return run(optionsOf<Own>(declared.flags, given), io);
    },
  };
}

/** Returns the text of each flag in `args`. Throws "Misconfigured" for a flag that no command knows. */
export function scanOptions(args: readonly string[]): Given {
  return scanFlags(EVERY_FLAG, args, DIALECT).given;
}

/** Parses the values of `flags`. Throws "Misconfigured" for an invalid value. */
export function optionsOf<Own extends FlagTable>(flags: Own, given: Given): FlagValues<Own> {
  return readFlags(flags, given, DIALECT).values;
}

/** Runs the command that `args` name, and aborts it after --deadline-seconds. `resultFile` is the path of --result. */
export async function runOnce<Result>(
  program: BackupProgram<Result>,
  args: readonly string[],
  io: TransferIo,
): Promise<{ readonly outcome: Result | TransferFailure; readonly resultFile: string | null }> {
  const { command: found, word = "", rest } = findCommand(program, args);
  let resultFile: string | null = null;
  let signal: AbortSignal | null = null;
  let seen: WithDifference = {};
  const onDifference = (members: readonly string[]): void => {
    seen = { difference: { time: timeText(io.now()), members } };
  };
  try {
    const given = scanOptions(rest);
    // --result is read first, because errors in the other flags are reported in that file too.
    const path = optionsOf({ result: ONE_TIME.result }, given).result;
    if (path !== null) program.checkResultFile?.(path);
    resultFile = path;
    const names = program.commands.map((each) => each.words).join(", ");
    const { words, flags, run } =
      found ?? misconfigured(`unknown command '${word}', must be one of ${names}`);
    const unused = Object.keys(SELECTING).find((name) => given.has(name) && !(name in flags));
    if (unused !== undefined) misconfigured(`${words} has no --${unused}`);
    const deadline = timeoutSignal(optionsOf(ONE_TIME, given)["deadline-seconds"] * 1000);
    signal = AbortSignal.any([io.signal, deadline]);
    const result = await run(given, { ...io, signal, onDifference });
    return { outcome: result && { ...result, ...seen }, resultFile };
  } catch (thrown) {
    if (signal?.aborted !== true) return { outcome: { ...toFailure(thrown), ...seen }, resultFile };
    // After an abort the operation may fail with any error; the reason of the abort is what matters.
    const reason = io.signal.aborted ? "Interrupted" : "DeadlineExceeded";
    const message = program.abortMessages[reason];
    return { outcome: { kind: "failure", reason, message, ...seen }, resultFile };
  }
}

/** Runs `work`, and adds its duration in seconds to the result. */
export async function timed<Result>(
  { now }: TransferIo,
  work: () => Promise<Result>,
): Promise<Result & { readonly seconds: number }> {
  const began = now();
  return { ...(await work()), seconds: Math.ceil((now() - began) / 1000) };
}

/** Prints the help of a command or of the program if the arguments ask for it, and returns whether they do. */
export function maybeHelp(
  program: BackupProgram<unknown>,
  args: readonly string[],
  { stdout }: ProcessIo,
): boolean {
  const topic = helpTopic(program, args);
  if (topic === null) return false;
  const { name, commands } = program;
  const found = findCommand(program, topic).command;
  const text =
    found === undefined
      ? `${name} COMMAND [FLAGS]\n\n${commandLines(commands)}\n'${name} COMMAND --help' lists the flags of a command.\n`
      : commandHelp(name, found, found.help);
  stdout.write(fitText(`Usage: ${text}`, columnsOf(stdout)));
  return true;
}

export function transferIo({ stdout, stderr, signal, ownCommand }: ProcessIo): TransferIo {
  return {
    print: (line) => void stdout.write(`${line}\n`),
    log: (line) => void stderr.write(`${line}\n`),
    signal,
    ownCommand,
    now: () => Date.now(),
  };
}
