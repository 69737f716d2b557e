import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { AutoCompaction } from "../../../../../node/replica/upkeep/auto-compaction.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

/** Calls `tick` each second, as the member does. Returns the times and revisions of the compactions. */
function compactions(
  auto: AutoCompaction,
  hours: number,
  revisionAt: (ms: number) => number,
): { readonly minute: number; readonly at: number }[] {
  const found: { readonly minute: number; readonly at: number }[] = [];
  for (let now = 0; now <= hours * HOUR; now += 1000) {
    const at = auto.tick(now, revisionAt(now));
    if (at !== null) found.push({ minute: Math.round(now / MINUTE), at });
  }
  return found;
}

describe("automatic compaction", () => {
  it("by age keeps the history of one period, and runs every hour", () => {
    const auto = new AutoCompaction({ mode: "periodic", periodMs: 5 * HOUR });
    const found = compactions(auto, 8, (ms) => 1 + Math.floor(ms / MINUTE));
    assert.deepEqual(
      found.map(({ minute }) => minute),
      [300, 360, 420, 480],
    );
    for (const { minute, at } of found) assert.ok(Math.abs(minute - 300 + 1 - at) <= 6, `${at}`);
  });

  it("by an age below an hour runs once in each period", () => {
    const auto = new AutoCompaction({ mode: "periodic", periodMs: 10 * MINUTE });
    const found = compactions(auto, 1, (ms) => 1 + Math.floor(ms / MINUTE));
    assert.deepEqual(
      found.map(({ minute }) => minute),
      [10, 20, 30, 40, 50, 60],
    );
    for (const { minute, at } of found) assert.ok(at <= minute - 10 + 1, "never newer than asked");
  });

  it("by count keeps that many revisions, and runs every five minutes", () => {
    const auto = new AutoCompaction({ mode: "revision", revisions: 100 });
    const found = compactions(auto, 0.5, (ms) => 10 + Math.floor((ms / MINUTE) * 20));
    assert.deepEqual(found, [
      { minute: 5, at: 10 },
      { minute: 10, at: 110 },
      { minute: 15, at: 210 },
      { minute: 20, at: 310 },
      { minute: 25, at: 410 },
      { minute: 30, at: 510 },
    ]);
  });

  it("does nothing when off or without writes, and starts again after a loss of leadership", () => {
    assert.deepEqual(
      compactions(new AutoCompaction({ mode: "off" }), 2, () => 500),
      [],
    );
    const idle = new AutoCompaction({ mode: "periodic", periodMs: HOUR });
    assert.equal(compactions(idle, 5, () => 500).length, 1);
    const led = new AutoCompaction({ mode: "periodic", periodMs: HOUR });
    for (let now = 0; now < HOUR - 1000; now += 1000) led.tick(now, 5);
    led.reset();
    assert.equal(led.tick(HOUR + 1000, 5), null);
  });
});
