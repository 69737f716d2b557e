/** Runs etcd's own load generator, `benchmark`, against a server. */
import { run, tool } from "../support/tools.ts";
import type { Measured } from "./figures.ts";
import { processorSeconds } from "../support/usage.ts";
import type { Workload } from "./workloads.ts";

export interface Target {
  readonly endpoints: string;
  readonly pids: readonly number[];
  /** Flags with which the client connects over TLS. */
  readonly clientFlags: readonly string[];
}

/** Throws the client's output if any request failed. */
export async function measure(target: Target, workload: Workload): Promise<Measured> {
  const { clients, connections, words, total } = workload;
  const command = [
    tool("benchmark"),
    `--endpoints=${target.endpoints}`,
    `--clients=${clients}`,
    `--conns=${connections}`,
    ...target.clientFlags,
    ...words,
  ];
  const before = processorSeconds(target.pids);
  const { stdout, stderr } = await run(command, { timeoutMs: 600_000 });
  const used = processorSeconds(target.pids) - before;
  const output = `${stdout}${stderr}`;
  // A workload of two phases prints two reports. The last one counts.
  const last = (pattern: RegExp): number => Number([...output.matchAll(pattern)].at(-1)?.[1]);
  const perSecond = last(/Requests\/sec:\s+([\d.]+)/g);
  if (Number.isNaN(perSecond) || output.includes("Error distribution")) {
    throw new Error(`${command.join(" ")}\n${output.slice(-1500)}`);
  }
  // For watch events, the client only measures its own queue.
  if (total === null) return { "per s": perSecond };
  const p99 = last(/99%\s+in\s+([\d.]+)/g) * 1000;
  return { "per s": perSecond, "p99 ms": p99, "CPU us": (used * 1e6) / total };
}
