/**
 * Implements `quorate completion`, which prints the completion script for a shell, and computes the suggestions for that script.
 */
import { usageError } from "../../src/base/errors.ts";
import {
  type Candidate,
  completeCommand,
  startingWith,
} from "../../src/process/command-completion.ts";
import type { Command } from "../../src/process/command.ts";
import { FLAGS } from "../base/config/flags.ts";
import type { CommandIo } from "./base/command-io.ts";
import { SCRIPTS, scriptOf } from "./base/completion-scripts.ts";
import { FORMATS, GLOBAL_FLAGS } from "./ctl/globals.ts";
import { command, runOffline } from "./offline/command.ts";

/** Returns the commands of `quorate`, with the flags and subcommands of those that begin with `firstWord`. */
type LoadCommands = (firstWord: string) => Promise<readonly Command[]>;

export const COMMAND = command({
  usage: "SHELL",
  about:
    "Prints a script that completes commands and flags in bash, zsh, or fish. A comment at the top of the script says how to load it.",
  run(_flags, io, [shell]) {
    const script = scriptOf(shell);
    if (script === null)
      throw usageError(`no completion for '${shell}': use ${Object.keys(SCRIPTS).join(", ")}`);
    io.stdout.write(script);
  },
});

/**
 * Runs `quorate completion`. The completion scripts call `completion next WORD…`, which prints the possible completions of the
 * last word. Each line has a completion, a tab, and an explanation.
 */
export async function runCompletion(
  load: LoadCommands,
  args: readonly string[],
  io: CommandIo,
): Promise<number> {
  const [first, ...words] = args;
  if (first !== "next") return await runOffline("completion", COMMAND, args, io);
  const lines = (await candidatesFor(load, words)).map(({ word, help }) => `${word}\t${help}\n`);
  io.stdout.write(lines.join(""));
  return 0;
}

async function candidatesFor(
  load: LoadCommands,
  words: readonly string[],
): Promise<readonly Candidate[]> {
  const found = completeCommand(await allCommands(load, words[0] ?? ""), words);
  if (found.kind === "words") return found.candidates;
  // Of all values, only those of --write-out are completed. Keys, files, and other values get no suggestions.
  if (found.kind !== "value" || found.flag !== "write-out") return [];
  const formats = FORMATS.map((format) => ({ word: `${found.prefix}${format}`, help: "" }));
  return startingWith(words.at(-1) ?? "", formats);
}

/** Lists the commands to complete. Only those that begin with `firstWord` are loaded with their flags and subcommands. */
async function allCommands(load: LoadCommands, firstWord: string): Promise<readonly Command[]> {
  const ctlCommands = firstWord === "ctl" ? (await import("./ctl/commands.ts")).CTL_COMMANDS : [];
  return [
    // `quorate` without a command runs a member.
    { words: "", help: "", flags: FLAGS },
    ...(await load(firstWord)),
    ...Object.keys(SCRIPTS).map((shell) => ({ words: `completion ${shell}`, help: "" })),
    { words: "ctl", help: "", flags: GLOBAL_FLAGS },
    ...ctlCommands.map((each) => ({ ...each, words: `ctl ${each.words}` })),
  ];
}
