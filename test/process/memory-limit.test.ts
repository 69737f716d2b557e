/** A member under a memory limit. `prlimit` sets one without root, and Node.js reports it like that of a control group. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import type { BootReport, MemoryReport } from "../../src/api/boot.ts";
import { MemberClient } from "../support/client.ts";
import { Cluster, commandOf } from "../support/cluster.ts";
import { scrape } from "../support/scrape.ts";
import { run } from "../support/tools.ts";

const MIB = 1024 * 1024;

describe("a member under a memory limit", () => {
  let cluster: Cluster;
  before(async () => {
    // This limit also counts memory that is only reserved, of which Node.js has more than 1 GiB.
    const command = ["prlimit", `--data=${2048 * MIB}:`, ...commandOf("quorate")];
    const flags = [`--store-buffer-bytes=${100 * MIB}`];
    cluster = await Cluster.start({ product: "quorate", members: 1, command, flags });
  });
  after(() => cluster.stop());

  async function report(): Promise<MemoryReport> {
    const answer = await fetch(`${cluster.member(0).clientUrl}/boot`);
    const { memory } = (await answer.json()) as BootReport;
    assert.ok(memory !== undefined);
    return memory;
  }

  async function metric(name: string, budget?: string): Promise<number | undefined> {
    const samples = (await scrape(cluster.member(0).clientUrl)).get(name)?.samples;
    return samples?.find(({ labels }) => labels.get("budget") === budget)?.value;
  }

  it("sizes the budgets by it that no flag sets", async () => {
    assert.equal(await metric("quorate_budget_limit_bytes", "responses"), 240 * MIB);
    assert.equal(await metric("quorate_budget_limit_bytes", "store-buffer"), 100 * MIB);
  });

  it("reports the memory of its keys, without their values", async () => {
    const client = new MemberClient(cluster.member(0).endpoint);
    const success = Array.from({ length: 100 }, (_, at) => ({
      requestPut: { key: Buffer.from(String(at).padEnd(1000, "k")), value: Buffer.alloc(10_000) },
    }));
    await client.call("KV/Txn", { success }, 30_000).finally(() => client.close());
    const { keysBytes } = await report();
    assert.ok(keysBytes > 100_000 && keysBytes < 200_000, `${keysBytes} bytes`);
    assert.equal(await metric("quorate_memory_keys_bytes"), keysBytes);
  });

  it("reports more room for keys as soon as the limit is raised", async () => {
    const { limitBytes, keysBytes, keysBytesMax } = await report();
    // The keys share their room with their delete, which may also use the store's buffer and the 64 MiB for garbage.
    const share = keysBytes / (keysBytes + 100 * (112 + 2 * 1000));
    const limitIn = (roomMiB: number): number => Math.floor((roomMiB + 100 + 64) * MIB * share);
    assert.deepEqual([limitBytes, keysBytesMax], [2048 * MIB, limitIn(1404)]);
    const raised = await run([
      "prlimit",
      `--pid=${cluster.member(0).pid}`,
      `--data=${2148 * MIB}:`,
    ]);
    assert.equal(raised.code, 0, raised.stderr);
    assert.equal((await report()).keysBytesMax, limitIn(1504));
    assert.equal(await metric("quorate_memory_keys_limit_bytes"), limitIn(1504));
    assert.equal(await metric("quorate_memory_limit_bytes"), 2148 * MIB);
  });
});
