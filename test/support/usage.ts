/** Resource usage of a process tree, read from /proc (Linux). */
import { lstatSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";

/** The kernel's clock ticks per second; 100 on every Linux that Node runs on. */
const TICKS_PER_SECOND = 100;

function tree(pid: number): number[] {
  try {
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
    return [
      pid,
      ...children
        .split(" ")
        .filter(Boolean)
        .flatMap((child) => tree(Number(child))),
    ];
  } catch {
    return [pid];
  }
}

/** Memory in MiB. Memory that processes share counts once (PSS). */
export function memoryMiB(pids: readonly number[]): number {
  return sum(pids.flatMap(tree), (pid) => {
    const text = readFileSync(`/proc/${pid}/smaps_rollup`, "utf8");
    return Number(/^Pss:\s+(\d+)/m.exec(text)?.[1] ?? 0) / 1024;
  });
}

/** Memory of processes in MiB, without the files that they have mapped: the kernel takes back those pages when it needs them. */
export function ownMemoryMiB(pids: readonly number[]): number {
  return sum(pids, (pid) => {
    const text = readFileSync(`/proc/${pid}/status`, "utf8");
    return Number(/^RssAnon:\s+(\d+)/m.exec(text)?.[1] ?? 0) / 1024;
  });
}

/** Processor time in seconds, user and system. */
export function processorSeconds(pids: readonly number[]): number {
  return sum(pids.flatMap(tree), (pid) => {
    // The command's name may contain spaces, so the fields are counted after it.
    const fields = readFileSync(`/proc/${pid}/stat`, "utf8")
      .replace(/^.*\) /s, "")
      .split(" ");
    return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
  });
}

/** The processor time of a process's main thread, in seconds. */
export function mainThreadSeconds(pid: number): number {
  return Number(readFileSync(`/proc/${pid}/schedstat`, "utf8").split(" ")[0]) / 1e9;
}

/** Blocks on disk in MiB. */
export function diskMiB(folder: string): number {
  const entries = readdirSync(folder, { recursive: true, encoding: "utf8" });
  return sum(entries, (entry) => (lstatSync(join(folder, entry)).blocks * 512) / 1_048_576);
}

/** Processes and files that disappear meanwhile count as 0. */
function sum<T>(items: readonly T[], measure: (item: T) => number): number {
  let total = 0;
  for (const item of items) {
    try {
      total += measure(item);
    } catch {}
  }
  return total;
}
