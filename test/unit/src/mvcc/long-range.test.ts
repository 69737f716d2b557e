// @slow
/** Long ranges of keys that were not written in key order. Their records are read in the order of revisions. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { decodeRangeResponse } from "../../../../src/api/gen/kv.ts";
import { plainQuery } from "../../../../src/mvcc/range.ts";
import { RowFields, RowsReleased } from "../../../../src/mvcc/row-fields.ts";
import { OPEN_END } from "../../../../src/mvcc/tree-node.ts";
import { Fixture, k, takeAll } from "../../../support/fixtures/mvcc.ts";

const KEYS = 9_000;
/** Has no common factor with `KEYS`, so that steps of this size visit all keys, each far from the last. */
const STEP = 4_001;

const keyOf = (place: number): string => `k${String(place).padStart(5, "0")}`;

/** The rows of a range as "key=value". */
async function read(fixture: Fixture, rows: RowFields = new RowFields()): Promise<string[]> {
  const all = plainQuery(k("k"), OPEN_END);
  const outcome = await fixture.store.rangeInto(all, rows);
  assert.equal(outcome.kind, "rows");
  return decodeRangeResponse(await takeAll(rows)).kvs.map(
    ({ key, value }) => `${Buffer.from(key).toString()}=${Buffer.from(value).toString()}`,
  );
}

describe("a long range of scattered keys", () => {
  it("returns each row once and in order, also for several ranges at a time and after one was aborted", async () => {
    const fixture = await Fixture.open({ cacheBytesMax: 4096 });
    for (let at = 0; at < KEYS; at++) {
      const place = (at * STEP) % KEYS;
      fixture.put(keyOf(place), `v${place}`);
    }
    fixture.put(keyOf(7), "again");
    fixture.delete(keyOf(8));
    await fixture.buffer.drain();
    const expected = Array.from({ length: KEYS }, (_, place) =>
      place === 7 ? `${keyOf(7)}=again` : `${keyOf(place)}=v${place}`,
    ).filter((_, place) => place !== 8);
    assert.deepEqual(await read(fixture), expected);
    const aborted = new RowFields();
    const givenUp = assert.rejects(read(fixture, aborted), RowsReleased);
    const beside = Promise.all([read(fixture), read(fixture)]);
    setImmediate(() => aborted.release());
    await givenUp;
    for (const rows of await beside) assert.deepEqual(rows, expected);
    assert.deepEqual(await read(fixture), expected);
    assert.equal(fixture.store.pinCount, 0);
  });
});
