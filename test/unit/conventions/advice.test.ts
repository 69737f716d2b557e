/** The operator gives only advice that test/model/operator/remedies.test.ts has followed. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { readTree } from "../../support/scan.ts";

/** A sentence or clause in the imperative. One that only says where to look is no remedy. */
const ADVICE =
  /(?:[:.;,] |["`])(?:or |so |then )?(?:add|correct|create|delete|exempt|go to|install|let|move|put|raise|recover|remove|replace|restore|set|try|upgrade|use|kubectl(?! describe| quorate doctor| quorate usage)) [^"`]*/gi;

const NOT_FOLLOWED: readonly RegExp[] = [
  // No cluster is left.
  /Delete it when you no longer need it/,
  // The model has one version of the operator.
  /upgrade the operator/,
];

describe("a message about a cluster", () => {
  it("gives no advice but that of remedies.ts", () => {
    const files = readTree(["operator/cluster"], /\.ts$/).filter(
      ({ path }) => !/(?:remedies|monitors)\.ts$/.test(path),
    );
    const found = files.flatMap(({ path, text }) =>
      text
        .split("\n")
        .filter((line) => /["`]/.test(line) && !/^\s*(?:\/\/|\/?\*)/.test(line))
        .flatMap((line) => [...line.matchAll(ADVICE)].map(([advice]) => `${path}: ${advice}`)),
    );
    const unknown = found.filter((each) => !NOT_FOLLOWED.some((known) => known.test(each)));
    assert.deepEqual(
      unknown,
      [],
      "declare it in REMEDIES, and follow it in test/model/operator/remedy-cases.ts",
    );
    assert.equal(found.length, NOT_FOLLOWED.length, "the search finds advice");
  });
});
