import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { diffTexts } from "../../../../src/reports/value-diff.ts";

const numbered = (prefix: string, length: number): string =>
  Array.from({ length }, (_, at) => `${prefix}${at}`).join("\n");

describe("the diff of two values", () => {
  it("has the changed lines and two around them", () => {
    assert.deepEqual(diffTexts(numbered("", 9), numbered("", 9).replace("4", "four")), {
      lines: ["@@ -3,5 +3,5 @@", " 2", " 3", "-4", "+four", " 5", " 6"],
      isCut: false,
    });
  });

  it("says when it is too long, or takes too long", () => {
    const long = diffTexts("", numbered("a", 300));
    assert.deepEqual([long.lines.length, long.isCut], [200, true]);
    const wide = diffTexts("", "x".repeat(100_000));
    assert.deepEqual([wide.lines.at(-1)?.length, wide.isCut], [2_000, true]);
    const unrelated = diffTexts(numbered("a", 50_000), numbered("b", 50_000));
    assert.deepEqual(unrelated, { lines: [], isCut: true });
  });
});
