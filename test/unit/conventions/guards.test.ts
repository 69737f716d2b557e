import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { STALLED_REASONS } from "../../../operator/api/reasons.ts";
import { GUARDS, REPORTS } from "../../kubernetes/support/guards.ts";
import { ROOT } from "../../support/scan.ts";

const read = (path: string): string => readFileSync(join(ROOT, path), "utf8");

describe("test/kubernetes/support/guards.ts", () => {
  it("lists every rule of the operator, and every reason for which it stops", () => {
    const keys = [...Object.keys(GUARDS), ...REPORTS];
    const listed = new Set(keys.flatMap((key) => key.split(/[,:] /)));
    const rules = read("operator/DESIGN.md").match(/operator-\d+/g) ?? assert.fail("no rules");
    const missing = [...rules, ...Object.keys(STALLED_REASONS)].filter((name) => !listed.has(name));
    assert.deepEqual(missing, []);
  });

  it("names only tests that exist", () => {
    const missing = Object.values(GUARDS).filter(([file, title]) => {
      const titles = read(`test/kubernetes/${file}.test.ts`).match(/\bit\(\s*["`].*/g) ?? [];
      return !titles.some((each) => each.includes(title));
    });
    assert.deepEqual(missing, []);
  });
});
