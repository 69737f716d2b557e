import assert from "node:assert/strict";
import { it } from "node:test";
import { HeartbeatClock } from "../../../../../node/server/member/heartbeat-clock.ts";

/** `pass` lets time pass in steps of 10 ms. `block` lets time pass without running a timer. */
function clockOf(context, heartbeatMs) {
  let nowMs = 0;
  context.mock.timers.enable({ apis: ["setInterval"] });
  context.mock.method(performance, "now", () => nowMs);
  const clock = new HeartbeatClock(heartbeatMs);
  clock.start(() => {});
  const block = (ms) => (nowMs += ms);
  const pass = (ms) => {
    for (let passed = 0; passed < ms; passed += 10) {
      block(10);
      context.mock.timers.tick(10);
    }
  };
  const runsOf = (periodMs) => {
    const runs = [];
    return { runs, end: clock.every(periodMs, () => runs.push(nowMs)) };
  };
  return { clock, pass, block, runsOf };
}

it("a task runs with the nearest heartbeat if its period is a multiple of the heartbeat interval", (context) => {
  const { pass, runsOf } = clockOf(context, 100);
  pass(30);
  const { runs } = runsOf(500);
  pass(1_500);
  assert.deepEqual(runs, [500, 1_000, 1_500]);
});

it("a task keeps its period beside a long heartbeat interval", (context) => {
  const { pass, runsOf } = clockOf(context, 3_000);
  const { runs } = runsOf(1_000);
  pass(3_000);
  assert.deepEqual(runs, [1_000, 2_000, 3_000]);
});

it("a task runs once at the first heartbeat after a stall", (context) => {
  const { pass, block, runsOf } = clockOf(context, 100);
  const { runs } = runsOf(1_000);
  block(5_000);
  pass(500);
  assert.deepEqual(runs, [5_100]);
});

it("no task runs after it has been ended, or after the clock has stopped", (context) => {
  const { clock, pass, runsOf } = clockOf(context, 100);
  const tasks = [200, 150, 200, 150].map(runsOf);
  for (const { end } of tasks.slice(0, 2)) end();
  pass(200);
  clock.stop();
  pass(1_000);
  assert.deepEqual(
    tasks.map(({ runs }) => runs),
    [[], [], [200], [150]],
  );
});
