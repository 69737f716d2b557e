/** Runs the program of `lock` or `watch`. */
import { spawn, type StdioOptions } from "node:child_process";
import type { Writable } from "node:stream";
import { onAborted } from "../../../src/client/time.ts";
import { exactCommand } from "../../../src/process/exact-words.ts";
import type { Context } from "./context.ts";
import { CtlError, Exit } from "./exit.ts";
import { stopProcessTree } from "./process-tree.ts";

export interface ProgramEnd {
  /** The program's exit code, or 255 if a signal ended the program. */
  readonly code: number;
  /** How the program ended, in etcdctl's words, such as `exit status 1`. */
  readonly state: string;
}

/** Go's names of signals. */
const SIGNAL_TEXTS: Partial<Record<NodeJS.Signals, string>> = {
  SIGINT: "interrupt",
  SIGTERM: "terminated",
  SIGHUP: "hangup",
  SIGQUIT: "quit",
  SIGKILL: "killed",
};

/**
 * Runs a program, and resolves when it ends. The program inherits standard output and error, so that it can detect a terminal.
 * When `stop` is aborted, the program and the processes that it has started are ended.
 */
export async function runProgram(
  ctl: Context,
  command: readonly string[],
  environment: Readonly<Record<string, string>>,
  stop?: AbortSignal,
): Promise<ProgramEnd> {
  const { program, args, env } = exactCommand(command, { ...ctl.io.environment, ...environment });
  const { stdout, stderr } = ctl.io;
  const stdio: StdioOptions = ["ignore", descriptorOf(stdout), descriptorOf(stderr)];
  const child = spawn(program, args, { stdio, env });
  const { pid } = child;
  let stopping = Promise.resolve();
  if (stop !== undefined && pid !== undefined)
    child.once(
      "exit",
      onAborted(stop, () => {
        stopping = stopProcessTree(pid);
      }),
    );
  const end = await new Promise<ProgramEnd>((resolve, reject) => {
    child.stdout?.on("data", (chunk: Buffer) => stdout.write(chunk));
    child.stderr?.on("data", (chunk: Buffer) => stderr.write(chunk));
    child.on("error", (error: NodeJS.ErrnoException) => {
      const why = error.code === "ENOENT" ? "executable file not found in $PATH" : error.message;
      reject(new CtlError(Exit.error, `exec: "${program}": ${why}`));
    });
    child.on("close", (code, signal) => {
      if (signal === null) resolve({ code: code ?? 0, state: `exit status ${code ?? 0}` });
      else resolve({ code: Exit.signal, state: `signal: ${SIGNAL_TEXTS[signal] ?? signal}` });
    });
  });
  await stopping;
  return end;
}

/** Returns the stream's file descriptor, or "pipe" if it has none, like the streams that tests pass. */
function descriptorOf(stream: Writable): number | "pipe" {
  return "fd" in stream && typeof stream.fd === "number" ? stream.fd : "pipe";
}
