import assert from "node:assert/strict";
import { it, type TestContext } from "node:test";
import * as fc from "fast-check";
import { IterationClock } from "../../../../src/grpc/clock.ts";
import { type DeadlineEntry, DeadlineWheel } from "../../../../src/grpc/deadlines.ts";

/** A wheel on simulated time. */
function open(t: TestContext) {
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval", "Date"] });
  t.mock.method(performance, "now", () => Date.now());
  const clock = new IterationClock();
  const wheel = new DeadlineWheel(clock);
  const wakeUps = t.mock.method(clock, "expire").mock;
  const enter = (afterMs: number, onDeadline: () => void): DeadlineEntry => {
    const entry = { deadlineSlot: -1, deadlineNext: null, deadlinePrevious: null, onDeadline };
    IterationClock.prototype.expire.call(clock);
    wheel.enter(entry, afterMs);
    return entry;
  };
  const pass = (ms: number): void => {
    for (let left = ms; left > 0; left -= 5) t.mock.timers.tick(5);
  };
  return { wheel, wakeUps, enter, pass };
}

it("calls that end in time cause hardly any wake-ups", (t) => {
  const { wheel, wakeUps, enter, pass } = open(t);
  for (let call = 0; call < 500; call++) {
    const entry = enter(60_000, assert.fail);
    pass(5);
    wheel.leave(entry);
    pass(15);
  }
  assert.ok(wakeUps.callCount() <= 1, `${wakeUps.callCount()} wake-ups`);
});

it("a deadline fires once and on time, whatever was entered before and after it", async (t) => {
  const { wheel, enter, pass } = open(t);
  const afterMs = fc.oneof(fc.nat(50), fc.nat(25_000));
  const calls = fc.array(fc.record({ afterMs, gapMs: fc.nat(100), leaves: fc.boolean() }));
  const property = fc.property(calls, (all) => {
    const lateMs: number[] = [];
    for (const call of all) {
      const dueMs = Date.now() + call.afterMs;
      const entry = enter(call.afterMs, () => lateMs.push(Date.now() - dueMs));
      if (call.leaves) wheel.leave(entry);
      pass(call.gapMs);
    }
    pass(25_020);
    assert.equal(lateMs.length, all.filter(({ leaves }) => !leaves).length);
    for (const ms of lateMs) assert.ok(ms >= 0 && ms <= 15, `${ms} ms late`);
  });
  await fc.assert(property, { numRuns: 30, seed: 1 });
});
