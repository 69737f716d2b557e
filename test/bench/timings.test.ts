/** `npm run bench -- timings` runs a test and reports its figures. Whether they meet their limits is up to the machine. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { commandOf } from "../support/cluster.ts";
import { TIMINGS } from "../support/timings.ts";
import { run } from "../support/tools.ts";

const TEST = "process/client/failover";

it("reports every figure of a test, and fails only if one misses its limit", async () => {
  // `node --test` runs no files if it finds itself inside a test.
  const env = [
    "env",
    "-u",
    "NODE_TEST_CONTEXT",
    `QUORATE_COMMAND=${commandOf("quorate").join(" ")}`,
  ];
  const bench = [process.execPath, join(import.meta.dirname, "run.ts"), "timings", TEST];
  const { code, stdout, stderr } = await run([...env, ...bench], { timeoutMs: 600_000 });
  assert.doesNotMatch(stdout, /^FAILED/m);
  const reported = [...stdout.matchAll(/^(?:ok|MISSED) +(.*): [\d.]+, limit \d+$/gm)];
  assert.deepEqual(
    reported.map(([, name]) => name),
    Object.entries(TIMINGS).flatMap(([name, { test }]) => (test === TEST ? [name] : [])),
    stdout + stderr,
  );
  assert.equal(code, /^MISSED/m.test(stdout) ? 1 : 0, stdout + stderr);
});
