/** Backups, seeds, and archives of a cluster in which the member that they prefer cannot send its data. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, rmSync, symlinkSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { it } from "node:test";
import type { TransferIo } from "../../src/backup/program.ts";
import { runTransfer } from "../../operator/transfer/transfer.ts";
import { Archiver, currentMoment } from "../support/archiver.ts";
import { Cluster, STABLE, commandOf } from "../support/cluster.ts";
import { firstValueFile, storeOf } from "../support/damage.ts";
import { withLibrary } from "../support/library-clients.ts";
import {
  awaitCaughtUp,
  moveLeaderTo,
  putMany,
  withClient,
  withMembers,
} from "../support/members.ts";
import { until } from "../support/tools.ts";
import { captured } from "../support/transfer-commands.ts";

const PRELOAD = `--import=${import.meta.resolve("../support/bad-sector-preload.ts")}`;
const CUT_AFTER_BYTES = 4_000_000;
const PEER_URL = "http://127.0.0.1:1";

/** Runs `body` with three members. While `link` exists, which `breakSector` creates, the follower m0 has a bad sector. */
async function withSickFollower(
  body: (cluster: Cluster, link: string, breakSector: () => void) => Promise<void>,
): Promise<void> {
  const command = commandOf("quorate").toSpliced(1, 0, PRELOAD);
  const flags = [...STABLE, "--value-cache-bytes=0"];
  const cluster = await Cluster.start({ product: "quorate", members: 3, command, flags });
  await cluster.use(async () => {
    const [sick, leader] = [cluster.member(0), cluster.member(2)];
    await moveLeaderTo(cluster, leader);
    await withClient(leader, (client) => putMany(client, "k", 20, 3_000));
    for (const member of cluster.members) await awaitCaughtUp(member, leader);
    await withClient(sick, (client) => client.call("Maintenance/Defragment", {}, 20_000));
    const link = `${sick.dataDir}.bad`;
    await body(cluster, link, () => symlinkSync(firstValueFile(storeOf(sick.dataDir)), link));
  });
}

async function assertSeedTriesAnother(
  transfer: typeof runTransfer,
  cluster: Cluster,
  endpoints: string,
): Promise<void> {
  const seed = await captured(transfer, [
    "restore",
    "--follow=quorate",
    endpoints,
    `--data-dir=${join(cluster.folder, "seeded")}`,
    "--nonce=n",
    "--member=s",
    `--initial-cluster=s=${PEER_URL}`,
    "--initial-cluster-token=s",
    `--peer-urls=${PEER_URL}`,
    `--quorate=${commandOf("quorate").join(" ")}`,
  ]);
  assert.equal(seed.result["kind"], "restore", JSON.stringify(seed));
  assert.match(seed.log, /trying another member/);
}

/** Archives the cluster until a write after the snapshot can be restored. Resolves with the archiver's log. */
async function assertArchiveTriesAnother(
  cluster: Cluster,
  onLog: (line: string) => void,
  ...flags: readonly string[]
): Promise<string> {
  const archiver = new Archiver(cluster);
  let log = "";
  archiver.onLog = (line) => {
    log += line;
    onLog(line);
  };
  try {
    const { status } = await archiver.open(undefined, ...flags);
    await until("the archive can be restored", 60_000, () => status().restorableFrom !== null);
    assert.match(log, /data of m0; 3 of 3[^]*trying another member[^]*reading m1/);
    // A second comparison would mean that the first attempt has failed.
    assert.equal(log.match(/members were compared/g)?.length, 1, log);
    const moment = await withLibrary(
      { endpoints: [cluster.member(2).endpoint] },
      async (client) => {
        await client.kv.put("late", "value");
        return await currentMoment(client);
      },
    );
    await until("the last write is archived", 60_000, () => status().revision === moment.revision);
    await archiver.compare(moment, join(cluster.folder, "restored"));
    await archiver.result("verify");
    return log;
  } finally {
    await archiver.stop();
  }
}

it("a backup and a seed copy another member if one fails before or after the comparison", () =>
  withSickFollower(async (cluster, link, breakSector) => {
    const breakAfterComparison = (args: readonly string[], io: TransferIo): Promise<number> => {
      rmSync(link, { force: true });
      const log = (line: string): void => {
        if (line.includes("data of m0; 3 of 3 members were compared")) breakSector();
        io.log(line);
      };
      return runTransfer(args, { ...io, log });
    };
    const store = join(cluster.folder, "backups");
    mkdirSync(store);
    const endpoints = `--endpoints=${cluster.members.map(({ clientUrl }) => clientUrl).join(",")}`;
    const backup = (): string[] => [
      "backup",
      endpoints,
      `--store-dir=${store}`,
      "--cluster=kv",
      "--backup-namespace=data",
      "--backup-name=b",
      `--backup-uid=${randomUUID()}`,
      "--verify",
    ];

    const during = await captured(breakAfterComparison, backup());
    assert.partialDeepStrictEqual(during.result, { kind: "backup", member: "m1" }, during.log);
    assert.match(during.log, /trying another member/);

    await assertSeedTriesAnother(breakAfterComparison, cluster, endpoints);

    const before = await captured(runTransfer, backup());
    assert.partialDeepStrictEqual(before.result, { kind: "backup", member: "m1" }, before.log);
    assert.doesNotMatch(before.log, /reading m0/);
  }));

it("an archive takes its snapshot from another member if one fails after the comparison", () =>
  withSickFollower(async (cluster, _link, breakSector) => {
    await assertArchiveTriesAnother(cluster, (line) => {
      if (line.includes("data of m0; 3 of 3 members were compared")) breakSector();
    });
  }));

it("an archive and a seed copy another member if one fails in the middle of its snapshot", () =>
  withMembers(3, [], async (cluster) => {
    const [sick, other, leader] = [cluster.member(0), cluster.member(1), cluster.member(2)];
    await moveLeaderTo(cluster, leader);
    await withClient(leader, (client) => putMany(client, "k", 30, CUT_AFTER_BYTES / 20));
    for (const member of cluster.members) await awaitCaughtUp(member, leader);
    await using proxy = createServer((client) => {
      const { hostname, port } = new URL(sick.clientUrl);
      const member = connect(Number(port), hostname);
      pipeline(client, member, client, () => {});
      member.on("data", () => member.bytesRead > CUT_AFTER_BYTES && member.destroy());
    }).listen(0, "127.0.0.1");
    await once(proxy, "listening");
    const { port } = proxy.address() as AddressInfo;
    const endpoints = `--endpoints=http://127.0.0.1:${port},${other.clientUrl},${leader.clientUrl}`;

    assert.match(await assertArchiveTriesAnother(cluster, () => {}, endpoints), /reading m0/);
    await assertSeedTriesAnother(runTransfer, cluster, endpoints);
  }));
