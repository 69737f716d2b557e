/** Which of two histories goes on, when members were added or removed in one of them. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { OTHER_HISTORY } from "../../src/api/boot.ts";
import { Client } from "../../src/client/client.ts";
import { surveyMembers } from "../../src/reports/members.ts";
import { type Member } from "../support/cluster.ts";
import { awaitFinding } from "../support/doctor.ts";
import { until } from "../support/tools.ts";
import {
  changeMembers,
  copyAtOnce,
  idOf,
  putMany,
  readAll,
  withClient,
  withMembers,
} from "../support/members.ts";
import { ADDS_AT_ONCE } from "../support/upgrade-cluster.ts";
import { awaitSeen, awaitSidelined, grow, replaceDisk, restartAll } from "./wrong-disks.ts";

describe("a member that has forgotten", () => {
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
        assert.equal(staying.hasLogged("this member is kept out"), false);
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
        await until(`${member.name} is kept out`, 60_000, () => member.hasLogged("is kept out"));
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
      await until("they have met", 60_000, () => staying.hasLogged("another history"));
      assert.equal(staying.hasLogged("this member is kept out"), false);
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
      await until("the learner serves", 60_000, () => learner.hasLogged("ready to serve"));
      await awaitSeen(learner);
      const voters = [staying, leaving];
      // The learner would otherwise object in time.
      learner.signal("SIGSTOP");
      await Promise.all(voters.map((member) => member.stop("SIGKILL")));
      for (const member of voters) replaceDisk(member, null);
      await restartAll(cluster, voters);
      await changeMembers(staying, "MemberRemove", { ID: await idOf(leaving) });
      learner.signal("SIGCONT");
      await until("they have met", 60_000, () => staying.hasLogged("another history"));
      assert.equal(staying.hasLogged("this member is kept out"), false);
      await staying.awaitHealthy(60_000);
    });
  });

  it("is kept out if it has founded the cluster alone, and does so again on an empty disk", async () => {
    await withMembers(1, [ADDS_AT_ONCE], async (cluster) => {
      const [first, second, third] = [cluster.member(0), await grow(cluster), await grow(cluster)];
      const written = await withClient(first, (client) => putMany(client, "k", 10));
      await first.stop("SIGTERM");
      replaceDisk(first, null);
      cluster.restart(first);
      await until("a peer connects", 90_000, () => first.hasLogged("is kept out"));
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
});
