/**
 * Finds the command that the arguments name, and writes the help texts, for `quorate ctl`, `etcdctl` and `etcdutl`. A command's
 * name may have several words, as `member add` does. The leading words name its group, and "" is the top-level group.
 */
import {
  commandHelp,
  commandLines,
  flagLines,
  HELP_FLAG,
  nextWords,
  commandsInGroup,
} from "../../../src/process/command.ts";
import type { FlagTable } from "../../../src/process/flag.ts";
import { asCalled } from "../../runtime/program.ts";
import { missingCommandAdvice, hint, meantBy, similarName } from "../base/hints.ts";
import type { CtlCommand } from "./context.ts";
import { CtlError, Exit } from "./exit.ts";
import { parseLine, takeWord } from "./flags.ts";
import { GLOBAL_FLAGS } from "./globals.ts";
import { quote } from "./go-text.ts";

export interface Tool {
  /** The name by which the user started the program. */
  readonly name: string;
  readonly about: string;
  /** The commands, in the order in which --help lists them. */
  readonly commands: readonly CtlCommand[];
  /** The commands whose names can be abbreviated to a prefix. */
  readonly abbreviated: readonly CtlCommand[];
  /** The flags of all commands. */
  readonly flags: FlagTable;
  readonly flagsTitle: string;
}

export interface Found {
  readonly command: CtlCommand;
  /** The arguments without the words of the command's name. */
  readonly rest: readonly string[];
}

/** Describes `quorate ctl` with the given commands. */
export function ctlWith(commands: readonly CtlCommand[], abbreviated: readonly CtlCommand[]): Tool {
  return {
    name: asCalled("quorate ctl"),
    about:
      "A client for Quorate and etcd clusters that takes etcdctl's arguments. This program is part of Quorate.",
    commands,
    abbreviated,
    flags: GLOBAL_FLAGS,
    flagsTitle:
      "Flags of all commands, which can also be set as QUORATECTL_NAME or ETCDCTL_NAME in the environment",
  };
}

/** Returns the command that the arguments name, or a help text if the arguments ask for help. */
export function findCommand(tool: Tool, args: readonly string[]): Found | string {
  const { word, rest } = takeNextWord(tool, "", args);
  if (word === "help") {
    const found = findCommand(tool, rest);
    return typeof found === "string" ? found : helpOf(tool, found.command);
  }
  if (word !== undefined && word !== "options") return descend(tool, "", word, rest);
  // The result is not needed. Parsing rejects an invalid flag before the help is printed.
  parseLine({ ...HELP_FLAG, ...tool.flags }, rest);
  // `options` is not in the list of commands. It prints only the flags that all commands share.
  if (word === "options")
    return `The following options can be passed to any command:\n\n${flagLines(tool.flags)}`;
  return `usage: ${tool.name} [FLAGS] COMMAND [ARGUMENTS]

${tool.about}

Commands:
${commandLines(tool.commands)}
${tool.flagsTitle}:
${flagLines(tool.flags)}`;
}

/**
 * Takes the next word of a command's name from the arguments. The command's flags may come before its name, as in `--data-dir DIR
 * snapshot restore FILE`.
 */
function takeNextWord(
  { commands, flags }: Tool,
  group: string,
  args: readonly string[],
): ReturnType<typeof takeWord> {
  const commandFlags = commandsInGroup(commands, group).flatMap((each) =>
    Object.entries(each.flags ?? {}),
  );
  return takeWord({ ...Object.fromEntries(commandFlags), ...flags }, args);
}

/** Finds the command or subgroup that `word` names within `group`. `word` may be an unambiguous prefix of the name. */
function descend(tool: Tool, group: string, word: string, args: readonly string[]): Found | string {
  const names = nextWords(tool.commands, group);
  const abbreviated = nextWords(tool.abbreviated, group).filter((one) => one.startsWith(word));
  const matches = names.includes(word) ? [word] : abbreviated;
  const [name] = matches;
  if (name === undefined || matches.length > 1) {
    // The word matches no command, or several. This is an error even within a group, where etcdctl prints the help and exits with
    // 0, which a script mistakes for success.
    const parent = `${tool.name} ${group}`.trim();
    const guess = meantBy(`${group} ${word}`.trim()) ?? similarName(word, names);
    throw new CtlError(
      Exit.error,
      `unknown command ${quote(word)} for ${quote(parent)}: ${missingCommandAdvice(word) ?? hint(guess, parent)}`,
    );
  }
  const words = `${group} ${name}`.trim();
  const command = tool.commands.find((one) => one.words === words);
  if (command !== undefined) {
    const { flags } = parseLine({ ...HELP_FLAG, ...command.flags, ...tool.flags }, args);
    return flags.help ? helpOf(tool, command) : { command, rest: args };
  }
  const next = takeNextWord(tool, words, args);
  if (next.word !== undefined && next.word !== "help")
    return descend(tool, words, next.word, next.rest);
  return `usage: ${tool.name} ${words} COMMAND [ARGUMENTS]\n\nCommands:\n${commandLines(commandsInGroup(tool.commands, words))}`;
}

function helpOf({ name }: Tool, command: CtlCommand): string {
  const text = commandHelp(name, command, `${command.words}: ${command.help}.`);
  return `usage: ${text}\nFlags of all commands: ${name} --help\n`;
}
