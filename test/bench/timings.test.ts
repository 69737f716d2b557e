// @needs quiet, etcd, control-plane, s3
// @long 1
/** `npm run bench:timings`, on the last build. The short form measures only the client library. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { it } from "node:test";
import { IS_LONG } from "../support/parts.ts";
import { run } from "../support/tools.ts";

async function assertTimings(tests: string[], variables: string[] = []): Promise<void> {
  // The tests run in their short forms, and `node --test` runs no files if it finds itself inside a test.
  const env = ["env", "-u", "TEST_LONG", "-u", "NODE_TEST_CONTEXT", ...variables];
  const bench = [...env, process.execPath, join(import.meta.dirname, "timings.ts"), ...tests];
  const { code, stdout, stderr } = await run(bench, { timeoutMs: 3_000_000 });
  console.log(stdout);
  assert.equal(code, 0, stdout + stderr);
}

it("no timing exceeds its limit", () => assertTimings(IS_LONG ? [] : ["process/client/failover"]));

if (IS_LONG)
  it("an excessive client delays no other with network threads", () =>
    assertTimings(["process/excess/*"], ["QUORATE_NETWORK_THREADS=2"]));
