/** The Job that copies a running cluster into the first member of one that follows it. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { captured } from "../support/transfer-commands.ts";
import { runTransfer } from "../../operator/transfer/transfer.ts";
import type { TransferResult } from "../../src/backup/transfer/result.ts";
import { MemberAdminPool } from "../../operator/members/client.ts";
import { Cluster, commandOf } from "../support/cluster.ts";
import { clientOf } from "../support/following.ts";
import { until } from "../support/tools.ts";
import { STABLE } from "../support/members.ts";

const WAIT_MS_MAX = 60_000;

async function transfer(...args: readonly string[]): Promise<TransferResult> {
  const quorate = `--quorate=${commandOf("quorate").join(" ")}`;
  return (await captured(runTransfer, [...args, quorate])).result as unknown as TransferResult;
}

describe("a restore from a running cluster", { timeout: 120_000 }, () => {
  it("makes a member that follows it, copies no other cluster, and keeps the previous data", async () => {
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
      const place = [
        `--data-dir=${dataDir}`,
        "--nonce=n1",
        `--member=${name}`,
        `--initial-cluster=${name}=${peerUrl}`,
        "--initial-cluster-token=data/copy#n1",
        `--peer-urls=${peerUrl}`,
      ];
      const restore = (...more: readonly string[]): Promise<TransferResult> =>
        transfer("restore", "--follow=quorate", `--endpoints=${url}`, ...place, ...more);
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

      // The source no longer has the second value, and the follower is seeded again.
      await follower.member(0).stop("SIGKILL");
      await from.kv.put("greeting", "hello");
      const built = await restore("--nonce=n2", "--in-place", "--build-only");
      assert.ok(built.kind === "restore" && (built.previousBytes ?? 0) > 0, JSON.stringify(built));
      // Release 0.4.0 has left this in the marker.
      const marker = JSON.parse(readFileSync(`${dataDir}.restored`, "utf8")) as object;
      writeFileSync(`${dataDir}.restored`, JSON.stringify({ ...marker, dropsPrevious: true }));
      assert.deepEqual(await transfer("replace", `--data-dir=${dataDir}`, "--nonce=n2"), built);

      const aside = `${dataDir}.before-n2`;
      const back = await transfer(
        "restore-set-aside",
        `--set-aside=${aside}`,
        ...place,
        "--nonce=n3",
        "--in-place",
      );
      assert.ok(back.kind === "restore", JSON.stringify(back));
      assert.ok(existsSync(join(aside, "member")) && existsSync(`${dataDir}.before-n3`));
      rmSync(aside, { recursive: true });
      follower.restart(follower.member(0));
      await follower.awaitHealthy();
      await using restored = clientOf(follower);
      assert.equal(
        Buffer.from((await restored.kv.get("greeting"))?.value ?? []).toString(),
        "again",
      );
      await restored.kv.put("greeting", "it takes writes");
      keep = false;
    } finally {
      from.close();
      admins.close();
      await source.stop({ keep });
      await follower.stop({ keep });
    }
  });
});
