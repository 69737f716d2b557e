// @parts 3
/** Checks the checks of the fault sweep: it must find each deliberate bug. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { run } from "../../support/tools.ts";
import { MUTANTS } from "../../process/sweep/mutants.ts";
import { partOf } from "../../support/parts.ts";

const SWEEP = join(import.meta.dirname, "../../process/sweep/run.ts");

describe("the fault sweep finds", () => {
  for (const name of partOf(Object.keys(MUTANTS))) {
    it(name, async () => {
      const command = [process.execPath, SWEEP, `--mutant=${name}`];
      const { code, stdout, stderr } = await run(command, { timeoutMs: 900_000 });
      assert.equal(code, 0, stdout + stderr);
    });
  }
});
