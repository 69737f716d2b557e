/** Lists the commands of the `quorate` program. Their modules are loaded on demand, which keeps the start of a member fast. */
import type { Command } from "../../src/process/command.ts";
import type { RunCommand } from "./base/command-io.ts";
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
    async load() {
      const { COMMAND, runCompletion } = await import("./completion.ts");
      return { COMMAND, run: (args, io) => runCompletion(loadCommands, args, io) };
    },
  },
  {
    words: "ctl",
    help: "runs etcdctl's commands against a cluster",
    load: () => import("./ctl/ctl.ts"),
  },
];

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
