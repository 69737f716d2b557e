// @slow
/** KV.RangeStream during writes, and with clients that do not read. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { type Fields, MemberClient, pauseAfterFirst } from "../../../../support/client.ts";
import { until } from "../../../../support/tools.ts";
import { AuthMember } from "../../../../support/auth/auth-member.ts";

const KEYS = 2_000;
const VALUE_BYTES = 4_000;
const ALL = { key: Buffer.from("k"), rangeEnd: Buffer.from("l") };
/** With the full queue of a single stream, so many streams would exceed the budget. */
const UNREAD_STREAMS = 100;

interface Answer {
  readonly header: { readonly revision: string } | null;
  readonly kvs: readonly { readonly key: Buffer; readonly value: Buffer }[];
  readonly count: string;
}

let member: AuthMember;
let client: MemberClient;

async function fill(value: number): Promise<void> {
  for (let from = 0; from < KEYS; from += 100) {
    const success = Array.from({ length: 100 }, (_, at) => ({
      requestPut: {
        key: Buffer.from(`k${String(from + at).padStart(5, "0")}`),
        value: Buffer.alloc(VALUE_BYTES, value),
      },
    }));
    await client.call("KV/Txn", { success }, 30_000);
  }
}

/** Opens a stream, reads its first message, and then stops reading. */
async function openUnread(): Promise<{ cancel(): void; resume(): void }> {
  const stream = client.open("KV/RangeStream");
  stream.end(ALL);
  await pauseAfterFirst(stream);
  return stream;
}

before(async () => {
  member = await AuthMember.start(["--unsafe-no-fsync", "--response-budget-bytes=33554432"]);
  client = new MemberClient(member.endpoint);
  await fill(1);
});
after(async () => {
  client.close();
  await member.stop();
});

describe("RangeStream", () => {
  it("reads all rows at the revision at which it started", async () => {
    const began = member.running.member.replica.machine.store.revision;
    const stream = client.open("KV/RangeStream");
    stream.end(ALL);
    const answers: Answer[] = [];
    for await (const message of stream as AsyncIterable<Fields>) {
      if (answers.length === 0) await fill(2);
      answers.push(message["rangeResponse"] as Answer);
    }
    const rows = answers.flatMap(({ kvs }) => [...kvs]);
    assert.equal(rows.length, KEYS);
    assert.ok(rows.every(({ value }) => value[0] === 1));
    const [last, ...earlier] = answers.toReversed();
    assert.equal(last?.header?.revision, String(began));
    assert.equal(last?.count, String(KEYS));
    assert.ok(earlier.every(({ header, count }) => header === null && count === "0"));
  });

  it("goes on for a client that has paused", async () => {
    const { readAhead } = member.running.member.services.memory;
    const stream = client.open("KV/RangeStream");
    stream.end(ALL);
    let rows = 0;
    let paused = false;
    for await (const message of stream as AsyncIterable<Fields>) {
      rows += (message["rangeResponse"] as Answer).kvs.length;
      if (rows < KEYS / 4 || paused) continue;
      paused = true;
      await until("rows are read ahead", 10_000, () => readAhead.bytes > 0);
      await until("they are given up", 10_000, () => readAhead.bytes === 0);
    }
    assert.ok(paused);
    assert.equal(rows, KEYS);
  });

  it("keeps neither revisions nor much memory for clients that do not read, and serves the others", async () => {
    const { machine } = member.running.member.replica;
    const { readAhead, unsent } = member.running.member.services.memory;
    const streams = await Promise.all(Array.from({ length: UNREAD_STREAMS }, openUnread));
    await until("all streams wait", 10_000, () => machine.store.pinCount === 0);
    assert.ok(unsent.bytes > 0);
    assert.ok(unsent.bytes < 48 * 1024 * 1024, `${unsent.bytes} bytes wait`);
    await until("nothing is read ahead", 10_000, () => readAhead.bytes === 0);
    const { messages } = await client.collect("KV/RangeStream", ALL);
    const rows = messages.map((message) => (message["rangeResponse"] as Answer).kvs.length);
    assert.equal(
      rows.reduce((sum, count) => sum + count, 0),
      KEYS,
    );
    const { count } = (await client.call("KV/Range", ALL, 30_000)) as { count: string };
    assert.equal(count, String(KEYS));
    for (const stream of streams) stream.cancel();
    await until("nothing waits any more", 10_000, () => unsent.bytes === 0);
  });
});
