// @always
/** Three members as processes: killed one after the other, stopped with SIGTERM, and far behind the leader. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { Client } from "../../src/client/client.ts";

import { assertSameData } from "../support/checker.ts";
import { MemberClient } from "../support/client.ts";
import { recordTiming } from "../support/timings.ts";
import { until } from "../support/tools.ts";
import { Writer } from "../support/writer.ts";
import {
  ask,
  awaitCaughtUp,
  awaitLeader,
  changeMembers,
  leaderFirst,
  putMany,
  STABLE,
  statusFields,
  withClient,
  withMembers,
} from "../support/members.ts";

describe("three members as processes", () => {
  it("keep all acknowledged writes while each is killed in turn, and have the same data at the end", async () => {
    await withMembers(3, [], async (cluster) => {
      const endpoints = cluster.members.map((member) => member.endpoint);
      await using client = new Client({ endpoints, attemptTimeoutMs: 1_000 });
      using writer = await Writer.start(client, { everyMs: 0 });
      for (const member of cluster.members) {
        await member.stop("SIGKILL");
        await writer.more(20);
        await cluster.bounce(member);
      }
      await writer.finish(client, cluster.members);
      await assertSameData(cluster.members);
    });
  });

  it("transfer leadership when the leader gets SIGTERM, before its process ends", async () => {
    await withMembers(3, STABLE, async (cluster) => {
      const [leader, other] = await leaderFirst(cluster);
      const term = Number((await statusFields(other))["raftTerm"]);
      const began = performance.now();
      const stopped = leader.stop("SIGTERM");
      const next = await awaitLeader(cluster, leader);
      const tookMs = performance.now() - began;
      await stopped;
      const after = await statusFields(next);
      assert.equal(Number(after["raftTerm"]), term + 1, "one election, won at once");
      recordTiming("leadership transfer after SIGTERM", tookMs);
      assert.match(leader.logTail(), /"moved":true/, "the last log lines are written");
      await ask(next, "KV/Put", { key: Buffer.from("after") });
    });
  });

  it("send a snapshot to a member that misses entries which the log no longer has", async () => {
    const flags = [...STABLE, "--snapshot-catchup-entries=10", "--wal-segment-bytes=4194304"];
    await withMembers(3, flags, async (cluster) => {
      const [leader, behind] = await leaderFirst(cluster);
      await withClient(leader, (client) => putMany(client, "early", 5));
      await behind.stop("SIGKILL");
      await withClient(leader, async (client) => {
        await client.call("Lease/LeaseGrant", { ID: "9", TTL: "600" });
        await client.call("KV/Put", { key: Buffer.from("leased"), lease: "9" });
        await client.call("KV/DeleteRange", { key: Buffer.from("early0") });
        // The log drops its first file after the store was flushed, which happens once enough was written.
        const first = join(leader.dataDir, "member", "wal", "0000000000000001.wal");
        for (let round = 0; round < 30 && existsSync(first); round++) {
          await putMany(client, "big", 64, 65_536);
        }
        assert.ok(!existsSync(first), "the log has dropped its first file");
        await putMany(client, "late", 20);
      });
      await cluster.bounce(behind);
      await awaitCaughtUp(behind, leader);
      await until("its log names the state", 30_000, () => {
        return behind.logTail().includes("installed snapshot from peer");
      });
      await assertSameData(cluster.members);
      await withClient(behind, async (client) => {
        const lease = (await client.call("Lease/LeaseTimeToLive", { ID: "9", keys: true })) as {
          keys: Buffer[];
        };
        assert.deepEqual(lease.keys.map(String), ["leased"]);
      });
      // The snapshot is durable.
      await behind.stop("SIGKILL");
      await cluster.bounce(behind);
      await awaitCaughtUp(behind, leader);
      await assertSameData(cluster.members);
    });
  });
});

describe("membership", () => {
  it("adds a learner, promotes it once it has caught up, and removes it", async () => {
    await withMembers(1, [], async (cluster) => {
      const first = cluster.member(0);
      const client = new MemberClient(first.endpoint);
      await putMany(client, "k", 50);
      const learner = await cluster.prepareMember();
      const { member } = (await client.call("Cluster/MemberAdd", {
        peerURLs: [learner.peerUrl],
        isLearner: true,
      })) as { member: { ID: string } };
      const early = client.call("Cluster/MemberPromote", { ID: member.ID });
      await assert.rejects(early, /can only promote a learner member which is in sync with leader/);
      cluster.join(learner);
      await until("the learner serves", 60_000, async () => {
        return await statusFields(learner).then(
          (of) => of["isLearner"] === true,
          () => false,
        );
      });
      await withClient(learner, (of) =>
        assert.rejects(of.call("KV/Range", { key: Buffer.from("k1") }), /learner/),
      );
      await until("the learner is promoted", 30_000, () =>
        client.call("Cluster/MemberPromote", { ID: member.ID }).then(
          () => true,
          () => false,
        ),
      );
      await learner.awaitHealthy();
      await assertSameData(cluster.members);
      await changeMembers(first, "MemberRemove", { ID: member.ID });
      await until("the removed member ends by itself", 30_000, () => !learner.running);
      await client.call("KV/Put", { key: Buffer.from("alone") });
      const { members } = (await client.call("Cluster/MemberList", {})) as { members: unknown[] };
      assert.equal(members.length, 1);
      client.close();
    });
  });
});
