/** Gives a command the whole process: its signals, its standard streams, and its exit code. */
import { isSea } from "node:sea";
import type { Writable } from "node:stream";
import { inspect } from "node:util";
import { QuorateError } from "../../src/base/errors.ts";
import { exactEnvironment } from "../../src/process/exact-words.ts";
import { ensurePromptExit, exitWhenIdle } from "../../src/process/prompt-exit.ts";
import { type CommandIo, ENDED_BY_SIGNAL } from "./base/command-io.ts";
import { endBySignal, type EndSignal, onEndSignal } from "../base/runtime/end-signals.ts";

const EXIT_FAILURE = 1;
/**
 * Signals within this time after the first one count as the same Ctrl-C, because npm forwards a signal that the terminal has also
 * sent to this process. A later signal is a second Ctrl-C, which ends the process without waiting for the cleanup.
 */
const SAME_SIGNAL_MS = 1_000;

export async function runInProcess(run: (io: CommandIo) => Promise<number>): Promise<void> {
  ensurePromptExit();
  // Deprecation warnings come from libraries. A user can do nothing about them.
  process.noDeprecation ||= true;
  const abort = new AbortController();
  let received: { readonly signal: EndSignal; readonly atMs: number } | null = null;
  onEndSignal((signal) => {
    if (received === null) {
      received = { signal, atMs: performance.now() };
      abort.abort(new QuorateError("cancelled", `ended by ${signal}`));
    } else if (performance.now() - received.atMs > SAME_SIGNAL_MS) endBySignal(signal);
  });
  // The output may be closed early, as in `quorate … | head`.
  let failureCode = EXIT_FAILURE;
  process.stdout.on("error", () => process.exit(failureCode));
  process.stderr.on("error", () => process.exit(failureCode));
  const io: CommandIo = {
    // Node opens the stream at the first use, and few commands need it.
    get stdin() {
      return process.stdin;
    },
    stdout: process.stdout,
    stderr: process.stderr,
    isTerminal: process.stderr.isTTY,
    environment: exactEnvironment(),
    signal: abort.signal,
    ownCommand: isSea() ? [process.execPath] : process.argv.slice(0, 2),
    setFailureCode(code) {
      failureCode = code;
      process.on("uncaughtException", (thrown) => {
        process.stderr.write(`${inspect(thrown)}\n`);
        process.exit(code);
      });
    },
  };
  const code = await run(io);
  // The end of the process would discard output that a pipe has not accepted yet.
  await Promise.all([process.stdout, process.stderr].map(drained));
  // An interrupted command can ask to end by the signal itself, now that it has cleaned up.
  if (code === ENDED_BY_SIGNAL) endBySignal(signalOf(received));
  else if (code === 0) exitWhenIdle();
  else process.exit(code);
}

/** Returns the received signal. This is a separate function, because TypeScript does not see that a listener sets `received`. */
function signalOf(received: { readonly signal: EndSignal } | null): EndSignal {
  return received?.signal ?? "SIGTERM";
}

/** Resolves once all output is written, or the stream is closed. */
function drained(stream: Writable): Promise<void> {
  return new Promise((resolve) => void stream.write("", () => resolve()));
}
