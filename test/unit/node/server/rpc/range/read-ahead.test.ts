/** What a range stream takes, however much was read ahead or given up in between. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import {
  type Batch,
  freeBatch,
  ReadAhead,
  type ReadPage,
} from "../../../../../../node/server/rpc/range/read-ahead.ts";
import { RowFields } from "../../../../../../src/mvcc/row-fields.ts";
import { Fixture, query, takeAll } from "../../../../../support/fixtures/mvcc.ts";
import "../../../../../support/seed.ts";

const KEYS = 3_000;
/** Has no common factor with `KEYS`, so that steps of this size visit all keys, each far from the last. */
const STEP = 1_301;
const SMALL = "v".repeat(300);
const LARGE = "v".repeat(20_000);
const keyOf = (place: number): string => `k${String(place).padStart(4, "0")}`;

async function filled(valueOf: (place: number) => string): Promise<Fixture> {
  const fixture = await Fixture.open({ cacheBytesMax: 4096 });
  for (let at = 0; at < KEYS; at++) {
    const place = (at * STEP) % KEYS;
    fixture.put(keyOf(place), valueOf(place));
  }
  await fixture.buffer.drain();
  return fixture;
}

const pages =
  (fixture: Fixture): ReadPage =>
  async (page, rows) =>
    await fixture.store.rangeInto(page, rows, false);

/** Takes all rows and returns their fields. */
async function takeRows(
  reader: ReadAhead,
  rowsMax: () => number,
  onBatch: (batch: Batch) => void = () => {},
): Promise<{ rows: number; rest: Batch["keyAfterLimit"]; fields: Buffer }> {
  const parts: Uint8Array[] = [];
  let rows = 0;
  for (;;) {
    const wanted = rowsMax();
    const batch = await reader.take(wanted, 1 << 20);
    assert.ok(batch.kind === "batch");
    parts.push(...batch.parts.map((part) => Buffer.from(part)));
    assert.equal(
      batch.bytes,
      batch.parts.reduce((sum, part) => sum + part.length, 0),
    );
    rows += batch.rows;
    assert.ok(batch.isLast ? batch.rows <= wanted : batch.rows === wanted);
    if (batch.isLast) return { rows, rest: batch.keyAfterLimit, fields: Buffer.concat(parts) };
    onBatch(batch);
  }
}

describe("a range that is read ahead", () => {
  it("has all rows of the first revision once and in order", async () => {
    const fixture = await filled(() => SMALL);
    const step = fc.record({
      rows: fc.integer({ min: 1, max: 2_000 }),
      sent: fc.boolean(),
      pause: fc.boolean(),
    });
    const input = fc.tuple(fc.array(step, { minLength: 1 }), fc.integer({ min: 0, max: KEYS + 9 }));
    await fc.assert(
      fc.property(input, async ([steps, limit]) => {
        const all = query("k", "l", { limit });
        const expected = new RowFields();
        await fixture.store.rangeInto(all, expected);
        let held = 0;
        const reader = new ReadAhead(all, pages(fixture), (bytes) => (held += bytes));
        let at = 0;
        const unsent: Batch[] = [];
        const taken = await takeRows(
          reader,
          () => steps[at % steps.length]?.rows ?? 1,
          (batch) => {
            if (at === 0) fixture.put(keyOf(KEYS - 1), "new");
            const { sent, pause } = steps[at++ % steps.length] ?? { sent: false, pause: false };
            unsent.push(batch);
            if (sent) for (const each of unsent.splice(0)) freeBatch(each);
            if (pause) reader.release();
          },
        );
        assert.equal(taken.rows, expected.count);
        assert.ok(taken.fields.equals(await takeAll(expected)));
        assert.equal(taken.rest !== null, limit > 0 && limit < KEYS);
        reader.release();
        assert.equal(held, 0);
      }),
      { numRuns: 30 },
    );
  });

  it("reads many rows together, and fewer once they are larger", async () => {
    const fixture = await filled((place) => (place < KEYS / 2 ? SMALL : LARGE));
    const sizes: number[] = [];
    let held = 0;
    let heldMax = 0;
    const reader = new ReadAhead(
      query("k", "l"),
      (page, rows) => {
        sizes.push(page.limit);
        return pages(fixture)(page, rows);
      },
      (bytes) => (heldMax = Math.max(heldMax, (held += bytes))),
    );
    await takeRows(
      reader,
      () => 1_000,
      () => {},
    );
    const together = Math.max(...sizes);
    assert.ok(
      together > 3_000 && (sizes.at(-1) ?? 0) < together / 2,
      `reads of ${sizes.join(", ")} rows`,
    );
    assert.ok(heldMax < 24e6, `${heldMax} bytes were held`);
  });
});
