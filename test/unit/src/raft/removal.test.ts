import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Cluster } from "./cluster.ts";
import { Member, id } from "./member.ts";

/**
 * Voters 1 and 2. Leader 1 has applied its own removal, entry 2, and has the uncommitted entry 3. Member 2 has neither entry 3
 * nor the new commit index.
 */
function clusterWithRemovedLeader(
  config: { checkQuorum?: boolean; preVote?: boolean } = {},
): Cluster {
  const cluster = new Cluster(2, { config });
  cluster.elect(1);
  const leader = cluster.at(1);
  leader.proposeChange({ kind: "remove", id: id(1) });
  leader.settle();
  cluster.deliver(cluster.collect());
  cluster.at(2).settle();
  leader.propose("behind");
  leader.takeReady();
  leader.outbox.length = 0; // entry 3 is lost
  leader.writeOne();
  // The acknowledgement of the removal arrives; the new commit index is lost.
  for (const message of cluster.at(2).outbox.splice(0)) leader.receive(message);
  leader.settle();
  leader.outbox.length = 0;
  assert.deepEqual(leader.status.membership.voters, [id(2)]);
  assert.equal(leader.logText(), "1/1 2/1:remove 1 3/1:behind");
  assert.equal(cluster.at(2).logText(), "1/1 2/1:remove 1");
  assert.equal(cluster.at(2).status.commit, 1);
  return cluster;
}

describe("a leader that applied its own removal", () => {
  it("keeps leading until the remaining member has its whole log and takes over (raft-22)", () => {
    const cluster = clusterWithRemovedLeader();
    assert.equal(cluster.at(1).status.role, "leader");
    cluster.tick(3);
    const { role, membership } = cluster.at(2).status;
    assert.deepEqual([role, membership.voters], ["leader", [id(2)]]);
    assert.equal(cluster.at(2).logText(), "1/1 2/1:remove 1 3/1:behind 4/2");
    cluster.at(2).propose("next");
    cluster.settle();
    assert.equal(cluster.at(2).status.commit, 5);
  });

  it("does not count itself for a quorum", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    cluster.at(1).proposeChange({ kind: "remove", id: id(1) });
    cluster.at(1).propose("behind");
    cluster.at(1).takeReady();
    cluster.at(1).writeOne();
    const [toTwo] = cluster.collect();
    assert.ok(toTwo?.kind === "append" && toTwo.to === id(2));
    // Member 2 acknowledges only the removal. Together with member 1 that is a quorum of the three old voters.
    cluster.deliver([{ ...toTwo, entries: toTwo.entries.slice(0, 1) }]);
    cluster.at(2).settle();
    cluster.cut.add("1>3");
    cluster.deliver(cluster.collect());
    cluster.at(1).settle();
    assert.deepEqual(cluster.at(1).status.membership.voters, [id(2), id(3)]);
    cluster.cut.add("2>3");
    cluster.settle();
    assert.equal(cluster.at(2).log.lastIndex(), 3);
    assert.equal(cluster.at(1).status.commit, 2);
  });

  it("rejects proposals and transfers leadership to the voter with the longest matching log", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    cluster.isolate(2);
    cluster.at(1).propose("a");
    cluster.settle();
    cluster.at(1).proposeChange({ kind: "remove", id: id(1) });
    cluster.settle();
    assert.equal(cluster.at(1).propose("late"), "transferring");
    assert.equal(cluster.at(1).proposeChange({ kind: "remove", id: id(2) }), "transferring");
    assert.equal(cluster.at(1).status.transferTarget, id(3));
    cluster.heal();
    cluster.tick(3);
    assert.equal(cluster.at(3).status.role, "leader");
  });

  it("repeats the request to campaign if its successor had not applied the removal yet", () => {
    const cluster = new Cluster(2);
    cluster.elect(1);
    const [leader, other] = [cluster.at(1), cluster.at(2)];
    leader.proposeChange({ kind: "remove", id: id(1) });
    leader.settle();
    cluster.deliver(cluster.collect());
    other.settle();
    cluster.deliver(cluster.collect());
    leader.settle();
    cluster.deliver(cluster.collect()); // the commit index and the request to campaign in one cycle
    other.takeReady();
    assert.equal(other.status.role, "follower");
    other.settle();
    cluster.tick(1);
    assert.equal(other.status.role, "leader");
  });
});

describe("a removed voter", () => {
  it("that no longer leads can be elected by the remaining members (raft-22)", () => {
    const cluster = clusterWithRemovedLeader({ checkQuorum: true, preVote: true });
    const removed = cluster.at(1);
    removed.restart();
    // Member 2 cannot be elected: it counts member 1 as a voter, which has the longer log.
    cluster.tick(80);
    assert.deepEqual(cluster.at(2).status.membership.voters, [id(2)]);
    assert.equal(cluster.at(2).status.role, "leader");
    assert.ok(cluster.at(2).logText().includes("3/1:behind"), "no entry was dropped");
  });

  it("is not elected by its own vote", () => {
    const membership = { voters: [id(2)], learners: [] };
    const removed = new Member(id(1), { membership, config: { removed: true } });
    assert.equal(removed.raft.step({ kind: "campaign" }), "done");
    removed.settle();
    removed.tick(40);
    removed.settle();
    assert.equal(removed.status.role, "candidate");
  });
});
