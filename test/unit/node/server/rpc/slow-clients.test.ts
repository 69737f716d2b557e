// @slow
/** Clients on other hosts that read or upload slowly but steadily, while memory is short. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { request } from "node:http";
import { connect } from "node:http2";
import { after, before, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  decodeRangeResponse,
  rangeRequest,
  SortOrder,
  SortTarget,
} from "../../../../../src/api/gen/kv.ts";
import { KV } from "../../../../../src/api/gen/methods.ts";
import { MESSAGE_PREFIX_BYTES } from "../../../../../src/grpc/frame.ts";
import { AuthMember } from "../../../../support/auth/auth-member.ts";
import { MemberClient } from "../../../../support/client.ts";
import { message } from "../../../../support/raw-client.ts";
import { until } from "../../../../support/tools.ts";

const MIB = 1024 * 1024;
const LARGE_KEYS = 12_000;
const STEP_BYTES = 64 * 1024;
const STEP_MS = 200;
const BY_VALUE = { sortOrder: SortOrder.descend, sortTarget: SortTarget.value };

let member;
let client;

const prefix = (name) => ({ key: Buffer.from(`${name}/`), rangeEnd: Buffer.from(`${name}0`) });
/** Too small for a value file. */
const valueOf = (key) => Buffer.alloc(900, key);

async function fill(name, count, toRow = (key) => ({ key, value: valueOf(key) })) {
  for (let from = 0; from < count; from += 100) {
    const keys = Array.from({ length: 100 }, (_, at) => Buffer.from(`${name}/${from + at}`));
    const success = keys.map((key) => ({ requestPut: toRow(key) }));
    await client.call("KV/Txn", { success }, 30_000);
  }
}

function assertAllFree() {
  const { memory } = member.running.member.services;
  const { machine } = member.running.member.replica;
  const isFree = () =>
    Object.values(memory).every(({ bytes, clients }) => bytes + (clients?.size ?? 0) === 0);
  return until("all is free", 30_000, () => isFree() && machine.store.pinCount === 0);
}

function connectFrom(t, host) {
  const session = connect(`http://${member.endpoint}`, { localAddress: `127.0.0.${2 + host}` });
  t.after(() => session.destroy());
  return session;
}

/** Reads a list step by step until `finish` is called, which resolves with its rows. */
function readSlowly(session, body) {
  const headers = { ":method": "POST", ":path": KV.range.path, "content-type": "application/grpc" };
  const stream = session.request(headers).end(message(KV.range.encodeRequest(rangeRequest(body))));
  const reader = { bytes: 0, isSlow: true };
  const read = async () => {
    const chunks = [];
    for await (const chunk of stream) {
      chunks.push(chunk);
      reader.bytes += chunk.length;
      if (reader.isSlow) await sleep((STEP_MS * chunk.length) / STEP_BYTES);
    }
    return decodeRangeResponse(Buffer.concat(chunks).subarray(MESSAGE_PREFIX_BYTES)).kvs;
  };
  const rows = read();
  rows.catch(() => {});
  return Object.assign(reader, { finish: () => ((reader.isSlow = false), rows) });
}

/** Sends a put of the JSON API a little at a time until `finish` is called, which resolves with its status. */
function uploadSlowly(t, host, valueBytes) {
  const value = Buffer.alloc(valueBytes).toString("base64");
  const body = JSON.stringify({ key: btoa(`upload/${host}`), value });
  const put = request(`http://${member.endpoint}/v3/kv/put`, {
    method: "POST",
    agent: false,
    localAddress: `127.0.0.${2 + host}`,
    headers: { "content-length": body.length },
  });
  const response = once(put, "response");
  response.catch(() => {});
  let sent = 0;
  const timer = setInterval(() => put.write(body.slice(sent, (sent += 100))), STEP_MS);
  t.after(() => (clearInterval(timer), put.destroy()));
  return async () => {
    clearInterval(timer);
    put.end(body.slice(sent));
    return (await response)[0].resume().statusCode;
  };
}

before(async () => {
  const flags = [
    "--unsafe-no-fsync",
    `--response-budget-bytes=${8 * MIB}`,
    `--value-cache-bytes=${16 * MIB}`,
    "--grpc-keepalive-timeout=1h",
  ];
  member = await AuthMember.start(flags, undefined, /* memoryLimitBytes */ 192 * MIB);
  client = new MemberClient(member.endpoint);
  await fill("keys", LARGE_KEYS, (key) => ({ key: Buffer.concat([key, valueOf(key)]) }));
  await fill("large", LARGE_KEYS);
  await fill("medium", 3_000);
  await fill("small", 300);
  await member.running.member.replica.machine.buffer.drain();
});
after(async () => {
  client.close();
  await member.stop();
});

for (const [order, sorting] of Object.entries({ keys: {}, values: BY_VALUE })) {
  it(`slow readers of values in the order of ${order} keep so little that they do not wait for each other, nor others for them`, async (t) => {
    const readers = [0, 1, 2, 3].map((host) =>
      readSlowly(connectFrom(t, host), { ...prefix("large"), ...sorting }),
    );
    await until("all lists flow", 60_000, () => readers.every(({ bytes }) => bytes > 0));
    assert.equal((await client.call("KV/Range", prefix("medium"), 60_000)).kvs.length, 3_000);
    for (const { bytes } of readers) assert.ok(bytes < 3 * MIB, `${bytes} bytes came first`);
    for (const rows of await Promise.all(readers.map((reader) => reader.finish()))) {
      assert.equal(rows.length, LARGE_KEYS);
      for (const { key, value } of rows) assert.ok(valueOf(key).equals(value));
    }
    await assertAllFree();
  });
}

it("a long list leaves room for a short one on its own connection", async (t) => {
  const session = connectFrom(t, 0);
  const reader = readSlowly(session, prefix("large"));
  await until("the list flows", 60_000, () => reader.bytes > 0);
  const { responses } = member.running.member.services.memory;
  assert.ok(responses.bytes < responses.bytesMax / 3, `the list keeps ${responses.bytes} bytes`);
  assert.equal((await readSlowly(session, prefix("small")).finish()).length, 300);
  assert.ok(reader.bytes < 3 * MIB, `${reader.bytes} bytes came first`);
  assert.equal((await reader.finish()).length, LARGE_KEYS);
  await assertAllFree();
});

it("a light client's list and large answer pass a slow reader that has the whole budget", async (t) => {
  const reader = readSlowly(connectFrom(t, 0), { ...prefix("keys"), keysOnly: true });
  await until("the list flows", 60_000, () => reader.bytes > 0);
  assert.ok(member.running.member.services.memory.responses.freeBytes < 0);
  assert.equal((await client.call("KV/Range", prefix("small"), 60_000)).kvs.length, 300);
  const success = [{ requestPut: { key: Buffer.from("x") } }, { requestRange: prefix("small") }];
  const { responses } = await client.call("KV/Txn", { success }, 60_000);
  assert.equal(responses[1].responseRange.kvs.length, 300);
  assert.ok(
    member.running.member.services.memory.responses.freeBytes < 0,
    "the reader has not made room",
  );
  assert.equal((await reader.finish()).length, LARGE_KEYS);
  await assertAllFree();
});

it("slow uploads, more than fit, hold up no light client's puts, and all succeed", async (t) => {
  const { requests, calls } = member.running.member.services.memory;
  const uploads = Array.from({ length: 40 }, (_, host) => uploadSlowly(t, host, 1_100_000));
  await until("some wait", 30_000, () => requests.waitingCount + calls.waitingCount >= 25);
  for (const bytes of [300_000, 50_000, 50_000])
    await client.call("KV/Put", { key: Buffer.from("near"), value: Buffer.alloc(bytes) }, 30_000);
  assert.equal(await uploadSlowly(t, 100, 100_000)(), 200);
  assert.equal(calls.bytes, 0);
  const statuses = await Promise.all(uploads.map((finish) => finish()));
  assert.deepEqual(new Set(statuses), new Set([200]));
  await assertAllFree();
});
