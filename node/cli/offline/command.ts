/** Declares and runs the subcommands of `quorate` that work on files or on a single member. */
import { usageError } from "../../../src/base/errors.ts";
import { notTextMessage } from "../../../src/base/words.ts";
import {
  type Command,
  commandHelp,
  flagWarnings,
  HELP_FLAG,
  type NoFlags,
  type Operands,
  operandsOf,
} from "../../../src/process/command.ts";
import { type Dialect, PLAIN, readFlags, scanFlags } from "../../../src/process/flag-parser.ts";
import type { FlagTable, FlagValues } from "../../../src/process/flag.ts";
import { programOf } from "../../base/runtime/program.ts";
import { type CommandIo, printHelp } from "../base/command-io.ts";
import { variablesOf } from "../../../src/process/variables.ts";

/**
 * Declares a command. Its name and its line in `quorate --help` are in ../commands.ts, which needs them without loading the
 * command's module. Operands are the arguments that are not flags, and their type follows from the usage text `Usage`.
 */
interface Declaration<Flags extends FlagTable, Usage extends string> extends Omit<
  Command<Flags, Usage>,
  "words" | "help"
> {
  readonly about: string;
  /** The index of the first operand that may have any bytes, such as a key. By default, all operands must be UTF-8. */
  readonly bytesFrom?: number;
  /**
   * The names of the flags that `quorate ctl` has too. Unless they are on the command line, they are read from ctl's environment
   * variables, QUORATECTL_NAME or ETCDCTL_NAME.
   */
  readonly variables?: readonly string[];
  /** `isOnLine` returns whether a flag was given on the command line, rather than by a variable or its default. */
  readonly run: (
    flags: FlagValues<Flags>,
    io: CommandIo,
    operands: Operands<Usage>,
    isOnLine: (name: string) => boolean,
  ) => Promise<void> | void;
}

export type OfflineCommand = Declaration<FlagTable, "">;

const DIALECT: Dialect = { ...PLAIN, takesOperands: true, takesDashedValues: true };

export function command<Flags extends FlagTable = NoFlags, Usage extends string = "">(
  declaration: Declaration<Flags, Usage>,
): OfflineCommand {
  // The cast is safe, because `runOffline` parses the flags with the declared table, and counts the operands.
  return declaration as unknown as OfflineCommand;
}

/** Parses `args`, runs the command or prints its help, and returns the exit code. `words` is the command's name for the help. */
export async function runOffline(
  words: string,
  declared: OfflineCommand,
  args: readonly string[],
  io: CommandIo,
): Promise<number> {
  // With `isFinal`, the arguments after --help are not read, so they cause no errors.
  const table = { ...declared.flags, help: { ...HELP_FLAG.help, isFinal: true } };
  const { given, operands } = scanFlags(table, args, DIALECT);
  if (given.has("help")) {
    printHelp(io, `Usage: ${commandHelp(programOf(), { ...declared, words }, declared.about)}`);
    return 0;
  }
  const variables = variablesOf(io.environment, declared.variables ?? []);
  const { values } = readFlags(table, new Map([...variables, ...given]), DIALECT);
  const { required, max } = operandsOf(declared);
  const firstMissing = required[operands.length];
  const firstExtra = operands[max];
  if (firstMissing !== undefined) throw usageError(`missing argument: ${firstMissing}`);
  if (firstExtra !== undefined) throw usageError(`unexpected argument '${firstExtra}'`);
  const notText = notTextMessage(operands, declared.bytesFrom);
  if (notText !== null) throw usageError(notText);
  for (const text of flagWarnings({ words, flags: table }, given)) io.stderr.write(`${text}\n`);
  await declared.run(values, io, operands, (name) => given.has(name));
  return 0;
}
