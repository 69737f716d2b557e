/** The help texts and the errors for unknown commands of `quorate ctl`, `etcdctl` and `etcdutl`. */
import {
  commandHelp,
  commandLines,
  commandsInGroup,
  findCommand,
  flagLines,
  HELP_FLAG,
  nextWords,
  type Program,
} from "../../../src/process/command.ts";
import type { FlagTable } from "../../../src/process/flag.ts";
import { asCalled } from "../../base/runtime/program.ts";
import { missingCommandAdvice, hint, meantBy, similarName } from "../base/hints.ts";
import type { CtlCommand } from "./context.ts";
import { CtlError, Exit } from "./exit.ts";
import { parseLine, PFLAG } from "./flags.ts";
import { GLOBAL_FLAGS } from "./globals.ts";
import { quote } from "./go-text.ts";

export interface Tool extends Program<CtlCommand> {
  /** The name by which the user started the program. */
  readonly name: string;
  readonly about: string;
  readonly globals: FlagTable;
  readonly flagsTitle: string;
}

/** Describes `quorate ctl` with the given commands. */
export function ctlWith(commands: readonly CtlCommand[], abbreviated = commands): Tool {
  return {
    name: asCalled("quorate ctl"),
    about:
      "A client for Quorate and etcd clusters that takes etcdctl's arguments. This program is part of Quorate.",
    commands,
    abbreviated,
    globals: GLOBAL_FLAGS,
    dialect: PFLAG,
    flagsTitle:
      "Flags of all commands, which can also be set as QUORATECTL_NAME or ETCDCTL_NAME in the environment",
  };
}

/** Returns the command that the arguments name, or a help text if the arguments ask for help. */
export function commandOrHelp(
  tool: Tool,
  args: readonly string[],
  isAfterHelp = false,
): { readonly command: CtlCommand; readonly rest: readonly string[] } | string {
  const { command, group, word, rest } = findCommand(tool, args);
  const parent = `${tool.name} ${group}`.trim();
  if (command !== undefined) {
    const { flags } = parseLine({ ...HELP_FLAG, ...command.flags, ...tool.globals }, rest);
    if (!flags.help && !isAfterHelp) return { command, rest };
    const text = commandHelp(tool.name, command, `${command.words}: ${command.help}.`);
    return `usage: ${text}\nFlags of all commands: ${tool.name} --help\n`;
  }
  if (group === "" && word === "help") return commandOrHelp(tool, rest, true);
  if (word !== undefined && word !== (group === "" ? "options" : "help")) {
    // The word matches no command, or several. This is an error even within a group, where etcdctl prints the help and exits with
    // 0, which a script mistakes for success.
    const names = nextWords(tool.commands, group);
    const guess = meantBy(`${group} ${word}`.trim()) ?? similarName(word, names);
    throw new CtlError(
      Exit.error,
      `unknown command ${quote(word)} for ${quote(parent)}: ${missingCommandAdvice(word) ?? hint(guess, parent)}`,
    );
  }
  const commands = `Commands:\n${commandLines(commandsInGroup(tool.commands, group))}`;
  if (group !== "") return `usage: ${parent} COMMAND [ARGUMENTS]\n\n${commands}`;
  // The result is not needed. Parsing rejects an invalid flag before the help is printed.
  parseLine({ ...HELP_FLAG, ...tool.globals }, rest);
  const flags = flagLines(tool.globals);
  // `options` is not in the list of commands. It prints only the flags that all commands share.
  if (word === "options") return `The following options can be passed to any command:\n\n${flags}`;
  return `usage: ${parent} [FLAGS] COMMAND [ARGUMENTS]\n\n${tool.about}\n\n${commands}\n${tool.flagsTitle}:\n${flags}`;
}
