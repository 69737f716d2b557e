// @always
/**
 * Each deliberate bug still finds the text that it replaces. This takes a second, so `npm run test:full` runs it too; the other
 * files of this folder are slow.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { ROOT } from "../conventions/scan.ts";
import { MUTANTS as MEMBER_MUTANTS } from "../simulation/service/mutants.ts";
import { MUTANTS as SWEEP_MUTANTS } from "../sweep/mutants.ts";
import { MUTANTS } from "./operator-mutants.ts";

describe("the deliberate bugs of test/mutation", () => {
  it("replace text that exists", () => {
    const missing = MUTANTS.flatMap(({ claim, edits }) =>
      edits
        .filter(([file, from]) => !readFileSync(join(ROOT, file), "utf8").includes(from))
        .map(([file, from]) => `${claim}: ${file} does not contain ${from}`),
    );
    assert.deepEqual(missing, []);
  });
});

describe("the deliberate bugs of test/simulation/service and test/sweep", () => {
  it("replace text that exists once", () => {
    const wrong = Object.entries({ ...MEMBER_MUTANTS, ...SWEEP_MUTANTS }).filter(
      ([, { file, find }]) => readFileSync(join(ROOT, file), "utf8").split(find).length !== 2,
    );
    assert.deepEqual(
      wrong.map(([name]) => name),
      [],
    );
  });
});
