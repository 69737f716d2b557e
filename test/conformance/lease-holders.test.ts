/** Leases, locks and watchers of etcd, and in cases that take longer. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Holders } from "../../src/api/gen/methods.ts";
import { readEndedLeases, readLeases } from "../../src/reports/leases.ts";
import { readLocks } from "../../src/reports/locks.ts";
import { readWatchers } from "../../src/reports/watchers.ts";
import { LeaseUsers, LOOPBACK, SHORT_LEASES, TTL } from "../process/lease-users.ts";
import { awaitLeader } from "../support/members.ts";
import { Cluster, type ClusterOptions, type Member } from "../support/cluster.ts";
import { Pki } from "../support/tls.ts";
import { Running, tool, until } from "../support/tools.ts";
import { scratch } from "../support/fixtures/offline.ts";

async function withUsers(
  options: Omit<ClusterOptions, "flags">,
  body: (users: LeaseUsers) => Promise<void>,
): Promise<void> {
  const users = new LeaseUsers(await Cluster.start({ ...options, flags: SHORT_LEASES }));
  try {
    await body(users);
  } finally {
    await users.stop();
  }
}

async function followerOf(cluster: Cluster): Promise<Member> {
  const leader = await awaitLeader(cluster);
  return cluster.members.find((member) => member !== leader) ?? assert.fail();
}

function etcdctl({ endpoint }: Member, ...args: readonly string[]): Running {
  return new Running([tool("etcdctl"), `--endpoints=${endpoint}`, ...args]);
}

describe("holders", () => {
  it("shows the locks and leases of etcd, and says what etcd does not tell", async () => {
    await withUsers({ product: "etcd", members: 1 }, async (users) => {
      const { admin } = users;
      const { id } = await admin.leases.grant(60);
      await admin.kv.put(`vitess/locks/${id}`, "", { lease: id });
      await admin.kv.put("images/0123456789abcdef", "not a lock");
      await admin.lock("door");
      admin.lock("door").catch(() => {});
      await until(
        "a waiter is listed",
        30_000,
        async () => (await readLocks(admin)).locks[0]?.waiterCount === 1,
      );
      const { locks, gaps } = await readLocks(admin);
      assert.deepEqual(
        locks.map(({ name, holder }) => [name.text, holder.lease?.holder]),
        [
          ["door", null],
          ["vitess/locks", null],
        ],
      );
      assert.deepEqual(gaps, ["Could not get the holders of leases from m0: it runs etcd."]);
      const lease = await users.leaseOf(id);
      assert.deepEqual([lease?.ttlSeconds, lease?.keys[0]?.text], [60, `vitess/locks/${id}`]);
      assert.ok((lease?.remainingSeconds ?? 0) > 30);
      const cut = await readLeases(admin, { limit: 2 });
      assert.deepEqual([cut.leases.length, cut.total], [2, 3]);
      assert.equal((await readLocks(admin, { limit: 1 })).more, true);
      assert.match(
        (await users.ctl("lease history")).stderr,
        /^Note: Could not get ended leases from m0/,
      );
      assert.match((await users.ctl("watchers")).stderr, /^Note: Could not get watchers from m0/);
    });
  });

  it("finds etcdctl's locks by name after their clients were killed or have hung", async () => {
    await withUsers({ product: "quorate", members: 3 }, async (users) => {
      const follower = await followerOf(users.cluster);
      const [killed, hung] = ["killed", "hung"].map((name) =>
        etcdctl(follower, "lock", `--ttl=${TTL}`, name),
      ) as [Running, Running];
      await until(
        "both hold their locks",
        30_000,
        async () => (await readLocks(users.admin)).locks.length === 2,
      );
      const ids = await users.admin.leases.list();
      killed.child.kill("SIGKILL");
      hung.child.kill("SIGSTOP");
      await Promise.all(ids.map((id) => users.endOf(id))).finally(() => hung.child.kill("SIGKILL"));
      const reasons = ["killed", "hung"].map(async (name) =>
        (await readEndedLeases(users.admin, { key: Buffer.from(name) })).ended.map(
          ({ reason }) => reason,
        ),
      );
      assert.deepEqual(await Promise.all(reasons), [["disconnected"], ["clientSilent"]]);
    });
  });

  it("names a client by its certificate and sees it disconnect", async () => {
    using folder = scratch();
    const tls = new Pki(folder.path);
    await withUsers({ product: "quorate", members: 3, tls }, async (users) => {
      const client = users.connect([users.cluster.member(0)]);
      const id = await users.renewOnce(client, "key");
      client.close();
      const { reason, holder } = await users.endOf(id);
      assert.deepEqual([reason, holder?.user], ["disconnected", "client"]);
    });
  });

  for (const signal of ["SIGTERM", "SIGSTOP"] as const) {
    it(`blames a follower that has got ${signal}, not its client`, async () => {
      await withUsers({ product: "quorate", members: 3 }, async (users) => {
        const follower = await followerOf(users.cluster);
        const others = users.connect(users.cluster.members.filter((member) => member !== follower));
        const { id } = await users.keep(users.connect([follower]), "pinned");
        const request = { ids: [id], revisions: [], limit: 0 };
        const { endpoint } = await awaitLeader(users.cluster);
        await until("the leader knows the holder", 30_000, async () => {
          const { leases } = await others.call(Holders.listLeases, request, "local", { endpoint });
          return (leases[0]?.renewedUnixMs ?? 0) > 0;
        });
        follower.signal(signal);
        const { reason, faultyMember, holder } = await users.endOf(id, others);
        assert.deepEqual([reason, faultyMember], ["memberLost", follower.name]);
        assert.match(holder?.address ?? "", LOOPBACK);
      });
    });
  }

  it("keeps the client of the HTTP API connected between its renewals", async () => {
    await withUsers({ product: "quorate", members: 1 }, async (users) => {
      const { id } = await users.admin.leases.grant(2);
      const url = `${users.cluster.member(0).clientUrl}/v3/lease/keepalive`;
      await (await fetch(url, { method: "POST", body: JSON.stringify({ ID: String(id) }) })).text();
      assert.equal((await users.endOf(id)).reason, "clientSilent");
    });
  });

  it("lists first a watcher whose client does not read", async () => {
    await withUsers({ product: "quorate", members: 1 }, async (users) => {
      const { admin } = users;
      admin.watch({ from: "x", end: "z" });
      const stuck = etcdctl(users.cluster.member(0), "watch", "--prefix", "big/");
      try {
        await until("both watch", 30_000, async () => (await readWatchers(admin)).total === 2);
        stuck.child.kill("SIGSTOP");
        await until("one lags", 30_000, async () => {
          await admin.kv.put("big/key", Buffer.alloc(500_000));
          return ((await readWatchers(admin)).watchers[0]?.lagRevisions ?? 0) > 0;
        });
        const { watchers, total } = await readWatchers(admin, { limit: 1 });
        assert.deepEqual(
          [watchers.map(({ rangeText, queuedBytes }) => [rangeText, queuedBytes > 0]), total],
          [[["big/*", true]], 2],
        );
      } finally {
        stuck.child.kill("SIGKILL");
      }
    });
  });
});
