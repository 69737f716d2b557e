// @long 12
/** Checks the checks of the simulation: random seeds must find each deliberate bug. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { simulate } from "../simulation/service/command.ts";
import { MUTANTS } from "../simulation/service/mutants.ts";
import { IS_LONG, partOf } from "../../support/parts.ts";

/** Every change of the sources changes what a seed does. This many find even the rarest bug, which needs some hundreds. */
const SEEDS_MAX = 2_000;
/** The search for a rare bug can take half an hour, so the short form has only two common ones. */
const COMMON = [
  "a member answers linearizable reads from its own state",
  "a watch resumes one revision late",
];
const RARE = Object.keys(MUTANTS).filter((name) => !COMMON.includes(name));

// A thread is slow until its code is optimized, so each bug gets only one.
describe("the checks of whole members", () => {
  for (const name of IS_LONG ? partOf(RARE) : COMMON) {
    it(`find that ${name}`, async () => {
      const { code, stdout } = await simulate(
        `--seeds=${SEEDS_MAX}`,
        "--threads=1",
        `--mutant=${name}`,
      );
      assert.equal(code, 1, stdout);
      assert.ok(stdout.includes(MUTANTS[name].claim), stdout);
    });
  }
});
