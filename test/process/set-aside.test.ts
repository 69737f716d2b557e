// @long 1
/** A copy is no witness for its source, and a store that may be the only right one is set aside instead of deleted. */
import assert from "node:assert/strict";
import { cpSync, readdirSync, rmSync, statfsSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { shellWord } from "../../src/base/shell-word.ts";
import { Client } from "../../src/client/client.ts";
import type { Fields } from "../support/client.ts";
import { type Cluster, commandOf, type Member } from "../support/cluster.ts";
import { divert, storeOf } from "../support/damage.ts";
import { run, succeed, until } from "../support/tools.ts";
import {
  ask,
  awaitCaughtUp,
  idOf,
  moveLeaderTo,
  putMany,
  withClient,
  withMembers,
} from "../support/members.ts";

const QUORATE = commandOf("quorate");
const REPAIR = "--corruption-repair";
const UNCOMPARED = "--compare-interval=0";
const KEY = Buffer.from("account");
const [RIGHT, WRONG] = ["1000", "1001"];
const [ACTIVATE, DEACTIVATE, CORRUPT] = [1, 2, 2];

const put = (member: Member, key: string, value: string): Promise<Fields> =>
  ask(member, "KV/Put", { key: Buffer.from(key), value: Buffer.from(value) });
const kept = ({ dataDir }: Member): string[] =>
  readdirSync(join(dataDir, "member")).filter((name) => name.startsWith("kept-store"));

async function valueAt(member: Member): Promise<string> {
  const { kvs } = await ask(member, "KV/Range", { key: KEY, serializable: true });
  return String((kvs as Fields[])[0]?.["value"]);
}

async function isWitness({ endpoint }: Member): Promise<boolean> {
  await using client = new Client({ endpoints: [endpoint] });
  return (await client.maintenance.hashKv()).witness;
}

/** Restarts the member with other data than it had. */
async function makeOdd(cluster: Cluster, member: Member, ...flags: string[]): Promise<void> {
  await awaitCaughtUp(member, cluster.member(0));
  await member.stop("SIGTERM");
  await divert(member.dataDir, "account");
  member.start(cluster.initialCluster, "new", flags);
}

async function damageAndRestart(cluster: Cluster, member: Member): Promise<void> {
  await member.stop("SIGTERM");
  writeFileSync(join(storeOf(member.dataDir), "CURRENT"), "\0\0\0\0");
  await cluster.bounce(member);
}

/** Returns the commands that `doctor` prints for the copy whose path ends with `name`. */
async function commandsFor(member: Member, name: string): Promise<string[]> {
  let commands: string[] = [];
  await until(`doctor lists ${name}`, 30_000, async () => {
    const { stdout } = await run([...QUORATE, "ctl", `--endpoints=${member.endpoint}`, "doctor"]);
    const note = stdout.split("\n\n").find((each) => each.includes(`${name}. On its`)) ?? "";
    commands = [...note.matchAll(/`(.*)`/g)].map(([, command = ""]) => command);
    return /^NOTE.*\d \w?i?B in /.test(note);
  });
  return commands;
}

/** Runs both commands in a shell, and returns the restored keys and values. */
async function restoreAndDelete(member: Member, name: string): Promise<string> {
  const [restore = "", remove = ""] = await commandsFor(member, name);
  const program = `quorate() { ${QUORATE.map(shellWord).join(" ")} "$@"; }`;
  await succeed(["sh", "-ec", `${program}; ${restore}; ${remove}`]);
  return await succeed([
    ...QUORATE,
    "snapshot",
    "extract",
    join(member.dataDir, `restored-${name}`),
  ]);
}

describe("a member that has copied another one", () => {
  it("does not help its source to outvote the right member, and counts again once all agree", () =>
    withMembers(3, [REPAIR, UNCOMPARED], async (cluster) => {
      const [right, odd, copy] = [cluster.member(0), cluster.member(1), cluster.member(2)];
      await put(right, "account", RIGHT);
      assert.equal(await isWitness(copy), true);
      await moveLeaderTo(cluster, right);
      await makeOdd(cluster, odd, REPAIR, UNCOMPARED);
      await odd.awaitHealthy();
      // A member that is rebuilt copies the leader.
      await moveLeaderTo(cluster, odd);
      await damageAndRestart(cluster, copy);
      assert.deepEqual(
        [await valueAt(copy), await isWitness(copy), kept(copy)],
        [WRONG, false, []],
      );
      await right.stop("SIGTERM");
      right.start(cluster.initialCluster, "new", [REPAIR, "--corrupt-check-time=1s"]);
      await right.awaitHealthy();
      await moveLeaderTo(cluster, right);
      await right.awaitLogged("quorate ctl move-leader");
      assert.equal(await valueAt(right), RIGHT);
      // Changing the same bit again makes all members equal.
      for (const member of [odd, copy]) {
        await member.stop("SIGTERM");
        await divert(member.dataDir, "account");
        cluster.restart(member);
      }
      await until("a witness again", 60_000, async () => {
        // Only this member compares every second, and only while it leads. It may step down just as the others return.
        await moveLeaderTo(cluster, right);
        return await isWitness(copy).catch(() => false);
      });
    }));
});

describe("a store", () => {
  it("that was outvoted keeps its last writes, outlasts rebuilds, and is not evicted for room", () =>
    withMembers(3, [REPAIR, "--corrupt-check-time=4s"], async (cluster) => {
      const [leader, odd] = [cluster.member(0), cluster.member(2)];
      await moveLeaderTo(cluster, leader);
      await put(leader, "account", RIGHT);
      await awaitCaughtUp(odd, leader);
      await odd.stop("SIGTERM");
      await put(leader, "late", "unflushed");
      await divert(odd.dataDir, "account");
      cluster.restart(odd);
      await odd.awaitLogged("rebuilt this member", 60_000);
      await odd.awaitHealthy();
      await damageAndRestart(cluster, odd);
      assert.deepEqual(kept(odd), ["kept-store.1"]);
      assert.equal((await commandsFor(odd, "member/damaged")).length, 2);

      // A sparse file makes the store larger than the free space.
      const filler = join(odd.dataDir, "member", "kept-store.1", "filler");
      const { bfree, bsize } = statfsSync(odd.dataDir);
      writeFileSync(filler, "");
      truncateSync(filler, 2 * bfree * bsize);
      await odd.stop("SIGTERM");
      writeFileSync(join(storeOf(odd.dataDir), "CURRENT"), "\0\0\0\0");
      cluster.restart(odd);
      await until("it stops", 60_000, () => !odd.running);
      assert.match(odd.logTail(), /enlarge the disk, .* run: rm -r \S+kept-store\.1/);
      rmSync(filler);
      await cluster.bounce(odd);

      const restored = await restoreAndDelete(odd, "kept-store.1");
      assert.match(restored, new RegExp(`${WRONG}[^]*unflushed`));
      assert.deepEqual(kept(odd), []);
    }));

  it("that a snapshot replaces is kept only if the snapshot has the alarm CORRUPT", () =>
    withMembers(
      3,
      ["--snapshot-catchup-entries=5", "--wal-segment-bytes=4194304"],
      async (cluster) => {
        const [leader, away] = [cluster.member(0), cluster.member(2)];
        await moveLeaderTo(cluster, leader);
        await put(leader, "account", RIGHT);
        const alarm = { memberID: await idOf(cluster.member(1)), alarm: CORRUPT };
        for (const isRaised of [false, true]) {
          await awaitCaughtUp(away, leader);
          await away.stop("SIGTERM");
          const before = storeOf(away.dataDir);
          await withClient(leader, (client) => putMany(client, "filler", 120, 100_000));
          if (isRaised) await ask(leader, "Maintenance/Alarm", { ...alarm, action: ACTIVATE });
          // A restart flushes the store, which lets the log go.
          for (const member of [cluster.member(1), leader]) await member.stop("SIGTERM");
          for (const member of [cluster.member(1), leader]) cluster.restart(member);
          await until("a leader", 60_000, () =>
            ask(leader, "Maintenance/Alarm").then(Boolean, () => false),
          );
          await moveLeaderTo(cluster, leader);
          cluster.restart(away);
          await until(
            "the old store is gone",
            60_000,
            () => !readdirSync(join(away.dataDir, "member")).some((name) => before.endsWith(name)),
          );
          assert.deepEqual(kept(away), isRaised ? ["kept-store.1"] : []);
        }
        await ask(leader, "Maintenance/Alarm", { ...alarm, action: DEACTIVATE });
        assert.equal(await isWitness(away), false);
        assert.match(await restoreAndDelete(away, "kept-store.1"), new RegExp(RIGHT));
      },
    ));
});

describe("quorate ctl doctor", () => {
  it("prints commands that restore and delete the data from before a forced cluster or a restore", () =>
    withMembers(2, [], async (cluster) => {
      const member = cluster.member(0);
      await put(member, "account", RIGHT);
      for (const each of cluster.members) await each.stop("SIGKILL");
      cpSync(member.dataDir, `${member.dataDir}.before-a`, { recursive: true });
      member.start(cluster.initialCluster, "new", ["--force-new-cluster"]);
      await member.awaitHealthy();
      assert.equal(await isWitness(member), true);
      // The last writes of the store in use are only in the log.
      const inUse = await run([...QUORATE, "snapshot", "extract", storeOf(member.dataDir)]);
      assert.match(inUse.stderr, /may lack the last writes: name its data directory/);
      const forced = readdirSync(member.dataDir).filter((name) => name.includes("before"));
      for (const name of [...forced, `${member.name}.before-a`])
        assert.match(await restoreAndDelete(member, name), new RegExp(RIGHT));
      const { stdout } = await run([...QUORATE, "ctl", `--endpoints=${member.endpoint}`, "doctor"]);
      assert.doesNotMatch(stdout, /set aside/);
    }));
});
