/** The event loop of a member with peers does not wait for its disk. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster, preloaded } from "../support/cluster.ts";
import { harmLog, withLogFaults } from "../support/faults.ts";
import { scrape, valueOf } from "../support/scrape.ts";
import { until } from "../support/tools.ts";
import { ask, putMany, readAll, STABLE, statusFields, withClient } from "../support/members.ts";

const WATCHED = preloaded(import.meta.resolve("../support/blocking-calls-preload.ts"));

it("members with peers answer while a small write of their logs hangs", async () => {
  await using cluster = await Cluster.start({
    product: "quorate",
    members: 2,
    command: withLogFaults("all"),
    // Without syncs, any disk is fast enough for the event loop.
    flags: [...STABLE, "--unsafe-no-fsync"],
  });
  await withClient(cluster.member(0), async (client) => {
    for (let round = 0; round < 50; round++) await putMany(client, "before", 1);
    const hangs = cluster.members.map((member) => harmLog(member, "forever"));
    let isAcknowledged = false;
    const put = putMany(client, "during", 1).then(() => (isAcknowledged = true));
    await until("the put is proposed", 30_000, async () => {
      const metrics = await scrape(cluster.member(0).clientUrl);
      return valueOf(metrics.get("etcd_server_proposals_pending"), {}) !== 0;
    });
    for (let round = 0; round < 5; round++) await Promise.all(cluster.members.map(statusFields));
    assert.equal(isAcknowledged, false);
    for (const hang of hangs) hang.end();
    await put;
  });
});

it("members with peers make no blocking call on their data directories to write and read", async () => {
  await using cluster = await Cluster.start({
    product: "quorate",
    members: 2,
    command: WATCHED,
    flags: STABLE,
  });
  const files = cluster.members.map(({ dataDir }) => `${dataDir}.blocking`);
  await withClient(cluster.member(0), async (client) => {
    for (const member of cluster.members) await withClient(member, readAll);
    for (const file of files) writeFileSync(file, "");
    // Long enough for the tasks of each second, and for several commits of the store.
    for (const endMs = performance.now() + 2_500; performance.now() < endMs;) {
      await putMany(client, "key", 1);
      await Promise.all([readAll(client), scrape(cluster.member(0).clientUrl), sleep(50)]);
    }
  });
  for (const file of files) assert.equal(readFileSync(file, "utf8"), "");
});

it("members make no blocking call on their data directories when a peer publishes its name", async () => {
  await using cluster = await Cluster.prepare({
    product: "quorate",
    members: 3,
    command: WATCHED,
    flags: STABLE,
  });
  const early = [cluster.member(0), cluster.member(1)];
  for (const member of early) cluster.restart(member);
  for (const member of early) await member.awaitHealthy();
  for (const { dataDir } of early) writeFileSync(`${dataDir}.blocking`, "");
  cluster.restart(cluster.member(2));
  for (const member of early) {
    await until(`${member.name} knows the name of m2`, 60_000, async () => {
      const { members } = await ask(member, "Cluster/MemberList", {}, 10_000);
      return JSON.stringify(members).includes(cluster.member(2).clientUrl);
    });
    assert.equal(readFileSync(`${member.dataDir}.blocking`, "utf8"), "");
  }
});
