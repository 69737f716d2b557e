/** `quorate snapshot save|status|restore|extract`. */
import { type CommandIo, printHelp, type RunCommand } from "../base/command-io.ts";
import { hint, similar } from "../base/hints.ts";
import { usageError } from "./arguments.ts";

/** Loaded on demand: only `save` needs the gRPC client. */
const SUBCOMMANDS: Readonly<Record<string, () => Promise<{ readonly run: RunCommand }>>> = {
  save: async () => await import("./snapshot-save.ts"),
  status: async () => await import("./snapshot-status.ts"),
  restore: async () => await import("./snapshot-restore.ts"),
  extract: async () => await import("./snapshot-extract.ts"),
};
const HELP = `Usage: quorate snapshot save|status|restore|extract FILE [flags]

  save      takes a snapshot of a running member
  status    checks a snapshot and prints what it holds
  restore   creates the data directory of a new cluster's member from a snapshot of Quorate or etcd
  extract   prints keys with their values, which 'quorate ctl load' can write back

Each has a --help of its own.
`;

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  const [name, ...rest] = args;
  if (name === undefined || ["help", "--help", "-h"].includes(name)) {
    printHelp(io, HELP);
    return 0;
  }
  const load = Object.hasOwn(SUBCOMMANDS, name) ? SUBCOMMANDS[name] : undefined;
  if (load === undefined) {
    const guess = similar(name, Object.keys(SUBCOMMANDS));
    throw usageError(`unknown command '${name}': ${hint(guess, "quorate snapshot")}`);
  }
  const { run: runSubcommand } = await load();
  return await runSubcommand(rest, io);
}
