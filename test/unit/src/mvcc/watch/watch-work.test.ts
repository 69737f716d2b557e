/** How many watchers one iteration of the event loop visits. */
import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { EventMemory } from "../../../../../src/mvcc/watch/event-memory.ts";
import { MemoryAccount } from "../../../../../src/base/memory-account.ts";
import { PackedEvents } from "../../../../../src/mvcc/watch/packed-events.ts";
import { RevisionPass } from "../../../../../src/mvcc/watch/revision-pass.ts";
import { Watcher, type WatchRequest } from "../../../../../src/mvcc/watch/watcher.ts";
import { describeEvent, RecordingSink, scheduler, settled, type Write } from "./naive-history.ts";
import { end, request, Setup } from "./watch-fixture.ts";

const MIB = 1024 * 1024;
const RANGES = 500;
const PUTS = Array.from({ length: 600 }, (_, at): Write => [`k${at}`, "v"]);

/** Returns a function that waits for `isDone`, and fails if an iteration has visited too many watchers since this call. */
function limitVisits(t: TestContext): (isDone: () => boolean) => Promise<void> {
  // A mock would keep a record of each call.
  const wants = Reflect.get(Watcher.prototype, "wants");
  let visits = 0;
  Watcher.prototype.wants = function (change) {
    visits++;
    return wants.call(this, change);
  };
  t.after(() => (Watcher.prototype.wants = wants));
  return async (isDone) => {
    for (let iteration = 0; iteration < 1_000; iteration++) {
      assert.ok(visits < 200_000, `${visits} visits in an iteration`);
      if (isDone()) return;
      visits = 0;
      await settled(1);
    }
    assert.fail("the work did not end");
  };
}

/** Watches different ranges that all contain `PUTS`. Returns the events of each watcher. */
function watchRanges(setup: Setup, options: Partial<WatchRequest>, perRevision = 1): string[][] {
  const received = Array.from({ length: RANGES }, (): string[] => []);
  const texts = new Map<Uint8Array, string>();
  setup.sink.deliver = ({ watchId, events }) => {
    assert.equal(events.length % perRevision, 0);
    for (const event of events) {
      if (!texts.has(event)) texts.set(event, describeEvent(event));
      received[Number(watchId)]?.push(texts.get(event) as string);
    }
  };
  for (let at = 0; at < RANGES; at++) setup.watch(`a${at}`, { ...end("l"), ...options });
  return received;
}

describe("WatchStore, overlapping ranges", () => {
  for (const [who, options, perRevision, hasEvents] of [
    ["synced watchers, with one revision", {}, 600, true],
    ["synced watchers, with many revisions", {}, 10, true],
    ["watchers that resume, with one revision", { startRevision: 1 }, 600, true],
    ["watchers that resume, with many revisions", { startRevision: 1 }, 10, true],
    ["watchers that filter the events", { noPut: true }, 600, false],
    ["watchers of a future revision", { startRevision: 100 }, 600, false],
  ] as const) {
    it(`an iteration does bounded work for ${who}`, async (t) => {
      const setup = new Setup(MIB);
      const received = watchRanges(setup, options, perRevision);
      const until = limitVisits(t);
      for (let at = 0; at < PUTS.length; at += perRevision)
        setup.write(...PUTS.slice(at, at + perRevision));
      setup.store.flush();
      await until(() => setup.store.slowWatcherCount + setup.store.backlog().pendingEvents === 0);
      const all = setup.history.changes.map(({ record }) => Buffer.from(record).toString());
      for (const events of received) assert.equal(events.join(), hasEvents ? all.join() : "");
      assert.deepEqual(setup.fatal, []);
    });
  }

  for (const options of [{ noPut: true }, { prevKv: true }]) {
    it(`an iteration does bounded work for a large revision, with ${Object.keys(options).join()}`, async (t) => {
      const { history, stream } = new Setup();
      history.write(...PUTS);
      history.write(...PUTS);
      history.cold = true;
      const pass = new RevisionPass({
        history,
        scheduler,
        memory: new EventMemory(),
        revision: 3,
        open: () => new PackedEvents({ revision: 3 }, new MemoryAccount(0)),
        mustGiveUp: () => false,
      });
      for (let at = 0; at < RANGES; at++)
        pass.add(new Watcher(stream, at, request(`a${at}`, { ...end("l"), ...options })));
      const until = limitVisits(t);
      let isDone = false;
      await Promise.all([pass.run().then(() => (isDone = true)), until(() => isDone)]);
    });
  }

  it("a stream with few watchers gets its events in the iteration of the write", () => {
    const setup = new Setup(MIB);
    watchRanges(setup, {});
    const sink = new RecordingSink();
    const stream = setup.store.open(sink);
    for (const key of ["k599", "z"]) setup.store.create(stream, request(key));
    setup.cycle(...PUTS, ["z", "v"]);
    assert.deepEqual(sink.log.slice(2), ["0 events k599=v@2", "1 events z=v@2"]);
  });

  it("a watcher that is slightly behind does not wait until those far behind reach it", async () => {
    const setup = new Setup(MIB);
    setup.history.revisionsMax = 1;
    for (let at = 0; at < 50; at++) setup.cycle(["a", "v"]);
    setup.cycle(["z", "v"]);
    setup.watch("a", { startRevision: 2 });
    setup.watch("z", { startRevision: 52 });
    await settled(5);
    assert.ok(setup.sink.log.includes("1 events z=v@52"));
  });
});

describe("WatchStore, repeated progress requests", () => {
  it("visit the watchers again only after a change", (t) => {
    const setup = new Setup();
    const { store, stream, sink } = setup;
    const answers = (): number => {
      const before = sink.log.length;
      for (let at = 0; at < 100; at++) store.requestProgress(stream);
      return sink.log.length - before;
    };
    setup.watch("a");
    const walks = t.mock.method(stream.watchers, "values");
    assert.equal(answers(), 100);
    setup.watch("b", { startRevision: 1 });
    assert.equal(answers(), 0);
    store.cancel(stream, 1);
    assert.equal(answers(), 100);
    assert.ok(walks.mock.callCount() <= 6);
  });
});
