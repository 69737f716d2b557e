/** The forwarding peer's window opens in steps of 1 MiB, which a slow client cannot read before the peer's timeout. */
import { it } from "node:test";
import type { ClientPlan, Conduct, Job, Plan } from "./plan.ts";
import { runRound } from "./round.ts";

const SICK_MEMBER = 2;

function client(name: string, conduct: Conduct, job: Job): ClientPlan {
  const link = { member: SICK_MEMBER, host: "127.0.0.1", windowBytes: 65_536, usesGzip: false };
  return { name, ...link, session: null, startMs: 1, conduct, jobs: [job] };
}

function listSlowly(shelf: number, reading: number): Promise<void> {
  const slow: Conduct = { kind: "slow", speeds: { sending: 25_000, reading } };
  const plan: Plan = {
    seed: 1,
    proposalBytes: 2 ** 22,
    responseBytes: 2 ** 20,
    patienceSeconds: 2,
    sickness: { member: SICK_MEMBER, delay: "stall", fromMs: null, untilMs: 60_000 },
    clients: [
      client("reader", slow, { kind: "list", callers: 1, form: "range", shelf }),
      client("compactor", { kind: "steady" }, { kind: "compact" }),
    ],
  };
  return runRound(plan, () => {});
}

it("a slow reader of a forwarded list gets no error while a compaction waits for it", () =>
  listSlowly(4, 100_000));

it("a slow reader of a forwarded list receives the rest after the peer has finished the call", () =>
  listSlowly(2, 700_000));
