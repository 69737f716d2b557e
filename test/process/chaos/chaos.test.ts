// @needs root, judge
// @always
// @search 2
/** One short round of `run.ts`. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { SEED } from "../../support/seed.ts";
import { run } from "../../support/tools.ts";

it(`real members under faults answer as etcd's model allows, seed ${SEED}`, async () => {
  const chaos = [join(import.meta.dirname, "run.ts"), "--judge", `--seed=${SEED}`];
  const { code, stdout, stderr } = await run([process.execPath, ...chaos], { timeoutMs: 600_000 });
  assert.equal(code, 0, stdout + stderr);
});
