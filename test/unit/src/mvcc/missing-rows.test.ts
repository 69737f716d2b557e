import assert from "node:assert/strict";
import { it } from "node:test";
import { MissingRows } from "../../../../src/mvcc/missing-rows.ts";

const ROWS = 20_000;

for (const raise of [0, 1e9, 6e12])
  it(`rows are read nearly in the order of their revisions, after a raise by ${raise}`, async () => {
    // Multiplying by a prime shuffles the rows.
    const rankOf = (row: number): number => (row * 7_919) % ROWS;
    const missing = new MissingRows();
    for (let row = 0; row < ROWS; row++)
      missing.push(row, rankOf(row) + (rankOf(row) < ROWS / 2 ? 0 : raise), 0);
    const { rows, count } = await missing.byRevision(async () => {});
    const ranks = [...rows.subarray(0, count)].map(rankOf);
    assert.equal(new Set(ranks).size, ROWS);
    assert.ok(ranks.every((rank, at) => Math.abs(rank - at) < 100));
  });
