/** The event loop of a member with peers does not wait for its disk. */
import assert from "node:assert/strict";
import { mkdtempDisposableSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { Cluster, commandOf } from "../support/cluster.ts";
import { scrape, valueOf } from "../support/scrape.ts";
import { until } from "../support/tools.ts";
import { putMany, STABLE, statusFields, withClient } from "./support.ts";

/** The command of a member that loads this file of `test/support`, with further environment variables. */
function preloaded(file: string, ...variables: string[]): string[] {
  const preload = `--import=${import.meta.resolve(`../support/${file}`)}`;
  const options = `NODE_OPTIONS=${process.env["NODE_OPTIONS"] ?? ""} ${preload}`;
  return ["env", options, ...variables, ...commandOf("quorate")];
}

it("members with peers answer while a small write of their logs hangs", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "quorate-hung-"));
  const fault = join(folder.path, "fault");
  await using cluster = await Cluster.start({
    product: "quorate",
    members: 2,
    command: preloaded("slow-disk-preload.ts", `SLOW_DISK_FILE=${fault}`),
    // Without syncs, any disk is fast enough for the event loop.
    flags: [...STABLE, "--unsafe-no-fsync"],
  });
  await withClient(cluster.member(0), async (client) => {
    for (let round = 0; round < 50; round++) await putMany(client, "before", 1);
    writeFileSync(fault, "forever");
    let isAcknowledged = false;
    const put = putMany(client, "during", 1).then(() => (isAcknowledged = true));
    await until("the put is proposed", 30_000, async () => {
      const metrics = await scrape(cluster.member(0).clientUrl);
      return valueOf(metrics.get("etcd_server_proposals_pending"), {}) !== 0;
    });
    for (let round = 0; round < 5; round++) await Promise.all(cluster.members.map(statusFields));
    assert.equal(isAcknowledged, false);
    rmSync(fault);
    await put;
  });
});
