/** Runs `quorate ctl undo` in this process. */
import assert from "node:assert/strict";
import type { UndoPlan, UndoResult } from "../../node/cli/ctl/undo/report.ts";
import type { Client } from "../../src/client/client.ts";
import { command, type CommandOutcome } from "./command-io.ts";

export type UndoReport = UndoPlan & { readonly result: UndoResult | null };

/** `line` has the arguments, separated by spaces. */
export async function undo(
  endpoints: string,
  line: string,
  options: Parameters<typeof command>[1] = {},
): Promise<CommandOutcome> {
  const flags = [`--endpoints=${endpoints}`, "--command-timeout=60s"];
  return await command(["ctl", "undo", ...flags, ...line.split(" ")], options);
}

/** Checks the exit code, and the number of keys in each part of the plan. */
export async function expectUndo(
  endpoints: string,
  line: string,
  code: number,
  counts: Partial<Record<keyof UndoPlan["plan"], number>>,
): Promise<UndoReport> {
  const outcome = await undo(endpoints, `${line} -w json`);
  assert.equal(outcome.code, code, outcome.stderr + outcome.stdout);
  const report = JSON.parse(outcome.stdout) as UndoReport;
  const found = Object.entries(report.plan).map(([name, { count }]) => [name, count]);
  assert.deepEqual(Object.fromEntries(found), counts);
  return report;
}

/** Each key with its value and lease, byte for byte. */
export async function contentOf(client: Client, prefix: string): Promise<string[]> {
  const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
  const { rows } = await client.kv.getAll({ prefix }, { pageSize: 20, timeoutMs: 60_000 });
  return rows.map(
    ({ key, value, lease }) => `${text(key)}=${text(value)}${lease ? `@${lease}` : ""}`,
  );
}
