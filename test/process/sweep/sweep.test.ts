// @always
// @parts 2
// @long 6
/** The fault sweep: one case for each phase and kind of call, or all cases in the long form. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { IS_LONG, partOf } from "../../support/parts.ts";
import { SEED } from "../../support/seed.ts";
import { run } from "../../support/tools.ts";
import { PHASES } from "./phases.ts";

it(`a member loses nothing when a call to the file system fails, seed ${SEED}`, async () => {
  const phases = partOf(PHASES.filter((phase) => IS_LONG || phase.isOnlyInFull !== true));
  const flags = [...phases.map(({ name }) => `--phase=${name}`), ...(IS_LONG ? [] : ["--part"])];
  const sweep = [join(import.meta.dirname, "run.ts"), `--seed=${SEED}`, "--jobs=1", ...flags];
  const { code, stdout, stderr } = await run([process.execPath, ...sweep], {
    timeoutMs: 3_600_000,
  });
  assert.equal(code, 0, stdout + stderr);
});
