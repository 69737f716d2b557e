import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { it } from "node:test";
import { Forwarder } from "../../../../../../node/server/rpc/forward/forwarder.ts";
import { decodeForwardRequest } from "../../../../../../src/api/gen/peer.ts";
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

it("a slow client's reads are reported to the forwarding peer, until that peer is removed", () => {
  const requests = [];
  let peer = {};
  const write = (bytes) => requests.push(decodeForwardRequest(bytes));
  const client = { makeBidiStreamRequest: () => Object.assign(new PassThrough(), { write }) };
  const account = new MemoryAccount(2 ** 30);
  const forwarder = new Forwarder({
    states: { forwardingPeer: 2n },
    memory: { requests: account, responses: account, readAhead: account },
    floor: { inForce: () => ({ index: 0 }) },
    replica: {
      identity: { clusterId: 1n, memberId: 1n, idSeed: 0n },
      config: { electionMs: 1000 },
      links: { activeSinceMs: () => 0 },
      machine: { appliedIndex: 0, auth: { enabled: false }, members: { get: () => peer } },
      peers: { clientOf: () => (peer === null ? assert.fail("the peer has no URL") : client) },
    },
  });
  const call = {
    path: "/etcdserverpb.KV/RangeStream",
    remoteAddress: "client:1",
    certificate: null,
    header: () => undefined,
    readProgress: 0,
  };
  const relayed = forwarder.stream({ call, requiresLeader: false }, null);
  const reportsAfter = (bytes) => {
    requests.length = 0;
    call.readProgress += bytes;
    forwarder.tick();
    return requests.map(({ readCalls }) => readCalls);
  };
  assert.deepEqual(reportsAfter(1), []);
  relayed.onWait();
  assert.deepEqual(reportsAfter(1), [[relayed.id]]);
  assert.deepEqual(reportsAfter(0), []);
  peer = null;
  assert.deepEqual(reportsAfter(1), []);
});
