/** Writes through each API server, and compares what they have acknowledged with what the members store. */
import assert from "node:assert/strict";
import { type Running, until } from "../../support/tools.ts";
import { type Attempt, violationsOf } from "../../support/writer.ts";
import { type Machine, startProgram } from "./machines.ts";
import { typeOn } from "./page.ts";
import type { Line } from "./writer-program.ts";

const KEYS = "/registry/configmaps/default/";

export class ApiWriter implements Disposable {
  readonly #prefix = `writer${Date.now()}`;
  readonly #machines: readonly Machine[];
  readonly #program: Running;

  /** The first machine must have joined. */
  constructor(machines: readonly Machine[]) {
    const kubeconfig = machines[0]?.pathOf("/etc/kubernetes/admin.conf") ?? assert.fail();
    const servers = machines.map(({ ip }) => ip);
    this.#machines = machines;
    this.#program = startProgram("writer-program.ts", kubeconfig, this.#prefix, ...servers);
  }

  get #lines(): Line[] {
    const complete = this.#program.stdout.split("\n").slice(0, -1);
    return complete.map((line) => JSON.parse(line) as Line);
  }

  /** When the API server of this machine has acknowledged a write. */
  #timesOf(machine: Machine): number[] {
    const own = this.#machines.indexOf(machine);
    const lines = this.#lines.filter(
      ({ lane, revision }) => lane === own && revision !== undefined,
    );
    return lines.map(({ atMs }) => atMs);
  }

  /** The longest time since `fromMs` in which this machine has acknowledged no write. */
  pauseMs(machine: Machine, fromMs: number): number {
    const times = [fromMs, ...this.#timesOf(machine).filter((ms) => ms > fromMs), Date.now()];
    return times.reduce((most, ms, at) => Math.max(most, ms - (times[at - 1] ?? ms)), 0);
  }

  /** Waits until each of these machines has acknowledged two more writes, so that one began after this call. */
  async more(machines: readonly Machine[]): Promise<void> {
    const fromMs = Date.now();
    const hasWritten = (machine: Machine): boolean => (this.#timesOf(machine).at(-2) ?? 0) > fromMs;
    await until("further writes", 240_000, () => machines.every(hasWritten), 500).catch((error) =>
      assert.fail(`${error}\n${this.#program.stderr.slice(-2_000)}`),
    );
  }

  /** Asserts that each of these machines accepts writes, and that its member has every acknowledged one at its revision. */
  async check(machines: readonly Machine[]): Promise<void> {
    await this.more(machines);
    for (const machine of machines) {
      const before = this.#lines;
      const read = `etcdctl get --prefix --keys-only -w json --command-timeout=60s ${KEYS}${this.#prefix}-`;
      const { kvs } = JSON.parse(await typeOn(machine, read)) as {
        kvs: { key: string; mod_revision: number; version: number }[];
      };
      const rows = kvs
        .map(({ key, mod_revision: modRevision, version }) => {
          const keyText = Buffer.from(key, "base64").toString().slice(KEYS.length);
          return { keyText, text: "", modRevision, version };
        })
        .toSorted((a, b) => a.modRevision - b.modRevision);
      const attempts = new Map<string, Attempt>();
      // The rows need not include what was acknowledged after the read began.
      for (const { name, lane } of this.#lines)
        attempts.set(name, { lane, value: "", outcome: "unknown" });
      for (const { name, lane, revision } of before)
        attempts.set(name, { lane, value: "", outcome: revision ?? "unknown" });
      assert.deepEqual(violationsOf(attempts, rows, rows).slice(0, 20), [], machine.name);
    }
  }

  [Symbol.dispose](): void {
    this.#program.child.kill();
  }
}
