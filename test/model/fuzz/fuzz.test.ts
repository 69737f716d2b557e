// @search 3
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fuzz } from "./fuzz.ts";
import { TARGETS } from "./targets.ts";
import { SEED } from "../../support/seed.ts";

/** To try more: see run.ts. */
const INPUTS = 3_000;
const MILLISECONDS_MAX = 4_000;

describe("bad input", () => {
  for (const [name, target] of Object.entries(TARGETS)) {
    it(`is read or rejected: ${name}`, async () => {
      const options = { seed: SEED, inputsMax: INPUTS, millisecondsMax: MILLISECONDS_MAX };
      assert.ok((await fuzz(target, options)) > 0);
    });
  }
});
