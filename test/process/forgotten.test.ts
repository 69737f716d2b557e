/** A member whose disk lacks what it once knew is refused, even by a peer that lags and has restarted. */
import assert from "node:assert/strict";
import { cpSync, existsSync, readFileSync, renameSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster, commandOf, Member } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import { NO_RELEASED_BUILD, unpackReleasedBuild } from "./released-build.ts";
import {
  awaitCaughtUp,
  copyAtOnce,
  putMany,
  QUICK,
  readAll,
  withClient,
  withMembers,
} from "./support.ts";

const FORGOTTEN = /has already been bootstrapped.*'member remove [0-9a-f]+' and 'member add'/;

async function assertRefused(member: Member, start: () => void, reason: RegExp): Promise<void> {
  truncateSync(member.logFile);
  start();
  await until(`${member.name} ends`, 90_000, async () => {
    assert.equal(await member.healthy(), false, `${member.name} serves`);
    return !member.running;
  });
  assert.match(readFileSync(member.logFile, "utf8"), reason);
}

async function restart(cluster: Cluster, member: Member): Promise<void> {
  cluster.restart(member);
  await member.awaitHealthy();
}

describe("a member that has forgotten", () => {
  it("forms no quorum with a lagging peer from an empty disk or an older copy, and returns with its own disk", async () => {
    await withMembers(3, [], async (cluster) => {
      const [intact, victim, lagging] = [cluster.member(0), cluster.member(1), cluster.member(2)];
      const [older, own] = [join(cluster.folder, "older"), join(cluster.folder, "own")];
      await victim.stop("SIGTERM");
      cpSync(victim.dataDir, older, { recursive: true });
      await restart(cluster, victim);
      await withClient(victim, (client) => putMany(client, "old", 1));
      await awaitCaughtUp(lagging, victim, 60_000);
      await lagging.stop("SIGTERM");
      await intact.awaitHealthy();
      const written = await withClient(intact, (client) => putMany(client, "new", 1));
      await Promise.all([intact.stop("SIGKILL"), victim.stop("SIGKILL")]);
      renameSync(victim.dataDir, own);
      cluster.restart(lagging);

      await assertRefused(victim, () => cluster.restart(victim), FORGOTTEN);
      rmSync(victim.dataDir, { recursive: true });
      const joining = (): void => victim.start(cluster.initialCluster, "existing", QUICK);
      await assertRefused(victim, joining, FORGOTTEN);
      rmSync(victim.dataDir, { recursive: true, force: true });
      renameSync(older, victim.dataDir);
      await assertRefused(victim, () => cluster.restart(victim), FORGOTTEN);
      // The next peer that it meets may know nothing, so the member remembers.
      await lagging.stop("SIGKILL");
      await assertRefused(victim, () => cluster.restart(victim), FORGOTTEN);

      rmSync(victim.dataDir, { recursive: true });
      renameSync(own, victim.dataDir);
      cluster.restart(lagging);
      await restart(cluster, victim);
      assert.equal((await withClient(victim, readAll)).get("new0"), written.get("new0"));
    });
  });

  it("is not brought down by a peer with a newer copy, which ends and is not rebuilt", async () => {
    await withMembers(3, ["--corruption-repair"], async (cluster) => {
      const [newer, older] = [cluster.member(2), cluster.members.slice(0, 2)];
      for (const member of older) copyAtOnce(member, `${member.dataDir}.older`);
      await withClient(newer, (client) => putMany(client, "only", 20));
      await newer.stop("SIGTERM");
      // As in a snapshot of the volume that was taken before this file was saved again.
      rmSync(join(newer.dataDir, "member/SEEN"));
      for (const member of older) await member.stop("SIGKILL");
      for (const member of older) {
        rmSync(member.dataDir, { recursive: true });
        renameSync(`${member.dataDir}.older`, member.dataDir);
        cluster.restart(member);
      }
      for (const member of older) await member.awaitHealthy(60_000);
      cluster.restart(newer);
      await until(
        "a member ends",
        90_000,
        async () => await Promise.resolve(cluster.members.some(({ running }) => !running)),
      );
      assert.deepEqual(
        cluster.members.map(({ running }) => running),
        [true, true, false],
      );
      assert.match(newer.logTail().slice(-2_048), /the only copy of acknowledged writes/);
      assert.equal(existsSync(join(newer.dataDir, "member/REPAIR")), false);
    });
  });

  it("returns with --unsafe-no-fsync after a power cut that has taken the end of every log", async () => {
    await withMembers(3, ["--unsafe-no-fsync"], async (cluster) => {
      const { members } = cluster;
      const copyOf = ({ dataDir }: Member): string => `${dataDir}.durable`;
      for (const member of members) copyAtOnce(member, copyOf(member));
      await withClient(cluster.member(0), (client) => putMany(client, "lost", 50));
      await sleep(3_000); // members tell each other once a second how far they are
      await Promise.all(members.map((member) => member.stop("SIGTERM")));
      for (const member of members) {
        // This file is synced whatever the flag says.
        cpSync(join(member.dataDir, "member/SEEN"), join(copyOf(member), "member/SEEN"));
        rmSync(member.dataDir, { recursive: true });
        renameSync(copyOf(member), member.dataDir);
        cluster.restart(member);
      }
      await Promise.all(members.map((member) => member.awaitHealthy(60_000)));
    });
  });

  it(
    "is refused with an empty disk by a peer of an earlier release that appears later",
    { skip: NO_RELEASED_BUILD },
    async () => {
      const released = unpackReleasedBuild("ca9daa4");
      const cluster = await Cluster.start({
        product: "quorate",
        command: released.command,
        members: 2,
        flags: QUICK,
      });
      const [peer, before] = [cluster.member(0), cluster.member(1)];
      const ports = [before.clientUrl, before.peerUrl].map((url) => Number(new URL(url).port));
      const wiped = new Member("m1", cluster.folder, ports, commandOf("quorate"));
      cluster.members.push(wiped);
      try {
        await until("both have published their client URLs", 60_000, async () => {
          const list = await withClient(peer, (client) => client.call("Cluster/MemberList", {}));
          return JSON.stringify(list).includes(before.clientUrl);
        });
        await withClient(peer, (client) => putMany(client, "k", 1));
        for (const member of [peer, before]) await member.stop("SIGTERM");
        rmSync(wiped.dataDir, { recursive: true });
        rmSync(wiped.logFile);
        cluster.restart(wiped);
        await until("it runs alone", 90_000, () => wiped.logTail().includes("peer is unreachable"));
        await assertRefused(wiped, () => cluster.restart(peer), FORGOTTEN);
      } finally {
        await cluster.stop();
        released.remove();
      }
    },
  );
});
