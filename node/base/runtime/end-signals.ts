/** Handles the signals that ask a member or a command to end, and ignores the signals that should not end it. */
import { constants } from "node:os";
import { isatty } from "node:tty";

export type EndSignal = "SIGINT" | "SIGTERM" | "SIGHUP";

export const UNUSED_SIGNALS = [
  "SIGUSR1",
  "SIGUSR2",
  "SIGALRM",
  "SIGVTALRM",
  "SIGXCPU",
  "SIGIO",
  "SIGPWR",
] as const;
const STANDARD_STREAMS = [0, 1, 2] as const;
/** If a signal ended a process, a shell reports this number plus the signal's number as the exit code. */
const SIGNAL_EXIT_BASE = 128;
const EXIT_FALLBACK_MS = 1_000;

/**
 * Ignores the signals that programs in Go ignore, because scripts that rotate logs may send them. In Node, SIGUSR1 would open a
 * debugger to every user of the machine, and the others would end the process.
 */
export function ignoreUnusedSignals(): void {
  for (const signal of UNUSED_SIGNALS) process.on(signal, () => {});
}

/**
 * Calls `end` on SIGINT and SIGTERM. What SIGHUP does depends on whether the process has a terminal:
 * - With a terminal, SIGHUP means that the terminal was closed, so `end` is called.
 * - Without one, SIGHUP is ignored. `nohup` or a service manager may have asked for that, but Node resets the signal when it
 *   starts.
 */
export function onEndSignal(end: (signal: EndSignal) => void): void {
  const hasTerminal = STANDARD_STREAMS.some((descriptor) => isatty(descriptor));
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => end(signal));
  process.on("SIGHUP", () => {
    if (hasTerminal) end("SIGHUP");
  });
}

/** Ends the process by the signal itself, so that a calling shell notices it, and ends its own loop or script. */
export function endBySignal(signal: EndSignal): void {
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
  // The first process of a container cannot end itself by a signal, so it exits with the code that a shell would report.
  setTimeout(() => process.exit(SIGNAL_EXIT_BASE + constants.signals[signal]), EXIT_FALLBACK_MS);
}
