/** A scan of etcd and its snapshot give the figures that Quorate counts for the same writes. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { Client, op } from "../../src/client/client.ts";
import { diagnose } from "../../src/reports/doctor.ts";
import type { UsageReport } from "../../src/reports/usage-report.ts";
import { readUsage } from "../../src/reports/usage.ts";
import { Cluster, type Product } from "../support/cluster.ts";
import { succeed, tool } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { PATIENT } from "../support/patient.ts";

const RESOURCES = ["pods", "minions", "example.com/widgets"];

async function reportOf(...args: string[]): Promise<UsageReport> {
  const { code, stdout, stderr } = await command([...args, "-w", "json"]);
  assert.equal(code, 0, stderr);
  return JSON.parse(stdout) as UsageReport;
}

/** The report of the running member, and that of its snapshot. */
async function reportsOf(product: Product): Promise<[UsageReport, UsageReport]> {
  const cluster = await Cluster.start({ product, members: 1 });
  try {
    await using client = new Client({ endpoints: [cluster.endpoints], ...PATIENT });
    for (let round = 0; round < 30; round++) {
      const key = (at: number): string => `/registry/${RESOURCES[at % 3]}/n${round % 20}/${at}`;
      const puts = Array.from({ length: 100 }, (_, at) => op.put(key(at), "v".repeat(20 * at)));
      await client.kv
        .txn()
        .do(...puts)
        .commit();
    }
    await client.kv.compact(25, { physical: true });
    await client.kv.delete({ prefix: "/registry/pods/n1" });
    const [file, endpoints] = [
      join(cluster.folder, "saved.db"),
      `--endpoints=${cluster.endpoints}`,
    ];
    await succeed([tool("etcdctl"), endpoints, "snapshot", "save", file]);
    return [await reportOf("ctl", "usage", endpoints), await reportOf("snapshot", "usage", file)];
  } finally {
    await cluster.stop();
  }
}

describe("usage of etcd", () => {
  it("equals that of Quorate, but only its snapshot tells the history", async () => {
    const [scanned, saved] = await reportsOf("etcd");
    const [counted, ours] = await reportsOf("quorate");
    const live = ({ rows, largest }: UsageReport): unknown => [
      rows.map(({ name, keys, liveBytes }) => `${name} ${keys} ${liveBytes}`).toSorted(),
      largest,
    ];
    assert.deepEqual(counted.rows.map(({ name }) => name).toSorted(), [
      "nodes",
      "pods",
      "widgets.example.com",
    ]);
    assert.deepEqual(live(scanned), live(counted));
    assert.deepEqual(live(saved), live(counted));
    assert.deepEqual(saved, ours);
    assert.equal(saved.total.historyBytes, counted.total.historyBytes);
    assert.equal(scanned.total.historyBytes, null);
    assert.match(scanned.gaps.join(), /Could not get history/);
  });

  it("goes on if a compaction removes the revision of the scan", async (t) => {
    const cluster = await Cluster.start({ product: "etcd", members: 1 });
    t.after(async () => cluster.stop());
    await using client = new Client({ endpoints: [cluster.endpoints], ...PATIENT });
    for (let round = 0; round < 12; round++) {
      const puts = Array.from({ length: 100 }, (_, at) => op.put(`/a/${round}/${at}`, "v"));
      await client.kv
        .txn()
        .do(...puts)
        .commit();
    }
    const range = client.kv.range.bind(client.kv);
    t.mock.method(client.kv, "range", async (...args: Parameters<typeof range>) => {
      const page = await range(...args);
      await client.kv.compact((await client.kv.put("/b", "v")).revision);
      return page;
    });
    assert.equal((await readUsage(client, { prefix: Buffer.from("/a/") })).total.keys, 1_200);
  });

  it("asks for few large values at once, also after small ones, and does not make etcd count all keys for each page", async (t) => {
    const cluster = await Cluster.start({
      product: "etcd",
      members: 1,
      flags: ["--unsafe-no-fsync"],
    });
    t.after(async () => cluster.stop());
    await using client = new Client({ endpoints: [cluster.endpoints], ...PATIENT });
    const small = Array.from({ length: 30_000 }, (_, at) => `/a/${String(at).padStart(5, "0")}`);
    const odd = ["\0", "/a", "/a/0\xff", "/a/0\xff\xff", "/a0", "\xff", "\xff\xff"];
    const keys = [...small, ...odd, ...small.slice(0, 3_000).map((key) => `\xff\xff${key}`)];
    for (let from = 0; from < keys.length; from += 128) {
      const puts = keys
        .slice(from, from + 128)
        .map((key) => op.put(Buffer.from(key, "latin1"), ""));
      await client.kv
        .txn()
        .do(...puts)
        .commit();
    }
    for (let at = 0; at < 130; at++) await client.kv.put(`/a/29999+${at}`, Buffer.alloc(300_000));
    const ranges = t.mock.method(client.kv, "range");
    assert.equal((await readUsage(client, { by: "prefix" })).total.keys, keys.length + 130);
    const pages = await Promise.all(ranges.mock.calls.flatMap(({ result }) => result ?? []));
    const large = pages.map(({ rows }) => rows.filter(({ value }) => value.length > 0).length);
    const [first = 0, ...later] = large.filter((count) => count > 0);
    assert.ok(
      first <= 64 && later.length > 0 && Math.max(...later) <= 13,
      `${first} ${later.join()}`,
    );
    // Pages up to the end of the range would make it 260 times the keys.
    const counted = pages.reduce((sum, { count }) => sum + count, 0);
    assert.ok(counted < 30 * keys.length, `etcd has counted ${counted} keys`);
  });

  it("is near the quota for doctor, also if only the metrics tell that, as before etcd 3.6", async (t) => {
    const flags = ["--quota-backend-bytes=20000"];
    const cluster = await Cluster.start({ product: "etcd", members: 1, flags });
    t.after(async () => cluster.stop());
    await using client = new Client({ endpoints: [cluster.endpoints], ...PATIENT });
    const status = { ...(await client.maintenance.status()), dbSizeQuota: 0 };
    t.mock.method(client.maintenance, "status", async () => status);
    const { findings } = await diagnose(client, { sinceUnixMs: 0 });
    assert.match(findings.find(({ kind }) => kind === "quota")?.cause ?? "", /quota of 19\.5 KiB/);
  });
});
