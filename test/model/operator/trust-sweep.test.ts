// @search 3
/** Random changes of trust and of users, by operators that are killed before and after their awaits. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { SEED } from "../../support/seed.ts";
import { sweep } from "./sweep.ts";

const COUNT = Number(process.env["SWEEP_COUNT"] ?? 6);

const CLAIMS = {
  trust: "no change of trust keeps a member from its peers, or an application from a member",
  users: "no user gets more access than its spec says, or looks revoked while its Secret works",
};

for (const [theme, claim] of Object.entries(CLAIMS))
  it(claim, async () => {
    const order = { first: SEED, count: COUNT, strokes: 10, theme };
    const { verdicts, complaints, summary } = await sweep(order);
    console.log(summary);
    assert.deepEqual(complaints, []);
    assert.equal(verdicts.length, COUNT);
  });
