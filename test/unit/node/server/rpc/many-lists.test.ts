// @slow
import assert from "node:assert/strict";
import { it, type TestContext } from "node:test";
import { decodeRangeResponse, rangeRequest } from "../../../../../src/api/gen/kv.ts";
import { KV } from "../../../../../src/api/gen/methods.ts";
import { ConnectionShare } from "../../../../../src/grpc/connection-share.ts";
import { FrameType, MESSAGE_PREFIX_BYTES } from "../../../../../src/grpc/frame.ts";
import { FiledRows } from "../../../../../src/mvcc/filed-rows.ts";
import { connectRaw } from "../../../../process/excess/raw-requests.ts";
import { AuthMember } from "../../../../support/auth/auth-member.ts";
import { MemberClient } from "../../../../support/client.ts";
import { unaryRequest, windowUpdate } from "../../../../support/raw-client.ts";

const KEYS = 400;
const LIST = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };

async function startWithKeys(t: TestContext) {
  const member = await AuthMember.start(["--unsafe-no-fsync", "--response-budget-bytes=32000000"]);
  const client = new MemberClient(member.endpoint);
  t.after(async () => {
    client.close();
    await member.stop();
  });
  for (let from = 0; from < KEYS; from += 100) {
    const success = Array.from({ length: 100 }, (_, at) => ({
      requestPut: { key: Buffer.from(`k${from + at}`), value: Buffer.alloc(900, at) },
    }));
    await client.call("KV/Txn", { success }, 30_000);
  }
  const { machine } = member.running.member.replica;
  const { memory } = member.running.member.services;
  await machine.buffer.drain();
  return { member, client, memory };
}

it("lists of moderate size read their values once, also if they have waited for memory", async (t) => {
  const { client, memory } = await startWithKeys(t);
  const waits = t.mock.method(memory.responses, "wait");
  const postponed = t.mock.method(FiledRows.prototype, "push");
  const lists = Array.from({ length: 100 }, () => client.call("KV/Range", LIST, 60_000));
  for (const { kvs } of await Promise.all(lists)) assert.equal(kvs.length, KEYS);
  assert.ok(waits.mock.callCount() > 0, "some lists have waited");
  assert.equal(postponed.mock.callCount(), 0);
});

it("a list of moderate size that was set aside reads its values only once more, also if memory is short", async (t) => {
  const { member, memory } = await startWithKeys(t);
  const holders = t.mock.method(memory.responses, "addHolder");
  const raw = await connectRaw(member.endpoint);
  t.after(() => raw.close());
  raw.write(unaryRequest(1, KV.range.path, KV.range.encodeRequest(rangeRequest(LIST))));
  await raw.next(FrameType.data, 1);
  holders.mock.calls[0].arguments[0].setAside();
  const other = new ConnectionShare(memory.responses, { remoteAddress: "other:1" });
  other.add(memory.responses.bytesMax);
  const postponed = t.mock.method(FiledRows.prototype, "push");
  raw.write(windowUpdate(0, 2 ** 30), windowUpdate(1, 2 ** 30));
  assert.equal((await raw.trailers(1)).get("grpc-status"), "0");
  other.close();
  assert.equal(decodeRangeResponse(raw.body(1).subarray(MESSAGE_PREFIX_BYTES)).kvs.length, KEYS);
  assert.equal(postponed.mock.callCount(), 0);
});
