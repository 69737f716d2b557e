// @needs etcd, kubeload
// @quiet
/** `npm run bench -- sick` measures and judges. It runs on etcd, whose answer to a stalled disk is known. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { run } from "../support/tools.ts";

const BENCH = [process.execPath, join(import.meta.dirname, "run.ts"), "sick"];

it("a follower of etcd whose disk stalls spoils at least a third of the requests, and misses the floors", async () => {
  const flags = ["--a=etcd", "--b=none", "--seconds=6", "--only=^TLS.*never return, follower"];
  const { code, stdout, stderr } = await run([...BENCH, ...flags], { timeoutMs: 300_000 });
  assert.equal(code, 1, stdout + stderr);
  const badPercent = Number(/floor missed .*: bad requests, %: ([\d.]+)/.exec(stderr)?.[1]);
  assert.ok(badPercent > 30, stdout + stderr);
  assert.match(stderr, /floor missed .*: silence of a watch/);
});

it("the busy client of such a follower gets no answer, event, or list before the stall ends", async () => {
  const flags = ["--a=etcd", "--b=none", "--seconds=9", "--only=^busy: 2 ms.*never return"];
  const { code, stdout, stderr } = await run([...BENCH, ...flags], { timeoutMs: 300_000 });
  assert.equal(code, 1, stdout + stderr);
  assert.match(stderr, /floor missed .*: bad requests, %: [\d.]+, at most 5\n/);
  const cells = /^\| busy.*/m.exec(stdout)?.[0].split("|").slice(3) ?? [];
  const [badPercent = 0, eventSeconds = 0, , listSeconds = 0] = cells.map(Number);
  // Six seconds of the stall count. A slow machine only raises these figures.
  assert.ok(badPercent > 80 && eventSeconds > 3 && listSeconds > 1, stdout);
});
