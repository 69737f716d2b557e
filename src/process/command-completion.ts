/** Computes the words that can come next on a command line, for the shell completion of `quorate` and the kubectl plugin. */

export interface FlagWords {
  readonly name: string;
  /** One letter. */
  readonly short?: string | undefined;
  readonly takesValue: boolean;
  readonly help: string;
}

export interface CommandWords {
  /**
   * One or more words, such as `snapshot save`. The flags of a command also apply to its subcommands. The empty name stands for
   * the program without a command, and its flags apply only there.
   */
  readonly name: string;
  readonly help: string;
  readonly flags: readonly FlagWords[];
}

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
  commands: readonly CommandWords[],
  words: readonly string[],
): Completion {
  const typed = words.at(-1) ?? "";
  const before: string[] = [];
  let command = "";
  let flagAwaitingValue: FlagWords | null = null;
  // Each finished word is a flag, a flag's value, a part of the command's name, or an operand.
  for (const [at, word] of words.slice(0, -1).entries()) {
    if (flagAwaitingValue !== null) flagAwaitingValue = null;
    else if (word === "--") return { kind: "passed", command, words: words.slice(at + 1) };
    else if (word.startsWith("-")) flagAwaitingValue = flagWithValue(commands, command, word);
    else {
      const longerCommand = `${command} ${word}`.trim();
      const isCommand =
        before.length === 0 && commands.some(({ name }) => isWithin(name, longerCommand));
      if (isCommand) command = longerCommand;
      else before.push(word);
    }
  }
  if (flagAwaitingValue !== null)
    return { kind: "value", flag: flagAwaitingValue.name, prefix: "", before };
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

/** Returns the flags of `command` and of its parent commands. */
function flagsOf(commands: readonly CommandWords[], command: string): FlagWords[] {
  const selfAndParents = commands.filter(({ name }) =>
    name === "" ? command === "" : isWithin(command, name),
  );
  return selfAndParents.flatMap(({ flags }) => flags);
}

/** Returns the flag that `word` names, if the next word is its value. Returns null for `--flag=value`, or a flag without one. */
function flagWithValue(
  commands: readonly CommandWords[],
  command: string,
  word: string,
): FlagWords | null {
  const flags = flagsOf(commands, command);
  const found = flags.find(({ name, short }) => word === `--${name}` || word === `-${short ?? ""}`);
  return found?.takesValue === true ? found : null;
}

function flagNames(commands: readonly CommandWords[], command: string): Candidate[] {
  return flagsOf(commands, command).map(({ name, takesValue, help }) => ({
    word: `--${name}${takesValue ? "=" : ""}`,
    help,
  }));
}

/** The words that continue the name of the command. */
function nextNames(commands: readonly CommandWords[], command: string): Candidate[] {
  const found = new Map<string, string>();
  const start = command === "" ? "" : `${command} `;
  for (const { name, help } of commands) {
    if (name === "" || !name.startsWith(start)) continue;
    const [word = "", ...more] = name.slice(start.length).split(" ");
    // A word that only leads to subcommands has no help text.
    if (more.length === 0) found.set(word, help);
    else if (!found.has(word)) found.set(word, "");
  }
  return Array.from(found, ([word, help]) => ({ word, help }));
}
