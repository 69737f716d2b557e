import assert from "node:assert/strict";
import { it } from "node:test";
import { missedFloors } from "./sick-floors.ts";
import { ROWS } from "./sick-rows.ts";
import type { Outcome } from "./sick-trial.ts";

const BUSY = {
  eventSeconds: 1,
  events: 9000,
  eventsMissing: 0,
  listSeconds: 2,
  listsFailed: 0,
  sendLagMs: 1,
  clientCores: 0.3,
};
const GOOD: Outcome = {
  requests: 100,
  bad: 0,
  badPercent: 0,
  silenceSeconds: 0,
  watchesEnded: 0,
  leasesEnded: 0,
  flooded: 0,
  leaderChanges: 0,
  redirectedCalls: 0,
  proxyLagMs: 1,
  leftSeconds: null,
  busy: BUSY,
};

function missedWith(changes: Partial<typeof BUSY>): string[] {
  const row = ROWS.find(({ name }) => name.startsWith("busy: 50 ms")) ?? assert.fail();
  const slow = { ...GOOD, busy: { ...BUSY, eventSeconds: 9, listSeconds: 9 } };
  const others = new Map(Object.entries({ slow, fast: GOOD }));
  return missedFloors(row, { ...GOOD, busy: { ...BUSY, ...changes } }, others);
}

it("a busy client may be worse off than with the best other side only by the noise", () => {
  assert.deepEqual(missedWith({ eventSeconds: 1.5, listSeconds: 2.7 }), []);
  assert.deepEqual(missedWith({ eventSeconds: 1.6, listSeconds: 2.9 }), [
    "delay of events beside fast, s: 1.6, at most 1.55",
    "time of a list beside fast, s: 2.9, at most 2.8",
  ]);
});

it("one missing event fails the row, and so does a client that cannot keep its rate", () => {
  assert.deepEqual(missedWith({ eventsMissing: 1, sendLagMs: 51 }), [
    "missing events: 1, at most 0",
    "lag of the benchmark itself, ms: 51, at most 50",
  ]);
});
