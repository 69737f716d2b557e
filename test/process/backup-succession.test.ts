/** Backups of real members, before and after an empty start. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { it } from "node:test";
import type { LeftBehind } from "../../src/backup/succession.ts";
import { runTransfer } from "../../operator/transfer/transfer.ts";
import { putMany } from "../support/archiver.ts";
import { commandOf } from "../support/cluster.ts";
import { captured } from "../support/transfer-commands.ts";
import { scratch } from "../support/fixtures/offline.ts";
import { withLibrary } from "../support/library-clients.ts";
import { withMembers } from "../support/members.ts";

it("the backup of an empty cluster names the earlier one, and a restore says whose data it has", async () => {
  using store = scratch();
  using work = scratch();
  const place = [
    `--store-dir=${store.path}`,
    "--path=kv/",
    "--cluster=kv",
    "--backup-namespace=data",
  ];
  const transfer = async (...args: readonly string[]) =>
    (await captured(runTransfer, [...args, ...place])).result;
  const backups: Record<string, unknown>[] = [];
  const backUpNewCluster = (writes: number): Promise<void> =>
    withMembers(1, [`--initial-cluster-token=${writes}`], async (cluster) => {
      const { endpoint, clientUrl } = cluster.member(0);
      await withLibrary({ endpoints: [endpoint] }, async (client) => {
        await putMany(client, "a", writes);
      });
      const identity = ["--backup-name=b", `--backup-uid=${randomUUID()}`];
      backups.push(await transfer("backup", ...identity, `--endpoints=${clientUrl}`));
    });

  await backUpNewCluster(5);
  const newest = (await transfer("newest-backup"))["newest"] as LeftBehind;
  assert.deepEqual([newest.clusterID, newest.revision], [backups[0]?.["clusterId"], 6]);

  await backUpNewCluster(0);
  assert.deepEqual(
    backups.map((backup) => backup["leftBehind"]),
    [[], [newest]],
  );
  assert.equal((await transfer("newest-backup"))["kind"], "undecided");

  const restored = await transfer(
    "restore",
    `--key=${newest.key}`,
    `--quorate=${commandOf("quorate").join(" ")}`,
    `--data-dir=${join(work.path, "data")}`,
    "--nonce=a",
    "--member=a",
    "--initial-cluster=a=http://127.0.0.1:2380",
    "--initial-cluster-token=a",
    "--peer-urls=http://127.0.0.1:2380",
  );
  assert.equal(restored["sourceClusterId"], newest.clusterID, JSON.stringify(restored));
});
