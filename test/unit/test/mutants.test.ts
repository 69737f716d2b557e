/** Each deliberate bug still finds the text that it replaces. The tests in test/model/mutants, which plant the bugs, are slow. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { ROOT } from "../../support/scan.ts";
import { MUTANTS as MEMBER_MUTANTS } from "../../model/simulation/service/mutants.ts";
import { MUTANTS as SWEEP_MUTANTS } from "../../process/sweep/mutants.ts";
import { MUTANTS } from "../../model/mutants/operator-mutants.ts";

describe("the deliberate bugs of test/model/mutants", () => {
  it("replace text that exists", () => {
    const missing = MUTANTS.flatMap(({ claim, edits }) =>
      edits
        .filter(([file, from]) => !readFileSync(join(ROOT, file), "utf8").includes(from))
        .map(([file, from]) => `${claim}: ${file} does not contain ${from}`),
    );
    assert.deepEqual(missing, []);
  });
});

describe("the deliberate bugs of test/model/simulation/service and test/process/sweep", () => {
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
