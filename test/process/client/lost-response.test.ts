/** What the client library says about a write that a member has applied, but cannot answer. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { Client, ClientError, type Op, op } from "../../../src/client/client.ts";
import { mayResend } from "../../../src/client/retry.ts";
import { Cluster } from "../../support/cluster.ts";

it("an applied write whose response is lost is neither called rejected nor sent again", async () => {
  const flags = ["--response-budget-bytes=16777216"];
  const cluster = await Cluster.start({ product: "quorate", members: 1, flags });
  await cluster.use(async () => {
    await using client = new Client({
      endpoints: [cluster.endpoints],
      timeoutMs: 60_000,
      attemptTimeoutMs: 60_000,
    });
    const write = (...ops: Op<unknown>[]): Promise<unknown> =>
      client.kv
        .txn()
        .do(...ops)
        .commit();
    for (let batch = 0; batch < 500; batch++)
      await write(
        ...Array.from({ length: 100 }, (_, at) =>
          op.put(`a/${batch}/${at}`, Buffer.alloc(900, at)),
        ),
      );

    const sorted = op.range({ prefix: "a/" }, { sort: { by: "value" } });
    const error = await write(op.put("once", "1"), sorted).catch((thrown: unknown) => thrown);
    assert.equal((await client.kv.get("once"))?.version, 1);
    assert.ok(error instanceof ClientError);
    assert.deepEqual(
      [error.code, error.outcomeUnknown, mayResend(error)],
      ["outOfRange", true, false],
    );

    const future = op.get("once", { revision: 1_000_000 });
    await assert.rejects(write(op.put("never", "1"), future), {
      code: "outOfRange",
      outcomeUnknown: false,
    });
    assert.equal(await client.kv.get("never"), null);
  });
});
