import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Clocks, SETTLE_MS } from "../../../../../src/backup/archiver/clocks.ts";

const NOON = Date.UTC(2026, 11, 19, 12);
const HOUR = 3_600_000;

/** The archiver's clock is ahead by `aheadMs`. */
function clocksAt(aheadMs) {
  const time = { ms: 0, aheadMs, now: () => time.ms, wall: () => NOON + time.ms + time.aheadMs };
  const clocks = new Clocks(time);
  const believes = (memberAheadMs) => clocks.confirms(NOON + time.ms + memberAheadMs, time.ms);
  return { time, clocks, believes };
}

describe("the time of a member", () => {
  it("is believed if the clock of the archiver agrees", () => {
    const { believes } = clocksAt(0);
    assert.deepEqual([0, 9_000, -9_000, HOUR, -HOUR].map(believes), [
      true,
      true,
      true,
      false,
      false,
    ]);
  });

  it("is believed if only the clock of the store agrees", async () => {
    const { clocks, believes } = clocksAt(HOUR);
    assert.equal(believes(0), false);
    await clocks.observeUpload(
      async () => {},
      async () => NOON,
    );
    assert.equal(believes(0), true);
    assert.equal(clocks.agreedAt(0), null);
  });

  it("is not believed if it jumps with that of the archiver, until that has lasted", () => {
    const { time, believes } = clocksAt(0);
    time.aheadMs = HOUR;
    assert.deepEqual([HOUR, 0].map(believes), [false, true]);
    time.ms += SETTLE_MS;
    assert.deepEqual([HOUR, 0].map(believes), [true, false]);
  });
});
