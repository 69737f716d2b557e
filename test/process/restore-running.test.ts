/** The Job that copies a running cluster into the first member of one that follows it. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { describe, it } from "node:test";
import { captured } from "../support/transfer-commands.ts";
import { runTransfer } from "../../src/backup/transfer/transfer.ts";
import type { TransferResult } from "../../src/backup/transfer/result.ts";
import { MemberAdminPool } from "../../operator/members/client.ts";
import { Cluster, commandOf } from "../support/cluster.ts";
import { clientOf } from "../support/following.ts";
import { until } from "../support/tools.ts";
import { STABLE } from "./support.ts";

const WAIT_MS_MAX = 60_000;

async function transfer(...args: readonly string[]): Promise<TransferResult> {
  const quorate = `--quorate=${commandOf("quorate").join(" ")}`;
  return (await captured(runTransfer, [...args, quorate])).result as unknown as TransferResult;
}

describe("a restore from a running cluster", { timeout: 120_000 }, () => {
  it("makes a member that follows it, and copies no other cluster by mistake", async () => {
    const source = await Cluster.start({ product: "quorate", members: 1, flags: STABLE });
    const from = clientOf(source);
    const url = source.member(0).clientUrl;
    const flags = [...STABLE, `--follow-endpoints=${url}`];
    const follower = await Cluster.prepare({ product: "quorate", members: 1, flags });
    const admins = new MemberAdminPool();
    let keep = true;
    try {
      await from.kv.put("greeting", "hello");
      const { name, dataDir, peerUrl, clientUrl } = follower.member(0);
      const restore = (...more: readonly string[]): Promise<TransferResult> =>
        transfer(
          "restore",
          "--follow=quorate",
          `--endpoints=${url}`,
          `--data-dir=${dataDir}`,
          "--nonce=n1",
          `--member=${name}`,
          `--initial-cluster=${name}=${peerUrl}`,
          "--initial-cluster-token=data/copy#n1",
          `--peer-urls=${peerUrl}`,
          ...more,
        );
      const refused = await restore("--cluster-id=abc");
      assert.ok(refused.kind === "failure" && refused.reason === "Misconfigured");
      assert.match(refused.message, /belongs to the cluster \w+, and not to abc/);
      assert.equal(existsSync(dataDir), false);

      const result = await restore();
      assert.ok(result.kind === "restore", JSON.stringify(result));
      assert.equal(result.revision, 2, "the revisions are those of the other cluster");
      follower.restart(follower.member(0));
      await follower.awaitHealthy();
      await from.kv.put("greeting", "again");
      const members = [{ name, client: clientUrl, probe: clientUrl }];
      const admin = admins.connect("copy", { members, tls: null, rootPasswords: [] });
      await until("it has the second write", WAIT_MS_MAX, async () => {
        const { phase, revision, lagMs } = await admin.following();
        return phase === "Following" && revision === 3 && lagMs !== null;
      });
      keep = false;
    } finally {
      from.close();
      admins.close();
      await source.stop({ keep });
      await follower.stop({ keep });
    }
  });
});
