// @search 2
/** Randomized runs that lose the whole Kubernetes cluster, or all members. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { SEED } from "../../../support/seed.ts";
import { sweep } from "../sweep.ts";

const COUNT = Number(process.env["SWEEP_COUNT"] ?? 4);

it("after any loss of Kubernetes, the stored data comes back, or the status says where it is", async () => {
  const order = { first: SEED, count: COUNT, strokes: 8, theme: "disaster" };
  const { verdicts, complaints, summary } = await sweep(order);
  console.log(summary);
  assert.deepEqual(complaints, []);
  assert.equal(verdicts.length, order.count);
});

it("through cleanups and restores, a schedule never deletes the last backup with a write", async () => {
  const order = { first: SEED, count: COUNT, strokes: 8, theme: "cleanups" };
  const { verdicts, complaints, summary } = await sweep(order);
  console.log(summary);
  assert.deepEqual(complaints, []);
  assert.equal(verdicts.length, order.count);
});
