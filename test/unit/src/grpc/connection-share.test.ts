/** The rule by which clients share a memory account. */
import assert from "node:assert/strict";
import { it } from "node:test";
import * as fc from "fast-check";
import { MemoryAccount } from "../../../../src/base/memory-account.ts";
import { ConnectionShare } from "../../../../src/grpc/connection-share.ts";
import "../../../support/seed.ts";

const LIMIT = 1_200;

const shareOf = (account, host, port = 1) =>
  new ConnectionShare(account, { remoteAddress: `host${host}:${port}` });

/** Begins calls of one byte, each with a share of its own, for as long as there is room. Returns their number. */
function fill(account, host, port) {
  let count = 0;
  for (; shareOf(account, host, port).hasRoomFor(1); count++) shareOf(account, host, port).add(1);
  return count;
}

it("one connection gets a third of the account, and a second client a third of the rest", () => {
  const account = new MemoryAccount(LIMIT);
  assert.equal(fill(account, 1, 1), LIMIT / 3);
  assert.equal(fill(account, 2, 1), Math.ceil((LIMIT - LIMIT / 3) / 3));
});

it("beside a call that is larger than the account, a light connection has room, and a heavy one has none", () => {
  const account = new MemoryAccount(LIMIT);
  shareOf(account, 1).add(10 * LIMIT);
  assert.equal(shareOf(account, 1).roomBytes, 0);
  assert.equal(shareOf(account, 1, 2).roomBytes, LIMIT / 8);
  assert.equal(shareOf(account, 2).roomBytes, LIMIT / 8);
});

it("one call may begin if only bytes without a client fill the account", () => {
  const account = new MemoryAccount(LIMIT);
  account.add(LIMIT);
  assert.equal(shareOf(account, 1).hasRoom, true);
  shareOf(account, 1).add(1);
  assert.equal(shareOf(account, 2).hasRoom, false);
});

it("a hundred clients that each keep what they can spare leave a tenth of the account", () => {
  const account = new MemoryAccount(1e6);
  for (let host = 0; host < 100; host++) {
    const share = shareOf(account, host);
    share.add(Math.floor(share.spareBytes));
  }
  assert.ok(account.freeBytes > 1e5);
});

it("in any history, memory is bounded, a connection's waiting calls keep their order, and all calls begin", async () => {
  const call = fc.record({
    host: fc.nat(7),
    port: fc.nat(2),
    bytes: fc.oneof(fc.integer({ min: 1, max: 100 }), fc.integer({ min: 1, max: LIMIT })),
  });
  const history = fc.array(fc.oneof(call, call, fc.nat()), { maxLength: 150, size: "max" });
  await fc.assert(
    fc.asyncProperty(history, async (steps) => {
      const account = new MemoryAccount(LIMIT);
      const [running, waiting] = [[], []];
      let mostBytes = 0;
      const settle = async () => {
        await new Promise(setImmediate);
        mostBytes = Math.max(mostBytes, account.bytes);
      };
      const isBeside = (share) => (other) =>
        other.caller.remoteAddress === share.caller.remoteAddress;
      for (const step of steps) {
        if (typeof step === "number") running.splice(step % running.length, 1)[0]?.close();
        else {
          const share = shareOf(account, step.host, step.port);
          waiting.push(share);
          share.awaitRoom(step.bytes, () => {
            const [first] = waiting.splice(waiting.findIndex(isBeside(share)), 1);
            assert.equal(first, share);
            share.add(step.bytes);
            running.push(share);
          });
        }
        await settle();
      }
      while (running.length > 0) {
        running.shift().close();
        await settle();
      }
      assert.deepEqual([waiting.length, account.bytes, account.clients.size], [0, 0, 0]);
      // The limit, one call of any size, and the light connections.
      assert.ok(mostBytes < 3 * LIMIT, `${mostBytes} bytes`);
    }),
  );
});
