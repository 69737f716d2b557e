// @always
/** A member whose disk lacks what it once knew undoes no write, and takes no other member down. */
import assert from "node:assert/strict";
import { cpSync, existsSync, readFileSync, renameSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { makeHandshake } from "../../node/peer/handshake.ts";
import { DataDir } from "../../node/storage/data-dir.ts";
import { ReadOnlyDevice, recoverReadOnly } from "../../node/storage/read-only-log.ts";
import { readSeen } from "../../node/storage/runs.ts";
import { OTHER_HISTORY, SUSPENDED } from "../../src/api/boot.ts";
import { Peer } from "../../src/api/gen/methods.ts";
import { encodeCondemnRequest } from "../../src/api/gen/peer.ts";
import { Client } from "../../src/client/client.ts";
import { surveyMembers } from "../../src/reports/members.ts";
import { Cluster, commandOf, type Member } from "../support/cluster.ts";
import { awaitFinding } from "../support/doctor.ts";
import { until } from "../support/tools.ts";
import { signalTo } from "./client/support.ts";
import { NO_RELEASED_BUILD, unpackReleasedBuild } from "./released-build.ts";
import {
  awaitCaughtUp,
  changeMembers,
  copyAtOnce,
  idOf,
  moveLeaderTo,
  putMany,
  QUICK,
  readAll,
  STABLE,
  withClient,
  withMembers,
} from "./support.ts";
import { ADDS_AT_ONCE } from "./upgrade-cluster.ts";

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

/** Waits until the member runs without serving, for that reason. */
async function awaitSidelined(member: Member, reason: string): Promise<void> {
  await until(`${member.name} reports why it does not serve`, 90_000, async () => {
    assert.ok(member.running, member.logTail());
    assert.equal(await member.healthy(), false, `${member.name} serves`);
    const answer = await fetch(`${member.clientUrl}/ready`).catch(() => null);
    return (await answer?.text()) === `${reason}\n`;
  });
  const read = { key: Buffer.from("k"), serializable: true };
  await assert.rejects(
    withClient(member, (client) => client.call("KV/Range", read)),
    { code: 14, details: reason },
  );
  await assert.rejects(
    withClient(member, (client) => client.call("Cluster/MemberList", { linearizable: true })),
    { code: 14, details: reason },
  );
}

/** Sends what `accuser` would send after a comparison of hashes. */
async function condemn(accuser: Member, accused: Member): Promise<void> {
  const identityOf = ({ dataDir }: Member) => new DataDir(dataDir, null).readIdentity();
  const { memberId } = identityOf(accused);
  const handshake = makeHandshake(identityOf(accuser), memberId);
  const request = { handshake, reason: "its hash differs", condemned: [memberId] };
  await withClient({ endpoint: new URL(accused.peerUrl).host }, (client) =>
    client.send(Peer.condemn.path, encodeCondemnRequest(request)),
  );
}

function hasLogged({ logFile }: Member, text: string): boolean {
  return readFileSync(logFile, "utf8").includes(text);
}

function replaceDisk({ dataDir }: Member, copy: string | null): void {
  rmSync(dataDir, { recursive: true, force: true });
  if (copy !== null) renameSync(copy, dataDir);
}

async function restartAll(cluster: Cluster, members: readonly Member[]): Promise<void> {
  for (const member of members) cluster.restart(member);
  for (const member of members) await member.awaitHealthy(60_000);
}

/** Waits until `witness` has saved that its log is committed, and that all its peers have come as far. */
async function awaitSeen(witness: Member, peers = 2): Promise<void> {
  const { raftIndex } = await withClient(witness, (client) =>
    client.call("Maintenance/Status", {}),
  );
  const directory = new DataDir(witness.dataDir, null);
  await until("it has seen its peers come so far", 60_000, () => {
    const seen = [...readSeen(directory, directory.readIdentity()).sightings.values()];
    return seen.length === peers && seen.every(({ index }) => index >= Number(raftIndex));
  });
  await until(
    "it has saved its commit index",
    60_000,
    () => {
      const { hardState } = recoverReadOnly(new ReadOnlyDevice(directory.wal), null);
      return hardState.commit >= Number(raftIndex);
    },
    200,
  );
}

async function restart(cluster: Cluster, member: Member): Promise<void> {
  cluster.restart(member);
  await member.awaitHealthy();
}

async function grow(cluster: Cluster): Promise<Member> {
  const member = await cluster.prepareMember();
  await changeMembers(cluster.member(0), "MemberAdd", { peerURLs: [member.peerUrl] });
  cluster.join(member);
  await member.awaitHealthy();
  return member;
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
      const assertSuspended = async (): Promise<void> => {
        cluster.restart(victim);
        await awaitSidelined(victim, SUSPENDED);
        await sleep(2_000); // several election timeouts
        assert.equal(await lagging.healthy(), false);
        await victim.stop("SIGTERM");
      };

      await assertSuspended();
      rmSync(victim.dataDir, { recursive: true });
      const joining = (): void => victim.start(cluster.initialCluster, "existing", QUICK);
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

  for (const disks of ["empty disks", "older copies"])
    it(`goes on in a majority with ${disks}, and keeps out a peer with the other history, whose disk stays intact`, async () => {
      const flags = [
        "--corruption-repair",
        "--corrupt-check-time=1s",
        "--feature-gates=InitialCorruptCheck=true",
      ];
      await withMembers(3, flags, async (cluster) => {
        const [returning, majority] = [cluster.member(2), cluster.members.slice(0, 2)];
        for (const member of majority) copyAtOnce(member, `${member.dataDir}.older`);
        const only = await withClient(returning, (client) => putMany(client, "only", 20));
        await awaitSeen(returning);
        await Promise.all(cluster.members.map((member) => member.stop("SIGKILL")));
        for (const member of majority)
          replaceDisk(member, disks === "empty disks" ? null : `${member.dataDir}.older`);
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
        returning.start(cluster.initialCluster, "new", [...QUICK, "--force-new-cluster"]);
        await returning.awaitHealthy(60_000);
        assert.deepEqual(await withClient(returning, readAll), only);
      });
    });

  it("goes on after it has replaced the peer with the other history, and removed another one", async () => {
    await withMembers(3, [ADDS_AT_ONCE], async (cluster) => {
      const [staying, leaving, returning] = [
        cluster.member(0),
        cluster.member(1),
        cluster.member(2),
      ];
      const remove = async (member: Member): Promise<void> => {
        const ID = await idOf(member);
        await member.stop("SIGTERM");
        await staying.awaitHealthy();
        await changeMembers(staying, "MemberRemove", { ID });
        cluster.members.splice(cluster.members.indexOf(member), 1);
        replaceDisk(member, null);
      };
      await awaitSeen(returning);
      await Promise.all(cluster.members.map((member) => member.stop("SIGKILL")));
      for (const member of [staying, leaving]) replaceDisk(member, null);
      await restartAll(cluster, [staying, leaving]);
      cluster.restart(returning);
      await awaitSidelined(returning, OTHER_HISTORY);
      await remove(returning);
      const added = await grow(cluster);
      await remove(leaving);
      // This gives the member several ticks to judge its new membership.
      await added.stop("SIGTERM");
      cluster.join(added);
      await until("the cluster serves", 60_000, () => {
        assert.equal(hasLogged(staying, "this member is kept out"), false);
        return added.healthy();
      });
    });
  });

  it("is kept out in a minority of a grown cluster, even if that minority has removed a voter", async () => {
    await withMembers(3, [ADDS_AT_ONCE], async (cluster) => {
      const minority = cluster.members.slice(0, 2);
      const ID = await idOf(cluster.member(2));
      for (const member of minority) copyAtOnce(member, `${member.dataDir}.older`);
      const added = [await grow(cluster), await grow(cluster)];
      for (const member of added) await awaitSeen(member, 4);
      await Promise.all(cluster.members.map((member) => member.stop("SIGKILL")));
      for (const member of minority) replaceDisk(member, `${member.dataDir}.older`);
      await restartAll(cluster, minority);
      await changeMembers(cluster.member(0), "MemberRemove", { ID });
      // Its log grows past what the others have seen.
      await withClient(cluster.member(0), (client) => putMany(client, "new", 50));
      for (const member of added) cluster.join(member);
      cluster.restart(cluster.member(2));
      for (const member of minority) {
        await until(`${member.name} is kept out`, 60_000, () => hasLogged(member, "is kept out"));
        await awaitSidelined(member, OTHER_HISTORY);
      }
      for (const member of added) await member.awaitHealthy(60_000);
    });
  });

  it("goes on if the peer with the other history returns after another member was replaced", async () => {
    await withMembers(3, [ADDS_AT_ONCE], async (cluster) => {
      const [staying, leaving, returning] = cluster.members as [Member, Member, Member];
      await awaitSeen(returning);
      await Promise.all(cluster.members.map((member) => member.stop("SIGKILL")));
      for (const member of [staying, leaving]) replaceDisk(member, null);
      await restartAll(cluster, [staying, leaving]);
      await grow(cluster);
      await changeMembers(staying, "MemberRemove", { ID: await idOf(leaving) });
      await leaving.stop("SIGTERM");
      cluster.restart(returning);
      await until("they have met", 60_000, () => hasLogged(staying, "another history"));
      assert.equal(hasLogged(staying, "this member is kept out"), false);
      await staying.awaitHealthy(60_000);
      assert.equal(await returning.healthy(), false);
    });
  });

  it("goes on after it has removed voters, although a learner of the other history still runs", async () => {
    await withMembers(2, [ADDS_AT_ONCE], async (cluster) => {
      const [staying, leaving] = [cluster.member(0), cluster.member(1)];
      const learner = await cluster.prepareMember();
      await changeMembers(staying, "MemberAdd", { peerURLs: [learner.peerUrl], isLearner: true });
      cluster.join(learner);
      await until("the learner serves", 60_000, () => hasLogged(learner, "ready to serve"));
      await awaitSeen(learner);
      const voters = [staying, leaving];
      // The learner would otherwise object in time.
      signalTo(learner, "SIGSTOP");
      await Promise.all(voters.map((member) => member.stop("SIGKILL")));
      for (const member of voters) replaceDisk(member, null);
      await restartAll(cluster, voters);
      await changeMembers(staying, "MemberRemove", { ID: await idOf(leaving) });
      signalTo(learner, "SIGCONT");
      await until("they have met", 60_000, () => hasLogged(staying, "another history"));
      assert.equal(hasLogged(staying, "this member is kept out"), false);
      await staying.awaitHealthy(60_000);
    });
  });

  it("catches up from the newest of three copies that were taken at different times, and votes again", async () => {
    await withMembers(3, STABLE, async (cluster) => {
      const [newest, older] = [cluster.member(2), cluster.members.slice(0, 2)];
      for (const member of older) {
        copyAtOnce(member, `${member.dataDir}.older`);
        await withClient(newest, (client) => putMany(client, member.name, 10));
      }
      const written = await withClient(newest, readAll);
      await awaitSeen(newest);
      await Promise.all(cluster.members.map((member) => member.stop("SIGKILL")));
      for (const member of older) replaceDisk(member, `${member.dataDir}.older`);
      truncateSync(newest.logFile);
      cluster.restart(newest);
      await until("it runs alone", 90_000, () => hasLogged(newest, "peer is unreachable"));
      await restartAll(cluster, older);
      await newest.stop("SIGTERM");
      for (const member of older) {
        await member.awaitHealthy(60_000);
        assert.deepEqual(await withClient(member, readAll), written);
      }
    });
  });

  it("returns with the data if the disks are emptied one at a time", async () => {
    await withMembers(3, [], async (cluster) => {
      const written = await withClient(cluster.member(0), (client) => putMany(client, "k", 10));
      for (const member of cluster.members) {
        await member.stop("SIGTERM");
        replaceDisk(member, null);
        await restartAll(cluster, [member]);
        assert.deepEqual(await withClient(member, readAll), written);
      }
    });
  });

  it("is kept out if it has founded the cluster alone, and does so again on an empty disk", async () => {
    await withMembers(1, [ADDS_AT_ONCE], async (cluster) => {
      const [first, second, third] = [cluster.member(0), await grow(cluster), await grow(cluster)];
      const written = await withClient(first, (client) => putMany(client, "k", 10));
      await first.stop("SIGTERM");
      replaceDisk(first, null);
      cluster.restart(first);
      await until("a peer connects", 90_000, () => hasLogged(first, "is kept out"));
      await awaitSidelined(first, OTHER_HISTORY);
      const { cause } = await awaitFinding([`--endpoints=${cluster.endpoints}`], "differs", "m0");
      assert.match(cause, /is kept out/);
      const all = new Client({ endpoints: cluster.members.map(({ endpoint }) => endpoint) });
      const { reached, unreached } = await surveyMembers(all).finally(() => all.close());
      assert.equal(reached.length + unreached.length, 3, "its own member list has only itself");
      for (const member of [second, third]) {
        await member.awaitHealthy();
        assert.deepEqual(await withClient(member, readAll), written);
      }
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

  it(
    "goes on in a majority with empty disks when a peer of an earlier release returns",
    { skip: NO_RELEASED_BUILD },
    async () => {
      using released = unpackReleasedBuild("743dfa22");
      await using cluster = await Cluster.prepare({ product: "quorate", members: 3, flags: QUICK });
      const [returning, majority] = [cluster.member(2), cluster.members.slice(0, 2)];
      returning.command = released.command;
      await restartAll(cluster, cluster.members);
      await withClient(returning, (client) => putMany(client, "only", 20));
      await Promise.all(cluster.members.map((member) => member.stop("SIGTERM")));
      for (const member of majority) replaceDisk(member, null);
      await restartAll(cluster, majority);
      const written = await withClient(cluster.member(0), (client) => putMany(client, "new", 30));
      cluster.restart(returning);
      for (const member of majority)
        await until("they have met", 90_000, () => hasLogged(member, "another history"));
      for (const member of majority) await member.stop("SIGTERM");
      await restartAll(cluster, majority);
      for (const member of majority) assert.deepEqual(await withClient(member, readAll), written);
      assert.equal(await returning.healthy(), false);
    },
  );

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
    "is suspended with an empty disk by a peer of an earlier release that appears later",
    { skip: NO_RELEASED_BUILD },
    async () => {
      using released = unpackReleasedBuild("ca9daa4");
      await using cluster = await Cluster.start({
        product: "quorate",
        command: released.command,
        members: 2,
        flags: QUICK,
      });
      const [peer, wiped] = [cluster.member(0), cluster.member(1)];
      await until("both have published their client URLs", 60_000, async () => {
        const list = await withClient(peer, (client) => client.call("Cluster/MemberList", {}));
        return JSON.stringify(list).includes(wiped.clientUrl);
      });
      await withClient(peer, (client) => putMany(client, "k", 1));
      for (const member of [peer, wiped]) await member.stop("SIGTERM");
      rmSync(wiped.dataDir, { recursive: true });
      rmSync(wiped.logFile);
      wiped.command = commandOf("quorate");
      cluster.restart(wiped);
      await until("it runs alone", 90_000, () => hasLogged(wiped, "peer is unreachable"));
      cluster.restart(peer);
      await awaitSidelined(wiped, SUSPENDED);
    },
  );
});
