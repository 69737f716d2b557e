/** The rows of the client library. A call that ends what another has begun shares its row. */
import { rangeRequest } from "../../../src/api/gen/kv.ts";
import { KV } from "../../../src/api/gen/methods.ts";
import type { Client, KeyRange } from "../../../src/client/client.ts";
import { LEASE, ROOT } from "./fixtures.ts";
import { call, fixed, type Row } from "./row.ts";
import { ALL, KEY, type Scene, TENTH, VERSIONED } from "./scene.ts";

const ALL_KEYS = { prefix: ALL };
const REQUEST = rangeRequest({ key: Buffer.from(ALL), rangeEnd: Buffer.from("/data0") });
const ACCOUNTS = { given: "accounts" } as const;

/** `count` returns how many keys it has read. */
function readsAll(name: string, count: (client: Client) => Promise<number>): Row {
  return call(name, async (client, { store }) => (await count(client)) === store.keys);
}

async function total<T>(items: AsyncIterable<T>, size: (item: T) => number): Promise<number> {
  let sum = 0;
  for await (const item of items) sum += size(item);
  return sum;
}

async function replay(client: Client, { library }: Scene, range: KeyRange): Promise<boolean> {
  let hasLast = false;
  // With fragments, the time that etcd takes grows with the square of the events.
  const watch = client.watch(range, { fromRevision: 1, fragments: false });
  await watch.run(({ events }) => {
    const ends = events.filter(({ row }) => row.value.length === VERSIONED.last.length);
    hasLast ||= ends.some(({ row }) => library.toText(row.value) === VERSIONED.last);
    if (hasLast) void watch.close();
  });
  return hasLast;
}

const REPLAY_ALL = call("Client.watch, Watch.run, Watch.close: all history", (client, scene) =>
  replay(client, scene, { prefix: "/" }),
);
const STATUS = call("Maintenance.status", ({ maintenance }) => maintenance.status());

const WITH_DATA: readonly Row[] = [
  call("Kv.get", ({ kv }) => kv.get(KEY)),
  call("Kv.put", ({ kv }, _, { value }) => kv.put("k", value), { given: "value" }),
  call("Kv.update", ({ kv }, _, { value }) => kv.update("k", () => value), { given: "value" }),
  call(
    "Kv.txn, Txn.commit",
    ({ kv }, { library: { op } }, { value }) =>
      kv.txn().do(op.get(KEY), op.put("k", value)).commit(),
    { given: "value" },
  ),
  readsAll("Kv.count", ({ kv }) => kv.count(ALL_KEYS)),
  readsAll("Kv.range", async ({ kv }) => (await kv.range(ALL_KEYS)).rows.length),
  readsAll("Kv.getAll", async ({ kv }) => (await kv.getAll(ALL_KEYS)).rows.length),
  readsAll("Kv.pages", ({ kv }) => total(kv.pages(ALL_KEYS), ({ rows }) => rows.length)),
  readsAll("Kv.rows", ({ kv }) => total(kv.rows(ALL_KEYS), () => 1)),
  readsAll("Kv.answer", async ({ kv }) => (await kv.answer(REQUEST)).kvs.length),
  readsAll("Kv.streamedAnswer", async ({ kv }) => (await kv.streamedAnswer(REQUEST)).kvs.length),
  readsAll(
    "Client.call",
    async (client) => (await client.call(KV.range, REQUEST, "read")).kvs.length,
  ),
  readsAll("Client.mirror, Mirror.waitFor, Mirror.close", async (client) => {
    await using mirror = await client.mirror(ALL_KEYS);
    await mirror.waitFor(mirror.revision);
    return mirror.rows.length;
  }),
  REPLAY_ALL,
  call("Client.watch: one key's versions", (client, scene) => replay(client, scene, VERSIONED.key)),
  call(
    "Log.read",
    async ({ log }) => {
      await using reader = await log.read();
      for await (const { firstIndex, entries } of reader)
        if (firstIndex + entries.length > reader.appliedIndex) return true;
      return false;
    },
    { baseline: REPLAY_ALL },
  ),
  call("Leases.list", async ({ leases }) => (await leases.list()).length > 0),
  STATUS,
  call("Maintenance.hashKv", ({ maintenance }) => maintenance.hashKv()),
  call(
    "Maintenance.snapshot",
    async ({ maintenance }, { store }) =>
      (await total(maintenance.snapshot(), ({ bytes }) => bytes.length)) >
      store.keys * store.valueBytes,
  ),
  call(
    "Kv.delete",
    async ({ kv }, { store }) => (await kv.delete({ prefix: TENTH })).deleted >= store.keys / 10,
    { given: "rewritten", changesData: true },
  ),
  call("Leases.timeToLive", ({ leases }) => leases.timeToLive(LEASE, { keys: true }), {
    given: "fullLease",
    changesData: true,
  }),
  call("Leases.revoke", ({ leases }) => leases.revoke(LEASE), {
    given: "fullLease",
    changesData: true,
  }),
  call("Kv.compact", ({ kv }, _, { rewritten }) => kv.compact(rewritten, { physical: true }), {
    given: "rewritten",
    changesData: true,
  }),
  call("Maintenance.defragment", ({ maintenance }) => maintenance.defragment(), {
    changesData: true,
  }),
];

const COORDINATION: readonly Row[] = [
  call("Leases.grant", ({ leases }) => leases.grant(5)),
  call("Leases.keepAliveOnce", ({ leases }) => leases.keepAliveOnce(LEASE), { given: "lease" }),
  call("Leases.renew", ({ leases }) => leases.renew(LEASE), { given: "lease" }),
  call("Leases.keep, KeptLease.revoke", async ({ leases }) => (await leases.keep(5)).revoke()),
  call("Leases.hold", ({ leases }) => leases.hold({ id: LEASE, ttl: 3600 }).revoke(), {
    given: "lease",
  }),
  call("Client.lock, Lock.unlock", async (client) => (await client.lock("door")).unlock()),
  call("Client.tryLock", async (client) => (await client.tryLock("door")).unlock()),
  call(
    "GuardedKv.put, GuardedKv.update, GuardedKv.delete, GuardedKv.txn",
    async (client, { library }) => {
      await using lock = await client.lock("door");
      await lock.kv.put("k", "a");
      await lock.kv.update("k", () => "b");
      await lock.kv.delete("k");
      return await lock.kv.txn().do(library.op.put("k", "c")).commit();
    },
  ),
  call("Election.campaign, Leadership.proclaim, Leadership.resign", async (client) => {
    const leadership = await client.election("chair").campaign("me");
    await leadership.proclaim("you");
    await leadership.resign();
  }),
  call("Election.leader", (client) => client.election("chair").leader(), { given: "elected" }),
  call(
    "Election.observe",
    async (client) => {
      for await (const leader of client.election("chair").observe()) return leader;
      return null;
    },
    { given: "elected" },
  ),
  call("Client.register, Registration.setValue, Registration.unregister", async (client) => {
    const registration = await client.register("service", "a");
    await registration.setValue("b");
    await registration.unregister();
  }),
  call("Watch.requestProgress", async (client) => {
    await using watch = client.watch("unused");
    await watch.started;
    watch.requestProgress();
    for await (const batch of watch) return batch;
    return null;
  }),
  call(
    "LogReader.ping, LogReader.ack, LogReader.close",
    async ({ log, maintenance }) => {
      await using reader = await log.read({ fromIndex: (await maintenance.status()).raftIndex });
      reader.ack(reader.appliedIndex);
      return await reader.ping();
    },
    { baseline: STATUS },
  ),
  call(
    "Log.keep",
    async ({ log, maintenance }) => {
      const fromIndex = (await maintenance.status()).raftIndex;
      return (await log.keep({ reader: "bench", fromIndex, forMs: 1000 })).length > 0;
    },
    { baseline: STATUS },
  ),
];

const ADMINISTRATION: readonly Row[] = [
  call("Client.sync, Client.close: a new client", async (_, scene) => {
    await using client = scene.connect();
    return await client.sync();
  }),
  call("Cluster.list", ({ cluster }) => cluster.list()),
  call("Cluster.add", ({ cluster }, _, { peerUrl }) => cluster.add([peerUrl], { learner: true }), {
    given: "peerUrl",
  }),
  call(
    "Cluster.update",
    ({ cluster }, _, { learner, peerUrl }) => cluster.update(learner, [peerUrl]),
    { given: ["learner", "peerUrl"] },
  ),
  call("Cluster.remove", ({ cluster }, _, { learner }) => cluster.remove(learner), {
    given: "learner",
  }),
  call("Cluster.promote", ({ cluster }, _, { readyLearner }) => cluster.promote(readyLearner), {
    given: "readyLearner",
  }),
  call("Maintenance.alarms", ({ maintenance }) => maintenance.alarms()),
  call("Maintenance.disarm", ({ maintenance }, { library }) =>
    maintenance.disarm({ memberId: 1n, alarm: library.AlarmType.nospace }),
  ),
  call("Maintenance.leader", ({ maintenance }) => maintenance.leader()),
  call(
    "Maintenance.moveLeader",
    ({ maintenance }, _, { follower }) => maintenance.moveLeader(follower),
    { given: "follower" },
  ),
  call(
    "Maintenance.downgrade",
    ({ maintenance }, _, { older }) => maintenance.downgrade("validate", older),
    { given: "older" },
  ),
  call("Auth.enable", ({ auth }) => auth.enable(), { given: "root" }),
  call("Auth.disable, with a login", (_, scene) => scene.connect({ user: ROOT }).auth.disable(), {
    given: "token",
  }),
  ...Object.entries({
    status: [],
    addUser: ["bob", "secret"],
    deleteUser: ["ann"],
    changePassword: ["ann", "secret"],
    users: [],
    rolesOf: ["ann"],
    grantRole: ["ann", "guest"],
    revokeRole: ["ann", "staff"],
    addRole: ["new"],
    deleteRole: ["staff"],
    roles: [],
    permissionsOf: ["staff"],
    grantPermission: ["guest", "read", "k"],
    revokePermission: ["staff", "k"],
  }).map(([method, args]) => call(`Auth.${method}`, ({ auth }) => auth[method](...args), ACCOUNTS)),
];

export const CALL_ROWS: readonly Row[] = [
  ...WITH_DATA,
  ...fixed([...COORDINATION, ...ADMINISTRATION]),
];
