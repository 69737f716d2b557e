/** Sorted ranges over more keys than one step of a walk visits. */
import assert from "node:assert/strict";
import { it } from "node:test";
import * as fc from "fast-check";
import { plainQuery, type RangeQuery } from "../../../../src/mvcc/range.ts";
import { keyOf } from "../../../../src/mvcc/record.ts";
import { RowFields, RowsReleased } from "../../../../src/mvcc/row-fields.ts";
import { Leaf } from "../../../../src/mvcc/tree-node.ts";
import { bytes, Fixture, k } from "../../../support/fixtures/mvcc.ts";
import "../../../support/seed.ts";

const KEYS = 5_000;
const REVISIONS = 7;
/** In key order, with many ties. */
const ROWS = Array.from({ length: KEYS }, (_, at) => ({
  key: `k${String(at).padStart(4, "0")}`,
  create: (at * 5) % REVISIONS,
  value: String((at * 37) % 101).padStart(200, "0"),
}));

async function filled(): Promise<Fixture> {
  const fixture = await Fixture.open({ cacheBytesMax: 100_000 });
  for (let revision = 0; revision < REVISIONS; revision++)
    fixture.write((txn) => {
      for (const { key, create, value } of ROWS)
        if (create === revision) txn.put(k(key), bytes(value), 0n);
    });
  await fixture.buffer.drain();
  return fixture;
}

function sortedBy(more: Partial<RangeQuery>): RangeQuery {
  return { ...plainQuery(k("k"), k("l")), sortOrder: "descend", ...more };
}

it("a sorted range equals a stable sort of all rows, although the index changes meanwhile", async () => {
  const fixture = await filled();
  const { revision } = fixture.store;
  for (const sortTarget of ["key", "create", "value"] as const)
    for (const [sortOrder, sign] of [
      ["ascend", 1],
      ["descend", -1],
    ] as const) {
      const expected = ROWS.toSorted(
        ({ [sortTarget]: a }, { [sortTarget]: b }) => sign * (Number(a > b) - Number(a < b)),
      ).map(({ key }) => key);
      for (const limit of [0, 1, 10, 3_000]) {
        const reading = fixture.store.range(
          sortedBy({ sortTarget, sortOrder, limit, revision, keysOnly: sign < 0 }),
        );
        fixture.put(`k0000 ${fixture.store.revision}`);
        const outcome = await reading;
        assert.ok(outcome.kind === "rows");
        assert.deepEqual(outcome.rows.map(keyOf), expected.slice(0, limit || KEYS));
        assert.deepEqual([outcome.count, outcome.more], [KEYS, limit > 0]);
      }
    }
});

it("a range has the same bytes however few of its values it may keep in memory", async () => {
  const fixture = await filled();
  const read = async (query, keptBytesMax, meanwhile) => {
    const rows = new RowFields(undefined, Infinity, undefined, keptBytesMax);
    await fixture.store.rangeInto(query, rows);
    await meanwhile();
    const parts = [];
    while (!rows.areAllTaken) parts.push(await rows.take());
    return Buffer.concat(parts);
  };
  const queries = fc.record({
    sortTarget: fc.constantFrom("key", "create", "mod", "version", "value"),
    sortOrder: fc.constantFrom("none", "ascend", "descend"),
    limit: fc.constantFrom(0, 5, 100, 1_500),
    keysOnly: fc.boolean(),
  });
  const keptBytes = fc.constantFrom(0, 10_000, 300_000);
  const changed = fc.array(fc.nat(KEYS - 1), { maxLength: 20 });
  await fc.assert(
    fc.asyncProperty(queries, keptBytes, changed, async (fields, keptBytesMax, places) => {
      const change = () => places.map((at) => fixture.put(ROWS[at].key));
      change();
      const query = sortedBy({ ...fields, revision: fixture.store.revision });
      const sparing = await read(query, keptBytesMax, () => (change(), fixture.buffer.drain()));
      assert.ok(sparing.equals(await read(query, Infinity, () => {})));
    }),
    { numRuns: 25 },
  );
  assert.equal(fixture.store.pinCount, 0);
});

it("a range with a limit copies few keys, even if each row is better than the one before", async ({
  mock,
}) => {
  const { store } = await filled();
  const keyAt = mock.method(Leaf.prototype, "keyAt");
  await store.range(sortedBy({ limit: 1 }));
  assert.ok(keyAt.mock.callCount() < 20, `${keyAt.mock.callCount()} keys`);
});

it("a sort keeps only the rows within its limit, and fails if even those do not fit", async () => {
  const { store } = await filled();
  for (const sortTarget of ["create", "value"] as const) {
    const read = async (limit: number): Promise<unknown> =>
      await store.rangeInto(sortedBy({ sortTarget, limit }), new RowFields(undefined, 100_000));
    await read(100);
    await assert.rejects(read(0), {
      code: "resourceExhausted",
      message: /--response-budget-bytes/,
    });
  }
  assert.equal(store.pinCount, 0);
});

it("a sort ends when its rows are released", async () => {
  const { store } = await filled();
  const rows = new RowFields();
  const reading = store.rangeInto(sortedBy({ sortTarget: "value", limit: 1 }), rows);
  rows.release();
  await assert.rejects(async () => await reading, RowsReleased);
  assert.deepEqual([store.pinCount, rows.heldBytes], [0, 0]);
});
