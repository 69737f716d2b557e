/** A cluster that follows another Quorate by its log. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { FollowState } from "../../src/api/gen/command.ts";
import { Follow } from "../../src/api/gen/methods.ts";
import { FOLLOW_ERRORS } from "../../src/api/follow-errors.ts";
import { Cluster } from "../support/cluster.ts";
import { awaitEqual, followStatus, withStandby } from "../support/following.ts";
import { until } from "../support/tools.ts";
import { awaitLeader, QUICK, STABLE } from "../support/members.ts";
import { PATIENT } from "../support/patient.ts";

/** Starts two clusters, of which the second follows the first. */
async function withBoth({ members, sourceFlags = [], meanwhile = async () => {} }, body) {
  const [sourceMembers, standbyMembers] = members;
  const flags = [...STABLE, ...sourceFlags];
  const source = await Cluster.start({ product: "quorate", members: sourceMembers, flags });
  const fill = async (from) => {
    await from.kv.put("first", "before");
    const options = { members: standbyMembers, kind: "quorate", flags: STABLE };
    return { ...options, meanwhile: () => meanwhile(from) };
  };
  await withStandby(source, fill, body);
}

describe("a cluster that follows the log of another one", { timeout: 300_000 }, () => {
  it("does everything that the other does, and takes over from it", async () => {
    await withBoth({ members: [1, 1], sourceFlags: QUICK }, async ({ from, to }) => {
      await from.leases.grant(2_000, { id: 72n });
      await from.leases.grant(1, { id: 73n });
      await from.kv.put("short", "lived", { lease: 73n });
      for (let at = 0; at < 300; at++) await from.kv.put(`k${at % 70}`, `${at}`, { lease: 72n });
      await from.kv.delete({ prefix: "k1" });
      const { revision: compacted } = await from.kv.range("x");
      await from.kv.compact(compacted);
      await until("the lease ends", 30_000, async () => (await from.kv.get("short")) === null);
      await from.auth.addRole("readers");
      await from.auth.addUser("rita", "secret", PATIENT);
      await from.auth.grantRole("rita", "readers");
      await awaitEqual(from, to);
      const revisions = [from, to].map((client) => client.maintenance.hashKv());
      const [there, here] = await Promise.all(revisions);
      assert.deepEqual([here.hash, here.compactRevision], [there.hash, there.compactRevision]);
      assert.deepEqual(await to.auth.users(), ["rita"]);
      assert.deepEqual(await to.leases.list(), [72n]);
      await assert.rejects(to.kv.put("k", "v"), { message: FOLLOW_ERRORS.following.text });
      await assert.rejects(to.log.read(), { message: FOLLOW_ERRORS.logOfStandby.text });

      const { revision } = await to.call(Follow.switch, { maxFreezeMs: 0 }, "write");
      await assert.rejects(from.kv.put("k", "late"), {
        message: FOLLOW_ERRORS.frozen.text,
      });
      assert.equal((await to.kv.put("k", "new")).revision, revision + 1);
      assert.equal((await followStatus(to)).follow?.state, FollowState.off);
    });
  });

  it("misses and repeats nothing while leaders of both are killed", async () => {
    await withBoth({ members: [3, 3] }, async ({ source, standby, from, to }) => {
      let written = 0;
      let stopped = false;
      const writing = (async () => {
        for (; !stopped; written++)
          await from.kv.put(`k${written % 50}`, `${written}`).catch(() => {});
      })();
      for (const cluster of [standby, source]) {
        const leader = await awaitLeader(cluster);
        await leader.stop("SIGKILL");
        const before = written;
        await until("writes went on", 60_000, () => written > before + 100);
        cluster.restart(leader);
      }
      stopped = true;
      await writing;
      await source.awaitHealthy();
      await awaitEqual(from, to);
      const { follow } = await followStatus(to);
      assert.equal(follow?.state, FollowState.following, follow?.reason);
    });
  });

  it("says so when the other one no longer has the log that it needs", async () => {
    const sourceFlags = ["--snapshot-catchup-entries=10", "--wal-segment-bytes=4194304"];
    const value = Buffer.alloc(256 * 1024, 7);
    const meanwhile = async (from) => {
      await until("the log has lost its first entries", 60_000, async () => {
        for (let at = 0; at < 10; at++) await from.kv.put(`big${at}`, value);
        await using reader = await from.log.read();
        return reader.firstIndex > 20;
      });
    };
    await withBoth({ members: [1, 1], sourceFlags, meanwhile }, async ({ to }) => {
      await until("the status tells it", 30_000, async () => {
        const { needsSeed, problem } = await followStatus(to);
        return needsSeed && /create this cluster again from a newer snapshot/.test(problem);
      });
      await to.call(Follow.promote, {}, "write");
      await to.kv.put("k", "taken without the other one");
    });
  });
});
