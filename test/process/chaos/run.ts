/**
 * Real members under faults, on networks of their own:
 *   node test/process/chaos/run.ts [--minutes 1] [--clusters 1] [--seed 1] [--members 3] [--judge]
 *
 * Clients use all members at once, and the same checks as in the simulation judge what they were told. With --judge, etcd's own
 * model judges the requests as well; `test/support/cluster/build judge` builds it. A new cluster begins every
 * two minutes. Needs root on Linux.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import type { Outcome, RoundOptions } from "./round.ts";

const ROUND = fileURLToPath(new URL("./round.ts", import.meta.url));
const ROUND_MINUTES = 2;

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "1" },
    clusters: { type: "string", default: "1" },
    seed: { type: "string", default: "1" },
    members: { type: "string", default: "3" },
    judge: { type: "boolean", default: false },
  },
});

/** Null if the round has failed. */
async function runRound(options: RoundOptions): Promise<Outcome | null> {
  const command = ["--net", "--mount", "--propagation=private", process.execPath, ROUND];
  const child = spawn("unshare", command, { stdio: ["ignore", "inherit", "inherit", "ipc"] });
  let outcome: Outcome | null = null;
  child.on("message", (message) => (outcome = message as Outcome));
  child.send(options);
  await once(child, "exit");
  return outcome;
}

const faults = new Map<string, number>();
const sums = { rounds: 0, requests: 0, answers: 0, revisions: 0 };
let nextSeed = Number(values.seed);
let failed = 0;

/** One cluster after the other. */
async function runRounds(): Promise<void> {
  for (let left = Number(values.minutes); left > 0; left -= ROUND_MINUTES) {
    const seed = nextSeed++;
    const outcome = await runRound({
      seed,
      milliseconds: Math.min(left, ROUND_MINUTES) * 60_000,
      members: Number(values.members),
      isJudged: values.judge,
    });
    if (outcome === null) {
      failed++;
      console.error(`the round with seed ${seed} has failed`);
      continue;
    }
    for (const [name, count] of outcome.faults) faults.set(name, (faults.get(name) ?? 0) + count);
    sums.rounds++;
    sums.requests += outcome.requests;
    sums.answers += outcome.answers;
    sums.revisions += outcome.revisions;
  }
}

await Promise.all(Array.from({ length: Number(values.clusters) }, runRounds));
for (const [name, count] of [...faults].toSorted(([a], [b]) => (a < b ? -1 : 1)))
  console.log(`${name.padEnd(30)} ${count}`);
const { rounds, requests, answers, revisions } = sums;
const total = [...faults.values()].reduce((sum, count) => sum + count, 0);
console.log(
  `${rounds} clusters, ${total} faults, ${answers} of ${requests} requests answered, ${revisions} revisions, ${failed} failed`,
);
process.exitCode = failed === 0 ? 0 : 1;
