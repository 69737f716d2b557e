/** Handles signals for the first process of a container. Linux discards each signal for which that process has no handler. */
import { constants } from "node:os";

/** A shell reports a process that a signal has ended with this exit code plus the signal's number. */
const SIGNAL_EXIT_BASE = 128;

/**
 * Lets SIGTERM and SIGINT end the first process like any other process, unless the program has its own handler by then. Call this
 * before the program's modules are loaded. Otherwise a pod that is deleted while it starts keeps running for its whole grace
 * period.
 */
export function endOnUnhandledSignals(): void {
  if (process.pid !== 1) return;
  for (const signal of ["SIGINT", "SIGTERM"] as const)
    process.on(signal, () => {
      const isUnhandled = process.listenerCount(signal) === 1;
      if (isUnhandled) process.exit(SIGNAL_EXIT_BASE + constants.signals[signal]);
    });
}
