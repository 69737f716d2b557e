/** The rules of `doctor` for slow and cut links. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Evidence } from "../../../../src/reports/doctor/evidence.ts";
import {
  cut,
  event,
  found,
  healthy,
  HOUR_MS,
  NAMES,
  THEN,
  vitalsOf,
  wait,
} from "./doctor-evidence.ts";

describe("the network", () => {
  const withTrips = (tripMs: (pair: string) => number): Partial<Evidence> => ({
    members: NAMES.map((name) => {
      const links = NAMES.filter((peer) => peer !== name).map((peer) => {
        const roundTripMs = tripMs([name, peer].toSorted().join(""));
        return { peer, isConnected: true, stateMs: HOUR_MS, roundTripMs };
      });
      return healthy(name, { links });
    }),
  });

  it("is blamed on the member that all slow links share, or on the link", () => {
    assert.deepEqual(
      found(
        [],
        withTrips((pair) => (pair.includes("b") ? 38 : 1)),
      ),
      ["warning slowNetwork b"],
    );
    assert.deepEqual(
      found(
        [],
        withTrips((pair) => (pair === "ac" ? 38 : 1)),
      ),
      ["warning slowNetwork -"],
    );
  });

  it("may be slow everywhere, as between distant sites, up to a limit", () => {
    assert.deepEqual(
      found(
        [],
        withTrips(() => 60),
      ),
      [],
    );
    assert.deepEqual(
      found(
        [],
        withTrips(() => 200),
      ),
      ["warning slowNetwork -"],
    );
  });

  it("is not to blame for what a throttled observer sees", () => {
    const slow = { count: 30, totalMs: 9_000, durationMs: 30_000 };
    const seen = ["a", "c"].map((peer) => event("b", 0, "slowPeer", { peer, ...slow }));
    const throttled = event("b", 0, "cpuThrottled", { ...slow, percent: 90 });
    assert.deepEqual(found(seen), ["warning slowNetwork b"]);
    assert.deepEqual(found([throttled, ...seen]), ["warning throttled b"]);
  });

  it("is not to blame for the late event loops of a loaded machine", () => {
    const slow = { count: 30, totalMs: 9_000, durationMs: 30_000 };
    const seen = ["a", "c"].map((peer) => event("b", 0, "slowPeer", { peer, ...slow }));
    const stalls = event("b", 0, "stall starved", { ...slow, worstMs: 1_200, totalMs: 2_500 });
    assert.deepEqual(found([stalls, ...seen]), []);
    const { members = [] } = withTrips((pair) => (pair.includes("b") ? 38 : 1));
    const late = members.map((one) => ({
      ...one,
      vitals: { ...vitalsOf(one.name), loopDelayMs: 90 },
    }));
    assert.deepEqual(found([], { members: late }), []);
  });

  it("is not to blame for a member that was down for hours", () => {
    const pieces = Array.from({ length: 30 }, (_, at) => cut("b", "c", at * 600, 600, "gone"));
    const start = event("c", 18_000, "start unclean", { lastSeenUnixMs: THEN - 60_000 });
    assert.deepEqual(found([...pieces, start]), ["warning crashed c"]);
  });

  it("is not to blame for the restart of etcd, which records none", () => {
    const members = [
      healthy("a"),
      ...["b", "c"].map((name) => ({ ...healthy(name), vitals: null })),
    ];
    assert.deepEqual(found([cut("a", "c", 0, 18, "gone")], { members }), ["warning down c"]);
  });

  it("is to blame for a long cut, although a member paused briefly within it", () => {
    const cuts = [cut("a", "c", 0, 300), cut("b", "c", 0, 300), cut("c", "a", 0, 300)];
    const paused = event("c", 100, "stall paused", wait(2_000));
    assert.deepEqual(found([...cuts, paused]), ["warning partition c", "warning paused c"]);
  });

  it("between the caller and a member does not make that member down", () => {
    const lost = {
      ...healthy("c"),
      silence: "timeout",
      status: null,
      readings: null,
      vitals: null,
    };
    const seeing = (isConnected: boolean): Partial<Evidence> => {
      const links = [{ peer: "c", isConnected, stateMs: 9_000, roundTripMs: 1 }];
      return { members: [healthy("a", { links }), healthy("b", { links }), lost] };
    };
    assert.deepEqual(found([], seeing(true)), ["warning unreachable c"]);
    assert.deepEqual(found([], seeing(false)), ["problem down c"]);
  });
});
