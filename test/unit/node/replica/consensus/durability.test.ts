/** What the Raft loop may do only once its log is on disk, and what it must find there later. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { collectGarbage } from "../../../../../src/process/collect-garbage.ts";
import { id, index, term } from "../../../src/raft/member.ts";
import { state } from "../../../../model/simulation/wal-harness.ts";
import { Cluster, type Member } from "./loop-member.ts";

/** The follower has missed twelve large entries, and gets all of them with the next ticks. */
async function withBacklog(): Promise<{ cluster: Cluster; leader: Member; follower: Member }> {
  const cluster = await Cluster.of(3);
  const [leader, follower] = [await cluster.elect(0), cluster.member(1)];
  cluster.isolate(follower);
  for (let at = 0; at < 12; at++) {
    leader.put("key", "v".repeat(20_000));
    await cluster.settle();
  }
  cluster.heal();
  return { cluster, leader, follower };
}

describe("a member", () => {
  it("sends its vote only once it is durable", async () => {
    const cluster = await Cluster.of(2);
    await cluster.withHeldDisk(cluster.member(1), async () => {
      assert.equal((await cluster.elect(0)).loop.softState.role, "candidate");
    });
    assert.equal(cluster.member(0).loop.softState.role, "leader");
    await cluster.close();
  });

  for (const [at, role] of ["leader", "follower"].entries()) {
    it(`counts for an entry only once it is durable, as the ${role}`, async () => {
      const cluster = await Cluster.of(2);
      const leader = await cluster.elect(0);
      const versions = (): number[] => cluster.members.map((member) => member.version("key"));
      await cluster.withHeldDisk(cluster.member(at), async () => {
        leader.put("key");
        await cluster.settle();
        assert.deepEqual(versions(), [0, 0]);
      });
      assert.deepEqual(versions(), [1, 1]);
      await cluster.close();
    });
  }

  it("applies a batch of large entries in several cycles, so that the first replies leave early", async () => {
    const { cluster, follower } = await withBacklog();
    await cluster.tick(2);
    assert.deepEqual([follower.version("key"), follower.appliedInCycleMax], [12, 4]);
    await cluster.close();
  });

  it("applies more in a cycle if other work makes its cycles so long that it falls behind", async () => {
    const { cluster, follower } = await withBacklog();
    follower.onCycleEnd = () => (cluster.nowMs += 200);
    await cluster.tick(2);
    assert.deepEqual([follower.version("key"), follower.appliedInCycleMax], [12, 8]);
    await cluster.close();
  });

  it("frees applied entries although others still wait, as they always do under load", async () => {
    const { cluster, leader, follower } = await withBacklog();
    const sent: WeakRef<object>[] = [];
    cluster.onMessage = (message) => {
      if (message.kind === "append" && message.to === follower.id)
        sent.push(...message.entries.map((entry) => new WeakRef(entry)));
    };
    follower.onCycleEnd = () => {
      if (follower.version("key") === 8) follower.loop.stop();
    };
    await cluster.tick(2);
    leader.raft.trim(0);
    collectGarbage();
    assert.equal(sent.filter((entry) => entry.deref() !== undefined).length, 4);
    await cluster.close();
  });

  it("keeps the vote with which it was started", async () => {
    const cluster = await Cluster.of(3, state(1, 3, 1));
    const { loop, raft } = cluster.member(0);
    const envelope = { from: id(2), to: id(1), term: term(1) };
    loop.receive({
      kind: "vote",
      ...envelope,
      lastIndex: index(1),
      lastTerm: term(1),
      transfer: false,
    });
    assert.equal(raft.status().vote, id(3));
    await cluster.close();
  });

  it("begins its log after a snapshot that it installs", async () => {
    const cluster = await Cluster.of(2);
    await cluster.elect(0);
    const follower = cluster.member(1);
    cluster.isolate(follower);
    follower.onSnapshot = () => {};
    const membership = { voters: [id(1), id(2)], learners: [] };
    const position = { index: index(10), term: term(2), membership };
    follower.loop.receive({ kind: "snapshot", from: id(1), to: id(2), term: term(2), position });
    await cluster.settle();
    assert.deepEqual([follower.wal.firstIndex(), follower.wal.lastIndex()], [11, 10]);
    await cluster.close();
  });
});
