import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { gate, NaiveHistory, RecordingSink, settled } from "./naive-history.ts";
import { end, INTERVAL_MS, request, Setup } from "./watch-fixture.ts";

describe("WatchStore, compaction", () => {
  it("a watcher that starts below the compact revision is created, then canceled with that revision", async () => {
    const setup = new Setup();
    for (const value of ["1", "2", "3"]) setup.cycle(["a", value]);
    setup.history.compactRevision = 3;
    setup.watch("a", { startRevision: 2 });
    await settled();
    assert.deepEqual(setup.sink.take(), ["0 created 4", "0 compacted 3"]);
    assert.equal(setup.store.cancel(setup.stream, 0), false, "it is gone");
  });

  it("a watcher is canceled if its revisions are compacted while it reads them (watch-5)", async () => {
    const setup = new Setup();
    for (const value of ["1", "2", "3"]) setup.cycle(["a", value]);
    const held = gate();
    setup.history.gate = held.promise;
    setup.watch("a", { startRevision: 2 });
    await settled();
    setup.history.compactRevision = 4;
    held.open();
    await settled();
    assert.deepEqual(setup.sink.take(), ["0 created 4", "0 compacted 4"]);
  });

  it("2000 watchers are each canceled once, and none is left (watch-6)", async () => {
    const setup = new Setup();
    for (const value of ["1", "2", "3"]) setup.cycle(["a", value]);
    setup.history.compactRevision = 4;
    for (let at = 0; at < 2_000; at++) setup.watch("a", { startRevision: 2 });
    await settled(40);
    const canceled = setup.sink.take().filter((line) => line.includes("compacted"));
    assert.equal(canceled.length, 2_000);
    assert.equal(new Set(canceled).size, 2_000);
    assert.equal(setup.store.watcherCount + setup.store.slowWatcherCount, 0);
    assert.equal(setup.stream.watchers.size, 0);
  });
});

describe("WatchStore, slow streams", () => {
  it("a full stream gets nothing more until its data is sent, and then misses nothing (watch-7)", async () => {
    const setup = new Setup();
    const other = new RecordingSink();
    const quick = setup.store.open(other);
    setup.watch("a");
    setup.store.create(quick, request("a"));
    setup.sink.bytesEach = 60;
    setup.sink.drain();
    const expected: string[] = [];
    for (let at = 0; at < 50; at++) {
      setup.cycle(["a", `${at}`]);
      expected.push(`a=${at}@${at + 2}`);
    }
    await settled();
    assert.ok(setup.sink.unreadBytes < 100 + 60, "one response over the bound at most");
    assert.deepEqual(other.eventsOf(0), expected, "others are not held up");
    for (let at = 0; at < 10; at++) {
      setup.sink.drain();
      await settled();
    }
    assert.deepEqual(setup.sink.eventsOf(0), expected);
    assert.equal(setup.store.slowWatcherCount, 0);
  });

  it("a watcher that waits for room while its client has read everything survives a compaction", async () => {
    const setup = new Setup();
    setup.watch("a");
    setup.sink.take();
    setup.sink.roomBytes = 0;
    for (const value of ["1", "2"]) setup.cycle(["a", value]);
    setup.history.compactRevision = 3;
    await settled();
    assert.deepEqual(setup.sink.take(), []);
    setup.sink.roomBytes = Infinity;
    setup.sink.drain();
    await settled();
    assert.deepEqual(setup.sink.eventsOf(0), ["a=1@2", "a=2@3"]);
  });

  it("a waiting watcher is canceled if its revisions are compacted, and never skips any", async () => {
    for (const compact of [3, 30]) {
      const setup = new Setup();
      setup.watch("a");
      setup.sink.bytesEach = 60;
      for (let at = 0; at < 40; at++) setup.cycle(["a", `${at}`]);
      const seen = setup.sink.eventsOf(0).length;
      setup.history.compactRevision = compact;
      setup.sink.bytesEach = 0;
      setup.sink.drain();
      await settled();
      const last = setup.sink.log.at(-1);
      if (compact === 30) {
        assert.equal(last, "0 compacted 30");
        assert.equal(setup.sink.eventsOf(0).length, seen);
      } else {
        assert.equal(setup.sink.eventsOf(0).length, 40);
      }
    }
  });

  it("a stream gets one response at a time while others fill its connection, and misses nothing", async () => {
    const setup = new Setup();
    const stalled = new RecordingSink();
    setup.store.create(setup.store.open(stalled), request("a"));
    setup.watch("a");
    for (const sink of [setup.sink, stalled]) {
      sink.hasBackpressure = true;
      sink.bytesEach = 60;
      sink.drain();
    }
    for (const value of ["1", "2", "3"]) setup.cycle(["a", value]);
    await settled();
    assert.deepEqual(setup.sink.take(), ["0 created 1", "0 events a=1@2"]);
    setup.sink.drain();
    await settled();
    assert.deepEqual(setup.sink.take(), ["0 events a=2@3 a=3@4"], "in one response");
    setup.sink.drain();
    setup.cycle(["a", "4"]);
    assert.deepEqual(setup.sink.take(), ["0 events a=4@5"], "in the iteration of the write");
    assert.deepEqual(stalled.take(), ["0 created 1", "0 events a=1@2"]);
  });

  it("a long history is delivered in responses of about the limit, with complete revisions (watch-3)", async () => {
    const setup = new Setup(1_000);
    for (let at = 0; at < 40; at++) setup.cycle(["a", "x".repeat(90)], ["b", "x".repeat(90)]);
    setup.watch("a", { ...end("c"), startRevision: 2 });
    await settled(40);
    const sizes = setup.sink.responses.map(({ events }) => events.length);
    assert.equal(setup.sink.eventsOf(0).length, 80);
    assert.ok(Math.max(...sizes) <= 12, sizes.join());
    assert.ok(
      sizes.every((size) => size % 2 === 0),
      "both changes of a revision",
    );
    assert.equal(setup.store.slowWatcherCount, 0);
  });

  it("the limit of a stream is lower if its connection has much unsent data", async () => {
    for (const queued of [0, 16 * 1024 * 1024]) {
      const setup = new Setup(1024 * 1024);
      setup.sink.connectionQueuedBytes = queued;
      setup.sink.bytesEach = 16_384;
      setup.watch("a");
      for (let at = 0; at < 80; at++) setup.cycle(["a", `${at}`]);
      await settled();
      assert.equal(setup.sink.responses.length, (queued === 0 ? 1024 * 1024 : 65_536) / 16_384);
      while (setup.sink.eventsOf(0).length < 80) {
        setup.sink.drain();
        await settled();
      }
    }
  });

  it("the events of a revision stay together if the stream becomes full between them (watch-3)", async () => {
    const setup = new Setup();
    setup.watch("a", end("z"));
    setup.sink.bytesEach = 200;
    setup.cycle(["a", "0"]);
    setup.cycle(["a", "1"], ["b", "1"], ["c", "1"]);
    setup.sink.drain();
    await settled();
    assert.deepEqual(setup.sink.take().slice(1), ["0 events a=0@2", "0 events a=1@3 b=1@3 c=1@3"]);
  });
});

describe("WatchStore, progress", () => {
  it("a progress request is answered once for the stream, after all events up to its revision (watch-4)", () => {
    const setup = new Setup();
    setup.store.requestProgress(setup.stream);
    assert.deepEqual(setup.sink.take(), [], "without watchers: silence");
    setup.watch("a");
    setup.watch("quiet");
    setup.write(["a", "1"]);
    setup.store.requestProgress(setup.stream);
    assert.deepEqual(setup.sink.take().slice(2), ["0 events a=1@2", "-1 progress 2"]);
    setup.write(["other", "1"]);
    setup.store.requestProgress(setup.stream);
    assert.deepEqual(setup.sink.take(), ["-1 progress 3"], "also on quiet keys");
  });

  it("a progress request is not answered while a watcher is unsynced or waits for a future revision, or the stream is full", async () => {
    const setup = new Setup();
    setup.cycle(["a", "1"]);
    setup.watch("a", { startRevision: 2 });
    setup.store.requestProgress(setup.stream);
    assert.deepEqual(setup.sink.take(), ["0 created 2"]);
    await settled();
    setup.watch("a", { startRevision: 5 });
    setup.sink.take();
    setup.store.requestProgress(setup.stream);
    assert.deepEqual(setup.sink.take(), []);
    setup.store.cancel(setup.stream, 1);
    setup.sink.unreadBytes = 1_000;
    setup.sink.take();
    setup.store.requestProgress(setup.stream);
    assert.deepEqual(setup.sink.take(), []);
    setup.sink.drain();
    setup.store.requestProgress(setup.stream);
    assert.deepEqual(setup.sink.take(), ["-1 progress 2"]);
  });

  it("watchers are notified in each interval, unless they got events in it or are unsynced", () => {
    const setup = new Setup();
    setup.watch("a", { progressNotify: true });
    setup.watch("b", { progressNotify: true });
    setup.watch("a", { progressNotify: true, startRevision: 9 });
    setup.watch("a");
    setup.sink.take();
    for (const now of [0, 1, INTERVAL_MS - 1]) setup.store.tick(now);
    assert.deepEqual(setup.sink.take(), []);
    setup.store.tick(INTERVAL_MS);
    setup.sink.take();
    setup.cycle(["b", "1"]);
    setup.sink.take();
    setup.store.tick(2 * INTERVAL_MS);
    assert.deepEqual(setup.sink.take(), ["0 progress 2"]);
    setup.store.tick(3 * INTERVAL_MS);
    assert.deepEqual(setup.sink.take(), ["0 progress 2", "1 progress 2"]);
  });

  it("a stream with very many watchers is notified in several ticks, each watcher once", () => {
    const setup = new Setup(Infinity);
    for (let at = 0; at < 12_000; at++) setup.watch(`k${at}`, { progressNotify: true });
    setup.store.tick(0);
    for (let tick = 0; tick < 3; tick++) setup.store.tick(INTERVAL_MS + tick);
    setup.sink.take();
    const notified = [0, 1, 2, 3].map((tick) => {
      setup.store.tick(2 * INTERVAL_MS + tick);
      return setup.sink.take();
    });
    assert.deepEqual(
      notified.map(({ length }) => length),
      [5_000, 5_000, 2_000, 0],
    );
    assert.equal(new Set(notified.flat()).size, 12_000);
  });
});

describe("WatchStore, when a snapshot replaces the store", () => {
  it("a watcher of a future revision gets nothing before that revision", async () => {
    const setup = new Setup();
    setup.watch("a", { startRevision: 10 });
    const installed = new NaiveHistory();
    for (let at = 2; at <= 6; at++) installed.write(["a", `${at}`]);
    setup.history = installed;
    setup.store.replaceHistory(installed);
    await settled();
    setup.store.requestProgress(setup.stream);
    for (let at = 7; at <= 11; at++) setup.cycle(["a", `${at}`]);
    assert.deepEqual(setup.sink.take(), ["0 created 1", "0 events a=10@10", "0 events a=11@11"]);
  });

  it("a watcher continues where it was, and gets each event once and in order", async () => {
    const setup = new Setup();
    setup.watch("a");
    setup.cycle(["a", "2"]);
    setup.watch("a", { startRevision: 2 });
    const installed = new NaiveHistory();
    for (let at = 2; at <= 6; at++) installed.write(["a", `${at}`]);
    const old = setup.history;
    const held = gate();
    old.gate = held.promise;
    await settled();
    setup.history = installed;
    setup.store.replaceHistory(installed);
    held.open();
    await settled();
    setup.cycle(["a", "7"]);
    const all = ["a=2@2", "a=3@3", "a=4@4", "a=5@5", "a=6@6", "a=7@7"];
    assert.deepEqual(setup.sink.eventsOf(0), all);
    assert.deepEqual(setup.sink.eventsOf(1), all);
  });

  it("a watcher is canceled if the new history has compacted its revisions", async () => {
    const setup = new Setup();
    setup.watch("a");
    const installed = new NaiveHistory();
    for (let at = 2; at <= 6; at++) installed.write(["a", `${at}`]);
    installed.compactRevision = 5;
    setup.store.replaceHistory(installed);
    await settled();
    assert.deepEqual(setup.sink.take(), ["0 created 1", "0 compacted 5"]);
  });

  it("nothing is read any more once the store is about to be closed", async () => {
    const setup = new Setup();
    for (const value of ["1", "2", "3"]) setup.cycle(["a", value]);
    setup.watch("a", { startRevision: 2 });
    setup.store.stop();
    setup.history.readChanges = () => Promise.reject(new Error("a closed store is not used"));
    setup.watch("a", { startRevision: 2 });
    await settled();
    assert.deepEqual(setup.fatal, []);
  });
});
