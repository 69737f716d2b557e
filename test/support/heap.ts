/** Asks a member what its heap holds besides garbage. */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { assertAlive } from "./checker.ts";
import { type Member, preloaded } from "./cluster.ts";
import { until } from "./tools.ts";

/** The command of a member that answers `readHeap` with the bytes in use, or with pairs of a class and its number of objects. */
export function withHeapProbe(
  question: "bytes" | "census",
  command?: readonly string[],
): readonly string[] {
  return preloaded(import.meta.resolve(`./heap-preload.ts?${question}`), command);
}

export async function readHeap(member: Member): Promise<unknown> {
  assertAlive([member]);
  const file = `${member.dataDir}.heap`;
  rmSync(file, { force: true });
  member.signal("SIGUSR2");
  await until(`${member.name} describes its heap`, 60_000, () => existsSync(file));
  return JSON.parse(readFileSync(file, "utf8"));
}
