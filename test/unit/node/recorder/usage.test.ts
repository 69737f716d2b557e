import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { Usage } from "../../../../node/recorder/usage.ts";
import { MemberStats } from "../../../../node/base/stats/stats.ts";
import { silentLogger } from "../../../../src/base/ports.ts";
import { until } from "../../../support/tools.ts";
import { MachineFixture } from "../../../support/fixtures/state-machine.ts";

async function open(t: TestContext, quotaBytes: number) {
  const folder = mkdtempSync(join(tmpdir(), "quorate-usage-"));
  const fixture = await MachineFixture.open();
  const stats = new MemberStats();
  const usage = new Usage({
    machine: fixture.machine,
    stats,
    logger: silentLogger,
    config: { quotaBytes },
    dbSize: () => fixture.machine.buffer.liveBytes,
    space: { quotaUsedBytes: 1 },
    identity: { clusterId: 1n },
    dataDir: { usagePath: join(folder, "usage"), space: { isFull: false } },
  } as never);
  t.after(async () => {
    await usage.stop();
    rmSync(folder, { recursive: true });
  });
  await usage.load();
  let nowMs = performance.now();
  const pass = async (seconds: number, readsPerSecond: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      stats.readActivity += readsPerSecond;
      usage.tick((nowMs += 1000));
      await fixture.iterations(1);
    }
  };
  const fill = (prefix: string): void => {
    for (let at = 0; at < 20; at++) fixture.put(`${prefix}${at}`, "v".repeat(100_000));
  };
  return { fixture, usage, pass, fill };
}

describe("the count after a burst of writes", () => {
  it("waits until the reads that follow it are over", async (t) => {
    const { usage, pass, fill } = await open(t, Infinity);
    fill("key");
    const counts = t.mock.method(usage, "count").mock;
    await pass(30, 500);
    assert.equal(counts.callCount(), 0);
    await pass(4, 10);
    await until("the count", 10_000, () => usage.last?.total?.keys === 20);
  });

  it("is repeated in a full store whose keys were replaced by others of the same size", async (t) => {
    const { fixture, usage, pass, fill } = await open(t, 2_100_000);
    const largest = (): string => Buffer.from(usage.last?.rows[0]?.name ?? []).toString();
    fill("old/");
    await pass(5, 0);
    await until("the first count", 10_000, () => largest() === "old/");

    fixture.purge("old/", "old0");
    await until("the compaction", 10_000, () => !fixture.machine.store.isCompacting);
    fill("new/");
    await pass(20, 0);
    await until("the second count", 10_000, () => largest() === "new/");
  });
});
