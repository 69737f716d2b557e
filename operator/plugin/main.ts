/** Entry point of `kubectl quorate`: kubectl runs the program `kubectl-quorate` on PATH. */
import { writeFile } from "node:fs/promises";
import { constants } from "node:os";
import { QuorateError } from "../../src/base/errors.ts";
import { columnsOf, fitText } from "../../src/base/terminal-text.ts";
import { QUORATE_VERSION } from "../../src/base/version.ts";
import { helpTopic } from "../../src/process/command.ts";
import { ownCommit } from "../../src/process/commit.ts";
import { exactArguments } from "../../src/process/exact-words.ts";
import { ensurePromptExit } from "../../src/process/prompt-exit.ts";
import { systemTime } from "../../src/process/time.ts";
import { ctlCommandHelp, helpText, PLUGIN, readArguments, splitCtlCommand } from "./arguments.ts";
import { type ApiConnection, connectApi } from "./connect.ts";
import { run } from "./run.ts";

const EXIT_FAILURE = 1;
const EXIT_USAGE = 2;

const argv = exactArguments();
const dashesAt = argv.indexOf("--");
/** The plugin's own arguments. Those after `--` are passed on to `quorate ctl`. */
const ownArgs = dashesAt < 0 ? argv : argv.slice(0, dashesAt);
const topic = argv.length === 0 ? [] : helpTopic(PLUGIN, ownArgs);
if (topic !== null) {
  // Some commands only run `quorate ctl`, and their help comes from there. For any other command, this is null.
  const ctlCommand = splitCtlCommand(topic);
  const text = ctlCommand === null ? helpText(topic) : await ctlCommandHelp(ctlCommand);
  process.stdout.write(fitText(text, columnsOf(process.stdout)));
} else if (ownArgs.includes("--version"))
  process.stdout.write(`kubectl-quorate ${QUORATE_VERSION} (commit ${ownCommit()})\n`);
else await main();

async function main(): Promise<void> {
  ensurePromptExit();
  const stop = new AbortController();
  process.once("SIGINT", () => stop.abort());
  process.once("SIGTERM", () => stop.abort());
  let connection: ApiConnection | null = null;
  try {
    const args = readArguments(argv);
    connection = connectApi(args.flags);
    const session = {
      api: connection.api,
      namespace: connection.namespace,
      time: systemTime,
      signal: stop.signal,
      out: (text: string): void => void process.stdout.write(text),
      columns: columnsOf(process.stdout),
      note: (line: string): void => void process.stderr.write(`${line}\n`),
      endAs,
      writeFile,
    };
    await run(session, args);
  } catch (thrown) {
    const { code, message } = QuorateError.from(thrown);
    process.stderr.write(`kubectl-quorate: ${message}\n`);
    // For `diff`, the exit code 1 means that it has found differences.
    const isDiff = argv.includes("diff");
    process.exitCode = code === "configuration" || isDiff ? EXIT_USAGE : EXIT_FAILURE;
  } finally {
    await connection?.close();
  }
}

/**
 * Ends this process in the way that a program it ran has ended: with the same exit code, or by the same signal. The signal makes
 * a shell stop its loop or script too.
 */
function endAs(codeOrSignal: number | NodeJS.Signals): void {
  if (typeof codeOrSignal === "number") process.exit(codeOrSignal);
  process.removeAllListeners(codeOrSignal);
  process.kill(process.pid, codeOrSignal);
  // The first process of a container cannot end itself by a signal, so it exits with the code that a shell would report.
  setTimeout(() => process.exit(128 + constants.signals[codeOrSignal]), 1_000);
}
