/** Runs `quorate ctl`, which has etcdctl's commands, arguments, output, and exit codes, so that an image needs no second tool. */
import { notTextMessage } from "../../../src/base/words.ts";
import { ClientError } from "../../../src/client/error.ts";
import {
  findCommand,
  fitsUsage,
  flagWarnings,
  HELP_FLAG,
  operandsOf,
} from "../../../src/process/command.ts";
import type { FlagTable } from "../../../src/process/flag.ts";
import { type CommandIo, ENDED_BY_SIGNAL, printHelp } from "../base/command-io.ts";
import { variablesOf } from "../../../src/process/variables.ts";
import { Context, type CtlCommand, unlessAborted } from "./context.ts";
import { badArgs, CtlError, Exit, messageOf } from "./exit.ts";
import { parseLine } from "./flags.ts";
import { GLOBAL_FLAGS } from "./globals.ts";
import { rejectExtraArguments } from "./strictness.ts";
import { commandOrHelp, ctlWith, type Tool } from "./tool.ts";

/**
 * Pairs of flags of which the second takes precedence if both are set. The command line must still win over the environment, so
 * if the first flag is on the command line, the variable of the second is ignored. For example, --endpoints disables
 * ETCDCTL_DISCOVERY_SRV.
 */
const COMPETING_FLAGS = [
  ["endpoints", "discovery-srv"],
  ["user", "auth-jwt-token"],
] as const;

type Load = () => Promise<readonly CtlCommand[]>;

const loadKv: Load = async () => (await import("./kv.ts")).KV_COMMANDS;
const loadLock: Load = async () => (await import("./lock.ts")).LOCK_COMMANDS;
const loadAuth: Load = async () => (await import("./auth.ts")).AUTH_COMMANDS;
const loadLease: Load = async () => [
  ...(await import("./lease.ts")).LEASE_COMMANDS,
  ...(await import("./holders.ts")).HOLDERS_COMMANDS,
];

/**
 * Scripts and probes call these commands in loops, so each starts without the modules of the other commands. A loader returns
 * every command that begins with its word. A build puts all that they import into one script, so keep that small.
 */
export const FREQUENT_COMMANDS: ReadonlyMap<string, Load> = new Map<string, Load>([
  ["get", loadKv],
  ["put", loadKv],
  ["del", loadKv],
  ["compaction", loadKv],
  ["txn", async () => [(await import("./txn.ts")).TXN_COMMAND]],
  ["watch", async () => [(await import("./watch.ts")).WATCH_COMMAND]],
  ["lease", loadLease],
  ["lock", loadLock],
  ["elect", loadLock],
  ["auth", loadAuth],
  ["user", loadAuth],
  ["role", async () => (await import("./role.ts")).ROLE_COMMANDS],
  ["member", async () => (await import("./member.ts")).MEMBER_COMMANDS],
  ["endpoint", async () => (await import("./endpoint.ts")).ENDPOINT_COMMANDS],
  ["alarm", async () => (await import("./alarm.ts")).ALARM_COMMANDS],
  ["export", async () => [(await import("./config/export-command.ts")).EXPORT_COMMAND]],
  ["version", async () => [(await import("./version.ts")).VERSION_COMMAND]],
]);

export function frequentCommandOf(args: readonly string[]): Load | undefined {
  // With no commands to choose from, the search ends at the first word.
  return FREQUENT_COMMANDS.get(findCommand(ctlWith([]), args).word ?? "");
}

export async function run(args: readonly string[], io: CommandIo): Promise<number> {
  const load = frequentCommandOf(args);
  const tool = load === undefined ? (await import("./commands.ts")).CTL : ctlWith(await load());
  return await runTool(tool, args, io);
}

/** Runs a command of `quorate ctl` or of `etcdutl`. Resolves with the exit code of etcd's tools, or with ENDED_BY_SIGNAL. */
export async function runTool(tool: Tool, args: readonly string[], io: CommandIo): Promise<number> {
  let context: Context<FlagTable> | null = null;
  let atSignal: CtlCommand["atSignal"];
  try {
    const found = commandOrHelp(tool, args);
    if (typeof found === "string") {
      printHelp(io, found);
      return Exit.success;
    }
    const { command, rest } = found;
    ({ atSignal } = command);
    if (command.errorCodeMin !== undefined) io.setFailureCode?.(command.errorCodeMin);
    const table = { ...HELP_FLAG, ...command.flags, ...GLOBAL_FLAGS, ...tool.globals };
    // The line is parsed twice, because its flags determine which environment variables apply.
    const { given } = parseLine(table, rest);
    const flagsFromEnvironment = Object.keys(GLOBAL_FLAGS).filter(
      (name) => !COMPETING_FLAGS.some(([first, second]) => second === name && given.has(first)),
    );
    const line = parseLine(table, rest, variablesOf(io.environment, flagsFromEnvironment));
    context = await Context.open({ ...line, isOnLine: (name) => given.has(name) }, io, command);
    // Scripts that were written for etcd's tools often read standard error too, so only a terminal gets these warnings.
    if (io.isTerminal)
      for (const text of flagWarnings({ ...command, flags: table }, given)) context.warn(text);
    // `misuse` is etcdctl's message for a wrong number of arguments.
    if (command.misuse !== undefined && !fitsUsage(command, line.args))
      throw badArgs(command.misuse);
    if (command.countsArguments !== true)
      rejectExtraArguments(command.words, line.args, operandsOf(command).max);
    const notText = notTextMessage(line.args, command.bytesFrom);
    if (notText !== null) throw badArgs(notText);
    // A signal may have arrived while the modules were loaded.
    io.signal.throwIfAborted();
    const running = Promise.resolve(command.run(context, line.args));
    // By default, a signal ends the command at once. A command with `atSignal` handles the signal itself, and is waited for.
    const ended = atSignal === undefined ? unlessAborted(running, io.signal) : running;
    return (await ended) ?? Exit.success;
  } catch (thrown) {
    // With "completes", a signal is the normal way to end the command, so its errors are still reported.
    if (io.signal.aborted && atSignal !== "completes") return ENDED_BY_SIGNAL;
    const message = messageOf(thrown);
    if (message !== "") io.stderr.write(`Error: ${message}\n`);
    // After an unknown flag, the command's name may have been taken for that flag's value.
    const meant =
      findCommand(tool, args).command ?? tool.commands.find(({ words }) => args.includes(words));
    return Math.max(exitCodeOf(thrown), meant?.errorCodeMin ?? 0);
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
