/** Members under the operator on copies of their volumes. */
import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { describe, it } from "node:test";

import { SUSPENDED } from "../../src/api/boot.ts";
import { DataDir } from "../../node/replica/storage/data-dir.ts";
import { readSeen } from "../../node/replica/disk-identity/runs.ts";
import { until } from "../support/tools.ts";
import { BootCluster, grow, ticket } from "./boot-cluster.ts";
import { awaitCaughtUp, copyAtOnce, putMany, readAll, withClient } from "../support/members.ts";

function force(cluster: BootCluster, at: number): void {
  const fence = { incarnation: 2, clusterId: null, memberId: null };
  cluster.write(at, { ticket: ticket("forceNew", "force-1", "", { incarnation: 2 }), fence });
}

describe("a member on a copy of its volume", { concurrency: 2 }, () => {
  it("is fenced in another namespace, reports its log, and continues as a new cluster with a ticket", async () => {
    await BootCluster.with(1, async (cluster) => {
      const before = await cluster.bootstrap();
      const member = cluster.member(0);
      const written = await withClient(member, (client) => putMany(client, "k", 20));
      await member.stop("SIGKILL");
      // No member dials these URLs.
      new DataDir(member.dataDir, null).writeText(
        "PEERS",
        "http://kv-1.kv-peers.a.svc.invalid:2380",
      );
      cluster.start(0, "--initial-advertise-peer-urls=http://kv-0.kv-peers.b.svc.invalid:2380");
      const fenced = await cluster.awaitPhase(0, "Fenced");
      assert.equal(fenced.copyOf, "a");
      assert.ok((fenced.lastIndex ?? 0) > 20);
      force(cluster, 0);
      await cluster.awaitReady(0);
      const forced = await cluster.awaitPhase(0, "Running");
      assert.equal(forced.copyOf, undefined);
      assert.notEqual(forced.clusterId, before.clusterId);
      assert.deepEqual(await withClient(member, readAll), written);
    });
  });

  it("is suspended if a peer has a later copy, tells the operator why, and can survive a recovery all the same", async () => {
    await BootCluster.with(3, async (cluster) => {
      await grow(cluster, 3);
      const [later, earlier] = [cluster.member(0), cluster.member(1)];
      const written = await withClient(later, (client) => putMany(client, "k", 20));
      await awaitCaughtUp(earlier, later);
      const copy = `${earlier.dataDir}.copy`;
      copyAtOnce(earlier, copy);
      await withClient(later, (client) => putMany(client, "later", 20));
      const { lastIndex } = await cluster.awaitPhase(0, "Running");
      await until("it has seen its peer come so far", 60_000, async () => {
        const directory = new DataDir(later.dataDir, null);
        const seen = [...readSeen(directory, directory.readIdentity()).sightings.values()];
        return await Promise.resolve(seen.every(({ index }) => index >= (lastIndex ?? 0)));
      });
      for (const member of cluster.members) await member.stop("SIGKILL");
      rmSync(earlier.dataDir, { recursive: true });
      cpSync(copy, earlier.dataDir, { recursive: true });
      cluster.start(0);
      cluster.start(1);
      await until(
        "it is suspended",
        60_000,
        async () => (await cluster.awaitPhase(1, "Running")).reason === SUSPENDED,
      );
      await earlier.stop("SIGTERM");
      force(cluster, 1);
      cluster.start(1);
      await cluster.awaitReady(1);
      assert.deepEqual(await withClient(earlier, readAll), written);
    });
  });
});
