// @needs quiet, etcd, kubeload
/** `npm run bench -- --check`, on the last build. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { run } from "../support/tools.ts";

it("no ratio against etcd is below its floor", async () => {
  const bench = [process.execPath, join(import.meta.dirname, "run.ts"), "--check"];
  const { code, stdout, stderr } = await run(bench, { timeoutMs: 600_000 });
  console.log(stdout);
  assert.equal(code, 0, stdout + stderr);
});
