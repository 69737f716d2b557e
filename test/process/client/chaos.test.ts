// @always
/** The client under load, while proxies break or silence its connections at random moments. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { Prng } from "../../../src/base/prng.ts";
import { Client, ClientError } from "../../../src/client/client.ts";
import { Cluster } from "../../support/cluster.ts";
import { until } from "../../support/tools.ts";
import { STABLE } from "../../support/members.ts";
import { TcpProxy } from "../../support/library-clients.ts";
import { SEED } from "../../support/seed.ts";

const ATTEMPT_MS = 300;
const FOR_MS = 2_500;
/** On a slow machine, it goes on until so many writes were applied. */
const APPLIED_MIN = 100;
const FOR_MS_MAX = 60_000;
const WRITERS = 8;

type Outcome = "applied" | "unknown" | "not applied";

describe("a client with unreliable connections", () => {
  let cluster: Cluster;
  let proxies: TcpProxy[];

  before(async () => {
    cluster = await Cluster.start({ product: "quorate", members: 3, flags: STABLE });
    proxies = await Promise.all(cluster.members.map(({ endpoint }) => TcpProxy.open(endpoint)));
  });
  after(async () => {
    for (const proxy of proxies) proxy.close();
    await cluster.stop({ keep: false });
  });

  /** Disturbs one connection after the other, and repairs each a moment later. */
  async function disturb(prng: Prng, isOver: () => boolean): Promise<void> {
    while (!isOver()) {
      const proxy = proxies[prng.between(0, proxies.length)];
      if (prng.chance(0.5)) proxy?.disconnect();
      else proxy?.silence();
      await new Promise((resolve) => setTimeout(resolve, prng.between(50, 500)));
      proxy?.restore();
    }
  }

  it("applies no write twice, loses no acknowledged one, and applies none that it reported as failed", async (context) => {
    context.diagnostic(`seed ${SEED}`);
    const prng = new Prng(SEED);
    await using client = new Client({
      endpoints: proxies.map(({ endpoint }) => endpoint),
      attemptTimeoutMs: ATTEMPT_MS,
      timeoutMs: 2_000,
    });
    const seen: string[] = [];
    const watch = client.watch({ prefix: "chaos/" });
    const watching = watch.run(({ events }) => {
      for (const { row } of events) seen.push(row.keyText);
    });
    await watch.started;
    const outcomes = new Map<string, Outcome>();
    const count = (outcome: Outcome): number =>
      [...outcomes.values()].filter((each) => each === outcome).length;
    const began = performance.now();
    const isOver = (): boolean => {
      const forMs = performance.now() - began;
      return forMs > FOR_MS_MAX || (forMs > FOR_MS && count("applied") > APPLIED_MIN);
    };
    const write = async (key: string): Promise<Outcome> => {
      try {
        await client.kv.put(key, "x");
        return "applied";
      } catch (error) {
        assert.ok(error instanceof ClientError, String(error));
        return error.outcomeUnknown ? "unknown" : "not applied";
      }
    };
    const writers = Array.from({ length: WRITERS }, async (_, writer) => {
      for (let at = 0; !isOver(); at++) {
        const key = `chaos/${writer}/${at}`;
        outcomes.set(key, await write(key));
        await new Promise((resolve) => setTimeout(resolve, 2));
      }
    });
    await Promise.all([...writers, disturb(prng, isOver)]);
    const { rows } = await client.kv.getAll({ prefix: "chaos/" }, { timeoutMs: 10_000 });
    context.diagnostic(
      `${count("applied")} applied, ${count("unknown")} unknown, ${count("not applied")} not applied`,
    );
    const found = new Map(rows.map((row) => [row.keyText, row]));
    for (const [key, outcome] of outcomes) {
      const row = found.get(key);
      assert.ok((row?.version ?? 1) === 1, `${key} was written twice`);
      if (outcome === "applied") assert.ok(row !== undefined, `${key} is lost`);
      if (outcome === "not applied") assert.ok(row === undefined, `${key} was applied after all`);
    }
    assert.ok(count("applied") > APPLIED_MIN, "there was load");
    await until("the watch has seen everything", 30_000, () => seen.length >= rows.length);
    await watch.close();
    await watching;
    const order = rows.toSorted((a, b) => a.modRevision - b.modRevision);
    assert.deepEqual(
      seen,
      order.map(({ keyText }) => keyText),
      "once each, in order",
    );
  });
});
