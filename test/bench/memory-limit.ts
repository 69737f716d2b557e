/** A control group that limits memory, page cache included, as a container's does. Needs root. */
import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";

let groups = 0;

export class MemoryLimit {
  readonly #folder: string;
  readonly #events: string;

  constructor(bytes: number) {
    const own = readFileSync("/proc/self/cgroup", "utf8");
    const v1 = /^\d+:memory:(.*)$/m.exec(own)?.[1];
    // In version 2, a group with processes cannot limit the groups below it, so the new one goes beside this process's.
    const parent = v1 === undefined ? dirname(/^0::(.*)$/m.exec(own)?.[1] ?? "/") : `memory${v1}`;
    this.#folder = join("/sys/fs/cgroup", parent, `quorate-bench-${process.pid}-${groups++}`);
    const [limit, swap, events] =
      v1 === undefined
        ? ["memory.max", "memory.swap.max", "memory.events"]
        : ["memory.limit_in_bytes", "memory.swappiness", "memory.oom_control"];
    this.#events = join(this.#folder, events);
    mkdirSync(this.#folder);
    try {
      writeFileSync(join(this.#folder, limit), `${bytes}`);
      if (existsSync(join(this.#folder, swap))) writeFileSync(join(this.#folder, swap), "0");
    } catch (thrown) {
      rmdirSync(this.#folder);
      throw thrown;
    }
  }

  /** Runs the command that is appended to it in the group. */
  get wrapper(): string[] {
    return ["sh", "-c", 'echo $$ >"$0" && exec "$@"', join(this.#folder, "cgroup.procs")];
  }

  /** How many of its processes the kernel has killed for memory. */
  get kills(): number {
    return Number(/^oom_kill (\d+)/m.exec(readFileSync(this.#events, "utf8"))?.[1] ?? 0);
  }

  /** Its processes must have ended. */
  [Symbol.dispose](): void {
    rmdirSync(this.#folder);
  }
}
