/** What this machine allows: a server that does nothing behind the same transport, and a synchronous write to the same disk. */
import {
  closeSync,
  constants,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Running, until } from "../support/tools.ts";
import { median } from "./figures.ts";
import { measure } from "./measure.ts";
import type { Workload } from "./workloads.ts";

const ECHO = fileURLToPath(new URL("echo.ts", import.meta.url));
const BLOCK_BYTES = 4_096;
const WRITES = 500;

/** The result returns the share of the CPU time since this call that a hypervisor has given to other machines. */
export function watchSteal(): () => number {
  const ticks = (): { all: number; stolen: number } => {
    // The eighth number is steal. Those after it are parts of the first two: see proc_stat(5).
    const numbers = readFileSync("/proc/stat", "latin1").split(/\s+/).slice(1, 9).map(Number);
    return { all: numbers.reduce((sum, each) => sum + each), stolen: numbers[7] ?? 0 };
  };
  const before = ticks();
  return () => {
    const after = ticks();
    return (after.stolen - before.stolen) / (after.all - before.all);
  };
}

/** The time of one durable write of a block into a file that has its blocks already, in seconds. */
export function durableWriteSeconds(): number {
  const folder = mkdtempSync(join(tmpdir(), "bench-disk-"));
  try {
    const path = join(folder, "log");
    writeFileSync(path, Buffer.alloc(WRITES * BLOCK_BYTES, 1), { flush: true });
    const fd = openSync(path, constants.O_RDWR | constants.O_DSYNC);
    const block = Buffer.alloc(BLOCK_BYTES, 2);
    const times = Array.from({ length: WRITES }, (_, at) => {
      const began = performance.now();
      writeSync(fd, block, 0, BLOCK_BYTES, at * BLOCK_BYTES);
      return (performance.now() - began) / 1000;
    });
    closeSync(fd);
    return median(times);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** A running `echo.ts`. */
export class EchoServer {
  readonly #running: Running;

  static async start(): Promise<EchoServer> {
    const running = new Running([process.execPath, ECHO], { timeoutMs: 3_600_000 });
    process.once("exit", () => running.child.kill());
    await until("the echo server listens", 90_000, () => running.stdout.includes("\n"));
    return new EchoServer(running);
  }

  private constructor(running: Running) {
    this.#running = running;
  }

  /** Requests a second of this workload. A single client's put also waits for the disk, whoever serves it. */
  async perSecond(workload: Workload): Promise<number> {
    const endpoints = `127.0.0.1:${this.#running.stdout.trim()}`;
    const { "per s": rate } = await measure({ endpoints, pids: [], clientFlags: [] }, workload);
    const waits = workload.clients === 1 && workload.isDurable ? durableWriteSeconds() : 0;
    return 1 / (1 / rate + waits);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#running.child.kill("SIGINT");
    await this.#running.finished;
  }
}
