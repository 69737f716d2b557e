/** The leader is killed repeatedly under load, and no acknowledged write is lost. */
import { describe, it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { assertSameData } from "../support/checker.ts";
import type { Cluster, Member } from "../support/cluster.ts";
import { FailoverClient, findLeader } from "../support/client.ts";
import { recordTiming, timedSize } from "../support/timings.ts";
import { percentile } from "../support/tools.ts";
import { Writer } from "../support/writer.ts";
import { withQuorate } from "./support/twins.ts";

const ROUNDS = Number(process.env["FAILOVER_ROUNDS"] ?? timedSize(20, 3));
const PUTS_PER_SECOND = timedSize(500, 100);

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
      60_000,
      500,
    );
    return { leader, gapMs: performance.now() - killed };
  } finally {
    client.close();
  }
}

describe("failover", () => {
  it(`killing the leader ${ROUNDS} times under ${PUTS_PER_SECOND} puts/s loses no write`, async (context) => {
    await withQuorate({ members: 3 }, async (cluster) => {
      const endpoints = cluster.members.map(({ endpoint }) => endpoint);
      await using client = new Client({ endpoints, attemptTimeoutMs: 1_000 });
      using writer = await Writer.start(client, {
        lanes: PUTS_PER_SECOND,
        everyMs: 1_000,
        valueBytes: 64,
        patienceMs: 60_000,
      });
      const gaps: number[] = [];
      for (let round = 0; round < ROUNDS; round++) {
        const { leader, gapMs } = await killLeader(cluster, endpoints);
        gaps.push(gapMs);
        cluster.restart(leader);
        await leader.awaitHealthy();
        await writer.more(PUTS_PER_SECOND / 2);
      }
      await writer.finish(client, cluster.members);
      context.diagnostic(
        `${ROUNDS} failovers: first write after p50 ${percentile(gaps, 0.5).toFixed(0)} ms, ` +
          `p95 ${percentile(gaps, 0.95).toFixed(0)} ms, max ${Math.max(...gaps).toFixed(0)} ms; ` +
          `${writer.acknowledged} puts acknowledged, ${writer.failures.length} failed`,
      );
      await assertSameData(cluster.members);
      recordTiming("failover, median", percentile(gaps, 0.5));
      recordTiming("failover, p95", percentile(gaps, 0.95));
      recordTiming("failover, longest", Math.max(...gaps));
    });
  });
});
