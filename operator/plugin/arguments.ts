/** The command line of `kubectl quorate`: a command, its operands and flags. */
import { fitsUsage, flagLines, synopsis } from "../../src/process/command.ts";
import { type Dialect, parseFlags, PLAIN } from "../../src/process/flag-parser.ts";
import type { FlagTable, FlagValues } from "../../src/process/flag.ts";
import { ARCHIVE_COMMAND } from "./archive.ts";
import { ASK_COMMANDS } from "./ask.ts";
import { GLOBAL_FLAGS, type Globals, type PluginCommand } from "./command.ts";
import { CTL_COMMAND } from "./ctl.ts";
import { DEMOTE_COMMAND } from "./demote.ts";
import { FENCE_COMMANDS } from "./fence.ts";
import { LOGS_COMMAND } from "./logs.ts";
import { REPORT_COMMAND } from "./report.ts";
import { usageError } from "./session.ts";
import { SHOW_COMMANDS } from "./show.ts";
import { TAKE_OVER_COMMANDS } from "./take-over.ts";

/** In the order of --help. */
export const COMMANDS: readonly PluginCommand[] = [
  ...SHOW_COMMANDS,
  ARCHIVE_COMMAND,
  ...ASK_COMMANDS,
  ...TAKE_OVER_COMMANDS,
  DEMOTE_COMMAND,
  ...FENCE_COMMANDS,
  CTL_COMMAND,
  LOGS_COMMAND,
  REPORT_COMMAND,
];

/** Every command accepts those of the others. */
export const ALL_FLAGS = COMMANDS.reduce<FlagTable & typeof GLOBAL_FLAGS>(
  (all, { flags }) => ({ ...all, ...flags }),
  GLOBAL_FLAGS,
);
export const DIALECT: Dialect = { ...PLAIN, takesOperands: true, takesOneDash: false };

/** What users try here, although it belongs to `quorate ctl`. */
const CTL_WORDS = ["get", "put", "del", "watch", "txn", "lease", "endpoint", "alarm"];

export interface Arguments {
  readonly command: PluginCommand;
  readonly flags: FlagValues<FlagTable> & Globals;
  readonly operands: readonly string[];
  /** Flags of other commands, which have no effect on this one. */
  readonly ignored: readonly string[];
}

export function helpText(): string {
  const lines = COMMANDS.map((each) => `  kubectl quorate ${synopsis(each)}\n      ${each.help}\n`);
  return `Manages Quorate clusters.\n\n${lines.join("")}\nFlags of all commands:\n${flagLines(GLOBAL_FLAGS)}`;
}

/** Throws a `QuorateError` ("configuration") with a message for the user. */
export function readArguments(args: readonly string[]): Arguments {
  const line = parseFlags(ALL_FLAGS, args, DIALECT);
  const [word = "", ...operands] = line.operands;
  const command = COMMANDS.find(({ words }) => words === word);
  if (command === undefined) {
    const hint = CTL_WORDS.includes(word)
      ? `did you mean kubectl quorate ctl CLUSTER -- ${word}?`
      : "see kubectl quorate --help";
    throw usageError(`unknown command "${word}": ${hint}`);
  }
  const usage = `usage: kubectl quorate ${synopsis(command)}`;
  const dashes = usage.includes(" -- ") ? line.operandsBeforeDashes : null;
  if (!fitsUsage(command, line.operands.slice(1, dashes ?? undefined))) throw usageError(usage);
  for (const name of command.rejects ?? []) {
    const value = line.given.get(name);
    const repeatsTarget = name === "to" && value === operands.at(-1);
    if (value !== undefined && !repeatsTarget)
      throw usageError(`${word} has no --${name}; ${usage}`);
  }
  const ignored = [...line.given.keys()].filter(
    (name) => !(name in { ...GLOBAL_FLAGS, ...command.flags }),
  );
  return { command, flags: line.values, operands, ignored };
}
