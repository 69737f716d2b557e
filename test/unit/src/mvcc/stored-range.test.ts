// @slow
/** Long ranges over the store on disk, with most rows in the tables of LevelDB, and large ones in value files. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { decodeRangeResponse } from "../../../../src/api/gen/kv.ts";
import { BackendBuffer } from "../../../../src/backend/buffer.ts";
import { openStore } from "../../../../src/backend/open-store.ts";
import { SUB_MAX } from "../../../../src/mvcc/key-index.ts";
import { plainQuery, type RangeQuery } from "../../../../src/mvcc/range.ts";
import { RowFields } from "../../../../src/mvcc/row-fields.ts";
import { Store } from "../../../../src/mvcc/store.ts";
import { OPEN_END } from "../../../../src/mvcc/tree-node.ts";
import { failCachedReads } from "../../../support/cached-reads.ts";
import { bytes, k, rangeAt, show, takeAll, testScheduler } from "../../../support/fixtures/mvcc.ts";
import { keepRecordsWhole } from "../../../support/value-files.ts";

const KEYS = 12_000;
/** Has no common factor with `KEYS`, so that steps of this size visit all keys, each far from the last. */
const STEP = 5_003;
/** More than all live values in value files have together. */
const FILED_BYTES_MAX = 1_500_000;

const directory = mkdtempSync(join(tmpdir(), "quorate-stored-range-"));
const keyOf = (place: number): string => `k${String(place).padStart(5, "0")}`;
const valueOf = (place: number, edit: number): string =>
  `${place}/${edit} `.repeat(repeatsOf(place));

/** Some values are in value files, alone and next to each other, and two are larger than a part of a reply. */
function repeatsOf(place: number): number {
  if (place % 6_000 === 77) return 40_000;
  return place % 97 === 0 || place < 50 ? 400 + (place % 500) : 20 + (place % 50);
}

let backend: Awaited<ReturnType<typeof openStore>>;
let buffer: BackendBuffer;
let store: Store;
let index = 0;
/** The expected content of the store. */
const model = new Map<string, string>();

function put(place: number, edit: number): void {
  const [key, value] = [keyOf(place), valueOf(place, edit)];
  const txn = store.beginWrite();
  txn.put(k(key), bytes(value), 0n);
  txn.end();
  buffer.seal(++index, 1);
  model.set(key, value);
}

function expected(): string[] {
  return [...model].map(([key, value]) => `${key}=${value}`).toSorted();
}

async function read(set: Partial<RangeQuery> = {}): Promise<string[]> {
  let held = 0;
  const rows = new RowFields((change) => (held += change));
  const query = { ...plainQuery(k("k"), OPEN_END), ...set };
  const outcome = await store.rangeInto(query, rows);
  assert.equal(outcome.kind, "rows");
  const loaded = rows.bytes - (rows.filed === null ? 0 : FILED_BYTES_MAX);
  assert.ok(held >= loaded && held <= 1.5 * rows.bytes, "it tells what it holds");
  const all = await takeAll(rows);
  assert.equal(all.length, rows.bytes, "and what it will give");
  assert.equal(held, 0);
  return shown(all);
}

function showRecord(record: Uint8Array): string {
  return show(record).replace(/ [\d/]+$/, "");
}

function shown(fields: Uint8Array): string[] {
  return decodeRangeResponse(fields).kvs.map(
    ({ key, value }) => `${Buffer.from(key).toString()}=${Buffer.from(value).toString()}`,
  );
}

before(async () => {
  backend = await openStore(directory, { valueFileBytes: 256 * 1024 });
  buffer = BackendBuffer.open(backend);
  store = await Store.open({
    backend,
    buffer,
    scheduler: testScheduler,
    checkpoint: null,
    cacheBytesMax: 100_000,
    compactionRowsMax: 1000,
    compactionPauseMs: 0,
    onFatal: (error) => assert.fail(String(error)),
  });
});
after(async () => {
  await store.close();
  await buffer.drain();
  await backend.close();
  rmSync(directory, { recursive: true, force: true });
});

describe("a long range on disk", () => {
  it("returns the newest value of every key, whatever the order of writes", async () => {
    for (let place = 0; place < KEYS; place++) put(place, 0);
    await buffer.drain();
    await buffer.flush();
    assert.deepEqual(await read(), expected(), "in the order of the keys");
    for (let at = 0; at < KEYS / 2; at++) put((at * STEP) % KEYS, 1);
    await buffer.drain();
    await buffer.flush();
    // Some records are in tables, some in LevelDB's memory, and some are uncommitted.
    for (let at = 0; at < 500; at++) put((at * STEP) % KEYS, 2);
    assert.deepEqual(await read(), expected(), "in many orders");
    const backwards = await read({ sortOrder: "descend", limit: 5_000 });
    assert.deepEqual(backwards, expected().toReversed().slice(0, 5_000));
  });

  it("reads one revision while newer ones are written, and tables and revisions are compacted", async () => {
    const before = expected();
    const { revision } = store;
    const reading = [read(), read({ revision }), read({ revision })];
    const outcome = store.compact(revision);
    buffer.seal(++index, 1);
    for (let at = 0; at < 2_000; at++) put((at * STEP) % KEYS, 3);
    const compacting = backend.compact(Uint8Array.of(0), null);
    for (const rows of await Promise.all(reading)) assert.deepEqual(rows, before);
    await compacting;
    if (outcome.kind === "scheduled") await outcome.done;
    assert.deepEqual(await read(), expected());
  });

  it("delivers the rows that it has planned, although they are compacted or moved before they are taken", async () => {
    keepRecordsWhole(true);
    for (let place = 0; place < 25; place++) put(place, 5);
    await buffer.drain();
    keepRecordsWhole(false);
    const before = expected();
    const rows = new RowFields();
    await store.rangeInto(plainQuery(k("k"), OPEN_END), rows);
    for (let place = 0; place < 50; place++) put(place, 4);
    const outcome = store.compact(store.revision);
    buffer.seal(++index, 1);
    await buffer.drain();
    assert.equal(rows.filed?.delaysCompaction, true);
    backend.values.pauseConversion(false);
    const [during] = await Promise.all([read(), backend.tidy()]);
    assert.deepEqual(during, expected());
    assert.deepEqual(shown(await takeAll(rows)), before);
    if (outcome.kind === "scheduled") await outcome.done;
    assert.ok(backend.values.isConverted);
    assert.deepEqual(await read(), expected());
    assert.equal(store.pinCount, 0);
  });

  it("reads a single key and the rows of a transaction from value files, without a promise for the key", async (t) => {
    t.mock.method(performance, "now", () => 1e12);
    const position = { main: store.revision, sub: SUB_MAX };
    for (const scratch of [null, Buffer.alloc(8), Buffer.alloc(65_536)]) {
      const found = store.range(plainQuery(k(keyOf(97)), null), scratch);
      assert.ok(!(found instanceof Promise) && found.kind === "rows");
      assert.deepEqual(found.rows.map(showRecord), [`${keyOf(97)}=${model.get(keyOf(97))}`]);
    }
    const { rows } = await rangeAt(store, plainQuery(k("k"), k(keyOf(100))), position);
    assert.deepEqual(rows.map(showRecord), expected().slice(0, 100));
  });

  it("holds a part of the small values, and reads the others again", async () => {
    const heldBytesMax = 1_600_000;
    const rows = new RowFields(undefined, heldBytesMax, undefined, heldBytesMax / 2);
    await store.rangeInto(plainQuery(k("k"), OPEN_END), rows);
    assert.ok(rows.bytes - FILED_BYTES_MAX > heldBytesMax, "they cannot all fit");
    assert.ok(rows.heldBytes < heldBytesMax, `${rows.heldBytes} bytes`);
    assert.deepEqual(shown(await takeAll(rows)), expected());
    assert.equal(store.pinCount, 0);
  });

  it("leaves the reads to the thread pool if nothing is cached", async () => {
    using _ = failCachedReads(() => "EAGAIN");
    const rows = new RowFields();
    await store.rangeInto({ ...plainQuery(k("k"), k(keyOf(50))), sortOrder: "descend" }, rows);
    const first = rows.take();
    assert.ok(first instanceof Promise);
    const all = Buffer.concat([await first, await takeAll(rows)]);
    assert.deepEqual(shown(all), expected().slice(0, 50).toReversed());
    assert.ok(store.range(plainQuery(k(keyOf(97)), null), Buffer.alloc(65_536)) instanceof Promise);
    assert.deepEqual(await read(), expected());
    assert.equal(store.pinCount, 0);
  });
});
