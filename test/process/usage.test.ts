/** `quorate ctl usage` and `quorate snapshot usage` with real members. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { Usage } from "../../src/api/gen/methods.ts";
import { encodeKeyValue, keyValue } from "../../src/api/gen/mvcc.ts";
import { usageRequest } from "../../src/api/gen/usage.ts";
import { Client, op } from "../../src/client/client.ts";
import type { UsageReport } from "../../src/reports/usage-report.ts";
import { readUsage } from "../../src/reports/usage.ts";
import { Cluster, type Member } from "../support/cluster.ts";
import { scrape } from "../support/scrape.ts";
import { until } from "../support/tools.ts";
import { command } from "../support/command-io.ts";
import { setClock, withWrongClock } from "../support/faults.ts";
import { awaitCaughtUp, leaderFirst, withMembers } from "../support/members.ts";
import { PATIENT } from "../support/patient.ts";

type Figures = Record<string, [keys: number, live: number, history: number | null]>;

const EVERYTHING = { prefix: "" };

function figuresOf({ rows }: UsageReport): Figures {
  return Object.fromEntries(
    rows.map((row) => [row.name, [row.keys, row.liveBytes, row.historyBytes]]),
  );
}

/** Counts by the first segment, from what a client reads: the keys at `from`, which is compacted or 1, and all events since. */
async function exactCount(client: Client, from: number): Promise<Figures> {
  const { rows, revision } = await client.kv.getAll(EVERYTHING);
  const figures: Record<string, [number, number, number]> = {};
  const of = (key: Uint8Array): [number, number, number] =>
    (figures[`/${Buffer.from(key).toString().split("/")[1]}/`] ??= [0, 0, 0]);
  for (const row of (await client.kv.getAll(EVERYTHING, { revision: from })).rows)
    of(row.key)[2] += encodeKeyValue(row).length;
  for await (const { events, nextRevision } of client.watch(EVERYTHING, {
    fromRevision: from + 1,
  })) {
    for (const { kind, row } of events)
      of(row.key)[2] += encodeKeyValue(kind === "put" ? row : keyValue({ key: row.key })).length;
    if (nextRevision > revision) break;
  }
  for (const row of rows) {
    const [own, { length }] = [of(row.key), encodeKeyValue(row)];
    [own[0], own[1], own[2]] = [own[0] + 1, own[1] + length, own[2] - length];
  }
  return figures;
}

/** Resolves with the last revision. */
async function put(client: Client, prefix: string, count: number, bytes: number): Promise<number> {
  let revision = 0;
  for (let from = 0; from < count; from += 100) {
    const length = Math.min(100, count - from);
    const puts = Array.from({ length }, (_, at) => op.put(prefix + (from + at), "v".repeat(bytes)));
    ({ revision } = await client.kv
      .txn()
      .do(...puts)
      .commit());
  }
  return revision;
}

async function prefixBytes(member: Member): Promise<Record<string, number>> {
  const samples = (await scrape(member.clientUrl)).get("quorate_prefix_bytes")?.samples ?? [];
  return Object.fromEntries(
    samples.map(({ labels, value }) => [labels.get("prefix") ?? "", value]),
  );
}

describe("usage", { concurrency: true }, () => {
  it("agrees with an exact count after writes, a compaction and restarts, and keeps the growth", async () => {
    await withMembers(1, [], async (cluster) => {
      const member = cluster.member(0);
      await using client = new Client({ endpoints: [member.endpoint], ...PATIENT });
      const check = async (from: number): Promise<UsageReport> => {
        const report = await readUsage(client, { wait: true });
        assert.deepEqual(figuresOf(report), await exactCount(client, from));
        return report;
      };
      await put(client, "/large/", 100, 12_000);
      await put(client, "/small/", 300, 10);
      const compactAt = await put(client, "/large/", 50, 2_000);
      await put(client, "/small/", 200, 100);
      await client.kv.delete({ prefix: "/small/1" });
      // So many records get a checkpoint, which has no sizes.
      await put(client, "/many/", 25_000, 0);
      // Outdates any count that the member has made in between, so that the next one is not a minute away.
      await client.kv.put("/large/last", Buffer.alloc(1_200_000));
      const before = await check(1);
      const atOnce = Array.from({ length: 20 }, async () => readUsage(client, { wait: true }));
      for (const report of await Promise.all(atOnce))
        assert.deepEqual(figuresOf(report), figuresOf(before));
      assert.equal(before.largest[0]?.bytes, before.rows[0]?.largestBytes);

      await until(
        "the member has counted all keys",
        90_000,
        async () => {
          const bytes = Object.values(await prefixBytes(member)).reduce((sum, one) => sum + one, 0);
          return bytes === before.total.liveBytes + (before.total.historyBytes ?? 0);
        },
        200,
      );
      const index = join(member.dataDir, "member", "store.0", "INDEX");
      await until("it has saved its index", 60_000, () => existsSync(index));

      await cluster.bounce(member);
      const recalled = await readUsage(client, { maxAgeMs: 600_000 });
      assert.deepEqual(figuresOf(recalled), figuresOf(before));
      await put(client, "/new/", 10, 5_000);
      const { rows, total } = await check(1);
      const fresh = rows.find(({ name }) => name === "/new/");
      assert.equal(fresh?.grewBytes, fresh?.liveBytes);
      await until(
        "the new keys have a write rate",
        30_000,
        async () => {
          await put(client, "/hot/", 1, 0);
          const hot = await readUsage(client, { prefix: Buffer.from("/hot/") });
          return (hot.total.writesPerSecond ?? 0) > 0;
        },
        200,
      );
      assert.ok((total.grewBytes ?? 0) > 50_000);
      assert.equal(
        (await readUsage(client, { maxAgeMs: 600_000 })).space?.quotaUsedBytes,
        (await client.maintenance.status()).dbSizeInUse,
      );
      const text = await command(["ctl", "usage", `--endpoints=${member.endpoint}`]);
      assert.match(text.stdout, /^\/new\/ +10 +49\.\d KiB +0 B +49\.\d KiB /m);
      assert.match(text.stdout, /of its quota of 2\.0 GiB/);

      await client.kv.compact(compactAt, { physical: true });
      const compacted = await check(compactAt);
      const file = join(cluster.folder, "snapshot.db");
      await command(["snapshot", "save", file, `--endpoints=${member.endpoint}`]);
      const saved = await command(["snapshot", "usage", file, "-w", "json"]);
      assert.deepEqual(figuresOf(JSON.parse(saved.stdout) as UsageReport), figuresOf(compacted));
    });
  });

  it("forecasts from a day's growth, and not from a burst that has ended", async () => {
    const flags = [`--quota-backend-bytes=${8 << 20}`];
    const cluster = await Cluster.start({
      product: "quorate",
      members: 1,
      command: withWrongClock(),
      flags,
    });
    await cluster.use(async () => {
      await using client = new Client({ endpoints: [cluster.endpoints], ...PATIENT });
      await put(client, "/old/", 12, 100_000);
      const isCounted = async (): Promise<boolean> =>
        (await readUsage(client)).sinceUnixMs !== null;
      await until("it has counted", 90_000, isCounted, 200);
      await client.kv.put("/burst", Buffer.alloc(1_400_000));
      assert.equal((await readUsage(client)).space?.fullInMs, null);
      setClock(cluster.member(0), 86_400_000);
      const words = ["ctl", "usage", `--endpoints=${cluster.endpoints}`];
      const trend = /of 8\.0 MiB, and reaches it in \d+d at the rate of the last 24h\.\n$/;
      await until(
        "it forecasts",
        30_000,
        async () => trend.test((await command(words)).stdout),
        200,
      );
    });
  });

  it("is exact on a member that has installed a snapshot, also without a quorum", async () => {
    const flags = ["--snapshot-catchup-entries=10", "--wal-segment-bytes=4194304"];
    await withMembers(3, flags, async (cluster) => {
      const [leader, behind] = await leaderFirst(cluster);
      await using client = new Client({ endpoints: [leader.endpoint], ...PATIENT });
      await put(client, "/small/", 50, 10);
      await behind.stop("SIGKILL");
      await client.kv.delete({ prefix: "/small/1" });
      const first = join(leader.dataDir, "member", "wal", "0000000000000001.wal");
      for (let round = 0; round < 100 && existsSync(first); round++)
        await put(client, "/large/", 10, 100_000);
      cluster.restart(behind);
      await awaitCaughtUp(behind, leader, 60_000);
      await until("its log tells of the snapshot", 30_000, () =>
        behind.logTail().includes("installed snapshot from peer"),
      );
      const exact = await exactCount(client, 1);
      for (const member of cluster.members) if (member !== behind) await member.stop("SIGKILL");
      await using alone = new Client({ endpoints: [behind.endpoint], ...PATIENT });
      assert.deepEqual(figuresOf(await readUsage(alone, { wait: true })), exact);
    });
  });

  it("tells a user only of the keys that it may read, and a scrape of none", async () => {
    await withMembers(1, ["--bcrypt-cost=4"], async (cluster) => {
      const member = cluster.member(0);
      const endpoints = [member.endpoint];
      await using root = new Client({ endpoints, user: { name: "root", password: "secret" } });
      await put(root, "/app/secret/", 12, 100_000);
      await put(root, "/app/own/", 3, 10);
      await until("it is counted", 90_000, async () => "/app/" in (await prefixBytes(member)), 200);
      await root.auth.addRole("own");
      await root.auth.grantPermission("own", "read", { prefix: "/app/own/" });
      await root.auth.grantPermission("own", "write", { prefix: "/app/secret/" });
      for (const name of ["root", "own"]) {
        await root.auth.addUser(name, "secret", PATIENT);
        await root.auth.grantRole(name, name);
      }
      await root.auth.enable();
      assert.deepEqual(Object.keys(await prefixBytes(member)), ["other"]);

      await using user = new Client({ endpoints, user: { name: "own", password: "secret" } });
      const own = await readUsage(root, { prefix: Buffer.from("/app/own/") });
      for (const prefix of ["", "/app/", "/app/own/"]) {
        const options = { prefix: Buffer.from(prefix), depth: 3, maxAgeMs: 600_000 };
        const report = await readUsage(user, options);
        assert.deepEqual(figuresOf(report), figuresOf(own));
        assert.deepEqual(
          [report.total.liveBytes, report.largest],
          [own.total.liveBytes, own.largest],
        );
        assert.equal(report.space?.fullInMs, null);
        if (prefix !== "/app/own/") assert.equal(report.total.grewBytes, null);
      }
      await assert.rejects(
        readUsage(user, { prefix: Buffer.from("/app/secret/") }),
        /permission denied/,
      );
      for (const wrong of [
        { by: 9 },
        { depth: -1 },
        { limit: 501 },
        { prefix: Buffer.alloc(5_000) },
      ])
        await assert.rejects(root.call(Usage.count, usageRequest(wrong), "local"), {
          code: "invalidArgument",
        });
    });
  });
});
