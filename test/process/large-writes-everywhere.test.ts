/** The leader has room for what all members may have in flight. It would drop a follower's write in silence. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { Cluster } from "../support/cluster.ts";

const MIB = 1024 * 1024;
const PUTS_EACH = 15;

it("writes of the largest size at every member all succeed, however small the budget for proposals is", async () => {
  const flags = [`--proposal-budget-bytes=${MIB}`];
  await using cluster = await Cluster.start({ product: "quorate", members: 3, flags });
  const value = Buffer.alloc(1_400_000);
  const revisions = await Promise.all(
    cluster.members.map(async ({ clientUrl, name }) => {
      await using client = new Client({
        endpoints: [clientUrl],
        timeoutMs: 60_000,
        attemptTimeoutMs: 60_000,
      });
      let revision = 0;
      for (let count = 0; count < PUTS_EACH; count++)
        ({ revision } = await client.kv.put(name, value));
      return revision;
    }),
  );
  assert.equal(Math.max(...revisions), 1 + 3 * PUTS_EACH);
});
