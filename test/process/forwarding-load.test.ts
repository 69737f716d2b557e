/** A member that forwards calls keeps only a limited amount of their requests and responses in memory. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { it } from "node:test";
import { status } from "@grpc/grpc-js";
import { scrape, valueOf } from "../support/scrape.ts";
import { Sickness } from "../support/sickness.ts";
import { until } from "../support/tools.ts";
import { counterOf, roles, stall, THREE } from "./sick-members.ts";
import { withClient } from "./support.ts";

const KEY = Buffer.from("k");
const LARGE = randomBytes(1_000_000);
const BURST = 20;
const PUTS = 45;
/** Each queue between the peer and the client may hold one or two events. */
const ON_THE_WAY_MAX = 10;

/** Runs `body` with a client of a follower whose disk stalls, and with the two healthy members. */
async function besideStall(flags, body) {
  await Sickness.use({ ...THREE, flags }, async (sickness, cluster) => {
    const [leader, sick, other] = await roles(cluster);
    await stall(sickness, sick, leader);
    await withClient(sick, (client) => body(client, [leader, other]));
    assert.ok((await counterOf(sick, "forwarded")) > 0);
  });
}

async function sentEventsOf(member) {
  return valueOf((await scrape(member.clientUrl)).get("etcd_debugging_mvcc_events_total"));
}

it("a client that stops reading a forwarded watch holds back the peer, and misses no event", async () => {
  await besideStall(["--watch-stream-bytes=1048576"], async (client, healthy) => {
    const watch = client.open("Watch/Watch").on("error", () => {});
    watch.write({ createRequest: { key: KEY } });
    await once(watch, "readable");
    assert.equal(watch.read().created, true);

    await withClient(healthy[0], async (writer) => {
      for (let puts = 1; puts <= PUTS; puts++) {
        await writer.call("KV/Put", { key: KEY, value: LARGE });
        const buffered = Math.min(puts, watch.readableHighWaterMark);
        await until("the client has the event", 60_000, () => watch.readableLength >= buffered);
      }
    });
    const [one, other] = await Promise.all(healthy.map(sentEventsOf));
    const onTheWay = one + other - watch.readableLength;
    assert.ok(onTheWay <= ON_THE_WAY_MAX, `${onTheWay} events are between the peer and the client`);

    const versions = [];
    for await (const { events } of watch.iterator({ destroyOnReturn: false })) {
      versions.push(...events.map(({ kv }) => Number(kv.version)));
      if (versions.at(-1) === PUTS) break;
    }
    watch.cancel();
    assert.deepEqual(
      versions,
      Array.from({ length: PUTS }, (_, at) => at + 1),
    );
  });
});

it("a member with too much to forward rejects calls unexecuted, and ends streams as if the connection were lost", async () => {
  await besideStall(["--proposal-budget-bytes=2097152"], async (client) => {
    const outcomes = [];
    const put = () =>
      client.call("KV/Put", { key: KEY, value: LARGE }, 60_000).then(
        () => outcomes.push("written"),
        ({ details }) => outcomes.push(details),
      );
    const REJECTED = "etcdserver: too many requests";
    await until("a put is rejected", 60_000, async () => {
      await Promise.all(Array.from({ length: BURST }, put));
      return outcomes.includes(REJECTED);
    });
    assert.deepEqual(new Set(outcomes), new Set(["written", REJECTED]));
    const { kvs } = await client.call("KV/Range", { key: KEY, keysOnly: true });
    assert.equal(Number(kvs[0].version), outcomes.filter((each) => each === "written").length);

    // etcd's Go client opens a watch again after UNAVAILABLE, but gives it up after "too many requests".
    const watch = client.open("Watch/Watch").resume();
    let failure = null;
    watch.on("error", (error) => (failure = error));
    await until("the watch ends", 60_000, () => {
      if (failure !== null) return true;
      if (watch.writableLength > 0) return false;
      for (let at = 0; at < BURST; at++) watch.write({ createRequest: { key: LARGE } });
      return false;
    });
    assert.equal(failure.code, status.UNAVAILABLE);
    await client.call("KV/Put", { key: KEY, value: LARGE }, 60_000);
  });
});
