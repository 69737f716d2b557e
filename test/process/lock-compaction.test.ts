/** A waiter reads the queue of its lock, and then watches from that revision. A compaction may come in between. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { Lock } from "../../src/api/gen/methods.ts";
import { Client } from "../../src/client/client.ts";
import { Cluster } from "../support/cluster.ts";

const [WAITERS, TURNS_EACH] = [40, 10];

it("no call of Lock fails because of a compaction", async () => {
  await using cluster = await Cluster.start({ product: "quorate", members: 1 });
  await using client = new Client({
    endpoints: [cluster.member(0).clientUrl],
    timeoutMs: 60_000,
    attemptTimeoutMs: 60_000,
  });
  const name = Buffer.from("lock");
  const takeTurns = async (): Promise<void> => {
    const { id: lease } = await client.leases.grant(600);
    for (let turn = 0; turn < TURNS_EACH; turn++) {
      const { key } = await client.call(Lock.lock, { name, lease }, "write");
      await client.call(Lock.unlock, { key }, "write");
    }
  };
  let isDone = false;
  const compactOften = async (): Promise<void> => {
    for (let last = 0; !isDone;) {
      last = (await client.kv.put("clock", String(last))).revision;
      await client.kv.compact(last).catch(() => {});
    }
  };
  const compactors = Array.from({ length: 4 }, compactOften);
  const outcomes = await Promise.allSettled(Array.from({ length: WAITERS }, takeTurns));
  isDone = true;
  await Promise.all(compactors);
  assert.deepEqual(
    outcomes.flatMap((each) => (each.status === "rejected" ? [String(each.reason)] : [])),
    [],
  );
});
