/** Restarts the process in place (`execve`): it keeps its process id, and all its connections are closed at once. */
import { isSea } from "node:sea";
import type { MemberLogger } from "./logger.ts";

/** The arguments with which `process.execPath` runs this program again. The standalone program takes no flags and no script. */
export function ownArguments(nodeFlags: readonly string[]): string[] {
  return isSea() ? process.argv.slice(2) : [...nodeFlags, ...process.argv.slice(1)];
}

/**
 * Restarts the process, and returns only if that fails. The caller must then end the process, so that its supervisor restarts it.
 */
export function restartInPlace(logger: MemberLogger): void {
  logger.flush();
  try {
    const again = [process.argv0, ...ownArguments(process.execArgv)];
    process.execve?.(process.execPath, again, process.env);
  } catch (cause) {
    logger.error({ cause: String(cause) }, "could not restart the process in place");
  }
}
