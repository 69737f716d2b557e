// @slow
import assert from "node:assert/strict";
import { it } from "node:test";
import { FiledRows } from "../../../../../src/mvcc/filed-rows.ts";
import { AuthMember } from "../../../../support/auth/auth-member.ts";
import { MemberClient } from "../../../../support/client.ts";

const KEYS = 400;

it("lists of moderate size read their values once, also if they have waited for memory", async (t) => {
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
  const waits = t.mock.method(memory.responses, "wait");
  const postponed = t.mock.method(FiledRows.prototype, "push");
  const request = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };
  const lists = Array.from({ length: 100 }, () => client.call("KV/Range", request, 60_000));
  for (const { kvs } of await Promise.all(lists)) assert.equal(kvs.length, KEYS);
  assert.ok(waits.mock.callCount() > 0, "some lists have waited");
  assert.equal(postponed.mock.callCount(), 0);
});
