/** An upgrade from the first release and back, one member at a time, under load. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { Client, compare, op } from "../../src/client/client.ts";
import { Status } from "../../src/grpc/service.ts";
import { until } from "../support/tools.ts";
import { Writer } from "../support/writer.ts";
import { NO_RELEASED_BUILD } from "../support/released-build.ts";
import { withClient } from "../support/members.ts";
import { type Build, UpgradeCluster } from "../support/upgrade-cluster.ts";

const SERVED: Readonly<Record<Build, string>> = { released: "3.6.8", current: "3.7.4" };

/** Waits until each member reports the version of its build and the cluster version. */
async function awaitVersions(
  cluster: UpgradeCluster,
  client: Client,
  builds: readonly Build[],
  clusterVersion: string,
): Promise<void> {
  const wanted = builds.map((build) => `${SERVED[build]} ${clusterVersion}`).join(", ");
  let reported = "";
  await until(`versions are ${wanted}`, 20_000, async () => {
    const all = cluster.voters.map(async ({ endpoint, clientUrl }) => {
      const { version, storageVersion } = await client.maintenance.status({ endpoint });
      const http = (await (await fetch(`${clientUrl}/version`)).json()) as Record<string, string>;
      // The version may change between the two requests.
      const isSame = http["etcdserver"] === version && http["etcdcluster"] === storageVersion;
      return isSame ? `${version} ${storageVersion}` : JSON.stringify([version, http]);
    });
    reported = (await Promise.all(all)).join(", ");
    return reported === wanted;
  }).catch((thrown: unknown) => {
    throw new Error(`the members report ${reported}`, { cause: thrown });
  });
  const streamed = builds.includes("released") ? Status.unimplemented : Status.ok;
  for (const member of cluster.voters) {
    // A member learns the version of another one when it connects to it.
    await until(`RangeStream of ${member.name} ends with ${streamed}`, 10_000, async () => {
      const request = { key: Buffer.from("leased") };
      return await withClient(member, async (one) => {
        return (await one.collect("KV/RangeStream", request)).status === streamed;
      });
    });
  }
}

describe("a cluster that is upgraded from the released build", { skip: NO_RELEASED_BUILD }, () => {
  it("serves during every step of the upgrade and the downgrade, and reports its version", async () => {
    await UpgradeCluster.with("ca9daa4", async (cluster) => {
      await cluster.begin("released");
      await using client = new Client({
        endpoints: cluster.voters.map(({ endpoint }) => endpoint),
      });
      using writer = await Writer.start(client, {
        everyMs: 20,
        put: (key, value) =>
          client.kv.txn().if(compare.missing(key)).do(op.put(key, value)).commit(),
      });
      await writer.holdLease(client);
      await writer.more();

      await cluster.restart(0, "current");
      await awaitVersions(cluster, client, ["current", "released", "released"], "3.6.0");
      await cluster.joinForAWhile("current", client, writer.lastKey);
      await cluster.restart(1, "current");
      await awaitVersions(cluster, client, ["current", "current", "released"], "3.6.0");
      await cluster.restart(2, "current");
      await awaitVersions(cluster, client, ["current", "current", "current"], "3.7.0");

      // The operator can roll a member back without announcing a downgrade.
      await cluster.restart(2, "released");
      await awaitVersions(cluster, client, ["current", "current", "released"], "3.6.0");
      await cluster.restart(2, "current");
      await awaitVersions(cluster, client, ["current", "current", "current"], "3.7.0");

      await assert.rejects(client.maintenance.downgrade("validate", "3.5"), /invalid downgrade/);
      assert.equal(await client.maintenance.downgrade("validate", "3.6"), "3.7");
      await client.maintenance.downgrade("enable", "3.6");
      await awaitVersions(cluster, client, ["current", "current", "current"], "3.6.0");
      for (const at of [0, 1, 2]) {
        await cluster.restart(at, "released");
        if (at === 0) await cluster.joinForAWhile("released", client, writer.lastKey);
        const builds = [0, 1, 2].map((each): Build => (each <= at ? "released" : "current"));
        await awaitVersions(cluster, client, builds, "3.6.0");
      }
      const { downgradeInfo } = await client.maintenance.status();
      assert.deepEqual(downgradeInfo, { enabled: false, targetVersion: "" });
      await writer.finish(client, cluster.voters);
      // A change of leader explains only an unknown outcome.
      assert.deepEqual(
        writer.failures.filter(({ outcomeUnknown }) => !outcomeUnknown),
        [],
      );
    });
  });

  it("survives a malformed request that a released member forwards", async () => {
    await UpgradeCluster.with("9eda67a4", async (cluster) => {
      await cluster.begin("current", ["--store-format=1"]);
      // The released member must not become the leader, so it never campaigns in time.
      await cluster.restart(2, "released", ["--election-timeout=40000"]);
      const nameWithoutUtf8 = Uint8Array.of(0x0a, 1, 0xff);
      await withClient(cluster.member(2), async (client) => {
        await until("the leader drops the request", 30_000, async () => {
          await assert.rejects(client.send("/etcdserverpb.Auth/RoleAdd", nameWithoutUtf8, 500));
          for (const member of cluster.voters) assert.ok(member.running, member.logTail());
          return cluster.voters.some((member) => /dropped a forwarded/.test(member.logTail()));
        });
        await client.call("KV/Put", { key: Buffer.from("afterward") }, 30_000);
      });
    });
  });
});
