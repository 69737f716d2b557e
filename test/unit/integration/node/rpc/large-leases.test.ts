/** Calls about very many leases, or about a lease with very many keys, take bounded memory. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { type Fields, MemberClient } from "../../../../support/client.ts";
import { until } from "../../../../support/tools.ts";
import { AuthMember } from "../../../node/auth/auth-member.ts";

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

describe("the keys of a large lease", () => {
  it("are sorted, and wait for the response budget", async (t) => {
    const keys = Array.from({ length: 5_000 }, (_, at) => `k${(at * 7_919) % 5_000}`);
    for (let from = 0; from < keys.length; from += 100) {
      const success = keys
        .slice(from, from + 100)
        .map((key) => ({ requestPut: { key: Buffer.from(key), lease: 7 } }));
      await client.call("KV/Txn", { success });
    }
    const { responses } = member.running.member;
    const waits = t.mock.method(responses, "onRoom").mock;
    responses.take(2_000_000);
    const asked = client.call("Lease/LeaseTimeToLive", { ID: 7, keys: true });
    await until("the call waits", 10_000, () => waits.callCount() > 0);
    responses.give(2_000_000);
    assert.deepEqual(((await asked)["keys"] as Buffer[]).map(String), keys.toSorted());
    await until("its memory is free", 10_000, () => responses.bytes === 0);
  });
});

describe("a flood of renewals on one stream", () => {
  it("is answered in order, with a limited number in progress", async () => {
    const { leases } = member.running.member;
    const count = 10_500;
    const { promise: released, resolve: release } = Promise.withResolvers<void>();
    const renew = leases.renew.bind(leases);
    let begun = 0;
    leases.renew = async (id) => {
      begun++;
      await released;
      return await renew(id);
    };
    const stream = client.open("Lease/LeaseKeepAlive");
    const ids = Array.from({ length: count }, (_, at) => String(100 + at));
    for (const ID of ids) stream.write({ ID });
    await new Promise((resolve) => stream.end(resolve));
    // This call follows the renewals on their connection.
    await client.call("Lease/LeaseTimeToLive", { ID: 7 });
    const begunAtOnce = begun;
    release();
    const answers = (await stream.toArray()) as Fields[];
    assert.ok(begunAtOnce <= 10_000, `${begunAtOnce} were in progress`);
    assert.deepEqual(
      answers.map((answer) => answer["ID"]),
      ids,
    );
  });
});
