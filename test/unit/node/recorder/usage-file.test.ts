import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { UsageFile } from "../../../../node/recorder/usage-file.ts";
import { type UsageCount, usageCount, usageGroup } from "../../../../src/api/gen/usage.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const folder = mkdtempSync(join(tmpdir(), "quorate-usage-"));
after(() => rmSync(folder, { recursive: true }));

function countAt(unixMs: number): UsageCount {
  return usageCount({ unixMs, total: usageGroup({ liveBytes: unixMs, historyBytes: 1 }) });
}

describe("the file of earlier counts", () => {
  it("keeps few samples of 30 days, with one near to any time", async () => {
    const path = join(folder, "long");
    const written = await UsageFile.open(path, 1n);
    const now = 90 * DAY_MS;
    for (let unixMs = HOUR_MS; unixMs <= now; unixMs += HOUR_MS / 6) written.add(countAt(unixMs));
    await written.save();
    const file = await UsageFile.open(path, 1n);
    assert.equal(file.last?.unixMs, now);
    const times = new Set<number>();
    for (let agoMs = HOUR_MS; agoMs <= 30 * DAY_MS; agoMs *= 1.02) {
      const { unixMs = 0, total } = file.nearestSample(now - agoMs, now) ?? {};
      assert.ok(Math.abs(now - agoMs - unixMs) <= agoMs / 4, `${agoMs} ms ago`);
      assert.equal(total?.liveBytes, unixMs + 1);
      times.add(unixMs);
    }
    assert.ok(times.size <= 45, `${times.size} samples`);
    assert.ok((file.nearestSample(0, now)?.unixMs ?? 0) > now - 46 * DAY_MS);
  });

  it("forgets samples from the future a day after the clock was set back", async () => {
    const file = await UsageFile.open(join(folder, "clock"), 1n);
    for (const unixMs of [DAY_MS, 9 * DAY_MS, 2 * DAY_MS]) assert.ok(file.add(countAt(unixMs)));
    for (let hours = 1; hours <= 24; hours++) file.add(countAt(2 * DAY_MS + hours * HOUR_MS));
    assert.equal(file.nearestSample(9 * DAY_MS, 10 * DAY_MS)?.unixMs, 3 * DAY_MS);
  });

  it("keeps its samples while the clock is wrong for a while", async () => {
    const now = 20_000 * DAY_MS;
    for (const days of [-19_999, -5, 35, 365]) {
      const file = await UsageFile.open(join(folder, "wrong"), 1n);
      for (let hours = 30 * 24; hours > 0; hours--) file.add(countAt(now - hours * HOUR_MS));
      const found = (): unknown[] =>
        [1, 12, 25].map((ago) => file.nearestSample(now - ago * DAY_MS, now)?.unixMs);
      const before = found();
      const wrong = now + days * DAY_MS;
      for (let minutes = 0; minutes < 120; minutes++) file.add(countAt(wrong + minutes * 60_000));
      file.add(countAt(now));
      assert.deepEqual(found(), before, `${days} days`);
      assert.ok((file.nearestSample(0, now)?.unixMs ?? 0) > now - 46 * DAY_MS);
    }
  });

  it("stays small if the clock is different each time", async () => {
    const path = join(folder, "erratic");
    const file = await UsageFile.open(path, 1n);
    for (let year = 1; year <= 500; year++) file.add(countAt(year * 365 * DAY_MS));
    await file.save();
    assert.ok(readFileSync(path).length < 4096);
  });

  it("is ignored if it is of another cluster, cut off, or changed in any byte", async () => {
    const path = join(folder, "damaged");
    const file = await UsageFile.open(path, 1n);
    file.add(countAt(DAY_MS));
    await file.save();
    assert.equal((await UsageFile.open(path, 2n)).last, null);
    const bytes = readFileSync(path);
    for (const [at, byte] of bytes.entries()) {
      for (const damaged of [bytes.subarray(0, at), bytes.with(at, byte ^ 1)]) {
        writeFileSync(path, damaged);
        assert.equal((await UsageFile.open(path, 1n)).last, null);
      }
    }
  });
});
