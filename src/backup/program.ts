/**
 * What the programs `quorate archive` and `quorate-operator transfer` share: how they declare and find their commands, read
 * flags, print help, and run.
 */
import type { Writable } from "node:stream";
import { columnsOf, fitText } from "../base/terminal-text.ts";
import { timeoutSignal } from "../base/timer.ts";
import { type Command, commandHelp, commandLines } from "../process/command.ts";
import {
  type Dialect,
  describeProblem,
  PLAIN,
  readFlags,
  scanFlags,
} from "../process/flag-parser.ts";
import type { FlagTable, FlagValues } from "../process/flag.ts";
import { EVERY_FLAG, ONE_TIME } from "./flags.ts";
import { misconfigured, TransferError } from "./transfer/result.ts";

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
}

/** The flags on the command line: the unparsed value of each, by its name. */
export type Given = ReadonlyMap<string, string>;

export interface Runnable<Result> extends Command {
  readonly flags: FlagTable;
  readonly run: (given: Given, io: TransferIo) => Promise<Result>;
}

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
  return { ...declared, run: (given, io) => run(optionsOf<Own>(declared.flags, given), io) };
}

/** Returns the text of each flag in `args`. Throws "Misconfigured" for a flag that no command knows. */
export function scanOptions(args: readonly string[]): Given {
  return scanFlags(EVERY_FLAG, args, DIALECT).given;
}

/** Parses the values of `flags`. Throws "Misconfigured" for an invalid value. */
export function optionsOf<Own extends FlagTable>(flags: Own, given: Given): FlagValues<Own> {
  return readFlags(flags, given, DIALECT).values;
}

export function findCommand<Each extends Command>(commands: readonly Each[], name: string): Each {
  const names = commands.map(({ words }) => words).join(", ");
  const found = commands.find(({ words }) => words === name);
  return found ?? misconfigured(`unknown command '${name}', must be one of ${names}`);
}

/** Returns the path of --result. It is read separately, because errors in the other flags are reported in that file too. */
export function resultPathOf(given: Given): string | null {
  return optionsOf({ result: ONE_TIME.result }, given).result;
}

/** Runs a command, and aborts it after --deadline-seconds. `abortMessages` has the error message for each reason of an abort. */
export async function runOnce<Result>(
  { run }: Runnable<Result>,
  given: Given,
  io: TransferIo,
  abortMessages: Readonly<Record<"Interrupted" | "DeadlineExceeded", string>>,
): Promise<Result> {
  const deadline = timeoutSignal(optionsOf(ONE_TIME, given)["deadline-seconds"] * 1000);
  try {
    return await run(given, { ...io, signal: AbortSignal.any([io.signal, deadline]) });
  } catch (thrown) {
    if (!io.signal.aborted && !deadline.aborted) throw thrown;
    // After an abort the operation may fail with any error; the reason of the abort is what matters.
    const reason = io.signal.aborted ? "Interrupted" : "DeadlineExceeded";
    throw new TransferError(reason, abortMessages[reason]);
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
  program: string,
  commands: readonly Command[],
  args: readonly string[],
  { stdout }: ProcessIo,
): boolean {
  if (args[0] !== "help" && !args.includes("--help") && !args.includes("-h")) return false;
  const found = commands.find(({ words }) => words === args[args[0] === "help" ? 1 : 0]);
  const text =
    found === undefined
      ? `${program} COMMAND [FLAGS]\n\n${commandLines(commands)}\n'${program} COMMAND --help' lists the flags of a command.\n`
      : commandHelp(program, found, found.help);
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

/** Runs a program as the whole process, and exits with the program's exit code. */
export async function runAsProcess(
  { run }: { readonly run: (args: readonly string[], io: ProcessIo) => Promise<number> },
  args: readonly string[],
): Promise<void> {
  const abort = new AbortController();
  // Only the first signal is handled: a second one ends the process as usual.
  for (const name of ["SIGINT", "SIGTERM"] as const)
    process.once(name, () => abort.abort(new Error(`received ${name}`)));
  const { stdout, stderr } = process;
  process.exit(await run(args, { stdout, stderr, signal: abort.signal }));
}
