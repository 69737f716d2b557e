/**
 * From a running etcd to Quorate: a cluster follows it, and takes over. `Q8S_CACHE` selects another version of etcd, SWITCHES=20
 * takes over from so many.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { FollowState } from "../../src/api/gen/command.ts";
import { isFreezeId } from "../../src/api/freeze-alarm.ts";
import { Follow } from "../../src/api/gen/methods.ts";
import { Client, op } from "../../src/client/client.ts";
import { Cluster } from "../support/cluster.ts";
import { command } from "../support/command-io.ts";
import {
  awaitEqual,
  clientOf,
  followStatus,
  startStandby,
  switchTo,
} from "../support/following.ts";
import { recordTiming } from "../support/timings.ts";
import { until, percentile, tool } from "../support/tools.ts";
import { Writer } from "../support/writer.ts";
import { Churn } from "./support/churn.ts";

const SWITCHES = Number(process.env["SWITCHES"] ?? 1);
const SWITCH = { timeoutMs: 60_000, attemptTimeoutMs: 60_000 };

/** Starts an etcd, and `body` begins to follow it. Keeps data and logs if `body` throws. */
async function withEtcd(members, body) {
  const clusters = [];
  const clients = [];
  let keep = true;
  const add = (cluster) => {
    clusters.push(cluster);
    clients.push(clientOf(cluster));
    return [cluster, clients.at(-1)];
  };
  try {
    const [etcd, from] = add(await Cluster.start({ product: "etcd", members }));
    await body({ etcd, from, follow: async (options) => add(await startStandby(etcd, options)) });
    keep = false;
  } finally {
    for (const client of clients) client.close();
    for (const cluster of clusters) await cluster.stop({ keep });
  }
}

async function leasesOf(client) {
  const ids = (await client.leases.list()).toSorted();
  return await Promise.all(
    ids.map(async (id) => {
      const { grantedTtl, keys } = await client.leases.timeToLive(id, { keys: true });
      return [id, grantedTtl, keys.map((key) => Buffer.from(key).toString()).toSorted()];
    }),
  );
}

describe("a cluster that follows an etcd", { timeout: 420_000 + 30_000 * SWITCHES }, () => {
  it("has its history and leases, whichever members are killed", async () => {
    await withEtcd(3, async ({ etcd, from, follow }) => {
      const churns = [1, 2, 3].map((seed) => new Churn(from, seed));
      await until("some changes", 30_000, () => churns.every(({ count }) => count > 50));
      const [cluster, to] = await follow({ members: 3 });
      for (let round = 0; round < 2; round++) {
        const { revision } = await to.kv.range("x");
        await from.kv.compact(revision);
        const leader = await to.maintenance.leader();
        const killed = [
          cluster.members.find(({ clientUrl }) => clientUrl === leader),
          etcd.member(round),
        ];
        for (const member of killed) await member.stop("SIGKILL");
        await sleep(500);
        cluster.restart(killed[0]);
        etcd.restart(killed[1]);
        await Promise.all(killed.map((member) => member.awaitHealthy()));
      }
      await Promise.all(churns.map((churn) => churn.stop()));
      await awaitEqual(from, to);
      await until("the leases are the same", 60_000, async () => {
        const [there, here] = [await leasesOf(from), await leasesOf(to)];
        return JSON.stringify(there, text) === JSON.stringify(here, text);
      });
      await until("the hashes were compared", 90_000, async () => {
        const { problem, hashEqualRevision } = await followStatus(to);
        assert.doesNotMatch(problem, /HashKV|differ|does not fit/);
        return problem === "" && hashEqualRevision > 0;
      });
    });
  });

  const takesOver = "takes over under load, and no write is lost, repeated or out of order";
  for (let round = 1; round <= SWITCHES; round++)
    it(`${takesOver} (${round} of ${SWITCHES})`, async () => {
      await withEtcd(1, async ({ from, follow }) => {
        const [, to] = await follow({ members: 3 });
        const churn = new Churn(from, 4);
        using writer = await Writer.start([from, to], { lanes: 20, everyMs: 0 });
        await writer.more(1_000);
        const { revision, refusedMs } = await switchTo(to);
        await writer.more(500);
        await churn.stop();
        await writer.finish(to);
        assert.equal((await from.kv.range("x")).revision, revision);
        const [there, here] = await Promise.all(
          [from, to].map((client) => client.maintenance.hashKv({ revision })),
        );
        assert.equal(here.hash, there.hash);
        recordTiming("freeze during a switch", refusedMs);
        recordTiming("slowest write during a switch", percentile(writer.takeLatencies(), 1));
        const { follow: state } = await followStatus(to);
        assert.ok(state.state === FollowState.off && isFreezeId(state.freezeId));
      });
    });

  it("leaves one cluster that takes writes if its leader is killed during the switch", async () => {
    await withEtcd(1, async ({ from, follow }) => {
      const [cluster, to] = await follow({ members: 3 });
      for (let round = 0; round < 4; round++) {
        const leader = await to.maintenance.leader({ timeoutMs: 30_000 });
        const member = cluster.members.find(({ clientUrl }) => clientUrl === leader);
        // The leader refuses a switch until it reads the source.
        const switches = [];
        let isSwitching = false;
        await until(
          "the source is frozen",
          60_000,
          async () => {
            if (!isSwitching) {
              isSwitching = true;
              const attempt = to.call(Follow.switch, {}, "write", SWITCH).catch(() => {});
              switches.push(attempt.finally(() => (isSwitching = false)));
            }
            const alarms = await from.maintenance.alarms();
            return alarms.some(({ memberId }) => isFreezeId(memberId));
          },
          1,
        );
        await sleep(round * 5);
        await member.stop("SIGKILL");
        const takes = async (client) =>
          await client.kv.put("probe", `${round}`, { timeoutMs: 2_000 }).then(
            () => true,
            () => false,
          );
        let taking = [];
        await until("one of them takes writes", 60_000, async () => {
          taking = [await takes(from), await takes(to)];
          assert.notDeepEqual(taking, [true, true]);
          return taking.includes(true);
        });
        cluster.restart(member);
        await member.awaitHealthy();
        await Promise.all(switches);
        if (taking[1]) return;
        await awaitEqual(from, to);
      }
    });
  });

  it("freezes an etcd that returns after a promotion, until it is stopped for a rollback", async () => {
    await withEtcd(1, async ({ etcd, from, follow }) => {
      await from.kv.put("k", "in both");
      const [cluster, to] = await follow({});
      await awaitEqual(from, to);
      await etcd.member(0).stop("SIGKILL");
      await to.call(Follow.promote, {}, "write");
      await to.kv.put("k", "new");
      etcd.restart(etcd.member(0));
      const awaitFreeze = async () => {
        await until(
          "etcd is frozen",
          60_000,
          async () => (await from.maintenance.alarms()).length > 0,
        );
        await assert.rejects(from.kv.put("k", "lost"), /corrupt cluster/);
        return (await from.maintenance.alarms())[0];
      };
      await from.maintenance.disarm(await awaitFreeze());
      const freeze = await awaitFreeze();
      await to.kv.put("k", "goes on");
      await cluster.member(0).stop("SIGTERM");
      await from.maintenance.disarm(freeze);
      await from.kv.put("k", "rolled back");
    });
  });

  // etcd's restore computes the same cluster ID again. With the last snapshot, only the raised revision tells the difference.
  const RAISE = ["--bump-revision=1000000000", "--mark-compacted"];
  for (const [takeover, snapshot] of [
    ["promotion", "older"],
    ["promotion", "last"],
    ["switch", "older"],
    ["switch", "last"],
    ["switch", "successor"],
  ])
    it(`after a ${takeover}, spares an etcd that was restored from the ${snapshot} snapshot`, async () => {
      await withEtcd(1, async ({ etcd, from, follow }) => {
        const save = async ({ members: [{ endpoint }] }, name) => {
          const args = ["snapshot", "save", join(etcd.folder, name), `--endpoints=${endpoint}`];
          assert.equal((await command(args)).code, 0);
        };
        await from.kv.put("first", "in both");
        await save(etcd, "older");
        await from.kv.put("last", "in both");
        await save(etcd, "last");
        const [cluster, to] = await follow({});
        await awaitEqual(from, to);
        const old = etcd.member(0);
        if (takeover === "switch") await switchTo(to);
        await old.stop("SIGKILL");
        if (takeover === "promotion") await to.call(Follow.promote, {}, "write");
        await to.kv.put("new", "only here");
        await save(cluster, "successor");
        await cluster.member(0).stop("SIGKILL");

        rmSync(old.dataDir, { recursive: true });
        execFileSync(
          tool("etcdutl"),
          [
            "snapshot",
            "restore",
            join(etcd.folder, snapshot),
            ...(snapshot === "last" ? RAISE : []),
            `--name=${old.name}`,
            `--data-dir=${old.dataDir}`,
            `--initial-cluster=${etcd.initialCluster}`,
            `--initial-advertise-peer-urls=${old.peerUrl}`,
          ],
          { stdio: "ignore" },
        );
        etcd.restart(old);
        await etcd.awaitHealthy();
        for (const key of ["a", "b"]) await from.kv.put(key, "past the old revision");
        cluster.restart(cluster.member(0));
        await until("etcd was examined", 60_000, async () => {
          assert.deepEqual(await from.maintenance.alarms(), []);
          return /does not seem to be the one/.test((await followStatus(to)).problem);
        });
      });
    });

  it("keeps a lease alive after the switch for as long as its client renews it at the etcd", async () => {
    await withEtcd(1, async ({ from, follow }) => {
      const [, to] = await follow({});
      let isHeld = true;
      const [held, left] = await Promise.all([from.leases.grant(5), from.leases.grant(10)]);
      const holding = (async () => {
        for (; isHeld; await sleep(500)) await from.leases.keepAliveOnce(held.id);
      })();
      try {
        await from.kv.put("lock", "held", { lease: held.id });
        await from.kv.put("left", "behind", { lease: left.id });
        assert.match((await switchTo(to)).warnings.join(), /Stop the etcd/);
        await until(
          "the longer lease ends",
          90_000,
          async () => (await to.kv.get("left")) === null,
        );
        assert.equal((await to.kv.get("lock"))?.text, "held");
      } finally {
        isHeld = false;
        await holding;
      }
      await until("the lock is free", 90_000, async () => (await to.kv.get("lock")) === null);
    });
  });

  it("says that it must be created again if it is too far behind", async () => {
    await withEtcd(1, async ({ from, follow }) => {
      for (let at = 0; at < 20; at++) await from.kv.put("k", `${at}`);
      const meanwhile = async () => {
        for (let at = 0; at < 20; at++) await from.kv.put("k", `${at}`);
        await from.kv.compact((await from.kv.range("k")).revision);
      };
      const [, to] = await follow({ meanwhile });
      await until("the status says it", 30_000, async () => (await followStatus(to)).needsSeed);
      const { problem } = await followStatus(to);
      assert.match(problem, /has compacted revision 22, .* create this cluster again/);
    });
  });

  it("never gets a part of the transaction at which the etcd has compacted", async () => {
    await withEtcd(1, async ({ from, follow }) => {
      await from.kv.put("deleted", "soon");
      const meanwhile = async () => {
        const { revision } = await from.kv
          .txn()
          .do(op.put("k", "v"), op.delete("deleted"))
          .commit();
        await from.kv.compact(revision, { physical: true });
      };
      const [, to] = await follow({ meanwhile });
      await until("it has the transaction, or says that it cannot", 60_000, async () => {
        const { needsSeed, header } = await followStatus(to);
        return needsSeed || header.revision === 3;
      });
      const { rows } = await to.kv.getAll({ prefix: "" }, { serializable: true });
      assert.equal(rows.length, 1);
    });
  });

  it("has its users and roles, also those that change later, and follows it as a user", async () => {
    await withEtcd(1, async ({ etcd, from, follow }) => {
      await from.auth.addUser("root", "secret");
      await from.auth.grantRole("root", "root");
      await from.auth.addRole("reader");
      await from.auth.grantPermission("reader", "read", { prefix: "a" });
      await from.kv.put("a", "visible");
      const passwordFile = join(etcd.folder, "password");
      writeFileSync(passwordFile, "secret\n");
      const [cluster, to] = await follow({
        flags: ["--follow-user=root", `--follow-password-file=${passwordFile}`],
      });
      assert.deepEqual(await to.auth.rolesOf("root"), ["root"]);
      assert.deepEqual(await to.auth.roles(), ["reader"]);
      // etcd 3.4 does not tell when users change.
      const isOld = await from.auth.status().then(
        () => false,
        () => true,
      );
      if (isOld) return;
      await from.auth.enable();
      const asUser = (of, name, password) =>
        new Client({
          endpoints: of.members.map((each) => each.clientUrl),
          user: { name, password },
        });
      await using fromRoot = asUser(etcd, "root", "secret");
      await fromRoot.auth.addUser("ann", "old");
      await fromRoot.auth.grantRole("ann", "reader");
      await fromRoot.auth.changePassword("ann", "new");
      await fromRoot.kv.put("b", "hidden");
      await using toAnn = asUser(cluster, "ann", "new");
      await until("ann can log in, but not read all", 60_000, async () =>
        toAnn.kv.get("b").then(
          () => false,
          ({ message }) => /permission denied/.test(message),
        ),
      );
      assert.equal((await toAnn.kv.get("a")).text, "visible");
      await using toRoot = asUser(cluster, "root", "secret");
      await awaitEqual(fromRoot, toRoot);
      await switchTo(toRoot);
      await toRoot.kv.put("b", "taken over");
    });
  });
});

function text(_, value) {
  return typeof value === "bigint" ? value.toString() : value;
}
