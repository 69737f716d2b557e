/** Members with a full disk: of the write-ahead log alone, or of log and store together. */
import assert from "node:assert/strict";
import { appendFileSync, readFileSync, rmSync, statfsSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { status } from "@grpc/grpc-js";

import { type MemberClient, statusOf } from "../support/client.ts";
import { until } from "../support/tools.ts";
import { mountSmall } from "./small-disk.ts";
import { Cluster } from "../support/cluster.ts";
import {
  awaitCaughtUp,
  awaitLeader,
  QUICK,
  readAll,
  statusFields,
  withClient,
  withMembers,
} from "./support.ts";

const VALUE = Buffer.alloc(64 * 1024, 5);

/** Resolves with the error of the first put that fails. */
async function putUntilError(client: MemberClient, acknowledged: Set<string>): Promise<unknown> {
  for (let at = 0; at < 2_000; at++) {
    const key = `k${acknowledged.size}`;
    try {
      await client.call("KV/Put", { key: Buffer.from(key), value: VALUE }, 3_000);
      acknowledged.add(key);
    } catch (thrown) {
      return thrown;
    }
  }
  throw new Error("no put has failed");
}

describe("a full disk", () => {
  it("rejects writes, serves reads, loses no data, and accepts writes again once there is space", async (context) => {
    const small = mountSmall(32);
    if (typeof small === "string") {
      context.skip(small);
      return;
    }
    using mounted = small;
    const flags = [
      `--wal-dir=${join(mounted.path, "wal")}`,
      "--wal-segment-bytes=4194304",
      "--snapshot-catchup-entries=100000",
    ];
    const ballast = join(mounted.path, "ballast");
    await withMembers(1, flags, async (cluster) => {
      const member = cluster.member(0);
      const { bavail, bsize } = statfsSync(mounted.path);
      writeFileSync(ballast, Buffer.alloc(bavail * bsize - 6 * 1024 * 1024, 1));
      const acknowledged = new Set<string>();
      const thrown = await withClient(member, (client) => putUntilError(client, acknowledged));
      assert.ok(acknowledged.size > 10, `${acknowledged.size} were acknowledged`);
      // The first write that finds the disk full may time out. Later ones are rejected at once.
      assert.ok([status.RESOURCE_EXHAUSTED, status.DEADLINE_EXCEEDED].includes(statusOf(thrown)));
      await withClient(member, async (client) => {
        const refused = client.call("KV/Put", { key: Buffer.from("more") }, 3_000);
        await assert.rejects(refused, (error: unknown) => {
          assert.equal(statusOf(error), status.RESOURCE_EXHAUSTED);
          assert.match(String(error), /database space exceeded/);
          return true;
        });
        const all = { key: Buffer.from("k0"), serializable: true };
        await client.call("KV/Range", all, 3_000);
        const there = await readAll(client);
        for (const key of acknowledged) assert.ok(there.has(key), key);
      });
      await until("the log names the full disk", 15_000, () =>
        /"walDir":.*"disk is full/.test(readFileSync(member.logFile, "utf8")),
      );
      rmSync(ballast);
      await withClient(member, async (client) => {
        await until("writes go on", 15_000, () =>
          client.call("KV/Put", { key: Buffer.from("after") }, 1_000).then(
            () => true,
            () => false,
          ),
        );
      });
      await member.stop("SIGKILL");
      cluster.restart(member);
      await member.awaitHealthy();
      const there = await withClient(member, readAll);
      for (const key of [...acknowledged, "after"]) assert.ok(there.has(key), key);
    });
  });
});

describe("a full disk that log and store share", () => {
  const ALL = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };
  const accepts = (client: MemberClient) => () =>
    client.call("KV/Put", { key: Buffer.from("after") }, 5_000).then(Boolean, () => false);

  /** Takes all free space, as another program would. */
  function fill(path: string): void {
    const more = () => appendFileSync(join(path, "ballast"), Buffer.alloc(8 * 1024 * 1024));
    assert.throws(() => Array.from({ length: 100 }, more), /ENOSPC/);
  }

  /** The first member has its data on a disk of 128 MiB. */
  async function withSmallDisk(
    context: TestContext,
    members: number,
    body: (cluster: Cluster, path: string) => Promise<void>,
  ): Promise<void> {
    const small = mountSmall(128);
    if (typeof small === "string") return context.skip(small);
    using mounted = small;
    const flagsOf = (at: number) => (at === 0 ? [`--data-dir=${mounted.path}/data`] : []);
    const cluster = await Cluster.start({ product: "quorate", members, flags: QUICK, flagsOf });
    let keep = true;
    try {
      await body(cluster, mounted.path);
      keep = false;
    } finally {
      await cluster.stop({ keep });
    }
  }

  it("that the member has filled is freed by deletes and a compaction, also after a crash", (context) =>
    withSmallDisk(context, 1, async (cluster) => {
      const member = cluster.member(0);
      const acknowledged = new Set<string>();
      const thrown = await withClient(member, (client) => putUntilError(client, acknowledged));
      assert.match(String(thrown), /database space exceeded/);
      await member.stop("SIGKILL");
      cluster.restart(member);
      await member.awaitHealthy();
      await withClient(member, async (client) => {
        const { deleted, header } = await client.call("KV/DeleteRange", ALL, 20_000);
        assert.equal(Number(deleted), acknowledged.size);
        const { revision } = header as { revision: string };
        await client.call("KV/Compact", { revision, physical: true }, 20_000);
        await until("the space is used again", 60_000, async () => {
          const { dbSize } = await client.call("Maintenance/Status", {}, 5_000);
          return Number(dbSize) < 1_000_000 && (await accepts(client)());
        });
      });
    }));

  it("gets a few compacted megabytes back also while it does not quite count as full", (context) =>
    withSmallDisk(context, 1, (cluster) =>
      withClient(cluster.member(0), async (client) => {
        for (let at = 0; at < 64; at++)
          await client.call("KV/Put", { key: Buffer.from(`k${at}`), value: VALUE }, 10_000);
        await client.call("Maintenance/Defragment", {}, 20_000);
        const { header } = await client.call("KV/DeleteRange", ALL, 20_000);
        const { revision } = header as { revision: string };
        await client.call("KV/Compact", { revision, physical: true }, 20_000);
        await until("the space is returned", 20_000, async () => {
          const { dbSize } = await client.call("Maintenance/Status", {}, 5_000);
          return Number(dbSize) < 1_000_000;
        });
      }),
    ));

  it("that another program fills, twice, lets the member serve reads and deletes, and start", (context) =>
    withSmallDisk(context, 1, async (cluster, path) => {
      const member = cluster.member(0);
      const reserve = join(path, "data/member/RESERVE");
      const hasReserve = () => (statSync(reserve, { throwIfNoEntry: false })?.size ?? 0) > 2 ** 24;
      for (const isRunning of [true, false]) {
        await withClient(member, async (client) => {
          await until("writes go on", 30_000, accepts(client));
          await client.call("KV/Put", { key: Buffer.from("k1"), value: VALUE }, 10_000);
        });
        await until("the member has a reserve", 30_000, hasReserve);
        if (!isRunning) await member.stop("SIGKILL");
        fill(path);
        if (!isRunning) cluster.restart(member);
        await member.awaitHealthy();
        await withClient(member, async (client) => {
          assert.equal((await client.call("KV/DeleteRange", ALL, 10_000))["deleted"], "1");
          await client.call("Maintenance/Defragment", {}, 20_000);
          assert.equal(await accepts(client)(), false);
          assert.deepEqual([...(await readAll(client)).keys()], ["after"]);
        });
        rmSync(join(path, "ballast"));
      }
    }));

  it("of a leader, while clients write through the others, costs only the leadership", (context) =>
    withSmallDisk(context, 3, async (cluster, path) => {
      const [full, other] = [cluster.member(0), cluster.member(1)];
      const { header } = await statusFields(full);
      const targetID = (header as { memberId: string }).memberId;
      const leader = await awaitLeader(cluster);
      await withClient(leader, (client) => client.call("Maintenance/MoveLeader", { targetID }));
      fill(path);
      await withClient(other, async (client) => {
        for (let at = 0; at < 40; at++) {
          const put = { key: Buffer.from(`k${at}`), value: Buffer.alloc(1_000_000, at) };
          await until(`put ${at}`, 60_000, () =>
            client.call("KV/Put", put, 2_000).then(Boolean, () => false),
          );
        }
      });
      await awaitLeader(cluster, full);
      await withClient(full, (client) =>
        client.call("KV/Range", { ...ALL, serializable: true, keysOnly: true }),
      );
      rmSync(join(path, "ballast"));
      await awaitCaughtUp(full, other, 60_000);
    }));
});
