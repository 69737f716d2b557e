/** Members with boot files, as the operator runs them: tickets, fences and the report at `/boot`. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";

import { AlarmAction, AlarmType } from "../../src/api/gen/maintenance.ts";
import { lockDirectory } from "../../src/backend/level.ts";
import { until } from "../support/tools.ts";
import { addMember, BootCluster, grow, ticket } from "./boot-cluster.ts";
import { flip, largestTable, storeOf } from "../support/damage.ts";
import { awaitCaughtUp, changeMembers, putMany, readAll, withClient } from "../support/members.ts";

describe("a member whose last process still runs", () => {
  it("waits until that has ended", async () => {
    await BootCluster.with(1, async (cluster) => {
      await cluster.bootstrap();
      const member = cluster.member(0);
      await member.stop("SIGTERM");
      const lock = await lockDirectory(join(member.dataDir, "member", "LOCK"));
      try {
        cluster.start(0);
        await cluster.awaitReport(0, "says what it waits for", ({ phase, reason }) => {
          return phase === "Starting" && /the process that uses the data directory/.test(reason);
        });
        await member.stop("SIGTERM");
        cluster.start(0);
        await cluster.awaitPhase(0, "Starting");
      } finally {
        await lock.close();
      }
      await cluster.awaitReady(0);
    });
  });
});

describe("a member that starts after a canceled restore", () => {
  it("deletes what that has built, and keeps the data from before an earlier restore", async () => {
    await BootCluster.with(1, async (cluster) => {
      const { dataDir } = cluster.member(0);
      for (const suffix of ["restore-b", "restore-c", "restore-c.deleted", "before-a"])
        mkdirSync(join(`${dataDir}.${suffix}`, "data"), { recursive: true });
      await cluster.bootstrap();
      const isClean = (): boolean => !readdirSync(dirname(dataDir)).join().includes(".restore-");
      await until("the restored data are gone", 30_000, isClean);
      assert.ok(existsSync(join(`${dataDir}.before-a`, "data")));
    });
  });
});

describe("a member with an empty disk", () => {
  it("waits for its ticket, alive but not ready, and then creates a cluster of one", async () => {
    await BootCluster.with(1, async (cluster) => {
      cluster.start(0);
      const waiting = await cluster.awaitPhase(0, "AwaitingTicket");
      assert.match(waiting.reason, /the disk is empty and there is no ticket/);
      assert.equal(waiting.memberId, null);
      assert.deepEqual(waiting.tls, { client: null, peer: null });
      assert.equal((await cluster.get(0, "/livez")).status, 200);
      for (const path of ["/readyz", "/ready", "/metrics", "/health"]) {
        const { status, body } = await cluster.get(0, path);
        assert.equal(status, 503, path);
        assert.match(body, /AwaitingTicket: the disk is empty/, path);
      }
      cluster.write(0, "{");
      await cluster.awaitReport(0, "names the file", ({ reason }) =>
        /m0\.json is not JSON/.test(reason),
      );
      cluster.write(0, { ticket: null, fence: null });
      await cluster.awaitReport(0, "awaits again", ({ reason }) =>
        /there is no ticket/.test(reason),
      );

      cluster.write(0, {
        ticket: ticket("bootstrap", "n-1", cluster.initialCluster(0)),
        fence: null,
      });
      await cluster.awaitReady(0);
      const running = await cluster.awaitPhase(0, "Running");
      assert.equal(running.usedNonce, "n-1");
      assert.equal(running.incarnation, 1);
      assert.equal(running.leader, running.memberId);
      assert.equal(running.reason, "");
      await withClient(cluster.member(0), (client) => putMany(client, "k", 10));
      const later = await cluster.awaitPhase(0, "Running");
      assert.ok((later.lastIndex ?? 0) >= (running.lastIndex ?? 0) + 10);
      assert.equal(later.lastIndex, later.appliedIndex);
      assert.deepEqual(later.needs, { store: 2, protocol: 3 });
      // The client port returns the same report.
      const own = await fetch(`${cluster.member(0).clientUrl}/boot`);
      assert.deepEqual(await own.json(), later);
      assert.equal((await fetch(`${cluster.member(0).clientUrl}/ready`)).status, 200);
    });
  });

  it("creates no cluster if one exists already, according to the fence or to a member that answers", async () => {
    await BootCluster.with(2, async (cluster) => {
      const first = await cluster.bootstrap();
      // The disk is lost, and the boot file still has the old ticket.
      await cluster.member(0).stop("SIGKILL");
      rmSync(join(cluster.member(0).dataDir), { recursive: true });
      const old = ticket("bootstrap", "seed-1", cluster.initialCluster(0));
      const fence = { incarnation: 1, clusterId: first.clusterId, memberId: first.memberId };
      cluster.write(0, { ticket: old, fence });
      cluster.start(0);
      const { reason } = await cluster.awaitPhase(0, "AwaitingTicket");
      assert.match(reason, /cluster [0-9a-f]+ exists already/);
      assert.ok(!existsSync(join(cluster.member(0).dataDir, "member", "IDENTITY")));

      cluster.write(0, {
        ticket: ticket("bootstrap", "seed-2", cluster.initialCluster(0)),
        fence: null,
      });
      await cluster.awaitReady(0);
      const second = await cluster.awaitPhase(0, "Running");
      assert.notEqual(second.clusterId, first.clusterId, "another nonce makes another cluster");
      cluster.write(1, {
        ticket: ticket("bootstrap", "seed-3", cluster.initialCluster(0, 1)),
        fence: null,
      });
      cluster.start(1);
      await cluster.awaitReport(1, "refuses", ({ phase, reason: why }) => {
        return phase === "AwaitingTicket" && /one exists already at its initialCluster/.test(why);
      });
    });
  });

  it("joins with its ticket, even if the others start or add it later, and only once", async () => {
    await BootCluster.with(2, async (cluster) => {
      cluster.write(1, {
        ticket: ticket("join", "join-1", cluster.initialCluster(0, 1)),
        fence: null,
      });
      cluster.start(1);
      await cluster.awaitReport(1, "finds no other member", ({ phase, reason }) => {
        return phase === "Starting" && /does not answer/.test(reason);
      });
      await cluster.bootstrap();
      await cluster.awaitReport(1, "is not in the member list", ({ phase, reason }) => {
        return phase === "Starting" && /does not list the peer URLs of this member/.test(reason);
      });
      const fence = { incarnation: 1, clusterId: null, memberId: "abc" };
      cluster.write(1, { ticket: ticket("join", "join-1", cluster.initialCluster(0, 1)), fence });
      const id = await addMember(cluster, 1);
      await cluster.awaitReport(
        1,
        "is not the member that its fence names",
        ({ phase, reason }) => {
          return phase === "Starting" && /belong to member [0-9a-f]+, not abc/.test(reason);
        },
      );
      const own = { ...fence, memberId: id };
      cluster.write(1, {
        ticket: ticket("join", "join-1", cluster.initialCluster(0, 1)),
        fence: own,
      });
      await cluster.awaitReady(1);
      const joined = await cluster.awaitPhase(1, "Running");
      assert.equal(joined.memberId, id);
      assert.equal(joined.usedNonce, "join-1");
      const written = await withClient(cluster.member(1), (client) => putMany(client, "k", 5));

      // A restart needs no ticket.
      await cluster.member(1).stop("SIGTERM");
      cluster.write(1, { ticket: null, fence: { incarnation: 1, clusterId: null, memberId: id } });
      cluster.start(1);
      await cluster.awaitReady(1);
      assert.deepEqual(await withClient(cluster.member(1), readAll), written);

      // With an empty disk the member could vote twice in one term, so the old ticket is not accepted.
      await cluster.member(1).stop("SIGKILL");
      rmSync(cluster.member(1).dataDir, { recursive: true });
      cluster.write(1, {
        ticket: ticket("join", "join-1", cluster.initialCluster(0, 1)),
        fence: null,
      });
      cluster.start(1);
      const { reason } = await cluster.awaitPhase(1, "AwaitingTicket");
      // The other member of two cannot lead alone, but still reports which members it knows.
      assert.match(reason, new RegExp(`member ${id} has started before`));
    });
  });
});

describe("/ready", () => {
  it("fails for a learner, without a leader, and for a member with a CORRUPT alarm", async () => {
    await BootCluster.with(2, async (cluster) => {
      await cluster.bootstrap();
      cluster.write(1, {
        ticket: ticket("join", "join-1", cluster.initialCluster(0, 1)),
        fence: null,
      });
      await addMember(cluster, 1, { isLearner: true });
      cluster.start(1);
      const unready = async (at: number, why: RegExp): Promise<void> => {
        await until(`m${at} says ${why}`, 30_000, async () => {
          const answer = await cluster.get(at, "/ready").catch(() => null);
          return answer?.status === 503 && why.test(answer.body);
        });
      };
      await unready(1, /^this member is a learner$/m);
      const { memberId } = await cluster.awaitPhase(1, "Running");
      const memberID = BigInt(`0x${memberId}`).toString();
      await withClient(cluster.member(0), async (client) => {
        await until("it is promoted", 30_000, () => {
          const promoted = client.call("Cluster/MemberPromote", { ID: memberID });
          return promoted.then(
            () => true,
            () => false,
          );
        });
        await cluster.awaitReady(1);
        const alarm = { action: AlarmAction.activate, memberID, alarm: AlarmType.corrupt };
        await client.call("Maintenance/Alarm", alarm);
        await unready(1, /^alarm CORRUPT of this member$/m);
        assert.equal(
          (await cluster.get(0, "/ready")).status,
          200,
          "the alarm belongs to the other member",
        );
        await client.call("Maintenance/Alarm", { ...alarm, action: AlarmAction.deactivate });
        await cluster.awaitReady(1);
      });
      await cluster.member(0).stop("SIGKILL");
      await unready(1, /^there is no leader$/m);
      assert.equal((await cluster.get(1, "/livez")).status, 200);
    });
  });
});

describe("a member with data", () => {
  it("that was removed stays fenced, also after a restart", async () => {
    await BootCluster.with(3, async (cluster) => {
      await grow(cluster, 3);
      const { memberId } = await cluster.awaitPhase(2, "Running");
      const ID = BigInt(`0x${memberId}`).toString();
      await changeMembers(cluster.member(0), "MemberRemove", { ID });
      const fenced = await cluster.awaitPhase(2, "Fenced");
      assert.match(fenced.reason, /this member was removed from the cluster/);
      assert.equal(fenced.memberId, memberId);
      assert.ok(fenced.lastIndex !== null && fenced.lastIndex > 1);
      assert.equal(cluster.member(2).running, true);
      assert.equal((await cluster.get(2, "/livez")).status, 200);
      assert.match((await cluster.get(2, "/ready")).body, /^Fenced: this member was removed/);
      await assert.rejects(
        fetch(`${cluster.member(2).clientUrl}/health`),
        "a fenced member serves no clients",
      );

      await cluster.member(2).stop("SIGTERM");
      cluster.start(2);
      const again = await cluster.awaitPhase(2, "Fenced");
      assert.equal(again.memberId, memberId);
      // The report still says how much of the log the member has.
      assert.ok((again.lastIndex ?? 0) >= fenced.lastIndex);
      await withClient(cluster.member(0), (client) => putMany(client, "after", 3));
    });
  });

  it("stops when it is fenced, and serves all its data again when the fence is lifted", async () => {
    await BootCluster.with(1, async (cluster) => {
      const { clusterId, memberId } = await cluster.bootstrap();
      const written = await withClient(cluster.member(0), (client) => putMany(client, "k", 20));
      const fence = { incarnation: 1, clusterId, memberId };
      const fences = [
        [{ ...fence, incarnation: 2 }, /incarnation 1, but the cluster has 2/],
        [{ ...fence, clusterId: "abc" }, /belongs to cluster [0-9a-f]+, not to abc/],
        [{ ...fence, memberId: "abc" }, /which member abc has replaced/],
        [fence, /a user has fenced this member/],
      ] as const;
      for (const [wrong, claim] of fences) {
        const byUser = wrong === fence ? ({ fencedByUser: true } as const) : {};
        cluster.write(0, { ticket: null, fence: wrong, ...byUser });
        const report = await cluster.awaitPhase(0, "Fenced");
        assert.match(report.reason, claim);
        assert.ok((report.lastIndex ?? 0) > 20);
        assert.equal(report.leader, null);
        await assert.rejects(fetch(`${cluster.member(0).clientUrl}/health`));
        cluster.write(0, { ticket: null, fence });
        await cluster.awaitReady(0);
        assert.deepEqual(await withClient(cluster.member(0), readAll), written);
      }
    });
  });

  it("that is fenced receives no entries any more, and the others continue without it", async () => {
    await BootCluster.with(3, async (cluster) => {
      const { clusterId } = await grow(cluster, 3);
      cluster.write(1, { ticket: null, fence: { incarnation: 2, clusterId, memberId: null } });
      await cluster.awaitPhase(1, "Fenced");
      await cluster.member(1).stop("SIGTERM");
      cluster.start(1);
      await cluster.awaitPhase(1, "Fenced");
      const written = await withClient(cluster.member(0), (client) => putMany(client, "k", 5));
      await awaitCaughtUp(cluster.member(2), cluster.member(0));
      assert.deepEqual(await withClient(cluster.member(2), readAll), written);
      const report = await cluster.awaitPhase(1, "Fenced");
      const other = await cluster.awaitPhase(0, "Running");
      assert.ok(
        (report.lastIndex ?? 0) < (other.lastIndex ?? 0),
        "a fenced member receives no entries",
      );
    });
  });

  it("is alive while it waits for a peer to rebuild it, and during the rebuild", async () => {
    await BootCluster.with(2, async (cluster) => {
      await grow(cluster, 2);
      const member = cluster.member(1);
      const written = await withClient(member, (client) => putMany(client, "k", 300, 200));
      const { memberId } = await cluster.awaitPhase(1, "Running");
      await member.stop("SIGTERM");
      await cluster.member(0).stop("SIGTERM");
      flip(largestTable(storeOf(member.dataDir)), 5_000);
      cluster.start(1, "--corruption-repair");
      const rebuilding = await cluster.awaitReport(1, "is being rebuilt", ({ phase, reason }) => {
        return phase === "Starting" && /^being rebuilt from its peers: .*bucket/.test(reason);
      });
      assert.equal(rebuilding.memberId, memberId);
      assert.equal((await cluster.get(1, "/livez")).status, 200);
      assert.equal((await cluster.get(1, "/ready")).status, 503);
      cluster.start(0);
      await cluster.awaitReady(1);
      assert.deepEqual(await withClient(member, readAll), written);
    });
  });
});
