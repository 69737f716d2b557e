// @slow
/** Clients that pause in the middle of a large response, or that use JSON, while memory is short. */
import assert from "node:assert/strict";
import { request } from "node:http";
import { after, before, it } from "node:test";
import {
  decodeDeleteRangeResponse,
  decodeRangeResponse,
  deleteRangeRequest,
  rangeRequest,
} from "../../../../../src/api/gen/kv.ts";
import { KV, Watch } from "../../../../../src/api/gen/methods.ts";
import { watchCreateRequest, watchRequest } from "../../../../../src/api/gen/watch.ts";
import { FrameType, MESSAGE_PREFIX_BYTES } from "../../../../../src/grpc/frame.ts";
import { connectRaw, data, headers } from "../../../../process/excess/raw-requests.ts";
import { MemberClient } from "../../../../support/client.ts";
import { until } from "../../../../support/tools.ts";
import { fillAccount } from "../../../../support/full-account.ts";
import { AuthMember } from "../../../../support/auth/auth-member.ts";
import { unaryRequest, windowUpdate } from "../../../../support/raw-client.ts";

const KEYS = 5_000;
/** Too small for value files, so a reply has all its rows in memory. Together, they exceed the response budget. */
const VALUE_BYTES = 900;

let member;
let client;

const prefix = (name) => ({ key: Buffer.from(`${name}/`), rangeEnd: Buffer.from(`${name}0`) });
const valueOf = (key) => Buffer.alloc(VALUE_BYTES, key);
const toJson = (body) =>
  JSON.stringify(body, (_, value) =>
    value?.type === "Buffer" ? Buffer.from(value.data).toString("base64") : value,
  );

async function fill(name) {
  for (let from = 0; from < KEYS; from += 125) {
    const keys = Array.from({ length: 125 }, (_, at) => Buffer.from(`${name}/${from + at}`));
    const success = keys.map((key) => ({ requestPut: { key, value: valueOf(key) } }));
    await client.call("KV/Txn", { success }, 30_000);
  }
}

function assertWhole(rows) {
  assert.equal(rows.length, KEYS);
  for (const { key, value } of rows)
    assert.ok(valueOf(Buffer.from(key, "base64")).equals(Buffer.from(value, "base64")));
}

/** Begins a call on a connection that reads only 64 KiB. */
async function begin(t, method, body) {
  const raw = await connectRaw(member.endpoint);
  t.after(() => raw.close());
  raw.write(unaryRequest(1, method.path, method.encodeRequest(body)));
  await raw.next(FrameType.data, 1);
  return raw;
}

function readRest(raw) {
  raw.write(windowUpdate(0, 2 ** 30), windowUpdate(1, 2 ** 30));
  return raw.trailers(1);
}

function post(path, body) {
  return new Promise((resolve, reject) => {
    const options = { method: "POST", agent: false };
    request(`http://${member.endpoint}/v3/${path}`, options, resolve)
      .on("error", reject)
      .end(toJson(body));
  });
}

const parse = async (response) => JSON.parse(Buffer.concat(await response.toArray()).toString());

async function compact() {
  const { header } = await client.call("KV/Put", { key: Buffer.from("x") });
  await client.call("KV/Compact", { revision: header.revision, physical: true }, 60_000);
}

function assertAllFree() {
  const { memory } = member.running.member.services;
  const { machine } = member.running.member.replica;
  const isFree = () => Object.values(memory).every(({ bytes }) => bytes === 0);
  return until("all is free", 30_000, () => isFree() && machine.store.pinCount === 0);
}

before(async () => {
  member = await AuthMember.start([
    "--unsafe-no-fsync",
    "--response-budget-bytes=2000000",
    "--proposal-budget-bytes=2000000",
    "--value-cache-bytes=0",
    "--grpc-keepalive-timeout=3s",
  ]);
  client = new MemberClient(member.endpoint);
  await fill("fixed");
});
after(async () => {
  client.close();
  await member.stop();
});

it("a paused list and a paused delete make room for others, and later get all their rows", async (t) => {
  await fill("queue");
  const list = await begin(t, KV.range, rangeRequest(prefix("queue")));
  const take = deleteRangeRequest({ ...prefix("queue"), prevKv: true });
  const remove = await begin(t, KV.deleteRange, take);
  assertWhole((await client.call("KV/Range", prefix("fixed"), 60_000)).kvs);
  for (const raw of [list, remove]) assert.equal((await readRest(raw)).get("grpc-status"), "0");
  assertWhole(decodeRangeResponse(list.body(1).subarray(MESSAGE_PREFIX_BYTES)).kvs);
  assertWhole(decodeDeleteRangeResponse(remove.body(1).subarray(MESSAGE_PREFIX_BYTES)).prevKvs);
  await assertAllFree();
});

it("a delete that is evicted for a compaction says that it was applied, with a code that no client retries", async (t) => {
  await fill("queue");
  const take = deleteRangeRequest({ ...prefix("queue"), prevKv: true });
  const remove = await begin(t, KV.deleteRange, take);
  await client.call("KV/Range", prefix("fixed"), 60_000);
  await compact();
  const trailers = await readRest(remove);
  assert.equal(trailers.get("grpc-status"), "11");
  assert.match(decodeURIComponent(trailers.get("grpc-message")), /the writes were applied/);
  await assertAllFree();
});

it("a frozen watcher of a large revision is evicted for a compaction, and is not told that it was compacted", async (t) => {
  await fill("queue");
  const raw = await connectRaw(member.endpoint);
  t.after(() => raw.close());
  const value = watchCreateRequest({ ...prefix("queue"), prevKv: true });
  const create = watchRequest({ requestUnion: { kind: "createRequest", value } });
  raw.write(headers(1, Watch.watch.path), data(1, Watch.watch.encodeRequest(create), false));
  await raw.next(FrameType.data, 1);
  await client.call("KV/DeleteRange", prefix("queue"));
  await raw.until(() => raw.body(1).length > 60_000, "the first events");
  await compact();
  assert.equal((await readRest(raw)).get("grpc-status"), "14");
  await assertAllFree();
});

it("JSON lists wait for each other, also beside one that is never read", async () => {
  const frozen = await post("kv/range", prefix("fixed"));
  const lists = Array.from({ length: 8 }, () => post("kv/range", prefix("fixed")).then(parse));
  for (const { kvs } of await Promise.all(lists)) assertWhole(kvs);
  frozen.destroy();
  await assertAllFree();
});

it("a JSON watcher gets a revision that is larger than the budget", async () => {
  await fill("queue");
  const response = await post("watch", { createRequest: { ...prefix("queue"), prevKv: true } });
  let text = "";
  response.on("data", (chunk) => (text += chunk)).on("error", () => {});
  await until("the watcher", 30_000, () => text.endsWith("\n"));
  await client.call("KV/DeleteRange", prefix("queue"));
  await until("its events", 60_000, () => text.length > 10_000 && text.endsWith("\n"));
  response.destroy();
  assertWhole(JSON.parse(text.split("\n")[1]).result.events.map((event) => event.prev_kv));
  await assertAllFree();
});

it("large JSON puts are not read before they have room, and begin in their turns", async () => {
  const { calls, requests } = member.running.member.services.memory;
  const put = { key: Buffer.from("large"), value: Buffer.alloc(700_000) };
  const [releaseRequests, releaseCalls] = [fillAccount(requests), fillAccount(calls)];
  const bytesBefore = requests.bytes;
  const puts = Array.from({ length: 20 }, () => post("kv/put", put));
  await until("all wait to be read", 30_000, () => requests.waitingCount === puts.length);
  assert.ok(requests.bytes - bytesBefore < 2_000_000);
  releaseRequests();
  await until("all wait to begin", 30_000, () => calls.waitingCount === puts.length);
  releaseCalls();
  for (const response of await Promise.all(puts)) assert.equal(response.resume().statusCode, 200);
  await assertAllFree();
});

it("lists that turn out larger than expected do not wait for their own reservations", async () => {
  for (let at = 0; at < 3; at++)
    await client.call("KV/Put", { key: Buffer.from(`big/${at}`), value: Buffer.alloc(1e6, at) });
  // This row must be read from LevelDB, so the lists wait for the disk.
  await client.call("KV/Put", { key: Buffer.from("big/small") });
  await member.running.member.replica.machine.buffer.drain();
  const { responses } = member.running.member.services.memory;
  const release = fillAccount(responses);
  const lists = Array.from({ length: 20 }, () => client.call("KV/Range", prefix("big"), 30_000));
  await until("all wait for the budget", 15_000, () => responses.waitingCount === lists.length);
  release();
  for (const { count } of await Promise.all(lists)) assert.equal(count, "4");
  await assertAllFree();
});

for (const [what, path, body] of [
  ["gets", "kv/range", { key: Buffer.from("value/") }],
  ["lists", "kv/range", prefix("value")],
  ["transactions", "kv/txn", { success: [{ requestRange: { key: Buffer.from("value/") } }] }],
] as const) {
  it(`JSON ${what} of one large value on many connections count while they are sent`, async (t) => {
    const { unsent } = member.running.member.services.memory;
    const value = Buffer.alloc(1_400_001, "abcdefg");
    await client.call("KV/Put", { key: Buffer.from("value/"), value });
    const add = unsent.add.bind(unsent);
    let mostBytes = 0;
    t.mock.method(unsent, "add", (bytes) => {
      add(bytes);
      mostBytes = Math.max(mostBytes, unsent.bytes);
    });
    const read = async () => {
      const reply = await parse(await post(path, body));
      const { kvs } = reply.responses?.[0].response_range ?? reply;
      assert.ok(value.equals(Buffer.from(kvs[0].value, "base64")));
    };
    await Promise.all(Array.from({ length: 60 }, read));
    assert.ok(mostBytes > value.length && mostBytes < unsent.bytesMax, `${mostBytes} bytes`);
    await assertAllFree();
  });
}
