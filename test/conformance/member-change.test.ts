/** Membership changes while a member is down get the same responses as from etcd, from the leader and from a follower. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ServiceError } from "@grpc/grpc-js";
import { type Fields, findLeader, MemberClient } from "../support/client.ts";
import { type Cluster, type Member, refusingEndpoint } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import { withTwins } from "./support/twins.ts";

/** The member's error for the change; "done" if it succeeded. */
async function answerOf(member: Member, name: string, request: Fields): Promise<string> {
  const client = new MemberClient(member.endpoint);
  try {
    await client.call(`Cluster/${name}`, request);
    return "done";
  } catch (error) {
    return (error as ServiceError).details;
  } finally {
    client.close();
  }
}

async function idOf(member: Member): Promise<string> {
  const client = new MemberClient(member.endpoint);
  const { header } = (await client.call("Maintenance/Status", {})) as { header: Fields };
  client.close();
  return String(header["memberId"]);
}

/** Waits for the expected error when a voter with a known URL is added. The membership never changes. */
async function awaitAnswer(asked: Member, expected: RegExp): Promise<void> {
  await until(`${asked.name} says ${expected.source}`, 60_000, async () => {
    return expected.test(await answerOf(asked, "MemberAdd", { peerURLs: [asked.peerUrl] }));
  });
}

async function answers(cluster: Cluster): Promise<string[]> {
  const leader = await findLeader(cluster.members, 30_000);
  const [follower, down] = cluster.members.filter((member) => member !== leader);
  assert.ok(follower !== undefined && down !== undefined);
  const downId = await idOf(down);
  const living = [await idOf(leader), await idOf(follower)];
  for (const asked of [leader, follower]) await awaitAnswer(asked, /Peer URLs already exists/);
  await down.stop("SIGKILL");
  using refusing = await refusingEndpoint();
  const peerURLs = [`http://${refusing.endpoint}`];
  const said: string[] = [];
  for (const asked of [leader, follower]) {
    await awaitAnswer(asked, /unhealthy cluster/);
    said.push(await answerOf(asked, "MemberAdd", { peerURLs }));
    said.push(await answerOf(asked, "MemberAdd", { peerURLs, isLearner: true }));
    for (const ID of living) said.push(await answerOf(asked, "MemberRemove", { ID }));
    said.push(await answerOf(asked, "MemberRemove", { ID: "99" }));
    const same = { ID: downId, peerURLs: [down.peerUrl] };
    said.push(await answerOf(asked, "MemberUpdate", same));
  }
  said.push(await answerOf(follower, "MemberRemove", { ID: downId }));
  said.push(await answerOf(follower, "MemberAdd", { peerURLs, isLearner: true }));
  return said;
}

describe("membership changes", () => {
  it("are accepted and rejected as by etcd while one of three members is down", async () => {
    await withTwins({ members: 3 }, async (etcd, quorate) => {
      const expected = await answers(etcd);
      assert.ok(expected.includes("done") && expected.includes("etcdserver: unhealthy cluster"));
      assert.deepEqual(await answers(quorate), expected);
    });
  });
});
