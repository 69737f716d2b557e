/** The text of a scrape, and the statistics in it. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { Counter, Gauge, Histogram as ClientHistogram, Registry } from "prom-client";

import { MemberRegistry } from "../../../../../node/server/metrics/scrapes.ts";
import { CallStats } from "../../../../../node/base/stats/grpc-calls.ts";
import {
  expose,
  exposeHistogram,
  exposeHistograms,
  exposeLabeled,
} from "../../../../../src/process/metrics.ts";
import { exponentialBounds, Histogram } from "../../../../../node/base/stats/histogram.ts";
import { exposeProcess } from "../../../../../node/server/metrics/process.ts";
import { ApplyStats } from "../../../../../node/base/stats/apply-stats.ts";
import { HealthStats } from "../../../../../node/base/stats/health-stats.ts";
import { RequestStats } from "../../../../../node/base/stats/request-stats.ts";
import { RangeStats } from "../../../../../node/base/stats/range-stats.ts";
import { TransferStats } from "../../../../../node/base/stats/transfer-stats.ts";
import { parseMetrics, valueOf } from "../../../../support/scrape.ts";
import type { MemberId } from "../../../../../src/raft/types.ts";
import { Status, type Method, type ServerCall } from "../../../../../src/grpc/service.ts";

const OBSERVED = [0.05, 0.1, 0.5, 10, 11];
const HELP = 'Two\n"lines" \\ here.';
const ODD = 'y"\\\n';

/** The lines that are not empty, with their labels sorted. */
function lines(text: string): string[] {
  return text
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => {
      const [, head = "", labels = "", rest = ""] = /^([^{]*)\{(.*)\}(.*)$/.exec(line) ?? [];
      return head === "" ? line : `${head}{${labels.split(",").toSorted().join(",")}}${rest}`;
    });
}

describe("a metric that is read at the scrape", () => {
  it("prints the same text as prom-client's own for the same values", async () => {
    const ours = new Registry();
    const histogram = new Histogram([0.1, 1, 10]);
    for (const value of OBSERVED) histogram.observe(value);
    expose(ours, "gauge", "a_gauge", "A gauge.", () => -7.5);
    expose(ours, "gauge", "an_end", "No end.", () => Number.POSITIVE_INFINITY);
    exposeLabeled(ours, "counter", "b_total", HELP, ["To"], () => [
      [{ To: "x" }, 1],
      [{ To: ODD }, 2e21],
    ]);
    exposeHistograms(ours, "c_seconds", "C.", ["type"], () => [[{ type: "t" }, histogram]]);
    exposeHistogram(ours, "d_seconds", "D.", () => histogram);

    const registers = [new Registry()];
    new Gauge({ name: "a_gauge", help: "A gauge.", registers }).set(-7.5);
    new Gauge({ name: "an_end", help: "No end.", registers }).set(Number.POSITIVE_INFINITY);
    const counter = new Counter({ name: "b_total", help: HELP, labelNames: ["To"], registers });
    counter.inc({ To: "x" }, 1);
    counter.inc({ To: ODD }, 2e21);
    const options = { buckets: [0.1, 1, 10], registers };
    const labeled = new ClientHistogram({
      name: "c_seconds",
      help: "C.",
      labelNames: ["type"],
      ...options,
    });
    const bare = new ClientHistogram({ name: "d_seconds", help: "D.", ...options });
    for (const value of OBSERVED) {
      labeled.observe({ type: "t" }, value);
      bare.observe(value);
    }
    assert.deepEqual(lines(await ours.metrics()), lines((await registers[0]?.metrics()) ?? ""));
  });

  it("has no sample for a value that is unknown", async () => {
    const registry = new Registry();
    expose(registry, "gauge", "own", "Own.", () => null);
    assert.equal(await registry.metrics(), "# HELP own Own.\n# TYPE own gauge\n");
  });
});

describe("process metrics", () => {
  it("count from the start of the process, and have the names of all client libraries", async () => {
    const registry = new Registry();
    exposeProcess(registry);
    const metrics = parseMetrics(await registry.metrics());
    const { user, system } = process.cpuUsage();
    const cpu = valueOf(metrics.get("process_cpu_seconds_total")) ?? 0;
    assert.ok(cpu > 0.02 && cpu <= (user + system) / 1e6, `${cpu}`);
    const started = valueOf(metrics.get("process_start_time_seconds")) ?? 0;
    assert.ok(Math.abs(Date.now() / 1000 - process.uptime() - started) < 1);
    assert.ok((valueOf(metrics.get("process_resident_memory_bytes")) ?? 0) > 1e7);
    assert.equal(metrics.get("process_cpu_seconds_total")?.type, "counter");
    for (const name of ["process_open_fds", "process_max_fds", "os_fd_used", "os_fd_limit"]) {
      assert.ok((valueOf(metrics.get(name)) ?? 0) > 0, name);
    }
  });
});

describe("histograms", () => {
  it("have bounds that double", () => {
    assert.deepEqual(exponentialBounds(0.001, 2, 4), [0.001, 0.002, 0.004, 0.008]);
  });

  it("count several equal observations like single ones", () => {
    const [one, many] = [new Histogram([1, 2]), new Histogram([1, 2])];
    for (let time = 0; time < 5; time++) one.observe(1.5);
    many.observeMany(1.5, 5);
    assert.deepEqual(many, one);
  });
});

/** A call of a client with this API version. */
function callOf(version: string | undefined): ServerCall {
  return { header: () => version } as unknown as ServerCall;
}

function countCalls(
  methods: readonly (readonly [path: string, method: Method])[],
  requests: RequestStats,
): CallStats {
  return new CallStats(new Map(methods), { extensive: false, warnMs: 300, requests }, () => {});
}

function tracedCall(trace: unknown): ServerCall {
  return { header: () => undefined, trace } as unknown as ServerCall;
}

describe("calls", () => {
  const unary: Method = { kind: "unary", handle: () => {}, onCancel: null };
  const path = "/etcdserverpb.KV/Put";

  it("are counted by method and status, and slow unary ones are reported", () => {
    const slow: unknown[] = [];
    const calls = new CallStats(
      new Map([[path, unary]]),
      { extensive: true, warnMs: 300, requests: new RequestStats() },
      (...of) => slow.push(of),
    );
    calls.onStart(unary, path);
    calls.onStart(unary, path);
    calls.onStart(unary, "/unknown/Method");
    calls.onEnd(unary, path, Status.ok, 20);
    calls.onEnd(unary, path, Status.unavailable, 301);
    calls.onEnd(unary, "/unknown/Method", Status.unimplemented, 400);
    const stats = calls.byPath.get(path);
    assert.equal(stats?.service, "etcdserverpb.KV");
    assert.equal(stats.method, "Put");
    assert.equal(stats.started, 2);
    assert.equal(stats.handled[Status.ok], 1);
    assert.equal(stats.handled[Status.unavailable], 1);
    assert.equal(stats.handling?.count, 2);
    assert.deepEqual(slow, [[path, Status.unavailable, 301, null]]);
  });

  it("are timed by etcd's request types, which include read-only transactions", () => {
    const requests = new RequestStats();
    const [put, txn] = ["/etcdserverpb.KV/Put", "/etcdserverpb.KV/Txn"] as const;
    const calls = countCalls(
      [
        [put, unary],
        [txn, unary],
      ],
      requests,
    );
    const [applied, lost] = [tracedCall({ index: 7 }), tracedCall({ index: 0 })];
    calls.onEnd(unary, put, Status.ok, 3, applied);
    // A write that returned an error when it was applied, and one that was never applied.
    calls.onEnd(unary, put, Status.notFound, 5, applied);
    calls.onEnd(unary, put, Status.unavailable, 7_000, lost);
    calls.onEnd(unary, txn, Status.ok, 1, applied);
    calls.onEnd(unary, txn, Status.ok, 1, tracedCall({ phases: null }));
    calls.onEnd(unary, txn, Status.cancelled, 1);
    const seen = Array.from(requests.all(), ({ type, succeeded, failed }) => {
      return [type, succeeded.count, failed.count];
    });
    assert.deepEqual(seen, [
      ["Put", 2, 1],
      ["Txn", 1, 0],
      ["ReadonlyTxn", 1, 1],
    ]);
    assert.equal(requests.of("Put").failed.sum, 7);
  });

  it("are counted by API version, for a limited number of versions", () => {
    const calls = countCalls([[path, unary]], new RequestStats());
    for (const version of ["3.6", "3.6", undefined, "3.5", "3.6"]) {
      calls.onStart(unary, path, callOf(version));
    }
    assert.deepEqual(calls.clientRequests(), [
      [{ client_api_version: "unknown", type: "unary" }, 1],
      [{ client_api_version: "3.6", type: "unary" }, 3],
      [{ client_api_version: "3.5", type: "unary" }, 1],
    ]);
    for (let at = 0; at < 1000; at++) calls.onStart(unary, path, callOf(`v${at}`));
    const samples = calls.clientRequests();
    assert.ok(samples.length < 40);
    assert.equal(
      samples.reduce((sum, [, count]) => sum + count, 0),
      1005,
    );
  });
});

it("exposed metrics have their labels in the form that prom-client declares", async () => {
  const registry = new Registry();
  exposeLabeled(registry, "gauge", "size", "Size.", ["kind"], () => [[{ kind: "a" }, 1]]);
  const values = { bounds: [], counts: [], sum: 0, count: 0 };
  exposeHistograms(registry, "time", "Time.", ["kind"], () => [[{ kind: "b" }, values]]);
  const lines = (await registry.getMetricsAsJSON()).flatMap((metric) => metric.values);
  assert.deepEqual(
    lines.map(({ labels }) => labels),
    [{ kind: "a" }, { le: "+Inf", kind: "b" }, { kind: "b" }, { kind: "b" }],
  );
});

describe("a scrape", () => {
  it("counts itself, and is in flight until it has ended", async () => {
    const registry = new MemberRegistry();
    await registry.metrics();
    const metrics = parseMetrics(await registry.metrics());
    assert.equal(valueOf(metrics.get("promhttp_metric_handler_requests_in_flight")), 1);
    const handled = metrics.get("promhttp_metric_handler_requests_total");
    assert.equal(valueOf(handled, { code: "200" }), 1);
    assert.ok(metrics.has("nodejs_heap_size_used_bytes"));
  });

  it("has the longest delay of the event loop since the previous scrape", async () => {
    const registry = new MemberRegistry();
    const longest = async (): Promise<number | undefined> =>
      valueOf(parseMetrics(await registry.metrics()).get("nodejs_eventloop_lag_max_seconds"));
    await sleep(5);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
    await sleep(5);
    assert.ok(Number(await longest()) >= 0.04);
    assert.equal(await longest(), 0);
  });

  it("leaves no timer that keeps waking the event loop", async () => {
    await new MemberRegistry().metrics();
    const iterations = (): number => performance.nodeTiming.uvMetricsInfo.loopCount;
    await sleep(50);
    const before = iterations();
    await sleep(400);
    assert.ok(iterations() - before < 15, `${iterations() - before} iterations`);
  });
});

describe("statistics", () => {
  it("of applies count each entry with the mean of its group", () => {
    const applies = new ApplyStats();
    for (const ok of [true, true, true, false]) applies.onApplied("put", ok);
    applies.endGroup(0.004);
    applies.endGroup(9);
    applies.onApplied("deleteRange", true);
    applies.endGroup(0.5);
    const seen = Array.from(applies.outcomes(), ({ op, succeeded, seconds }) => {
      return [op, succeeded, seconds.count, seconds.sum];
    });
    assert.deepEqual(seen, [
      ["Put", true, 3, 0.003],
      ["DeleteRange", true, 1, 0.5],
      ["Put", false, 1, 0.001],
    ]);
  });

  it("of ranges measure every 16th one, and count all", () => {
    const ranges = new RangeStats();
    for (let at = 0; at < 1 + 160; at++) if (ranges.isSampled()) ranges.onSampled(0.001);
    ranges.onEnd(1, false);
    assert.deepEqual([ranges.succeeded.count, ranges.failed.count], [161, 1]);
  });

  it("of health checks keep the last result of each", () => {
    const health = new HealthStats();
    health.onCheck("readyz", "linearizable_read", true);
    health.onCheck("readyz", "linearizable_read", false);
    const [check] = health.checks.values();
    assert.deepEqual([check?.succeeded, check?.failed, check?.lastOk], [1, 1, false]);
  });

  it("of transfers separate those in progress from those that have ended", () => {
    const transfers = new TransferStats();
    const first = transfers.begin(7n as MemberId, 0);
    const second = transfers.begin(7n as MemberId, 0);
    first(1500, "succeeded", 100);
    const of = transfers.byPeer.get(7n as MemberId);
    assert.deepEqual([of?.inFlight, of?.succeeded, of?.failed, of?.bytes], [1, 1, 0, 100]);
    second(1600, "failed", 0);
    assert.deepEqual([of?.inFlight, of?.failed, of?.seconds.sum], [0, 1, 1.5]);
  });
});
