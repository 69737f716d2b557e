/** Long ranges over the store on disk, which returns most rows in their stored layout. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { decodeRangeResponse } from "../../../../src/api/gen/kv.ts";
import { BackendBuffer } from "../../../../src/backend/buffer.ts";
import { openStore } from "../../../../src/backend/open-store.ts";
import { plainQuery, type RangeQuery } from "../../../../src/mvcc/range.ts";
import { RowFields } from "../../../../src/mvcc/row-fields.ts";
import { Store } from "../../../../src/mvcc/store.ts";
import { OPEN_END } from "../../../../src/mvcc/tree-node.ts";
import { bytes, k, takeAll, testScheduler } from "../../../unit/src/mvcc/fixture.ts";

const KEYS = 12_000;
/** Has no common factor with `KEYS`, so that steps of this size visit all keys, each far from the last. */
const STEP = 5_003;

const directory = mkdtempSync(join(tmpdir(), "quorate-stored-range-"));
const keyOf = (place: number): string => `k${String(place).padStart(5, "0")}`;
const valueOf = (place: number, edit: number): string =>
  `${place}/${edit} `.repeat(20 + (place % 50));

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
  const outcome = await store.rangeInto(query, rows, AbortSignal.timeout(30_000));
  assert.equal(outcome.kind, "rows");
  assert.ok(held >= rows.bytes && held <= 1.5 * rows.bytes, "it tells what it holds");
  const all = takeAll(rows);
  assert.equal(all.length, rows.bytes, "and what it will give");
  assert.equal(held, 0);
  return decodeRangeResponse(all).kvs.map(
    ({ key, value }) => `${Buffer.from(key).toString()}=${Buffer.from(value).toString()}`,
  );
}

before(async () => {
  backend = await openStore(directory);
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
});
