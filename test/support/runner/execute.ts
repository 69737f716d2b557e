/** Runs one command with a deadline, and ends whatever it leaves behind. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { ROOT } from "../scan.ts";
import { killTree } from "../process-tree.ts";

export interface Command {
  readonly name: string;
  readonly words: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
  readonly limitSeconds: number;
  /** What a command that exits with 0 must also have printed. */
  readonly lastWords?: RegExp;
}

export interface Result {
  readonly name: string;
  /** Why it failed. Null if it passed. */
  readonly failure: string | null;
  readonly seconds: number;
  /** Of the command and the processes that it has waited for. Pods do not count. */
  readonly cpuSeconds: number;
  readonly output: string;
}

/** The failure of a command that the signal has ended begins with this word. */
export const INTERRUPTED = "interrupted";

/** How long a process that was told to stop may take. */
const GRACE_MS = 5000;

export async function execute(command: Command, signal?: AbortSignal): Promise<Result> {
  const { name, words, env, limitSeconds, lastWords } = command;
  const startedMs = performance.now();
  const folder = mkdtempSync(join(tmpdir(), "q-"));
  // Tests start programs as other users.
  chmodSync(folder, 0o1777);
  // Output goes to a file, since an orphan could hold a pipe open forever.
  const log = `${folder}.log`;
  const descriptor = openSync(log, "wx");
  const child = spawn(words[0] ?? "", words.slice(1), {
    cwd: ROOT,
    // Linux divides the processors among sessions first, so a job with many threads cannot starve the others.
    detached: true,
    stdio: ["ignore", descriptor, descriptor],
    env: { ...process.env, ...env, TMPDIR: folder, TEST_JOB: folder },
  });
  closeSync(descriptor);

  const failures: string[] = [];
  const end = (why: string): void => {
    failures.push(why);
    killTree(child);
  };
  const onAbort = (): void => end(INTERRUPTED);
  const timer = setTimeout(end, limitSeconds * 1000, `not finished after ${limitSeconds} s`);
  signal?.addEventListener("abort", onAbort);
  const [code, endSignal] = await once(child, "exit").catch((error: Error) => [error.message]);
  const cpuSeconds = takeCpuSeconds();
  clearTimeout(timer);
  signal?.removeEventListener("abort", onAbort);
  if (code !== 0 && failures.length === 0) failures.push(`ended with ${code ?? endSignal}`);
  const seconds = Math.ceil((performance.now() - startedMs) / 1000);

  for (const line of await endLeftovers(folder, child.pid))
    failures.push(`left a process running: ${line}`);
  const output = readFileSync(log, "utf8");
  if (failures.length === 0 && lastWords?.test(output) === false)
    failures.push("did not report that all its tests passed");
  // The files of an interrupted command explain no failure, and every search would leave some.
  if (failures.length > 0 && failures[0] !== INTERRUPTED)
    return { name, failure: `${failures.join("; ")} (see ${log})`, seconds, cpuSeconds, output };
  try {
    for (const path of [folder, log]) rmSync(path, { recursive: true, force: true });
  } catch (error) {
    failures.push(`left files in use: ${String(error)}`);
  }
  return {
    name,
    failure: failures.length > 0 ? failures.join("; ") : null,
    seconds,
    cpuSeconds,
    output,
  };
}

let ticksTaken = 0;
// The shell that has become this process had children too.
takeCpuSeconds();

/** The CPU time of the children that have ended since the last call. Linux counts it in hundredths of a second. */
function takeCpuSeconds(): number {
  const [user = 0, system = 0] = statOf("self").slice(13, 15).map(Number);
  const ticks = user + system - ticksTaken;
  ticksTaken += ticks;
  return Math.round(ticks / 100);
}

/** The fields that follow the name of the process, which may contain spaces. */
function statOf(pid: string): string[] {
  return procFile(pid, "stat")
    .join("")
    .replace(/^.*\) /s, "")
    .split(" ");
}

/** Returns the command line of each process that it had to kill. */
async function endLeftovers(job: string, session?: number): Promise<string[]> {
  const deadline = performance.now() + GRACE_MS;
  while (processesOf(job, session).length > 0 && performance.now() < deadline) await sleep(100);
  return processesOf(job, session).flatMap((pid) => {
    const line = procFile(pid, "cmdline").join(" ").trim().slice(0, 200);
    try {
      process.kill(Number(pid), "SIGKILL");
      return [line];
    } catch {
      return [];
    }
  });
}

/** An orphan has lost its parent, but still has the job's variable or its session. Finds nothing on a system without /proc. */
function processesOf(job: string, session?: number): string[] {
  const pids = existsSync("/proc") ? readdirSync("/proc").filter((name) => /^\d+$/.test(name)) : [];
  return pids.filter((pid) => {
    const [state, , , own] = statOf(pid);
    const isInSession = state !== "Z" && own === String(session);
    return isInSession || procFile(pid, "environ").includes(`TEST_JOB=${job}`);
  });
}

/** Empty if the process has ended, or belongs to another user. */
function procFile(pid: string, name: string): string[] {
  try {
    return readFileSync(`/proc/${pid}/${name}`, "utf8").split("\0");
  } catch {
    return [];
  }
}
