/** Lets long work run in steps on the event loop. */
import { Timer } from "../../src/base/timer.ts";
import type { Scheduler } from "../../src/mvcc/scheduler.ts";

export const systemScheduler: Scheduler = {
  now: () => performance.now(),
  turn: () => new Promise((resolve) => setImmediate(resolve)),
  sleep: (milliseconds) =>
    new Promise((resolve) => {
      new Timer(milliseconds, resolve).unref();
    }),
};
