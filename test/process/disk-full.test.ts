// @needs root
// @always
/** Members with a full disk: of the write-ahead log alone, or of log and store together. */
import assert from "node:assert/strict";
import { appendFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import { describe, it, type TestContext } from "node:test";
import { status } from "@grpc/grpc-js";

import { segmentName } from "../../src/wal/format.ts";
import type { MemberClient } from "../support/client.ts";
import { until } from "../support/tools.ts";
import { mountSmall } from "../support/small-disk.ts";
import { Cluster } from "../support/cluster.ts";
import {
  awaitCaughtUp,
  awaitLeader,
  moveLeaderTo,
  STABLE,
  readAll,
  withClient,
  withMembers,
} from "../support/members.ts";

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

const accepts = (client: MemberClient) => () =>
  client.call("KV/Put", { key: Buffer.from("after") }, 5_000).then(Boolean, () => false);

/** Takes all free space, as another program would. */
function fill(path: string): void {
  const more = () => appendFileSync(join(path, "ballast"), Buffer.alloc(8 * 1024 * 1024));
  assert.throws(() => Array.from({ length: 100 }, more), /ENOSPC/);
}

describe("a full disk of the log alone", () => {
  /** `body` returns the keys that the member must still have after a crash. */
  async function withSmallLog(
    context: TestContext,
    body: (cluster: Cluster, path: string) => Promise<readonly string[]>,
  ): Promise<void> {
    const small = mountSmall(10);
    if (typeof small === "string") return context.skip(small);
    using mounted = small;
    const flags = [`--wal-dir=${join(mounted.path, "wal")}`, "--wal-segment-bytes=4194304"];
    await withMembers(1, flags, async (cluster) => {
      const member = cluster.member(0);
      const acknowledged = await body(cluster, mounted.path);
      await member.stop("SIGKILL");
      cluster.restart(member);
      await member.awaitHealthy();
      const there = await withClient(member, readAll);
      for (const key of acknowledged) assert.ok(there.has(key), key);
    });
  }

  it("that another program has filled rejects writes from the start, serves reads and deletes, and recovers", (context) =>
    withSmallLog(context, async (cluster, path) => {
      const member = cluster.member(0);
      await withClient(member, async (client) => {
        for (const key of ["kept", "deleted"])
          await client.call("KV/Put", { key: Buffer.from(key), value: VALUE }, 20_000);
      });
      await member.stop("SIGKILL");
      // As if the member had been killed before it created its next file.
      rmSync(join(path, "wal", segmentName(2)), { force: true });
      fill(path);
      cluster.restart(member);
      await member.awaitHealthy();
      // The member creates its next file in the background, and needs no write to find that the disk is full.
      await until("the log names the full disk", 30_000, () =>
        member.hasLogged(/"walDir":.*"disk is full/),
      );
      await withClient(member, async (client) => {
        await assert.rejects(client.call("KV/Put", { key: Buffer.from("more") }, 20_000), {
          code: status.RESOURCE_EXHAUSTED,
          message: /database space exceeded/,
        });
        const key = Buffer.from("deleted");
        const { header } = await client.call("KV/DeleteRange", { key }, 20_000);
        const { revision } = header as { revision: string };
        await client.call("KV/Compact", { revision, physical: true }, 20_000);
        await client.call("KV/Range", { key, serializable: true }, 20_000);
        assert.deepEqual([...(await readAll(client)).keys()], ["kept"]);
        rmSync(join(path, "ballast"));
        await until("writes go on", 30_000, accepts(client));
      });
      return ["kept", "after"];
    }));

  it("that the log has filled is freed of the entries that were kept for followers", (context) =>
    withSmallLog(context, (cluster) =>
      withClient(cluster.member(0), async (client) => {
        const keys = Array.from({ length: 160 }, (_, at) => `k${at}`);
        for (const key of keys) {
          const put = { key: Buffer.from(key), value: VALUE };
          await until(`the put of ${key}`, 30_000, () =>
            client.call("KV/Put", put, 10_000).then(Boolean, () => false),
          );
        }
        return keys;
      }),
    ));
});

describe("a full disk that log and store share", () => {
  const ALL = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };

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
    const cluster = await Cluster.start({ product: "quorate", members, flags: STABLE, flagsOf });
    await cluster.use(async () => {
      await body(cluster, mounted.path);
    });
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
          const { dbSize } = await client.call("Maintenance/Status", {});
          return Number(dbSize) < 1_000_000 && (await accepts(client)());
        });
      });
    }));

  it("of kilobyte values is freed by deletes in all value files, which have to be rewritten", (context) =>
    withSmallDisk(context, 1, (cluster) =>
      withClient(cluster.member(0), async (client) => {
        const value = VALUE.subarray(0, 8_000);
        let kept = 0;
        const putBoth = async (): Promise<void> => {
          const success = Array.from({ length: 100 }, (_, at) => ({
            requestPut: { key: Buffer.from(`${at % 5 < 3 ? "k" : "m"}${kept}/${at}`), value },
          }));
          await client.call("KV/Txn", { success }, 20_000);
          kept += 40;
        };
        await assert.rejects(async () => {
          while (kept < 20_000) await putBoth();
        }, /database space exceeded/);
        const { header } = await client.call("KV/DeleteRange", ALL, 20_000);
        const { revision } = header as { revision: string };
        await client.call("KV/Compact", { revision, physical: true }, 20_000);
        await until("the space is used again", 60_000, async () => {
          const { dbSize } = await client.call("Maintenance/Status", {});
          assert.ok(Number(dbSize) > kept * value.length, "dbSize counts the value files");
          return Number(dbSize) < 1.6 * kept * value.length && (await accepts(client)());
        });
        await client.call("Maintenance/HashKV", {}, 20_000);
      }),
    ));

  it("gets a few compacted megabytes back also while it does not quite count as full", (context) =>
    withSmallDisk(context, 1, (cluster) =>
      withClient(cluster.member(0), async (client) => {
        for (let at = 0; at < 64; at++)
          await client.call("KV/Put", { key: Buffer.from(`k${at}`), value: VALUE });
        await client.call("Maintenance/Defragment", {}, 20_000);
        const { header } = await client.call("KV/DeleteRange", ALL, 20_000);
        const { revision } = header as { revision: string };
        await client.call("KV/Compact", { revision, physical: true }, 20_000);
        await until("the space is returned", 20_000, async () => {
          const { dbSize } = await client.call("Maintenance/Status", {});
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
          await client.call("KV/Put", { key: Buffer.from("k1"), value: VALUE });
        });
        await until("the member has a reserve", 30_000, hasReserve);
        if (!isRunning) await member.stop("SIGKILL");
        fill(path);
        if (!isRunning) cluster.restart(member);
        await member.awaitHealthy();
        await withClient(member, async (client) => {
          assert.equal((await client.call("KV/DeleteRange", ALL))["deleted"], "1");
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
      await moveLeaderTo(cluster, full);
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
