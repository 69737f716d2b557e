/** A member that needs entries which were removed from the log catches up by snapshot, while the others continue to serve. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { assertSameData } from "../support/checker.ts";
import { type Fields, MemberClient } from "../support/client.ts";
import type { Cluster, Member } from "../support/cluster.ts";
import { IS_TIMED, recordTiming, timedSize } from "../support/timings.ts";
import { percentile, run, tool, until } from "../support/tools.ts";
import { WriterProcess } from "../support/writer-process.ts";
import { withQuorate } from "./support/twins.ts";

const MISSED = timedSize(200_000, 8_000);
const PUTS_PER_SECOND = timedSize(300, 50);
/** The log is released in whole files of at least 4 MiB, so the missed writes must fill several. */
const VALUE_BYTES = timedSize(256, 2_048);
/** The log must be too short for the missing entries. */
const KEPT = timedSize(5_000, 1_000);
const FLAGS = [
  `--snapshot-count=${KEPT}`,
  `--snapshot-catchup-entries=${KEPT}`,
  ...(IS_TIMED ? [] : ["--wal-segment-bytes=4194304"]),
];

async function bulkLoad(endpoints: readonly string[], total: number): Promise<void> {
  const { code, stdout, stderr } = await run(
    [
      tool("benchmark"),
      `--endpoints=${endpoints.join(",")}`,
      "--clients=200",
      "--conns=10",
      "put",
      `--total=${total}`,
      "--key-space-size=50000",
      "--key-size=16",
      `--val-size=${VALUE_BYTES}`,
    ],
    { timeoutMs: 240_000 },
  );
  assert.equal(code, 0, `${stdout}${stderr}`.slice(-1000));
}

async function revisionOf(client: MemberClient): Promise<number> {
  try {
    const range = { key: Buffer.from("x"), serializable: true };
    const { header } = await client.call("KV/Range", range);
    return Number((header as Fields)["revision"]);
  } catch {
    return 0;
  }
}

/** The median of three periods, so that one stall cannot raise the latency that a catch-up is allowed. */
async function steadyP99(writer: WriterProcess): Promise<number> {
  await sleep(2000);
  await writer.takeLatencies();
  const periods: number[] = [];
  while (periods.length < 3) {
    await sleep(3000);
    periods.push(percentile(await writer.takeLatencies(), 0.99));
  }
  return percentile(periods, 0.5);
}

/**
 * On a machine of its own, a receiver would not take CPUs from the serving members and the client while it starts and opens its
 * snapshot. In the benchmark, the lowest priority stands in for that machine, from the next start on.
 */
function lowerPriority(receiver: Member): void {
  if (IS_TIMED) receiver.command = ["nice", "-n", "19", ...receiver.command];
}

/** Waits until `behind` has the revision that `ahead` has now. Returns the time and the p99 latency of puts meanwhile. */
async function catchUp(
  writer: WriterProcess,
  ahead: Member,
  behind: Member,
): Promise<{ ms: number; p99: number }> {
  // A new connection for each poll would take processor time from the members.
  using clients = new DisposableStack();
  const connect = ({ endpoint }: Member): MemberClient =>
    clients.adopt(new MemberClient(endpoint), (client) => client.close());
  const target = await revisionOf(connect(ahead));
  const polled = connect(behind);
  await writer.takeLatencies();
  const began = performance.now();
  await until(
    `${behind.name} has revision ${target}`,
    160_000,
    async () => (await revisionOf(polled)) >= target,
    100,
  );
  const ms = performance.now() - began;
  // A fast catch-up leaves too few puts for a percentile.
  if (IS_TIMED) await sleep(Math.max(0, 3000 - ms));
  return { ms, p99: percentile(await writer.takeLatencies(), 0.99) };
}

async function addLearner(cluster: Cluster): Promise<Member> {
  const learner = await cluster.prepareMember();
  const [first] = cluster.members;
  const words = ["member", "add", learner.name, "--learner", `--peer-urls=${learner.peerUrl}`];
  // A member that has just returned counts as unhealthy for some seconds, and until then no member can be added.
  await until("the cluster takes a learner", 60_000, async () => {
    const { code } = await run([tool("etcdctl"), `--endpoints=${first?.endpoint}`, ...words]);
    return code === 0;
  });
  lowerPriority(learner);
  cluster.join(learner);
  return learner;
}

describe("catch-up", () => {
  it("a member that missed everything and a new learner catch up under load", async (context) => {
    await withQuorate({ members: 3, flags: FLAGS }, async (cluster) => {
      const [first, second, third] = cluster.members;
      assert.ok(first !== undefined && second !== undefined && third !== undefined);
      const endpoints = [first.endpoint, second.endpoint];
      await third.stop("SIGKILL");
      await bulkLoad(endpoints, MISSED);
      const client = { endpoints, attemptTimeoutMs: 1_000 };
      using writer = await WriterProcess.start(client, {
        lanes: PUTS_PER_SECOND,
        everyMs: 1_000,
        valueBytes: 256,
        patienceMs: 60_000,
      });
      const before = IS_TIMED ? await steadyP99(writer) : Number.NaN;
      lowerPriority(third);
      cluster.restart(third);
      const returned = await catchUp(writer, first, third);
      const learner = await addLearner(cluster);
      const joined = await catchUp(writer, first, learner);
      await writer.finish([first, second, third]);
      for (const { name, clientUrl } of [third, learner]) {
        const metrics = await (await fetch(`${clientUrl}/metrics`)).text();
        assert.ok(
          /^quorate_snapshot_received_bytes_total [1-9]/m.test(metrics),
          `${name} got no snapshot`,
        );
      }
      if (IS_TIMED) {
        context.diagnostic(
          `${MISSED} writes missed: back after ${returned.ms.toFixed(0)} ms, learner after ${joined.ms.toFixed(0)} ms; ` +
            `p99 of puts ${before.toFixed(1)} ms before, ${returned.p99.toFixed(1)} and ${joined.p99.toFixed(1)} ms meanwhile`,
        );
        // Below 5 ms, the ratio would measure noise.
        const ratio = Math.max(returned.p99, joined.p99) / Math.max(before, 5);
        recordTiming("p99 of puts during a catch-up, as a ratio", ratio);
      }
      await assertSameData([first, second, third]);
      await promote(cluster, learner);
      await assertSameData(cluster.members);
    });
  });
});

async function promote(cluster: Cluster, learner: Member): Promise<void> {
  const endpoint = `--endpoints=${cluster.member(0).endpoint}`;
  const { stdout } = await run([tool("etcdctl"), endpoint, "member", "list"]);
  const id =
    stdout
      .split("\n")
      .find((line) => line.includes(learner.peerUrl))
      ?.split(",")[0] ?? "";
  await until("the learner is promoted", 60_000, async () => {
    const { code } = await run([tool("etcdctl"), endpoint, "member", "promote", id]);
    return code === 0;
  });
  // The learner applies its promotion later than the member that replied, and refuses most calls until then.
  await until("the learner has applied its promotion", 60_000, async () => {
    const words = [`--endpoints=${learner.endpoint}`, "endpoint", "status", "--write-out=fields"];
    const status = await run([tool("etcdctl"), ...words]);
    return status.stdout.includes('"IsLearner" : false');
  });
}
