import assert from "node:assert/strict";
import { it } from "node:test";
import { LagTrend } from "../../../../node/recorder/lag-trend.ts";

/** Returns the seconds at which a member that starts `lag` entries behind is reported, and whether it still counts as such. */
function run(lag, ...phases) {
  const trend = new LagTrend();
  let [reached, newest, second] = [0, lag, 0];
  const reports = [];
  for (const { seconds, written, applied } of phases)
    for (const end = second + seconds; second < end; second++) {
      newest += written;
      reached = Math.min(newest, reached + applied);
      if (trend.tick(reached, newest)) reports.push(second);
    }
  return [reports, trend.isFallingBehind];
}

it("a member that is slower than the writes is reported once, until it gains on them", () => {
  const slower = { seconds: 200, written: 100, applied: 90 };
  assert.deepEqual(run(5_000, slower), [[30], true]);
  assert.deepEqual(run(5_000, slower, { seconds: 40, written: 80, applied: 90 }), [[30], false]);
});

it("a member that gains, stands still, or is close is not reported", () => {
  assert.deepEqual(run(1e6, { seconds: 200, written: 100, applied: 101 }), [[], false]);
  assert.deepEqual(run(1e6, { seconds: 200, written: 100, applied: 0 }), [[], false]);
  const slower = { seconds: 10, written: 100, applied: 90 };
  assert.deepEqual(run(1e6, slower, { ...slower, seconds: 200, applied: 0 }), [[], false]);
  assert.deepEqual(run(0, { seconds: 200, written: 100, applied: 99 }), [[], false]);
});
