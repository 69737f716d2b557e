import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { gate, settled } from "./naive-history.ts";
import { end, request, Setup } from "./watch-fixture.ts";

describe("WatchStore, creating", () => {
  it("ids are chosen from 0 upwards without those in use, and never reused; 0 is a normal id", () => {
    const { store, stream, sink } = new Setup();
    const create = (watchId: number): unknown => store.create(stream, request("a", { watchId }));
    assert.deepEqual(create(0), { kind: "created", watchId: 0 });
    assert.deepEqual(create(1), { kind: "created", watchId: 1 });
    assert.deepEqual(create(0), { kind: "created", watchId: 2 });
    assert.deepEqual(create(1), { kind: "duplicateId" });
    assert.equal(store.cancel(stream, 0), true);
    assert.deepEqual(create(0), { kind: "created", watchId: 3 });
    assert.equal(store.cancel(stream, 0), false, "unknown by now: silence");
    assert.deepEqual(sink.take().slice(3), ["0 canceled 1", "3 created 1"]);
  });

  it("empty ranges and negative start revisions are rejected without a response", () => {
    const { store, stream, sink } = new Setup();
    assert.deepEqual(store.create(stream, request("b", end("b"))), { kind: "emptyRange" });
    assert.deepEqual(store.create(stream, request("b", end("a"))), { kind: "emptyRange" });
    assert.deepEqual(store.create(stream, request("a", { startRevision: -1 })), {
      kind: "compacted",
    });
    assert.deepEqual(sink.take(), []);
    assert.equal(store.watcherCount, 0);
  });

  it("a watch may cover a key, a range, a range without an upper bound, or begin at the lowest key", () => {
    const setup = new Setup();
    setup.watch("b");
    setup.watch("b", end("d"));
    setup.watch("c", end("\0"));
    setup.watch("", end("\0"));
    setup.watch("");
    setup.sink.take();
    setup.cycle(["a", "1"], ["b", "1"], ["b\0", "1"], ["d", "1"], ["\0", "1"]);
    assert.deepEqual(setup.sink.eventsOf(0), ["b=1@2"]);
    assert.deepEqual(setup.sink.eventsOf(1), ["b=1@2", "b\0=1@2"]);
    assert.deepEqual(setup.sink.eventsOf(2), ["d=1@2"]);
    assert.equal(setup.sink.eventsOf(3).length, 5);
    assert.deepEqual(setup.sink.eventsOf(4), ["\0=1@2"]);
  });
});

describe("WatchStore, crowds", () => {
  const WATCHERS = 1_000;
  const crowd = (): Setup => {
    const setup = new Setup();
    for (let at = 0; at < WATCHERS; at++) setup.watch("a");
    setup.watch("b");
    setup.cycle(["a", "1"]);
    setup.sink.take();
    return setup;
  };

  it("events of a key with many watchers wait while these rest, and arrive together", async () => {
    const setup = crowd();
    setup.cycle(["a", "2"], ["b", "2"]);
    setup.cycle(["a", "3"]);
    assert.deepEqual(setup.sink.take(), [`${WATCHERS} events b=2@3`], "others do not wait");
    assert.equal(setup.store.backlog().pendingEvents, 2 * WATCHERS);
    setup.nowMs = 5;
    await settled(2);
    const log = setup.sink.take();
    assert.equal(log.length, WATCHERS);
    assert.equal(log[0], "0 events a=2@3 a=3@4");
  });

  it("a progress notification does not overtake them (watch-4)", () => {
    const setup = crowd();
    setup.cycle(["a", "2"]);
    assert.deepEqual(setup.sink.take(), []);
    setup.store.requestProgress(setup.stream);
    const log = setup.sink.take();
    assert.equal(log.length, WATCHERS + 1);
    assert.equal(log.at(-1), "-1 progress 3");
  });

  it("a progress request of another stream does not end their rest", () => {
    const setup = crowd();
    setup.cycle(["a", "2"]);
    setup.store.requestProgress(setup.store.open(setup.sink));
    const log = setup.sink.take();
    setup.store.requestProgress(setup.stream); // The clock stands still, so the rest would never end.
    assert.deepEqual(log, []);
  });
});

describe("WatchStore, preparing a client to resume", () => {
  it("a watcher can resume after its last event or at its start revision, unless that is compacted", () => {
    const setup = new Setup();
    const canResume = (compacted: number) => setup.store.prepareToResume(setup.stream, compacted);
    setup.watch("a");
    assert.equal(canResume(0), false, "etcd's client would get the last change before the watch");
    setup.cycle(["a", "1"]);
    setup.cycle(["b", "1"], ["c", "1"]);
    assert.deepEqual([canResume(3), canResume(4)], [true, false]);
    setup.watch("b", { startRevision: 2 });
    assert.deepEqual([canResume(2), canResume(3)], [true, false]);
  });

  it("only watchers that have asked for progress notifications get one", () => {
    const setup = new Setup();
    setup.watch("a", { progressNotify: true });
    setup.watch("b");
    setup.cycle(["b", "1"]);
    setup.sink.take();
    assert.equal(setup.store.prepareToResume(setup.stream, 2), true);
    assert.deepEqual(setup.sink.take(), ["0 progress 2"]);
  });
});

describe("WatchStore, delivering", () => {
  it("all events of a cycle are in one response, in order", () => {
    const setup = new Setup();
    setup.watch("a", end("z"));
    setup.write(["a", "1"], ["b", "1"]);
    setup.write(["a", null]);
    setup.store.flush();
    assert.deepEqual(setup.sink.take(), ["0 created 1", "0 events a=1@2 b=1@2 -a@3"]);
  });

  it("filtered events cause no response", () => {
    const setup = new Setup();
    setup.watch("a", { noPut: true });
    setup.watch("a", { noDelete: true });
    setup.cycle(["a", "1"]);
    setup.cycle(["a", null]);
    assert.deepEqual(setup.sink.take().slice(2), ["1 events a=1@2", "0 events -a@3"]);
  });

  it("events have the previous value if requested, also from disk, and none if the key was created", async () => {
    for (const cold of [false, true]) {
      const setup = new Setup();
      setup.history.cold = cold;
      setup.watch("a", { prevKv: true });
      setup.watch("a");
      setup.cycle(["a", "1"]);
      setup.cycle(["a", "2"]);
      setup.cycle(["a", null]);
      setup.cycle(["a", "3"]);
      await settled();
      const expected = ["a=1@2", "a=2@3<a=1@2", "-a@4<a=2@3", "a=3@5"];
      assert.deepEqual(setup.sink.eventsOf(0), expected, `cold: ${cold}`);
      assert.deepEqual(setup.sink.eventsOf(1), ["a=1@2", "a=2@3", "-a@4", "a=3@5"]);
      assert.deepEqual(setup.fatal, []);
    }
  });

  it("a watcher reads the history from its start revision, then gets new events without a gap or a repeat (watch-2)", async () => {
    const setup = new Setup();
    for (let at = 0; at < 5; at++) setup.cycle(["a", `${at}`]);
    setup.history.revisionsMax = 2;
    const held = gate();
    setup.history.gate = held.promise;
    setup.watch("a", { startRevision: 3 });
    await settled();
    setup.cycle(["a", "5"]);
    held.open();
    await settled();
    setup.cycle(["a", "6"]);
    assert.deepEqual(setup.sink.eventsOf(0), [
      "a=1@3",
      "a=2@4",
      "a=3@5",
      "a=4@6",
      "a=5@7",
      "a=6@8",
    ]);
    assert.equal(setup.store.slowWatcherCount, 0);
  });

  it("a watch from the compact revision gets the delete at that revision and the put after it", async () => {
    const setup = new Setup();
    for (const value of ["1", "2", "3", null, "5"]) setup.cycle(["a", value]);
    setup.history.compactRevision = 5;
    setup.watch("a", { startRevision: 5 });
    await settled();
    assert.deepEqual(setup.sink.eventsOf(0), ["-a@5", "a=5@6"]);
  });

  it("a watch from a future revision gets nothing before it", () => {
    const setup = new Setup();
    setup.watch("a", { startRevision: 4 });
    for (const value of ["1", "2", "3", "4"]) setup.cycle(["a", value]);
    assert.deepEqual(setup.sink.eventsOf(0), ["a=3@4", "a=4@5"]);
  });

  it("finds the watcher that begins furthest in the future", () => {
    const setup = new Setup();
    const ahead = () => setup.store.furthestAhead()?.revisions ?? null;
    setup.watch("a", { startRevision: 2 });
    assert.equal(ahead(), null);
    for (const startRevision of [3, 12]) setup.watch("a", { startRevision });
    // That of etcd's grpc-proxy must not hide the others.
    setup.watch("a", { startRevision: Number.MAX_SAFE_INTEGER });
    assert.equal(ahead(), 10);
    setup.store.cancel(setup.stream, 2);
    assert.equal(ahead(), 1);
    setup.cycle(["a", "1"]);
    assert.equal(ahead(), null);
  });

  it("nothing is delivered after cancel or close, not even pending events (watch-6)", async () => {
    const setup = new Setup();
    setup.cycle(["a", "1"]);
    setup.watch("a", { startRevision: 2 });
    setup.watch("a");
    setup.write(["a", "2"]);
    setup.store.cancel(setup.stream, 0);
    setup.store.cancel(setup.stream, 1);
    setup.store.flush();
    await settled();
    assert.deepEqual(setup.sink.take(), [
      "0 created 2",
      "1 created 2",
      "0 canceled 3",
      "1 canceled 3",
    ]);
    setup.watch("a");
    setup.write(["a", "3"]);
    setup.store.close(setup.stream);
    setup.store.flush();
    assert.deepEqual(setup.sink.take(), ["2 created 3"]);
    assert.equal(
      setup.store.watcherCount + setup.store.slowWatcherCount + setup.store.streamCount,
      0,
    );
  });
});

describe("WatchStore, failing", () => {
  it("an error while reading the history is fatal", async () => {
    const setup = new Setup();
    setup.cycle(["a", "1"]);
    setup.history.gate = Promise.reject(new Error("bad record"));
    setup.history.gate.catch(() => {});
    setup.watch("a", { startRevision: 2 });
    await settled();
    assert.equal(setup.fatal.length, 1);
  });
});
