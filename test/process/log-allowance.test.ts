// @needs root
/** How large the log gets for a reader that is slower than the writes, and for a copy. A copy also needs room at its receiver. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { bytesBelow } from "../../node/replica/storage/set-aside.ts";
import { type Client, compare, op } from "../../src/client/client.ts";
import { LogGoneError } from "../../src/client/log.ts";
import { awaitFinding, doctor } from "../support/doctor.ts";
import { clientOf } from "../support/following.ts";
import { awaitCaughtUp, withMembers } from "../support/members.ts";
import { mountSmall, mountUsed } from "../support/small-disk.ts";
import { until } from "../support/tools.ts";
import { CopyPair, MIB, SHORT_LOG, WAIT_MS } from "./copy-pair.ts";

/** Adds entries of 1 MiB to the log, and keeps the store small. */
async function churn(client: Client, entries: number, afterEach?: () => Promise<void>) {
  const [used, unused] = [randomBytes(0.25 * MIB), Buffer.alloc(0.75 * MIB)];
  for (let at = 0; at < entries; at++) {
    const { revision } = await client.kv
      .txn()
      .if(compare.missing("unused"))
      .do(op.put("churned", used))
      .else(op.put("unused", unused))
      .commit();
    if (at % 20 === 19) await client.kv.compact(revision);
    await afterEach?.();
  }
}

/** Writes `entries` beside a reader that acknowledges one for each hundred. Resolves with the peak size of the log. */
async function peakBesideSlowReader(entries: number, dataDir?: string): Promise<number> {
  let peakBytes = 0;
  const flags = [...SHORT_LOG, ...(dataDir === undefined ? [] : [`--data-dir=${dataDir}`])];
  await withMembers(1, flags, async (cluster) => {
    const member = cluster.member(0);
    await using client = clientOf(cluster);
    await using reader = await client.log.read({ reader: "slow" });
    let written = 0;
    await churn(client, entries, async () => {
      if (written % 100 === 0) reader.ack(reader.firstIndex + written / 100);
      if (++written % 10 !== 0) return;
      const bytes = await bytesBelow(join(dataDir ?? member.dataDir, "member", "wal"));
      peakBytes = Math.max(peakBytes, bytes);
    });
    await assert.rejects(
      async () => {
        for await (const batch of reader) if (batch.firstIndex > entries / 2) break;
      },
      LogGoneError,
      `the log has grown to ${peakBytes / MIB} MiB`,
    );
    await until("the member names the reader", WAIT_MS, () =>
      member.hasLogged(/"reader":"slow".*needs entries that the log no longer has/),
    );
    // The entries that are left are of no use to a reader that needs a snapshot.
    await until("the log shrinks", WAIT_MS, async () => {
      await churn(client, 1);
      return (await bytesBelow(join(dataDir ?? member.dataDir, "member", "wal"))) < peakBytes / 2;
    });
  });
  return peakBytes;
}

it("a reader that advances but falls behind gets 512 MiB more than the store, and no more", async () => {
  const peakMib = (await peakBesideSlowReader(720)) / MIB;
  assert.ok(peakMib > 500 && peakMib < 620, `${peakMib} MiB`);
});

it("such a reader gets less than half of a small disk", async (context) => {
  const small = mountSmall(600);
  if (typeof small === "string") return context.skip(small);
  using disk = small;
  const { bsize, blocks } = statfsSync(disk.path);
  const share = (await peakBesideSlowReader(400, join(disk.path, "data"))) / (bsize * blocks);
  assert.ok(share > 0.3 && share < 0.5, `${share} of the disk`);
});

it("a small store is copied once, although the writes meanwhile exceed the usual allowance", () =>
  CopyPair.use({ flags: SHORT_LOG }, async (pair) => {
    const { leader, learner, client, link } = pair;
    link.kbitPerSecond = 500;
    await pair.join();
    await until("the copy begins", WAIT_MS, () => learner.hasLogged(/receiving snapshot/));
    await churn(client, 620);
    assert.ok(!learner.hasLogged(/installed snapshot/), "the copy has ended too early");
    link.kbitPerSecond = Infinity;
    await until("the copy ends", WAIT_MS, () => learner.hasLogged(/installed snapshot/));
    await churn(client, 40);
    await pair.assertSameData();
    assert.ok(!leader.hasLogged(/sending snapshot[^]*sending snapshot/), leader.logTail());
  }));

it("a copy goes on with gigabytes free on a disk that is mostly used", async (context) => {
  const used = mountUsed(40 * 1024, 3 * 1024);
  if (typeof used === "string") return context.skip(used);
  using disk = used;
  const flags = [...SHORT_LOG, `--data-dir=${join(disk.path, "data")}`];
  await CopyPair.use({ flags }, async (pair) => {
    const { leader, learner, client, link } = pair;
    link.kbitPerSecond = 500;
    await pair.join();
    await until("the copy begins", WAIT_MS, () => learner.hasLogged(/receiving snapshot/));
    await churn(client, 180);
    link.kbitPerSecond = Infinity;
    await pair.assertSameData();
    assert.ok(!leader.hasLogged(/gave up a snapshot/), leader.logTail());
  });
});

it("a member rejects a snapshot that cannot fit, says so, and takes it once there is room", async (context) => {
  const small = mountSmall(256);
  if (typeof small === "string") return context.skip(small);
  using disk = small;
  await CopyPair.use({ flags: SHORT_LOG }, async (pair) => {
    const { leader, learner, client } = pair;
    for (let at = 0; at < 40; at++) await client.kv.put(`large${at}`, randomBytes(MIB));
    const ballast = join(disk.path, "ballast");
    writeFileSync(ballast, Buffer.alloc(208 * MIB));
    pair.learnerDir = join(disk.path, "data");
    await pair.join();
    const rejections = () =>
      readFileSync(leader.logFile, "utf8")
        .split("\n")
        .filter((line) => line.includes("the peer rejected the snapshot"))
        .map((line) => JSON.parse(line) as { reason: string; ts: string });
    await until("six snapshots are rejected", WAIT_MS, () => rejections().length >= 6);
    assert.ok(!learner.hasLogged(/receiving snapshot/), learner.logTail());
    assert.match(learner.logTail(), /a snapshot needs about .* is free: enlarge the disk/);
    const [fifth, sixth] = rejections().slice(4);
    assert.match(sixth.reason, /a snapshot needs about/);
    const pauseMs = Date.parse(sixth.ts) - Date.parse(fifth.ts);
    assert.ok(pauseMs > 1_000, `the leader has paused for ${pauseMs} ms`);
    const endpoints = [`--endpoints=${leader.clientUrl}`];
    const { cause } = await awaitFinding(endpoints, "diskFull", /./);
    assert.match(cause, /cannot catch up, because a snapshot needs about .* MiB of its disk/);
    rmSync(ballast);
    await awaitCaughtUp(learner, leader, WAIT_MS);
    const { findings } = await doctor(endpoints);
    assert.doesNotMatch(JSON.stringify(findings), /a snapshot needs/);
    await pair.assertSameData();
  });
});

it("a member releases its own log to make room for a snapshot", async (context) => {
  const small = mountSmall(384);
  if (typeof small === "string") return context.skip(small);
  using disk = small;
  await CopyPair.use({ flags: SHORT_LOG }, async (pair) => {
    const { leader, learner, client } = pair;
    pair.learnerDir = join(disk.path, "data");
    pair.learnerFlags = ["--snapshot-catchup-entries=5000"];
    await pair.join();
    await awaitCaughtUp(learner, leader, WAIT_MS);
    await churn(client, 100, () => awaitCaughtUp(learner, leader, WAIT_MS));
    await learner.stop("SIGTERM");
    // The snapshot is larger than the free space, and smaller than that space and the log together.
    const { bavail, bsize } = statfsSync(disk.path);
    for (let at = 0; at < (bavail * bsize) / MIB + 45; at++)
      await client.kv.put(`large${at}`, Buffer.alloc(MIB, at));
    rmSync(learner.logFile);
    pair.startLearner();
    await until("the snapshot is installed", WAIT_MS, () => {
      const rejections = readFileSync(leader.logFile, "utf8").match(/a snapshot needs about/g);
      assert.ok((rejections?.length ?? 0) < 9, learner.logTail());
      return learner.hasLogged(/installed snapshot/);
    });
    assert.ok(learner.hasLogged(/a snapshot needs about/), "the snapshot has fitted at once");
  });
});

it("a reader keeps its place when it asks in vain for older entries, as an archiver does", () =>
  withMembers(1, SHORT_LOG, async (cluster) => {
    await using client = clientOf(cluster);
    const firstIndex = async (): Promise<number> => {
      await using probe = await client.log.read();
      return probe.firstIndex;
    };
    await until("the first entries are released", WAIT_MS, async () => {
      await churn(client, 1);
      return (await firstIndex()) > 1;
    });
    const { raftAppliedIndex: fromIndex } = await client.maintenance.status();
    await using reader = await client.log.read({ reader: "archive", fromIndex });
    await assert.rejects(client.log.read({ reader: "archive", fromIndex: 1 }), LogGoneError);
    await churn(client, 100);
    assert.ok((await firstIndex()) <= reader.firstIndex, "the reader's entries are released");
    assert.ok(!cluster.member(0).hasLogged(/needs entries that the log no longer has/));
  }));
