/** After the loss of two of three disks, the third member continues alone: with a boot ticket, or with --force-new-cluster. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { describe, it } from "node:test";

import type { BootReport } from "../../src/api/boot.ts";
import { Prng } from "../../src/base/prng.ts";
import type { Fields } from "../support/client.ts";
import type { Member } from "../support/cluster.ts";
import { until } from "../support/tools.ts";
import { addMember, BootCluster, grow, ticket } from "./boot-cluster.ts";
import { withLibrary } from "../support/library-clients.ts";
import {
  awaitCaughtUp,
  putMany,
  STABLE,
  readAll,
  withClient,
  withMembers,
} from "../support/members.ts";

function logOf(member: Member): string {
  return existsSync(member.logFile) ? readFileSync(member.logFile, "utf8") : "";
}

async function membersOf(member: Member): Promise<Fields[]> {
  const answer = await withClient(member, (client) =>
    client.call("Cluster/MemberList", { linearizable: true }, 10_000),
  );
  return answer["members"] as Fields[];
}

function idsOf(members: readonly Fields[]): string[] {
  return members.map((each) => BigInt(String(each["ID"])).toString(16)).toSorted();
}

async function beganEmpty({ endpoint }: Member): Promise<boolean> {
  let answer = false;
  await withLibrary({ endpoints: [endpoint] }, async (client) => {
    const reader = await client.log.read({});
    answer = reader.beganEmpty;
    reader.close();
  });
  return answer;
}

const BEGUN = "boot ticket forces a new cluster from this member";

/** Kills and restarts member 0 up to `times` times at random moments while it becomes the only member. */
async function killMidway(cluster: BootCluster, random: Prng, times: number): Promise<void> {
  const member = cluster.member(0);
  const begun = (): number => logOf(member).split(BEGUN).length - 1;
  for (let time = 0, seen = 0; time < times; time++) {
    await until("it begins", 20_000, async () => {
      return begun() > seen || (await cluster.report(0))?.usedNonce === "force-1";
    });
    const isOver = begun() === seen;
    seen = begun();
    await new Promise((resolve) => setTimeout(resolve, random.between(0, 250)));
    await member.stop("SIGKILL");
    cluster.start(0);
    if (isOver) return;
  }
}

/** Writes a `forceNew` ticket for member 0, and fences member 1. */
function recover(cluster: BootCluster, { clusterId, memberId }: BootReport): void {
  const fence = { incarnation: 2, clusterId, memberId: null };
  const force = ticket("forceNew", "force-1", "", { incarnation: 2, clusterId });
  cluster.write(1, { ticket: null, fence });
  cluster.write(0, { ticket: force, fence: { ...fence, memberId } });
}

describe("a member of a cluster that has lost its quorum for good", () => {
  it("continues alone with a ticket, even if it is killed meanwhile; old members stay out, new ones join", async (context) => {
    const seed = Date.now() % 1_000_000;
    context.diagnostic(`seed ${seed}`);
    await BootCluster.with(3, async (cluster) => {
      const before = await grow(cluster, 3);
      const written = await withClient(cluster.member(2), (client) =>
        putMany(client, "k", 300, 512),
      );
      await awaitCaughtUp(cluster.member(0), cluster.member(2));
      assert.equal(await beganEmpty(cluster.member(2)), true, "a member that has joined knows");
      await cluster.member(1).stop("SIGKILL");
      await cluster.member(2).stop("SIGKILL");
      rmSync(cluster.member(2).dataDir, { recursive: true });
      const alone = await cluster.awaitReport(0, "has no leader", ({ leader }) => leader === null);
      assert.equal(alone.phase, "Running");
      assert.match((await cluster.get(0, "/ready")).body, /there is no leader/);

      recover(cluster, before);
      await killMidway(cluster, new Prng(seed), 4);
      await cluster.awaitReady(0);
      const forced = await cluster.awaitPhase(0, "Running");
      assert.equal(forced.usedNonce, "force-1");
      assert.equal(forced.incarnation, 2);
      assert.equal(forced.memberId, before.memberId);
      assert.notEqual(forced.clusterId, before.clusterId);
      assert.ok((forced.lastIndex ?? 0) > (alone.lastIndex ?? 0));
      assert.ok((forced.lastTerm ?? 0) > (alone.lastTerm ?? 0));
      assert.deepEqual(await withClient(cluster.member(0), readAll), written);
      assert.deepEqual(idsOf(await membersOf(cluster.member(0))), [forced.memberId]);
      for (const [key, value] of await withClient(cluster.member(0), (client) =>
        putMany(client, "n", 5),
      ))
        written.set(key, value);

      await oldMemberStaysOut(cluster);
      const { clusterId, memberId } = forced;
      cluster.write(0, { ticket: null, fence: { incarnation: 2, clusterId, memberId } });
      const joined = await rejoin(cluster, clusterId);
      assert.deepEqual(await withClient(cluster.member(1), readAll), written);
      assert.equal(await beganEmpty(cluster.member(1)), false);
      const expected = [memberId, joined].map(String).toSorted();
      assert.deepEqual(idsOf(await membersOf(cluster.member(0))), expected);
      await cluster.member(0).stop("SIGTERM");
      cluster.start(0);
      await cluster.awaitReady(0);
      assert.equal((await cluster.awaitPhase(0, "Running")).clusterId, clusterId);
    });
  });

  it("continues alone with --force-new-cluster, which creates only one new cluster even after a restart", async () => {
    await withMembers(3, [], async (cluster) => {
      const written = await withClient(cluster.member(1), (client) => putMany(client, "k", 50));
      const [member] = cluster.members;
      assert.ok(member !== undefined);
      await awaitCaughtUp(member, cluster.member(1));
      for (const each of cluster.members) await each.stop("SIGKILL");
      const clusterIds = new Set<string>();
      for (let start = 0; start < 2; start++) {
        member.start(cluster.initialCluster, "new", [...STABLE, "--force-new-cluster"]);
        await member.awaitHealthy();
        assert.deepEqual(await withClient(member, readAll), written);
        assert.equal((await membersOf(member)).length, 1);
        const report = (await (await fetch(`${member.clientUrl}/boot`)).json()) as BootReport;
        clusterIds.add(String(report.clusterId));
        await member.stop("SIGTERM");
      }
      assert.equal(clusterIds.size, 1);
      assert.match(member.logTail(), /already the only one: remove --force-new-cluster/);
    });
  });
});

/** Member 1 has old data. Its boot file fences it, and without that the other member rejects its connection. */
async function oldMemberStaysOut(cluster: BootCluster): Promise<void> {
  cluster.start(1);
  assert.match(
    (await cluster.awaitPhase(1, "Fenced")).reason,
    /incarnation 1, but the cluster has 2/,
  );
  cluster.write(1, { ticket: null, fence: null });
  await cluster.awaitPhase(1, "Running");
  await until("member 0 has rejected it", 30_000, () => {
    return /rejected the connection of a peer/.test(logOf(cluster.member(0)));
  });
  assert.match(
    logOf(cluster.member(0)),
    /"reason":"it belongs to cluster [0-9a-f]+, this member to/,
  );
  assert.equal((await cluster.awaitPhase(1, "Running")).leader, null);
}

/** Member 1 joins the new cluster with an empty disk. Resolves with its id. */
async function rejoin(cluster: BootCluster, clusterId: string | null): Promise<string> {
  await cluster.member(1).stop("SIGKILL");
  rmSync(cluster.member(1).dataDir, { recursive: true });
  const join = ticket("join", "join-again", cluster.initialCluster(0, 1), {
    incarnation: 2,
    clusterId,
  });
  cluster.write(1, { ticket: join, fence: null });
  cluster.start(1);
  const id = await addMember(cluster, 1);
  await cluster.awaitReady(1);
  const report = await cluster.awaitPhase(1, "Running");
  assert.equal(report.incarnation, 2);
  assert.equal(report.clusterId, clusterId);
  assert.equal(report.memberId, id);
  return id;
}
