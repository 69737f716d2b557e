/**
 * Flips bytes in the files of one member, both stopped and running, while the cluster takes writes. Each damage must be found and
 * never served, and the member rebuilt from its peers. FLIPS sets the number of flips (200 take about 15 minutes), and SEED
 * repeats a run.
 */
import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { describe, it } from "node:test";
import { Prng } from "../../src/base/prng.ts";
import { Client } from "../../src/client/client.ts";
import { assertSameData } from "../support/checker.ts";
import { type Fields, MemberClient, findLeader } from "../support/client.ts";
import { Cluster, type Member } from "../support/cluster.ts";
import {
  flipBits,
  isStillDamaged,
  type Kind,
  KINDS,
  type Place,
  pickPlace,
} from "../support/damage.ts";
import { until } from "../support/tools.ts";
import { SEED } from "../support/seed.ts";
import { Writer } from "../support/writer.ts";

const FLIPS = Number(process.env["FLIPS"] ?? 6);
const KEYS = 1_200;
const FLAGS: readonly string[] = [
  "--corruption-repair",
  "--scrub-interval=1s",
  "--value-cache-bytes=0",
  "--wal-segment-bytes=4194304",
  "--snapshot-catchup-entries=300",
];
/** Whether the member runs during the flip, or how it has stopped. */
const STATES: readonly string[] = ["running", "SIGTERM", "SIGKILL"];
const REBUILT = "rebuilt this member from its peers";
const SCRUBBED = "scrubbed log and store";

/** The value that this key keeps during the whole test. */
function valueOf(at: number): string {
  return `value ${at} `.repeat(20);
}

async function load(endpoint: string): Promise<void> {
  const client = new MemberClient(endpoint);
  try {
    // The values of the first round are overwritten, and half of them are compacted.
    for (const round of ["old", "new"]) {
      for (let from = 0; from < KEYS; from += 100) {
        const puts = Array.from({ length: 100 }, (_, at) => {
          const value = round === "new" ? valueOf(from + at) : `old ${from + at}`;
          return client.call("KV/Put", {
            key: Buffer.from(`s/${from + at}`),
            value: Buffer.from(value),
          });
        });
        await Promise.all(puts);
      }
    }
    await client.call("KV/Compact", { revision: String(KEYS / 2), physical: true });
  } finally {
    client.close();
  }
}

/** Reads all keys from one member until it is stopped, and records wrong values. */
class Reader {
  readonly #member: Member;
  readonly wrong: string[] = [];
  reads = 0;
  #stopped = false;
  readonly #work: Promise<void>;

  constructor(member: Member) {
    this.#member = member;
    this.#work = this.#run();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#work;
  }

  async #run(): Promise<void> {
    const client = new MemberClient(this.#member.endpoint);
    const all = { key: Buffer.from("s/"), rangeEnd: Buffer.from("s0"), serializable: true };
    while (!this.#stopped) {
      try {
        const { kvs } = (await client.call("KV/Range", all, 10_000)) as { kvs: Fields[] };
        this.#compare(kvs);
        this.reads++;
      } catch {
        // A member may fail a read, but never return a wrong value.
      }
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
    client.close();
  }

  #compare(kvs: readonly Fields[]): void {
    if (kvs.length !== KEYS) this.wrong.push(`${kvs.length} keys`);
    for (const { key, value } of kvs) {
      const at = Number(String(key).slice(2));
      if (String(value) !== valueOf(at)) this.wrong.push(`${String(key)}: ${String(value)}`);
    }
  }
}

interface Outcome {
  readonly place: Place;
  readonly how: string;
  readonly end: "rebuilt" | "replaced" | "missed";
  readonly ms: number;
  /** How often an assertion in LevelDB ended the process. */
  readonly aborts: number;
}

/** Flips one byte and waits for the repair. */
async function round(
  cluster: Cluster,
  member: Member,
  kind: Kind,
  how: string,
  random: Prng,
): Promise<Outcome | null> {
  const logFrom = statSync(member.logFile).size;
  const said = (): string => member.log().slice(logFrom);
  if (how !== "running") await member.stop(how as NodeJS.Signals);
  const place = pickPlace(member.dataDir, kind, random);
  const value =
    place === null ? null : flipBits(place.path, place.offset, 1 << random.between(0, 8));
  const began = performance.now();
  if (how !== "running") cluster.restart(member);
  if (place === null || value === null) {
    await member.awaitHealthy();
    return null;
  }
  const where = `${place.path} offset ${place.offset} (${how})`;
  const count = (text: string): number => said().split(text).length - 1;
  const scrubbed = count(SCRUBBED);
  let aborts = 0;
  await until(`an end for ${where}`, 90_000, () => {
    if (!member.running) {
      // A damaged block can break an assertion in LevelDB, which ends the process. A supervisor would restart it.
      assert.match(said(), /deps\/leveldb.*Assertion/, `${where}: it ended`);
      aborts++;
      cluster.restart(member);
    }
    return count(REBUILT) > 0 || count(SCRUBBED) >= scrubbed + 2;
  });
  const ms = performance.now() - began;
  await member.awaitHealthy(60_000);
  const rebuilt = count(REBUILT) > 0;
  const end = rebuilt ? "rebuilt" : isStillDamaged(place, value) ? "missed" : "replaced";
  return { place, how, end, ms, aborts };
}

describe("flipped bytes", () => {
  it(`are found, never served, and repaired from the peers (${FLIPS} flips, seed ${SEED})`, async (context) => {
    const random = new Prng(SEED);
    const cluster = await Cluster.start({ product: "quorate", members: 3, flags: FLAGS });
    await cluster.use(async () => {
      await load((await findLeader(cluster.members)).endpoint);
      const endpoints = cluster.members.map(({ endpoint }) => endpoint);
      for (const member of cluster.members) {
        await member.stop("SIGTERM"); // so that each store has tables
        await cluster.bounce(member);
      }
      await using client = new Client({ endpoints, attemptTimeoutMs: 1_000 });
      using writer = await Writer.start(client, {
        lanes: 50,
        everyMs: 1_000,
        valueBytes: 64,
        patienceMs: 60_000,
      });
      const outcomes: Outcome[] = [];
      const wrong: string[] = [];
      let reads = 0;
      // Kinds of files and states take turns, so that a few flips reach all of them, and twelve reach every pair.
      for (let turn = SEED; outcomes.length < FLIPS; turn++) {
        const member = cluster.member(random.between(0, 3));
        const kind = KINDS[turn % KINDS.length] ?? "table";
        const how = STATES[turn % STATES.length] ?? "running";
        const reader = new Reader(member);
        const outcome = await round(cluster, member, kind, how, random).finally(() =>
          reader.stop(),
        );
        reads += reader.reads;
        wrong.push(...reader.wrong);
        if (outcome !== null) outcomes.push(outcome);
        if (outcome !== null && process.env["FLIPS_VERBOSE"] !== undefined) console.error(outcome);
      }
      await writer.stop();
      const ends = Object.groupBy(outcomes, ({ end }) => end);
      const tally = Object.entries(ends).map(([end, list]) => `${list.length} ${end}`);
      const aborts = outcomes.reduce((sum, outcome) => sum + outcome.aborts, 0);
      const slowest = Math.max(...outcomes.map(({ ms }) => ms));
      context.diagnostic(
        `${outcomes.length} flips: ${tally.join(", ")}, ${aborts} ends by LevelDB; slowest ${(slowest / 1000).toFixed(1)} s; ` +
          `${reads} reads of all keys, ${wrong.length} wrong; ${writer.acknowledged} puts meanwhile, ${writer.failures.length} failed`,
      );
      assert.deepEqual(wrong.slice(0, 3), []);
      assert.deepEqual(ends.missed ?? [], []);
      assert.ok(ends.rebuilt !== undefined, "no flip has led to a rebuild");
      await cluster.awaitHealthy();
      await writer.finish(client, cluster.members);
      await assertSameData(cluster.members);
    });
  });
});
