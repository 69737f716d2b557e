// @needs quiet
/**
 * A million keys move from a running etcd to three members of Quorate, while clients write. Prints how long they were refused.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Cluster } from "../support/cluster.ts";
import { clientOf, followStatus, startStandby, switchTo } from "../support/following.ts";
import { tool, until } from "../support/tools.ts";
import { succeed } from "./support/migration.ts";
import { MovingWriters } from "./support/moving-writers.ts";

const KEYS = 1_000_000;
const WRITERS = 25;
/** Together, the writers put 500 times a second. */
const EVERY_MS = 50;
const REFUSED_MS_MAX = 2_000;
const QUOTA = "--quota-backend-bytes=8589934592";

describe("a million keys of an etcd", () => {
  it("are followed and taken over while clients write, who are refused for at most two seconds", async (context) => {
    const etcd = await Cluster.start({ product: "etcd", members: 1, flags: [QUOTA] });
    await using from = clientOf(etcd);
    let standby = null;
    try {
      const words = `--endpoints=${etcd.endpoints} --clients=200 --conns=10 put --sequential-keys --key-size=16 --val-size=256`;
      const size = [`--key-space-size=${KEYS}`, `--total=${KEYS}`];
      await succeed([tool("benchmark"), ...words.split(" "), ...size], 900_000);
      let writers = null;
      const clusters = [from];
      writers = new MovingWriters(clusters, WRITERS, EVERY_MS);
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
      const perSecond = Math.round(writers.acknowledged / seconds);
      writers.longestMs = 0;
      const { refusedMs, revision } = await switchTo(to);
      const before = writers.acknowledged;
      await until("writes go on", 60_000, () => writers.acknowledged > before + 1_000);
      await writers.stopAndCheck(to);
      const [there, here] = await Promise.all(
        [from, to].map((client) => client.maintenance.hashKv({ revision })),
      );
      assert.equal(here.hash, there.hash);
      const longestMs = Math.round(writers.longestMs);
      const figures = `${perSecond} puts/s; equal after ${Math.round(seconds)} s; refused for ${refusedMs} ms, the slowest writer for ${longestMs} ms`;
      context.diagnostic(figures);
      assert.ok(refusedMs <= REFUSED_MS_MAX, figures);
    } finally {
      await standby?.stop();
      await etcd.stop();
    }
  });
});
