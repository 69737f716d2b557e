// @needs root
/** The store's files shrink when the history does, and only its records count toward the quota. */
import assert from "node:assert/strict";
import { rmSync, statfsSync, writeFileSync } from "node:fs";
import { it } from "node:test";
import { workBytes } from "../../src/api/disk-room.ts";
import { Cluster, commandOf, type Member } from "../support/cluster.ts";
import { NO_RELEASED_BUILD, unpackReleasedBuild } from "../support/released-build.ts";
import { awaitFormat, valueFiles } from "../support/store-format.ts";
import { until } from "../support/tools.ts";
import { mountSmall } from "../support/small-disk.ts";
import { putMany, statusFields, withClient, withMembers } from "../support/members.ts";

const MIB = 1024 * 1024;

async function awaitPostponed(member: Member, limit: string): Promise<void> {
  const line = new RegExp(`"limit":"${limit}".*waits for room`);
  await until("the conversion is postponed", 30_000, () => member.hasLogged(line));
  // A defragmentation takes every step that is due.
  await withClient(member, (client) => client.call("Maintenance/Defragment", {}, 60_000));
}

/** Runs `body` with a member of 0.5.0 that has large values in store format 1. Its next start is one of this release. */
async function withOldStore(
  flags: readonly string[],
  body: (cluster: Cluster) => Promise<void>,
): Promise<void> {
  using released = unpackReleasedBuild("f4af8784");
  const cluster = await Cluster.start({
    product: "quorate",
    members: 1,
    command: released.command,
    flags: ["--store-format=1", ...flags],
  });
  await cluster.use(async () => {
    await withClient(cluster.member(0), (client) => putMany(client, "k", 500, 1_100));
    cluster.member(0).command = commandOf("quorate");
    await body(cluster);
  });
}

it("a member returns the space of a compacted history without a defragmentation", async () => {
  await withMembers(1, [], (cluster) =>
    withClient(cluster.member(0), async (client) => {
      for (let round = 0; round < 20; round++) await putMany(client, "k", 16, MIB / 8);
      const { header } = await client.call("KV/Put", { key: Buffer.from("last") });
      await client.call("KV/Compact", { revision: (header as { revision: string }).revision });
      await until("the files shrink", 30_000, async () => {
        const { dbSize } = await client.call("Maintenance/Status", {});
        return Number(dbSize) < 20 * MIB;
      });
    }),
  );
});

it("compacted history does not use up the quota", async () => {
  const flags = [`--quota-backend-bytes=${8 * MIB}`];
  await withMembers(1, flags, (cluster) =>
    withClient(cluster.member(0), async (client) => {
      await putMany(client, "kept", 80, MIB / 16);
      for (let round = 0; round < 5; round++) {
        await putMany(client, "changed", 16, MIB / 16);
        const { header } = await statusFields(cluster.member(0));
        const { revision } = header as { revision: string };
        await client.call("KV/Compact", { revision, physical: true });
      }
      await until("the files fit into the quota", 30_000, async () => {
        const { dbSize } = await statusFields(cluster.member(0));
        return Number(dbSize) < 8 * MIB;
      });
    }),
  );
});

it(
  "a store is converted to format 2 only once the result fits into the quota",
  { skip: NO_RELEASED_BUILD },
  async () => {
    await withOldStore([], async (cluster) => {
      const member = cluster.member(0);
      const quota = Math.round(Number((await statusFields(member))["dbSizeInUse"]) * 1.05);
      await member.stop("SIGTERM");
      member.start(cluster.initialCluster, "new", [`--quota-backend-bytes=${quota}`]);
      await member.awaitHealthy();
      await awaitPostponed(member, "quota");
      assert.deepEqual(valueFiles(member.dataDir), []);
      await withClient(member, async (client) => {
        const { header } = await client.call(
          "KV/DeleteRange",
          { key: Buffer.from("k1"), rangeEnd: Buffer.from("k4") },
          10_000,
        );
        await client.call("KV/Compact", { revision: (header as { revision: string }).revision });
      });
      await awaitFormat(member.clientUrl, 2);
    });
  },
);

it(
  "a store is converted to format 2 only once the disk has room",
  { skip: NO_RELEASED_BUILD },
  async (context) => {
    const small = mountSmall(160);
    if (typeof small === "string") return context.skip(small);
    using disk = small;
    const [dataDir, ballast] = [`${disk.path}/data`, `${disk.path}/ballast`];
    const flags = [`--data-dir=${dataDir}`, `--wal-segment-bytes=${4 * MIB}`];
    await withOldStore(flags, async (cluster) => {
      const member = cluster.member(0);
      await member.stop("SIGTERM");
      const { bavail, bsize } = statfsSync(disk.path);
      // Just enough that the disk does not count as full.
      writeFileSync(ballast, Buffer.alloc(Math.floor(bavail * bsize - 1.6 * workBytes(MIB))));
      member.start(cluster.initialCluster, "new", flags);
      await member.awaitHealthy();
      await awaitPostponed(member, "disk");
      assert.deepEqual(valueFiles(dataDir), []);
      rmSync(ballast);
      await awaitFormat(member.clientUrl, 2);
    });
  },
);
