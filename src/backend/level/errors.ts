/** Turns errors of LevelDB and the disk into QuorateErrors. */
import { QuorateError } from "../../base/errors.ts";

/** How LevelDB's message ends if another process holds the lock (EAGAIN or EACCES), or if this process does. */
const LOCK_HELD =
  /: (?:Resource temporarily unavailable|Permission denied|already held by process)$/;

/** Runs `run`, and converts its errors. `action` completes their message: "Could not <action>: …". */
export async function withStorageErrors<T>(action: string, run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    throw storageError(action, error);
  }
}

/** Returns the error code of classic-level, and the message of LevelDB. If the error wraps another, both come from that one. */
function codeAndTextOf(error: unknown): { readonly code: unknown; readonly text: string } {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  if (!(cause instanceof Error)) return { code: null, text: String(cause) };
  return { code: "code" in cause ? cause.code : null, text: cause.message };
}

/**
 * Whether the error means that the store is locked. The message is checked too, because classic-level uses the same code on file
 * systems that have no locks.
 */
export function isLockHeld(error: unknown): boolean {
  const { code, text } = codeAndTextOf(error);
  return code === "LEVEL_LOCKED" && LOCK_HELD.test(text);
}

/** Whether files of the store contradict each other or are missing. */
export function isInconsistent(error: unknown): boolean {
  const { code, text } = codeAndTextOf(error);
  return code === "LEVEL_CORRUPTION" || text.endsWith(": No such file or directory");
}

/**
 * Whether the error, or one of its causes, is an I/O error in reading an open file. It may be temporary, or come from an
 * unreadable sector. Only reading again can tell which.
 */
export function isReadError(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  const { syscall, code, cause } = error as NodeJS.ErrnoException;
  return (syscall === "read" && code === "EIO") || isReadError(cause);
}

export function storageError(action: string, error: unknown): QuorateError {
  if (error instanceof QuorateError) return error;
  const { code, text } = codeAndTextOf(error);
  return new QuorateError(
    code === "LEVEL_CORRUPTION" ? "corruption" : "storage",
    `Could not ${action}: ${text}`,
    error,
  );
}
