import type { Readable, Writable } from "node:stream";
import { columnsOf, fitText } from "../../../src/base/terminal-text.ts";

/** The parts of the process that a command uses. Tests replace them. */
export interface CommandIo {
  readonly stdin: Readable;
  /** Results only. */
  readonly stdout: Writable;
  /** Progress and errors. */
  readonly stderr: Writable;
  /** Whether `stderr` is a terminal. */
  readonly isTerminal: boolean;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Aborted by SIGINT, SIGTERM and SIGHUP. The command then stops and removes incomplete files. */
  readonly signal: AbortSignal;
  /** The command that starts this program again. Absent if the commands run inside another program. */
  readonly ownCommand?: readonly string[];
  /** Replaces 1 as the code with which the process exits if its output cannot be written, or after an uncaught error. */
  readonly setFailureCode?: (code: number) => void;
}

/** Erases the progress line of a terminal. */
export const CLEAR_LINE = "\r\u001B[K";

export function printHelp({ stdout }: Pick<CommandIo, "stdout">, text: string): void {
  stdout.write(fitText(text, columnsOf(stdout)));
}

/** Returned instead of an exit code: the process ends itself with the signal that aborted `CommandIo.signal`. */
export const ENDED_BY_SIGNAL = -1;

/**
 * Runs a command with the arguments after its name, and resolves with the exit code. If it rejects with a QuorateError, the
 * caller prints the message in one line, and exits with 2 for the error code "configuration", or with 1 for any other.
 */
export type RunCommand = (args: readonly string[], io: CommandIo) => Promise<number>;
