/** Backups and seeds of a cluster in which the member that they prefer cannot read its data. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdirSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import type { TransferIo } from "../../src/backup/program.ts";
import { runTransfer } from "../../src/backup/transfer/transfer.ts";
import { Cluster, STABLE, commandOf } from "../support/cluster.ts";
import { firstValueFile, storeOf } from "../support/damage.ts";
import { awaitCaughtUp, moveLeaderTo, putMany, withClient } from "../support/members.ts";
import { captured } from "../support/transfer-commands.ts";

const PRELOAD = `--import=${import.meta.resolve("../support/bad-sector-preload.ts")}`;
const PEER_URL = "http://127.0.0.1:1";

it("a backup and a seed copy another member if one fails before or after the comparison", async () => {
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
    const breakSector = (): void => symlinkSync(firstValueFile(storeOf(sick.dataDir)), link);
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

    const seed = await captured(breakAfterComparison, [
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

    const before = await captured(runTransfer, backup());
    assert.partialDeepStrictEqual(before.result, { kind: "backup", member: "m1" }, before.log);
    assert.doesNotMatch(before.log, /reading m0/);
  });
});
