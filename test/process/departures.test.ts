/** A member with bad links can forward nothing. It sends its clients away, and still serves those that have no other member. */
import assert from "node:assert/strict";
import { Agent, request } from "node:http";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { rangeRequest } from "../../src/api/gen/kv.ts";
import { encodeLeaseKeepAliveRequest } from "../../src/api/gen/lease.ts";
import { Client } from "../../src/client/client.ts";
import { Balancer } from "../support/balancer.ts";
import { Cluster } from "../support/cluster.ts";
import { Sickness } from "../support/sickness.ts";
import { until } from "../support/tools.ts";
import { AGAIN, Connection, outcomeOf } from "./bare-connection.ts";
import {
  awaitImpairment,
  awaitState,
  putAt,
  watchAt,
  readiness,
  roles,
  THREE,
  VERDICT_MS,
} from "./sick-members.ts";
import { idOf, readAll, withClient } from "../support/members.ts";

const KEY = { key: Buffer.from("k") };

/** Resolves with the ID of the member that has answered a read of the JSON API, or with null after an error. */
function readJson(endpoint, agent) {
  return new Promise((resolve) => {
    const options = { method: "POST", agent };
    request(`http://${endpoint}/v3/kv/range`, options, async (response) => {
      const text = Buffer.concat(await response.toArray()).toString();
      resolve(JSON.parse(text).header?.member_id ?? null);
    })
      .on("error", () => resolve(null))
      .end('{"key":"aw=="}');
  });
}

for (const [state, fault] of [
  ["cutOff", { kind: "cut" }],
  ["slow", { kind: "late", ms: 200 }],
] as const)
  it(`clients of any library leave a member that is ${state}, although they have only the address of a balancer`, async (test) => {
    await Sickness.use(THREE, async (sickness, cluster) => {
      const [leader, sick, other] = await roles(cluster);
      const sickId = await idOf(sick);
      using balancer = await Balancer.start([sick, sick, sick, leader, other]);
      const agent = new Agent({ keepAlive: true });
      test.after(() => agent.destroy());
      await using own = new Client({ endpoints: [balancer.endpoint], timeoutMs: 60_000 });
      await withClient(balancer, async (plain) => {
        const answerers = async (): Promise<unknown[]> => [
          await plain.call("KV/Range", KEY).then(
            ({ header }) => header.memberId,
            () => null,
          ),
          await readJson(balancer.endpoint, agent),
          String((await own.kv.answer(rangeRequest(KEY))).header?.memberId),
        ];
        assert.deepEqual(await answerers(), [sickId, sickId, sickId]);
        const watch = own.watch("watched");
        await watch.started;
        const lease = await own.leases.keep(20);

        sickness.begin(sick, fault);
        await awaitState(sick, state);
        const haveLeft = async (): Promise<boolean> =>
          (await answerers()).every((id) => id !== null && id !== sickId);
        await until("all clients have left", 60_000, haveLeft, 200);
        await own.kv.put("watched", "");
        for await (const { events } of watch) if (events.length > 0) break;
        assert.equal(lease.lost.aborted, false);
      });
    });
  });

it("a member with slow links rejects a call of etcd's Go client once, on whichever connection it comes back", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [leader, sick, other] = await roles(cluster);
    sickness.begin(sick, { kind: "late", ms: 200 });
    // On a busy machine, the member may first blame its lack of CPU time, for which it rejects no put.
    await awaitImpairment(sick, /network/);
    await awaitState(sick, "slow");

    using alone = new Connection(sick);
    using proxied = new Connection(sick);
    const [first, second] = [await alone.put("again"), await proxied.put("again")];
    assert.deepEqual([first, second], [AGAIN, "ok"]);
    assert.equal(await alone.get(true), "ok");
    assert.equal(await alone.open("Maintenance/Status", Buffer.alloc(0)).ended, "ok");
    assert.equal(await outcomeOf((await alone.watch()).ended), "open");
    using python = new Connection(sick, { "user-agent": "grpc-python/1.70.0" });
    assert.equal(await python.put("python"), "ok");

    // Calls that do not come back have gone to another endpoint.
    let count = 0;
    await until("the member knows that the client has other endpoints", 30_000, async () => {
      for (let at = 0; at < 3; at++) assert.equal(await alone.put(`left${count++}`), AGAIN);
      await sleep(300);
      return (await alone.get(false)) === AGAIN && (await alone.get(false)) === AGAIN;
    });
    assert.deepEqual([...(await withClient(leader, readAll)).keys()], ["again", "python"]);

    await other.stop("SIGKILL");
    await until("the quorum needs it", 30_000, async () => (await readiness(sick)) === "ok");
    assert.equal(await alone.put("needed"), "ok");
  });
});

it("a member that is cut off rejects what needs a quorum, and ends watches, last those that could not resume", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [, sick] = await roles(cluster);
    using told = new Connection(sick, { hasleader: "true" });
    using untold = new Connection(sick);
    const [notified, quiet] = [await told.watch(true), await untold.watch(false, 2)];
    for (const key of ["a", "b", "c"]) await untold.put(key);
    await withClient(sick, (client) => client.call("KV/Compact", { revision: 4 }));

    sickness.begin(sick, { kind: "cut" });
    assert.match(await notified.ended, /impaired: its link/);
    assert.deepEqual(notified.revisions, [1, 4], "it can resume after the compaction");
    assert.equal(await outcomeOf(quiet.ended), "open", "it would resume at a compacted revision");
    await awaitState(sick, "cutOff");
    assert.deepEqual([await untold.put("k"), await untold.put("k")], [AGAIN, AGAIN]);
    const renewal = encodeLeaseKeepAliveRequest({ id: 1n });
    assert.equal(await untold.open("Lease/LeaseKeepAlive", renewal, false).ended, AGAIN);
    assert.equal(await (await told.watch()).ended, "refused");
    assert.deepEqual((await told.watch()).revisions, [4], "it takes a watch that has come back");
    assert.match(await quiet.ended, /impaired: its link/);
  });
});

it("a watch whose client may not resume it outlasts a short cut, and ends in a long one", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [leader, sick] = await roles(cluster);
    await withClient(sick, async (client) => {
      const { next } = await watchAt(client, { ...KEY, startRevision: 1 });
      using resuming = new Connection(sick);
      // etcd's Go client logs in before it reopens a watch, and gives the watch up if that login times out.
      using withPassword = new Connection(sick, { token: "token.1" });
      const { revisions } = await withPassword.watch(true);
      const bout = sickness.begin(sick, { kind: "cut" });
      await awaitState(sick, "cutOff");
      // Streams end in the order of their age, so the member has passed the older watch over when this one ends.
      await until("a later watch is ended", 60_000, async () =>
        /impaired/.test(await (await resuming.watch(true)).ended),
      );
      bout.end();
      await putAt(leader, "k");
      const revision = await putAt(leader, "quiet");
      assert.equal((await next()).events.length, 1);
      await until("the watch with a token has the event", 30_000, () =>
        revisions.includes(revision),
      );
      await awaitState(sick, "serving");
      sickness.begin(sick, { kind: "cut" });
      await assert.rejects(next(), /impaired: its link/);
    });
  });
});

/** Waits until the member turns a put of etcd's Go client away, also when it comes back. The client gives up early. */
async function awaitRejections(member) {
  using connection = new Connection(member, { "grpc-timeout": "500m" });
  await until(
    "the member rejects a put again and again",
    90_000,
    async () => {
      for (let attempt = 0; attempt < 6; attempt++)
        if ((await connection.put("k", 12_000)) !== AGAIN) return false;
      return true;
    },
    4_500,
  );
}

it("a restarted member that its peers cannot reach sends its clients elsewhere", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [, sick] = await roles(cluster);
    await sick.stop("SIGTERM");
    const bout = sickness.begin(sick, { kind: "cut", only: "in" });
    cluster.restart(sick);
    await awaitState(sick, "leaderless");
    await awaitRejections(sick);
    bout.end();
    await awaitState(sick, "serving");
    await putAt(sick, "k");
  });
});

it("a member whose forwarded calls are lost with all large packets sends its clients elsewhere", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [leader, sick] = await roles(cluster);
    const bout = sickness.begin(sick, { kind: "narrow", bytes: 6_000 });
    await putAt(leader, "k", Buffer.alloc(12_000));
    await awaitRejections(sick);
    bout.end();
    await awaitState(sick, "serving");
    await putAt(sick, "k");
  });
});

it("the survivor of a lost quorum sends no GOAWAY, and answers what needs no quorum, also after a restart", async () => {
  // Without the proxies of `Sickness`, connections to the dead members are refused.
  await (
    await Cluster.start(THREE)
  ).use(async (cluster) => {
    const [survivor, ...others] = await roles(cluster);
    await withClient(survivor, (client) => client.call("Lease/LeaseGrant", { ID: 7, TTL: 600 }));
    await Promise.all(others.map((member) => member.stop("SIGKILL")));
    for (const isRestarted of [false, true]) {
      await awaitState(survivor, "leaderless");
      using connection = new Connection(survivor);
      const { ended } = await connection.watch(true);
      for (
        const endMs = performance.now() + VERDICT_MS;
        performance.now() < endMs;
        await sleep(100)
      )
        assert.equal(await connection.get(true), "ok");
      assert.deepEqual([connection.goaways, await outcomeOf(ended)], [0, "open"]);
      if (isRestarted) break;
      await survivor.stop("SIGTERM");
      cluster.restart(survivor);
    }
    const { leases } = await withClient(survivor, (client) => client.call("Lease/LeaseLeases", {}));
    assert.deepEqual(leases, [{ ID: "7" }]);
  });
});

it("a member whose peers have all fallen silent asks less and less often, and answers what needs no quorum", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [, survivor] = await roles(cluster);
    sickness.begin(survivor, { kind: "cut" });
    await awaitState(survivor, "cutOff");
    using connection = new Connection(survivor);
    for (const endMs = performance.now() + 15_000; performance.now() < endMs; await sleep(100))
      assert.equal(await connection.get(true), "ok");
    // With one for each election timeout, there would be 14.
    assert.ok(connection.goaways >= 1 && connection.goaways <= 8, `${connection.goaways} GOAWAYs`);
  });
});
