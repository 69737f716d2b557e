// @needs etcd, kubeload
// @quiet
/** `npm run bench -- sick` measures and judges. It runs on etcd, whose answer to a stalled disk is known. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { run } from "../support/tools.ts";

it("a follower of etcd whose disk stalls spoils at least a third of the requests, and misses the floors", async () => {
  const bench = [process.execPath, join(import.meta.dirname, "run.ts"), "sick"];
  const flags = ["--a=etcd", "--b=none", "--seconds=6", "--only=^TLS.*never return, follower"];
  const { code, stdout, stderr } = await run([...bench, ...flags], { timeoutMs: 300_000 });
  assert.equal(code, 1, stdout + stderr);
  const badPercent = Number(/floor missed .*: bad requests, %: ([\d.]+)/.exec(stderr)?.[1]);
  assert.ok(badPercent > 30, stdout + stderr);
  assert.match(stderr, /floor missed .*: silence of a watch/);
});
