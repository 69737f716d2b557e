/** Snapshots between members, while one of them hangs or has a slow disk. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, watch } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import type { Cluster, Member } from "../support/cluster.ts";
import { harmLog, pause } from "../support/faults.ts";
import { until } from "../support/tools.ts";
import {
  awaitCaughtUp,
  awaitLeader,
  leaderFirst,
  putMany,
  statusFields,
  withClient,
  withMembers,
  withSlowableMembers,
} from "../support/members.ts";

/** A short log, and no needless elections: each new leader begins another snapshot. */
const FLAGS = [
  "--snapshot-catchup-entries=10",
  "--wal-segment-bytes=4194304",
  "--election-timeout=2000",
];
const VALUE_BYTES = 256 * 1024;
const WAIT_MS = 120_000;

/** Writes 20 MiB: several files of the log, and several times what a sender has in flight. */
async function fill(member: Member): Promise<void> {
  for (let round = 0; round < 10; round++)
    await withClient(member, (client) => putMany(client, `k${round}-`, 8, VALUE_BYTES));
}

/** Starts the member, and resolves as soon as it begins to write a snapshot. */
async function restartForSnapshot(cluster: Cluster, member: Member): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const options = { signal: AbortSignal.timeout(WAIT_MS) };
  const watcher = watch(join(member.dataDir, "member"), options, (_, name) => {
    if (name === "store.1") resolve();
  });
  watcher.on("close", () => reject(new Error(`no snapshot arrives:\n${member.logTail()}`)));
  cluster.restart(member);
  await promise;
  watcher.close();
}

describe("a snapshot for a member that is behind", () => {
  it("comes from the next leader if its sender hangs", async () => {
    await withMembers(3, FLAGS, async (cluster) => {
      const [, other, behind] = await leaderFirst(cluster);
      await behind.stop("SIGKILL");
      await fill(other);
      const leader = await awaitLeader(cluster);
      await restartForSnapshot(cluster, behind);
      pause(leader);
      await until("the two others take a write", WAIT_MS, () =>
        withClient(behind, (client) => putMany(client, "after", 1)).then(
          () => true,
          () => false,
        ),
      );
      assert.equal(behind.timesLogged("another snapshot is being received"), 0);
    });
  });

  it("is installed after a log write that hangs, and replaces only the store in use", async () => {
    await withSlowableMembers(3, FLAGS, async (cluster) => {
      const [leader, , behind] = await leaderFirst(cluster);
      await withClient(leader, (client) => putMany(client, "k", 8, VALUE_BYTES));
      await awaitCaughtUp(behind, leader, WAIT_MS);
      const store = (number: number): string => join(behind.dataDir, "member", `store.${number}`);
      const isUsed = (number: number): boolean => existsSync(store(number));
      const current = [0, 1, 2, 3].findLast(isUsed) ?? 0;
      mkdirSync(store(current + 9)); // stands for a later snapshot that is arriving
      const accepted = behind.timesLogged("accepted a snapshot");
      const raftTerm = String((await statusFields(leader))["raftTerm"]);
      const hang = harmLog(behind, "forever");
      await until("the member accepts a snapshot", WAIT_MS, async () => {
        await withClient(leader, (client) => putMany(client, "more", 8, VALUE_BYTES));
        return behind.timesLogged("accepted a snapshot") > accepted;
      });
      await fill(leader); // without the snapshot, the leader would release these entries
      hang.end();
      await awaitCaughtUp(behind, leader, WAIT_MS);
      if (String((await statusFields(leader))["raftTerm"]) === raftTerm)
        assert.equal(behind.timesLogged("accepted a snapshot"), accepted + 1, "one is enough");
      await until("the old store is deleted", WAIT_MS, () => !isUsed(current));
      assert.ok(isUsed(current + 9));
    });
  });
});
