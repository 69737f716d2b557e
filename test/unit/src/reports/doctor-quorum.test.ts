/** When `doctor` says that a past election has ended a time without a quorum. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ShownEvent } from "../../../../src/reports/events-report.ts";
import { election, event, found, THEN } from "./doctor-evidence.ts";

/** The one episode in which a member records these pauses. */
function paused(member: string, ...pauses: [second: number, ms: number][]): ShownEvent {
  const [[first = 0] = []] = pauses;
  const [[worst = 0, worstMs = 0] = []] = pauses.toSorted((a, b) => b[1] - a[1]);
  return event(member, first, "stall paused", {
    count: pauses.length,
    totalMs: pauses.reduce((total, [, ms]) => total + ms, 0),
    durationMs: Math.max(...pauses.map(([second, ms]) => (second - first) * 1000 + ms)),
    worstMs,
    worstUnixMs: THEN + worst * 1000 + worstMs,
  });
}

describe("a follower that was paused more than once", () => {
  const crash = event("a", 25, "start unclean", { lastSeenUnixMs: THEN + 10_000 });
  const elected = (leaderlessMs: number): ShownEvent => ({
    ...election(10 + leaderlessMs / 1000, "leaderGone"),
    totalMs: leaderlessMs,
  });

  it("was not away if the leader crashed between its pauses", () => {
    for (const [laterMs, leaderlessMs] of [
      [350, 80],
      [350, 1_500],
      [1_200, 80],
    ] as const)
      assert.deepEqual(
        found([paused("c", [0, 1_400], [20, laterMs]), elected(leaderlessMs), crash]),
        ["problem crashed a", "warning paused c"],
      );
  });

  it("was away if the leader crashed during one of them, even if another was longer", () => {
    for (const earlierMs of [350, 6_000]) {
      const [first] = found([paused("c", [0, earlierMs], [9, 5_000]), elected(4_200), crash]);
      assert.equal(first, "problem noQuorum -");
    }
  });

  it("was away although its clock was set before the longest pause", () => {
    const pauses = paused("c", [0, 350], [9, 5_000]);
    const shifted = { ...pauses, worstUnixMs: pauses.worstUnixMs + 60_000 };
    assert.equal(found([shifted, elected(4_200), crash])[0], "problem noQuorum -");
  });
});
