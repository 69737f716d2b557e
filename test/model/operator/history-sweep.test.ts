// @search 2
/** Databases that history fills at random, among the usual faults. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { SEED } from "../../support/seed.ts";
import { sweep } from "./sweep.ts";

const COUNT = Number(process.env["SWEEP_COUNT"] ?? 6);

it("no repair discards history that the spec keeps, and each alarm ends", async () => {
  const { verdicts, complaints, summary } = await sweep({
    first: SEED,
    count: COUNT,
    strokes: 8,
    theme: "history",
  });
  console.log(summary);
  assert.deepEqual(complaints, []);
  assert.equal(verdicts.length, COUNT);
});
