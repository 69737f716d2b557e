// @always
/** A new cluster from a copy of a running member's data directory, as a snapshot of its volume contains it. */
import assert from "node:assert/strict";
import { existsSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import type { Fields } from "../support/client.ts";
import { Cluster, type Member, restoreFlags } from "../support/cluster.ts";
import { command, type CommandOutcome } from "../support/command-io.ts";
import {
  ask,
  copyAtOnce,
  leaderFirst,
  putMany,
  readAll,
  STABLE,
  withClient,
  withMembers,
} from "../support/members.ts";

const BUMP = 1_000_000;
/** A member that stands still for a moment must not cause an election. */
const PATIENT = ["--heartbeat-interval=500", "--election-timeout=5000"];

/** LevelDB does not sync its own log, so a power cut may leave nothing of it. */
function dropUnsynced(dataDir: string): void {
  const member = join(dataDir, "member");
  for (const store of readdirSync(member).filter((name) => name.startsWith("store.")))
    for (const name of readdirSync(join(member, store)))
      if (name.endsWith(".log")) rmSync(join(member, store, name));
}

/** All files but those of the lock. */
function filesOf(dataDir: string): readonly string[] {
  const names = readdirSync(dataDir, { recursive: true }).map(String);
  return names.filter((name) => !name.includes("LOCK")).toSorted();
}

async function restore(from: string, { member, cluster }: Target): Promise<CommandOutcome> {
  return await command([
    "snapshot",
    "restore",
    from,
    ...restoreFlags(member, cluster.initialCluster),
    `--bump-revision=${BUMP}`,
    "--min-revision=0",
    "--write-out=json",
  ]);
}

interface Target {
  readonly cluster: Cluster;
  readonly member: Member;
}

async function prepare(members: number): Promise<Target> {
  const cluster = await Cluster.prepare({ product: "quorate", members, flags: STABLE });
  return { cluster, member: cluster.member(0) };
}

async function headerOf(member: Member): Promise<Readonly<Record<string, string>>> {
  const { header } = await ask(member, "KV/Range", { key: Buffer.from("x") }, 10_000);
  return header as Readonly<Record<string, string>>;
}

describe("a copy of a running member's data directory", () => {
  it("becomes a new cluster with every write acknowledged before, and the old cluster never hears of it", async () => {
    await withMembers(3, PATIENT, async (cluster) => {
      const [leader, source] = await leaderFirst(cluster);
      const copy = join(cluster.folder, "copy");
      const before = await withClient(leader, (client) => putMany(client, "k", 2_000, 500));
      const { revision = "" } = await headerOf(source);
      const during = withClient(leader, (client) => putMany(client, "later", 500, 500));
      await new Promise((resolve) => setTimeout(resolve, 50));
      copyAtOnce(source, copy);
      await during;
      dropUnsynced(copy);
      const files = filesOf(copy);

      const target = await prepare(1);
      try {
        const restored = await restore(copy, target);
        assert.equal(restored.code, 0, restored.stderr);
        assert.deepEqual(filesOf(copy), files);
        await target.cluster.bounce(target.member);
        const found = await withClient(target.member, readAll);
        for (const [key, value] of before) assert.equal(found.get(key), value, key);
        const [old, own] = [await headerOf(leader), await headerOf(target.member)];
        assert.notEqual(own["clusterId"], old["clusterId"]);
        assert.notEqual(own["memberId"], (await headerOf(source))["memberId"]);
        assert.ok(Number(own["revision"]) >= Number(revision) + BUMP);
        const { members } = (await ask(target.member, "Cluster/MemberList")) as {
          members: readonly Fields[];
        };
        assert.deepEqual(
          members.map(({ name, peerURLs }) => [name, peerURLs]),
          [[target.member.name, [target.member.peerUrl]]],
        );
        // Written afterwards, it must not appear in the old cluster.
        await withClient(target.member, (client) => putMany(client, "new", 1));
        assert.equal((await withClient(leader, readAll)).has("new0"), false);
      } finally {
        await target.cluster.stop();
      }
    });
  });

  it("is rejected with the reason if it cannot become a cluster, and nothing is created", async () => {
    await withMembers(1, [], async (cluster) => {
      const source = cluster.member(0);
      const copy = join(cluster.folder, "copy");
      copyAtOnce(source, copy);
      const one = await prepare(1);
      const three = await prepare(3);
      const rejected = async (from: string, target: Target, reason: RegExp): Promise<void> => {
        const { code, stderr } = await restore(from, target);
        assert.notEqual(code, 0);
        assert.match(stderr, reason);
        assert.equal(existsSync(target.member.dataDir), false);
      };
      try {
        await rejected(source.dataDir, one, /in use by another process/);
        await rejected(cluster.folder, one, /is not the data directory of a member/);
        await rejected(copy, three, /list only that member in --initial-cluster/);
        writeFileSync(join(copy, "member", "REPAIR"), "damaged");
        await rejected(copy, one, /data was being replaced/);
        rmSync(join(copy, "member", "wal"), { recursive: true });
        await rejected(copy, one, /holds no log/);
      } finally {
        await one.cluster.stop();
        await three.cluster.stop();
      }
    });
  });
});
