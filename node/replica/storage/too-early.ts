/**
 * Tells which failures of a start may end by themselves. In its first minute, a machine may lack its address, its name service,
 * its mounts, or the right time, and a previous process may still hold a port or a lock. A member must not exit with the code
 * that tells a supervisor to give up then.
 */
import { QuorateError } from "../../../src/base/errors.ts";
import { DiskError } from "./disk-error.ts";

/** Either a setting is wrong, or what it names is not there yet. The member cannot tell which. */
export class TooEarlyError extends QuorateError {
  constructor(message: string, cause?: unknown) {
    super("configuration", message, cause);
  }
}

/** Rethrows the error of a step that depends on the machine or the network, a "configuration" error as a `TooEarlyError`. */
export function throwAsTooEarly(error: unknown): never {
  if (!(error instanceof QuorateError) || error.code !== "configuration") throw error;
  throw new TooEarlyError(error.message, error.cause);
}

/** Whether the error, or one of its causes, is a `TooEarlyError`, a failed system call, or a lock that is held. */
export function mayEndByItself(error: unknown): boolean {
  for (let at = error; at instanceof Error; at = at.cause) {
    if (at instanceof TooEarlyError || at instanceof DiskError || "syscall" in at) return true;
    // `lockDirectory` rejects with this code.
    if (at instanceof QuorateError && at.code === "alreadyExists") return true;
  }
  return false;
}
