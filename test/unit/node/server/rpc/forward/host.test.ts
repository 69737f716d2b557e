/** A forwarded call names its own user, so a forwarding peer takes it only from a member of its cluster. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { makeHandshake } from "../../../../../../node/replica/peer/handshake.ts";
import { HostedCall } from "../../../../../../node/server/rpc/forward/host.ts";
import { KV, Maintenance } from "../../../../../../src/api/gen/methods.ts";
import {
  encodeForwardRequest,
  forwardHead,
  forwardRequest,
} from "../../../../../../src/api/gen/peer.ts";
import { fakeContext } from "../../../../../support/fake-context.ts";

const [SELF, PEER, REMOVED, APART] = [1n, 2n, 3n, 4n];
const identity = { clusterId: 7n, idSeed: 8n, memberId: SELF };
const handshake = makeHandshake({ ...identity, memberId: PEER }, SELF);
const headWith = (fields) => forwardHead({ path: KV.put.path, handshake, ...fields });
const from = (fields) => headWith({ handshake: { ...handshake, ...fields } });

function outcomesOf(head) {
  const outcomes = [];
  const member = fakeContext({
    diskIdentity: { isApart: (id) => id === APART },
    forwarder: { hostedCount: 0, hostedById: new Map() },
    identity,
    loop: { hasDurableMembers: true },
    machine: {
      members: { isRemoved: (id) => id === REMOVED, list: () => [{ id: SELF }, { id: PEER }] },
    },
  });
  const method = { kind: "unary", handle: () => outcomes.push("served") };
  const router = new Map([KV.put, Maintenance.status].map(({ path }) => [path, method]));
  const carrier = { end: (_status, text) => outcomes.push(text) };
  const request = forwardRequest({ head, messages: [Buffer.alloc(0)] });
  new HostedCall(member, router, carrier).onMessage(encodeForwardRequest(request));
  return outcomes;
}

it("a forwarding peer serves the call of a peer", () => {
  assert.deepEqual(outcomesOf(from({})), ["served"]);
});

for (const [what, head, reason] of [
  ["without a head", null, /cannot be forwarded/],
  ["without a handshake", headWith({ handshake: null }), /cannot be forwarded/],
  ["of an unknown method", headWith({ path: "/etcdserverpb.KV/Unknown" }), /cannot be forwarded/],
  ["about the member itself", headWith({ path: Maintenance.status.path }), /cannot be forwarded/],
  ["from another cluster", from({ clusterId: 9n }), /belongs to cluster 9/],
  ["from a restored copy of the cluster", from({ incarnation: 9n }), /restored from another/],
  ["for another member", from({ to: 9n }), /asked for member 9/],
  ["with the forwarding peer's own ID", from({ from: SELF }), /the ID of this member/],
  ["from a removed member", from({ from: REMOVED }), /has been removed/],
  ["from a member with another history", from({ from: APART }), /different histories/],
  ["from a release that is too old", from({ version: "0.4.0" }), /runs Quorate 0\.4\.0/],
  ["in a later protocol", from({ protocolMin: 99, protocolMax: 99 }), /speaks peer protocol 99/],
] as const)
  it(`a forwarding peer rejects a call ${what}`, () => {
    const [outcome, ...more] = outcomesOf(head);
    assert.match(outcome, reason);
    assert.deepEqual(more, []);
  });
