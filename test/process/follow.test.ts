/**
 * A cluster that follows another one by etcd's protocol. The other one is a Quorate here, so that no foreign program is needed;
 * test/conformance/follow.test.ts has a real etcd.
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { FollowState } from "../../src/api/gen/command.ts";
import { Follow } from "../../src/api/gen/methods.ts";
import { FOLLOW_ERRORS } from "../../src/api/follow-errors.ts";
import { Cluster } from "../support/cluster.ts";
import {
  awaitEqual,
  clientOf,
  followStatus,
  startStandby,
  withStandby,
} from "../support/following.ts";
import { until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { STABLE } from "../support/members.ts";

/** Starts a cluster, and another one with `members` that follows it. */
async function withBoth(members, body, kind: "etcd" | "quorate" = "etcd") {
  const source = await Cluster.start({ product: "quorate", members: 1, flags: STABLE });
  const fill = async (from) => {
    const lease = await from.leases.grant(1_000, { id: 71n });
    await from.kv.put("leased", "before", { lease: lease.id });
    return { members, kind, flags: STABLE };
  };
  await withStandby(source, fill, body);
}

describe("a cluster that follows another one", { timeout: 300_000 }, () => {
  it("has its keys and leases, takes no writes, and takes them once it was switched to", async () => {
    await withBoth(1, async ({ standby, from, to }) => {
      await from.leases.grant(2_000, { id: 72n });
      await from.leases.grant(3_000, { id: 73n });
      for (let at = 0; at < 300; at++) await from.kv.put(`k${at % 70}`, `${at}`, { lease: 72n });
      await from.kv.delete({ prefix: "k1" });
      await from.leases.revoke(71n);
      await awaitEqual(from, to);
      await assert.rejects(to.kv.put("k", "v"), { message: FOLLOW_ERRORS.following.text });
      await assert.rejects(to.leases.grant(10), { message: FOLLOW_ERRORS.following.text });
      const { follow, problem, sourceRevision } = await followStatus(to);
      assert.deepEqual([follow?.state, problem], [FollowState.following, ""]);
      assert.equal(sourceRevision, (await from.kv.range("k")).revision);

      const ctl = async (...args) =>
        await command(["ctl", `--endpoints=${standby.endpoints}`, "follow", ...args]);
      assert.match((await ctl("status")).stdout, /^Follows the etcd cluster \w+, behind by 0 rev/);
      assert.match((await ctl("promote")).stderr, /confirm with --acknowledge-data-loss/);
      const { revision } = await from.kv.range("k");
      let switched = "";
      // On a busy machine it may be refused or given up.
      await until("the switch is done", 120_000, async () => {
        const { code, stdout, stderr } = await ctl("switch");
        if (code !== 0) assert.match(stderr, /behind|switch was canceled/);
        switched = stdout;
        return code === 0;
      });
      assert.match(switched, new RegExp(`takes writes, from revision ${revision + 1} on`));
      assert.deepEqual((await to.leases.list()).toSorted(), [72n, 73n]);
      assert.equal((await to.leases.timeToLive(73n)).grantedTtl, 3_000);
      await assert.rejects(from.kv.put("k", "late"), {
        message: FOLLOW_ERRORS.frozen.text,
      });
      assert.equal((await to.kv.put("k", "new")).revision, revision + 1);
      assert.equal((await followStatus(to)).follow?.state, FollowState.off);
    });
  });

  it("goes on after the leader was killed, and tells that it cannot reach the other one", async () => {
    await withBoth(3, async ({ source, standby, from, to }) => {
      let written = 0;
      let stopped = false;
      const writing = (async () => {
        for (; !stopped; written++) await from.kv.put(`k${written % 50}`, `${written}`);
      })();
      const leader = await to.maintenance.leader();
      const member = standby.members.find(({ clientUrl }) => clientUrl === leader);
      await member.stop("SIGKILL");
      const before = written;
      await until("writes went on", 60_000, () => written > before + 200);
      stopped = true;
      await writing;
      await awaitEqual(from, to);
      await source.member(0).stop("SIGKILL");
      await until("the status has a problem", 60_000, async () => {
        const { problem } = await followStatus(to);
        return /no connection to/.test(problem);
      });
      source.restart(source.member(0));
      await source.awaitHealthy();
      await from.kv.put("after", "the restart");
      await awaitEqual(from, to);
    });
  });

  for (const kind of ["etcd", "quorate"] as const) {
    it(`keeps the only copy if the other one returns with empty disks (--follow=${kind})`, async () => {
      const body = async ({ source, standby, from, to }): Promise<void> => {
        for (let at = 0; at < 10; at++) await from.kv.put("k", "only copy");
        await awaitEqual(from, to);
        await source.member(0).stop("SIGKILL");
        rmSync(source.member(0).dataDir, { recursive: true });
        source.restart(source.member(0));
        await source.awaitHealthy();
        await until("the status says it", 30_000, async () =>
          /another history/.test((await followStatus(to)).problem),
        );
        // The other cluster passes the position of this one, in the same term.
        for (let at = 0; at < 30; at++) await from.kv.put("k", "other");
        await until("it has stopped or resumed", 30_000, async () => {
          const { follow, problem } = await followStatus(to);
          return follow?.state === FollowState.diverged || !/another history/.test(problem);
        });
        const { problem } = await followStatus(to);
        const file = join(standby.folder, "saved.db");
        const endpoints = `--endpoints=${standby.member(0).endpoint}`;
        const saved = await command(["snapshot", "save", file, endpoints]);
        assert.equal(saved.code, 0, saved.stderr);
        await to.call(Follow.promote, {}, "write");
        assert.equal((await to.kv.get("k")).text, "only copy");
        assert.match(problem, /may have the only copy/);
      };
      await withBoth(1, body, kind);
    });
  }

  it("has snapshots like any other: restored, they take writes", async () => {
    await withBoth(1, async ({ standby, from, to }) => {
      await from.kv.put("k", "v");
      await awaitEqual(from, to);
      const restored = await startStandby(standby, { kind: null, flags: STABLE });
      try {
        await using client = clientOf(restored);
        await awaitEqual(to, client);
        await client.kv.put("k", "new");
        assert.equal((await followStatus(client)).follow?.state, FollowState.off);
      } finally {
        await restored.stop();
      }
    });
  });
});
