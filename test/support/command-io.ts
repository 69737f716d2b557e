/** Runs a command in this process and collects its output. */
import assert from "node:assert/strict";
import { PassThrough, Readable } from "node:stream";
import { type CommandIo } from "../../node/cli/base/command-io.ts";
import { runCommand } from "../../node/cli/dispatch.ts";

export interface CommandOutcome {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** `args` starts with the name of the command. */
export async function command(
  args: readonly string[],
  options: Partial<Pick<CommandIo, "environment" | "signal" | "isTerminal">> & {
    readonly stdin?: string | Buffer;
    /** Aborts the command, as a signal would, once its output matches. */
    readonly stopAt?: RegExp | undefined;
  } = {},
): Promise<CommandOutcome> {
  const stdout = new PassThrough();
  const stderr = new PassThrough();
  let [out, err] = ["", ""];
  const stop = new AbortController();
  stdout.setEncoding("utf8").on("data", (text: string) => {
    out += text;
    if (options.stopAt?.test(out) === true) stop.abort();
  });
  stderr.setEncoding("utf8").on("data", (text: string) => (err += text));
  const code = await runCommand(args, {
    stdin: Readable.from(options.stdin === undefined ? [] : [options.stdin]),
    stdout,
    stderr,
    isTerminal: options.isTerminal ?? false,
    environment: options.environment ?? {},
    signal: options.signal ?? stop.signal,
  });
  await new Promise((resolve) => setImmediate(resolve));
  return { code, stdout: out, stderr: err };
}

/** Resolves with the output of a command that must exit with 0. */
export async function succeeds(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await command(args);
  assert.equal(code, 0, stderr);
  return stdout;
}
