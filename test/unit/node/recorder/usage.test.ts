import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { Usage } from "../../../../node/recorder/usage.ts";
import { MemberStats } from "../../../../node/stats/stats.ts";
import { silentLogger } from "../../../../src/base/ports.ts";
import { until } from "../../../support/tools.ts";
import { MachineFixture } from "../../src/state-machine/fixture.ts";

describe("the count after a burst of writes", () => {
  it("waits until the reads that follow it are over", async (t) => {
    const folder = mkdtempSync(join(tmpdir(), "quorate-usage-"));
    const fixture = await MachineFixture.open();
    const stats = new MemberStats();
    const usage = new Usage({
      machine: fixture.machine,
      stats,
      logger: silentLogger,
      config: { quotaBytes: Infinity },
      dbSize: () => 0,
      space: { quotaUsedBytes: 1 },
      identity: { clusterId: 1n },
      dataDir: { usagePath: join(folder, "usage"), space: { isFull: false } },
    } as never);
    t.after(async () => {
      await usage.stop();
      rmSync(folder, { recursive: true });
    });
    for (let at = 0; at < 20; at++) fixture.put(`key${at}`, "v".repeat(100_000));
    await usage.load();
    const counts = t.mock.method(usage, "count").mock;

    let nowMs = performance.now();
    const pass = async (seconds: number, readsPerSecond: number): Promise<void> => {
      for (let second = 0; second < seconds; second++) {
        stats.readActivity += readsPerSecond;
        usage.tick((nowMs += 1000));
        await new Promise((resolve) => setImmediate(resolve));
      }
    };
    await pass(30, 500);
    assert.equal(counts.callCount(), 0);
    await pass(4, 10);
    await until("the count", 10_000, () => usage.last?.total?.keys === 20);
  });
});
