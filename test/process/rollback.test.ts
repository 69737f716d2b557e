/** Members go from the previous release to this build and back, and all of them keep the same data. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { putRequest } from "../../src/api/gen/kv.ts";
import { KV } from "../../src/api/gen/methods.ts";
import { Client, op, toBytes } from "../../src/client/client.ts";
import { PREVIOUS_RELEASE } from "../support/releases.ts";
import { PATIENT } from "../support/patient.ts";
import { until } from "../support/tools.ts";
import { NO_RELEASED_BUILD } from "../support/released-build.ts";
import { UpgradeCluster, ADDS_AT_ONCE } from "../support/upgrade-cluster.ts";

const ROOT = { name: "root", password: "r" };
/** May write the key `k`, and read nothing. */
const WRITER = { name: "writer", password: "w" };

async function prepare(client: Client): Promise<void> {
  for (let at = 0; at < 5; at++) await client.kv.put("k", `${at}`);
  await client.kv.compact(4);
  await client.auth.addRole("writer");
  await client.auth.grantPermission("writer", "write", "k");
  for (const { name, password } of [ROOT, WRITER]) {
    await client.auth.addUser(name, password);
    await client.auth.grantRole(name, name);
  }
  await client.auth.enable();
}

/** Sends the writes that etcd 3.6 and 3.7 decide differently, and expects the answers of 3.7. */
async function writeBy37Rules(root: Client, writer: Client, value: string): Promise<void> {
  const put = putRequest({ key: toBytes("k"), value: toBytes(value), ignoreLease: true });
  await writer.call(KV.put, put, "write");
  await writer.kv.delete({ from: "k", end: "a" });
  await writer.kv
    .txn()
    .do(op.delete({ from: "k", end: "a" }), op.put("k", value))
    .commit();
  const atNegativeRevision = root.kv.txn().do(op.put("x", value), op.get("k", { revision: -1 }));
  await assert.rejects(atNegativeRevision.commit(), /required revision has been compacted/);
}

/** Before and after it, a member of the other build gets a snapshot. */
async function upgrade(cluster: UpgradeCluster, root: Client): Promise<void> {
  await cluster.joinForAWhile("current", root, "k");
  for (const at of [0, 1, 2]) {
    await cluster.restart(at, "current", [ADDS_AT_ONCE]);
    await root.kv.put("upgraded", `${at}`);
  }
  await cluster.joinForAWhile("released", root, "k");
}

async function assertSameData(cluster: UpgradeCluster, root: Client): Promise<void> {
  const found: unknown[] = [];
  for (const { endpoint } of cluster.voters) {
    await using one = new Client({ endpoints: [endpoint], user: ROOT, ...PATIENT });
    const { rows } = await one.kv.getAll({ prefix: "" });
    const { hash, hashRevision } = await root.maintenance.hashKv({ endpoint });
    found.push({ keys: rows.map(({ keyText, text }) => `${keyText}=${text}`), hash, hashRevision });
  }
  assert.deepEqual(found, [found[0], found[0], found[0]]);
}

describe("members that go back without a downgrade", { skip: NO_RELEASED_BUILD }, () => {
  it("apply their own log, and what they have missed, like the others", async () => {
    await UpgradeCluster.with(PREVIOUS_RELEASE, async (cluster) => {
      await cluster.begin("released", [ADDS_AT_ONCE]);
      const first = { endpoints: [cluster.member(0).endpoint], ...PATIENT };
      await using anybody = new Client(first);
      await prepare(anybody);
      await using root = new Client({ ...first, user: ROOT });
      await using writer = new Client({ ...first, user: WRITER });
      await upgrade(cluster, root);
      await until("the cluster version is 3.7", PATIENT.timeoutMs, async () => {
        return (await root.maintenance.status()).storageVersion === "3.7.0";
      });

      await writeBy37Rules(root, writer, "in its log");
      await assertSameData(cluster, root);
      await cluster.member(2).stop("SIGKILL"); // its store lacks the newest entries
      await root.kv.get("k"); // waits for a leader
      await writeBy37Rules(root, writer, "missed");
      await cluster.restart(2, "released");
      await assertSameData(cluster, root);

      for (const at of [1, 0]) await cluster.restart(at, "released");
      await root.kv.put("back", "all");
      await assertSameData(cluster, root);
      assert.equal((await root.kv.get("k"))?.text, "missed");

      // What the members have recorded of each other before they went back keeps none of them out.
      for (const at of [0, 1, 2]) await cluster.restart(at, "current");
      await root.kv.put("forward", "all");
      await assertSameData(cluster, root);
    });
  });
});
