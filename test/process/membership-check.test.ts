/** Membership changes while a member is down: every member rejects a change that would lose the quorum. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import type { Fields } from "../support/client.ts";
import { type Member, refusingEndpoint } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import {
  awaitCaughtUp,
  changeMembers,
  idOf,
  leaderFirst,
  withClient,
  withMembers,
} from "../support/members.ts";

const UNHEALTHY = /etcdserver: unhealthy cluster/;

function ask(member: Member, name: string, request: Fields): Promise<Fields> {
  return withClient(member, (client) => client.call(`Cluster/${name}`, request, 10_000));
}

function put(member: Member): Promise<Fields> {
  return withClient(member, (client) => client.call("KV/Put", { key: Buffer.from("k") }, 10_000));
}

async function memberIds(member: Member): Promise<string[]> {
  const { members } = (await ask(member, "MemberList", {})) as { members: Fields[] };
  return members.map((each) => String(each["ID"]));
}

/** Adds a peer URL that exists already. This is checked last, so its error proves that all other checks have passed. */
async function awaitHealthy(member: Member): Promise<void> {
  const taken = changeMembers(member, "MemberAdd", { peerURLs: [member.peerUrl] });
  await assert.rejects(taken, /Peer URLs already exists/);
}

describe("a change of membership", () => {
  it("is rejected by the leader and by followers while it would lose the quorum", async () => {
    await withMembers(3, [], async (cluster) => {
      const [leader, follower, down] = await leaderFirst(cluster);
      const [leaderId, followerId, downId] = [
        await idOf(leader),
        await idOf(follower),
        await idOf(down),
      ];
      for (const target of [leader, follower]) await awaitHealthy(target);
      using refusing = await refusingEndpoint();
      const peerURLs = [`http://${refusing.endpoint}`];

      await down.stop("SIGKILL");
      for (const target of [leader, follower]) {
        await until(`${target.name} has lost the connection`, 30_000, () =>
          target.logTail().includes("peer is unreachable"),
        );
        for (const isLearner of [false, true]) {
          const add = ask(target, "MemberAdd", { peerURLs, isLearner });
          await assert.rejects(add, UNHEALTHY, `${target.name}, learner: ${isLearner}`);
        }
        for (const ID of [leaderId, followerId]) {
          await assert.rejects(ask(target, "MemberRemove", { ID }), UNHEALTHY);
        }
        await ask(target, "MemberUpdate", { ID: downId, peerURLs: [down.peerUrl] });
      }
      await put(follower);

      // A member that has returned counts only after a while, since it may fail again.
      await cluster.bounce(down);
      await assert.rejects(ask(follower, "MemberAdd", { peerURLs }), UNHEALTHY);
      await awaitHealthy(follower);
      await down.stop("SIGKILL");
      await ask(follower, "MemberRemove", { ID: downId });
      assert.deepEqual((await memberIds(leader)).toSorted(), [leaderId, followerId].toSorted());
      await put(follower);
    });
  });

  it("is never rejected as unhealthy in a healthy cluster", async () => {
    await withMembers(3, [], async (cluster) => {
      for (const member of cluster.members) await awaitHealthy(member);
      for (let round = 0; round < 100; round++) {
        for (const member of cluster.members) {
          const add = ask(member, "MemberAdd", { peerURLs: [member.peerUrl] });
          await assert.rejects(add, /Peer URLs already exists/);
        }
      }
    });
  });

  it("sends the clients of a removed member elsewhere, and does not call it a learner", async () => {
    await withMembers(3, [], async (cluster) => {
      const [leader, removed] = await leaderFirst(cluster);
      await awaitHealthy(leader);
      const errors = new Set<string>();
      const stop = new AbortController();
      const asking = withClient(removed, async (client) => {
        const calls = [];
        // Calls overlap, since one that the member has accepted may get no response.
        while (!stop.signal.aborted) {
          for (const name of ["KV/Put", "KV/Range"]) {
            const call = client.call(name, { key: Buffer.from("k") }, 1_000);
            calls.push(call.catch((error: unknown) => errors.add(String(error))));
          }
          await sleep(5);
        }
        await Promise.all(calls);
      });
      try {
        await changeMembers(leader, "MemberRemove", { ID: await idOf(removed) });
        await until("the member has stopped", 30_000, () =>
          /ECONNREFUSED/.test([...errors].join()),
        );
      } finally {
        stop.abort();
        await asking;
      }
      assert.doesNotMatch([...errors].join("\n"), /learner/);
    });
  });

  it("promotes a learner that has caught up, also through a follower, but not one that is down", async () => {
    await withMembers(3, [], async (cluster) => {
      const [leader, follower, other] = await leaderFirst(cluster);
      const learner = await cluster.prepareMember();
      const { member } = (await changeMembers(follower, "MemberAdd", {
        peerURLs: [learner.peerUrl],
        isLearner: true,
      })) as { member: Fields };
      const ID = String(member["ID"]);
      cluster.join(learner);
      await awaitCaughtUp(learner, leader, 60_000);
      const add = ask(learner, "MemberAdd", { peerURLs: [learner.peerUrl] });
      await assert.rejects(add, /rpc not supported for learner/);

      // With one voter and the learner down, only two of four voters would be up.
      await other.stop("SIGKILL");
      await learner.stop("SIGKILL");
      await until("the leader has lost both connections", 30_000, () => {
        return leader.logTail().split("peer is unreachable").length > 2;
      });
      await assert.rejects(ask(follower, "MemberPromote", { ID }), /unhealthy|in sync with leader/);
      await put(follower);

      // With the learner, three of four voters are up.
      cluster.join(learner);
      let members: Fields[] = [];
      await until("the learner is promoted", 60_000, async () => {
        try {
          ({ members } = (await ask(follower, "MemberPromote", { ID })) as { members: Fields[] });
          return true;
        } catch (error) {
          if (/unhealthy|in sync with leader/.test(String(error))) return false;
          throw error;
        }
      });
      assert.equal(members.find((each) => each["ID"] === ID)?.["isLearner"], false);
      await put(follower);
    });
  });
});
