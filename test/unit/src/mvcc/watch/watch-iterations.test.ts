/** How much one iteration of the event loop delivers when there are many watchers. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { settled, type Write } from "./naive-history.ts";
import { end, Setup } from "./watch-fixture.ts";

const MIB = 1024 * 1024;
const VALUE = "v".repeat(64 * 1024);

/** Counts what the watchers get, without keeping it. */
function tally({ sink }: Setup): { bytes: number; readonly events: number[] } {
  const counts = { bytes: 0, events: [] as number[] };
  sink.deliver = ({ watchId, events }) => {
    counts.events[Number(watchId)] = (counts.events[Number(watchId)] ?? 0) + events.length;
    for (const { length } of events) counts.bytes += length;
  };
  return counts;
}

describe("WatchStore, many watchers", () => {
  for (const [who, watchers, startRevision] of [
    ["synced watchers", 500, 0],
    ["a crowd", 1_000, 0],
    ["watchers that resume", 1_000, 1],
  ] as const) {
    it(`one iteration delivers only a few megabytes to ${who}`, async () => {
      const setup = new Setup(MIB);
      const counts = tally(setup);
      for (let at = 0; at < watchers; at++) setup.watch("a", { startRevision });
      setup.cycle(["a", VALUE]);
      for (let iteration = 0; iteration < 100; iteration++) {
        assert.ok(counts.bytes < 10 * MIB, `${counts.bytes} bytes in an iteration`);
        counts.bytes = 0;
        setup.nowMs += 100;
        if (iteration === 3) setup.cycle(["a", "later"]);
        await settled(1);
      }
      assert.deepEqual(new Set(counts.events), new Set([2]));
    });
  }

  it("another watcher does not wait for the rest of a crowd's delivery", () => {
    const setup = new Setup(MIB);
    const counts = tally(setup);
    for (let at = 0; at < 1_000; at++) setup.watch("a");
    setup.watch("b");
    setup.cycle(["a", VALUE], ["b", "1"]);
    assert.deepEqual(counts.events.slice(-2), [0, 1]);
  });

  it("watchers read the history instead of holding millions of pending events", async () => {
    const setup = new Setup(MIB);
    const counts = tally(setup);
    for (let at = 0; at < 1_000; at++) setup.watch("a", end("b"));
    // The crowd rests after the first iteration, so its events pile up.
    setup.cycle(["a", null]);
    for (let iteration = 0; iteration < 4; iteration++)
      setup.cycle(...Array.from({ length: 600 }, (_, at): Write => [`a${at}`, null]));
    setup.nowMs += 100;
    assert.equal(setup.store.backlog().pendingEvents, 0);
    await settled(100);
    assert.deepEqual(new Set(counts.events), new Set([2_401]));
  });
});
