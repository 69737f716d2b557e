import assert from "node:assert/strict";
import { it } from "node:test";
import { ClientConnection } from "../../../../node/recorder/lease-holder.ts";
import { LeaseHolders } from "../../../../node/recorder/lease-holders.ts";
import { silentLogger } from "../../../../src/base/ports.ts";
import type { RequestId } from "../../../../src/state-machine/command.ts";
import { fakeContext } from "../../../support/fake-context.ts";

/** Alice revokes a lease, and Bob asks for the same before her entry is applied. */
function revokeTwice() {
  const lease = { id: 7n, ttl: 60, keyCount: 1, keys: () => ["key"], holder: null };
  const holders = new LeaseHolders(
    fakeContext({
      identity: { memberId: 1n },
      config: { electionMs: 1_000 },
      logger: silentLogger,
      events: { add: () => {}, list: () => [] },
      requestIds: { hasIssued: () => true },
      machine: { following: {}, lessor: { find: () => lease }, store: { revision: 1 } },
    }),
  );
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
  assert.equal(revokeTwice().lease.keys[0]?.buffer.byteLength, "key".length);
});
