// @slow
/** Many unary calls on a connection whose client reads slower than it asks. */
import assert from "node:assert/strict";
import { after, before, it, type TestContext } from "node:test";
import {
  decodeTxnResponse,
  encodeTxnRequest,
  putRequest,
  rangeRequest,
  type RequestOp,
  txnRequest,
} from "../../../../../src/api/gen/kv.ts";
import { KV } from "../../../../../src/api/gen/methods.ts";
import { FrameType, MESSAGE_PREFIX_BYTES } from "../../../../../src/grpc/frame.ts";
import { BACKPRESSURE_BYTES } from "../../../../../src/grpc/limits.ts";
import { connectRaw, data, headers } from "../../../../process/excess/raw-requests.ts";
import { MemberClient } from "../../../../support/client.ts";
import { until } from "../../../../support/tools.ts";
import { AuthMember } from "../../../../support/auth/auth-member.ts";
import { frame, type RawClient, windowUpdate } from "../../../../support/raw-client.ts";

const MIB = 1024 * 1024;
const RESPONSE_BUDGET_BYTES = 4 * MIB;
const INITIAL_WINDOW_SIZE = 4;
const PUT: RequestOp = {
  request: { kind: "requestPut", value: putRequest({ key: Buffer.from("other") }) },
};

let member: AuthMember;
let client: MemberClient;

const get = (key: string): RequestOp => ({
  request: { kind: "requestRange", value: rangeRequest({ key: Buffer.from(key) }) },
});
const idsOf = (calls: number) => Array.from({ length: calls }, (_, at) => 2 * at + 1);

/** Opens a connection whose streams have no window for their replies. */
async function connectUnread(t: TestContext): Promise<RawClient> {
  const raw = await connectRaw(member.endpoint, [[INITIAL_WINDOW_SIZE, 0]]);
  t.after(() => raw.close());
  raw.write(windowUpdate(0, 2 ** 30));
  return raw;
}

function send(raw: RawClient, ids: readonly number[], success: RequestOp[]): void {
  const request = Buffer.from(encodeTxnRequest(txnRequest({ success })));
  for (const id of ids) raw.write(headers(id, KV.txn.path), data(id, request, true));
}

before(async () => {
  member = await AuthMember.start([
    "--unsafe-no-fsync",
    `--response-budget-bytes=${RESPONSE_BUDGET_BYTES}`,
    `--proposal-budget-bytes=${16 * MIB}`,
    "--grpc-keepalive-timeout=1h",
  ]);
  client = new MemberClient(member.endpoint);
});
after(async () => {
  client.close();
  await member.stop();
});

for (const valueBytes of [900_000, 100_000])
  it(`writes that return ${valueBytes} bytes keep bounded memory, and are all answered later`, async (t) => {
    const { machine } = member.running.member.replica;
    const { responses } = member.running.member.services.memory;
    const value = Buffer.alloc(valueBytes, 7);
    await client.call("KV/Put", { key: Buffer.from("large"), value }, 30_000);
    const raw = await connectUnread(t);
    const ids = idsOf(Math.ceil((1.5 * BACKPRESSURE_BYTES) / valueBytes));
    const last = machine.store.revision + ids.length;
    send(raw, ids, [get("large"), PUT]);
    await until("the writes", 60_000, () => machine.store.revision === last);
    // A reply that has not read its value yet still has its pin.
    const readBytes = (ids.length - machine.store.pinCount) * valueBytes;
    assert.ok(readBytes < BACKPRESSURE_BYTES + RESPONSE_BUDGET_BYTES, `${readBytes} bytes`);

    raw.write(...ids.map((id) => windowUpdate(id, MIB)));
    for (const id of ids) {
      assert.equal((await raw.trailers(id)).get("grpc-status"), "0");
      const [first] = decodeTxnResponse(raw.body(id).subarray(MESSAGE_PREFIX_BYTES)).responses;
      assert.ok(first.response.kind === "responseRange");
      assert.ok(value.equals(first.response.value.kvs[0].value));
    }
    assert.deepEqual([responses.bytes, machine.store.pinCount], [0, 0]);
  });

for (const [what, calls, ops] of [
  ["many operations", 700, Array.from({ length: 128 }, () => get("none"))],
  ["one operation", 10_000, [get("none")]],
] as const)
  it(`many open calls with ${what} wait on their own connection, and are all answered`, async (t) => {
    const { calls: account, requests } = member.running.member.services.memory;
    const raw = await connectUnread(t);
    const ids = idsOf(calls);
    send(raw, ids, [...ops]);
    await until("calls wait", 30_000, () => account.waitingCount > 0 && requests.bytes > 100_000);
    assert.ok(account.bytes < account.bytesMax / 2, `${account.bytes} bytes`);
    await client.call("KV/Put", { key: Buffer.from("other"), value: Buffer.alloc(MIB) }, 30_000);

    raw.write(frame(FrameType.settings, 0, 0, Buffer.of(0, INITIAL_WINDOW_SIZE, 0, 16, 0, 0)));
    assert.equal((await raw.trailers(ids.at(-1))).get("grpc-status"), "0");
    await until("all is free", 30_000, () => account.bytes + requests.bytes === 0);
    // The last call need not be answered last, and a reply that has left the member may still be on its way.
    for (const id of ids.filter((_, at) => at % 50 === 0)) await raw.next(FrameType.data, id);
  });
