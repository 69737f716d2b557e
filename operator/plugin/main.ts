/** Entry point of `kubectl quorate`: kubectl runs the program `kubectl-quorate` on PATH. */
import { writeFile } from "node:fs/promises";
import { constants } from "node:os";
import { QuorateError } from "../../src/base/errors.ts";
import { columnsOf, fitText } from "../../src/base/terminal-text.ts";
import { QUORATE_VERSION } from "../../src/base/version.ts";
import { ownCommit } from "../../src/process/commit.ts";
import { ensurePromptExit } from "../../src/process/prompt-exit.ts";
import { systemTime } from "../../src/process/time.ts";
import { helpText, passedHelp, readArguments, splitPassed } from "./arguments.ts";
import { type ApiConnection, connectApi } from "./connect.ts";
import { run } from "./run.ts";

const EXIT_FAILURE = 1;
const EXIT_USAGE = 2;

const words = process.argv.slice(2);
const end = words.indexOf("--");
/** The plugin's own arguments, without those after `--`, which `ctl` passes on. */
const own = end < 0 ? words : words.slice(0, end);
if (words.length === 0 || words[0] === "help" || own.includes("--help") || own.includes("-h")) {
  const passed = splitPassed(words.slice(words[0] === "help" ? 1 : 0));
  const text = passed === null ? helpText() : await passedHelp(passed);
  process.stdout.write(fitText(text, columnsOf(process.stdout)));
} else if (own.includes("--version"))
  process.stdout.write(`kubectl-quorate ${QUORATE_VERSION} (commit ${ownCommit()})\n`);
else await main();

async function main(): Promise<void> {
  ensurePromptExit();
  const stop = new AbortController();
  process.once("SIGINT", () => stop.abort());
  process.once("SIGTERM", () => stop.abort());
  let connection: ApiConnection | null = null;
  try {
    const args = readArguments(words);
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
    process.exitCode = code === "configuration" ? EXIT_USAGE : EXIT_FAILURE;
  } finally {
    await connection?.close();
  }
}

/** Ends this process with the command's exit code or signal. Using the same signal makes a shell stop its loop or script too. */
function endAs(how: number | NodeJS.Signals): void {
  if (typeof how === "number") process.exit(how);
  process.removeAllListeners(how);
  process.kill(process.pid, how);
  // The first process of a container cannot end itself by a signal.
  setTimeout(() => process.exit(128 + constants.signals[how]), 1_000);
}
