/** Limits the CPU of a process by a control group of its own, as a container runtime does. Needs root. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const ROOT = "/sys/fs/cgroup";
const PERIOD_MICROS = 100_000;

export class CpuLimit implements Disposable {
  readonly #isUnified = existsSync(join(ROOT, "cgroup.controllers"));
  readonly #parent = this.#isUnified ? ROOT : join(ROOT, "cpu");
  readonly #path: string;

  /** It has no limit yet. */
  constructor(name: string) {
    this.#path = join(this.#parent, `quorate-test-${process.pid}-${name}`);
    mkdirSync(this.#path);
  }

  /** The words before a command that start it in this group. */
  get prefix(): string[] {
    return ["sh", "-c", 'echo $$ >"$0" && exec "$@"', join(this.#path, "cgroup.procs")];
  }

  /** Null lifts the limit. */
  set(cpus: number | null): void {
    const quota = cpus === null ? null : Math.round(cpus * PERIOD_MICROS);
    if (this.#isUnified) writeFileSync(join(this.#path, "cpu.max"), `${quota ?? "max"}`);
    else writeFileSync(join(this.#path, "cpu.cfs_quota_us"), `${quota ?? -1}`);
  }

  get isEmpty(): boolean {
    return readFileSync(join(this.#path, "cgroup.procs"), "utf8") === "";
  }

  /** The group must be empty. */
  [Symbol.dispose](): void {
    rmdirSync(this.#path);
  }
}
