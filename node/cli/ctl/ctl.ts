/** `quorate ctl` has the commands, arguments, output and exit codes of etcdctl, so that an image needs no second tool. */
import { ClientError } from "../../../src/client/client.ts";
import { type CommandIo, ENDED_BY_SIGNAL, printHelp } from "../base/command-io.ts";
import type { Found } from "./commands.ts";
import { Context, type CtlCommand, unlessAborted } from "./context.ts";
import { CtlError, Exit, messageOf } from "./exit.ts";
import { parseFlags, splitCommand } from "./flags.ts";
import { GLOBAL_FLAGS, HELP_FLAG, readEnvironment } from "./globals.ts";
import { KV_COMMANDS } from "./kv.ts";

/** Resolves with etcdctl's exit code, or with ENDED_BY_SIGNAL. */
export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  let context: Context | null = null;
  let atSignal: CtlCommand["atSignal"];
  try {
    const found = await findCommand(args);
    if (typeof found === "string") {
      printHelp(io, found);
      return Exit.success;
    }
    const { name, command, rest } = found;
    ({ atSignal } = command);
    const flags = parseFlags([HELP_FLAG, ...command.flags, ...GLOBAL_FLAGS], rest);
    if (flags.bool("help")) {
      printHelp(io, (await import("./commands.ts")).commandHelp(name, command));
      return Exit.success;
    }
    readEnvironment(flags, io.environment);
    context = await Context.open(flags, io, command.formats);
    // A signal may have arrived while the modules were loaded.
    io.signal.throwIfAborted();
    const running = command.run(context);
    const ended = atSignal === undefined ? unlessAborted(running, io.signal) : running;
    return (await ended) ?? Exit.success;
  } catch (thrown) {
    if (io.signal.aborted && atSignal !== "completes") return ENDED_BY_SIGNAL;
    const message = messageOf(thrown);
    if (message !== "") io.stderr.write(`Error: ${message}\n`);
    return exitCodeOf(thrown);
  } finally {
    context?.close();
  }
}

function exitCodeOf(thrown: unknown): number {
  if (thrown instanceof CtlError) return thrown.code;
  // etcdctl authenticates when it connects, so a wrong password is a connection error.
  const isLogin = thrown instanceof ClientError && thrown.is("authFailed");
  return isLogin ? Exit.badConnection : Exit.error;
}

/** Scripts call get and put in loops, so these start without the modules of the other commands. */
async function findCommand(args: readonly string[]): Promise<Found | string> {
  const { words, rest } = splitCommand(GLOBAL_FLAGS, args, 1);
  const [name = ""] = words;
  const command = Object.hasOwn(KV_COMMANDS, name) ? KV_COMMANDS[name] : undefined;
  if (command !== undefined) return { name, command, rest };
  return (await import("./commands.ts")).findCommand(args);
}
