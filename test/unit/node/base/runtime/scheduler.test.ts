import assert from "node:assert/strict";
import { it } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";
import { SharedScheduler } from "../../../../../node/base/runtime/scheduler.ts";
import type { Caller } from "../../../../../src/base/fair-queue.ts";
import { SLICE_MS } from "../../../../../src/mvcc/scheduler.ts";

it("a hundred long reads share one slice in each iteration, and neither another client nor upkeep waits for them", async () => {
  let nowMs = 0;
  const scheduler = new SharedScheduler({ now: () => nowMs });
  const steps: string[] = [];
  const work = async (name: string, caller?: Caller): Promise<void> => {
    for (let step = 0; step < 3; step++) {
      await scheduler.turn(caller);
      nowMs += SLICE_MS / 2;
      steps.push(name);
    }
  };
  for (let port = 0; port < 100; port++) void work("h", { remoteAddress: `heavy:${port}` });
  void work("b", { remoteAddress: "bystander:1" });
  void work("u");
  while (steps.length < 306) {
    const before = steps.length;
    await nextIteration();
    assert.ok(steps.length - before <= 2, `${steps.length - before} steps in one iteration`);
  }
  assert.equal(steps.slice(0, 10).join(""), "hbuhbuhbuh");
});

it("reads run at once until they have used a slice, and again after the next one", async () => {
  const scheduler = new SharedScheduler({ now: () => 0 });
  scheduler.spend(SLICE_MS / 2);
  assert.equal(scheduler.hasTimeLeft, true);
  scheduler.spend(SLICE_MS / 2);
  assert.equal(scheduler.hasTimeLeft, false);
  await scheduler.turn();
  await nextIteration();
  assert.equal(scheduler.hasTimeLeft, true);
});

it("work that polls in every step lets the event loop run", async () => {
  const scheduler = new SharedScheduler({ now: () => 0 });
  const timer = { hasFired: false };
  setTimeout(() => (timer.hasFired = true), 1);
  while (!timer.hasFired) await scheduler.turn();
  assert.equal(scheduler.heaviest(), null);
});
