import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { AppendMessage, Message } from "../../../../src/raft/message.ts";
import { EntryKind, makeEntry } from "../../../../src/raft/types.ts";
import { Cluster } from "./cluster.ts";
import { Member, encodeText, entryText, id, index, term } from "./member.ts";

function append(to: number, previous: string, texts: readonly string[], at: number): AppendMessage {
  const [previousIndex = 0, previousTerm = 0] = previous.split("/").map(Number);
  const entries = texts.map((text, offset) =>
    makeEntry(
      term(Number(text)),
      index(previousIndex + 1 + offset),
      EntryKind.normal,
      encodeText(""),
    ),
  );
  return {
    kind: "append",
    from: id(1),
    to: id(to),
    term: term(at),
    previousIndex: index(previousIndex),
    previousTerm: term(previousTerm),
    entries,
    commit: index(0),
    quiet: false,
  };
}

describe("Raft", () => {
  it("sends one append to each follower a cycle, however many proposals arrived (raft-19)", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    const leader = cluster.at(1);
    for (let at = 0; at < 50; at++) leader.propose(`p${at}`);
    const { send, append: appended } = leader.takeReady();
    assert.equal(appended.length, 50);
    assert.equal(send.length, 2);
    const [one, two] = send;
    assert.ok(one?.kind === "append" && two?.kind === "append");
    assert.equal(one.entries, two.entries, "followers that need the same entries share the array");
  });

  it("acknowledges all appends of a cycle with one reply", () => {
    const member = new Member(id(2), { membership: { voters: [id(1), id(2)], learners: [] } });
    member.receive(append(2, "0/0", ["1"], 1));
    member.receive(append(2, "1/1", ["1", "1"], 1));
    member.receive(append(2, "3/1", ["1"], 1));
    const { sendAfterSync } = member.takeReady();
    assert.deepEqual(
      sendAfterSync.map((reply) => (reply.kind === "appendReply" ? reply.index : -1)),
      [4],
    );
  });

  it("gets no acknowledgement for a new commit index from a follower that has all entries", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    cluster.isolate(3);
    const leader = cluster.at(1);
    leader.propose("a");
    for (const number of [1, 2]) {
      cluster.at(number).settle();
      cluster.deliver(cluster.collect());
    }
    leader.settle();
    const announcements = cluster.collect();
    assert.deepEqual(
      announcements.map((message) => (message.kind === "append" ? message.quiet : null)),
      [true],
    );
    cluster.deliver(announcements);
    cluster.at(2).settle();
    assert.equal(cluster.at(2).status.commit, 2);
    assert.deepEqual(cluster.collect(), []);
    // Member 3 has not acknowledged the entries, so it replies, and the leader learns how far its log goes.
    cluster.heal();
    leader.settle();
    cluster.tick(2);
    assert.equal(cluster.at(3).status.commit, 2);
  });

  it("rejects an append that does not match, even if it is marked quiet", () => {
    const member = new Member(id(2), { membership: { voters: [id(1), id(2)], learners: [] } });
    member.receive({ ...append(2, "3/1", [], 1), quiet: true });
    member.settle();
    const [reply] = member.outbox;
    assert.ok(reply?.kind === "appendReply" && reply.rejected);
  });

  it("hands out each item once", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    const leader = cluster.at(1);
    leader.propose("a");
    assert.ok(leader.raft.hasReady());
    assert.equal(leader.takeReady().append.length, 1);
    assert.equal(leader.raft.hasReady(), false);
    const again = leader.raft.ready();
    assert.deepEqual([again.append, again.send, again.committed], [[], [], []]);
    assert.equal(again.hardState, null);
  });

  it("counts a leader's own entries only once they are on its disk (raft-5)", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    cluster.isolate(3);
    const leader = cluster.at(1);
    leader.propose("a");
    leader.takeReady(); // its own write is in flight
    cluster.deliver(cluster.collect());
    cluster.at(2).settle();
    cluster.deliver(cluster.collect());
    assert.equal(leader.status.commit, 1);
    leader.writeOne();
    assert.equal(leader.status.commit, 2);
  });

  it("commits entries that only the others have on disk, but applies them once they are on its own", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    const leader = cluster.at(1);
    leader.propose("a");
    leader.takeReady();
    cluster.deliver(cluster.collect());
    for (const number of [2, 3]) cluster.at(number).settle();
    cluster.deliver(cluster.collect());
    assert.equal(leader.status.commit, 2);
    assert.deepEqual(leader.takeReady().committed, []);
    leader.writeOne();
    assert.deepEqual(leader.takeReady().committed.map(entryText), ["2/1:a"]);
  });

  it("drops messages that are addressed to a member it replaced (raft-15)", () => {
    const member = new Member(id(2), { membership: { voters: [id(1), id(2)], learners: [] } });
    member.receive(append(9, "0/0", ["1"], 5));
    assert.equal(member.raft.hasReady(), false);
    assert.equal(member.status.term, 0);
  });

  it("rejects proposals beyond the budget, but accepts one of any size", () => {
    const cluster = new Cluster(3, { config: { uncommittedBytesMax: 10 } });
    cluster.elect(1);
    const leader = cluster.at(1);
    assert.equal(leader.propose("0123456789abcdef"), "done");
    assert.equal(leader.propose("x"), "overBudget");
    cluster.settle();
    assert.equal(leader.status.uncommittedBytes, 0);
    assert.equal(leader.propose("x"), "done");
  });

  it("removes no matching entries when an old message arrives late", () => {
    const member = new Member(id(2), { membership: { voters: [id(1), id(2)], learners: [] } });
    member.receive(append(2, "0/0", ["1", "1", "1"], 1));
    member.settle();
    member.receive(append(2, "0/0", ["1"], 1));
    member.settle();
    assert.equal(member.logText(), "1/1 2/1 3/1");
  });

  it("never replaces a committed entry (raft-6)", () => {
    const member = new Member(id(2), { membership: { voters: [id(1), id(2)], learners: [] } });
    member.receive({ ...append(2, "0/0", ["1", "1"], 1), commit: index(2) });
    member.settle();
    assert.equal(member.raft.receive(append(2, "0/0", ["2", "2"], 2)), "otherHistory");
    member.settle();
    assert.equal(member.logText(), "1/1 2/1");
    assert.equal(member.status.commit, 2);
  });

  it("reports lost entries if the leader's commit index is beyond its log", () => {
    const member = new Member(id(2), { membership: { voters: [id(1), id(2)], learners: [] } });
    const [from, to] = [id(1), id(2)];
    assert.equal(
      member.raft.receive({
        kind: "heartbeat",
        from,
        to,
        term: term(1),
        commit: index(5),
        context: 0,
      }),
      "lostEntries",
    );
  });

  describe("a member that has committed four entries", () => {
    const membership = { voters: [id(1), id(2)], learners: [] };
    const snapshot = (at: number, of: number): Message => ({
      kind: "snapshot",
      from: id(1),
      to: id(2),
      term: term(3),
      position: { index: index(at), term: term(of), membership },
    });
    const ways = {
      "in its log": { ...append(2, "0/0", ["1", "1", "2", "2"], 2), commit: index(4) },
      "in a snapshot": snapshot(4, 2),
    };
    for (const [where, committing] of Object.entries(ways)) {
      const committed = (): Member => {
        const member = new Member(id(2), { membership });
        member.receive(committing);
        return member;
      };

      for (const [what, message] of [
        ["continues another fourth one", append(2, "4/3", ["3"], 3)],
        ["has only three, and would get an acknowledgement of four", append(2, "2/1", ["3"], 3)],
        ["sends others in their place", append(2, "2/1", ["3", "3", "3"], 3)],
        ["probes with another third one", append(2, "3/3", [], 3)],
        ["has a snapshot that ends with another third one", snapshot(3, 3)],
      ] as const)
        it(`${where} reports another history, and changes nothing, if the leader ${what}`, () => {
          const member = committed();
          const before = member.status;
          assert.equal(member.raft.receive(message), "otherHistory");
          assert.deepEqual(member.status, before);
        });

      it(`${where} accepts late messages about them`, () => {
        const member = committed();
        for (const previous of ["0/0", "2/1", "3/2", "4/2"])
          member.receive(append(2, previous, [], 3));
        member.receive(append(2, "1/1", ["1", "2"], 3));
        member.receive(append(2, "2/1", ["2", "2", "3"], 3));
        member.receive(snapshot(2, 1));
        member.receive(snapshot(4, 2));
      });
    }
  });

  it("ignores the report of a write whose entries were replaced (raft-21)", () => {
    const member = new Member(id(2), {
      membership: { voters: [id(1), id(2), id(3)], learners: [] },
    });
    member.receive(append(2, "0/0", ["1", "1"], 1));
    member.takeReady();
    member.receive({ ...append(2, "0/0", ["2"], 2), from: id(3) });
    const held = member.takeReady();
    assert.deepEqual([held.append, held.sendAfterSync], [[], []]);
    assert.equal(held.hardState?.term, 2);
    member.writeOne(); // reports (2, 1): the log ends at 1 by now
    assert.equal(member.status.persisted, 0);
    const freed = member.takeReady();
    assert.deepEqual(freed.append.map(entryText), ["1/2"]);
    assert.equal(freed.sendAfterSync.length, 1);
  });

  it("reads entries for followers from the storage once they left the cache", () => {
    const cluster = new Cluster(3, { config: { cachedBytesMax: 0 } });
    cluster.elect(1);
    cluster.isolate(3);
    for (let at = 0; at < 10; at++) {
      cluster.at(1).propose(`p${at}`);
      cluster.settle();
    }
    cluster.heal();
    cluster.tick(3);
    assert.equal(cluster.at(3).logText(), cluster.at(1).logText());
  });

  it("caches an applied entry only on the leader, until every follower has it", () => {
    const cluster = new Cluster(3, { config: { cachedBytesMax: 1 << 20 } });
    const cached = (): boolean[] => [1, 2].map((id) => cluster.at(id).status.cachedBytes > 100_000);
    cluster.elect(1);
    cluster.isolate(3);
    cluster.at(1).propose("a".repeat(100_000));
    cluster.settle();
    assert.deepEqual(cached(), [true, false]);
    cluster.heal();
    cluster.tick(3);
    cluster.at(1).propose("b");
    cluster.settle();
    assert.deepEqual(cached(), [false, false]);
  });

  it("trims the cache on request, but keeps entries that are not durable", () => {
    const cluster = new Cluster(3, { config: { cachedBytesMax: 1 << 20 } });
    cluster.elect(1);
    cluster.isolate(3);
    const leader = cluster.at(1);
    leader.propose("a", "b");
    cluster.settle();
    leader.propose("c");
    leader.takeReady(); // its own write is in flight
    const { cachedBytes } = leader.status;
    leader.raft.trim(0);
    assert.ok(leader.status.cachedBytes > 0 && leader.status.cachedBytes < cachedBytes);
    leader.writeOne();
    cluster.settle();
    leader.raft.trim(0);
    assert.equal(leader.status.cachedBytes, 0);
    cluster.heal();
    cluster.tick(3);
    assert.equal(cluster.at(3).logText(), leader.logText());
  });

  it("sends no more than the window allows until a follower acknowledges", () => {
    const cluster = new Cluster(2, { config: { inflightMessagesMax: 2, appendBytesMax: 1 } });
    cluster.elect(1);
    const leader = cluster.at(1);
    leader.propose("aa", "bb", "cc", "dd", "ee");
    const { send } = leader.takeReady();
    assert.deepEqual(
      send.map((message) => (message.kind === "append" ? message.entries.length : 0)),
      [1, 1],
    );
    assert.equal(leader.status.progress[0]?.paused, true);
    cluster.settle();
    assert.equal(leader.status.progress[0]?.match, 6);
  });

  /** Member 1 leads, and has just offered member 3 a snapshot, which is still in its outbox. */
  function offeringSnapshot(): Cluster {
    const cluster = new Cluster(3);
    cluster.elect(1);
    cluster.isolate(3);
    cluster.at(1).propose("a", "b");
    cluster.settle();
    const leader = cluster.at(1);
    const { membership } = leader.applied;
    leader.log.compact(index(3), membership);
    leader.log.offered = { index: index(3), term: term(1), membership };
    cluster.heal();
    leader.tick();
    leader.settle();
    cluster.deliver(cluster.collect());
    cluster.at(3).settle();
    cluster.deliver(cluster.collect());
    leader.settle();
    cluster.deliver(cluster.collect());
    cluster.at(3).settle();
    cluster.deliver(cluster.collect()); // the rejection of the empty append
    leader.settle();
    return cluster;
  }

  it("sends a snapshot again after the next heartbeat reply when one failed", () => {
    const cluster = offeringSnapshot();
    const leader = cluster.at(1);
    const snapshotsSent = (): number =>
      leader.outbox.splice(0).filter((message) => message.kind === "snapshot").length;
    assert.equal(snapshotsSent(), 1);
    leader.raft.step({ kind: "snapshotEnded", peer: id(3) });
    leader.settle();
    assert.equal(snapshotsSent(), 0);
    cluster.tick(2);
    assert.equal(cluster.at(3).status.applied, 3);
    assert.equal(leader.status.progress.find((peer) => peer.id === id(3))?.state, "replicate");
  });

  it("sends no more snapshots to a follower that has rejected one because it has the entries", () => {
    const cluster = offeringSnapshot();
    const [leader, follower] = [cluster.at(1), cluster.at(3)];
    // The follower gets the data from elsewhere, and the leader does not hear of it.
    cluster.deliver(cluster.collect());
    follower.settle();
    follower.outbox.length = 0;
    leader.log.offered = null;
    leader.raft.step({ kind: "snapshotEnded", peer: id(3) });
    cluster.tick(2);
    const progress = leader.status.progress.find((peer) => peer.id === id(3));
    assert.deepEqual([progress?.state, progress?.match], ["replicate", 3]);
  });

  it("probes a follower that has fetched a snapshot by itself, instead of sending another", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    cluster.isolate(3);
    const leader = cluster.at(1);
    leader.propose("a", "b");
    cluster.settle();
    leader.raft.step({ kind: "unreachable", peer: id(3) });
    leader.log.compact(index(3), leader.applied.membership);
    leader.raft.step({ kind: "snapshotEnded", peer: id(3), fetchedIndex: index(3) });
    cluster.heal();
    leader.tick();
    leader.settle();
    cluster.deliver(cluster.collect());
    cluster.at(3).settle();
    cluster.deliver(cluster.collect());
    leader.settle();
    const sent = leader.outbox.filter(({ to, kind }) => to === id(3) && kind !== "heartbeat");
    assert.partialDeepStrictEqual(sent, [{ kind: "append", previousIndex: 3 }]);
  });

  it("sends the entries of a probe only once to a follower that answers only heartbeats", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    const [leader, follower] = [cluster.at(1), cluster.at(3)];
    leader.raft.step({ kind: "unreachable", peer: id(3) });
    leader.propose("a", "b");
    const sizes: number[] = [];
    for (let round = 0; round < 8; round++) {
      leader.tick();
      leader.settle();
      for (const message of leader.outbox.splice(0).filter(({ to }) => to === id(3))) {
        if (message.kind === "append") sizes.push(message.entries.length);
        else follower.receive(message);
      }
      follower.settle();
      cluster.deliver(cluster.collect());
    }
    assert.deepEqual(sizes.slice(0, 3), [2, 0, 0]);
    cluster.tick(2);
    assert.equal(follower.status.applied, 3);
  });

  it("steps down without a quorum, if check-quorum is on", () => {
    const cluster = new Cluster(3, { config: { checkQuorum: true, preVote: true } });
    cluster.elect(1);
    cluster.isolate(1);
    cluster.at(1).tick(25);
    cluster.at(1).settle();
    assert.equal(cluster.at(1).status.role, "follower");
    assert.equal(cluster.at(1).propose("x"), "noLeader");
  });

  it("does not campaign as a learner, outside the membership, or with a committed change unapplied (raft-17)", () => {
    const cluster = new Cluster(2, {}, 1);
    cluster.elect(1);
    const learner = cluster.at(3);
    assert.equal(learner.raft.step({ kind: "campaign" }), "notVoter");
    learner.tick(100);
    assert.equal(learner.status.role, "follower");
    const outsider = new Member(id(9), { membership: { voters: [id(1)], learners: [] } });
    assert.equal(outsider.raft.step({ kind: "campaign" }), "notVoter");
    cluster.at(1).proposeChange({ kind: "remove", id: id(3) });
    cluster.at(1).settle();
    cluster.deliver(cluster.collect());
    const follower = cluster.at(2);
    follower.takeReady();
    follower.writeOne();
    cluster.deliver(cluster.collect());
    cluster.at(1).settle();
    cluster.deliver(cluster.collect());
    assert.equal(follower.status.commit, 2);
    assert.equal(follower.raft.step({ kind: "campaign" }), "membershipPending");
    follower.settle();
    assert.equal(follower.raft.step({ kind: "campaign" }), "done");
  });

  it("requires no sync if only the commit index changed", () => {
    const cluster = new Cluster(1);
    cluster.at(1).raft.step({ kind: "campaign" });
    const first = cluster.at(1).takeReady();
    assert.equal(first.mustSync, true);
    cluster.at(1).writeOne();
    const second = cluster.at(1).takeReady();
    assert.equal(second.mustSync, false);
    assert.equal(second.hardState?.commit, 1);
  });

  it("forwards a follower's proposals of a cycle once, in one message", () => {
    const cluster = new Cluster(3);
    cluster.elect(1);
    cluster.at(2).propose("a");
    cluster.at(2).propose("b");
    const { send } = cluster.at(2).takeReady();
    assert.equal(send.length, 1);
    assert.equal(cluster.at(2).raft.hasReady(), false);
    cluster.settle();
    assert.equal(cluster.at(3).history.map(entryText).join(" "), "1/1 2/1:a 3/1:b");
  });

  it("hands out no more committed entries than the budget until some are applied (raft-20)", () => {
    const cluster = new Cluster(1, { config: { uncommittedBytesMax: 1 << 30 } });
    cluster.elect(1);
    const member = cluster.at(1);
    const large = new Uint8Array(3 << 20);
    for (let at = 0; at < 10; at++) {
      member.raft.step({ kind: "propose", entries: [{ kind: EntryKind.normal, data: large }] });
    }
    member.takeReady();
    member.writeOne();
    let handed = 0;
    while (member.raft.hasReady()) {
      const { committed } = member.takeReady();
      assert.ok(committed.length <= 1, "4 MiB a Ready");
      handed += committed.length;
    }
    assert.equal(handed, 6, "16 MiB in all, rounded up to whole entries");
    member.settle();
    assert.equal(member.status.applied, 11);
  });
});
