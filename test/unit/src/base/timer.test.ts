import assert from "node:assert/strict";
import { it } from "node:test";
import { DELAY_MS_MAX, timeoutSignal, Timer } from "../../../../src/base/timer.ts";
import { systemTime } from "../../../../src/process/time.ts";

it("a long delay ends on time, and can be canceled in a later step", ({ mock }) => {
  mock.timers.enable({ apis: ["setTimeout"] });
  const delayMs = 2 * DELAY_MS_MAX + 10;
  const fired: string[] = [];
  const canceled = new Timer(delayMs, () => fired.push("canceled"));
  systemTime.after(delayMs, () => fired.push("after"));
  const signal = timeoutSignal(delayMs);
  for (const ms of [DELAY_MS_MAX, DELAY_MS_MAX, 9]) mock.timers.tick(ms);
  canceled.cancel();
  assert.deepEqual([fired, signal.aborted], [[], false]);
  mock.timers.tick(1);
  assert.deepEqual([fired, (signal.reason as Error).name], [["after"], "TimeoutError"]);
});

it("a timer that lets the process exit still does after it has fired and restarted", async () => {
  const fired = Promise.withResolvers<void>();
  const alive = new Timer(Infinity, assert.fail);
  const timer: Timer = new Timer(0, () => {
    timer.restart(Infinity);
    fired.resolve();
  }).unref();
  await fired.promise;
  alive.cancel();
  const active = process.getActiveResourcesInfo();
  timer.cancel();
  assert.ok(!active.includes("Timeout"));
});
