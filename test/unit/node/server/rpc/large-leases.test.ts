// @slow
/** Calls about very many leases, or about a lease with very many keys, take bounded memory. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { openKeepAlive } from "../../../../../node/server/rpc/handlers/lease.ts";
import {
  LocalCalls,
  type LocalListener,
  type LocalStream,
} from "../../../../../node/server/rpc/local-call.ts";
import {
  decodeLeaseKeepAliveResponse,
  encodeLeaseKeepAliveRequest,
} from "../../../../../src/api/gen/lease.ts";
import { Lease } from "../../../../../src/api/gen/methods.ts";
import type { Key } from "../../../../../src/base/bytes.ts";
import { type Method, Status } from "../../../../../src/grpc/service.ts";
import { MemberClient } from "../../../../support/client.ts";
import { until } from "../../../../support/tools.ts";
import { AuthMember } from "../../../../support/auth/auth-member.ts";

let member: AuthMember;
let client: MemberClient;

before(async () => {
  member = await AuthMember.start(["--unsafe-no-fsync", "--response-budget-bytes=2000000"]);
  client = new MemberClient(member.endpoint);
  await client.call("Lease/LeaseGrant", { ID: 7, TTL: 3_600 });
});
after(async () => {
  client.close();
  await member.stop();
});

function openRenewals(listener: LocalListener): LocalStream {
  const context = member.running.member.contexts.lease;
  const { path } = Lease.leaseKeepAlive;
  const method: Method = {
    kind: "bidiStream",
    open: (call) => openKeepAlive(context, call, null),
  };
  const router = new Map([[path, method]]);
  const local = new LocalCalls({ router, observer: null, onError: assert.ifError });
  const caller = { header: () => undefined, remoteAddress: "127.0.0.1:1", certificate: null };
  return local.openStream(caller, path, listener);
}

describe("the keys of a large lease", () => {
  it("are sorted, and wait for the response budget", async (t) => {
    const keys = Array.from({ length: 5_000 }, (_, at) => `k${(at * 7_919) % 5_000}`);
    for (let from = 0; from < keys.length; from += 100) {
      const success = keys
        .slice(from, from + 100)
        .map((key) => ({ requestPut: { key: Buffer.from(key), lease: 7 } }));
      await client.call("KV/Txn", { success });
    }
    const { responses } = member.running.member.services.memory;
    const waits = t.mock.method(responses, "wait").mock;
    responses.add(2_000_000);
    const asked = client.call("Lease/LeaseTimeToLive", { ID: 7, keys: true });
    await until("the call waits", 10_000, () => waits.callCount() > 0);
    responses.add(-2_000_000);
    assert.deepEqual(((await asked)["keys"] as Buffer[]).map(String), keys.toSorted());
    await until("its memory is free", 10_000, () => responses.bytes === 0);
  });

  it("are not listed if they are too many for one reply", async (t) => {
    await client.call("Lease/LeaseGrant", { ID: 8, TTL: 3_600 });
    // Attaching the keys directly is far cheaper than writing them.
    const { lessor } = member.running.member.replica.machine;
    const keys = Array.from({ length: 262_145 }, (_, at) => `many/${at}` as Key);
    for (const key of keys) lessor.attach(8n, key);
    t.after(() => keys.forEach((key) => lessor.detach(key)));
    await assert.rejects(
      client.call("Lease/LeaseTimeToLive", { ID: 8, keys: true }),
      /RESOURCE_EXHAUSTED.*262145 keys.*ask without keys/,
    );
    const { grantedTTL } = await client.call("Lease/LeaseTimeToLive", { ID: 8 });
    assert.equal(Number(grantedTTL), 3_600);
  });
});

describe("a flood of renewals on one stream", () => {
  it("is answered in order, with a limited number in progress", async () => {
    const context = member.running.member.contexts.lease;
    const renew = context.leases.renew.bind(context.leases);
    let begun = 0;
    context.leases.renew = (id) => {
      begun++;
      return renew(id);
    };
    const answered: bigint[] = [];
    const { promise: ended, resolve: onEnd } = Promise.withResolvers<number>();
    const stream = openRenewals({
      onMessage: (message) => answered.push(decodeLeaseKeepAliveResponse(message).id),
      onEnd,
    });
    const ids = Array.from({ length: 16_000 }, (_, at) => BigInt(100 + at));
    for (const id of ids) stream.write(encodeLeaseKeepAliveRequest({ id }));
    stream.halfClose();
    const begunAtOnce = begun;
    assert.equal(await ended, Status.ok);
    assert.equal(begunAtOnce, 10_000);
    assert.deepEqual(answered, ids);
  });

  it("ends the stream once more than 510,000 are unanswered", async (t) => {
    const ends: string[] = [];
    const stream = openRenewals({ onMessage() {}, onEnd: (_, text) => ends.push(text) });
    t.after(() => stream.cancel(Status.cancelled));
    // The lease does not exist, so no renewal is answered in this iteration.
    const renewal = Buffer.from(encodeLeaseKeepAliveRequest({ id: 99n }));
    for (let count = 0; count < 510_000; count++) stream.write(renewal);
    assert.equal(ends.length, 0);
    stream.write(renewal);
    assert.deepEqual(ends, ["etcdserver: too many requests"]);
    await client.call("Lease/LeaseTimeToLive", { ID: 7 });
  });
});
