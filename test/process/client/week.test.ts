/** One client runs through a week with outages. Its member is real, and only the client's clock is virtual. */
import assert from "node:assert/strict";
import { Duplex } from "node:stream";
import { it } from "node:test";
import { getHeapSpaceStatistics, queryObjects } from "node:v8";
import { Client } from "../../../src/client/client.ts";
import { Cluster } from "../../support/cluster.ts";
import { VirtualClock } from "../../support/virtual-clock.ts";
import { TcpProxy } from "../../support/library-clients.ts";

const MINUTE_MS = 60_000;
/** The client's times are stretched, so that a day takes a few hundred steps. */
const STEP_MS = 5 * MINUTE_MS;
const STEPS_PER_HOUR = 12;
const TIMEOUTS = { timeoutMs: 60 * MINUTE_MS, attemptTimeoutMs: 18 * MINUTE_MS };
const TTL = { ttl: 3 * 3_600 };
/** The step while the client reconnects. */
const TICK_MS = 20;

/** An application that takes its locks and leases again when it has lost them. */
async function startApplication(client: Client) {
  const mirror = await client.mirror({ prefix: "config/" });
  const registration = await client.register("services/a", "address", TTL);
  const take = async () => [
    await client.leases.keep(TTL.ttl),
    await client.leases.keep(2 * TTL.ttl),
    await client.lock("first", TTL),
    await client.lock("second", TTL),
  ];
  let held = await take();
  return {
    isHolding: () => held.every(({ lost }) => !lost.aborted),
    isCurrent: (revision: number) =>
      mirror.stale === null && mirror.revision >= revision && registration.isRegistered,
    async takeAgain() {
      for (const each of held) await each[Symbol.asyncDispose]();
      held = await take();
    },
    async work() {
      await client.kv.update("config/count", (row) => `${Number(row?.text ?? 0) + 1}`);
      await client.kv.getAll({ prefix: "config/" });
      await (await client.lock("job", TTL)).unlock();
    },
  };
}

async function idleFor(clock: VirtualClock, client: Client, hours: number): Promise<void> {
  for (let step = 0; step < hours * STEPS_PER_HOUR; step++) {
    clock.advance(STEP_MS);
    // The clock stands still during this round trip, in which the member also answers what the step has sent.
    await client.kv.get("any");
  }
}

async function liveOneDay(
  clock: VirtualClock,
  proxy: TcpProxy,
  client: Client,
  application: Awaited<ReturnType<typeof startApplication>>,
): Promise<void> {
  const recover = async (): Promise<void> => {
    await clock.run(client.kv.get("any"), TICK_MS);
    const { revision } = await clock.run(client.kv.put("config/recovered", ""), TICK_MS);
    await clock.until("it has recovered", () => application.isCurrent(revision), TICK_MS);
  };
  const runFor = async (hours: number): Promise<void> => {
    for (let hour = 0; hour < hours; hour++) {
      await application.work();
      await idleFor(clock, client, 1);
    }
    assert.ok(application.isHolding());
  };
  const failFor = async (hours: number): Promise<void> => {
    const calls: Promise<unknown>[] = [];
    const isOver = (): boolean =>
      calls.push(client.kv.get("any").catch(() => {})) > hours * STEPS_PER_HOUR;
    await clock.until("the outage ends", isOver, STEP_MS);
    proxy.restore();
    await clock.run(Promise.all(calls), TICK_MS);
  };

  proxy.disconnect();
  await recover();
  await runFor(2);
  proxy.silence();
  await failFor(1);
  await recover();
  await runFor(2);
  proxy.silence();
  await failFor(4);
  assert.ok(!application.isHolding());
  await clock.run(application.takeAgain(), TICK_MS);
  await recover();
  await runFor(15);
}

function measure(clock: VirtualClock) {
  const count = (kind: Function): number => queryObjects(kind, { format: "count" });
  const counts = { objects: count(Object), promises: count(Promise), streams: count(Duplex) };
  // Counting has collected the garbage. Compiled code grows for a long time, so it is left out.
  const spaces = getHeapSpaceStatistics().filter(
    ({ space_name }) => !/code|trusted/.test(space_name),
  );
  const heapBytes = spaces.reduce((sum, space) => sum + space.space_used_size, 0);
  return { ...counts, timers: clock.timerCount, heapBytes };
}

it("a client's heap, streams, and timers end a week with outages where they began", async (t) => {
  const cluster = await Cluster.start({ product: "quorate", members: 1 });
  t.after(() => cluster.stop({ keep: false }));
  const proxy = await TcpProxy.open(cluster.member(0).endpoint);
  using clock = new VirtualClock();
  await using client = new Client({ endpoints: [proxy.endpoint], ...TIMEOUTS });
  t.after(() => proxy.close());
  const application = await clock.run(startApplication(client), 1);

  // The first day loads and compiles the code.
  await liveOneDay(clock, proxy, client, application);
  const before = measure(clock);
  for (let day = 0; day < 6; day++) await liveOneDay(clock, proxy, client, application);
  // The last day is quiet, because an outage or a new lease may release what has piled up until then.
  await idleFor(clock, client, 24);
  assert.ok(application.isHolding());
  const after = measure(clock);
  t.diagnostic(JSON.stringify({ before, after }));

  assert.equal(after.timers, before.timers);
  // The latest error may still refer to a stream that has ended, which is two objects.
  assert.ok(after.streams <= before.streams + 4);
  // The week has 2,016 steps and 18 outages. The margins are for Node's own objects, and the bytes vary with its compiler's data.
  assert.ok(after.promises < before.promises + 20);
  assert.ok(after.objects < before.objects + 100);
  assert.ok(after.heapBytes < before.heapBytes + 2_000_000);
});
