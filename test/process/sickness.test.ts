/** The faults of test/support/sickness.ts do what they say. With two members, no write can avoid the sick one. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { type Fault, Sickness } from "../support/sickness.ts";
import { until } from "../support/tools.ts";
import { awaitLeader, STABLE, withClient } from "../support/members.ts";

const HELD_MS = 300;
const VALUE_BYTES = 20_000;
const FAULTS: readonly Fault[] = [
  { kind: "writes", ms: Infinity },
  { kind: "writes", ms: 2 * HELD_MS },
  { kind: "late", ms: HELD_MS },
  { kind: "thin", kbitPerSecond: (VALUE_BYTES * 8) / (2 * HELD_MS) },
  { kind: "cut", only: "in" },
  { kind: "cut", only: "out" },
  { kind: "starved", runsMs: 50, everyMs: 3 * HELD_MS },
];

it("each fault of a follower holds up a write, which succeeds after the fault", async () => {
  const options = { product: "quorate", members: 2, flags: STABLE } as const;
  await Sickness.use(options, async (sickness, cluster) => {
    const leader = await awaitLeader(cluster);
    const follower = cluster.member(leader === cluster.member(0) ? 1 : 0);
    await withClient(leader, async (client) => {
      const put = (): Promise<unknown> =>
        client.call("KV/Put", { key: Buffer.from("k"), value: randomBytes(VALUE_BYTES) }, 30_000);
      for (const fault of FAULTS) {
        await put();
        const bout = sickness.begin(follower, fault);
        const written = put();
        assert.equal(await Promise.race([written, sleep(HELD_MS, "held")]), "held", fault.kind);
        await until(`${fault.kind} has an effect`, 30_000, () => bout.hits() > 0);
        bout.end();
        await written;
      }
    });
  });
});
