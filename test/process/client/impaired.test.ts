/** The client library leaves an impaired member if it has another one, and has its calls forwarded otherwise. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { rangeRequest } from "../../../src/api/gen/kv.ts";
import { Client } from "../../../src/client/client.ts";
import type { Watch } from "../../../src/client/watch.ts";
import { Cluster, type Member, refusingEndpoint } from "../../support/cluster.ts";
import type { Bout } from "../../support/faults.ts";
import { scrape, valueOf } from "../../support/scrape.ts";
import { Sickness } from "../../support/sickness.ts";
import { until } from "../../support/tools.ts";
import { counterOf } from "../sick-members.ts";
import { awaitLeader, idOf } from "../../support/members.ts";

const THREE = { product: "quorate", members: 3 } as const;
const PATIENCE_MS = 60_000;

/** No attempt times out before its call, so timeouts cannot move this client. */
function clientOf(...members: readonly { readonly endpoint: string }[]): Client {
  const endpoints = members.map(({ endpoint }) => endpoint);
  return new Client({ endpoints, timeoutMs: PATIENCE_MS, attemptTimeoutMs: PATIENCE_MS });
}

async function roles(cluster: Cluster): Promise<{ leader: Member; sick: Member }> {
  const leader = await awaitLeader(cluster);
  return { leader, sick: cluster.member(leader === cluster.member(0) ? 1 : 0) };
}

async function impair(sickness: Sickness, sick: Member, writer: Client, ms: number): Promise<Bout> {
  const bout = sickness.begin(sick, { kind: "writes", ms });
  const isImpaired = async (): Promise<boolean> => {
    await writer.kv.put("nudge", "");
    const metric = (await scrape(sick.clientUrl)).get("quorate_server_impaired");
    return valueOf(metric, { cause: "disk" }) === 1;
  };
  await until(`${sick.name} is impaired`, PATIENCE_MS, isImpaired, 200);
  return bout;
}

/** Waits until the member has begun at least `started` streams of the method, of which `open` have not ended. */
async function awaitStreams(
  member: Member,
  method: string,
  started: number,
  open: number,
): Promise<void> {
  const isSo = async (): Promise<boolean> => {
    const metrics = await scrape(member.clientUrl);
    const count = (state: string): number =>
      (metrics.get(`grpc_server_${state}_total`)?.samples ?? [])
        .filter(({ labels }) => labels.get("grpc_method") === method)
        .reduce((sum, { value }) => sum + value, 0);
    return count("started") >= started && count("started") - count("handled") === open;
  };
  await until(`${member.name} has ${open} streams of ${method}`, PATIENCE_MS, isSo, 200);
}

async function connect(client: Client, members: readonly Member[]): Promise<void> {
  client.setEndpoints(members.map(({ endpoint }) => endpoint));
  for (const { endpoint } of members) await client.maintenance.status({ endpoint });
}

async function answerer(
  client: Client,
  options: { endpoint?: string; timeoutMs?: number } = {},
): Promise<string> {
  const { header } = await client.kv.answer(rangeRequest({ key: Buffer.from("k") }), options);
  return String(header?.memberId);
}

/** Reads up to this version of a key, and closes the watch. */
async function versionsOf(watch: Watch, last: number): Promise<number[]> {
  const versions: number[] = [];
  for await (const { events } of watch) {
    assert.notEqual(events.length, 0, "it has not asked for progress");
    versions.push(...events.map(({ row }) => row.version));
    if (versions.includes(last)) break;
  }
  return versions;
}

it("calls leave a member whose disk stalls and return when it recovers, while watches and renewals go on", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const { leader, sick } = await roles(cluster);
    const sickId = await idOf(sick);
    using down = await refusingEndpoint();
    await using writer = clientOf(leader);
    await using caller = clientOf(sick);
    await using listener = clientOf(sick, down);
    const watch = listener.watch("k");
    await watch.started;
    const lease = await listener.leases.keep(30);
    await awaitStreams(sick, "LeaseKeepAlive", 1, 1);
    // The watch could not resume where it began.
    for (const key of ["a", "b", "c"]) await caller.kv.put(key, "");
    await caller.kv.compact(4);
    for (const client of [listener, caller]) await connect(client, cluster.members);

    const bout = await impair(sickness, sick, writer, Infinity);
    const versions = [1, 2, 3, 4, 5, 6];
    await Promise.all(versions.map(() => caller.kv.put("k", "")));
    assert.deepEqual(await versionsOf(watch, 6), versions);
    await using reader = clientOf(sick);
    await connect(reader, cluster.members);
    for (const _ of versions) assert.notEqual(await answerer(reader), sickId);
    const isRenewed = async (): Promise<boolean> => {
      const before = await writer.leases.timeToLive(lease.id);
      await sleep(500);
      return (await writer.leases.timeToLive(lease.id)).ttl > before.ttl;
    };
    await until("the lease is renewed", PATIENCE_MS, isRenewed, 0);
    assert.equal(lease.lost.aborted, false);

    bout.end();
    await until("calls return", PATIENCE_MS, async () => (await answerer(caller)) === sickId);
    assert.equal((await caller.kv.get("k"))?.version, 6, "each write was applied once");
  });
});

it("an impaired member answers calls that name it, and forwards those of a client without another member", async () => {
  await Sickness.use(THREE, async (sickness, cluster) => {
    const { leader, sick } = await roles(cluster);
    const sickId = await idOf(sick);
    using down = await refusingEndpoint();
    await using writer = clientOf(leader);
    await using alone = clientOf(sick);
    await using naming = clientOf(sick);
    await using stranded = clientOf(sick, down);
    await connect(naming, cluster.members);
    const { endpoint } = sick;
    const watches = [alone.watch("k"), naming.watch("k", { endpoint })];
    await Promise.all(watches.map(({ started }) => started));
    await impair(sickness, sick, writer, 600);

    for (const client of [alone, stranded]) {
      await client.kv.put("k", "");
      assert.notEqual(await answerer(client), sickId);
    }
    assert.equal(await answerer(naming, { endpoint }), sickId);
    for (const watch of watches) assert.deepEqual(await versionsOf(watch, 2), [1, 2]);
    await awaitStreams(sick, "Watch", 2, 0);
    assert.equal(await counterOf(sick, "redirected"), 0);
  });
});

it("a watch that has to move does not fail at a learner", async () => {
  await using cluster = await Cluster.start({ product: "quorate", members: 1 });
  await using client = clientOf(cluster.member(0));
  const learner = await cluster.prepareMember();
  await client.cluster.add([learner.peerUrl], { learner: true });
  cluster.join(learner);
  await client.kv.get("k", { endpoint: learner.endpoint, serializable: true });
  const watch = client.watch("k");
  await watch.started;
  client.setEndpoints([learner.endpoint]);
  await awaitStreams(learner, "Watch", 1, 0);
  await connect(client, cluster.members);
  await client.kv.put("k", "");
  assert.deepEqual(await versionsOf(watch, 1), [1]);
});
