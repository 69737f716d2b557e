// @always
// @long 6
/** Whole members in simulation. To run more seeds: `npm run sim -- --seeds 1000`. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { simulate } from "./command.ts";
import { IS_LONG, partOfRange } from "../../../support/parts.ts";
import { SEED } from "../../../support/seed.ts";

const { first, count } = partOfRange(SEED, IS_LONG ? 3_000 : 60);

describe("whole members in simulation", () => {
  it(`keep their promises under faults, ${count} seeds from ${first}`, async () => {
    const { code, stdout } = await simulate(`--seed=${first}`, `--seeds=${count}`, "--threads=1");
    assert.equal(code, 0, stdout);
    assert.match(stdout, /^process killed +[1-9]/m);
  });
});
