/**
 * Many keys move from a running etcd to three members of Quorate, while clients write. The benchmark moves a million, and
 * measures how long writes were refused.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Cluster } from "../support/cluster.ts";
import { clientOf, followStatus, startStandby, switchTo } from "../support/following.ts";
import { recordTiming, timedSize } from "../support/timings.ts";
import { tool, until, percentile } from "../support/tools.ts";
import { Writer } from "../support/writer.ts";
import { succeed } from "./support/migration.ts";

const KEYS = timedSize(1_000_000, 20_000);
const WRITERS = 25;
/** In the benchmark, the writers together put 500 times a second. */
const EVERY_MS = timedSize(50, 250);
const QUOTA = "--quota-backend-bytes=8589934592";

describe(`${KEYS} keys of an etcd`, () => {
  it("are followed and taken over while clients write", async (context) => {
    const etcd = await Cluster.start({ product: "etcd", members: 1, flags: [QUOTA] });
    await using from = clientOf(etcd);
    let standby = null;
    try {
      const words = `--endpoints=${etcd.endpoints} --clients=200 --conns=10 put --sequential-keys --key-size=16 --val-size=256`;
      const size = [`--key-space-size=${KEYS}`, `--total=${KEYS}`];
      await succeed([tool("benchmark"), ...words.split(" "), ...size], 900_000);
      const clusters = [from];
      using writer = await Writer.start(clusters, { lanes: WRITERS, everyMs: EVERY_MS });
      const began = performance.now();
      standby = await startStandby(etcd, { members: 3, flags: [QUOTA] });
      await using to = clientOf(standby);
      clusters.push(to);
      await until("both have equal data", 900_000, async () => {
        const status = await followStatus(to).catch(() => null); // the machine is busy
        if (status === null) return false;
        assert.doesNotMatch(status.problem, /HashKV/);
        const { hashEqualRevision, lagMs } = status;
        return hashEqualRevision > KEYS && lagMs >= 0 && lagMs < 1_000;
      });
      const seconds = (performance.now() - began) / 1_000;
      const perSecond = Math.round(writer.acknowledged / seconds);
      writer.takeLatencies();
      const { refusedMs, revision } = await switchTo(to);
      await writer.more(timedSize(1_000, 100));
      await writer.finish(to);
      const [there, here] = await Promise.all(
        [from, to].map((client) => client.maintenance.hashKv({ revision })),
      );
      assert.equal(here.hash, there.hash);
      const longestMs = Math.round(percentile(writer.takeLatencies(), 1));
      const figures = `${perSecond} puts/s; equal after ${Math.round(seconds)} s; refused for ${refusedMs} ms, the slowest writer for ${longestMs} ms`;
      context.diagnostic(figures);
      recordTiming("freeze with a million keys", refusedMs);
    } finally {
      await standby?.stop();
      await etcd.stop();
    }
  });
});
