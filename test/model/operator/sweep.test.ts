// @always
// @search 8
/** The controllers' real code on a modeled cluster, killed before and after its awaits, in many randomized runs. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { SEED } from "../../support/seed.ts";
import { sweep } from "./sweep.ts";

const COUNT = Number(process.env["SWEEP_COUNT"] ?? 20);

it("no history of edits, failures and killed operators breaks an invariant, loses a write or never settles", async () => {
  const order = { first: SEED, count: COUNT, strokes: 8 };
  const { verdicts, complaints, summary } = await sweep(order);
  console.log(summary);
  assert.deepEqual(complaints, []);
  assert.equal(verdicts.length, order.count);
});
