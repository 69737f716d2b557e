/** All commands of `quorate ctl`: finds the one that the arguments name, and writes the help texts. */
import {
  commandHelp,
  commandLines,
  flagLines,
  HELP_FLAG,
  nextWords,
  within,
} from "../../../src/process/command.ts";
import { hint, meantBy, similar } from "../base/hints.ts";
import { AUTH_COMMANDS } from "./auth.ts";
import { COMPLETION_COMMAND } from "./completion.ts";
import { CONSOLE_COMMAND } from "./console.ts";
import type { CtlCommand } from "./context.ts";
import { DOCTOR_COMMAND } from "./doctor.ts";
import { ENDPOINT_COMMANDS } from "./endpoint.ts";
import { EVENTS_COMMAND } from "./events.ts";
import { CtlError, Exit } from "./exit.ts";
import { FOLLOW_COMMANDS } from "./follow.ts";
import { parseLine, takeWord } from "./flags.ts";
import { GLOBAL_FLAGS } from "./globals.ts";
import { quote } from "./go-text.ts";
import { HISTORY_COMMAND } from "./history.ts";
import { HOLDERS_COMMANDS } from "./holders.ts";
import { KV_COMMANDS } from "./kv.ts";
import { LEASE_COMMANDS } from "./lease.ts";
import { LOAD_COMMAND } from "./load.ts";
import { LOCK_COMMANDS } from "./lock.ts";
import { MAINTENANCE_COMMANDS } from "./maintenance.ts";
import { MEMBER_COMMANDS } from "./member.ts";
import { ROLE_COMMANDS } from "./role.ts";
import { SNAPSHOT_COMMAND } from "./snapshot.ts";
import { TXN_COMMAND } from "./txn.ts";
import { USAGE_COMMAND } from "./usage.ts";
import { WATCH_COMMAND } from "./watch.ts";

/** A prefix of their names selects these. Scripts may rely on that, so a new command does not go here. */
const ABBREVIATED: readonly CtlCommand[] = [
  ...KV_COMMANDS,
  TXN_COMMAND,
  WATCH_COMMAND,
  LOAD_COMMAND,
  ...LOCK_COMMANDS,
  ...LEASE_COMMANDS,
  ...MEMBER_COMMANDS,
  ...ENDPOINT_COMMANDS,
  SNAPSHOT_COMMAND,
  ...MAINTENANCE_COMMANDS,
  ...AUTH_COMMANDS,
  ...ROLE_COMMANDS,
  ...FOLLOW_COMMANDS,
  COMPLETION_COMMAND,
];

/** In the order of --help. */
export const CTL_COMMANDS: readonly CtlCommand[] = [
  ...ABBREVIATED,
  USAGE_COMMAND,
  DOCTOR_COMMAND,
  EVENTS_COMMAND,
  ...HOLDERS_COMMANDS,
  HISTORY_COMMAND,
  CONSOLE_COMMAND,
];

export interface Found {
  readonly command: CtlCommand;
  readonly rest: readonly string[];
}

/** Returns a help text if the arguments ask for one. */
export function findCommand(args: readonly string[]): Found | string {
  const { word, rest } = takeWord(GLOBAL_FLAGS, args);
  if (word === "help") {
    const found = findCommand(rest);
    return typeof found === "string" ? found : helpOf(found.command);
  }
  if (word !== undefined && word !== "options") return descend("", word, rest);
  parseLine({ ...HELP_FLAG, ...GLOBAL_FLAGS }, rest);
  if (word === "options")
    return `The following options can be passed to any command:\n\n${flagLines(GLOBAL_FLAGS)}`;
  return `usage: quorate ctl [FLAGS] COMMAND [ARGUMENTS]

Talks to members, of Quorate or of etcd, with etcdctl's arguments.

Commands:
${commandLines(CTL_COMMANDS)}
Flags of all commands, also as QUORATECTL_NAME or ETCDCTL_NAME in the environment:
${flagLines(GLOBAL_FLAGS)}`;
}

/** `word` follows the words of `group`. It may be an unambiguous prefix. */
function descend(group: string, word: string, args: readonly string[]): Found | string {
  const names = nextWords(CTL_COMMANDS, group);
  const abbreviated = nextWords(ABBREVIATED, group).filter((one) => one.startsWith(word));
  const [name, other] = names.includes(word) ? [word] : abbreviated;
  if (name === undefined || other !== undefined) {
    // In a group, etcdctl prints the help and exits with 0, which a script takes for a success.
    const parent = `quorate ctl ${group}`.trim();
    const guess = meantBy(`${group} ${word}`.trim()) ?? similar(word, names);
    throw new CtlError(
      Exit.error,
      `unknown command ${quote(word)} for ${quote(parent)}: ${hint(guess, parent)}`,
    );
  }
  const words = `${group} ${name}`.trim();
  const command = CTL_COMMANDS.find((one) => one.words === words);
  if (command !== undefined) return { command, rest: args };
  const commands = within(CTL_COMMANDS, words);
  const next = takeWord(
    commands.reduce((all, { flags }) => ({ ...all, ...flags }), GLOBAL_FLAGS),
    args,
  );
  if (next.word !== undefined && next.word !== "help") return descend(words, next.word, next.rest);
  return `usage: quorate ctl ${words} COMMAND [ARGUMENTS]\n\nCommands:\n${commandLines(commands)}`;
}

export function helpOf(command: CtlCommand): string {
  const text = commandHelp("quorate ctl", command, `${command.words}: ${command.help}.`);
  return `usage: ${text}\nFlags of all commands: quorate ctl --help\n`;
}
