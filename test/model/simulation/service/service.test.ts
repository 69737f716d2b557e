// @always
// @search 8
/** Whole members in simulation. To run more seeds: `npm run sim -- --seeds 1000`. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { simulate } from "./command.ts";
import { SEED } from "../../../support/seed.ts";

const COUNT = 30;

describe("whole members in simulation", () => {
  it(`keep their promises under faults, ${COUNT} seeds from ${SEED}`, async () => {
    const { code, stdout } = await simulate(`--seed=${SEED}`, `--seeds=${COUNT}`, "--threads=1");
    assert.equal(code, 0, stdout);
    assert.match(stdout, /^process killed +[1-9]/m);
  });
});
