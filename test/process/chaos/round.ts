/** One cluster under faults, in a network namespace and a mount namespace of its own, in which `run.ts` starts this program. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Prng } from "../../../src/base/prng.ts";
import type { Exchange } from "../../support/history/requests.ts";
import { check } from "../../support/history/violation.ts";
import { Workload } from "../../support/history/workload.ts";
import { commandOf } from "../../support/cluster.ts";
import { RealClient } from "./client.ts";
import { Faults } from "./faults.ts";
import { judge } from "./judged-history.ts";
import { createNetwork, Machine } from "./machines.ts";

const HEALING_MS_MAX = 60_000;
const CLIENTS = 10;
const THINK_MS = 10;
const KEYS = 20;

export interface RoundOptions {
  readonly seed: number;
  readonly milliseconds: number;
  readonly members: number;
  readonly isJudged: boolean;
}

/** What a round has tried. */
export interface Outcome {
  readonly faults: readonly (readonly [name: string, count: number])[];
  readonly requests: number;
  readonly answers: number;
  readonly revisions: number;
}

/** Rejects with a violation. Then the members' logs and data stay in a folder that the error names. */
async function runRound(options: RoundOptions): Promise<Outcome> {
  const { seed, milliseconds, members, isJudged } = options;
  createNetwork();
  const folder = mkdtempSync(join(tmpdir(), "chaos-"));
  const random = new Prng(seed);
  const machines = Array.from(
    { length: members },
    (_, at) => new Machine(at, folder, commandOf("quorate")),
  );
  const initial = machines.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",");
  for (const machine of machines) machine.start(initial);
  using client = new RealClient();
  const exchanges: Exchange[] = [];
  const workload = new Workload({
    leases: !isJudged,
    record: (exchange) => {
      if (isJudged) exchanges.push(exchange);
    },
    client,
    random: random.fork("workload"),
    endpoints: () => machines,
    clients: CLIENTS,
    thinkMs: THINK_MS,
    keys: KEYS,
  });
  const faults = new Faults(machines, initial, random.fork("faults"));
  try {
    const working = workload.run();
    await workload.write("first");
    await faults.run(milliseconds);
    const serving = machines.map((machine) => workload.untilServing(machine));
    await within(Promise.all(serving), "a healed cluster serves again");
    workload.stop();
    await within(working, "every request ends");
    await within(workload.compareMembers(), "all members are up to date");
    const unexpected = machines.flatMap((machine) => machine.unexpected);
    check(unexpected.length === 0, "no process ends by itself", () => unexpected.join(", "));
    workload.history.verify();
    if (isJudged) judge(exchanges, workload.history);
  } catch (thrown) {
    throw new Error(`the members' logs are in ${folder}`, { cause: thrown });
  } finally {
    for (const machine of machines) machine.remove();
  }
  rmSync(folder, { recursive: true, force: true });
  const { operations, last } = workload.history;
  return {
    faults: [...faults.counts],
    requests: operations.length,
    answers: operations.filter(({ reply }) => reply !== null).length,
    revisions: last,
  };
}

async function within(work: Promise<unknown>, claim: string): Promise<void> {
  const late = Symbol("late");
  const first = await Promise.race([work, sleep(HEALING_MS_MAX, late, { ref: false })]);
  check(first !== late, claim, () => `not within ${HEALING_MS_MAX} ms`);
}

process.once("message", (options: RoundOptions) => {
  runRound(options).then(
    (outcome) => process.send?.(outcome, () => process.exit(0)),
    (error: unknown) => {
      console.error(error);
      process.exit(1);
    },
  );
});
