import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Cluster } from "./cluster.ts";
import { id } from "./member.ts";

/** A cluster whose leader, member 1, has just sent heartbeats, which were answered. */
function settled(skipsHeartbeats = true): Cluster {
  const cluster = new Cluster(3, { config: { skipsHeartbeats, checkQuorum: true } });
  cluster.elect(1);
  while (!ticks(cluster, 1).includes("H"));
  return cluster;
}

/** Ticks the leader, and returns a letter for each tick: "H" if member 2 was sent a heartbeat, and "-" if not. */
function ticks(cluster: Cluster, count: number, before = (): void => {}): string {
  let sent = "";
  for (let tick = 0; tick < count; tick++) {
    before();
    cluster.at(1).tick();
    cluster.at(1).settle();
    const { outbox } = cluster.at(1);
    sent += outbox.some(({ kind, to }) => kind === "heartbeat" && to === id(2)) ? "H" : "-";
    cluster.settle();
  }
  return sent;
}

describe("a leader that skips heartbeats", () => {
  it("sends every other one while it is idle, and keeps its quorum", () => {
    const cluster = settled();
    assert.match(ticks(cluster, 40), /^(-HH?){18,}-?$/);
    assert.equal(cluster.at(1).status.role, "leader");
  });

  it("knows at the end of each tick that its followers are active, whenever it checks its quorum", () => {
    for (const readAt of [0, 1]) {
      const cluster = settled();
      for (let tick = 0; tick < 30; tick++) {
        ticks(cluster, 1);
        // A read moves the heartbeats to the other ticks.
        if (tick === readAt) cluster.at(1).raft.step({ kind: "read", request: 1 });
        cluster.settle();
        const others = cluster.at(1).status.progress.filter((each) => each.id !== id(1));
        assert.deepEqual(
          others.map(({ recentlyActive }) => recentlyActive),
          [true, true],
        );
      }
    }
  });

  it("sends one in an election timeout while followers acknowledge entries, and the next within two ticks", () => {
    const cluster = settled();
    const write = (): void => {
      cluster.at(1).propose("entry");
      cluster.settle();
    };
    assert.equal(ticks(cluster, 30, write).replaceAll("-", ""), "HHH");
    assert.match(ticks(cluster, 2), /H/);
    assert.equal(cluster.at(1).status.role, "leader");
  });

  it("sends each one to a follower that does not answer", () => {
    const cluster = settled();
    cluster.isolate(2);
    assert.equal(ticks(cluster, 6), "-HHHHH");
  });

  it("never skips two in a row because of late replies", () => {
    const cluster = settled();
    cluster.isolate(2);
    const { term } = cluster.at(1).status;
    const reply = (): void =>
      cluster.at(1).receive({ kind: "heartbeatReply", from: id(2), to: id(1), term, context: 0 });
    assert.equal(ticks(cluster, 8, reply), "-H-H-H-H");
  });

  it("sends each one to a follower that answers but lacks an entry", () => {
    const cluster = settled();
    cluster.isolate(2);
    cluster.at(1).propose("entry");
    cluster.settle();
    assert.equal(ticks(cluster, 1), "H");
  });

  it("repeats the heartbeat for a read at the next tick", () => {
    const cluster = settled();
    const leader = cluster.at(1);
    leader.raft.step({ kind: "read", request: 1 });
    leader.settle();
    leader.outbox.length = 0;
    assert.equal(ticks(cluster, 1), "H");
    assert.equal(leader.reads.length, 1);
  });
});

it("a leader that skips no heartbeats sends one at each tick", () => {
  assert.equal(ticks(settled(false), 4), "HHHH");
});
