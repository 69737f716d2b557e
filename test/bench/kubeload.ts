/** Runs `kubeload`, the Go client that sends the load of a Kubernetes control plane. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { tool } from "../support/tools.ts";
import type { Target } from "./measure.ts";

/** A line of the program's output. `kubeload/meter.go` explains the fields. */
export interface Phase {
  readonly phase: string;
  readonly count: number;
  readonly seconds: number;
  readonly perSecond: number;
  readonly p99Ms: number;
  readonly p50Ms: number;
  readonly getP99Ms?: number;
  readonly watchP99Ms?: number;
  readonly valueBytes: number;
  readonly clientCpuSeconds: number;
  readonly serverCpuSeconds: number;
  readonly compactionSeconds?: number;
  readonly diskBytes: number;
  readonly anonymousBytes: number;
}

export const MIB: number = 2 ** 20;

/** Yields each phase as it ends. Throws if a request fails or an answer is wrong, which the program explains on stderr. */
export async function* runPhases(
  target: Target,
  flags: readonly string[],
  signal?: AbortSignal,
): AsyncGenerator<Phase> {
  const { endpoints, pids, clientFlags } = target;
  const words = [`--endpoints=${endpoints}`, `--pids=${pids.join(",")}`, ...clientFlags, ...flags];
  const child = spawn(tool("kubeload"), words, { stdio: ["ignore", "pipe", "inherit"] });
  const closed = once(child, "close");
  signal?.addEventListener("abort", () => child.kill());
  try {
    for await (const line of createInterface(child.stdout)) yield JSON.parse(line) as Phase;
    const [code] = await closed;
    if (code !== 0) throw new Error(`kubeload ${words.join(" ")} failed`);
  } finally {
    child.kill();
  }
}
