/** Restarts the process in place (`execve`): it keeps its process id, and all its connections are closed at once. */
import type { MemberLogger } from "./logger.ts";

/** Returns only if that fails. The caller must then end the process, and its supervisor restarts it. */
export function restartInPlace(logger: MemberLogger): void {
  logger.flush();
  const [, ...args] = process.argv;
  try {
    const again = [process.argv0, ...process.execArgv, ...args];
    process.execve?.(process.execPath, again, process.env);
  } catch (cause) {
    logger.error({ cause: String(cause) }, "could not restart the process in place");
  }
}
