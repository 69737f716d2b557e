// @slow
/** In store format 1, large values are in LevelDB, and their sizes may be unknown until they are read. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { decodeRangeResponse } from "../../../../src/api/gen/kv.ts";
import { BackendBuffer } from "../../../../src/backend/buffer.ts";
import { openStore } from "../../../../src/backend/open-store.ts";
import { plainQuery } from "../../../../src/mvcc/range.ts";
import { RowFields } from "../../../../src/mvcc/row-fields.ts";
import { Store } from "../../../../src/mvcc/store.ts";
import { StoredRecords } from "../../../../src/mvcc/stored-records.ts";
import { bytes, k, takeAll, testScheduler } from "../../../support/fixtures/mvcc.ts";
import { keepRecordsWhole } from "../../../support/value-files.ts";

const KEYS = 140;
const VALUE_BYTES = 100_000;

it("a list in store format 1 loads few large values at a time", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "quorate-format-1-range-"));
  const backend = await openStore(directory);
  keepRecordsWhole(true);
  const buffer = BackendBuffer.open(backend);
  const store = await Store.open({
    backend,
    buffer,
    scheduler: testScheduler,
    checkpoint: null,
    cacheBytesMax: 1_000,
    compactionRowsMax: 1000,
    compactionPauseMs: 0,
    onFatal: (error) => assert.fail(String(error)),
  });
  t.after(async () => {
    await store.close();
    await buffer.drain();
    await backend.close();
    rmSync(directory, { recursive: true, force: true });
  });
  const values = Array.from({ length: KEYS }, (_, at) => `${100 + at}`.padEnd(VALUE_BYTES));
  for (const [at, value] of values.entries()) {
    const txn = store.beginWrite();
    txn.put(k(`k${100 + at}`), bytes(value), 0n);
    txn.end();
    buffer.seal(at + 1, 1);
  }
  await buffer.drain();
  await buffer.flush();
  const loads = t.mock.method(StoredRecords.prototype, "load").mock;
  for (const set of [{}, { limit: 100 }, { sortTarget: "value", sortOrder: "ascend" }] as const) {
    loads.resetCalls();
    const query = { ...plainQuery(k("k"), k("l")), ...set };
    const rows = new RowFields();
    await store.rangeInto(query, rows);
    const { kvs } = decodeRangeResponse(await takeAll(rows));
    const listed = kvs.map(({ value }) => Buffer.from(value).toString());
    assert.deepEqual(listed, values.slice(0, query.limit || KEYS));
    const most = Math.max(...loads.calls.map(({ arguments: [mains] }) => mains.length));
    assert.ok(most > 0 && most * VALUE_BYTES < 4_000_000, `${JSON.stringify(set)}: ${most} rows`);
  }
});
