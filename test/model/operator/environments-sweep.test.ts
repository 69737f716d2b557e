// @search 4
/** In each environment, a user who follows the status reaches a healthy cluster, and no invariant breaks on the way. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { SEED } from "../../support/seed.ts";
import { sweep } from "./sweep.ts";
import { ENVIRONMENT_THEMES, PAIR_THEMES } from "./theme-environments.ts";
import type { Theme } from "./themes.ts";

const COUNT = Number(process.env["SWEEP_COUNT"] ?? ENVIRONMENT_THEMES.length);
/** A prime, so that consecutive seeds get very different themes, and enough seeds get all of them. */
const STRIDE = 59;

async function assertHeals(themes: readonly Theme[], strokes: number): Promise<void> {
  const only = Array.from({ length: COUNT }, (_, at) => {
    const seed = SEED + at;
    return { seed, theme: themes[(seed * STRIDE) % themes.length]?.name };
  });
  const { verdicts, complaints } = await sweep({ first: SEED, count: COUNT, strokes, only });
  assert.deepEqual(complaints, []);
  assert.equal(verdicts.length, COUNT);
}

it("after a pair of problems", () => assertHeals(PAIR_THEMES, 0));

it("after random problems, edits, and failures", () => assertHeals(ENVIRONMENT_THEMES, 8));
