/** One bit changes on its way between two members without TLS. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { it } from "node:test";
import { DAMAGED_MESSAGE } from "../../node/replica/peer/checksum.ts";
import { Client } from "../../src/client/client.ts";
import type { Member } from "../support/cluster.ts";
import { Sickness } from "../support/sickness.ts";
import { until } from "../support/tools.ts";
import { CALM_THREE, roles, stall } from "./sick-members.ts";

const clientOf = ({ clientUrl }: Member): Client =>
  new Client({ endpoints: [clientUrl], timeoutMs: 30_000 });

async function valueAt(client: Client, key: string): Promise<string> {
  return Buffer.from((await client.kv.range(key)).rows[0]?.value ?? []).toString();
}

it("a changed bit in an entry, a proposal, a forwarded write, or its answer reaches no member's data and no client", async () => {
  await Sickness.use(CALM_THREE, async (sickness, cluster) => {
    const [leader, follower, other] = await roles(cluster);
    await using atLeader = clientOf(leader);
    await using atFollower = clientOf(follower);
    await using atOther = clientOf(other);
    const logs = (): string => cluster.members.map(({ logFile }) => readFileSync(logFile)).join();
    const awaitReports = (count: number) =>
      until("the damage is logged", 30_000, () => logs().split(DAMAGED_MESSAGE).length > count);

    let isFlipped = sickness.flipOnce(leader, "entry=1000");
    await atLeader.kv.put("entry", "entry=1000");
    for (const client of [atFollower, atOther])
      assert.equal(await valueAt(client, "entry"), "entry=1000");
    assert.ok(isFlipped());
    await awaitReports(1);

    // As after a lost connection, the client repeats the write.
    const putDespiteFlip = async (key: string): Promise<void> => {
      const wasFlipped = sickness.flipOnce(follower, `${key}=1000`);
      await assert.rejects(atFollower.kv.put(key, `${key}=1000`));
      assert.ok(wasFlipped());
      assert.equal(await valueAt(atLeader, key), "");
      await until("the write succeeds", 30_000, () =>
        atFollower.kv.put(key, `${key}=1000`).then(Boolean, () => false),
      );
      assert.equal(await valueAt(atLeader, key), `${key}=1000`);
    };
    await putDespiteFlip("proposal");
    await stall(sickness, follower, leader);
    await putDespiteFlip("forwarded");

    const reports = logs().split(DAMAGED_MESSAGE).length;
    const flips = [leader, other].map((each) => sickness.flipOnce(each, "entry=1000"));
    isFlipped = () => flips.some((each) => each());
    await until("the read succeeds", 30_000, async () => {
      const value = await valueAt(atFollower, "entry").catch(() => null);
      assert.notEqual(value, "entry=1001");
      return value === "entry=1000";
    });
    assert.ok(isFlipped());
    await awaitReports(reports);
  });
});
