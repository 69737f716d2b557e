/** Which records watchers read from value files, and when. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { gate, settled, type Write } from "./naive-history.ts";
import { end, Setup } from "./watch-fixture.ts";

const MIB = 1024 * 1024;
const LARGE = "v".repeat(MIB / 8);

function setupWith(valueFiles: "fast" | "slow", streamBytesMax = MIB): Setup {
  const setup = new Setup(streamBytesMax);
  setup.history.valueFiles = valueFiles;
  return setup;
}

/** The events of a watcher, with `LARGE` left out of their values. */
function eventsOf({ sink }: Setup, watchId: number): string[] {
  return sink.eventsOf(watchId).map((text) => text.replaceAll(LARGE, ""));
}

describe("a synced watcher with prev_kv in a value file", () => {
  it("stays synced if reads are fast, and shares the read with others", () => {
    const setup = setupWith("fast");
    setup.cycle(["a", "1"], ["b", "2"]);
    for (let at = 0; at < 2; at++) setup.watch("a", { ...end("c"), prevKv: true });
    setup.write(["a", "3"], ["b", null]);
    assert.ok(setup.store.hasUnreadRecords);
    setup.store.flush();
    assert.equal(setup.store.slowWatcherCount, 0);
    for (const id of [0, 1]) assert.deepEqual(eventsOf(setup, id), ["a=3@3<a=1@2", "-b@3<b=2@2"]);
    assert.deepEqual(setup.history.recordsRead, [2, 2]);
  });

  it("leaves the read to the history if reads are slow", async () => {
    const setup = setupWith("slow");
    setup.cycle(["a", "1"]);
    for (let at = 0; at < 2; at++) setup.watch("a", { prevKv: true });
    setup.watch("a");
    setup.cycle(["a", "2"]);
    assert.deepEqual(setup.history.recordsRead, []);
    assert.deepEqual(
      [0, 1, 2].map((id) => eventsOf(setup, id)),
      [[], [], ["a=2@3"]],
    );
    await settled();
    for (const id of [0, 1]) assert.deepEqual(eventsOf(setup, id), ["a=2@3<a=1@2"]);
    assert.equal(setup.store.slowWatcherCount, 0);
  });

  it("gets the complete event before a progress notification", () => {
    const setup = setupWith("fast");
    setup.cycle(["a", "1"]);
    setup.watch("a", { prevKv: true });
    setup.write(["a", "2"]);
    setup.store.requestProgress(setup.stream);
    assert.deepEqual(setup.sink.take().slice(1), ["0 events a=2@3<a=1@2", "-1 progress 3"]);
  });

  it("reads at most 2 MiB in one iteration, and as much again in the next", async () => {
    const setup = setupWith("fast");
    const keys = Array.from({ length: 60 }, (_, at) => `k${at + 10}`);
    setup.cycle(...keys.map((key): Write => [key, LARGE]));
    setup.watch("k", { ...end("l"), prevKv: true });
    for (const key of keys.slice(0, 30)) setup.cycle([key, null]);
    assert.equal(setup.store.slowWatcherCount, 0);
    setup.cycle(...keys.slice(30).map((key): Write => [key, null]));
    assert.equal(setup.history.recordsRead.length, 30 + 15);
    await settled();
    const expected = keys.map((key, at) => `-${key}@${3 + Math.min(at, 30)}<${key}=@2`);
    assert.deepEqual(eventsOf(setup, 0), expected);
  });
});

describe("a watcher that catches up from value files", () => {
  it("reads only the records of its events", async () => {
    const setup = setupWith("slow");
    for (const key of ["a", "b", "a", "b", "b"]) setup.cycle([key, "v"]);
    setup.watch("a", { startRevision: 3, prevKv: true });
    setup.watch("b", { startRevision: 3, prevKv: true, noPut: true });
    await settled();
    assert.deepEqual(eventsOf(setup, 0), ["a=v@4<a=v@2"]);
    assert.deepEqual(setup.history.recordsRead, [2, 4]);
  });

  it("reads one response at a time and everything once, although its stream fills up", async () => {
    const setup = setupWith("slow", 64 * MIB);
    const mains = Array.from({ length: 30 }, (_, at) => at + 2);
    for (const main of mains) setup.cycle(["a", `${main}${LARGE}`]);
    setup.watch("a", { startRevision: 2 });
    setup.sink.bytesEach = 64 * MIB;
    for (const read of [8, 16, 24, 30]) {
      await settled();
      assert.deepEqual(setup.history.recordsRead, mains.slice(0, read));
      setup.sink.drain();
    }
    assert.equal(setup.history.slicesRead, 1);
    assert.deepEqual(
      eventsOf(setup, 0),
      mains.map((main) => `a=${main}@${main}`),
    );
  });

  it("is not disturbed by the events that synced watchers get while it reads", async () => {
    const setup = setupWith("slow");
    setup.cycle(["a", "1"]);
    const { promise, open } = gate();
    const readRecords = setup.history.readRecords.bind(setup.history);
    setup.history.readRecords = (reads) => readRecords(reads).then(() => promise);
    setup.watch("a", { startRevision: 2 });
    setup.watch("b");
    await settled();
    setup.cycle(["b", "2"]);
    open();
    await settled();
    assert.deepEqual([eventsOf(setup, 0), eventsOf(setup, 1)], [["a=1@2"], ["b=2@3"]]);
  });
});
