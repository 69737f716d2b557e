// @search 3
/** Random changes of trust, by operators that are killed before and after their awaits. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { SEED } from "../../support/seed.ts";
import { sweep } from "./sweep.ts";

const COUNT = Number(process.env["SWEEP_COUNT"] ?? 6);

it("no change of trust keeps a member from its peers, or an application from a member", async () => {
  const { verdicts, complaints, summary } = await sweep({
    first: SEED,
    count: COUNT,
    strokes: 10,
    theme: "trust",
  });
  console.log(summary);
  assert.deepEqual(complaints, []);
  assert.equal(verdicts.length, COUNT);
});
