/**
 * Reads for how long Linux has held this process back: because of a CPU quota, a lack of memory, or busy CPUs. The recorder
 * explains delays with that, and the sender of a snapshot sets its pace by it. Other systems do not report these times.
 */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";

/** A control group's CPU quota. The counters are cumulative. */
export interface CpuQuota {
  /** The directory of the group that has the quota. */
  readonly directory: string;
  readonly cpus: number;
  readonly periods: number;
  readonly throttledPeriods: number;
  readonly throttledMs: number;
}

export class ControlGroup {
  readonly #root: string;
  /** Whether the system tells which control group this process is in. */
  readonly isKnown: boolean;

  /** `root` is the directory that contains `proc` and `sys`. */
  constructor(root: string = "/") {
    this.#root = root;
    this.isKnown = readOrEmpty(root, "proc/self/cgroup") !== "";
  }

  /**
   * Returns the CPU quota of this process's control group, or of the nearest group above it that has one; null if none has. Works
   * with cgroup versions 1 and 2.
   *
   * In some containers, /proc/self/cgroup has the host's path, such as `/docker/1f3a`, although that group is mounted as `/`. The
   * path does not exist there, but the search continues upward, and finds the quota at `/`.
   */
  cpuQuota(): CpuQuota | null {
    const version1Path = this.#pathIn(VERSION_1_CPU_LINE);
    for (let path = version1Path ?? this.#pathIn(VERSION_2_LINE); path !== null;) {
      const directory = join(this.#root, "sys/fs/cgroup", version1Path === null ? "" : "cpu", path);
      const cpus = version1Path === null ? cpusOfVersion2(directory) : cpusOfVersion1(directory);
      if (cpus > 0) return { directory, cpus, ...countersIn(readOrEmpty(directory, "cpu.stat")) };
      path = path === "/" ? null : dirname(path);
    }
    return null;
  }

  /** The total time in which all tasks of the group have waited for memory at once. Null unless cgroup version 2 reports it. */
  memoryWaitMs(): number | null {
    const path = this.#pathIn(VERSION_2_LINE);
    const text =
      path === null ? "" : readOrEmpty(this.#root, "sys/fs/cgroup", path, "memory.pressure");
    const micros = /^full .*total=(\d+)$/m.exec(text)?.[1];
    return micros === undefined ? null : Number(micros) / 1000;
  }

  /** For how long the main thread has been ready to run, but without a CPU. */
  runQueueMs(): number {
    if (!this.isKnown) return 0;
    const runQueueNanos = Number(readOrEmpty(this.#root, "proc/self/schedstat").split(" ")[1]);
    return runQueueNanos / 1e6 || 0;
  }

  /**
   * Returns the group's path from the matching line of /proc/self/cgroup. Reads it each time, since a process can change groups.
   */
  #pathIn(line: RegExp): string | null {
    return this.isKnown
      ? (line.exec(readOrEmpty(this.#root, "proc/self/cgroup"))?.[1] ?? null)
      : null;
  }
}

/** The lines of /proc/self/cgroup that have the group's path: `4:cpu,cpuacct:/path` in version 1, and `0::/path` in version 2. */
const VERSION_1_CPU_LINE = /^\d+:(?:[^:\n]*,)?cpu(?:,[^:\n]*)?:(\/.*)$/m;
const VERSION_2_LINE = /^0::(\/.*)$/m;

/** Returns the quota in CPUs, or 0 if there is none. The file has -1 in that case. */
function cpusOfVersion1(directory: string): number {
  const quota = Number(readOrEmpty(directory, "cpu.cfs_quota_us"));
  const period = quota > 0 ? Number(readOrEmpty(directory, "cpu.cfs_period_us")) : 0;
  return period > 0 ? quota / period : 0;
}

/** Returns the quota in CPUs, or 0 if there is none. The file begins with "max" in that case. */
function cpusOfVersion2(directory: string): number {
  const [quota = 0, period = 0] = readOrEmpty(directory, "cpu.max").split(" ").map(Number);
  return quota > 0 && period > 0 ? quota / period : 0;
}

function countersIn(stat: string): Omit<CpuQuota, "directory" | "cpus"> {
  const counter = (name: string): number =>
    Number(new RegExp(`^${name} (\\d+)$`, "m").exec(stat)?.[1] ?? 0);
  return {
    periods: counter("nr_periods"),
    throttledPeriods: counter("nr_throttled"),
    // Version 2 has `throttled_usec`, and version 1 has `throttled_time`, in nanoseconds.
    throttledMs: counter("throttled_usec") / 1e3 + counter("throttled_time") / 1e6,
  };
}

function readOrEmpty(...parts: readonly string[]): string {
  try {
    return readFileSync(join(...parts), "utf8");
  } catch {
    return "";
  }
}
