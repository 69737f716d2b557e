// @long 6
/**
 * Checks the checks of the sweep: each deliberate bug, in a copy of the sources, must be found within the given number of
 * histories.
 */
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { pathToFileURL } from "node:url";
import { ROOT } from "../../support/scan.ts";
import { MUTANTS, type Mutant } from "./operator-mutants.ts";
import { type Swept, sweep as sweepOf } from "../operator/sweep.ts";
import { IS_LONG, partOf } from "../../support/parts.ts";

/** Histories to try for each bug. Most need one, a few need a hundred. */
const COUNT = 400;
const LIMITS = { strokes: 8 };

describe("the sweep finds", () => {
  // After a change of the operator, the search for a rare bug takes minutes. The short form has only the common ones.
  const mutants = IS_LONG ? partOf(MUTANTS) : MUTANTS.filter(({ first }) => first === 1);
  let imports = 0;
  const root = mkdtempSync(join(tmpdir(), "quorate-mutants-"));
  before(() => {
    for (const folder of ["src", "node", "operator", "test"])
      cpSync(join(ROOT, folder), join(root, folder), { recursive: true });
    cpSync(join(ROOT, "package.json"), join(root, "package.json"));
    symlinkSync(join(ROOT, "node_modules"), join(root, "node_modules"));
  });
  after(() => rmSync(root, { recursive: true, force: true }));

  it("nothing in the first history of each bug without the bug", async () => {
    const only = mutants.map(({ first: seed, theme }) => ({ seed, theme }));
    const { complaints, verdicts } = await sweepOf({ ...LIMITS, first: 0, count: 0, only });
    assert.deepEqual(complaints, []);
    assert.equal(verdicts.length, mutants.length);
  });

  for (const mutant of mutants) {
    it(mutant.claim, async (test) => {
      const { verdicts, complaints } = await mutated(mutant);
      const found = verdicts.at(-1);
      assert.match(found?.breaches.join("; ") ?? "", mutant.rule, complaints[0]);
      const { theme, first } = mutant;
      if (found?.seed !== first)
        test.diagnostic(`${theme}: history ${found?.seed} shows it, not ${first}: ${mutant.claim}`);
    });
  }

  /** What the sweep finds in sources with this bug. */
  async function mutated({ edits, theme, first }: Mutant): Promise<Swept> {
    const originals = edits.map(([file]) => readFileSync(join(root, file), "utf8"));
    for (const [file, from, to] of edits) {
      const text = readFileSync(join(root, file), "utf8");
      assert.ok(text.includes(from), `${file} contains ${from}`);
      writeFileSync(join(root, file), text.replace(from, to));
    }
    try {
      const url = pathToFileURL(join(root, "test/model/operator/sweep.ts"));
      const copy = (await import(`${url.href}?${++imports}`)) as { sweep: typeof sweepOf };
      return await copy.sweep({ ...LIMITS, first, count: COUNT, theme });
    } finally {
      for (const [at, [file]] of edits.entries())
        writeFileSync(join(root, file), originals[at] ?? "");
    }
  }
});
