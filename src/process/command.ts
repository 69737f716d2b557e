/**
 * Declares the fields that all commands have, finds the command that a command line names, and derives help texts. Every program
 * with commands uses this file, and adds its own texts and exit codes. A group is the first words of some commands' names, such
 * as `lease`. The group "" has all commands.
 */
import { helpLine } from "../base/terminal-text.ts";
import { type Dialect, PLAIN, takesNext } from "./flag-parser.ts";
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
  /** Flags of other commands that this one ignores without a warning, because the operator's Jobs pass them. */
  readonly tolerates?: readonly string[];
}

/** The commands of a program, and where their names may be. By default, a command line begins with the command's whole name. */
export interface Program<Each extends Command = Command> {
  /** In the order of --help. */
  readonly commands: readonly Each[];
  /** The commands whose words can be abbreviated to an unambiguous prefix. */
  readonly abbreviated?: readonly Each[];
  /** The flags of all commands. If they are declared, any flag may precede a word, as in `-w json member list`. */
  readonly globals?: flag.FlagTable;
  readonly dialect?: Dialect;
  /** Set if flags may precede a subcommand but are not loaded yet. The first argument that names a subcommand then counts. */
  readonly loadsFlagsLater?: true;
}

export interface Found<Each extends Command> {
  readonly command?: Each;
  /** The group in which the search has ended. */
  readonly group: string;
  /** The word that names nothing in `group`. Absent if there is a command, or if the arguments have no further word. */
  readonly word?: string;
  /** The arguments without the words that were read. */
  readonly rest: readonly string[];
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

const NO_EFFECT = "accepted without effect";
const NAME_COLUMNS = 36;
const PLACEHOLDERS = { text: "VALUE", integer: "N", duration: "DURATION", boolean: undefined };

/** Finds the command that `args` name within `group`. */
export function findCommand<Each extends Command>(
  program: Program<Each>,
  args: readonly string[],
  group = "",
): Found<Each> {
  const at = indexOfWord(program, args, group);
  const word = args[at];
  if (word === undefined) return { group, rest: args };
  const rest = args.toSpliced(at, 1);
  const [name, ...others] = nextWords(program.commands, group).includes(word)
    ? [word]
    : nextWords(program.abbreviated ?? [], group).filter((each) => each.startsWith(word));
  if (name === undefined || others.length > 0) return { group, word, rest };
  const words = `${group} ${name}`.trim();
  const command = program.commands.find((each) => each.words === words);
  return command === undefined ? findCommand(program, rest, words) : { command, group, rest };
}

/** Returns the position of the word that follows those of `group`, or -1 if there is none before `--`. */
function indexOfWord(program: Program, args: readonly string[], group: string): number {
  const { commands, globals, dialect = PLAIN, loadsFlagsLater } = program;
  if (loadsFlagsLater && group !== "" && args[0]?.startsWith("-") === true) {
    const at = args.findIndex((arg) => nextWords(commands, group).includes(arg));
    return Math.max(at, 0);
  }
  if (globals === undefined) return 0;
  const table = { ...flagsOfAll(commandsInGroup(commands, group)), ...globals };
  for (let at = 0, arg = args[0]; arg !== undefined && arg !== "--"; arg = args[++at]) {
    if (!arg.startsWith("-")) return at;
    const mayBeValue = dialect.takesDashedValues || args[at + 1]?.startsWith("-") === false;
    if (mayBeValue && takesNext(table, arg)) at++;
  }
  return -1;
}

/** If `args` have the word `help` or a help flag, returns the arguments that name the topic. Otherwise returns null. */
export function helpTopic(program: Program, args: readonly string[]): readonly string[] | null {
  const { word, rest } = findCommand(program, args);
  if (word === "help") return rest;
  return args.includes("--help") || args.includes("-h") ? args : null;
}

/** Returns a warning for each given flag that belongs to another command, or whose help says that it has no effect. */
export function flagWarnings(
  { words, flags, tolerates = [] }: Omit<Command, "help">,
  given: ReadonlyMap<string, string>,
): string[] {
  return [...given.keys()]
    .filter((name) => flags?.[name]?.help.startsWith(NO_EFFECT) ?? !tolerates.includes(name))
    .map((name) => `Warning: ${words} ignores --${name}`);
}

export function flagsOfAll(commands: readonly Command[]): flag.FlagTable {
  return Object.fromEntries(commands.flatMap(({ flags = {} }) => Object.entries(flags)));
}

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
