/**
 * Ends a process with all its descendants. A shell passes no signal on, so its commands would otherwise go on working. A process
 * group would be simpler, but Node creates one only with a new session, in which the program loses its terminal and Ctrl-C.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

/** Short, because another holder of the lock may already be running. */
const STOP_WITHIN_MS = 5_000;
const POLL_MS = 50;

/** Sends SIGTERM, and SIGKILL to whatever still runs after `STOP_WITHIN_MS`. Without /proc, it finds no descendants. */
export async function stopProcessTree(root: number): Promise<void> {
  const deadlineMs = performance.now() + STOP_WITHIN_MS;
  let running = withDescendants([root]);
  for (const pid of running) send(pid, "SIGTERM");
  while (running.length > 0 && performance.now() < deadlineMs) {
    await sleep(POLL_MS);
    running = withDescendants(running);
  }
  for (const pid of running) send(pid, "SIGKILL");
}

/** Returns those of `roots` that still run, and their descendants. */
function withDescendants(roots: readonly number[]): number[] {
  const names = existsSync("/proc") ? readdirSync("/proc") : [];
  const all = names.filter((name) => /^\d+$/.test(name)).flatMap(statusOf);
  const tree = new Set(roots.filter((pid) => send(pid, 0)));
  // The iteration also visits what is added during it.
  for (const pid of tree) for (const each of all) if (each.parent === pid) tree.add(each.pid);
  for (const { pid, isZombie } of all) if (isZombie) tree.delete(pid);
  return [...tree];
}

interface Status {
  readonly pid: number;
  readonly parent: number;
  readonly isZombie: boolean;
}

/** Returns nothing if the process has ended. */
function statusOf(pid: string): Status[] {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
    // The fields follow the name of the program, which is in parentheses and may contain any character.
    const [state, parent] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    return [{ pid: Number(pid), parent: Number(parent), isZombie: state === "Z" }];
  } catch {
    return [];
  }
}

/** Returns false if the process has ended, or belongs to another user. */
function send(pid: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(pid, signal);
  } catch {
    return false;
  }
}
