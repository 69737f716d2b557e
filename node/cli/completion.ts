/** `quorate completion`: prints the script for a shell, and answers its questions. */
import {
  type Candidate,
  type CommandWords,
  completeCommand,
  startingWith,
} from "../../src/base/command-completion.ts";
import { FLAG_SECTIONS } from "../config/flags.ts";
import type { CommandIo } from "./base/command-io.ts";
import { commandNames } from "./commands.ts";
import { SCRIPTS, scriptOf } from "./base/completion-scripts.ts";
import { ctlCommands } from "./ctl/commands.ts";
import type { Flag } from "./ctl/flags.ts";
import { FORMATS, GLOBAL_FLAGS } from "./ctl/globals.ts";
import { readArguments, type Usage, usageError } from "./offline/arguments.ts";
import { USAGE as HASHKV } from "./offline/hashkv.ts";
import { USAGE as SNAPSHOT_EXTRACT } from "./offline/snapshot-extract.ts";
import { USAGE as SNAPSHOT_RESTORE } from "./offline/snapshot-restore.ts";
import { USAGE as SNAPSHOT_SAVE } from "./offline/snapshot-save.ts";
import { USAGE as SNAPSHOT_STATUS } from "./offline/snapshot-status.ts";
import { USAGE as VERSION } from "./offline/version.ts";
import { USAGE as WAL } from "./offline/wal.ts";

const USAGE: Usage = {
  line: "completion SHELL",
  about:
    "Prints the script with which bash, zsh or fish completes commands and flags. Its first line says how to load it.",
  options: {},
};

/** Every command beside `quorate ctl`. */
export const USAGES: readonly Usage[] = [
  SNAPSHOT_SAVE,
  SNAPSHOT_STATUS,
  SNAPSHOT_RESTORE,
  SNAPSHOT_EXTRACT,
  HASHKV,
  WAL,
  VERSION,
  USAGE,
];

/** `completion next WORD…` is for the scripts: it prints what the last word can become, with a tab before each explanation. */
export function run(args: readonly string[], io: CommandIo): Promise<number> {
  const [first, ...words] = args;
  if (first === "next") {
    const lines = candidatesFor(words).map(({ word, help }) => `${word}\t${help}\n`);
    io.stdout.write(lines.join(""));
    return Promise.resolve(0);
  }
  const parsed = readArguments(args, USAGE, io);
  if (parsed === null) return Promise.resolve(0);
  const shell = parsed.only("the name of a shell");
  const script = scriptOf(shell);
  if (script === null)
    throw usageError(`no completion for '${shell}': use ${Object.keys(SCRIPTS).join(", ")}`);
  io.stdout.write(script);
  return Promise.resolve(0);
}

function candidatesFor(words: readonly string[]): readonly Candidate[] {
  const found = completeCommand(allCommands(), words);
  if (found.kind === "words") return found.candidates;
  // Nothing is known about keys, files and most values.
  if (found.kind !== "value" || found.flag !== "write-out") return [];
  const formats = FORMATS.map((format) => ({ word: `${found.prefix}${format}`, help: "" }));
  return startingWith(words.at(-1) ?? "", formats);
}

function allCommands(): readonly CommandWords[] {
  const member = FLAG_SECTIONS.flatMap(([, flags]) => flags);
  return [
    {
      name: "",
      help: "",
      flags: member.map(({ name, help }) => ({ name, takesValue: true, help: help ?? "" })),
    },
    ...commandNames().map(([name, help]) => ({ name, help, flags: [] })),
    ...USAGES.flatMap(ofUsage),
    ...Object.keys(SCRIPTS).map((shell) => ({ name: `completion ${shell}`, help: "", flags: [] })),
    { name: "ctl", help: "", flags: GLOBAL_FLAGS.map(ofFlag) },
    ...ctlCommands().map(([name, { help, flags }]) => ({
      name: `ctl ${name}`,
      help,
      flags: flags.map(ofFlag),
    })),
  ];
}

function ofFlag({ name, short, kind, help }: Flag): CommandWords["flags"][number] {
  return { name, short, takesValue: kind !== "bool", help };
}

/** One entry for each form in the synopsis. */
function ofUsage({ line, about, options }: Usage): CommandWords[] {
  const flags = Object.entries(options).map(([name, { short, type, help }]) => {
    return { name, short, takesValue: type === "string", help };
  });
  return line.split(" | ").map((form) => {
    const [name = ""] = /^[a-z]+( [a-z]+)*/.exec(form) ?? [];
    return { name, help: about.split("\n", 1)[0] ?? "", flags };
  });
}
