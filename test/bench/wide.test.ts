// @needs etcd
/** `npm run bench -- wide` can run each kind of row on both products. Whether they meet their bounds is up to the machine. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { run } from "../support/tools.ts";

it("times a command, a route, and a call on four stores, and fails only for a complaint", async () => {
  const names = ["ctl watch, all history", "/v3/kv/put", "Kv.getAll"];
  const bench = [process.execPath, join(import.meta.dirname, "run.ts"), "wide", "--keys=25000"];
  const { code, stdout, stderr } = await run([...bench, `--only=^(${names.join("|")})$`], {
    timeoutMs: 600_000,
  });
  for (const name of names) {
    const timed = new RegExp(String.raw`^\| \x60${name}\x60.*? \| [\d.,]+ / [\d.,]+ \|`, "gm");
    assert.equal(stdout.match(timed)?.length, 4, stdout + stderr);
  }
  assert.doesNotMatch(stdout, /failed/);
  assert.equal(code, stdout.includes("**") ? 1 : 0, stdout + stderr);
});
