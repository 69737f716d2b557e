import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { HeartbeatReply, Message } from "../../../../src/raft/message.ts";
import { Cluster } from "./cluster.ts";
import { Member, id, index } from "./member.ts";

const isReply = (message: Message): message is HeartbeatReply => message.kind === "heartbeatReply";

describe("a linearizable read", () => {
  it("shares its context, and one heartbeat to each follower, with all reads of the cycle", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    const leader = cluster.at(1);
    for (let request = 1; request <= 100; request++) leader.raft.step({ kind: "read", request });
    const { send } = leader.takeReady();
    const contexts = send.map((message) => (message.kind === "heartbeat" ? message.context : -1));
    assert.deepEqual(contexts, [1, 1]);
    assert.equal(leader.status.pendingReads, 100);
    cluster.settle();
    assert.equal(leader.reads.length, 100);
    assert.equal(leader.status.pendingReads, 0);
  });

  it("is not confirmed by replies from before it arrived (raft-12)", () => {
    // The duplicate of a confirmed read arrives late at a leader that is cut off, after a newer read. Old replies must confirm
    // neither. With three voters, the request would need no replies.
    const cluster = new Cluster(5);
    cluster.elect(1);
    const leader = cluster.at(1);
    const asked: Message = {
      kind: "readIndex",
      from: id(3),
      to: id(1),
      term: leader.status.term,
      request: 77,
    };
    leader.receive(asked);
    leader.settle();
    cluster.deliver(cluster.collect());
    for (const number of [2, 3, 4, 5]) cluster.at(number).settle();
    const echoes = cluster.collect().filter(isReply);
    assert.equal(echoes.length, 4);
    cluster.deliver(echoes);
    leader.settle();
    const answers = leader.outbox.splice(0).filter((message) => message.kind === "readIndexReply");
    assert.equal(answers.length, 1);
    // Member 1 is cut off; member 2 leads and commits.
    cluster.isolate(1);
    cluster.elect(2);
    cluster.at(2).propose("newer");
    cluster.settle();
    // Member 1 still believes that it leads. It gets a new read, the duplicate, and the old replies.
    assert.equal(leader.status.role, "leader");
    leader.raft.step({ kind: "read", request: 5 });
    leader.settle();
    leader.receive(asked);
    leader.settle();
    for (const echo of echoes) leader.receive(echo);
    leader.settle();
    assert.deepEqual(leader.reads, []);
    const wrong = leader.outbox.filter((message) => message.kind === "readIndexReply");
    assert.deepEqual(wrong, []);
  });

  /** What leader 1 sends in answer to a read on this member. */
  function answersTo(cluster: Cluster, number: number): string[] {
    cluster.at(number).raft.step({ kind: "read", request: 1 });
    cluster.at(number).settle();
    cluster.deliver(cluster.collect());
    return cluster
      .at(1)
      .takeReady()
      .send.map(({ kind }) => kind);
  }

  it("needs no heartbeats if the follower that asks and the leader are a quorum", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    assert.deepEqual(answersTo(cluster, 2), ["readIndexReply"]);
  });

  it("needs heartbeats if a learner or a suspended member asks (raft-23, raft-26)", () => {
    const withLearner = new Cluster(3, {}, 1);
    withLearner.elect(1);
    assert.deepEqual(answersTo(withLearner, 4), ["heartbeat", "heartbeat", "heartbeat"]);
    const cluster = new Cluster(3);
    cluster.elect(1);
    cluster.at(1).raft.step({ kind: "suspension", member: id(2), isSuspended: true });
    cluster.settle();
    assert.deepEqual(answersTo(cluster, 2), ["heartbeat", "heartbeat"]);
  });

  it("is not confirmed by the late request for another read (raft-12)", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    const [leader, follower] = [cluster.at(1), cluster.at(3)];
    follower.raft.step({ kind: "read", request: 1 });
    follower.settle();
    const late = follower.outbox.splice(0);
    cluster.isolate(1);
    cluster.elect(2);
    cluster.at(2).propose("newer");
    cluster.settle();
    assert.equal(leader.status.role, "leader");
    leader.raft.step({ kind: "read", request: 5 });
    for (const message of late) leader.receive(message);
    leader.settle();
    assert.deepEqual(leader.reads, []);
    for (const message of leader.outbox.filter(({ to }) => to === id(3))) follower.receive(message);
    follower.settle();
    assert.deepEqual([follower.reads, follower.readsLost], [[], [1]]);
  });

  it("is reported lost, once, if the leader changes in the cycle that confirms it (raft-13)", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    const leader = cluster.at(1);
    leader.raft.step({ kind: "read", request: 9 });
    leader.settle();
    cluster.deliver(cluster.collect());
    cluster.at(2).settle();
    cluster.deliver(cluster.collect()); // confirmed, and not yet handed out
    const { term } = leader.status;
    const [from, to] = [id(3), id(1)];
    const higher = (term + 1) as typeof term;
    leader.receive({ kind: "heartbeat", from, to, term: higher, commit: index(0), context: 0 });
    const ready = leader.takeReady();
    assert.deepEqual(ready.readsLost, [9]);
    assert.deepEqual(ready.reads, []);
    assert.equal(ready.softState?.leader, id(3));
  });

  it("waits on a restarted sole voter for the first commit of the new term (raft-14)", () => {
    const member = new Member(id(1), { membership: { voters: [id(1)], learners: [] } });
    member.raft.step({ kind: "campaign" });
    member.settle();
    member.propose("a", "b");
    member.takeReady();
    member.writeOne();
    member.takeReady(); // committed and acknowledged; the commit itself is not durable
    assert.equal(member.status.commit, 3);
    member.restart({ appliedLost: true });
    assert.ok(member.status.commit < 3);
    assert.equal(member.raft.step({ kind: "read", request: 1 }), "noLeader");
    member.settle();
    member.raft.step({ kind: "campaign" });
    assert.equal(member.raft.step({ kind: "read", request: 2 }), "done");
    assert.deepEqual(member.takeReady().reads, []);
    member.settle();
    assert.deepEqual(member.reads, [{ request: 2, index: 4 }]);
  });

  it("is reported lost if the leader never answers (raft-16)", () => {
    const cluster = new Cluster(3, { config: { electionTicks: 10 } });
    cluster.elect(1);
    const follower = cluster.at(2);
    follower.raft.step({ kind: "read", request: 1 });
    follower.raft.step({ kind: "read", request: 2 });
    follower.settle();
    assert.equal(follower.outbox.splice(0).filter((one) => one.kind === "readIndex").length, 1);
    cluster.cut.add("2>1");
    cluster.tick(60);
    assert.deepEqual(follower.readsLost, [1, 2]);
    assert.equal(follower.status.pendingReads, 0);
  });

  it("is requested again after half an election timeout, and answered once", () => {
    for (const isLost of [true, false]) {
      const cluster = new Cluster(3, { config: { electionTicks: 10 } });
      cluster.elect(1);
      const follower = cluster.at(2);
      follower.raft.step({ kind: "read", request: 1 });
      follower.settle();
      const late = follower.outbox.splice(0);
      cluster.tick(4);
      assert.equal(follower.status.pendingReads, 1);
      cluster.tick(1);
      if (!isLost) cluster.deliver(late);
      cluster.settle();
      assert.deepEqual([follower.reads, follower.readsLost], [[{ request: 1, index: 1 }], []]);
    }
  });

  it("is reported lost on a follower when the leader changes, and a late reply is ignored", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    const follower = cluster.at(2);
    follower.raft.step({ kind: "read", request: 4 });
    follower.settle();
    const [asked] = follower.outbox.splice(0);
    assert.ok(asked?.kind === "readIndex");
    cluster.elect(3);
    assert.deepEqual(follower.readsLost, [4]);
    const { term } = follower.status;
    const { request } = asked;
    const [from, to] = [id(3), id(2)];
    follower.receive({ kind: "readIndexReply", from, to, term, request, index: index(1) });
    follower.settle();
    assert.deepEqual(follower.reads, []);
  });

  it("is not confirmed by a heartbeat reply of the old term if the term changes in the same cycle (raft-12)", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    const follower = cluster.at(2);
    const { term } = follower.status;
    const later = (term + 1) as typeof term;
    const [to, commit] = [id(2), index(0)];
    follower.receive({ kind: "heartbeat", from: id(1), to, term, commit, context: 8 });
    const vote = { lastIndex: index(9), lastTerm: term, transfer: true };
    follower.receive({ kind: "vote", from: id(1), to, term: later, ...vote });
    const replies = follower.takeReady().send.filter(isReply);
    assert.deepEqual(replies, []);
  });

  it("is not confirmed by learners (raft-23)", () => {
    const cluster = new Cluster(3, {}, 2);
    cluster.elect(1);
    for (const voter of [2, 3]) cluster.isolate(voter);
    const leader = cluster.at(1);
    leader.raft.step({ kind: "read", request: 6 });
    cluster.settle();
    cluster.tick(3);
    assert.deepEqual(leader.reads, []);
    assert.equal(leader.status.pendingReads, 1);
    cluster.heal();
    cluster.tick(1);
    assert.deepEqual(leader.reads, [{ request: 6, index: 1 }]);
  });

  it("is reported lost, once, on a follower if the leader changes in the cycle that confirms it (raft-13)", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    const follower = cluster.at(2);
    follower.raft.step({ kind: "read", request: 8 });
    follower.settle();
    cluster.deliver(cluster.collect()); // asked
    cluster.at(1).settle();
    cluster.deliver(cluster.collect()); // confirmed, and not yet handed out
    const later = (follower.status.term + 1) as typeof follower.status.term;
    const [from, to] = [id(3), id(2)];
    follower.receive({ kind: "heartbeat", from, to, term: later, commit: index(0), context: 0 });
    follower.settle();
    assert.deepEqual([follower.reads, follower.readsLost], [[], [8]]);
  });
});
