/**
 * The commands: `quorate NAME ARGUMENTS`. Their modules are loaded on demand, which keeps the start of a member fast.
 */
import { QuorateError } from "../../src/base/errors.ts";
import { helpLine } from "../../src/base/terminal-text.ts";
import {
  CLEAR_LINE,
  type CommandIo,
  ENDED_BY_SIGNAL,
  printHelp,
  type RunCommand,
} from "./base/command-io.ts";
import { isCommand } from "./is-command.ts";

interface Command {
  /** One line. */
  readonly help: string;
  readonly load: () => Promise<{ readonly run: RunCommand }>;
}

const EXIT_FAILURE = 1;
const EXIT_USAGE = 2;
const NAME_COLUMNS = 12;

/** In the order of --help. */
const COMMANDS: Readonly<Record<string, Command>> = {
  snapshot: {
    help: "saves, checks and restores snapshots of Quorate and of etcd",
    load: async () => await import("./offline/snapshot.ts"),
  },
  hashkv: {
    help: "hashes the key history of a snapshot or of a stopped member",
    load: async () => await import("./offline/hashkv.ts"),
  },
  wal: {
    help: "verifies the write-ahead log of a stopped member",
    load: async () => await import("./offline/wal.ts"),
  },
  version: {
    help: "prints the versions of this program",
    load: async () => await import("./offline/version.ts"),
  },
  completion: {
    help: "prints the script with which a shell completes commands",
    load: async () => await import("./completion.ts"),
  },
  ctl: {
    help: "talks to members, with the commands of etcdctl",
    load: async () => await import("./ctl/ctl.ts"),
  },
};

/** The name and purpose of each command. */
export function commandNames(): readonly (readonly [name: string, help: string])[] {
  return Object.entries(COMMANDS).map(([name, { help }]) => [name, help]);
}

/** The list of commands for --help. */
export function commandLines(): string {
  return Object.entries(COMMANDS)
    .map(([name, { help }]) => helpLine(name, NAME_COLUMNS, help))
    .join("\n");
}

/** `args` starts with the name of the command. Resolves with the exit code. Rejects only after a bug. */
export async function runCommand(args: readonly string[], io: CommandIo): Promise<number> {
  const [name = "", ...rest] = args;
  if (name === "help") return await runHelp(rest, io);
  const command = Object.hasOwn(COMMANDS, name) ? COMMANDS[name] : undefined;
  if (command === undefined) {
    io.stderr.write(`quorate: unknown command '${name}': ${await hintFor(name)}\n`);
    return EXIT_USAGE;
  }
  try {
    const { run } = await command.load();
    return await run(rest, io);
  } catch (thrown) {
    if (io.isTerminal) io.stderr.write(CLEAR_LINE);
    if (io.signal.aborted) return ENDED_BY_SIGNAL;
    const { explainDisk } = await import("../storage/disk-error.ts");
    const error = explainDisk(thrown, process.cwd());
    if (!(error instanceof QuorateError)) throw error;
    io.stderr.write(`quorate ${name}: ${error.message}\n`);
    return error.code === "configuration" ? EXIT_USAGE : EXIT_FAILURE;
  }
}

/** `quorate help [COMMAND…]`. */
async function runHelp(words: readonly string[], io: CommandIo): Promise<number> {
  if (isCommand(words)) return await runCommand([...words, "--help"], io);
  printHelp(io, (await import("./help.ts")).helpText());
  return 0;
}

async function hintFor(name: string): Promise<string> {
  const { hint, meantBy, similar } = await import("./base/hints.ts");
  const ofCtl = (await import("./ctl/commands.ts")).firstWords();
  const guess = ofCtl.includes(name)
    ? name
    : (meantBy(name) ?? similar(name, [...Object.keys(COMMANDS), ...ofCtl]));
  const isOfCtl = guess !== null && ofCtl.includes(guess) && !Object.hasOwn(COMMANDS, guess);
  return hint(isOfCtl ? `quorate ctl ${guess}` : guess, "quorate");
}
