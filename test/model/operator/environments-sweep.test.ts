// @search 4
// @long 4
/** In each environment, a user who follows the status reaches a healthy cluster, and no invariant breaks on the way. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { IS_LONG, partOf } from "../../support/parts.ts";
import { SEED } from "../../support/seed.ts";
import { sweep } from "./sweep.ts";
import { ENVIRONMENT_THEMES, PAIR_THEMES } from "./theme-environments.ts";
import type { Theme } from "./themes.ts";

/** The short form takes every so many pairs. The number is prime, so that it meets each environment. */
const STRIDE = 29;

async function assertHeals(themes: readonly Theme[], strokes: number): Promise<void> {
  const only = themes.map(({ name }, at) => ({ seed: SEED + at, theme: name }));
  const { verdicts, summary } = await sweep({ first: SEED, count: only.length, strokes, only });
  console.log(summary);
  assert.deepEqual(
    verdicts.filter(({ breaches }) => breaches.length > 0),
    [],
  );
  assert.equal(verdicts.length, only.length);
}

it("after each pair of problems", () =>
  assertHeals(
    IS_LONG ? partOf(PAIR_THEMES) : PAIR_THEMES.filter((_, at) => at % STRIDE === SEED % STRIDE),
    0,
  ));

it("after random problems, edits, and failures", () => assertHeals(ENVIRONMENT_THEMES, 8));
