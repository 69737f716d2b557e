/**
 * A member that is much slower than its peers gives up leadership, readiness, and clients. Equally slow members do not. Each kind
 * of fault occurs here once, and the simulation's `sickness` varies them.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type ClientHttp2Stream, connect, constants } from "node:http2";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  encodePutRequest,
  encodeRangeRequest,
  putRequest,
  rangeRequest,
} from "../../src/api/gen/kv.ts";
import { encodeLeaseKeepAliveRequest } from "../../src/api/gen/lease.ts";
import {
  decodeWatchResponse,
  encodeWatchRequest,
  watchCreateRequest,
} from "../../src/api/gen/watch.ts";
import type { Cluster, Member } from "../support/cluster.ts";
import { awaitFinding } from "../support/doctor.ts";
import { scrape } from "../support/scrape.ts";
import { type Fault, Sickness } from "../support/sickness.ts";
import { until } from "../support/tools.ts";
import { awaitLeader, putMany, readAll, statusFields, withClient } from "./support.ts";

const THREE = { product: "quorate", members: 3 } as const;
const STALL: Fault = { kind: "writes", ms: Infinity };
const SLOW_DISK: Fault = { kind: "writes", ms: 300 };
/** etcd's client repeats a write only after this error. */
const AGAIN = "there is no connection available";
/** Three times as long as a verdict takes. */
const VERDICT_MS = 3_000;

async function impairmentOf(member: Member): Promise<string | null> {
  const { samples = [] } = (await scrape(member.clientUrl)).get("quorate_server_impaired") ?? {};
  return samples.find(({ value }) => value === 1)?.labels.get("cause") ?? null;
}

async function awaitImpairment(member: Member, causes: RegExp): Promise<void> {
  await until(`${member.name} is impaired: ${causes}`, 30_000, async () =>
    causes.test(String(await impairmentOf(member))),
  );
}

async function readiness(member: Member): Promise<string> {
  return (await (await fetch(`${member.clientUrl}/ready`)).text()).trim();
}

async function awaitAllReady({ members }: Cluster): Promise<void> {
  for (const member of members)
    await until(`${member.name} is ready`, 30_000, async () => (await readiness(member)) === "ok");
}

/** Gives every disk something to do, without waiting for a sick one. */
function nudge(member: Member): void {
  const request = { key: Buffer.from("nudge"), value: Buffer.from("1") };
  withClient(member, (client) => client.call("KV/Put", request)).catch(() => {});
}

/** Also gives new members the time to learn that their peers are healthy, which nothing shows. */
async function roles(cluster: Cluster): Promise<[Member, Member, Member]> {
  await sleep(VERDICT_MS / 2);
  const leader = await awaitLeader(cluster);
  const [one, other] = cluster.members.filter((member) => member !== leader);
  assert.ok(one !== undefined && other !== undefined);
  return [leader, one, other];
}

/** One HTTP/2 connection that repeats nothing by itself, so that each attempt shows. */
class Connection implements Disposable {
  readonly #session;
  readonly #headers;

  constructor(member: Member, headers: Record<string, string> = {}) {
    this.#session = connect(member.clientUrl).on("error", () => {});
    this.#headers = { "user-agent": "grpc-go/1.84.0", "client-api-version": "3.7", ...headers };
  }

  /** `ended` is "refused", "ok", or the text of the error. */
  open(
    method: string,
    message: Uint8Array,
    isLast = true,
  ): { stream: ClientHttp2Stream; ended: Promise<string> } {
    const frame = Buffer.concat([Buffer.alloc(5), message]);
    frame.writeUInt32BE(message.length, 1);
    const stream = this.#session.request({
      ":method": "POST",
      ":path": `/etcdserverpb.${method}`,
      "content-type": "application/grpc",
      ...this.#headers,
    });
    const { promise: ended, resolve } = Promise.withResolvers<string>();
    const onStatus = (headers: Record<string, unknown>): void => {
      if (headers["grpc-status"] === undefined) return;
      resolve(headers["grpc-status"] === "0" ? "ok" : String(headers["grpc-message"]));
    };
    stream.on("response", onStatus).on("trailers", onStatus).resume();
    stream.on("error", (error) =>
      resolve(stream.rstCode === constants.NGHTTP2_REFUSED_STREAM ? "refused" : error.message),
    );
    stream.write(frame);
    if (isLast) stream.end();
    return { stream, ended };
  }

  put(key: string, bytes = 1): Promise<string> {
    const request = putRequest({ key: Buffer.from(key), value: Buffer.alloc(bytes) });
    return this.open("KV/Put", encodePutRequest(request)).ended;
  }

  get(serializable: boolean): Promise<string> {
    const request = rangeRequest({ key: Buffer.from("k"), serializable });
    return this.open("KV/Range", encodeRangeRequest(request)).ended;
  }

  /** Resolves once the watcher exists, or the stream has ended. `revisions` has that of each response. */
  async watch(progressNotify = false): Promise<{ ended: Promise<string>; revisions: number[] }> {
    const value = watchCreateRequest({ key: Buffer.from("quiet"), progressNotify });
    const request = encodeWatchRequest({ requestUnion: { kind: "createRequest", value } });
    const { stream, ended } = this.open("Watch/Watch", request);
    const revisions: number[] = [];
    stream.on("data", (data: Buffer) =>
      revisions.push(decodeWatchResponse(data.subarray(5)).header?.revision ?? 0),
    );
    await Promise.race([once(stream, "data").catch(() => {}), ended]);
    return { ended, revisions };
  }

  [Symbol.dispose](): void {
    this.#session.destroy();
  }
}

const stateOf = (ended: Promise<string>): Promise<string> =>
  Promise.race([ended, sleep(300, "open")]);

it("a sick leader gives up leadership and readiness, says why, and does not lead again when it has recovered", async () => {
  const cases: readonly (readonly [Fault, RegExp])[] = [
    [STALL, /disk/],
    [{ kind: "starved", runsMs: 50, everyMs: 500 }, /process/],
  ];
  await Sickness.use(THREE, async (sickness, cluster) => {
    for (const [fault, cause] of cases) {
      const [sick, healthy] = await roles(cluster);
      const bout = sickness.begin(sick, fault);
      nudge(healthy);
      await awaitImpairment(sick, cause);
      const next = await awaitLeader(cluster, sick);
      await until(`${sick.name} says why`, 30_000, async () =>
        /is impaired/.test(await readiness(sick)),
      );
      assert.equal(await readiness(next), "ok");
      bout.end();
      await awaitAllReady(cluster);
      assert.equal(await awaitLeader(cluster), next);
    }
  });
});

it("a leader whose reads stall stays responsive, and is impaired until they return", async () => {
  await Sickness.use({ ...THREE, flags: ["--value-cache-bytes=0"] }, async (sickness, cluster) => {
    const [sick] = await roles(cluster);
    await withClient(sick, async (client) => {
      const written = await putMany(client, "k", 20, 3_000);
      await client.call("Maintenance/Defragment", {}, 20_000);
      const bout = sickness.begin(sick, { kind: "reads", ms: Infinity });
      const gets = [...written.keys()].map((key) =>
        client.call("KV/Range", { key: Buffer.from(key), serializable: true }, 120_000),
      );
      await awaitImpairment(sick, /disk/);
      await awaitLeader(cluster, sick);
      await until("the member logs why", 30_000, () => /is impaired/.test(sick.logTail()));
      bout.end();
      await Promise.all(gets);
    });
    await awaitAllReady(cluster);
  });
});

it("a member whose reads have stalled for long still writes its log, and its event loop outlasts a stop", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [, sick] = await roles(cluster);
    sickness.begin(sick, { kind: "reads", ms: Infinity });
    // One hung call each second would have taken all threads of the pool by then.
    await sleep(10_000);
    sick.signal("SIGTERM");
    await until("it logs the signal", 30_000, () => /"stopping"/.test(sick.logTail()));
    await until("the stop has an outcome", 60_000, () =>
      /"stopped"|did not stop in time/.test(sick.logTail()),
    );
  });
});

it("a follower is impaired while its link to the leader is cut, and doctor names it", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [leader, sick, other] = await roles(cluster);
    const bout = sickness.begin(sick, { kind: "cut", peer: leader });
    await awaitImpairment(sick, /leaderLink/);
    await sleep(VERDICT_MS);
    const all = await Promise.all([leader, sick, other].map(impairmentOf));
    assert.deepEqual(all, [null, "leaderLink", null]);
    const args = [`--endpoints=${cluster.endpoints}`];
    const named = `${sick.name} counts as impaired`;
    await awaitFinding(args, "partition", null, ({ effect }) => effect.startsWith(named));
    bout.end();
    await awaitAllReady(cluster);
  });
});

it("equally slow members keep their leader and their clients, and so does one with the flag", async () => {
  const flagsOf = (at: number): string[] => [`--avoid-when-impaired=${at > 0}`];
  await Sickness.use({ ...THREE, flagsOf }, async (sickness, cluster) => {
    const { members } = cluster;
    const { raftTerm } = await statusFields(await awaitLeader(cluster));
    const cases: readonly (readonly [Fault, readonly Member[]])[] = [
      [SLOW_DISK, members],
      [{ kind: "reads", ms: 300 }, members],
      [SLOW_DISK, [cluster.member(0)]],
    ];
    for (const [fault, slow] of cases) {
      const bouts = slow.map((member) => sickness.begin(member, fault));
      for (const endMs = performance.now() + VERDICT_MS; performance.now() < endMs;) {
        for (const member of members) {
          using connection = new Connection(member);
          assert.equal(await connection.put("k"), "ok");
          assert.equal(await readiness(member), "ok");
        }
      }
      for (const bout of bouts) bout.end();
    }
    assert.equal((await statusFields(cluster.member(0)))["raftTerm"], raftTerm);
  });
});

it("an impaired member rejects a call of etcd's Go client once, and becomes ready again when the quorum needs it", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [leader, sick, other] = await roles(cluster);
    sickness.begin(sick, SLOW_DISK);
    nudge(leader);
    await awaitImpairment(sick, /disk/);

    using alone = new Connection(sick);
    assert.deepEqual([await alone.put("again"), await alone.put("again")], [AGAIN, "ok"]);
    assert.deepEqual([await alone.get(false), await alone.get(false)], [AGAIN, "ok"]);
    assert.equal(await alone.get(true), "ok");
    assert.equal(await alone.open("Maintenance/Status", Buffer.alloc(0)).ended, "ok");
    using python = new Connection(sick, { "user-agent": "grpc-python/1.70.0" });
    assert.equal(await python.put("python"), "ok");

    // Calls that do not come back have gone to another endpoint.
    using roaming = new Connection(sick);
    let count = 0;
    await until("the member knows that the client has other endpoints", 30_000, async () => {
      for (let at = 0; at < 3; at++) assert.equal(await roaming.put(`left${count++}`), AGAIN);
      await sleep(300);
      return (await roaming.get(false)) === AGAIN && (await roaming.get(false)) === AGAIN;
    });
    const keys = [...(await withClient(leader, readAll)).keys()];
    assert.deepEqual(keys, ["again", "nudge", "python"]);

    await other.stop("SIGKILL");
    await until("it is ready", 30_000, async () => (await readiness(sick)) === "ok");
    assert.equal(await alone.put("needed"), "ok");
  });
});

it("a member that is cut off ends the watches that can resume, and takes them back if they have nowhere to go", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [, sick] = await roles(cluster);
    using told = new Connection(sick, { hasleader: "true" });
    using untold = new Connection(sick);
    using user = new Connection(sick, { token: "any" });
    const [notified, quiet] = [await told.watch(true), await untold.watch()];
    const withToken = await user.watch(true);
    for (const key of ["a", "b", "c"]) await untold.put(key);
    await withClient(sick, (client) => client.call("KV/Compact", { revision: 4 }));

    sickness.begin(sick, { kind: "cut" });
    assert.match(await notified.ended, /impaired: its link/);
    assert.deepEqual(notified.revisions, [1, 4], "it can resume after the compaction");
    assert.equal(await (await told.watch()).ended, "refused");
    const resumed = await told.watch();
    assert.deepEqual(resumed.revisions, [4]);
    assert.equal(await resumed.ended, "etcdserver: no leader");
    assert.equal(await stateOf(quiet.ended), "open", "it would resume at a compacted revision");
    assert.equal(await stateOf(withToken.ended), "open", "its client could not log in again");
  });
});

it("a stalled member ends a watch again that has come back by chance, but no stream of renewals", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [leader, sick] = await roles(cluster);
    sickness.begin(sick, STALL);
    nudge(leader);
    await awaitImpairment(sick, /disk/);
    await sleep(VERDICT_MS);
    using connection = new Connection(sick);
    const renewal = encodeLeaseKeepAliveRequest({ id: 1n });
    const renew = (): Promise<string> =>
      connection.open("Lease/LeaseKeepAlive", renewal, false).ended;
    assert.equal(await renew(), "refused");
    const renewals = renew();
    assert.equal(await (await connection.watch(true)).ended, "refused");
    const { ended } = await connection.watch(true);
    await until("the watch has ended", 30_000, async () => /impaired/.test(await stateOf(ended)));
    assert.equal(await stateOf(renewals), "open");
  });
});

it("a leader with thin links does not wait for its backlog before another member takes over", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [sick] = await roles(cluster);
    using connection = new Connection(sick, { "user-agent": "test" });
    sickness.begin(sick, { kind: "thin", kbitPerSecond: 250 });
    // The links need a minute for these. Each message is short, so the followers keep hearing the leader.
    for (let at = 0; at < 500; at++) {
      void connection.put("backlog", 4_000);
      await sleep(2);
    }
    await awaitLeader(cluster, sick);
  });
});

it("leadership is not passed around if the load fills the links of whichever member leads", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [leader] = await roles(cluster);
    for (const member of cluster.members)
      sickness.begin(member, { kind: "thin", kbitPerSecond: 750 });
    const endMs = performance.now() + 5 * VERDICT_MS;
    const write = async (member: Member): Promise<void> => {
      using connection = new Connection(member, { "user-agent": "test" });
      while (performance.now() < endMs) await connection.put("load", 4_000);
    };
    await Promise.all(Array.from({ length: 15 }, (_, at) => write(cluster.member(at % 3))));
    const blamed = cluster.members.filter(({ logFile }) =>
      /transferring leadership/.test(readFileSync(logFile, "utf8")),
    );
    assert.deepEqual(
      blamed.map(({ name }) => name),
      [leader.name],
    );
  });
});

it("a follower does not blame its link to the leader while the load keeps that link busy", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [leader, behind] = await roles(cluster);
    // The follower falls behind, as it does when the load saturates its machine.
    sickness.begin(behind, { kind: "thin", kbitPerSecond: 80_000 });
    using connection = new Connection(leader, { "user-agent": "test" });
    for (let at = 0; at < 100; at++) await connection.put("load", 1_000_000);
    await withClient(behind, (client) =>
      client.call("KV/Range", { key: Buffer.from("k") }, 60_000),
    );
    assert.doesNotMatch(readFileSync(behind.logFile, "utf8"), /"cause":"(leaderLink|network)"/);
  });
});

it("the successor of a leader that fell silent gives up leadership if its own links turn slow", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [first] = await roles(cluster);
    first.signal("SIGSTOP");
    const second = await awaitLeader(cluster, first).finally(() => first.signal("SIGCONT"));
    sickness.begin(second, { kind: "late", ms: 200 });
    await awaitImpairment(second, /network/);
    await awaitLeader(cluster, second);
  });
});

it("the survivor of a lost quorum does not count as impaired", async () => {
  await Sickness.use(THREE, async (_, cluster) => {
    const [survivor, ...others] = await roles(cluster);
    await Promise.all(others.map((member) => member.stop("SIGKILL")));
    await sleep(VERDICT_MS);
    for (const member of others) cluster.restart(member);
    await cluster.awaitHealthy();
    await sleep(VERDICT_MS / 3);
    assert.equal(await readiness(survivor), "ok");
  });
});

it("a lease that is renewed through any member outlives a stall of the leader's disk", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const [sick, healthy] = await roles(cluster);
    const TTL = 4;
    const renew = (member: Member): Promise<void> =>
      withClient(member, async (client) => {
        const { ID } = await client.call("Lease/LeaseGrant", { TTL });
        const stream = client.open("Lease/LeaseKeepAlive").on("error", () => {});
        granted.get(member)?.resolve();
        await stalled.promise;
        // Like most clients, it waits for each answer.
        for (let count = 0; count < 2 * TTL; count++) {
          stream.write({ ID });
          const [answer] = await once(stream, "data", { signal: AbortSignal.timeout(TTL * 1000) });
          assert.equal(answer.TTL, `${TTL}`, member.name);
          await sleep(1_000);
        }
      });
    const granted = new Map(
      cluster.members.map((member) => [member, Promise.withResolvers<void>()]),
    );
    const stalled = Promise.withResolvers<void>();
    const renewing = Promise.all(cluster.members.map(renew));
    await Promise.all([...granted.values()].map(({ promise }) => promise));
    sickness.begin(sick, STALL);
    await withClient(healthy, (client) => client.call("KV/Put", { key: Buffer.from("k") }));
    stalled.resolve();
    await renewing;
  });
});
