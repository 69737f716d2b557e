import assert from "node:assert/strict";
import { it } from "node:test";
import { Forwarder } from "../../../../../../node/server/rpc/forward/forwarder.ts";
import { MemoryAccount } from "../../../../../../src/base/memory-account.ts";
import { Status } from "../../../../../../src/grpc/service.ts";
import { withWriter } from "../../../../../support/fake-outlet.ts";

it("a write that is canceled while it waits for room for its reply is answered, and not forwarded", async () => {
  const responses = new MemoryAccount(1);
  responses.add(1);
  const outcomes = [];
  const call = withWriter({
    remoteAddress: "client:1",
    ended: false,
    end: (status) => outcomes.push(status),
  });
  const write = { call, isRead: false, isBulky: true, hasWaitedForCancel: true };
  new Forwarder({ memory: { responses } }).unary(write, Buffer.alloc(0), () =>
    outcomes.push("routed"),
  );
  call.ended = true;
  responses.add(-1);
  await new Promise(setImmediate);
  assert.deepEqual(outcomes, [Status.cancelled]);
});

it("a write that is canceled in the iteration in which it arrives is not forwarded", async () => {
  const outcomes = [];
  const call = { ended: false, end: (status) => outcomes.push(status) };
  const forwarder = new Forwarder({ memory: {} });
  forwarder.unary({ call, isRead: false }, Buffer.alloc(0), () => outcomes.push("routed"));
  call.ended = true;
  await new Promise(setImmediate);
  assert.deepEqual([outcomes, forwarder.forwardedCount], [[Status.cancelled], 0]);
});
