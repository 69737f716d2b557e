/**
 * Parses the command line of `kubectl quorate`: a command, its operands and flags.
 *
 * Some commands, such as `doctor` and `history`, are passed on to the `quorate ctl` command of the same name. For such a passed
 * command, the plugin parses only the cluster's name and its own global flags, and leaves the other words to `quorate ctl`.
 */
import {
  commandHelp,
  findCommand,
  fitsUsage,
  flagLines,
  flagsOfAll,
  synopsis,
} from "../../src/process/command.ts";
import { type Dialect, parseFlags, PLAIN, takesNext } from "../../src/process/flag-parser.ts";
import type { Flag, FlagTable, FlagValues } from "../../src/process/flag.ts";
import { ARCHIVE_COMMAND } from "./archive.ts";
import { ASK_COMMANDS } from "./ask.ts";
import { CANCEL_COMMAND } from "./cancel.ts";
import { GLOBAL_FLAGS, type Globals, type PluginCommand } from "./command.ts";
import { CTL_COMMAND, programOutput } from "./ctl.ts";
import { DEMOTE_COMMAND } from "./demote.ts";
import { FENCE_COMMANDS } from "./fence.ts";
import { REPORT_COMMANDS } from "./reports.ts";
import { LOGS_COMMAND } from "./logs.ts";
import { REPORT_COMMAND } from "./report.ts";
import { usageError } from "./session.ts";
import { SHOW_COMMANDS } from "./show.ts";
import { TAKE_OVER_COMMANDS } from "./take-over.ts";

/** In the order of --help. */
export const COMMANDS: readonly PluginCommand[] = [
  ...SHOW_COMMANDS,
  ARCHIVE_COMMAND,
  ...REPORT_COMMANDS,
  ...ASK_COMMANDS,
  CANCEL_COMMAND,
  ...TAKE_OVER_COMMANDS,
  DEMOTE_COMMAND,
  ...FENCE_COMMANDS,
  CTL_COMMAND,
  LOGS_COMMAND,
  REPORT_COMMAND,
];

/** The flags of all commands, since flags can come before the command's name. */
export const ALL_FLAGS = Object.assign({}, GLOBAL_FLAGS, flagsOfAll(COMMANDS));
export const DIALECT: Dialect = { ...PLAIN, takesOperands: true, takesOneDash: false };
export const PLUGIN = { commands: COMMANDS, globals: GLOBAL_FLAGS, dialect: DIALECT };

/** Commands of `quorate ctl` that users are likely to try as commands of the plugin. The error then gives a hint. */
const CTL_WORDS = ["get", "put", "del", "watch", "txn", "endpoint", "alarm"];

export interface Arguments {
  readonly command: PluginCommand;
  readonly flags: FlagValues<FlagTable> & Globals;
  readonly operands: readonly string[];
}

/** Returns the help of the command that `args` name, or the list of all commands if they name none. */
export function helpText(args: readonly string[] = []): string {
  const named = findCommand(PLUGIN, args).command;
  const globalFlags = `Flags of all commands:\n${flagLines(GLOBAL_FLAGS)}`;
  if (named !== undefined)
    return `Usage: ${commandHelp("kubectl quorate", named, named.help)}\n${globalFlags}`;
  const lines = COMMANDS.map((each) => `  kubectl quorate ${synopsis(each)}\n      ${each.help}\n`);
  return `Manages Quorate clusters.\n\n${lines.join("")}\n'kubectl quorate COMMAND --help' lists the flags of a command.\n\n${globalFlags}`;
}

/** The command line of a command that is passed on to `quorate ctl`, split by which program parses each word. */
export interface Split {
  readonly command: PluginCommand;
  /** The plugin's global flags, with their values. */
  readonly globalFlagArgs: readonly string[];
  /** The cluster's name, followed by the arguments that are passed on to `quorate ctl`. */
  readonly clusterAndCtlArgs: readonly string[];
}

/** Separates the plugin's own arguments from those for `quorate ctl`. Returns null unless the command is passed on to it. */
export function splitCtlCommand(args: readonly string[]): Split | null {
  const own: string[] = [];
  const rest: string[] = [];
  const isGlobalFlag = (word: string): boolean =>
    Object.entries<Flag>(GLOBAL_FLAGS).some(
      ([name, { short }]) =>
        word.split("=")[0] === `--${name}` || (short !== undefined && word.startsWith(`-${short}`)),
    );
  const words = [...args];
  for (let word = words.shift(); word !== undefined; word = words.shift()) {
    if (word === "--") rest.push(word, ...words.splice(0));
    else if (isGlobalFlag(word)) {
      const valueWords = takesNext(GLOBAL_FLAGS, word) ? 1 : 0;
      own.push(word, ...words.splice(0, valueWords));
    } else rest.push(word);
  }
  const { command, rest: clusterAndCtlArgs } = findCommand({ commands: COMMANDS }, rest);
  if (command?.wrapsCtlCommand !== true) return null;
  return { command, globalFlagArgs: own, clusterAndCtlArgs };
}

function readPassedArguments({ command, globalFlagArgs, clusterAndCtlArgs }: Split): Arguments {
  const [cluster = "-", ...ctlArgs] = clusterAndCtlArgs;
  // The cluster must come first, because only `quorate ctl` knows whether the word after one of its flags is a value.
  // A missing cluster defaults to "-", and so gets the same error as a flag in its place.
  if (cluster.startsWith("-"))
    throw usageError(`usage: kubectl quorate ${synopsis(command)} [FLAGS]`);
  const flags = parseFlags(GLOBAL_FLAGS, globalFlagArgs, DIALECT).values;
  // `quorate ctl` calls the plugin's --output flag --write-out.
  const format = flags.output === null ? [] : [`--write-out=${flags.output}`];
  return { command, flags, operands: [cluster, ...format, ...ctlArgs] };
}

/** Returns the help of a passed command, adapted from the help of `quorate ctl`. */
export async function ctlCommandHelp({ command, clusterAndCtlArgs }: Split): Promise<string> {
  const { words } = command;
  const helpOf = (...more: string[]): Promise<string> =>
    programOutput(["ctl", words, ...more, "-h"]);
  // The word after the cluster may be a subcommand: `lease CLUSTER history` runs `quorate ctl lease history`. So the help is
  // first requested with that word, and without it if that fails.
  const text = await helpOf(...clusterAndCtlArgs.slice(1, 2)).catch(() => helpOf());
  const adapted = text
    .replace(`quorate ctl ${words}`, `kubectl quorate ${words} CLUSTER`)
    .replace(/\nFlags of all commands: .*\n/, "");
  return `${adapted}\nFlags of all commands:\n${flagLines(GLOBAL_FLAGS)}`;
}

/** Parses the command line. Throws a `QuorateError` ("configuration") with a message for the user. */
export function readArguments(args: readonly string[]): Arguments {
  const split = splitCtlCommand(args);
  if (split !== null) return readPassedArguments(split);
  const line = parseFlags(ALL_FLAGS, args, DIALECT);
  const { command, word = "", rest: operands } = findCommand({ commands: COMMANDS }, line.operands);
  if (command === undefined) {
    const hint = CTL_WORDS.includes(word)
      ? `did you mean kubectl quorate ctl CLUSTER -- ${word}?`
      : "see kubectl quorate --help";
    throw usageError(`unknown command "${word}": ${hint}`);
  }
  const usage = `usage: kubectl quorate ${synopsis(command)}`;
  // If the command's usage has `--`, the words after `--` are for another program, and are not checked against the usage.
  const checkedEnd = usage.includes(" -- ") ? line.operandsBeforeDashes : null;
  const checkedOperands = line.operands.slice(1, checkedEnd ?? undefined);
  if (!fitsUsage(command, checkedOperands)) throw usageError(usage);
  const flags: FlagTable = { ...GLOBAL_FLAGS, ...command.flags };
  const foreign = line.given.keys().find((name) => !(name in flags));
  // In kubectl, this flag selects the Kubernetes cluster.
  if (foreign === "cluster")
    throw usageError(
      `${command.words} has no --cluster: select the Kubernetes cluster with --context`,
    );
  if (foreign !== undefined) throw usageError(`${command.words} has no --${foreign}; ${usage}`);
  return { command, flags: line.values, operands };
}
