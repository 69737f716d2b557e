// @slow
/** Whether the request or its caller is checked first. The order is that of etcd, so that both return the same error. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { Auth, Cluster, KV, Lease } from "../../../../../src/api/gen/methods.ts";
import { putRequest, rangeRequest, requestOp, txnRequest } from "../../../../../src/api/gen/kv.ts";
import { until } from "../../../../support/tools.ts";
import { ANONYMOUS, AuthMember, bearer } from "../../../../support/auth/auth-member.ts";

const KEY = Buffer.from("right/key");

let member: AuthMember;
before(async () => {
  member = await AuthMember.start(["--unsafe-no-fsync"]);
  await member.enableWithUsers();
  const { versions } = member.running.member.replica.machine;
  await until("the cluster version is 3.7", 10_000, () => versions.uses37Rules);
});
after(() => member.stop());

describe("while authentication is on", () => {
  it("an invalid request fails with the same error for every caller", async () => {
    const put = putRequest({ key: KEY });
    const twice = [put, put].map((value) => requestOp({ request: { kind: "requestPut", value } }));
    for (const caller of [ANONYMOUS, bearer("wrong"), await member.asRoot()]) {
      const rejects = (asked: Promise<unknown>, message: RegExp): Promise<void> =>
        assert.rejects(asked, { code: "invalidArgument", message });
      await rejects(member.ask(caller, KV.range, rangeRequest({})), /key is not provided/);
      const sorted = rangeRequest({ key: KEY, sortOrder: 7 });
      await rejects(member.ask(caller, KV.range, sorted), /invalid sort option/);
      const lost = putRequest({ key: KEY, value: KEY, ignoreValue: true });
      await rejects(member.ask(caller, KV.put, lost), /value is provided/);
      await rejects(member.ask(caller, KV.txn, txnRequest({ success: twice })), /duplicate key/);
      const nowhere = { peerUrls: ["nowhere"], isLearner: false };
      await rejects(member.ask(caller, Cluster.memberAdd, nowhere), /member URLs are invalid/);
    }
  });

  it("RangeStream rejects a request that cannot be decoded, and reports no error of the member", async () => {
    const { promise, resolve } = Promise.withResolvers<string>();
    const listener = { onMessage() {}, onEnd: (_: number, text: string) => resolve(text) };
    member.local.openStream(ANONYMOUS, KV.rangeStream.path, listener).write(Buffer.of(0x0a, 9));
    assert.match(await promise, /error unmarshalling request/);
  });

  it("a request for the leader is rejected if it cannot be decoded, even one without fields", async () => {
    const damaged = { ...Lease.leaseLeases, encodeRequest: () => Buffer.of(0x0a, 9) };
    const asked = member.ask(await member.asRoot(), damaged, {});
    await assert.rejects(asked, { code: "internal", message: /error unmarshalling request/ });
  });

  it("AuthStatus needs no user, but fails with an invalid token", async () => {
    const status = await member.ask(ANONYMOUS, Auth.authStatus, {});
    assert.equal(status.enabled, true);
    const wrong = { code: "unauthenticated" };
    await assert.rejects(member.ask(bearer("wrong"), Auth.authStatus, {}), wrong);
  });

  it("an empty range returns no keys instead of an error", async () => {
    const rita = bearer(await member.token("rita", "rita"));
    const empty = rangeRequest({ key: KEY, rangeEnd: KEY });
    assert.deepEqual((await member.ask(rita, KV.range, empty)).kvs, []);
  });

  it("a range that ends before it begins needs permission on its first key", async () => {
    const rita = bearer(await member.token("rita", "rita"));
    const own = rangeRequest({ key: KEY, rangeEnd: Buffer.from("a") });
    assert.deepEqual((await member.ask(rita, KV.range, own)).kvs, []);
    const other = rangeRequest({ key: Buffer.from("z"), rangeEnd: KEY });
    await assert.rejects(member.ask(rita, KV.range, other), { code: "permissionDenied" });
  });

  it("LeaseLeases needs permission on the keys of all leases", async () => {
    const root = await member.asRoot();
    await member.ask(root, Lease.leaseGrant, { id: 7n, ttl: 1000 });
    await member.ask(root, KV.put, putRequest({ key: KEY, lease: 7n }));
    const [rita, walt] = await Promise.all(
      ["rita", "walt"].map(async (name) => bearer(await member.token(name, name))),
    );
    assert.ok(rita !== undefined && walt !== undefined);
    assert.deepEqual((await member.ask(rita, Lease.leaseLeases, {})).leases, [{ id: 7n }]);
    await assert.rejects(member.ask(walt, Lease.leaseLeases, {}), { code: "permissionDenied" });
  });
});
