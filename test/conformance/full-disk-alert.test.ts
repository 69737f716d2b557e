// @needs prometheus, root
/** A member's disk fills up. Prometheus scrapes it with the labels of the cluster's PodMonitor, and has the cluster's rules. */
import assert from "node:assert/strict";
import { rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";
import { MemberAdminPool } from "../../operator/members/client.ts";
import { Client } from "../../src/client/client.ts";
import { mountSmall } from "../support/small-disk.ts";
import { Cluster } from "../support/cluster.ts";
import { succeed, until } from "../support/tools.ts";
import { Prometheus } from "./support/prometheus.ts";
import { podMember, rulesOf } from "../support/scraped.ts";

const KV = { namespace: "data", name: "kv" };
const WAIT_MS = 120_000;
/** Less than a member needs for writes, and enough for it to keep running. */
const LEFT_BYTES = 20 * 2 ** 20;

it("a full disk fires the cluster's alert and is reported to the operator, until there is space", async (t) => {
  const mounted = mountSmall(256);
  if (typeof mounted === "string") assert.fail(mounted);
  using disk = mounted;
  await using cluster = await Cluster.start({ product: "quorate", members: 1, parent: disk.path });
  const { name, clientUrl, endpoint } = cluster.member(0);
  await using client = new Client({ endpoints: [clientUrl] });
  const admins = new MemberAdminPool();
  t.after(() => admins.close());
  const members = [{ name, client: clientUrl, probe: clientUrl }];
  const admin = admins.connect("kv", { members, tls: null, rootPasswords: [] });
  const prometheus = await Prometheus.start(
    [{ ...podMember(KV, 0), instance: endpoint }],
    rulesOf(KV, { replicas: 1 }),
  );
  t.after(() => prometheus.stop());
  const firing = async (): Promise<readonly object[]> =>
    (await prometheus.query('ALERTS{alertstate="firing"}')).map(({ metric }) => metric);
  const isScraped = async (): Promise<boolean> =>
    (await prometheus.query("quorate_log_full == 0")).length === 1;
  await until("the member is scraped", WAIT_MS, isScraped, 250);
  assert.equal((await admin.disk(name)).isFull, false);

  const ballast = join(disk.path, "ballast");
  const { bavail, bsize } = statfsSync(disk.path);
  await succeed(["fallocate", `--length=${bavail * bsize - LEFT_BYTES}`, ballast]);
  await until("an alert fires", WAIT_MS, async () => (await firing()).length > 0, 250);
  assert.deepEqual(await firing(), [
    {
      __name__: "ALERTS",
      alertname: "QuorateLogFull",
      alertstate: "firing",
      namespace: "data",
      quorate_io_cluster: "kv",
      severity: "critical",
    },
  ]);
  await assert.rejects(client.kv.put("key", "value"), /database space exceeded/);
  assert.equal((await admin.disk(name)).isFull, true);

  rmSync(ballast);
  await until("the alert has ended", WAIT_MS, async () => (await firing()).length === 0, 250);
  await client.kv.put("key", "value");
});
