/** A member with many keys restarts after SIGKILL, and puts continue while all are read. The benchmark uses a million. */
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { describe, it } from "node:test";
import { Client } from "../../src/client/client.ts";
import { IS_TIMED, recordTiming, timedSize } from "../support/timings.ts";
import { run, tool, until } from "../support/tools.ts";
import { withQuorate } from "./support/twins.ts";

const KEYS = timedSize(1_000_000, 30_000);
const CLIENTS = 10;

async function load(endpoint: string): Promise<void> {
  const words = `--endpoints=${endpoint} --clients=1000 --conns=100 put --sequential-keys --key-size=16 --val-size=256`;
  const command = `${words} --key-space-size=${KEYS} --total=${KEYS}`.split(" ");
  const { code, stdout, stderr } = await run([tool("benchmark"), ...command], {
    timeoutMs: 300_000,
  });
  assert.equal(code, 0, `${stdout}${stderr}`.slice(-1000));
}

/** Puts one key after the other until `stop` aborts. Returns the longest time of a put, in milliseconds. */
async function putUntil(client: Client, name: string, stop: AbortSignal): Promise<number> {
  let longest = 0;
  for (let at = 0; !stop.aborted; at++) {
    const began = performance.now();
    await client.kv.put(`${name}/${at % 100}`, "x".repeat(256));
    longest = Math.max(longest, performance.now() - began);
  }
  return longest;
}

describe(`${KEYS} keys`, () => {
  it("are loaded, are served again after SIGKILL, and are read at once while puts continue", async (context) => {
    await withQuorate(
      { members: 1, flags: ["--quota-backend-bytes=8589934592"] },
      async (cluster) => {
        const member = cluster.member(0);
        await load(member.endpoint);
        // The small load has only just made a checkpoint due, and the restart must use one.
        const hasCheckpoint = (): boolean =>
          globSync("member/*/INDEX", { cwd: member.dataDir }).length > 0;
        if (!IS_TIMED) await until("the index has a checkpoint", 120_000, hasCheckpoint, 100);
        await member.stop("SIGKILL");
        const began = performance.now();
        cluster.restart(member);
        await member.awaitHealthy();
        const backMs = performance.now() - began;

        await using client = new Client({ endpoints: [member.endpoint], timeoutMs: 60_000 });
        const stop = new AbortController();
        const putting = Array.from({ length: CLIENTS }, (_, at) =>
          putUntil(client, `beside/${at}`, stop.signal),
        );
        const words = [
          `--endpoints=${member.endpoint}`,
          "get",
          "",
          "--from-key",
          "--print-value-only",
        ];
        const reading = performance.now();
        const { code, stdout, stderr } = await run(
          [tool("etcdctl"), "--command-timeout=60s", ...words],
          {
            timeoutMs: 90_000,
          },
        );
        const readMs = performance.now() - reading;
        stop.abort();
        const longestMs = Math.max(...(await Promise.all(putting)));
        context.diagnostic(
          `${KEYS} keys: back ${backMs.toFixed(0)} ms after SIGKILL; read in ${readMs.toFixed(0)} ms, the longest put beside it ${longestMs.toFixed(0)} ms`,
        );
        assert.equal(code, 0, stderr.slice(-1000));
        assert.ok(stdout.split("\n").length > KEYS, "every key was read");
        recordTiming("restart with a million keys", backMs);
        recordTiming("put during a read of a million keys", longestMs);
      },
    );
  });
});
