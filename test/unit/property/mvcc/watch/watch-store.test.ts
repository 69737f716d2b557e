/** Compares the events of watchers over the real store with a list of all writes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import * as fc from "fast-check";

import { decodeEvent, encodeEvent } from "../../../../../src/api/gen/mvcc.ts";
import { decodeWatchResponse } from "../../../../../src/api/gen/watch.ts";
import type { ValueRead } from "../../../../../src/backend/backend.ts";
import type { Key } from "../../../../../src/base/bytes.ts";
import type {
  Change,
  ChangeSlice,
  EventRecord,
  History,
  Hold,
  KeyRange,
} from "../../../../../src/mvcc/change.ts";
import type { Revision } from "../../../../../src/mvcc/revision.ts";
import type { Store } from "../../../../../src/mvcc/store.ts";
import { WatchStore } from "../../../../../src/mvcc/watch/watch-store.ts";
import type {
  WatchRequest,
  WatchResponseContent,
  WatchStream,
} from "../../../../../src/mvcc/watch/watcher.ts";
import { TRANSITIONS } from "../../../../../src/mvcc/watch/watcher-state.ts";
import { Fixture, testScheduler } from "../../../../support/fixtures/mvcc.ts";
import { RecordingSink } from "../../../src/mvcc/watch/naive-history.ts";
import { runs } from "../../../../support/runs.ts";
import { SEED } from "../../../../support/seed.ts";
import {
  keepRecordsWhole,
  openValueFiles,
  type ValueFiles,
} from "../../../../support/value-files.ts";
import { assertStates, reached } from "./state-checker.ts";

const STREAMS = 3;
const KEYS = ["a", "b", "c", "d"];
const key = fc.constantFrom(...KEYS);
const stream = fc.nat(STREAMS - 1);

const action = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant("write" as const),
      puts: fc.uniqueArray(key, { maxLength: 3 }),
      deletes: fc.uniqueArray(key, { maxLength: 1 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("create" as const),
      stream,
      key,
      rangeEnd: fc.constantFrom("", "\0", "c", "e"),
      /** Relative to the current revision; 0 for changes from now on. */
      start: fc.constantFrom(0, -8, -3, -1, 1, 4),
      prevKv: fc.boolean(),
      noPut: fc.boolean(),
      noDelete: fc.boolean(),
    }),
  },
  fc.record({
    kind: fc.constantFrom("block" as const, "drain" as const, "progress" as const),
    stream,
  }),
  fc.record({ kind: fc.constant("cancel" as const), stream, watchId: fc.nat(3) }),
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("iteration" as const) }) },
  fc.record({ kind: fc.constant("settle" as const), iterations: fc.integer({ min: 1, max: 4 }) }),
  fc.record({ kind: fc.constant("compact" as const), back: fc.nat(5) }),
);
type Action = typeof action extends fc.Arbitrary<infer Value> ? Value : never;

/** Commits the writes, so that they are read from the value files, and rewrites or converts these. */
const fileAction = fc.record({
  kind: fc.constant("store" as const),
  tidies: fc.constantFrom(false, false, true),
  keepsWhole: fc.constantFrom(false, false, true),
});

interface Written {
  readonly main: number;
  readonly key: string;
  readonly text: string;
  readonly tombstone: boolean;
  readonly previous: string | null;
}

interface Watched {
  readonly request: WatchRequest;
  readonly stream: number;
  readonly watchId: number;
  readonly from: number;
  canceled: boolean;
}

/**
 * Makes the store slow: reads take several iterations in short slices, every third previous value is on disk, and every fourth
 * revision is large if a slice begins with it and it has several changes.
 */
class SlowHistory implements History {
  readonly #store: Store;
  readonly #withheld = new WeakMap<object, Uint8Array>();

  constructor(store: Store) {
    this.#store = store;
  }

  get revision(): Revision {
    return this.#store.revision;
  }

  get compactRevision(): number {
    return this.#store.compactRevision;
  }

  get keptRevision(): number {
    return this.#store.keptRevision;
  }

  hold(from: number): Hold {
    return this.#store.hold(from);
  }

  async readChanges(
    from: Revision,
    end: Revision,
    _max: number,
    sub = 0,
    ranges?: readonly KeyRange[],
  ): Promise<ChangeSlice> {
    await testScheduler.turn();
    const slice = await this.#store.readChanges(from, end, 2, sub, ranges);
    await testScheduler.turn();
    const [first, second] = slice.changes;
    const isLarge = from % 4 === 0 && sub === 0 && second?.main === from;
    return isLarge ? { changes: [first], next: from, nextSub: second.sub } : slice;
  }

  previousRecord(change: Change<EventRecord>): EventRecord | undefined | null {
    const record = this.#store.previousRecord(change);
    if (change.main % 3 !== 0 || !(record instanceof Uint8Array)) return record;
    this.#withheld.set(change, record);
    return null;
  }

  async loadPrevious(changes: readonly Change<EventRecord>[]): Promise<readonly Uint8Array[]> {
    const loads = changes
      .slice(0, 2)
      .map(
        async (change) => this.#withheld.get(change) ?? (await this.#store.loadPrevious([change])),
      );
    const records = await Promise.all(loads);
    await testScheduler.turn();
    return records.flat();
  }

  async readRecords(reads: readonly ValueRead[], from: number): Promise<void> {
    await this.#store.readRecords(reads, from);
    await testScheduler.turn();
  }

  readRecordNow(read: ValueRead): boolean {
    return read.main % 3 !== 0 && this.#store.readRecordNow(read);
  }
}

/** Records the events of a large revision like any others. Their chunks are all in memory. */
class UnpackingSink extends RecordingSink {
  override deliver(response: WatchResponseContent): void {
    const events = response.packed?.chunks
      .flatMap(({ kept, bytes }) => decodeWatchResponse(kept.subarray(0, bytes)).events)
      .map((event) => Buffer.from(encodeEvent(event)));
    super.deliver({ ...response, events: events ?? response.events });
  }
}

class World {
  readonly fixture: Fixture;
  readonly store: WatchStore;
  readonly sinks: RecordingSink[] = [];
  readonly streams: WatchStream[] = [];
  readonly written: Written[] = [];
  readonly watched: Watched[] = [];
  readonly fatal: unknown[] = [];
  readonly live = new Map<string, string>();
  #nowMs = 0;
  #value = 0;
  /** Makes a value large enough for a value file. */
  readonly #padding: string;

  static async open(files?: ValueFiles): Promise<World> {
    // The cache has room for one or two values, so that previous ones must often be loaded.
    const fixture = await Fixture.open({ ...files, cacheBytesMax: 60, compactionRowsMax: 3 });
    return new World(fixture, files === undefined ? "" : ".".repeat(1024));
  }

  private constructor(fixture: Fixture, padding: string) {
    this.#padding = padding;
    this.fixture = fixture;
    this.store = new WatchStore({
      history: new SlowHistory(fixture.store),
      scheduler: {
        now: () => this.#nowMs,
        turn: () => testScheduler.turn(),
        sleep: async (milliseconds) => {
          await testScheduler.turn();
          this.#nowMs += milliseconds;
        },
      },
      // Two watchers of the same key or range rest after each delivery.
      crowdWatchers: 2,
      random: { next: () => 0, between: (from) => from },
      progressIntervalMs: 1_000,
      onFatal: (error) => this.fatal.push(error),
      streamBytesMax: 1_000,
    });
    for (let at = 0; at < STREAMS; at++) {
      const sink = new UnpackingSink();
      this.sinks.push(sink);
      this.streams.push(this.store.open(sink));
    }
  }

  write(puts: readonly string[], deletes: readonly string[]): void {
    const main = this.fixture.store.revision + 1;
    const txn = this.fixture.store.beginWrite();
    for (const name of deletes) {
      if (puts.includes(name)) continue;
      txn.deleteRange(name as Key, null, 1);
      this.#note(main, name, null);
    }
    for (const name of puts) {
      const value = `v${this.#value++}${this.#value % 4 === 0 ? "" : this.#padding}`;
      txn.put(name as Key, Buffer.from(value), 0n);
      this.#note(main, name, value);
    }
    const revision = txn.end();
    this.fixture.seal();
    if (txn.changes.length > 0) this.store.onChanges(revision, txn.changes);
  }

  #note(main: number, name: string, value: string | null): void {
    const previous = this.live.get(name) ?? null;
    if (value === null && previous === null) return;
    const tombstone = value === null;
    const text = tombstone ? `-${name}@${main}` : `${name}=${value}@${main}`;
    this.written.push({ main, key: name, text, tombstone, previous });
    if (tombstone) this.live.delete(name);
    else this.live.set(name, text);
  }

  create(at: number, wanted: Omit<WatchRequest, "startRevision">, start: number): void {
    const { revision } = this.fixture.store;
    const startRevision = start === 0 ? 0 : Math.max(1, revision + start);
    const request = { ...wanted, startRevision };
    const into = this.streams[at];
    assert.ok(into !== undefined);
    const outcome = this.store.create(into, request);
    if (outcome.kind !== "created") {
      assert.equal(outcome.kind, "emptyRange");
      return;
    }
    const from = start === 0 ? revision + 1 : startRevision;
    this.watched.push({ request, stream: at, watchId: outcome.watchId, from, canceled: false });
  }

  cancel(at: number, watchId: number): void {
    const into = this.streams[at];
    assert.ok(into !== undefined);
    const found = this.watched.find((own) => own.stream === at && own.watchId === watchId);
    if (this.store.cancel(into, watchId) && found !== undefined) found.canceled = true;
  }

  compact(back: number): void {
    const at = this.fixture.store.revision - back;
    if (at > this.fixture.store.compactRevision && at > 1) this.fixture.store.compact(at);
    this.fixture.seal();
  }

  async iterate(): Promise<void> {
    await testScheduler.turn();
    assertStates(this.store, this.streams);
  }

  async rest(): Promise<void> {
    this.store.flush();
    // Value files may be read in the thread pool, which takes any number of iterations.
    const untilMs = performance.now() + 10_000;
    for (
      let iteration = 0;
      iteration < 5 || (this.store.slowWatcherCount > 0 && performance.now() < untilMs);
      iteration++
    ) {
      for (const sink of this.sinks) sink.drain();
      await this.iterate();
    }
    assert.deepEqual(this.fatal, []);
    assert.deepEqual(this.fixture.fatal, []);
    assert.equal(this.store.slowWatcherCount, 0);
  }

  async close(): Promise<void> {
    for (const each of this.streams) this.store.close(each);
    assert.equal(this.store.watcherCount, 0);
    assertStates(this.store, this.streams);
    await this.fixture.store.close();
  }
}

function decoded(event: Uint8Array): { main: number; text: string; previous: string | null } {
  const { type, kv, prevKv } = decodeEvent(event);
  assert.ok(kv !== null);
  const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
  const text = (of: NonNullable<typeof kv>): string =>
    `${latin1(of.key)}=${latin1(of.value)}@${of.modRevision}`;
  return {
    main: kv.modRevision,
    text: type === 1 ? `-${latin1(kv.key)}@${kv.modRevision}` : text(kv),
    previous: prevKv === null ? null : text(prevKv),
  };
}

function concerns({ request, from }: Watched, change: Written): boolean {
  const { key: start, rangeEnd, noPut, noDelete } = request;
  const inRange =
    rangeEnd === ""
      ? change.key === start
      : change.key >= start && (rangeEnd === "\0" || change.key < rangeEnd);
  return inRange && change.main >= from && !(change.tombstone ? noDelete : noPut);
}

/** The events that one watcher got, in order. */
function assertWatcher(world: World, watched: Watched): void {
  const responses = world.sinks[watched.stream]?.responses ?? [];
  const expected = world.written.filter((change) => concerns(watched, change));
  let next = 0;
  let ended = false;
  let created = false;
  for (const response of responses) {
    if (response.kind === "progress" && created && !ended)
      assertNothingBelow(response, expected, next);
    if (response.watchId !== watched.watchId) continue;
    assert.ok(!ended, "nothing after the end");
    if (response.kind === "created") created = true;
    assert.ok(created, "created comes first");
    if (response.kind === "canceled") ended = true;
    if (response.kind === "compacted") {
      const missing = expected[next]?.main ?? response.revision + 1;
      assert.ok(response.compactRevision > watched.from, "only what lagged is canceled");
      assert.ok(missing > 0);
      ended = true;
    }
    next = assertEvents(world, watched, response, expected, next);
  }
  assert.ok(created);
  if (!ended) assert.equal(next, expected.length, "everything arrived");
}

/** Asserts that the events are complete, ordered, unique and atomic, and have the right previous values. */
function assertEvents(
  world: World,
  { request }: Watched,
  response: WatchResponseContent,
  expected: readonly Written[],
  from: number,
): number {
  let next = from;
  for (const event of response.events) {
    const got = decoded(event);
    const want = expected[next++];
    assert.equal(got.text, want?.text);
    assert.ok(got.main <= response.revision, "the header is not behind its events");
    if (!request.prevKv) assert.equal(got.previous, null);
    else if (got.previous !== null || world.fixture.store.compactRevision < got.main) {
      assert.equal(got.previous, want?.previous ?? null);
    }
  }
  if (response.events.length > 0) {
    assert.notEqual(expected[next]?.main, expected[next - 1]?.main, "a revision is not split");
  }
  return next;
}

function assertNothingBelow(
  { revision }: WatchResponseContent,
  expected: readonly Written[],
  next: number,
): void {
  assert.ok((expected[next]?.main ?? Infinity) > revision, "progress overtook an event");
}

async function perform(world: World, step: Action): Promise<void> {
  switch (step.kind) {
    case "write":
      world.write(step.puts, step.deletes);
      break;
    case "create": {
      const { key: name, rangeEnd, prevKv, noPut, noDelete } = step;
      const flags = { prevKv, noPut, noDelete, progressNotify: false, fragment: false };
      const range = { key: name as Key, rangeEnd: rangeEnd as Key, watchId: 0 };
      world.create(step.stream, { ...range, ...flags }, step.start);
      break;
    }
    case "cancel":
      world.cancel(step.stream, step.watchId);
      break;
    case "block":
    case "drain":
    case "progress": {
      const [sink, own] = [world.sinks[step.stream], world.streams[step.stream]];
      assert.ok(sink !== undefined && own !== undefined);
      if (step.kind === "block") sink.unreadBytes = 2_000;
      else if (step.kind === "drain") sink.drain();
      else world.store.requestProgress(own);
      break;
    }
    case "iteration":
      world.store.flush();
      break;
    case "settle":
      world.store.flush();
      for (let iteration = 0; iteration < step.iterations; iteration++) await world.iterate();
      break;
    case "compact":
      world.compact(step.back);
      break;
  }
  assertStates(world.store, world.streams);
}

async function assertAll(world: World): Promise<void> {
  await world.rest();
  for (const watched of world.watched) assertWatcher(world, watched);
  await world.close();
}

async function checkHistory(actions: readonly Action[]): Promise<void> {
  const world = await World.open();
  for (const step of actions) await perform(world, step);
  await assertAll(world);
}

describe("WatchStore over the real store", () => {
  it("is ordered, unique, reliable, atomic, resumable, bookmarkable, with previous values and filters", async () => {
    await fc.assert(fc.property(fc.array(action, { minLength: 5, maxLength: 70 }), checkHistory), {
      numRuns: runs(250),
    });
  });

  it("is all that if rounds take their revisions from the index", async () => {
    await fc.assert(
      fc.property(fc.array(action, { minLength: 60, maxLength: 90 }), async (actions) => {
        const world = await World.open();
        Object.assign(world.fixture.backend.values, { isConverted: true });
        for (const step of actions) await perform(world, step);
        await assertAll(world);
      }),
      { numRuns: runs(250) },
    );
  });

  it("is all that in histories that together reach every transition of a watcher", async () => {
    const declared = Object.entries(TRANSITIONS).flatMap(([from, reasons]) =>
      Object.keys(reasons).map((to) => `${from} → ${to}`),
    );
    reached.clear();
    const property = fc.property(fc.array(action, { minLength: 60, maxLength: 90 }), checkHistory);
    // Few histories cancel a watcher at a large revision, so it depends on the seed how many it takes.
    for (let batch = 0; batch < 100 && reached.size < declared.length; batch++)
      await fc.assert(property, { numRuns: 10, seed: SEED + batch });
    assert.deepEqual(reached, new Set(declared));
  });

  it("is all that with value files, while these are rewritten and converted", async () => {
    const step = fc.oneof({ weight: 5, arbitrary: action }, fileAction);
    await fc.assert(
      fc.property(fc.array(step, { minLength: 60, maxLength: 90 }), async (steps) => {
        await using files = await openValueFiles(8 * 1024);
        const world = await World.open(files);
        for (const next of steps) {
          if (next.kind !== "store") await perform(world, next);
          else {
            await world.fixture.buffer.drain();
            keepRecordsWhole(next.keepsWhole);
            if (next.tidies) await files.above.tidy();
          }
        }
        await assertAll(world);
        await world.fixture.buffer.drain();
      }),
      { numRuns: runs(40) },
    );
  });
});
