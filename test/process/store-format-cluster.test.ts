/** When the members of an upgraded cluster adopt store format 2, and when they leave it. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { rmSync } from "node:fs";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Client } from "../../src/client/client.ts";
import { findLeader } from "../support/client.ts";
import { Cluster, type Member } from "../support/cluster.ts";
import { PATIENT } from "../support/patient.ts";
import { assertFormat1, awaitFormat, recordedFormat, valueFiles } from "../support/store-format.ts";
import { until } from "../support/tools.ts";
import { NO_RELEASED_BUILD } from "../support/released-build.ts";
import { UpgradeCluster, ADDS_AT_ONCE } from "../support/upgrade-cluster.ts";

const PRELOAD = fileURLToPath(new URL("quick-settle.ts", import.meta.url));
const MAIN = fileURLToPath(new URL("../../node/main.ts", import.meta.url));
const SETTLE_MS = 500;
/** Members decide once a second. */
const DECIDED_MS = SETTLE_MS + 2_000;

async function write(client: Client): Promise<void> {
  const keys = Array.from({ length: 50 }, (_, at) => `k${at}`);
  await Promise.all(keys.map((key) => client.kv.put(key, randomBytes(4_000))));
}

/** A learner serves serializable reads, but no hash. */
async function assertSameData(
  client: Client,
  voters: readonly Member[],
  learner?: Member,
): Promise<void> {
  const { revision, rows } = await client.kv.range({ prefix: "k" });
  for (const { endpoint } of learner === undefined ? voters : [...voters, learner]) {
    const here = { endpoint, serializable: true };
    await until(`${endpoint} has revision ${revision}`, PATIENT.timeoutMs, async () => {
      return (await client.kv.range("k0", here)).revision >= revision;
    });
    const found = await client.kv.range({ prefix: "k" }, here);
    assert.deepEqual(
      found.rows.map(({ value }) => value),
      rows.map(({ value }) => value),
    );
  }
  const hashes = voters.map(({ endpoint }) => client.maintenance.hashKv({ endpoint, revision }));
  assert.equal(new Set((await Promise.all(hashes)).map(({ hash }) => hash)).size, 1);
}

async function makeLeader(cluster: UpgradeCluster, client: Client, target: Member): Promise<void> {
  const { endpoint } = await findLeader(cluster.voters);
  const { header } = await client.maintenance.status({ endpoint: target.endpoint });
  await client.maintenance.moveLeader(header?.memberId ?? 0n, { endpoint });
}

/** Two of three members are upgraded, and one of them at once to format 2. A member that joins now can still go back. */
async function upgradeHalf(cluster: UpgradeCluster, client: Client): Promise<void> {
  await cluster.restart(0, "current", ["--store-format=2", ADDS_AT_ONCE]);
  await cluster.restart(1, "current");
  await awaitFormat(cluster.member(0).clientUrl, 2);
  await cluster.joinForAWhile("current", client, "k0", async (joined) => {
    await write(client);
    await sleep(DECIDED_MS);
    for (const { dataDir } of [cluster.member(1), joined]) assertFormat1(dataDir);
    await assertSameData(client, cluster.voters, joined);
  });
}

it("a member that joins a new cluster stores its snapshot in format 2, unless its flag says 1", async () => {
  await using cluster = await Cluster.start({ product: "quorate", members: 1 });
  const voters = [...cluster.members];
  await using client = new Client({ endpoints: [cluster.member(0).endpoint], ...PATIENT });
  await write(client);
  for (const flag of ["auto", "1"]) {
    const joined = await cluster.prepareMember();
    joined.command = [...joined.command, `--store-format=${flag}`];
    const { id } = await client.cluster.add([joined.peerUrl], { learner: true });
    cluster.join(joined);
    const here = { endpoint: joined.endpoint, serializable: true, timeoutMs: 1_000 };
    await until("the new member answers", PATIENT.timeoutMs, () =>
      client.kv.range("k0", here).then(Boolean, () => false),
    );
    await assertSameData(client, voters, joined);
    if (flag === "1") assertFormat1(joined.dataDir);
    else {
      assert.equal(recordedFormat(joined.dataDir), 2);
      assert.notDeepEqual(valueFiles(joined.dataDir), []);
    }
    await client.cluster.remove(id);
    await joined.stop("SIGKILL");
    cluster.members.pop();
    rmSync(joined.dataDir, { recursive: true });
  }
});

describe("an upgraded cluster", { skip: NO_RELEASED_BUILD }, () => {
  it("adopts store format 2 once all members read it, and leaves it for an older member or a downgrade", async () => {
    process.env["QUORATE_TEST_SETTLE_MS"] = `${SETTLE_MS}`;
    const run = async (cluster: UpgradeCluster): Promise<void> => {
      await cluster.begin("released");
      await using client = new Client({ endpoints: [cluster.member(0).endpoint], ...PATIENT });
      await write(client);
      await upgradeHalf(cluster, client);

      // After a restart, a member does not know what a peer that is down runs.
      await cluster.member(2).stop("SIGTERM");
      await cluster.restart(1, "current");
      await sleep(DECIDED_MS);
      assertFormat1(cluster.member(1).dataDir);

      await cluster.restart(2, "current");
      for (const { clientUrl, dataDir } of cluster.voters) {
        await awaitFormat(clientUrl, 2);
        assert.notDeepEqual(valueFiles(dataDir), []);
      }

      // Only the first member stays in format 2, and it sends the snapshot.
      await makeLeader(cluster, client, cluster.member(0));
      await cluster.joinForAWhile("released", client, "k0", async (joined) => {
        await write(client);
        for (const at of [1, 2]) await awaitFormat(cluster.member(at).clientUrl, 1);
        await assertSameData(client, cluster.voters, joined);
      });

      await client.maintenance.downgrade("enable", "3.6");
      for (const { endpoint, dataDir } of cluster.voters) {
        await until(`${endpoint} has storage version 3.6`, PATIENT.timeoutMs, async () => {
          return (await client.maintenance.status({ endpoint })).storageVersion === "3.6.0";
        });
        assertFormat1(dataDir);
      }
      await cluster.restart(0, "released");
      await assertSameData(client, cluster.voters);
    };
    await UpgradeCluster.with("9eda67a4", run, [process.execPath, `--import=${PRELOAD}`, MAIN]);
  });
});
