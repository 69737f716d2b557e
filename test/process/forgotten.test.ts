// @always
/**
 * A member whose disk lacks what it once knew undoes no write, and takes no other member down. The simulation's `mistakes` and
 * `resets` vary the disks and the order of starts.
 */
import assert from "node:assert/strict";
import { cpSync, existsSync, readFileSync, renameSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { makeHandshake } from "../../node/replica/peer/handshake.ts";
import { DataDir } from "../../node/replica/storage/data-dir.ts";
import { OTHER_HISTORY, SUSPENDED } from "../../src/api/boot.ts";
import { Peer } from "../../src/api/gen/methods.ts";
import { condemnRequest, encodeCondemnRequest } from "../../src/api/gen/peer.ts";
import type { Member } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import {
  awaitCaughtUp,
  copyAtOnce,
  moveLeaderTo,
  putMany,
  QUICK,
  readAll,
  STABLE,
  withClient,
  withMembers,
} from "../support/members.ts";
import { ADDS_AT_ONCE } from "../support/upgrade-cluster.ts";
import {
  awaitSeen,
  awaitSidelined,
  grow,
  replaceDisk,
  restart,
  restartAll,
} from "./wrong-disks.ts";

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

/** Sends what `accuser` would send after a comparison of hashes. */
async function condemn(accuser: Member, accused: Member): Promise<void> {
  const identityOf = ({ dataDir }: Member) => new DataDir(dataDir, null).readIdentity();
  const { memberId } = identityOf(accused);
  const handshake = makeHandshake(identityOf(accuser), memberId);
  const request = {
    handshake,
    reason: "its hash differs",
    condemned: [memberId],
    byWitnesses: true,
  };
  await withClient({ endpoint: new URL(accused.peerUrl).host }, (client) =>
    client.send(Peer.condemn.path, encodeCondemnRequest(condemnRequest(request))),
  );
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
      // These two get many chances to elect a leader.
      const startQuick = (member: Member): void =>
        member.start(cluster.initialCluster, "new", QUICK);
      startQuick(lagging);
      const assertSuspended = async (): Promise<void> => {
        startQuick(victim);
        await awaitSidelined(victim, SUSPENDED);
        await sleep(2_000); // several election timeouts
        assert.equal(await lagging.healthy(), false);
        await victim.stop("SIGTERM");
      };

      await assertSuspended();
      rmSync(victim.dataDir, { recursive: true });
      const joining = (): void => victim.start(cluster.initialCluster, "existing", STABLE);
      await assertRefused(victim, joining, FORGOTTEN);
      rmSync(victim.dataDir, { recursive: true, force: true });
      renameSync(older, victim.dataDir);
      await assertSuspended();
      // The next peer that it meets may know nothing, so the member remembers.
      await lagging.stop("SIGKILL");
      await assertSuspended();

      rmSync(victim.dataDir, { recursive: true });
      renameSync(own, victim.dataDir);
      cluster.restart(lagging);
      await restart(cluster, victim);
      assert.equal((await withClient(victim, readAll)).get("new0"), written.get("new0"));
    });
  });

  it("goes on in a majority with empty disks, and keeps out a peer with the other history, whose disk stays intact", async () => {
    const flags = [
      "--corruption-repair",
      "--corrupt-check-time=1s",
      "--feature-gates=InitialCorruptCheck=true",
    ];
    await withMembers(3, flags, async (cluster) => {
      const [returning, majority] = [cluster.member(2), cluster.members.slice(0, 2)];
      const only = await withClient(returning, (client) => putMany(client, "only", 20));
      await awaitSeen(returning);
      await Promise.all(cluster.members.map((member) => member.stop("SIGKILL")));
      for (const member of majority) replaceDisk(member, null);
      await restartAll(cluster, majority);
      const written = await withClient(cluster.member(0), (client) => putMany(client, "new", 30));
      cluster.restart(returning);
      await awaitSidelined(returning, OTHER_HISTORY);
      await assert.rejects(condemn(returning, cluster.member(0)), /different histories/);
      for (const member of majority) await member.stop("SIGKILL");
      await restartAll(cluster, majority);
      for (const member of majority) assert.deepEqual(await withClient(member, readAll), written);

      await returning.stop("SIGTERM");
      assert.equal(existsSync(join(returning.dataDir, "member/damaged")), false);
      returning.start(cluster.initialCluster, "new", [...STABLE, "--force-new-cluster"]);
      await returning.awaitHealthy(60_000);
      assert.deepEqual(await withClient(returning, readAll), only);
    });
  });

  it("catches up on an empty disk from a leader that its flags do not name", async () => {
    await withMembers(2, [ADDS_AT_ONCE], async (cluster) => {
      const [emptied, added] = [cluster.member(1), await grow(cluster)];
      const written = await withClient(added, (client) => putMany(client, "k", 10));
      await moveLeaderTo(cluster, added);
      await emptied.stop("SIGTERM");
      replaceDisk(emptied, null);
      await restart(cluster, emptied);
      assert.deepEqual(await withClient(emptied, readAll), written);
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

  it("is suspended with an empty disk by a peer that appears later, and has no sighting of it", async () => {
    await withMembers(2, [], async (cluster) => {
      const [peer, wiped] = [cluster.member(0), cluster.member(1)];
      await until("both have published their client URLs", 60_000, async () => {
        const list = await withClient(peer, (client) => client.call("Cluster/MemberList", {}));
        return JSON.stringify(list).includes(wiped.clientUrl);
      });
      await withClient(peer, (client) => putMany(client, "k", 1));
      for (const member of [peer, wiped]) await member.stop("SIGTERM");
      rmSync(join(peer.dataDir, "member/SEEN"));
      rmSync(wiped.dataDir, { recursive: true });
      rmSync(wiped.logFile);
      cluster.restart(wiped);
      await until("it runs alone", 90_000, () => wiped.hasLogged("peer is unreachable"));
      cluster.restart(peer);
      await awaitSidelined(wiped, SUSPENDED);
    });
  });
});
