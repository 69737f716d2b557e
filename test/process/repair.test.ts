// @always
/** A member with a damaged store or log is rebuilt from its peers, and keeps its id. */
import assert from "node:assert/strict";
import { readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";

import { assertSameData } from "../support/checker.ts";
import type { Cluster, Member } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import { firstValueFile, flip, largestTable, storeOf } from "../support/damage.ts";
import {
  awaitCaughtUp,
  awaitLeader,
  changeMembers,
  leaderFirst,
  putMany,
  readAll,
  STABLE,
  withClient,
  withMembers,
} from "../support/members.ts";

async function awaitRebuilt(
  cluster: Cluster,
  member: Member,
  written: ReadonlyMap<string, string>,
) {
  await member.awaitLogged("rebuilt this member from its peers");
  await awaitWhole(cluster, member, written);
}

async function awaitWhole(cluster: Cluster, member: Member, written: ReadonlyMap<string, string>) {
  await member.awaitHealthy();
  await awaitCaughtUp(member, await awaitLeader(cluster));
  assert.deepEqual(await withClient(member, readAll), written);
  await assertSameData(cluster.members);
}

/** Waits until the values have left the member's memory. A defragmentation commits and flushes them. */
async function awaitStored(member: Member, written: ReadonlyMap<string, string>): Promise<void> {
  await withClient(member, async (client) => {
    assert.deepEqual(await readAll(client), written);
    await client.call("Maintenance/Defragment", {}, 20_000);
  });
}

describe("a damaged member", () => {
  it("with a damaged store is rebuilt when it starts", async () => {
    await withMembers(3, ["--corruption-repair"], async (cluster) => {
      const written = await withClient(cluster.member(0), (client) =>
        putMany(client, "k", 300, 200),
      );
      const member = cluster.member(1);
      await member.stop("SIGTERM");
      flip(largestTable(storeOf(member.dataDir)), 5_000);
      cluster.restart(member);
      await awaitRebuilt(cluster, member, written);
    });
  });

  it("with a changed, a shortened or a missing value file is rebuilt, and returns no wrong value", async () => {
    await withMembers(3, ["--corruption-repair", "--scrub-interval=1s"], async (cluster) => {
      const [changed, shortened, missing] = [
        cluster.member(0),
        cluster.member(1),
        cluster.member(2),
      ];
      const written = await withClient(changed, (client) => putMany(client, "k", 100, 3_000));

      await awaitStored(changed, written);
      flip(firstValueFile(storeOf(changed.dataDir)), 5_000);
      assert.deepEqual(await withClient(changed, readAll).catch(() => written), written);
      await awaitRebuilt(cluster, changed, written);

      await awaitStored(shortened, written);
      await shortened.stop("SIGTERM");
      truncateSync(firstValueFile(storeOf(shortened.dataDir)), 100_000);
      cluster.restart(shortened);
      await awaitRebuilt(cluster, shortened, written);

      // Only the scrub can find this.
      await awaitStored(missing, written);
      rmSync(firstValueFile(storeOf(missing.dataDir)));
      await awaitRebuilt(cluster, missing, written);
    });
  });

  it("that sends a snapshot finds its damage, and the peer gets the data from another", async () => {
    const flags = ["--corruption-repair", "--scrub-interval=0", "--strict-reconfig-check=false"];
    await withMembers(3, [...STABLE, ...flags], async (cluster) => {
      const leader = await awaitLeader(cluster);
      const written = await withClient(leader, (client) => putMany(client, "k", 100, 3_000));
      await awaitStored(leader, written);
      flip(firstValueFile(storeOf(leader.dataDir)), 5_000);
      const added = await cluster.prepareMember();
      await changeMembers(leader, "MemberAdd", { peerURLs: [added.peerUrl] });
      cluster.join(added);
      await added.awaitHealthy(60_000);
      assert.deepEqual(await withClient(added, readAll), written);
      await awaitRebuilt(cluster, leader, written);
    });
  });

  it("with a damaged log is rebuilt when it starts", async () => {
    await withMembers(3, ["--corruption-repair"], async (cluster) => {
      const written = await withClient(cluster.member(0), (client) =>
        putMany(client, "k", 300, 200),
      );
      const member = cluster.member(2);
      await member.stop("SIGTERM");
      flip(join(member.dataDir, "member", "wal", "0000000000000001.wal"), 4096 * 3 + 50);
      cluster.restart(member);
      await awaitRebuilt(cluster, member, written);
    });
  });

  it("with a log that lost acknowledged entries is suspended until it has caught up", async () => {
    await withMembers(3, [...STABLE, "--corruption-repair"], async (cluster) => {
      const [leader, member] = await leaderFirst(cluster);
      const written = await withClient(leader, (client) => putMany(client, "k", 100, 200));
      await awaitCaughtUp(member, leader);
      await member.stop("SIGKILL");
      const path = join(member.dataDir, "member", "wal", "0000000000000001.wal");
      const bytes = readFileSync(path);
      // Like a disk that lost its last writes: the log itself looks complete.
      const end = bytes.length - 4096 * 4;
      const last = bytes.findLastIndex((byte) => byte !== 0);
      writeFileSync(path, bytes.fill(0, Math.min(end, Math.floor(last / 4096 - 5) * 4096)));
      cluster.restart(member);
      await member.awaitLogged(/suspended the vote[^]*votes again/);
      await awaitWhole(cluster, member, written);
    });
  });

  it("without --corruption-repair ends with an error that names the damage and the remedy", async () => {
    await withMembers(3, [], async (cluster) => {
      await withClient(cluster.member(0), (client) => putMany(client, "k", 50, 200));
      const member = cluster.member(1);
      await member.stop("SIGTERM");
      flip(join(member.dataDir, "member", "wal", "0000000000000001.wal"), 4096 * 2 + 50);
      cluster.restart(member);
      await until("it ends", 20_000, () => !member.running);
      assert.match(
        member.logTail(),
        /quorate: log file 0000000000000001.wal offset 8192: .*: start it with --corruption-repair/,
      );
    });
  });

  it("without peers ends with an error that names the damage and the remedy", async () => {
    await withMembers(1, ["--corruption-repair"], async (cluster) => {
      const member = cluster.member(0);
      await withClient(member, (client) => putMany(client, "k", 50, 200));
      await member.stop("SIGTERM");
      flip(largestTable(storeOf(member.dataDir)), 2_000);
      cluster.restart(member);
      await until("it ends", 20_000, () => !member.running);
      assert.match(member.logTail(), /quorate: .*bucket.*: there is no peer .*restore a snapshot/);
    });
  });
});
