/**
 * Lists the commands of the `quorate` program, and runs the one that `quorate NAME ARGUMENTS` names. Their modules are loaded on
 * demand, which keeps the start of a member fast.
 */
import { QuorateError } from "../../src/base/errors.ts";
import {
  type Command,
  commandLines,
  commandsInGroup,
  findCommand,
  helpTopic,
  nextWords,
} from "../../src/process/command.ts";
import {
  CLEAR_LINE,
  type CommandIo,
  ENDED_BY_SIGNAL,
  printHelp,
  type RunCommand,
} from "./base/command-io.ts";
import { asCalled, programOf } from "../base/runtime/program.ts";
import { isCommand } from "./is-command.ts";
import type { OfflineCommand } from "./offline/command.ts";

interface ListedCommand extends Command {
  /**
   * Imports the command's module, which is of one of two kinds:
   * - It exports `COMMAND`, which declares its flags. `runOffline` parses the arguments for it.
   * - It exports `run`, which parses the arguments itself. It may also list its `SUBCOMMANDS`.
   */
  readonly load: () => Promise<
    | { readonly COMMAND: OfflineCommand }
    | { readonly run: RunCommand; readonly SUBCOMMANDS?: readonly Command[] }
  >;
}

const EXIT_FAILURE = 1;
const EXIT_USAGE = 2;

/** In the order of --help. */
export const COMMANDS: readonly ListedCommand[] = [
  {
    words: "snapshot save",
    help: "takes a snapshot of a running member",
    load: () => import("./offline/snapshot-save.ts"),
  },
  {
    words: "snapshot status",
    help: "checks a snapshot and prints what it holds",
    load: () => import("./offline/snapshot-status.ts"),
  },
  {
    words: "snapshot usage",
    help: "shows what uses the space in a snapshot, by prefix or by Kubernetes resource",
    load: () => import("./offline/snapshot-usage.ts"),
  },
  {
    words: "snapshot restore",
    help: "creates the data directory of a new cluster's member from a snapshot of Quorate or etcd",
    load: () => import("./offline/snapshot-restore.ts"),
  },
  {
    words: "snapshot extract",
    help: "prints the keys and values of a snapshot, in the format that 'quorate ctl load' reads",
    load: () => import("./offline/snapshot-extract.ts"),
  },
  {
    words: "hashkv",
    help: "hashes the key history of a snapshot or of a stopped member",
    load: () => import("./offline/hashkv.ts"),
  },
  {
    words: "wal verify",
    help: "verifies the write-ahead log of a stopped member",
    load: () => import("./offline/wal.ts"),
  },
  {
    words: "revert",
    help: "converts the data directory of a stopped single-member cluster to etcd's format",
    load: () => import("./offline/revert.ts"),
  },
  {
    words: "archive",
    help: "archives a cluster continuously, so that it can be restored to any second, and reads archives and backups",
    load: () => import("./archive/commands.ts"),
  },
  {
    words: "console",
    help: "serves a read-only console for the browser; takes the flags of ctl",
    load: () => import("./console.ts"),
  },
  {
    words: "version",
    help: "prints the versions of Quorate, the etcd API, and Node.js",
    load: () => import("./offline/version.ts"),
  },
  {
    words: "completion",
    help: "prints a shell completion script",
    load: () => import("./completion.ts"),
  },
  {
    words: "ctl",
    help: "runs etcdctl's commands against a cluster",
    load: () => import("./ctl/ctl.ts"),
  },
];

const QUORATE = { commands: COMMANDS, loadsFlagsLater: true } as const;

/**
 * Returns all commands and subcommands with their flags, for shell completion and the reference page. `about` is the description
 * in a command's --help, and is absent if the command parses its arguments itself. With `firstWord`, only the modules of commands
 * that begin with that word are loaded, and the other commands have only their `words` and `help`.
 */
export async function loadCommands(
  firstWord?: string,
): Promise<(Command & { readonly about?: string })[]> {
  const load = async (listed: ListedCommand): Promise<Command[]> => {
    if (firstWord !== undefined && listed.words.split(" ")[0] !== firstWord) return [listed];
    const module = await listed.load();
    if ("COMMAND" in module) return [{ ...listed, ...module.COMMAND }];
    const subcommands = module.SUBCOMMANDS ?? [];
    return [
      listed,
      ...subcommands.map((each) => ({ ...each, words: `${listed.words} ${each.words}` })),
    ];
  };
  return (await Promise.all(COMMANDS.map(load))).flat();
}

/** Runs the command whose name `args` starts with, and resolves with the exit code. Rejects only after a bug. */
export async function runCommand(args: readonly string[], io: CommandIo): Promise<number> {
  const [name = ""] = args;
  if (name === "help") {
    // After `--`, the flag would be an operand, and the command would run.
    const topic = args.slice(1, args.includes("--") ? args.indexOf("--") : undefined);
    // The first `--help` may become the value of the topic's last flag.
    if (isCommand(topic)) return await runCommand([...topic, "--help", "--help"], io);
    printHelp(io, (await import("./help.ts")).helpText());
    return 0;
  }
  const { command, group, word, rest } = findCommand(QUORATE, args);
  if (command === undefined && group === "") {
    io.stderr.write(`${programOf()}: unknown command '${name}': ${await hintFor(name)}\n`);
    return EXIT_USAGE;
  }
  try {
    if (command !== undefined) {
      const module = await command.load();
      if ("run" in module) return await module.run(rest, io);
      const { runOffline } = await import("./offline/command.ts");
      return await runOffline(command.words, module.COMMAND, rest, io);
    }
    const [parent, subcommands] = [`${programOf()} ${group}`, nextWords(COMMANDS, group)];
    if (word !== undefined && helpTopic(QUORATE, args) === null) {
      const { hint, similarName } = await import("./base/hints.ts");
      const advice = hint(similarName(word, subcommands), parent);
      throw new QuorateError("configuration", `unknown command '${word}': ${advice}`);
    }
    const usage = `Usage: ${parent} ${subcommands.join("|")} [arguments]`;
    const lines = commandLines(commandsInGroup(COMMANDS, group));
    printHelp(io, `${usage}\n\n${lines}\nEach has a --help of its own.\n`);
    return 0;
  } catch (thrown) {
    if (io.isTerminal) io.stderr.write(CLEAR_LINE);
    if (io.signal.aborted) return ENDED_BY_SIGNAL;
    const { explainDisk } = await import("../replica/storage/disk-error.ts");
    const error = explainDisk(thrown, "a file that the command uses");
    if (!(error instanceof QuorateError)) throw error;
    io.stderr.write(`${programOf()} ${name}: ${error.message}\n`);
    return error.code === "configuration" ? EXIT_USAGE : EXIT_FAILURE;
  }
}

/** Returns advice for an unknown command. If the user probably means a command that only `ctl` has, suggests it with `ctl`. */
async function hintFor(name: string): Promise<string> {
  const { missingCommandAdvice, hint, meantBy, similarName } = await import("./base/hints.ts");
  const topNames = nextWords(COMMANDS, "");
  const ctlNames = nextWords((await import("./ctl/commands.ts")).CTL_COMMANDS, "");
  const guess = ctlNames.includes(name)
    ? name
    : (meantBy(name) ?? similarName(name, [...topNames, ...ctlNames]));
  const isOnlyInCtl = guess !== null && ctlNames.includes(guess) && !topNames.includes(guess);
  const meant = isOnlyInCtl ? asCalled(`quorate ctl ${guess}`) : guess;
  // A command of etcd that Quorate lacks has advice of its own, which takes precedence over the guess.
  return missingCommandAdvice(name) ?? hint(meant, programOf());
}
