import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Cluster } from "./cluster.ts";
import { id } from "./member.ts";

/** Member 1 leads, has an uncommitted entry, and has begun a transfer to member 2. Nothing of that is delivered yet. */
function transferring(): Cluster {
  const cluster = new Cluster(3, { config: { checkQuorum: false } });
  cluster.elect(1);
  cluster.at(1).propose("on its way");
  cluster.at(1).raft.step({ kind: "transfer", target: id(2) });
  cluster.at(1).settle();
  return cluster;
}

describe("a leadership transfer", () => {
  it("outlasts the election timeout while entries are on their way to all followers", () => {
    const cluster = transferring();
    cluster.at(1).tick(35);
    assert.equal(cluster.at(1).propose("late"), "transferring");
    cluster.settle();
    assert.equal(cluster.at(2).status.role, "leader");
  });

  it("is aborted one election timeout after the others have committed the log", () => {
    const cluster = transferring();
    cluster.at(1).tick(5);
    cluster.isolate(2);
    cluster.settle();
    cluster.at(1).tick(9);
    assert.equal(cluster.at(1).propose("early"), "transferring");
    cluster.at(1).tick();
    assert.equal(cluster.at(1).propose("in time"), "done");
  });
});
