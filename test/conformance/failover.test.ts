// @needs quiet
/** The leader is killed repeatedly under load: no acknowledged write is lost, and no election timeout has to pass. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Cluster, Member } from "../support/cluster.ts";
import {
  FailoverClient,
  type Fields,
  MemberClient,
  findLeader,
  hashes,
} from "../support/client.ts";
import { percentile } from "../support/tools.ts";
import { withQuorate } from "./support/twins.ts";
import { ResumingWatcher } from "./support/watcher.ts";
import { Writer } from "./support/writer.ts";

const ROUNDS = Number(process.env["FAILOVER_ROUNDS"] ?? 20);
const PUTS_PER_SECOND = 500;
/** No election that waits for the timeout is this fast, since the last heartbeat is at most 100 ms old and ticks are as long. */
const ELECTION_MS_LEAST = 800;

/** Kills the leader. Returns the milliseconds until the next put is acknowledged. */
async function killLeader(
  cluster: Cluster,
  endpoints: readonly string[],
): Promise<{ leader: Member; gapMs: number }> {
  const leader = await findLeader(cluster.members);
  const client = new FailoverClient(endpoints.filter((endpoint) => endpoint !== leader.endpoint));
  try {
    await client.call("KV/Range", { key: Buffer.from("warm") });
    const killed = performance.now();
    await leader.stop("SIGKILL");
    await client.call(
      "KV/Put",
      { key: Buffer.from("first"), value: Buffer.from("x") },
      20_000,
      500,
    );
    return { leader, gapMs: performance.now() - killed };
  } finally {
    client.close();
  }
}

describe("failover", () => {
  it("killing the leader twenty times under 500 puts/s loses no write and interrupts writes only briefly", async (context) => {
    await withQuorate({ members: 3 }, async (cluster) => {
      const endpoints = cluster.members.map(({ endpoint }) => endpoint);
      const writer = new Writer(endpoints, "load/", PUTS_PER_SECOND);
      const watcher = new ResumingWatcher(endpoints, "load/");
      const gaps: number[] = [];
      for (let round = 0; round < ROUNDS; round++) {
        const { leader, gapMs } = await killLeader(cluster, endpoints);
        gaps.push(gapMs);
        cluster.restart(leader);
        await leader.awaitHealthy();
        await new Promise((resolve) => setTimeout(resolve, 500));
      }
      const { acknowledged, failed } = await writer.stop();
      context.diagnostic(
        `${ROUNDS} failovers: first write after p50 ${percentile(gaps, 0.5).toFixed(0)} ms, ` +
          `p95 ${percentile(gaps, 0.95).toFixed(0)} ms, max ${Math.max(...gaps).toFixed(0)} ms; ` +
          `${acknowledged.size} puts acknowledged, ${failed} given up`,
      );
      assert.equal(failed, 0, "every put was acknowledged in the end");
      assert.ok(acknowledged.size > ROUNDS * 100, "there was load");
      await everyPutIsReadable(endpoints, acknowledged);
      await watcher.caughtUp(acknowledged);
      watcher.assertNoGapNoRepeat(acknowledged);
      assert.equal(new Set(await hashes(endpoints)).size, 1, "all members hold the same");
      assert.ok(
        percentile(gaps, 0.5) < ELECTION_MS_LEAST,
        `median of ${gaps.map(Math.round).join(", ")} ms`,
      );
      assert.ok(percentile(gaps, 0.95) <= 2500, `p95 of ${gaps.map(Math.round).join(", ")} ms`);
      assert.ok(Math.max(...gaps) <= 5000, `max of ${gaps.map(Math.round).join(", ")} ms`);
    });
  });
});

async function everyPutIsReadable(
  endpoints: readonly string[],
  acknowledged: ReadonlyMap<string, number>,
): Promise<void> {
  const client = new MemberClient(endpoints[0] ?? "");
  try {
    const found = new Map<string, number>();
    let from = "load/";
    for (;;) {
      const range = { key: Buffer.from(from), rangeEnd: Buffer.from("load0"), limit: 5000 };
      const { kvs, more } = (await client.call("KV/Range", range, 20_000)) as {
        kvs: Fields[];
        more: boolean;
      };
      for (const { key, modRevision } of kvs) found.set(String(key), Number(modRevision));
      if (!more) break;
      from = `${String(kvs.at(-1)?.["key"])}\0`;
    }
    // A retried put may have a later revision than the acknowledged one, but never an earlier one.
    const lost = [...acknowledged].filter(([key, revision]) => (found.get(key) ?? 0) < revision);
    assert.deepEqual(lost, [], "every acknowledged put is there");
  } finally {
    client.close();
  }
}
