/** Limits the CPU or the memory of a process by a control group of its own, as a container runtime does. Needs root. */
import { existsSync, mkdirSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = "/sys/fs/cgroup";
const PERIOD_MICROS = 100_000;

export class ControlGroup implements Disposable {
  readonly #isUnified = existsSync(join(ROOT, "cgroup.controllers"));
  /** Version 1 has a tree for each controller. */
  readonly #paths: { readonly cpu: string; readonly memory: string };

  /** It has no limits yet. */
  constructor(name: string) {
    const pathOf = (controller: string): string =>
      join(ROOT, this.#isUnified ? "" : controller, `quorate-test-${process.pid}-${name}`);
    this.#paths = { cpu: pathOf("cpu"), memory: pathOf("memory") };
    for (const path of this.#all) mkdirSync(path);
  }

  get #all(): string[] {
    return [...new Set(Object.values(this.#paths))];
  }

  /** The words before a command that start it in this group. */
  get prefix(): string[] {
    const script = 'echo $$ >"$0" && exec "$@"';
    return this.#all.flatMap((path) => ["sh", "-c", script, join(path, "cgroup.procs")]);
  }

  /** Null lifts the limit. */
  limitCpu(cpus: number | null): void {
    const quota = cpus === null ? null : Math.round(cpus * PERIOD_MICROS);
    this.#set(this.#paths.cpu, this.#isUnified ? "cpu.max" : "cpu.cfs_quota_us", quota);
  }

  /** Null lifts the limit. */
  limitMemory(bytes: number | null): void {
    const file = this.#isUnified ? "memory.max" : "memory.limit_in_bytes";
    this.#set(this.#paths.memory, file, bytes);
  }

  #set(path: string, file: string, limit: number | null): void {
    writeFileSync(join(path, file), `${limit ?? (this.#isUnified ? "max" : -1)}`);
  }

  /** The group must be empty. */
  [Symbol.dispose](): void {
    for (const path of this.#all) rmdirSync(path);
  }
}
