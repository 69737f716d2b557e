// @slow
/** Stores in which LevelDB has merged tables under a snapshot, as it did in earlier releases. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";

import { ClassicLevel } from "classic-level";

import { Bucket } from "../../../../../src/backend/buckets.ts";
import { BackendBuffer } from "../../../../../src/backend/buffer.ts";
import { splitKeys } from "../../../../../src/backend/migrations/heal.ts";
import { readLayers } from "../../../../../src/backend/level/manifest.ts";
import type { Level } from "../../../../../src/backend/level/snapshot.ts";
import { openStore } from "../../../../../src/backend/open-store.ts";
import { toRecordKey, toRecordValue } from "../../../../../src/backend/record.ts";
import { emptyTotals, encodeState, STATE_KEY, totalsOf } from "../../../../../src/backend/state.ts";
import { recordKeyAt } from "../../../../../src/backend/values/file-index.ts";
import { summarize } from "../../../../../src/backend/values/summary.ts";
import { verifyRecords } from "../../../../../src/backend/verify.ts";
import type { Key } from "../../../../../src/base/bytes.ts";
import { silentLogger } from "../../../../../src/base/ports.ts";
import { encodeRecord } from "../../../../../src/mvcc/record.ts";

/** With LevelDB's smallest blocks, a value of this size fills one only together with the next key's delete. */
const VALUE_BYTES = 978;
const RECORDS = 5_500;
const BEYOND = Uint8Array.of(0xff);

type Row = readonly [key: Uint8Array, value: Uint8Array];

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "quorate-heal-"));
});
afterEach(() => rmSync(directory, { recursive: true }));

function rowOf(bucket: Bucket, main: number, valueBytes = VALUE_BYTES): Row {
  const key = toRecordKey(bucket, recordKeyAt(main, 0).subarray(1));
  return [key, toRecordValue(key, Buffer.alloc(valueBytes - 4, 1))];
}

function summaryRow(main: number): Row {
  const key = recordKeyAt(main, 0);
  const fields = {
    key: "k".repeat(VALUE_BYTES - 26) as Key,
    create: 1,
    mod: 1,
    version: 1,
    lease: 0n,
  };
  return [key, summarize(key, toRecordValue(key, encodeRecord(fields, Buffer.alloc(2_000))))];
}

function stateOf(rows: readonly Row[]): Row {
  const totals = emptyTotals();
  for (const [key, value] of rows) totalsOf(totals, key[0] as Bucket).countStored(key, value);
  const key = toRecordKey(Bucket.meta, STATE_KEY);
  return [key, toRecordValue(key, encodeState(1, 1, totals))];
}

const rowsOf = (row: (main: number) => Row): Row[] =>
  Array.from({ length: RECORDS }, (_, at) => row(at + 2));

async function withLevel<T>(use: (level: Level) => Promise<T>): Promise<T> {
  const sizes = { blockSize: 1024, maxFileSize: 1024 * 1024, writeBufferSize: 64 * 1024 * 1024 };
  const level: Level = new ClassicLevel(directory, {
    ...sizes,
    keyEncoding: "view",
    valueEncoding: "view",
    compression: false,
  });
  await level.open();
  return await use(level).finally(async () => level.close());
}

async function writeTable(level: Level, rows: readonly Row[]): Promise<void> {
  await level.batch(rows.map(([key, value]) => ({ type: "put", key, value })));
  await level.compactRange(BEYOND, BEYOND);
}

/** Leaves tables that each end with a delete whose record begins the next one. */
async function deleteUnderSnapshot(kept: Row, deleted: readonly Row[]): Promise<void> {
  await withLevel(async (level) => {
    await writeTable(level, [stateOf([kept])]);
    await writeTable(level, [kept, ...deleted]);
    level.snapshot();
    await level.batch(deleted.map(([key]) => ({ type: "del", key })));
    await level.compactRange(kept[0], BEYOND);
  });
  assert.equal(splitKeys(await readLayers(directory)).length, 5);
}

/** Merges every second table without its neighbors. Returns the number of deleted records that exist afterwards. */
async function mergeApart(deleted: readonly Row[]): Promise<number> {
  return await withLevel(async (level) => {
    for (const [key] of deleted.filter((_, at) => at % 2_000 === 500)) {
      await level.del(key);
      await level.compactRange(key, key);
    }
    return (await level.getMany(deleted.map(([key]) => key))).filter(Boolean).length;
  });
}

/** Opens and scrubs the store, and closes it without a flush, as a crash would. Returns what it has logged. */
async function openAndScrub(): Promise<object[]> {
  const logged: object[] = [];
  const log = (fields: object): void => void logged.push(fields);
  const backend = await openStore(directory, {
    logger: { ...silentLogger, info: log, warn: log },
  });
  try {
    await Array.fromAsync(verifyRecords(await BackendBuffer.open(backend).sealedView()));
    return logged;
  } finally {
    await backend.close();
  }
}

describe("a store that opens", () => {
  for (const [kind, bucket, row] of [
    ["revisions", Bucket.keys, (main: number) => rowOf(Bucket.keys, main)],
    ["summaries whose value files are gone", Bucket.keys, summaryRow],
    ["leases", Bucket.lease, (main: number) => rowOf(Bucket.lease, main)],
  ] as const)
    it(`loses the ${kind} that have come back`, async () => {
      const deleted = rowsOf(row);
      await deleteUnderSnapshot(rowOf(bucket, 1), deleted);
      assert.equal(await mergeApart(deleted), 3);
      await openAndScrub();
      assert.equal(await mergeApart(deleted), 0);
    });

  it("makes tables harmless that end between a delete and its record", async () => {
    const deleted = rowsOf((main) => rowOf(Bucket.keys, main));
    await deleteUnderSnapshot(rowOf(Bucket.keys, 1), deleted);
    await openAndScrub();
    assert.equal(await mergeApart(deleted), 0);
  });

  it("reads the new value of a record whose old one LevelDB would find first", async () => {
    const first = rowOf(Bucket.lease, 1);
    const newer = rowsOf((main) => rowOf(Bucket.lease, main, 5));
    const countOld = async (level: Level): Promise<number> =>
      newer.filter(([key]) => level.getSync(key)?.length !== 5).length;
    await withLevel(async (level) => {
      await writeTable(level, [stateOf([first, ...newer]), first]);
      await writeTable(level, [first, ...rowsOf((main) => rowOf(Bucket.lease, main))]);
      level.snapshot();
      await writeTable(level, newer);
      // The first merge splits keys in level 1, and the second moves only the first tables to level 2.
      for (const [key] of [rowOf(Bucket.lease, 2), first]) await level.compactRange(key, key);
    });
    assert.equal(await withLevel(countOld), 1);
    await openAndScrub();
    assert.equal(await withLevel(countOld), 0);
  });

  it("is checked again only after an earlier release has opened it", async () => {
    const rows = rowsOf((main) => rowOf(Bucket.keys, 2 * main, 20));
    await withLevel(async (level) => writeTable(level, [...rows, stateOf(rows)]));
    assert.deepEqual(await openAndScrub(), [{ misplaced: 0, returned: 0 }]);
    assert.deepEqual(await openAndScrub(), []);
    // Neither of the two begins a table.
    await withLevel(async (level) =>
      writeTable(level, [...rows, rowOf(Bucket.keys, 101), rowOf(Bucket.keys, 7_001)]),
    );
    assert.deepEqual(await openAndScrub(), [{ misplaced: 0, returned: 2 }]);
    assert.deepEqual(await openAndScrub(), []);
  });

  it("keeps all records if count and size would match without one, but not the digest", async () => {
    const rows = rowsOf((main) => rowOf(Bucket.keys, main, 20));
    const state = stateOf([rowOf(Bucket.keys, 1, 20), ...rows.slice(2)]);
    await withLevel(async (level) => writeTable(level, [...rows, state]));
    await (await openStore(directory)).close();
    await assert.rejects(openAndScrub(), /should hold 5499 records.* holds 5500 records/);
  });
});
