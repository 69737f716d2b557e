// @slow
/** Lists of rows in value files, for clients that do not read. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import {
  decodeRangeResponse,
  encodeRangeRequest,
  rangeRequest,
} from "../../../../../src/api/gen/kv.ts";
import { KV } from "../../../../../src/api/gen/methods.ts";
import { FrameType, MESSAGE_PREFIX_BYTES } from "../../../../../src/grpc/frame.ts";
import { connectRaw } from "../../../../process/excess/raw-requests.ts";
import { MemberClient } from "../../../../support/client.ts";
import { until } from "../../../../support/tools.ts";
import { AuthMember } from "../../../../support/auth/auth-member.ts";
import { type RawClient, unaryRequest, windowUpdate } from "../../../../support/raw-client.ts";

const KEYS = 200;
const VALUE_BYTES = 10_000;
const BUDGET_BYTES = 4 * 1024 * 1024;
const PAGE = { key: Buffer.from("k"), rangeEnd: Buffer.from("l"), limit: 500 };

let member: AuthMember;
let client: MemberClient;

async function fill(value: number): Promise<void> {
  for (let from = 0; from < KEYS; from += 100) {
    const success = Array.from({ length: 100 }, (_, at) => ({
      requestPut: { key: Buffer.from(`k${from + at}`), value: Buffer.alloc(VALUE_BYTES, value) },
    }));
    await client.call("KV/Txn", { success }, 30_000);
  }
  await member.running.member.replica.machine.buffer.drain();
}

/** Asks for a page on a connection whose windows stay at 64 KiB. */
async function ask(): Promise<RawClient> {
  const raw = await connectRaw(member.endpoint);
  raw.write(unaryRequest(1, KV.range.path, encodeRangeRequest(rangeRequest(PAGE))));
  return raw;
}

/** Opens the windows, and checks that all rows have this value. */
async function receive(raw: RawClient, value: number): Promise<void> {
  raw.write(windowUpdate(0, 2 ** 30), windowUpdate(1, 2 ** 30));
  assert.equal((await raw.trailers(1)).get("grpc-status"), "0");
  const { kvs } = decodeRangeResponse(raw.body(1).subarray(MESSAGE_PREFIX_BYTES));
  raw.close();
  assert.equal(kvs.length, KEYS);
  assert.ok(kvs.every((row) => Buffer.alloc(VALUE_BYTES, value).equals(row.value)));
}

before(async () => {
  member = await AuthMember.start(["--unsafe-no-fsync", `--response-budget-bytes=${BUDGET_BYTES}`]);
  client = new MemberClient(member.endpoint);
});
after(async () => {
  client.close();
  await member.stop();
});

describe("a page that its client does not read", () => {
  it("takes the memory of one part, and waits for the budget with the others", async () => {
    await fill(1);
    const { machine } = member.running.member.replica;
    const { responses } = member.running.member.services.memory;
    const clients = await Promise.all(Array.from({ length: 40 }, ask));
    const begun = (): number =>
      clients.filter((raw) => raw.of(FrameType.data, 1).length > 0).length;
    const isSettled = (): boolean => begun() + responses.waitingCount === clients.length;
    await until("the client has its half of the budget", 10_000, isSettled);
    assert.ok(begun() >= 10 && responses.waitingCount > 0 && responses.bytes < 0.6 * BUDGET_BYTES);
    const { count } = (await client.call("KV/Range", { ...PAGE, limit: 2 })) as { count: string };
    assert.equal(count, String(KEYS), "a short range does not wait");
    for (const raw of clients.splice(4)) raw.close();
    await Promise.all(clients.map((raw) => receive(raw, 1)));
    await until("all is free", 10_000, () => responses.bytes + machine.store.pinCount === 0);
  });

  it("lets a compaction remove its rows, and still delivers them", async () => {
    await fill(2);
    const { machine } = member.running.member.replica;
    const { responses } = member.running.member.services.memory;
    const raw = await ask();
    await raw.next(FrameType.data, 1);
    await fill(3);
    await client.call("KV/Compact", { revision: machine.store.revision, physical: true }, 20_000);
    assert.equal(machine.store.pinCount, 0);
    await receive(raw, 2);
    assert.equal(responses.bytes, 0);
  });

  // The last test: the member cannot go on after this.
  it("is given up when its store is closed, as a snapshot from a peer does", async () => {
    await fill(4);
    const { machine } = member.running.member.replica;
    const { responses } = member.running.member.services.memory;
    const raw = await ask();
    await raw.next(FrameType.data, 1);
    assert.equal(machine.store.pinCount, 1);
    await machine.store.close();
    await until("all is free", 5_000, () => responses.bytes + machine.store.pinCount === 0);
    raw.write(windowUpdate(0, 2 ** 30), windowUpdate(1, 2 ** 30));
    assert.equal((await raw.trailers(1)).get("grpc-status"), "14");
    raw.close();
  });
});
