import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Message } from "../../../../src/raft/message.ts";
import { Cluster } from "./cluster.ts";
import { id, term } from "./member.ts";

const CONFIG = { preVote: true, checkQuorum: true };

describe("a candidate", () => {
  it("is elected as soon as the other member misses the leader too, not an election timeout later", () => {
    const cluster = new Cluster(3, { config: CONFIG });
    cluster.elect(1);
    cluster.cut.add("1>3");
    cluster.at(1).propose("only 2 has it");
    cluster.settle();
    cluster.isolate(1);
    // Member 3 is one tick behind, and rejects the pre-vote because it heard the leader recently.
    for (let at = 0; at < 10; at++) cluster.at(2).tick();
    for (let at = 0; at < 9; at++) cluster.at(3).tick();
    cluster.settle();
    assert.equal(cluster.at(2).status.role, "preCandidate");
    cluster.at(3).raft.step({ kind: "tick" });
    cluster.at(2).tick();
    cluster.settle();
    assert.equal(cluster.at(2).status.role, "leader");
  });

  it("repeats its request only to members that have not answered", () => {
    const cluster = new Cluster(5, { config: CONFIG });
    cluster.elect(1);
    for (const number of [1, 4, 5]) cluster.isolate(number);
    cluster.at(2).raft.step({ kind: "campaign" });
    cluster.at(3).tick(10);
    cluster.settle();
    cluster.at(2).tick();
    cluster.at(2).settle();
    const asked = cluster.at(2).outbox.map(({ kind, to }) => `${kind} ${to}`);
    assert.deepEqual(asked.toSorted(), ["preVote 1", "preVote 4", "preVote 5"]);
  });
});

describe("a follower that still hears its leader", () => {
  /** Member 1 leads term 1. Returns its heartbeats to 2, which stand for the messages that are queued on a thin link. */
  function backlogOf(cluster: Cluster): Message[] {
    cluster.at(1).tick();
    cluster.at(1).settle();
    const queued = cluster.collect().filter(({ to }) => to === id(2));
    assert.ok(queued.length > 0);
    return queued;
  }

  for (const ahead of [false, true]) {
    it(`takes part in an election once a newer term has begun, with ${ahead ? "a longer" : "the same"} log (raft-28)`, () => {
      const cluster = new Cluster(3, { config: CONFIG });
      cluster.elect(1);
      const backlog = backlogOf(cluster);
      cluster.cut.add("1>3");
      if (ahead) cluster.at(1).propose("3 does not have it");
      cluster.settle();
      cluster.isolate(1);
      // The pre-vote of 2 arrives from a pause of the leader, which has ended when 2 is asked for its vote.
      cluster.at(3).raft.step({ kind: "campaign" });
      const granted = { kind: "preVoteReply", from: id(2), to: id(3), term: term(2) } as const;
      cluster.deliver([{ ...granted, rejected: false }]);
      cluster.at(3).settle();
      cluster.deliver(cluster.collect().filter(({ kind }) => kind === "vote"));
      cluster.settle();
      assert.deepEqual([cluster.at(2).status.term, cluster.at(3).status.term], [1, 2]);

      for (let at = 0; at < 30; at++) {
        cluster.deliver(backlog);
        cluster.tick();
      }
      const leader = id(ahead ? 2 : 3);
      assert.deepEqual(
        [cluster.at(2).status.leader, cluster.at(3).status.leader],
        [leader, leader],
      );
    });
  }

  it("ignores a member that has won no pre-vote (raft-24)", () => {
    const cluster = new Cluster(3, { config: CONFIG });
    cluster.elect(1);
    cluster.cut.add("1>3");
    cluster.tick(50);
    assert.equal(cluster.at(3).status.role, "preCandidate");
    assert.deepEqual([cluster.at(2).status.term, cluster.at(2).status.leader], [1, id(1)]);
  });
});
