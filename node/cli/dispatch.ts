/** Runs the command that `quorate NAME ARGUMENTS` names, or explains why there is none. */
import { QuorateError } from "../../src/base/errors.ts";
import {
  commandLines,
  commandsInGroup,
  findCommand,
  helpTopic,
  nextWords,
} from "../../src/process/command.ts";
import { asCalled, programOf } from "../base/runtime/program.ts";
import { CLEAR_LINE, type CommandIo, ENDED_BY_SIGNAL, printHelp } from "./base/command-io.ts";
import { COMMANDS } from "./commands.ts";
import { isCommand } from "./is-command.ts";

const EXIT_FAILURE = 1;
const EXIT_USAGE = 2;

const QUORATE = { commands: COMMANDS, loadsFlagsLater: true } as const;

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
