/** A member that forwards calls keeps only a limited amount of their requests and responses in memory. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:http2";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { status } from "@grpc/grpc-js";
import { encodeRangeRequest, rangeRequest } from "../../src/api/gen/kv.ts";
import { encodeWatchRequest, watchCreateRequest } from "../../src/api/gen/watch.ts";
import { scrape, valueOf } from "../support/scrape.ts";
import { Sickness } from "../support/sickness.ts";
import { until } from "../support/tools.ts";
import { message } from "../support/raw-client.ts";
import { Connection } from "./bare-connection.ts";
import { counterOf, putAt, watchAt, roles, stall, CALM_THREE } from "./sick-members.ts";
import { withClient } from "../support/members.ts";

const KEY = Buffer.from("k");
const LARGE = randomBytes(1_000_000);
const SLOW_WATCHERS = "etcd_debugging_mvcc_slow_watcher_total";
const BURST = 20;
const PUTS = 45;
/** Each queue between the peer and the client may hold one or two events. */
const ON_THE_WAY_MAX = 10;

/** Runs `body` with a client of a follower whose disk stalls, and with the two healthy members. */
async function besideStall(flags, body) {
  await Sickness.use(
    { ...CALM_THREE, flags: [...CALM_THREE.flags, ...flags] },
    async (sickness, cluster) => {
      const [leader, sick, other] = await roles(cluster);
      const bout = await stall(sickness, sick, leader);
      await withClient(sick, (client) => body(client, [leader, other], sick, bout));
      assert.ok((await counterOf(sick, "forwarded")) > 0);
    },
  );
}

async function sentEventsOf(member) {
  return valueOf((await scrape(member.clientUrl)).get("etcd_debugging_mvcc_events_total"));
}

async function streamsAt(member) {
  return valueOf((await scrape(member.clientUrl)).get("etcd_debugging_mvcc_watch_stream_total"));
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

it("a client that does not read its replies waits at its own member, and holds up no other client", async () => {
  const GETS = 150;
  await besideStall([], async (client, [leader], sick) => {
    // The sick member does not know this value, so it takes each get for a short one at first.
    await putAt(leader, "k", LARGE);
    using careless = new Connection(sick);
    const request = Buffer.from(encodeRangeRequest(rangeRequest({ key: KEY })));
    const gets = Array.from({ length: GETS }, () => careless.open("KV/Range", request));
    let replies = 0;
    for (const { stream } of gets) stream.pause().once("response", () => replies++);
    await until("replies have begun", 60_000, () => replies > 0);
    for (let count = 0; count < 20; count++)
      assert.deepEqual((await client.call("KV/Range", { key: KEY })).kvs[0].value, LARGE);
    assert.ok(
      replies <= 50,
      `${replies} replies of 1 MB wait for the client, whose connection may hold 32`,
    );
    for (const { stream } of gets) stream.resume();
    assert.deepEqual(new Set(await Promise.all(gets.map(({ ended }) => ended))), new Set(["ok"]));
  });
});

it("unread watches beyond the response budget leave the peer, and continue once they are read", async () => {
  await besideStall(["--response-budget-bytes=2097152"], async (client, healthy) => {
    const watches = await Promise.all([1, 2, 3].map(() => watchAt(client, { key: KEY })));
    for (const { stream } of watches) stream.pause();
    let puts = 0;
    await until("only one watch is left at the peer", 60_000, async () => {
      await putAt(healthy[0], "k", LARGE.subarray(0, 200_000));
      return ++puts > 30 && (await streamsAt(healthy[0])) + (await streamsAt(healthy[1])) === 1;
    });
    for (const { stream, next } of watches) {
      stream.resume();
      for (let version = 0; version < puts;)
        for (const { kv } of (await next()).events) assert.equal(Number(kv.version), ++version);
    }
  });
});

it("a forwarding peer queues only a limited amount for all forwarded watches together", async () => {
  const STREAMS = 100;
  await Sickness.use(CALM_THREE, async (sickness, cluster) => {
    const [leader, sick, other] = await roles(cluster);
    await stall(sickness, sick, leader);
    await withClient(sick, async (client) => {
      const watches = await Promise.all(
        Array.from({ length: STREAMS }, () => watchAt(client, { key: KEY })),
      );
      // A member keeps its watches until it is late, and then moves them at its next heartbeat.
      await until("all streams are at one peer", 60_000, async () =>
        (await Promise.all([leader, other].map(streamsAt))).includes(STREAMS),
      );
      const forwardingPeer = (await streamsAt(leader)) > 0 ? leader : other;
      const cut = sickness.begin(sick, { kind: "cut" });
      await putAt(leader, "k", LARGE);
      await until("each watcher has the event, or waits for room", 60_000, async () => {
        const slow = (await scrape(forwardingPeer.clientUrl)).get(SLOW_WATCHERS);
        return valueOf(slow) + (await sentEventsOf(forwardingPeer)) >= STREAMS;
      });
      const sent = await sentEventsOf(forwardingPeer);
      assert.ok(sent <= 50, `${sent} events of 1 MB are queued in a connection that may hold 32`);
      cut.end();
      for (const { next } of watches) assert.deepEqual((await next()).events[0].kv.value, LARGE);
    });
  });
});

it("unread watches that fill the lane to the forwarding peer do not hold up another watch", async () => {
  await besideStall([], async (client, [leader], sick) => {
    using careless = new Connection(sick);
    const create = { kind: "createRequest", value: watchCreateRequest({ key: KEY }) } as const;
    const request = Buffer.from(encodeWatchRequest({ requestUnion: create }));
    for (let count = 0; count < 30; count++) {
      const { stream } = careless.open("Watch/Watch", request, false);
      await once(stream, "data");
      stream.pause();
    }
    const { next } = await watchAt(client, { key: Buffer.from("other") });
    for (let version = 1; version <= 8; version++) {
      await putAt(leader, "k", Buffer.alloc(1_500_000));
      await putAt(leader, "other");
      assert.equal(Number((await next()).events[0].kv.version), version);
    }
  });
});

it("a stream with a large revision comes back from the forwarding peer, and loses no watcher", async () => {
  await besideStall([], async (client, [leader, other], _sick, bout) => {
    const range = { key: Buffer.from("a/"), rangeEnd: Buffer.from("a0") };
    for (let at = 0; at < 12; at++) await putAt(leader, `a/${at}`, LARGE);
    const startRevision = (await putAt(leader, "a/last")) + 1;
    const { stream, next } = await watchAt(client, { ...range, prevKv: true, startRevision });
    stream.write({ createRequest: { key: KEY } });
    await next();
    await withClient(leader, (writer) => writer.call("KV/DeleteRange", range));
    const atPeers = async () => (await streamsAt(leader)) + (await streamsAt(other));
    await until("the stream has left the peer", 60_000, async () => (await atPeers()) === 0);
    bout.end();
    assert.equal((await next()).events.length, 13);
    await putAt(leader, "k");
    assert.deepEqual((await next()).events[0].kv.key, KEY);
  });
});

it("a member with too much to forward makes calls wait, and ends a stream only at its last limit", async () => {
  await besideStall(["--proposal-budget-bytes=2097152"], async (client, healthy) => {
    const put = () => client.call("KV/Put", { key: KEY, value: LARGE }, 60_000);
    await Promise.all(Array.from({ length: BURST }, put));
    const { kvs } = await client.call("KV/Range", { key: KEY, keysOnly: true });
    assert.equal(Number(kvs[0].version), BURST);

    // etcd's Go client opens a watch again after UNAVAILABLE, but gives it up after "too many requests".
    const watch = client.open("Watch/Watch").resume();
    let failure = null;
    watch.on("error", (error) => (failure = error));
    watch.write({ createRequest: { key: KEY } });
    await once(watch, "data");
    for (const member of healthy) member.signal("SIGSTOP");
    try {
      await until("the watch ends", 60_000, () => {
        if (failure !== null) return true;
        if (watch.writableLength > 0) return false;
        for (let at = 0; at < BURST; at++) watch.write({ createRequest: { key: LARGE } });
        return false;
      });
    } finally {
      for (const member of healthy) member.signal("SIGCONT");
    }
    assert.equal(failure.code, status.UNAVAILABLE);
    assert.match(failure.details, /too many messages of this stream/);
    await client.call("KV/Put", { key: KEY, value: LARGE }, 60_000);
  });
});

it("a client that needs long for one value of a forwarded range gets the whole range", async () => {
  const flags = ["--response-budget-bytes=4194304", "--grpc-keepalive-timeout=2s"];
  await besideStall(flags, async (client, healthy, sick) => {
    const range = { key: Buffer.from("a"), rangeEnd: Buffer.from("b") };
    await withClient(healthy[0], async (writer) => {
      for (let at = 0; at < 6; at++)
        await writer.call("KV/Put", { key: Buffer.from(`a${at}`), value: LARGE });
    });
    // From this reply, the member learns that the range is large.
    await client.call("KV/Range", range);
    const session = connect(sick.clientUrl, { settings: { initialWindowSize: 16_384 } });
    try {
      const slow = session.request({
        ":method": "POST",
        ":path": "/etcdserverpb.KV/Range",
        "content-type": "application/grpc",
        te: "trailers",
      });
      const trailers = once(slow, "trailers");
      slow.end(message(encodeRangeRequest(rangeRequest(range))));
      await once(slow, "readable");
      const waiting = client.call("KV/Range", range);
      const slowUntilMs = performance.now() + 6_000;
      while (performance.now() < slowUntilMs) {
        slow.read();
        await sleep(400);
      }
      slow.resume();
      const [{ "grpc-status": code, "grpc-message": text }] = await trailers;
      assert.equal(code, "0", text);
      assert.equal((await waiting).kvs.length, 6);
    } finally {
      session.destroy();
    }
  });
});
