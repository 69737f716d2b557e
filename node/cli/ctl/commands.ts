/** All commands of `quorate ctl`: finds the one that the arguments name, and writes the help texts. */
import { helpLine } from "../../../src/base/terminal-text.ts";
import { hint, meantBy, similar } from "../base/hints.ts";
import { AUTH_COMMANDS, USER_COMMANDS } from "./auth.ts";
import { COMPLETION_COMMAND } from "./completion.ts";
import type { CtlCommand } from "./context.ts";
import { ENDPOINT_COMMANDS } from "./endpoint.ts";
import { CtlError, Exit } from "./exit.ts";
import { FOLLOW_COMMANDS } from "./follow.ts";
import { type Flag, parseFlags, splitCommand } from "./flags.ts";
import { GLOBAL_FLAGS, HELP_FLAG } from "./globals.ts";
import { quote } from "./go-text.ts";
import { KV_COMMANDS } from "./kv.ts";
import { LEASE_COMMANDS } from "./lease.ts";
import { LOAD_COMMAND } from "./load.ts";
import { LOCK_COMMANDS } from "./lock.ts";
import { ALARM_COMMANDS, DOWNGRADE_COMMANDS, MAINTENANCE_COMMANDS } from "./maintenance.ts";
import { MEMBER_COMMANDS } from "./member.ts";
import { ROLE_COMMANDS } from "./role.ts";
import { SNAPSHOT_COMMANDS } from "./snapshot.ts";
import { TXN_COMMAND } from "./txn.ts";
import { WATCH_COMMAND } from "./watch.ts";

type Group = Readonly<Record<string, CtlCommand>>;

const COMMANDS: Group = {
  ...KV_COMMANDS,
  txn: TXN_COMMAND,
  watch: WATCH_COMMAND,
  load: LOAD_COMMAND,
  ...LOCK_COMMANDS,
  ...MAINTENANCE_COMMANDS,
  completion: COMPLETION_COMMAND,
};

/** Commands of two words, by the first. */
const GROUPS: Readonly<Record<string, Group>> = {
  lease: LEASE_COMMANDS,
  member: MEMBER_COMMANDS,
  endpoint: ENDPOINT_COMMANDS,
  alarm: ALARM_COMMANDS,
  snapshot: SNAPSHOT_COMMANDS,
  auth: AUTH_COMMANDS,
  user: USER_COMMANDS,
  role: ROLE_COMMANDS,
  downgrade: DOWNGRADE_COMMANDS,
  follow: FOLLOW_COMMANDS,
};

const OPTIONS_HEAD = "The following options can be passed to any command:";
const HELP_COLUMNS = 34;

/** The names of the commands and of the groups. */
export function firstWords(): readonly string[] {
  return [...Object.keys(COMMANDS), ...Object.keys(GROUPS)];
}

/** Every command with its full name, in the order of --help. */
export function ctlCommands(): readonly (readonly [name: string, command: CtlCommand])[] {
  const grouped = Object.entries(GROUPS).flatMap(([group, commands]) =>
    Object.entries(commands).map(([name, command]) => [`${group} ${name}`, command] as const),
  );
  return [...Object.entries(COMMANDS), ...grouped];
}

export interface Found {
  readonly name: string;
  readonly command: CtlCommand;
  readonly rest: readonly string[];
}

/** Returns a help text if the arguments ask for one. */
export function findCommand(args: readonly string[]): Found | string {
  const { words, rest } = splitCommand(GLOBAL_FLAGS, args, 1);
  const [word] = words;
  if (word === "help") {
    const found = findCommand(rest);
    return typeof found === "string" ? found : commandHelp(found.name, found.command);
  }
  if (word === undefined) {
    parseFlags([HELP_FLAG, ...GLOBAL_FLAGS], rest);
    return overallHelp();
  }
  if (word === "options") {
    parseFlags([HELP_FLAG, ...GLOBAL_FLAGS], rest);
    return `${OPTIONS_HEAD}\n\n${flagLines(GLOBAL_FLAGS)}`;
  }
  const name = complete(word, firstWords());
  const command = Object.hasOwn(COMMANDS, name) ? COMMANDS[name] : undefined;
  if (command !== undefined) return { name, command, rest };
  const group = Object.hasOwn(GROUPS, name) ? GROUPS[name] : undefined;
  if (group === undefined)
    throw unknown(word, "quorate ctl", meantBy(word) ?? similar(word, firstWords()));
  return findInGroup(name, group, rest);
}

function findInGroup(name: string, group: Group, args: readonly string[]): Found | string {
  const flags = [...GLOBAL_FLAGS, ...Object.values(group).flatMap((command) => command.flags)];
  const { words, rest } = splitCommand(flags, args, 1);
  const [word] = words;
  if (word === undefined || word === "help") return groupHelp(name, group);
  const second = complete(word, Object.keys(group));
  const command = Object.hasOwn(group, second) ? group[second] : undefined;
  if (command !== undefined) return { name: `${name} ${second}`, command, rest };
  // etcdctl prints the help of the group and exits with 0, which a script takes for a success.
  const guess = meantBy(`${name} ${word}`) ?? similar(word, Object.keys(group));
  throw unknown(word, `quorate ctl ${name}`, guess);
}

/** Expands an unambiguous prefix of a name. */
function complete(word: string, names: readonly string[]): string {
  if (names.includes(word)) return word;
  const found = names.filter((name) => name.startsWith(word));
  return found.length === 1 ? (found[0] ?? word) : word;
}

function unknown(word: string, parent: string, guess: string | null): CtlError {
  const message = `unknown command ${quote(word)} for ${quote(parent)}: ${hint(guess, parent)}`;
  return new CtlError(Exit.error, message);
}

function overallHelp(): string {
  const groups = Object.entries(GROUPS).map(([name, group]) => groupLines(name, group));
  return [
    "usage: quorate ctl [FLAGS] COMMAND [ARGUMENTS]\n\n",
    "Talks to members, of Quorate or of etcd, with etcdctl's arguments.\n\nCommands:\n",
    commandLines(COMMANDS),
    ...groups,
    "\nFlags of all commands, also as QUORATECTL_NAME or ETCDCTL_NAME in the environment:\n",
    flagLines(GLOBAL_FLAGS),
  ].join("");
}

function groupHelp(name: string, group: Group): string {
  return `usage: quorate ctl ${name} COMMAND [ARGUMENTS]\n\nCommands:\n${groupLines(name, group)}`;
}

export function commandHelp(name: string, command: CtlCommand): string {
  const usage = `usage: quorate ctl ${name} [FLAGS] ${command.usage}`.trimEnd();
  const own = command.flags.length === 0 ? "" : `\nFlags:\n${flagLines(command.flags)}`;
  return `${usage}\n\n${name}: ${command.help}.\n${own}\nFlags of all commands: quorate ctl --help\n`;
}

function groupLines(name: string, group: Group): string {
  const named = Object.entries(group).map(([second, one]) => [`${name} ${second}`, one] as const);
  return commandLines(Object.fromEntries(named));
}

function commandLines(group: Group): string {
  return Object.entries(group)
    .map(([name, { help }]) => `${helpLine(name, HELP_COLUMNS, help)}\n`)
    .join("");
}

function flagLines(flags: readonly Flag[]): string {
  return flags
    .map(({ name, short, kind, initial, help }) => {
      const value = kind === "bool" ? "" : `=${kind.toUpperCase()}`;
      const both = `${short === undefined ? "" : `-${short}, `}--${name}${value}`;
      const usual = initial === undefined ? "" : ` (${initial})`;
      return `${helpLine(both, HELP_COLUMNS, help + usual)}\n`;
    })
    .join("");
}
