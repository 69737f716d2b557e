/**
 * Declares the fields that all commands of `quorate`, the kubectl plugin, and the backup program have, and derives help texts and
 * shell completion from them. A group is the first words of some commands' names, such as `lease`.
 */
import type { CommandWords } from "../base/command-completion.ts";
import { helpLine } from "../base/terminal-text.ts";
import * as flag from "./flag.ts";

export interface Command<
  OwnFlags extends flag.FlagTable = flag.FlagTable,
  Usage extends string = string,
> {
  /** The name, such as `lease grant`. */
  readonly words: string;
  /** What follows the name in the synopsis: `REQUIRED`, `[OPTIONAL]` and `[REPEATED…]` operands, then any flags worth showing. */
  readonly usage?: Usage;
  /** One line. */
  readonly help: string;
  readonly flags?: OwnFlags;
}

export type NoFlags = Readonly<Record<never, flag.Flag>>;

/**
 * The type of the operands that fit a usage string. Required operands are typed as present: for "KEY VALUE [LEASE]", it is
 * `readonly [string, string, ...string[]]`.
 */
export type Operands<Usage extends string> = Usage extends "" | `${"[" | "-"}${string}`
  ? readonly string[]
  : readonly [string, ...Operands<Usage extends `${string} ${infer Rest}` ? Rest : "">];

export const HELP_FLAG = { help: flag.boolean(false, "print this help", { short: "h" }) };

const NAME_COLUMNS = 36;
const PLACEHOLDERS = { text: "VALUE", integer: "N", duration: "DURATION", boolean: undefined };

/** The names of the operands that a usage requires, and how many it allows. */
export function operandsOf({ usage = "" }: Pick<Command, "usage">): {
  readonly required: string[];
  readonly max: number;
} {
  // The operands end at the first word that begins with `-` or `[-`, which is a flag.
  const names = usage.replace(/(^| )\[?-.*/, "").match(/\S+/g) ?? [];
  const max = names.at(-1)?.includes("…") === true ? Infinity : names.length;
  return { required: names.filter((name) => !name.startsWith("[")), max };
}

export function fitsUsage(command: Command, operands: readonly string[]): boolean {
  const { required, max } = operandsOf(command);
  return operands.length >= required.length && operands.length <= max;
}

/** Returns the commands of a group, such as `lease grant` for `lease`. Returns all commands if `group` is empty. */
export function commandsInGroup<Each extends Command>(
  commands: readonly Each[],
  group: string,
): Each[] {
  return commands.filter(({ words }) => group === "" || words.startsWith(`${group} `));
}

/** The words that can follow those of `group`. */
export function nextWords(commands: readonly Command[], group: string): string[] {
  const at = group === "" ? 0 : group.split(" ").length;
  return [
    ...new Set(commandsInGroup(commands, group).flatMap(({ words }) => words.split(" ")[at] ?? [])),
  ];
}

export function synopsis({ words, usage = "" }: Pick<Command, "words" | "usage">): string {
  return `${words} ${usage}`.trimEnd();
}

/** Returns the --help of one command: its synopsis, the description `about`, and its flags. */
export function commandHelp(
  program: string,
  command: Omit<Command, "help">,
  about: string,
): string {
  const flags = flagLines(command.flags ?? {});
  return `${program} ${synopsis(command)}\n\n${about}\n${flags === "" ? "" : `\nFlags:\n${flags}`}`;
}

export function commandLines(commands: readonly Command[]): string {
  const columns = Math.max(...commands.map(({ words }) => words.length)) + 3;
  return commands.map(({ words, help }) => `${helpLine(words, columns, help)}\n`).join("");
}

export function flagLines(table: flag.FlagTable): string {
  const shown = Object.entries(table).map(([name, each]) => [
    name,
    { ...each, placeholder: placeholderOf(each) },
  ]);
  return flag.flagHelp(Object.fromEntries(shown) as flag.FlagTable, NAME_COLUMNS);
}

/** What stands for the value of a flag; undefined if it takes none. */
export function placeholderOf({ placeholder, kind }: flag.Flag): string | undefined {
  return placeholder ?? PLACEHOLDERS[kind];
}

/** Describes a command for shell completion. */
export function commandWords({ words, help, flags = {} }: Command): CommandWords {
  return { name: words, help, flags: flag.flagWords(flags) };
}
