/** Rollouts that meet a partition or an alarm, by operators that are killed before and after their awaits. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { SEED } from "../../support/seed.ts";
import { sweep } from "./sweep.ts";

const COUNT = Number(process.env["SWEEP_COUNT"] ?? 4);

it("a rollout waits for a member that it has left behind, and makes room for a repair", async () => {
  const order = { first: SEED, count: COUNT, strokes: 8, theme: "rollouts" };
  const { verdicts, complaints, summary } = await sweep(order);
  console.log(summary);
  assert.deepEqual(complaints, []);
  assert.equal(verdicts.length, COUNT);
});
