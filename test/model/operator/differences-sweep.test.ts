// @search 3
/** Members that get wrong data without an alarm, and operators that are killed before and after their awaits. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { SEED } from "../../support/seed.ts";
import { sweep } from "./sweep.ts";

const COUNT = Number(process.env["SWEEP_COUNT"] ?? 8);

it("no wrong data that a backup or a removal meets replaces the right data, or keeps serving", async () => {
  const { verdicts, complaints, summary } = await sweep({
    first: SEED,
    count: COUNT,
    strokes: 6,
    theme: "differences",
  });
  console.log(summary);
  assert.deepEqual(complaints, []);
  assert.equal(verdicts.length, COUNT);
});
