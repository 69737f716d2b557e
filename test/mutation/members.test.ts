// @parts 12
/** Checks the checks of the simulation: random seeds must find each deliberate bug. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { simulate } from "../simulation/service/command.ts";
import { MUTANTS } from "../simulation/service/mutants.ts";
import { partOf } from "../support/parts.ts";

/** Every change of the sources changes what a seed does. This many find even the rarest bug, which needs some hundreds. */
const SEEDS_MAX = 2_000;

// A thread is slow until its code is optimized, so each bug gets only one.
describe("the checks of whole members", () => {
  for (const [name, { claim }] of partOf(Object.entries(MUTANTS))) {
    it(`find that ${name}`, async () => {
      const { code, stdout } = await simulate(
        `--seeds=${SEEDS_MAX}`,
        "--threads=1",
        `--mutant=${name}`,
      );
      assert.equal(code, 1, stdout);
      assert.ok(stdout.includes(claim), stdout);
    });
  }
});
