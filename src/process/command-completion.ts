/**
 * Computes the words that can come next on a command line, for the shell completion of `quorate` and the kubectl plugin. Here,
 * the flags of a command also apply to its subcommands. A command with an empty name stands for the program without a command,
 * and its flags apply only there.
 */
import { type Command, nextWords } from "./command.ts";
import type { Flag } from "./flag.ts";

export interface Candidate {
  readonly word: string;
  readonly help: string;
}

export type Completion =
  /** Names of commands or flags. */
  | { readonly kind: "words"; readonly candidates: readonly Candidate[] }
  /** The next operand of a command. `before` has the operands so far, here and below. */
  | { readonly kind: "operand"; readonly command: string; readonly before: readonly string[] }
  /** The value of a flag. `prefix` is the part of the word before the value, such as `--output=`. */
  | {
      readonly kind: "value";
      readonly flag: string;
      readonly prefix: string;
      readonly before: readonly string[];
    }
  /** Arguments after `--`, which belong to another program. */
  | { readonly kind: "passed"; readonly command: string; readonly words: readonly string[] };

/** Returns what can come next. `words` are those after the program's name; the last is still being typed, and may be empty. */
export function completeCommand(
  commands: readonly Command[],
  words: readonly string[],
): Completion {
  const typed = words.at(-1) ?? "";
  const before: string[] = [];
  let command = "";
  let flagAwaitingValue: string | null = null;
  // Each finished word is a flag, a flag's value, a part of the command's name, or an operand.
  for (const [at, word] of words.slice(0, -1).entries()) {
    if (flagAwaitingValue !== null) flagAwaitingValue = null;
    else if (word === "--") return { kind: "passed", command, words: words.slice(at + 1) };
    else if (word.startsWith("-")) flagAwaitingValue = flagWithValue(commands, command, word);
    else {
      const longer = `${command} ${word}`.trim();
      if (before.length === 0 && commands.some(({ words: name }) => isWithin(name, longer)))
        command = longer;
      else before.push(word);
    }
  }
  if (flagAwaitingValue !== null)
    return { kind: "value", flag: flagAwaitingValue, prefix: "", before };
  const [, prefix = "", flag = ""] = /^(--([^=]+)=)/.exec(typed) ?? [];
  if (prefix !== "") return { kind: "value", flag, prefix, before };
  if (typed.startsWith("-"))
    return { kind: "words", candidates: startingWith(typed, flagNames(commands, command)) };
  const names = before.length === 0 ? nextNames(commands, command) : [];
  return names.length === 0
    ? { kind: "operand", command, before }
    : { kind: "words", candidates: startingWith(typed, names) };
}

export function startingWith(typed: string, candidates: readonly Candidate[]): Candidate[] {
  return candidates.filter(({ word }) => word.startsWith(typed));
}

/** Whether `name` is the command `parent` or one of its subcommands. */
function isWithin(name: string, parent: string): boolean {
  return name === parent || name.startsWith(`${parent} `);
}

/** Returns the flags of `command` and of its parent commands, each with its name. */
function flagsOf(commands: readonly Command[], command: string): [string, Flag][] {
  return commands
    .filter(({ words }) => isWithin(command, words))
    .flatMap(({ flags = {} }) => Object.entries(flags));
}

/** Returns the flag that `word` names, if the next word is its value. Returns null for `--flag=value`, or a flag without one. */
function flagWithValue(commands: readonly Command[], command: string, word: string): string | null {
  const found = flagsOf(commands, command).find(
    ([name, { short = "" }]) => word === `--${name}` || word === `-${short}`,
  );
  return found === undefined || found[1].kind === "boolean" ? null : found[0];
}

function flagNames(commands: readonly Command[], command: string): Candidate[] {
  return flagsOf(commands, command).map(([name, { kind, help }]) => ({
    word: `--${name}${kind === "boolean" ? "" : "="}`,
    help,
  }));
}

/** The words that continue the name of the command. A word that only leads to subcommands has no help text. */
function nextNames(commands: readonly Command[], command: string): Candidate[] {
  return nextWords(commands, command).flatMap((word) => {
    const named = commands.findLast(({ words }) => words === `${command} ${word}`.trim());
    return word === "" ? [] : { word, help: named?.help ?? "" };
  });
}
