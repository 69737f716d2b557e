/** The leader is member 1, and no tick passes: only reports of refused connections cause these elections. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { EntryKind } from "../../../../src/raft/types.ts";
import { Cluster } from "./cluster.ts";
import { id } from "./member.ts";

/** The count at which the follower with the lowest id campaigns. */
const FIRST = 5;

function led(voters: number, learners = 0, preVote = true): Cluster {
  const cluster = new Cluster(voters, { config: { preVote, checkQuorum: true } }, learners);
  cluster.elect(1);
  return cluster;
}

function report(cluster: Cluster, numbers: readonly number[], refusals: number, peer = 1): void {
  for (const number of numbers)
    cluster.at(number).raft.step({ kind: "disconnected", peer: id(peer), refusals });
  cluster.settle();
}

/** The term and the leader that each member knows. */
function views(cluster: Cluster, numbers: readonly number[]): readonly string[] {
  const statuses = numbers.map((number) => cluster.at(number).status);
  return [...new Set(statuses.map(({ term, leader }) => `term ${term}, leader ${leader}`))];
}

describe("the followers of a dead leader", () => {
  it("elect another in one term, whichever logs they have (raft-25)", () => {
    for (const voters of [3, 5]) {
      const others = [2, 3, 4, 5].slice(0, voters - 1);
      for (let behind = 0; behind < 2 ** others.length; behind++) {
        const cluster = led(voters, 1);
        const all = [...others, voters + 1];
        for (const [at, number] of others.entries())
          if (behind & (1 << at)) cluster.cut.add(`1>${number}`);
        cluster.at(1).propose("not all have it");
        cluster.settle();
        cluster.isolate(1);
        for (let count = 0; count < FIRST + (voters + 1) / 2; count++) report(cluster, all, count);
        assert.match(
          views(cluster, all).join(";"),
          /^term 2, leader [2-5]$/,
          `${voters}, ${behind}`,
        );
      }
    }
  });

  it("do not split the vote if their requests cross (raft-25)", () => {
    const cluster = led(3);
    cluster.isolate(1);
    report(cluster, [2, 3], FIRST + 1);
    assert.deepEqual(views(cluster, [2, 3]), ["term 2, leader 2"]);
  });

  it("do not campaign against a candidate that has their pre-vote (raft-25)", () => {
    const cluster = led(5);
    cluster.isolate(1);
    for (const number of [3, 4, 5]) cluster.cut.add(`${number}>2`);
    report(cluster, [3, 4, 5, 2], FIRST);
    report(cluster, [3, 4, 5], FIRST + 3);
    cluster.heal();
    cluster.isolate(1);
    report(cluster, [2], FIRST + 1);
    assert.deepEqual(views(cluster, [2, 3, 4, 5]), ["term 2, leader 2"]);
  });

  it("ask again a member that noticed the death later", () => {
    const cluster = led(3);
    cluster.isolate(1);
    report(cluster, [2], FIRST);
    report(cluster, [3], FIRST - 1);
    assert.equal(cluster.at(2).status.role, "preCandidate");
    report(cluster, [2], FIRST + 1);
    assert.equal(cluster.at(2).status.role, "leader");
  });

  it("do not campaign as learners (raft-17)", () => {
    const cluster = led(3, 1);
    cluster.isolate(1);
    report(cluster, [2, 3], FIRST - 1);
    report(cluster, [4], 100);
    assert.deepEqual(views(cluster, [2, 3, 4]), ["term 1, leader 1"]);
  });
});

describe("a leader that lives", () => {
  it("stays if only a minority is refused, even with pre-votes turned off (raft-24)", () => {
    const cluster = led(5, 0, false);
    for (let count = 0; count < 20; count++) report(cluster, [2, 3], count);
    cluster.tick();
    assert.deepEqual(views(cluster, [1, 2, 3, 4, 5]), ["term 1, leader 1"]);
  });

  it("is trusted again after its next message (raft-24)", () => {
    const cluster = led(3);
    report(cluster, [2, 3], FIRST - 1);
    cluster.tick();
    report(cluster, [2], FIRST);
    cluster.tick();
    assert.deepEqual(views(cluster, [1, 2, 3]), ["term 1, leader 1"]);
  });

  it("is not affected by the death of a follower (raft-24)", () => {
    const cluster = led(5);
    report(cluster, [1, 2, 3, 4], 100, 5);
    assert.deepEqual(views(cluster, [1, 2, 3, 4]), ["term 1, leader 1"]);
  });

  it("gets no proposals and reads from a follower without connections, until its next message", () => {
    const cluster = led(3);
    const { raft } = cluster.at(2);
    const entries = [{ kind: EntryKind.normal, data: new Uint8Array(1) }];
    const outcomes = (): readonly string[] => [
      raft.step({ kind: "propose", entries }),
      raft.step({ kind: "read", request: 1 }),
    ];
    report(cluster, [2], 0);
    assert.deepEqual(outcomes(), ["noLeader", "noLeader"]);
    cluster.tick();
    assert.deepEqual(outcomes(), ["done", "done"]);
  });
});
