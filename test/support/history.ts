/** Runs `quorate ctl history` in this process. */
import assert from "node:assert/strict";
import type { HistoryReport } from "../../src/reports/history-report.ts";
import { command, type CommandOutcome } from "./command-io.ts";

export class HistoryCommand {
  readonly #flags: readonly string[];

  constructor(...flags: readonly string[]) {
    this.#flags = flags;
  }

  with(...flags: readonly string[]): HistoryCommand {
    return new HistoryCommand(...this.#flags, ...flags);
  }

  async run(...args: readonly string[]): Promise<CommandOutcome> {
    return await command(["ctl", "history", "--command-timeout=30s", ...this.#flags, ...args]);
  }

  async text(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.run(...args);
    assert.equal(code, 0, stderr);
    return stdout;
  }

  async report(...args: readonly string[]): Promise<HistoryReport> {
    return JSON.parse(await this.text("-w", "json", ...args)) as HistoryReport;
  }

  async fails(message: RegExp, ...args: readonly string[]): Promise<void> {
    const { code, stdout, stderr } = await this.run(...args);
    assert.match(stderr, message);
    assert.deepEqual([code === 0, stdout], [false, ""]);
  }
}

/** Each version as `created red`. */
export function outline({ versions }: HistoryReport): string[] {
  return versions.map(({ kind, value }) => `${kind} ${value?.text ?? ""}`.trimEnd());
}
