/** Ends a child process that has run out of time, along with the processes that it started. */
import { type ChildProcess, spawnSync } from "node:child_process";

interface Listed {
  readonly pid: number;
  readonly parent: number;
  readonly line: string;
}

/** Returns the line that `ps` printed for each process. An orphan is not found, and may still hold the child's pipes open. */
export function killTree(child: ChildProcess): string[] {
  const { pid, exitCode, signalCode } = child;
  // The ID of a process that has ended may belong to another one by now.
  const isRunning = pid !== undefined && exitCode === null && signalCode === null;
  const tree = isRunning ? treeOf(pid, listProcesses()) : [];
  child.kill("SIGKILL");
  for (const descendant of tree.slice(1)) {
    try {
      process.kill(descendant.pid, "SIGKILL");
    } catch {
      // It ended after it was listed.
    }
  }
  return tree.map(({ line }) => line);
}

function treeOf(pid: number, all: readonly Listed[]): Listed[] {
  const children = all.filter(({ parent }) => parent === pid);
  const root = all.filter((listed) => listed.pid === pid);
  return [...root, ...children.flatMap((child) => treeOf(child.pid, all))];
}

/** Empty where `ps` is not installed. */
function listProcesses(): Listed[] {
  const args = ["-A", "-ww", "-o", "pid=,ppid=,stat=,time=,args="];
  const { stdout, error } = spawnSync("ps", args, { encoding: "utf8", maxBuffer: Infinity });
  if (error !== undefined) return [];
  return stdout.split("\n").map((line) => {
    const [pid = NaN, parent = NaN] = line.trim().split(/\s+/, 2).map(Number);
    return { pid, parent, line: line.trim() };
  });
}
