/** Finds and runs programs that tests need, such as etcd, etcdctl and kubectl. `test/support/cluster/build` builds them. */
import { type ChildProcess, spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { delimiter, join } from "node:path";
import { assertDeclared } from "./runner/needs.ts";
import { killChildrenAtEnd } from "./children.ts";
import { killTree } from "./process-tree.ts";

killChildrenAtEnd();

export const CACHE: string = process.env["Q8S_CACHE"] ?? join(homedir(), ".cache", "q8s");

/** The path of a tool that was built, or else of one on PATH. */
export function tool(name: string): string {
  assertDeclared(name);
  const folders = [join(CACHE, "bin"), ...(process.env["PATH"] ?? "").split(delimiter)];
  const found = folders.map((folder) => join(folder, name)).find((path) => existsSync(path));
  if (found === undefined) throw new Error(`${name} is missing: run test/support/cluster/build`);
  return found;
}

export interface Finished {
  /** Null if a signal ended the program. */
  readonly code: number | null;
  readonly stdout: string;
  /** With a last line that says so if the program crashed or its time ran out. */
  readonly stderr: string;
}

/** Signals that ask a program to end. It may answer by ending with the same signal. */
const END_SIGNALS: readonly string[] = ["SIGINT", "SIGTERM", "SIGHUP"];

export interface RunOptions {
  readonly stdin?: string;
  readonly timeoutMs?: number;
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
}

/** A running program and its output so far. */
export class Running {
  readonly child: ChildProcess;
  readonly finished: Promise<Finished>;
  stdout = "";
  stderr = "";

  constructor(command: readonly string[], options: RunOptions = {}) {
    const [program = "", ...args] = command;
    this.child = spawn(program, args, {
      cwd: options.cwd,
      env: { ...process.env, ...options.env },
    });
    this.child.stdout?.setEncoding("utf8").on("data", (text: string) => (this.stdout += text));
    this.child.stderr?.setEncoding("utf8").on("data", (text: string) => (this.stderr += text));
    // A program may end without reading its input.
    this.child.stdin?.on("error", () => {});
    if (options.stdin !== undefined) this.child.stdin?.end(options.stdin);
    const { timeoutMs = 30_000 } = options;
    let note = "";
    const timer = setTimeout(() => {
      note = `\n[killed: still running after ${timeoutMs} ms]\n`;
      killTree(this.child);
      this.child.stdout?.destroy();
      this.child.stderr?.destroy();
    }, timeoutMs);
    this.finished = new Promise((resolve, reject) => {
      this.child.on("error", reject);
      this.child.on("close", (code, signal) => {
        clearTimeout(timer);
        const isAsked =
          signal === "SIGKILL" ? this.child.killed : END_SIGNALS.includes(signal ?? "");
        if (signal !== null && !isAsked) note = `\n[ended by ${signal} before its time ran out]\n`;
        resolve({ code, stdout: this.stdout, stderr: this.stderr + note });
      });
    });
  }
}

/** Runs a program until it ends. Resolves with any exit code. After the timeout, SIGKILL ends it and its children. */
export function run(command: readonly string[], options: RunOptions = {}): Promise<Finished> {
  return new Running(command, { stdin: "", ...options }).finished;
}

/** Resolves with the program's output. Throws it if the program fails. */
export async function succeed(
  command: readonly string[],
  options: RunOptions = {},
): Promise<string> {
  const { code, stdout, stderr } = await run(command, { timeoutMs: 300_000, ...options });
  if (code !== 0) throw new Error(`${command.join(" ")}: ${stdout}${stderr}`);
  return stdout;
}

/**
 * Polls `condition` until it is true. After the timeout, throws an error that contains `what`. The time by which a check is late
 * does not count, because a machine that stalls this process also stalls the work that it waits for.
 */
export async function until(
  what: string,
  timeoutMs: number,
  condition: () => boolean | Promise<boolean>,
  everyMs?: number,
): Promise<void> {
  let beganMs = performance.now();
  for (;;) {
    if (await condition()) return;
    const waitedMs = performance.now() - beganMs;
    if (waitedMs > timeoutMs) throw new Error(`${what}: not within ${timeoutMs} ms`);
    // Many conditions call a member. So a long wait checks less often, and leaves the processors to the work that it waits for.
    const pauseMs = everyMs ?? Math.min(100, 20 + waitedMs / 20);
    const dueMs = performance.now() + pauseMs;
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
    beganMs += Math.max(0, performance.now() - dueMs);
  }
}

/** `share` is between 0 and 1. */
export function percentile(samples: readonly number[], share: number): number {
  const sorted = samples.toSorted((a, b) => a - b);
  return sorted[Math.max(0, Math.ceil(sorted.length * share) - 1)] ?? Number.NaN;
}
