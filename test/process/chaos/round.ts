/** One cluster under faults, in a network namespace and a mount namespace of its own, in which `run.ts` starts this program. */
import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Prng } from "../../../src/base/prng.ts";
import { Checker } from "../../support/checker.ts";
import { Cluster } from "../../support/cluster.ts";
import { withLogFaults } from "../../support/faults.ts";
import type { Exchange } from "../../support/history/requests.ts";
import { check } from "../../support/history/violation.ts";
import { Workload } from "../../support/history/workload.ts";
import { createNetwork, hostOf } from "../../support/private-network.ts";
import { RealClient } from "./client.ts";
import { causeFaults } from "./faults.ts";
import { judge } from "./judged-history.ts";

const DISK_BYTES = 512 * 1024 * 1024;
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

/** Rejects with a violation. Then the members' logs stay in a folder whose name is printed. */
async function runRound(options: RoundOptions): Promise<Outcome> {
  const cluster: Cluster = await Cluster.prepare({
    product: "quorate",
    members: options.members,
    command: withLogFaults("all"),
    flags: ["--snapshot-count=1000"],
    flagsOf: (at) => [`--data-dir=${cluster.member(at).dataDir}/data`],
    hostOf,
  });
  return await cluster.use(async ({ members }) => {
    createNetwork(members);
    using disks = new DisposableStack();
    for (const member of members) {
      mkdirSync(member.dataDir);
      execFileSync("mount", ["-t", "tmpfs", "-o", `size=${DISK_BYTES}`, "tmpfs", member.dataDir]);
      disks.defer(() => execFileSync("umount", ["--lazy", member.dataDir]));
      cluster.restart(member);
    }
    return await work(cluster, options);
  });
}

async function work(cluster: Cluster, options: RoundOptions): Promise<Outcome> {
  const { seed, milliseconds, isJudged } = options;
  const random = new Prng(seed);
  const endpoints = cluster.members.map(({ name, clientUrl }) => {
    const { hostname, port } = new URL(clientUrl);
    return { name, address: hostname, port: Number(port) };
  });
  // It stays open, because the watchers reconnect until this process exits.
  const client = new RealClient();
  const exchanges: Exchange[] = [];
  const workload = new Workload({
    leases: !isJudged,
    record: (exchange) => {
      if (isJudged) exchanges.push(exchange);
    },
    client,
    random: random.fork("workload"),
    endpoints: () => endpoints,
    clients: CLIENTS,
    thinkMs: THINK_MS,
    keys: KEYS,
  });
  const working = workload.run();
  await workload.write("first");
  const faults = await causeFaults(cluster, random.fork("faults"), milliseconds);
  const serving = endpoints.map((endpoint) => workload.untilServing(endpoint));
  await within(Promise.all(serving), "a healed cluster serves again");
  workload.stop();
  await within(working, "every request ends");
  await within(workload.compareMembers(), "all members are up to date");
  // The history knows every acknowledged write, so the checker needs none of its own.
  await new Checker(cluster.members).verify();
  workload.history.verify();
  if (isJudged) judge(exchanges, workload.history);
  const { operations, last } = workload.history;
  return {
    faults: [...faults],
    requests: operations.length,
    answers: operations.filter(({ reply }) => reply !== null).length,
    revisions: last,
  };
}

async function within(done: Promise<unknown>, claim: string): Promise<void> {
  const late = Symbol("late");
  const first = await Promise.race([done, sleep(HEALING_MS_MAX, late, { ref: false })]);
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
