import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Cluster } from "./cluster.ts";
import { id, Member } from "./member.ts";

/** Gives the member an empty disk, and tells every member. */
function wipe(cluster: Cluster, number: number): void {
  const before = cluster.at(number);
  const wiped = new Member(before.id, before.options);
  cluster.members.set(number, wiped);
  for (const member of before.status.suspended)
    wiped.raft.step({ kind: "suspension", member, isSuspended: true });
  for (const { raft } of cluster.members.values())
    raft.step({ kind: "suspension", member: before.id, isSuspended: true });
}

function wins(cluster: Cluster, number: number): boolean {
  cluster.at(number).raft.step({ kind: "campaign" });
  cluster.settle();
  return cluster.at(number).status.role === "leader";
}

describe("a suspended member (raft-26)", () => {
  it("elects no leader that lacks what it has forgotten, but helps the one that has it", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    cluster.isolate(3);
    cluster.at(1).propose("acknowledged");
    cluster.settle();
    cluster.heal();
    for (const member of cluster.members.values()) member.restart();
    wipe(cluster, 2);
    cluster.settle();
    assert.equal(wins(cluster, 3), false);
    wipe(cluster, 3);
    assert.equal(wins(cluster, 3), false);
    assert.equal(wins(cluster, 1), true);
    assert.match(cluster.at(2).logText(), /acknowledged/);
    assert.equal(cluster.at(1).status.commit, cluster.at(1).status.lastIndex);
  });

  it("commits nothing and confirms no read with its leader alone, which steps down", () => {
    const cluster = new Cluster(3, { config: { checkQuorum: true } });
    cluster.elect(1);
    const leader = cluster.at(1);
    const { commit } = leader.status;
    cluster.isolate(3);
    wipe(cluster, 2);
    leader.propose("unsafe");
    leader.raft.step({ kind: "read", request: 1 });
    cluster.tick(2);
    assert.match(cluster.at(2).logText(), /unsafe/);
    assert.equal(leader.status.commit, commit);
    assert.deepEqual(leader.reads, []);
    cluster.tick(30);
    assert.notEqual(leader.status.role, "leader");
  });

  it("is reinstated only when every voter has an entry from after its suspension", () => {
    const cluster = new Cluster(5);
    cluster.elect(1);
    const leader = cluster.at(1);
    const { lastIndex } = leader.status;
    cluster.isolate(5);
    wipe(cluster, 2);
    cluster.tick(2);
    assert.equal(leader.status.commit, lastIndex + 1);
    assert.equal(leader.raft.reinstatementOf(id(2)), null);
    assert.equal(leader.raft.step({ kind: "transfer", target: id(2) }), "notVoter");
    cluster.heal();
    cluster.tick(2);
    assert.equal(leader.raft.reinstatementOf(id(2)), lastIndex + 1);
  });

  it("does not elect itself as the only voter that it knows", () => {
    const cluster = new Cluster(1);
    wipe(cluster, 1);
    assert.equal(wins(cluster, 1), false);
  });
});
