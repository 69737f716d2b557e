/** A member that restarts never answers from before what it has acknowledged, and serves what it can without a quorum. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import type { Cluster, Member } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import { ask, leaderFirst, revisionOf, statusFields, withMembers } from "../support/members.ts";

const KEY = Buffer.from("key");
const TIMEOUT_MS = 30_000;
/** Several times as long as a member waits before it saves its commit index. */
const IDLE_MS = 2_000;

function put(member: Member, timeoutMs = TIMEOUT_MS): Promise<number> {
  return ask(member, "KV/Put", { key: KEY, value: KEY }, timeoutMs).then(revisionOf);
}

function read(member: Member, timeoutMs = TIMEOUT_MS): Promise<number> {
  return ask(member, "KV/Range", { key: KEY, serializable: true }, timeoutMs).then(revisionOf);
}

async function restart(cluster: Cluster, member: Member): Promise<void> {
  cluster.restart(member);
  await until(`${member.name} reports its status`, 90_000, () =>
    statusFields(member).then(Boolean, () => false),
  );
}

describe("a member that restarts without a quorum", () => {
  it("answers probes and diagnosis after a crash, but no read from before its last write", async () => {
    await withMembers(3, [], async (cluster) => {
      const member = cluster.member(0);
      const acknowledged = await put(member);
      await cluster.kill();
      const assertNotOlder = async (): Promise<void> =>
        assert.equal(await read(member, 500).catch(() => acknowledged), acknowledged);

      await restart(cluster, member);
      await assertNotOlder();
      assert.equal((await fetch(`http://${member.endpoint}/livez`)).status, 200);
      await ask(member, "Cluster/MemberList", {}, TIMEOUT_MS);
      // A shutdown does not make up for the crash.
      await member.stop("SIGTERM");
      await restart(cluster, member);
      await assertNotOlder();

      await restart(cluster, cluster.member(1));
      assert.equal(await read(member), acknowledged);
    });
  });

  it("serves serializable reads after an idle crash, and after a shutdown with uncommitted entries", async () => {
    await withMembers(3, [], async (cluster) => {
      const [leader, follower, other] = await leaderFirst(cluster);
      const acknowledged = await put(follower);
      await sleep(IDLE_MS);
      await Promise.all([follower, other].map((member) => member.stop("SIGKILL")));
      await assert.rejects(put(leader, 500));
      await leader.stop("SIGTERM");

      for (const member of [leader, follower]) {
        await restart(cluster, member);
        assert.equal(await read(member), acknowledged);
        await member.stop("SIGKILL");
      }
    });
  });
});
