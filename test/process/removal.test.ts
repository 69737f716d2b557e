/** Removal of members: the leader, a follower, one of two, the last one, and one that is down. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { FailoverClient, type Fields, MemberClient } from "../support/client.ts";
import type { Cluster, Member } from "../support/cluster.ts";
import { recordTiming } from "../support/timings.ts";
import { until } from "../support/tools.ts";
import {
  ask,
  awaitLeader,
  changeMembers,
  idOf,
  statusFields,
  withMembers,
} from "../support/members.ts";

/** Long, so that a pause for an election differs from one of a busy machine. */
const ELECTION_MS = 2_000;
const SLOW_ELECTIONS = [`--election-timeout=${ELECTION_MS}`];
const REJECTED = /re-configuration failed due to not enough started members/;
const ENDED = /"reason":"the member has been removed from the cluster"/;

async function remove(via: Member, id: string): Promise<number> {
  const answer = await changeMembers(via, "MemberRemove", { ID: id });
  return (answer["members"] as Fields[]).length;
}

/** Waits until the process of a removed member has ended by itself, with the reason in its log. */
async function awaitEnd(member: Member): Promise<void> {
  await until(`${member.name} has ended`, 30_000, () => !member.running);
  assert.match(member.logTail(), ENDED);
  assert.match(member.logTail(), /start script.*'-f member\/snap\/db'.*\n$/);
  assert.doesNotMatch(member.logTail(), /"level":"(error|fatal)"/);
}

/** The longest time between two acknowledged puts while `act` runs. */
async function longestPause(members: readonly Member[], act: () => Promise<void>): Promise<number> {
  const client = new FailoverClient(members.map((member) => member.endpoint));
  let longest = 0;
  let stop = false;
  const put = { key: Buffer.from("pause"), value: Buffer.from("x") };
  await client.call("KV/Put", put);
  const writer = (async () => {
    let last = performance.now();
    while (!stop) {
      await client.call("KV/Put", put);
      const now = performance.now();
      longest = Math.max(longest, now - last);
      last = now;
    }
  })();
  await act();
  await new Promise((resolve) => setTimeout(resolve, 2 * ELECTION_MS));
  stop = true;
  await writer;
  client.close();
  return longest;
}

function others(cluster: Cluster, ...gone: readonly Member[]): [Member, Member] {
  const [one, two] = cluster.members.filter((member) => !gone.includes(member));
  assert.ok(one !== undefined && two !== undefined);
  return [one, two];
}

describe("a member that is removed", () => {
  it("ends even if it led, and the others serve on, until the last one, which cannot be removed", async () => {
    await withMembers(3, SLOW_ELECTIONS, async (cluster) => {
      const leader = await awaitLeader(cluster);
      const stay = others(cluster, leader);
      const leaderId = await idOf(leader);
      const pause = await longestPause(stay, async () => {
        assert.equal(await remove(leader, leaderId), 2);
        await awaitEnd(leader);
      });
      recordTiming("pause when the leader is removed", pause);

      // Two members are left, and the leader is removed again.
      const second = await awaitLeader(cluster, leader);
      const last = stay[0] === second ? stay[1] : stay[0];
      assert.equal(await remove(last, await idOf(second)), 1);
      await awaitEnd(second);
      const client = new MemberClient(last.endpoint);
      await client.call("KV/Put", { key: Buffer.from("alone"), value: Buffer.from("v") });

      const id = await idOf(last);
      await assert.rejects(client.call("Cluster/MemberRemove", { ID: id }), REJECTED);
      await client.call("KV/Put", { key: Buffer.from("alone"), value: Buffer.from("w") });
      client.close();
    });
  });

  it("as a follower ends without an election, with two members left and then with one", async () => {
    await withMembers(3, SLOW_ELECTIONS, async (cluster) => {
      const leader = await awaitLeader(cluster);
      const [follower, other] = others(cluster, leader);
      const followerId = await idOf(follower);
      const { raftTerm } = await statusFields(leader);
      const pause = await longestPause([leader, other], async () => {
        assert.equal(await remove(follower, followerId), 2);
        await awaitEnd(follower);
      });
      recordTiming("pause when a follower is removed", pause);
      assert.equal((await statusFields(leader))["raftTerm"], raftTerm, "there was no election");
      assert.equal((await awaitLeader(cluster, follower)).name, leader.name);
      assert.equal(await remove(other, await idOf(other)), 1);
      await awaitEnd(other);
      await ask(leader, "KV/Put", { key: Buffer.from("k") });
    });
  });

  it("is not needed by the last one, which is killed right after its end", async () => {
    await withMembers(2, [], async (cluster) => {
      const leader = await awaitLeader(cluster);
      const removed = cluster.members.find((member) => member !== leader) ?? assert.fail();
      assert.equal(await remove(leader, await idOf(removed)), 1);
      await awaitEnd(removed);
      await leader.stop("SIGKILL");
      cluster.restart(leader);
      await until("the last one serves", 60_000, () =>
        ask(leader, "KV/Put", { key: Buffer.from("k") })
          .then(() => true)
          .catch(() => false),
      );
    });
  });

  it("while it is down ends when it comes back, since the others reject it", async () => {
    await withMembers(3, [], async (cluster) => {
      const leader = await awaitLeader(cluster);
      const [away] = others(cluster, leader);
      const id = await idOf(away);
      await away.stop("SIGKILL");
      assert.equal(await remove(leader, id), 2);
      cluster.restart(away);
      await awaitEnd(away);
      await ask(leader, "KV/Put", { key: Buffer.from("k") });
    });
  });

  it("cannot be the last one, even with --strict-reconfig-check=false", async () => {
    await withMembers(1, ["--strict-reconfig-check=false"], async (cluster) => {
      const only = cluster.member(0);
      const id = await idOf(only);
      await assert.rejects(remove(only, id), REJECTED);
      await ask(only, "KV/Put", { key: Buffer.from("k") });
    });
  });
});
