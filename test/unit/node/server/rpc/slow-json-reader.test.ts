// @slow
import assert from "node:assert/strict";
import { connect } from "node:http2";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { FrameType } from "../../../../../src/grpc/frame.ts";
import { encodeFields } from "../../../../../src/grpc/hpack.ts";
import { AuthMember } from "../../../../support/auth/auth-member.ts";
import { MemberClient } from "../../../../support/client.ts";
import { frame, RawClient, windowUpdate } from "../../../../support/raw-client.ts";

const VALUE = Buffer.alloc(5_000_000, "quorate");
const KEYS = ["k1", "k2", "k3"];
/** A value then takes longer than the member's patience, and a chunk of at most 64 KiB much less. */
const SLOW_BYTES_PER_MS = 1_500;

it("a client of the JSON API may read one value for longer than a stopped client is waited for", async (t) => {
  const member = await AuthMember.start([
    "--unsafe-no-fsync",
    "--max-request-bytes=6000000",
    "--response-budget-bytes=8000000",
    "--grpc-keepalive-timeout=2s",
  ]);
  const client = new MemberClient(member.endpoint);
  const session = connect(`http://${member.endpoint}`);
  t.after(async () => {
    session.destroy();
    client.close();
    await member.stop();
  });
  for (const key of KEYS)
    await client.call("KV/Put", { key: Buffer.from(key), value: VALUE }, 30_000);
  const { responses } = member.running.member.services.memory;
  let waitedBytes = 0;
  const list = async () => {
    const stream = session.request({ ":method": "POST", ":path": "/v3/kv/range" });
    const chunks = [];
    for await (const chunk of stream.end(
      JSON.stringify({ key: btoa("k"), range_end: btoa("l") }),
    )) {
      chunks.push(chunk);
      if (responses.waitingCount === 0 || waitedBytes > 1.5 * VALUE.length) continue;
      waitedBytes += chunk.length;
      await sleep(chunk.length / SLOW_BYTES_PER_MS);
    }
    return JSON.parse(Buffer.concat(chunks).toString()).kvs;
  };
  for (const kvs of await Promise.all([list(), list()])) {
    assert.equal(kvs.length, KEYS.length);
    assert.ok(kvs.every(({ value }) => value === VALUE.toString("base64")));
  }
  assert.ok(waitedBytes > VALUE.length, "the second list has waited for the first");
});

it("lists of the JSON API may share a connection that is too slow to show each one's progress", async (t) => {
  const [END_STREAM, END_HEADERS, INITIAL_WINDOW] = [1, 4, 4];
  const member = await AuthMember.start([
    "--unsafe-no-fsync",
    "--response-budget-bytes=4000000",
    "--grpc-keepalive-timeout=1s",
  ]);
  const client = new MemberClient(member.endpoint);
  const port = Number(member.endpoint.split(":").at(-1));
  const raw = await RawClient.open(port, [[INITIAL_WINDOW, 2 ** 30]]);
  t.after(async () => {
    raw.close();
    client.close();
    await member.stop();
  });
  const value = VALUE.subarray(0, 100_000);
  for (let at = 0; at < 10; at++)
    await client.call("KV/Put", { key: Buffer.from(`k${at}`), value });
  const head = {
    ":method": "POST",
    ":scheme": "http",
    ":path": "/v3/kv/range",
    ":authority": "test",
  };
  const body = Buffer.from(JSON.stringify({ key: btoa("k"), range_end: btoa("l") }));
  const ids = Array.from({ length: 20 }, (_, at) => 2 * at + 1);
  for (const id of ids)
    raw.write(
      frame(FrameType.headers, END_HEADERS, id, encodeFields(Object.entries(head))),
      frame(FrameType.data, END_STREAM, id, body),
    );
  for (let step = 0; step < 70; step++) {
    raw.write(windowUpdate(0, 8_000));
    await sleep(100);
  }
  assert.ok(
    member.running.member.services.memory.responses.waitingCount > 0,
    "some lists have waited",
  );
  raw.write(windowUpdate(0, 2 ** 30));
  const isReset = (id) => raw.of(FrameType.rstStream, id).length > 0;
  const hasEnded = (id) => raw.of(FrameType.data, id).some(({ flags }) => flags & END_STREAM);
  await raw.until(() => ids.every((id) => isReset(id) || hasEnded(id)), "the end of all lists");
  for (const id of ids) {
    assert.ok(hasEnded(id), `the list ${id} was cut off`);
    assert.equal(JSON.parse(raw.body(id).toString()).kvs.length, 10);
  }
});
