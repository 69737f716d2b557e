/** From which member backups, an archive's snapshots, and seeds are taken if the data of one member differs. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { gunzipSync } from "node:zlib";
import { freezeId } from "../../src/api/freeze-alarm.ts";
import { AlarmAction, AlarmType } from "../../src/api/gen/maintenance.ts";
import { Maintenance } from "../../src/api/gen/methods.ts";
import { decodeManifest } from "../../src/backup/layout.ts";
import { collectHashes } from "../../src/backup/transfer/comparison.ts";
import { WITNESSES_VARIABLE } from "../../src/backup/transfer/recorded-witnesses.ts";
import { runTransfer } from "../../operator/transfer/transfer.ts";
import type { Client } from "../../src/client/client.ts";
import { Archiver } from "../support/archiver.ts";
import { type Cluster, type Member, commandOf } from "../support/cluster.ts";
import { divert, storeOf } from "../support/damage.ts";
import { clientOf } from "../support/following.ts";
import { run, until } from "../support/tools.ts";
import { captured } from "../support/transfer-commands.ts";
import { withMembers } from "../support/members.ts";

const [RIGHT, WRONG] = ["balance=1000", "balance=1001"];
const QUORATE = `--quorate=${commandOf("quorate").join(" ")}`;

function endpointsOf(members: readonly Member[]): string {
  return `--endpoints=${members.map(({ clientUrl }) => clientUrl).join(",")}`;
}

async function backUp(cluster: Cluster, members: readonly Member[], ...flags: readonly string[]) {
  const store = join(cluster.folder, "backups");
  mkdirSync(store, { recursive: true });
  const identity = ["--backup-namespace=data", "--backup-name=b", `--backup-uid=${randomUUID()}`];
  const place = [`--store-dir=${store}`, "--cluster=kv"];
  const args = ["backup", ...identity, ...place, endpointsOf(members), ...flags];
  const { result, log } = await captured(runTransfer, args);
  assert.equal(result["kind"], "backup", JSON.stringify(result));
  const file = fileURLToPath(String(result["uri"]));
  const { confirmed } = decodeManifest(readFileSync(join(dirname(file), "manifest.json")));
  assert.equal(result["confirmed"], confirmed);
  return { confirmed, isWrong: gunzipSync(readFileSync(file)).includes(WRONG), log, result };
}

async function seed(cluster: Cluster, members: readonly Member[]) {
  const peerUrl = "http://127.0.0.1:1";
  return await captured(runTransfer, [
    "restore",
    "--follow=quorate",
    endpointsOf(members),
    `--data-dir=${join(cluster.folder, randomUUID())}`,
    "--nonce=n",
    "--member=s",
    `--initial-cluster=s=${peerUrl}`,
    "--initial-cluster-token=s",
    `--peer-urls=${peerUrl}`,
    QUORATE,
  ]);
}

async function idOf(client: Client, { clientUrl: endpoint }: Member): Promise<bigint> {
  return (await client.maintenance.status({ endpoint })).header?.memberId ?? assert.fail();
}

/** Changes the data of the first member, which is then the follower that every copy prefers. */
async function makeFirstOdd(cluster: Cluster, client: Client): Promise<void> {
  const odd = cluster.member(0);
  await client.maintenance.moveLeader(await idOf(client, cluster.member(2)));
  await client.kv.range("account", { endpoint: odd.clientUrl });
  await odd.stop("SIGTERM");
  await divert(odd.dataDir, "account");
  cluster.restart(odd);
  await cluster.awaitHealthy();
}

describe("a copy of a cluster", { timeout: 300_000 }, () => {
  it("is not taken from an outvoted member, and that member does not discredit the archive", async () => {
    // Otherwise the members could fence the odd one before the copy meets it.
    await withMembers(3, ["--compare-interval=0"], async (cluster) => {
      await using client = clientOf(cluster);
      const { members } = cluster;
      const archiver = new Archiver(cluster);
      const stored = (): string[] => readdirSync(archiver.root, { recursive: true }).map(String);
      const proofs = (): string[] => stored().filter((name) => /proof.*json/.test(name));
      const prove = (from: readonly Member[]) =>
        archiver.tryResult("prove", endpointsOf(from), `--dir=${cluster.folder}`);
      try {
        await client.kv.put("account", RIGHT);
        await archiver.open();
        await archiver.untilRestorable();
        await archiver.stop();
        assert.equal((await backUp(cluster, members)).confirmed, true);
        await makeFirstOdd(cluster, client);

        const { confirmed, isWrong, log, result } = await backUp(cluster, members);
        assert.deepEqual([confirmed, isWrong], [true, false]);
        assert.match(log, /the data of m0 DIFFERS/);
        const difference = { difference: { members: ["m0"] } };
        assert.partialDeepStrictEqual(result, difference);
        assert.match((await seed(cluster, members)).log, /confirms the data of m1;/);
        // Two endpoints of one member are not two members.
        const odd = cluster.member(0);
        assert.equal((await backUp(cluster, [odd, odd])).confirmed, false);

        for (const from of [[odd], [odd, cluster.member(2)]])
          assert.match(String((await prove(from))["message"]), /unknown whether the archive/);
        assert.deepEqual(proofs(), []);
        assert.partialDeepStrictEqual(await prove(members), {
          kind: "archiveProve",
          ...difference,
        });
        assert.equal(proofs().length, 1);

        const other = new Archiver(cluster, join(cluster.folder, "other-archive"));
        try {
          const { status } = await other.open();
          await other.untilRestorable();
          assert.partialDeepStrictEqual(status(), difference);
        } finally {
          await other.stop();
        }

        await client.maintenance.moveLeader(await idOf(client, odd));
        const fromLeader = await backUp(cluster, members, "--source=Leader");
        assert.deepEqual([fromLeader.confirmed, fromLeader.isWrong], [true, false]);
      } finally {
        await archiver.stop();
      }
    });
  });

  it("is confirmed by members that have copied each other only if the operator has seen them agree", async (test) => {
    await withMembers(2, [], async (cluster) => {
      await using client = clientOf(cluster);
      const { members } = cluster;
      const copy = cluster.member(1);
      await copy.stop("SIGTERM");
      // A store that a peer has sent has no such file.
      rmSync(join(storeOf(copy.dataDir), "ORIGIN"));
      cluster.restart(copy);
      await cluster.awaitHealthy();
      const { copyId } = await client.maintenance.hashKv({ endpoint: copy.clientUrl });
      const id = (await idOf(client, copy)).toString(16);
      const record = join(cluster.folder, "witnesses");
      process.env[WITNESSES_VARIABLE] = record;
      test.after(() => delete process.env[WITNESSES_VARIABLE]);

      assert.equal((await backUp(cluster, members)).confirmed, false);
      writeFileSync(record, JSON.stringify({ [id]: (copyId + 1n).toString(16) }));
      assert.equal((await backUp(cluster, members)).confirmed, false);
      writeFileSync(record, JSON.stringify({ [id]: copyId.toString(16) }));
      assert.equal((await backUp(cluster, members)).confirmed, true);
    });
  });

  it("is compared despite a compaction, and waits only briefly for a member that hangs", async () => {
    await withMembers(3, [], async (cluster) => {
      await using client = clientOf(cluster);
      const voters = await Promise.all(
        cluster.members.map(async (each) => ({
          id: await idOf(client, each),
          endpoint: each.clientUrl,
        })),
      );
      const signal = AbortSignal.timeout(60_000);
      const { revision: revisionMin } = await client.kv.put("k", "1");
      await client.kv.compact((await client.kv.put("k", "2")).revision);
      const { revision } = await client.kv.put("k", "3");
      for (const { endpoint } of voters) await client.kv.range("k", { endpoint });
      const hashes = await collectHashes(client, voters, { revisionMin, msMax: 30_000 }, signal);
      assert.deepEqual(
        hashes.map((each) => each.revision),
        [revision, revision, revision],
      );
      cluster.member(1).signal("SIGSTOP");
      const limits = { revisionMin: revision, msMax: 3_000 };
      assert.equal((await collectHashes(client, voters, limits, signal)).length, 2);
    });
  });

  it("is proved after a compaction at the newest revision, and confirmed after a restart", async () => {
    await withMembers(2, [], async (cluster) => {
      await using client = clientOf(cluster);
      const { members } = cluster;
      const archiver = new Archiver(cluster);
      try {
        await client.kv.put("account", WRONG);
        const { revision } = await client.kv.put("account", RIGHT);
        await client.kv.compact(revision);
        // Until it restarts, a member answers for this revision with its hash from before the compaction.
        for (const { clientUrl: endpoint } of members)
          await until("the compaction has ended", 30_000, async () => {
            const remembered = await client.maintenance.hashKv({ endpoint, revision });
            const newest = await client.maintenance.hashKv({ endpoint });
            return remembered.compactRevision < newest.compactRevision;
          });
        await archiver.open();
        await archiver.untilRestorable();
        const proof = await archiver.tryResult(
          "prove",
          endpointsOf(members),
          `--dir=${cluster.folder}`,
        );
        assert.equal(proof["kind"], "archiveProve", JSON.stringify(proof));
      } finally {
        await archiver.stop();
      }
      await cluster.member(0).stop("SIGTERM");
      cluster.restart(cluster.member(0));
      await cluster.awaitHealthy();
      assert.equal((await backUp(cluster, members)).confirmed, true);
    });
  });

  it("is still taken from the last survivor, without a confirmation", async () => {
    await withMembers(3, [], async (cluster) => {
      await using client = clientOf(cluster);
      const { members } = cluster;
      const survivor = cluster.member(0);
      await client.kv.put("account", RIGHT);
      await client.kv.range("account", { endpoint: survivor.clientUrl });
      assert.equal((await backUp(cluster, [survivor])).confirmed, false);
      for (const member of members.slice(1)) await member.stop("SIGKILL");

      const { result, log } = await seed(cluster, members);
      assert.equal(result["kind"], "restore", JSON.stringify(result));
      assert.match(log, /no second member confirms the data of m0/);
      const file = join(cluster.folder, "saved.db");
      const save = ["snapshot", "save", file, endpointsOf([survivor])];
      const { code, stderr } = await run([...commandOf("quorate"), ...save]);
      assert.equal(code, 0, stderr);
      assert.ok(readFileSync(file).includes(RIGHT));
    });
  });

  it("is unconfirmed for a single member, and under CORRUPT is no seed and is saved with a warning", async () => {
    await withMembers(1, [], async (cluster) => {
      await using client = clientOf(cluster);
      const { members } = cluster;
      const save = async (...words: readonly string[]): Promise<string> => {
        const args = ["snapshot", "save", join(cluster.folder, "saved.db"), endpointsOf(members)];
        const { code, stderr } = await run([...commandOf("quorate"), ...words, ...args]);
        assert.equal(code, 0, stderr);
        return stderr;
      };
      const raise = (alarm: number, memberId: bigint) =>
        client.call(Maintenance.alarm, { action: AlarmAction.activate, memberId, alarm }, "write");
      const id = await idOf(client, cluster.member(0));
      await raise(AlarmType.nospace, id);
      assert.equal((await backUp(cluster, members)).confirmed, false);
      await raise(AlarmType.corrupt, freezeId(1));
      assert.equal((await seed(cluster, members)).result["kind"], "restore");
      assert.doesNotMatch(await save(), /warning/);

      await raise(AlarmType.corrupt, 0n);
      assert.match(String((await seed(cluster, members)).result["message"]), /alarm CORRUPT/);
      assert.match(await save(), /warning: the alarm CORRUPT is raised/);
      await raise(AlarmType.corrupt, id);
      assert.match(await save("ctl"), /warning: the alarm CORRUPT names this member/);
    });
  });
});
