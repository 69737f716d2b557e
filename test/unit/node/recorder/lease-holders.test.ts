import assert from "node:assert/strict";
import { it } from "node:test";
import { ClientConnection } from "../../../../node/recorder/lease-holder.ts";
import { LeaseHolders } from "../../../../node/recorder/lease-holders.ts";
import { silentLogger } from "../../../../src/base/ports.ts";
import type { RequestId } from "../../../../src/state-machine/command.ts";
import { fakeContext } from "../../../support/fake-context.ts";
import { bufferBytes } from "../../../support/used-memory.ts";

function newHolders() {
  const lease = { id: 7n, ttl: 60, keyCount: 1, keys: () => ["key"], holder: null };
  return new LeaseHolders(
    fakeContext({
      identity: { memberId: 1n },
      config: { electionMs: 1_000, heartbeatMs: 100 },
      links: { all: () => [], activeSinceMs: () => 0 },
      leader: () => 1n,
      logger: silentLogger,
      events: { add: () => {}, list: () => [] },
      requestIds: { hasIssued: () => true },
      machine: { following: {}, lessor: { find: () => lease }, store: { revision: 1 } },
    }),
  );
}

/** Alice revokes a lease, and Bob asks for the same before her entry is applied. */
function revokeTwice(holders = newHolders()) {
  holders.onRevokeRequested(7n, new ClientConnection(1n, "10.0.0.1:1", ""), "alice");
  holders.onRevokeRequested(7n, new ClientConnection(1n, "10.0.0.2:2", ""), "bob");
  holders.onRevoking(7n, { user: "alice", authRevision: 1, own: false }, {} as RequestId);
  return [...holders.ended.endsSince(0)][0]?.end ?? assert.fail();
}

it("does not take another user's address for that of the revoker", () => {
  const { revoker } = revokeTwice();
  assert.deepEqual([revoker?.user, revoker?.address], ["alice", "10.0.0.1:1"]);
});

it("keeps the key of an ended lease without the pool of buffers around it", () => {
  const holders = newHolders();
  const before = bufferBytes();
  for (let ends = 0; ends < 100; ends++) {
    // Other work uses up the current slab.
    for (let quarter = 0; quarter < 4; quarter++) Buffer.allocUnsafe(Buffer.poolSize / 4);
    revokeTwice(holders);
  }
  // The news for the peers has the ends until it is sent.
  holders.tick(performance.now() + 1_000);
  const bytesOfEach = (bufferBytes() - before) / 100;
  const keys = [...holders.ended.endsSince(0)].map(({ end }) => end.lease.keys.join());
  assert.deepEqual(keys, Array(100).fill("key"));
  assert.ok(bytesOfEach < Buffer.poolSize / 4, `${bytesOfEach} bytes for each lease`);
});
