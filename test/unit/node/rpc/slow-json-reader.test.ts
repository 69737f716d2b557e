// @slow
import assert from "node:assert/strict";
import { connect } from "node:http2";
import { it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { AuthMember } from "../../../support/auth/auth-member.ts";
import { MemberClient } from "../../../support/client.ts";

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
  const { responses } = member.running.member.memory;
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
