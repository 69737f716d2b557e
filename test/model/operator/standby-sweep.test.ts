// @search 3
/** Random restores of a standby's source, among the usual faults. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { SEED } from "../../support/seed.ts";
import { sweep } from "./sweep.ts";

const COUNT = Number(process.env["SWEEP_COUNT"] ?? 6);

it("no seed and no replacement destroys a write that only the standby has", async () => {
  const { verdicts, complaints, summary } = await sweep({
    first: SEED,
    count: COUNT,
    strokes: 8,
    theme: "standby",
  });
  console.log(summary);
  assert.deepEqual(complaints, []);
  assert.equal(verdicts.length, COUNT);
});
