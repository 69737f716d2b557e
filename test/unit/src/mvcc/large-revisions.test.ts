// @slow
/** Watchers of a real store, in which one revision has more events than one iteration can handle. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { decodeEvent, type Event } from "../../../../src/api/gen/mvcc.ts";
import { decodeWatchResponse } from "../../../../src/api/gen/watch.ts";
import { toKey } from "../../../../src/base/bytes.ts";
import { MemoryAccount } from "../../../../src/base/memory-account.ts";
import { Shadow } from "../../../../src/mvcc/watch/shadow.ts";
import { WatchStore } from "../../../../src/mvcc/watch/watch-store.ts";
import type { WatchRequest, WatchResponseContent } from "../../../../src/mvcc/watch/watcher.ts";
import type { WriteTxn } from "../../../../src/mvcc/write-txn.ts";
import { deleteAll, Fixture, k, testScheduler } from "../../../support/fixtures/mvcc.ts";
import { RecordingSink, settled } from "./watch/naive-history.ts";
import { end, request } from "./watch/watch-fixture.ts";

const KEYS = Array.from({ length: 9_000 }, (_, at) => `k${10_000 + at}`);
/** Enough to keep one response with the deletes of `KEYS`, without previous values, but not two. */
const ONE_RESPONSE_BYTES = 300_000;

const reads: Promise<unknown>[] = [];
/** The fields of each response that was read to its end. */
const fieldsOf = new WeakMap<object, Uint8Array[]>();

async function readAll(packed): Promise<void> {
  const fields = [];
  for (const chunk of packed.chunks) fields.push(await packed.read(chunk));
  fieldsOf.set(packed, fields);
  packed.release();
}

/** Reads packed events at once, as a stream does whose client keeps up. */
class ReadingSink extends RecordingSink {
  isFrozen = false;

  override deliver(response: WatchResponseContent): void {
    super.deliver(response);
    response.packed?.retain();
    if (response.packed !== undefined && !this.isFrozen) reads.push(readAll(response.packed));
  }
}

class World {
  readonly fixture: Fixture;
  readonly watch: WatchStore;
  readonly account: MemoryAccount;
  nowMs = 0;
  /** Whether each write ends its cycle. */
  flushes = true;

  /** Puts the keys at revision 2. */
  static async open(keptBytesMax = 2 ** 30, keys = KEYS, valueBytes = 20): Promise<World> {
    const world = new World(await Fixture.open({ cacheBytesMax: 0 }), keptBytesMax);
    world.write((txn) => {
      for (const key of keys) txn.put(k(key), Buffer.alloc(valueBytes, key), 0n);
    });
    await world.fixture.buffer.drain();
    return world;
  }

  private constructor(fixture: Fixture, keptBytesMax: number) {
    this.fixture = fixture;
    this.account = new MemoryAccount(keptBytesMax);
    this.watch = new WatchStore({
      history: fixture.store,
      scheduler: { ...testScheduler, now: () => this.nowMs },
      random: { next: () => 0, between: (from) => from },
      progressIntervalMs: 1_000,
      onFatal: assert.ifError,
      readAhead: this.account,
    });
  }

  write(work: (txn: WriteTxn) => void): void {
    const txn = this.fixture.store.beginWrite();
    work(txn);
    this.watch.onChanges(txn.end(), txn.changes, txn.unlisted);
    this.fixture.seal();
    if (this.flushes) this.watch.flush();
  }

  deleteKeys(): void {
    this.write((txn) => deleteAll(txn, "k", "l"));
  }

  put(key: string): void {
    this.write((txn) => txn.put(k(key), Buffer.alloc(1), 0n));
  }

  /** Watches [key, "l") on a new stream. */
  client(key: string, options: Partial<WatchRequest> = {}): RecordingSink {
    const sink = new ReadingSink();
    this.watch.create(this.watch.open(sink), request(key, { ...end("l"), ...options }));
    sink.responses.length = 0;
    return sink;
  }

  /** Returns the number of iterations until only `slow` watchers are behind. */
  async catchUp(slow = 0): Promise<number> {
    let iterations = 0;
    for (; this.watch.slowWatcherCount > slow; await settled(1)) assert.ok(++iterations < 10_000);
    await Promise.all(reads.splice(0));
    return iterations;
  }
}

function eventsOf({ packed, events }: WatchResponseContent): readonly Event[] {
  return (
    fieldsOf.get(packed)?.flatMap((chunk) => decodeWatchResponse(chunk).events) ??
    events.map((event) => decodeEvent(event))
  );
}

/** For each response, its keys, or else its kind and compact revision. */
function received({ responses }: RecordingSink): unknown[] {
  return responses.map((response) =>
    response.kind === "events"
      ? eventsOf(response).map(({ kv }) => kv && toKey(kv.key))
      : `${response.kind} ${response.compactRevision}`,
  );
}

describe("a large revision", () => {
  it("reaches each watcher in one response, which takes many iterations and is shared", async () => {
    const world = await World.open();
    const [first, second] = [
      world.client("k", { prevKv: true }),
      world.client("k", { prevKv: true }),
    ];
    const lastKey = world.client("k18999", end(""));
    const onlyPuts = world.client("k", { noDelete: true });
    const resumed = world.client("k", { startRevision: 2 });
    const bystander = world.client("z", end(""));
    world.deleteKeys();
    world.put("k");
    world.put("z");
    assert.deepEqual([bystander, onlyPuts].map(received), [[["z"]], [["k"]]], "these do not wait");
    assert.ok((await world.catchUp()) > KEYS.length / 1_000);
    assert.deepEqual(received(first), [KEYS, ["k"]]);
    assert.deepEqual(received(lastKey), [["k18999"]]);
    assert.deepEqual(received(resumed), [KEYS, KEYS, ["k"]]);
    const [response] = first.responses;
    assert.ok(response?.packed !== undefined && response.packed === second.responses[0]?.packed);
    assert.deepEqual(
      eventsOf(response).map(({ prevKv }) => prevKv && toKey(prevKv.value).slice(0, 6)),
      KEYS,
    );
  });

  for (const [what, keys, valueBytes] of [
    ["many keys", KEYS, 20],
    ["a few large values", KEYS.slice(0, 6), 1_000_000],
  ] as const) {
    for (const keptBytesMax of [0, ONE_RESPONSE_BYTES]) {
      it(`of ${what} is delivered whole, even if only ${keptBytesMax} bytes are kept`, async () => {
        const world = await World.open(keptBytesMax, keys, valueBytes);
        const clients = [world.client("k", { prevKv: true }), world.client("k")];
        const lastKey = world.client(keys.at(-1), { ...end(""), prevKv: true });
        const puts = world.client("k", { startRevision: 2, noDelete: true });
        world.deleteKeys();
        await world.catchUp();
        assert.deepEqual([...clients, puts].map(received), [[keys], [keys], [keys]]);
        assert.deepEqual(received(lastKey), [[keys.at(-1)]]);
        for (const { kv, prevKv } of eventsOf(clients[0].responses[0]))
          assert.ok(Buffer.alloc(valueBytes, toKey(kv.key)).equals(prevKv.value));
        assert.deepEqual([world.account.bytes, world.fixture.store.pinCount], [0, 0]);
      });
    }
  }

  it("does not wait for a frozen client, which can still read its own response after a compaction", async () => {
    const world = await World.open(ONE_RESPONSE_BYTES);
    const frozen = Object.assign(world.client("k", { prevKv: true }), { isFrozen: true });
    world.deleteKeys();
    await world.catchUp();
    const other = world.client("k", { prevKv: true, startRevision: 3 });
    await world.catchUp();
    assert.deepEqual(received(other), [KEYS]);
    const { packed } = frozen.responses[0];
    assert.equal(packed.delaysCompaction, false);
    world.put("z");
    const compacted = world.fixture.compacted(4);
    await settled(200);
    assert.equal(packed.delaysCompaction, true);
    await readAll(packed);
    await compacted;
    assert.deepEqual(eventsOf(frozen.responses[0]), eventsOf(other.responses[0]));
    assert.deepEqual([world.account.bytes, world.fixture.store.pinCount], [0, 0]);
  });

  it("at which a compaction has just begun has the same events when it is read again", async (t) => {
    const keys = KEYS.slice(0, 5_000);
    const world = await World.open(0, keys);
    world.deleteKeys();
    await world.fixture.compacted(3);
    // Until its write is committed, a change still has its cached previous record.
    const cached = t.mock.method(world.fixture.store, "previousRecord", () => Buffer.alloc(30));
    const options = { prevKv: true, startRevision: 3 };
    const client = Object.assign(world.client("k", options), { isFrozen: true });
    await world.catchUp();
    cached.mock.restore();
    await readAll(client.responses[0].packed);
    assert.deepEqual(received(client), [keys]);
  });

  it("ends the watcher of a forwarded stream that cannot take it", async () => {
    const world = await World.open();
    const client = Object.assign(world.client("k"), { packedBytesMax: 1_000 });
    world.deleteKeys();
    await world.catchUp();
    assert.deepEqual(received(client), ["tooLarge 4"]);
  });

  for (const compactedAt of [3, 5]) {
    it(`is delivered with its previous values despite a compaction at ${compactedAt}`, async () => {
      const world = await World.open();
      const client = world.client("k", { prevKv: true });
      const bystander = world.client("k18000x", end(""));
      world.deleteKeys();
      world.put("k18000x");
      world.put("z");
      const compacted = world.fixture.compacted(compactedAt);
      const tooLate = world.client("k", { startRevision: compactedAt - 1 });
      await world.catchUp();
      await compacted;
      assert.deepEqual([client, bystander, tooLate].map(received), [
        [KEYS, ["k18000x"]],
        [["k18000x"]],
        [`compacted ${compactedAt}`],
      ]);
      const [deletes = []] = client.responses.map(eventsOf);
      assert.ok(deletes.every(({ prevKv }) => prevKv?.value.length === 20));
      assert.equal(world.fixture.store.pinCount, 0);
    });
  }

  it("keeps the undelivered events that were compacted just before it", async () => {
    const world = await World.open();
    const bystander = world.client("k18000x", { ...end(""), prevKv: true });
    world.flushes = false;
    world.put("k18000x");
    world.put("z");
    const compacted = world.fixture.compacted(4);
    world.flushes = true;
    world.deleteKeys();
    await world.catchUp();
    await compacted;
    assert.deepEqual(received(bystander).flat(), ["k18000x", "k18000x"]);
  });

  for (const outcome of ["reads", "stalls"] as const) {
    it(`holds the watchers of the stream that it fills, until the client ${outcome}`, async () => {
      const world = await World.open();
      const client = world.client("k");
      const [stream] = world.watch.streams;
      assert.ok(stream !== undefined);
      world.watch.create(stream, request("z"));
      client.responses.length = 0;
      client.bytesEach = 10_000_000;
      world.deleteKeys();
      while (!stream.blocked) await settled(1);
      world.put("z");
      world.put("y");
      const compacted = world.fixture.compacted(5);
      if (outcome === "stalls") world.nowMs += 60_000;
      world.watch.tick(world.nowMs);
      if (outcome === "stalls") await compacted;
      client.bytesEach = 0;
      client.drain();
      await world.catchUp();
      await compacted;
      const rest = outcome === "reads" ? [["z"]] : ["compacted 5", "compacted 5"];
      assert.deepEqual(received(client), [KEYS, ...rest]);
    });
  }

  it("lets a shadow advance from the revision after it", async () => {
    const world = await World.open();
    const shadow = new Shadow(world.watch);
    shadow.add(request("k", { ...end("l"), watchId: 1 }));
    world.deleteKeys();
    world.put("z");
    await world.catchUp();
    assert.deepEqual([shadow.advance(1, 3), shadow.advance(1, 4)], [3, 5]);
  });

  it("is delivered whole if a compaction begins while a resumed watcher reads it", async () => {
    const world = await World.open();
    world.deleteKeys();
    world.put("z");
    const client = world.client("k", { prevKv: true, startRevision: 3 });
    while (world.account.bytes === 0) await settled(1);
    await world.fixture.compacted(4);
    await world.catchUp();
    assert.deepEqual(received(client), [KEYS]);
    assert.equal(world.fixture.store.pinCount, 0);
  });

  it("is delivered once if a snapshot replaces the history meanwhile", async () => {
    const world = await World.open();
    const client = world.client("k", { prevKv: true });
    world.deleteKeys();
    await settled(10);
    world.watch.replaceHistory(world.fixture.store);
    await world.catchUp();
    assert.deepEqual(received(client), [KEYS]);
  });
});
