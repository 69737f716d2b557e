/** Leases, locks and elections with one member, through a proxy that can break the connections. */
import assert from "node:assert/strict";
import { after, before, beforeEach, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "../../support/cluster.ts";
import { scrape, valueOf } from "../../support/scrape.ts";
import { until } from "../../support/tools.ts";
import { Client, ClientError } from "../../../src/client/client.ts";
import { QUICK } from "../../support/members.ts";
import { ScriptedMember, TcpProxy, withLibrary } from "../../support/library-clients.ts";

let cluster: Cluster;
let proxy: TcpProxy;
let client: Client;

before(async () => {
  cluster = await Cluster.start({ product: "quorate", members: 1, flags: QUICK });
  proxy = await TcpProxy.open(cluster.member(0).endpoint);
  client = new Client({ endpoints: [proxy.endpoint], attemptTimeoutMs: 1_000 });
});
after(async () => {
  client.close();
  proxy.close();
  await cluster.stop({ keep: false });
});
beforeEach(() =>
  withLibrary({ endpoints: [cluster.member(0).endpoint] }, (direct) =>
    direct.kv.delete({ prefix: "" }),
  ),
);

describe("client.leases", () => {
  it("keeps a lease although granting it took longer than its time to live", async () => {
    await client.kv.get("warm");
    proxy.silence();
    const [lease] = await Promise.all([
      client.leases.keep(3, { timeoutMs: 60_000 }),
      sleep(3_000).then(() => proxy.restore()),
    ]);
    await client.kv.get("warm");
    assert.equal(lease.lost.reason, undefined);
    await lease.revoke();
  });

  it("reports the unknown outcome of a revoke, and repeats none whose id another client may use next", async (t) => {
    const member = await ScriptedMember.start((method) =>
      method === "LeaseGrant"
        ? { header: null, id: 7n, ttl: 600, error: "" }
        : { code: 14, details: "etcdserver: request timed out" },
    );
    t.after(() => member.stop());
    await withLibrary({ endpoints: [member.endpoint], timeoutMs: 60_000 }, async ({ leases }) => {
      const named = await leases.keep(600, { id: 7n });
      await assert.rejects(named.revoke({ timeoutMs: 10_000 }), { outcomeUnknown: true });
      assert.deepEqual(member.calls, ["LeaseGrant", "LeaseRevoke"]);
      const unnamed = await leases.keep(600);
      await assert.rejects(unnamed.revoke({ timeoutMs: 200 }), { outcomeUnknown: true });
    });
  });

  it("grants, lists, renews and revokes leases", async () => {
    const { id, ttl } = await client.leases.grant(60, { id: -5n });
    assert.deepEqual([id, ttl], [-5n, 60]);
    await client.kv.put("k", "v", { lease: id });
    assert.deepEqual(await client.leases.list(), [id]);
    const time = await client.leases.timeToLive(id, { keys: true });
    assert.deepEqual([time.grantedTtl, time.keys.map(String)], [60, ["k"]]);
    assert.equal(await client.leases.keepAliveOnce(id), 60);
    await client.leases.revoke(id);
    assert.equal(await client.kv.get("k"), null);
    await assert.rejects(client.leases.keepAliveOnce(id), { code: "notFound" });
    assert.equal((await client.leases.timeToLive(id)).ttl, -1);
  });

  it("keeps leases alive through broken connections, and reports at once if another client revokes one", async () => {
    const lost: string[] = [];
    const kept = await Promise.all(
      [1, 2, 3].map((at) =>
        client.leases.keep(4, { onLost: (error) => lost.push(`${at}: ${error.code}`) }),
      ),
    );
    const end = performance.now() + 5_000;
    while (performance.now() < end) {
      await new Promise((resolve) => setTimeout(resolve, 400));
      proxy.disconnect();
    }
    assert.deepEqual(lost, []);
    const [first, second, third] = kept;
    assert.ok(first !== undefined && second !== undefined && third !== undefined);
    await withLibrary({ endpoints: [cluster.member(0).endpoint] }, (other) =>
      other.leases.revoke(second.id),
    );
    await until("the loss is reported", 30_000, () => second.lost.aborted);
    assert.deepEqual(lost, ["2: notFound"]);
    await first.revoke();
    assert.ok(first.lost.aborted);
    await third[Symbol.asyncDispose]();
    assert.deepEqual(await client.leases.list(), []);
    assert.equal(lost.length, 1, "a lease that its client revoked is not reported as lost");
  });

  it("keeps its stream if an earlier one ends that was canceled while it opened", async () => {
    const { clientUrl, endpoint } = cluster.member(0);
    const started = async (): Promise<number> => {
      const metrics = await scrape(`${clientUrl}/metrics`);
      const { samples = [] } = metrics.get("grpc_server_started_total") ?? {};
      return (
        samples.find(({ labels }) => labels.get("grpc_method") === "LeaseKeepAlive")?.value ?? 0
      );
    };
    const before = await started();
    await withLibrary({ endpoints: [endpoint] }, async (own) => {
      const first = await own.leases.grant(60);
      const second = await own.leases.grant(60);
      own.leases.hold(first).abandon();
      // Long enough to stop renewing, too short to open a stream.
      for (let at = 0; at < 20; at++) await Promise.resolve();
      own.leases.hold(second);
      await until("a stream is open", 30_000, async () => (await started()) > before);
      await new Promise((resolve) => setTimeout(resolve, 500));
      assert.ok((await started()) <= before + 2, "the canceled one and its successor");
    });
  });

  it("reports a lease as lost before it expires if no member is reachable", async () => {
    const kept = await client.leases.keep(1);
    proxy.silence();
    // Timers fire in order, so the client's comes first however busy the machine is.
    await sleep(kept.ttl * 1000 + 50);
    assert.ok(kept.lost.aborted);
    proxy.restore();
    await client.kv.get("reconnected");
  });
});

describe("client.lock", () => {
  it("has one holder at a time, in the order of the requests", async () => {
    const order: number[] = [];
    let holders = 0;
    await Promise.all(
      [0, 1, 2, 3].map(async (at) => {
        const lock = await client.lock("mutex");
        assert.equal(++holders, 1);
        order.push(lock.revision);
        assert.ok((await client.kv.get(lock.key)) !== null, String(at));
        await new Promise((resolve) => setTimeout(resolve, 20));
        holders--;
        await lock.unlock();
        assert.ok(lock.lost.aborted);
      }),
    );
    assert.deepEqual(
      order,
      order.toSorted((a, b) => a - b),
      "a later holder has a greater revision",
    );
    assert.equal(await client.kv.count({ prefix: "mutex/" }), 0);
  });

  it("is taken and released although the connection breaks during each of the two calls", async () => {
    async function interrupted<T>(call: () => Promise<T>): Promise<T> {
      // After a recent response, the client sends the call without a probe.
      await client.kv.get("warm");
      proxy.silence();
      const [result] = await Promise.all([call(), sleep(100).then(() => proxy.restore())]);
      return result;
    }
    const lock = await interrupted(() => client.lock("door"));
    assert.equal(await client.kv.count({ prefix: "door/" }), 1);
    await interrupted(() => lock.unlock());
    assert.equal(await client.kv.count({ prefix: "door/" }), 0);

    const lease = await client.leases.keep(60);
    await interrupted(() => lease.revoke());
    assert.equal((await client.leases.timeToLive(lease.id)).ttl, -1);
  });

  it("is taken by a client that was cut off while the holder left and the history was compacted", async () => {
    await withLibrary({ endpoints: [cluster.member(0).endpoint] }, async (direct) => {
      const held = await direct.lock("gate");
      const waiting = client.lock("gate");
      await until("both watch the holder's key, and the waiter its own", 30_000, async () => {
        const metrics = await scrape(cluster.member(0).clientUrl);
        return valueOf(metrics.get("etcd_debugging_mvcc_watcher_total")) === 3;
      });
      const release = proxy.hold();
      proxy.disconnect();
      await held.unlock();
      await direct.kv.put("busy", "x");
      await direct.kv.compact((await direct.kv.range("busy")).revision);
      release();
      await (await waiting).unlock();
    });
  });

  it("fails with the member's error, as a campaign does", async () => {
    const name = "x".repeat(600_000);
    await assert.rejects(client.lock(name), /request is too large/);
    await assert.rejects(client.election(name).campaign("me"), /request is too large/);
    const signal = AbortSignal.timeout(20_000);
    await assert.rejects(client.election("poll").campaign(name.repeat(4), { signal }), {
      code: "resourceExhausted",
    });
  });

  it("leaves no key behind if a waiting client gives up", async () => {
    const held = await client.lock("mutex");
    assert.equal(await client.tryLock("mutex"), null);
    const signal = AbortSignal.timeout(100);
    await assert.rejects(client.lock("mutex", { signal }));
    await until("the waiter's key is deleted", 30_000, async () => {
      return (await client.kv.count({ prefix: "mutex/" })) === 1;
    });
    await held.unlock();
    const again = await client.tryLock("mutex");
    assert.ok(again !== null);
    await again.unlock();
  });

  it("notifies its holder when it is lost", async () => {
    const held = await client.lock("mutex", { ttl: 2 });
    const [lease] = await client.leases.list();
    assert.ok(lease !== undefined);
    await client.leases.revoke(lease);
    await until("the holder is notified", 30_000, () => held.lost.aborted);
    assert.ok(held.lost.reason instanceof ClientError);
    await held.unlock();
  });
});

describe("client.election", () => {
  it("has one leader, which all clients see, and another one after it resigns", async () => {
    const election = client.election("chair");
    const seen: string[] = [];
    const controller = new AbortController();
    const watching = (async () => {
      for await (const row of election.observe({ signal: controller.signal })) seen.push(row.text);
    })();
    const first = await election.campaign("anna");
    await until("anna is seen", 30_000, () => seen.at(-1) === "anna");
    const second = election.campaign("ben");
    await first.proclaim("anna again");
    await until("the new value is seen", 30_000, () => seen.at(-1) === "anna again");
    assert.equal((await election.leader())?.text, "anna again");
    await first.resign();
    await using leadership = await second;
    assert.ok(leadership.revision > first.revision);
    await until("ben is seen", 30_000, () => seen.at(-1) === "ben");
    await assert.rejects(first.proclaim("late"), { message: "election: not leader" });
    controller.abort();
    await watching;
    assert.deepEqual(seen, ["anna", "anna again", "ben"]);
  });
});
