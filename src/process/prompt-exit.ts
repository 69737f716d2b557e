/**
 * Makes sure that the process ends promptly. `process.exit` and an uncaught error both wait for the threads of V8 and libuv, and
 * that wait can last forever.
 */
import { existsSync } from "node:fs";
import { isSea } from "node:sea";
import { inspect } from "node:util";
import { postponeCollections } from "./collect-garbage.ts";

/** How long `exitWhenIdle` waits for connections to close. */
const IDLE_WAIT_MS = 20;

/** Installs the listeners that make an exit prompt. Each program calls this once, before it may exit. */
export function ensurePromptExit(): void {
  // Node prints an uncaught error only after the listeners of "exit" have returned. `abandonThreads` may never return, so it
  // prints the error itself.
  let unprintedError = "";
  process.on("uncaughtExceptionMonitor", (error) => {
    if (process.listenerCount("uncaughtException") === 0) unprintedError = `${inspect(error)}\n`;
  });
  let isIdle = false;
  process.on("beforeExit", () => (isIdle = true));
  process.on("exit", (code) => {
    // When the event loop has ended, Node shuts V8 down before it waits for the threads, which releases them.
    if (isIdle && code === 0) return;
    const hasDnsLookup = process.getActiveResourcesInfo().includes("GetAddrInfoReqWrap");
    if (hasDnsLookup) abandonThreads(code, unprintedError);
    // An exit can deadlock: a compiler thread that finds the heap at its limit waits until the main thread collects garbage,
    // while the main thread waits for the compiler thread to end (https://github.com/nodejs/node/issues/54918). So raise that
    // limit.
    postponeCollections();
  });
}

/** Exits with 0. If the event loop ends soon, this saves the garbage collection that `process.exit` needs. */
export function exitWhenIdle(): void {
  setTimeout(() => process.exit(0), IDLE_WAIT_MS).unref();
}

/**
 * Ends the process without its threads and exit handlers. A DNS lookup cannot be canceled, and takes many seconds if DNS is
 * down. Node has no `_exit`, so this uses `execve` to run a program that only exits with `code`. Returns if `execve` is not
 * possible.
 *
 * This is used only where necessary, because unlike a normal exit, it does not restore the modes that Node has changed on the
 * standard streams, such as non-blocking I/O.
 */
function abandonThreads(code: number, unprintedError: string): void {
  const { execPath, env, platform } = process;
  // The standalone program cannot evaluate a script, so a shell exits in its place.
  const [program, ...args] = isSea()
    ? (["/bin/sh", "-c", `exit ${code}`] as const)
    : ([execPath, "--eval", `process.exitCode = ${code}`] as const);
  // An upgrade may have removed the program, and a failed `execve` aborts the process.
  if (platform === "win32" || !existsSync(program)) return;
  if (unprintedError !== "") process.stderr.write(unprintedError);
  process.execve?.(program, [program, ...args], { ...env, NODE_OPTIONS: "" });
}
