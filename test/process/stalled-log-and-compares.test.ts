/** A member answers while requests that need its WAL or its value files wait for them. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { CompareTarget } from "../../src/api/gen/kv.ts";
import { Sickness } from "../support/sickness.ts";
import { withLibrary } from "../support/library-clients.ts";
import { ask, statusFields, withClient } from "../support/members.ts";

const OPTIONS = { product: "quorate", members: 1 } as const;
const [key, value] = [Buffer.from("k"), Buffer.alloc(64 * 1024, 7)];

/** Begins `request` while reads stall, and returns its result after they have recovered. */
async function stalled<T>(sickness: Sickness, request: () => Promise<T>): Promise<T> {
  const member = sickness.cluster.member(0);
  await ask(member, "KV/Put", { key, value }, 30_000);
  await sickness.cluster.bounce(member);
  const bout = sickness.begin(member, { kind: "reads", ms: Infinity });
  const result = request();
  assert.equal(await Promise.race([result, sleep(500, "held")]), "held");
  await statusFields(member);
  bout.end();
  return await result;
}

it("a member answers while a reader of the log waits for the disk", async () => {
  await Sickness.use(OPTIONS, async (sickness, cluster) => {
    await stalled(sickness, () =>
      withLibrary({ endpoints: [cluster.endpoints] }, async (client) => {
        await using reader = await client.log.read();
        for await (const { entries } of reader)
          if (entries.some(({ data }) => data.length > value.length)) return;
        assert.fail("the put is missing");
      }),
    );
  });
});

it("a member answers while a read-only transaction waits for a compared value", async () => {
  await Sickness.use(OPTIONS, async (sickness, cluster) => {
    const request = { compare: [{ key, target: CompareTarget.value, value }] };
    const { succeeded } = await stalled(sickness, () =>
      ask(cluster.member(0), "KV/Txn", request, 30_000),
    );
    assert.equal(succeeded, true);
  });
});

it("a member answers while it writes an index checkpoint, although reads stall", async () => {
  await Sickness.use(OPTIONS, async (sickness, cluster) => {
    const member = cluster.member(0);
    sickness.begin(member, { kind: "reads", ms: Infinity });
    await withClient(member, async (client) => {
      const success = Array.from({ length: 125 }, (_, at) => ({
        requestPut: { key: Buffer.from(`k${at}`) },
      }));
      for (let round = 0; round < 200; round++) await client.call("KV/Txn", { success });
      const index = join(member.dataDir, "member/store.0/INDEX");
      while (![index, `${index}.tmp`].some(existsSync)) await statusFields(member);
      await client.call("KV/Range", { key });
    });
  });
});
