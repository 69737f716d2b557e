/** Durations above the 24.8 days at which Node's timers overflow. Node warns of each such timer. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { FLAGS } from "../../node/base/config/flags.ts";
import { Client } from "../../src/client/client.ts";
import { Cluster } from "../support/cluster.ts";
import { command } from "../support/command-io.ts";

const YEAR = "8760h";

describe("a duration of a year or more", () => {
  const warnings: string[] = [];
  const overflows = (): string[] =>
    warnings.splice(0).filter((name) => name === "TimeoutOverflowWarning");
  let cluster: Cluster;
  before(async () => {
    process.on("warning", ({ name }) => warnings.push(name));
    const flags = Object.entries(FLAGS).flatMap(([name, { kind }]) =>
      kind === "duration" ? `--${name}=${YEAR}` : [],
    );
    assert.ok(flags.length > 10);
    flags.push("--feature-gates=CompactHashCheck=true");
    cluster = await Cluster.start({ product: "quorate", members: 1, flags });
  });
  after(() => cluster.stop());

  it("works as a timeout of the client, and as the TTL of a lease that it keeps alive", async () => {
    for (const timeoutMs of [2 ** 35, Number.MAX_SAFE_INTEGER]) {
      const endpoints = [cluster.member(0).endpoint];
      await using client = new Client({ endpoints, timeoutMs, attemptTimeoutMs: timeoutMs });
      const signal = AbortSignal.timeout(30_000);
      await client.kv.put("k", "v", { signal });
      await using _ = await client.lock("lock", { ttl: 9_000_000_000 });
      assert.equal((await client.kv.getAll({ prefix: "k" })).rows.length, 1);
      assert.deepEqual(overflows(), []);
    }
  });

  it("works as the timeout of a command", async () => {
    const { endpoint, dataDir } = cluster.member(0);
    const flags = [`--endpoints=${endpoint}`, `--command-timeout=${YEAR}`];
    const { code, stderr } = await command(["ctl", ...flags, "snapshot", "save", `${dataDir}.db`]);
    assert.deepEqual([code, overflows()], [0, []], stderr);
  });

  it("works in each flag of a member", () => {
    assert.doesNotMatch(readFileSync(cluster.member(0).logFile, "utf8"), /TimeoutOverflow/);
  });
});
