// @slow
/** The rows of transactions and deletes count toward the response budget, as those of ranges do. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { encodeTxnRequest, rangeRequest, txnRequest } from "../../../../../src/api/gen/kv.ts";
import { KV } from "../../../../../src/api/gen/methods.ts";
import { FrameType } from "../../../../../src/grpc/frame.ts";
import { systemScheduler } from "../../../../../node/base/runtime/scheduler.ts";
import { connectRaw } from "../../../../process/excess/raw-requests.ts";
import { MemberClient } from "../../../../support/client.ts";
import { until } from "../../../../support/tools.ts";
import { fillAccount } from "../../../../support/full-account.ts";
import { AuthMember } from "../../../../support/auth/auth-member.ts";
import { frame, type RawClient, uint32, unaryRequest } from "../../../../support/raw-client.ts";
import { op } from "../../../../support/fixtures/state-machine.ts";

const BUDGET_BYTES = 4 * 1024 * 1024;
const CANCEL = 8;
const KEYS = 3_000;
const PUT = { requestPut: { key: Buffer.from("other") } };

interface Rows {
  readonly kvs: readonly unknown[];
  readonly count: string;
  readonly more: boolean;
}
interface Txn {
  readonly responses: readonly {
    readonly responseRange?: Rows;
    readonly responsePut?: { readonly prevKv: unknown };
    readonly responseDeleteRange?: { readonly prevKvs: unknown };
    readonly responseTxn?: Txn;
  }[];
}

let member: AuthMember;
let client: MemberClient;

const under = (prefix: string) => ({
  key: Buffer.from(prefix),
  rangeEnd: Buffer.from(`${prefix}~`),
});
const txn = async (...success: object[]): Promise<Txn> =>
  (await client.call("KV/Txn", { success }, 120_000)) as Txn;
const range = async (request: object): Promise<Rows> =>
  (await client.call("KV/Range", request, 120_000)) as Rows;

/** The first value is larger than a part of a reply, and each hundredth is in a value file. */
async function fill(prefix: string, count: number): Promise<void> {
  for (let from = 0; from < count; from += 100) {
    const puts = Array.from({ length: 100 }, (_, at) => {
      const size = at > 0 ? 1_000 : from > 0 ? 10_000 : 200_000;
      return {
        requestPut: {
          key: Buffer.from(`${prefix}${from + at}`),
          value: Buffer.alloc(size, from + at),
        },
      };
    });
    await txn(...puts);
  }
  await member.running.member.replica.machine.buffer.drain();
}

/** Lists all keys on a connection whose windows stay at 64 KiB. */
async function listWithoutReading(times: number): Promise<RawClient> {
  const raw = await connectRaw(member.endpoint);
  const success = Array(times).fill(op({ kind: "requestRange", value: rangeRequest(under("k")) }));
  raw.write(unaryRequest(1, KV.txn.path, encodeTxnRequest(txnRequest({ success }))));
  return raw;
}

async function allIsFreed(): Promise<void> {
  const { machine } = member.running.member.replica;
  const { responses } = member.running.member.services.memory;
  await until("all is free", 60_000, () => responses.bytes === 0 && machine.store.pinCount === 0);
}

before(async () => {
  member = await AuthMember.start(["--unsafe-no-fsync", `--response-budget-bytes=${BUDGET_BYTES}`]);
  client = new MemberClient(member.endpoint);
  await fill("k", KEYS);
});
after(async () => {
  client.close();
  await member.stop();
});

describe("a large transaction", () => {
  it("returns the same rows as separate ranges, in every kind of operation", async () => {
    await fill("d", 300);
    const requests = [
      under("k"),
      { key: Buffer.from("missing") },
      { ...under("k"), limit: 3, sortOrder: "DESCEND", sortTarget: "MOD" },
      { ...under("k"), countOnly: true },
      ...Array.from({ length: 20 }, (_, at) => ({ key: Buffer.from(`k${at * 50}`) })),
      under("d"),
    ];
    const expected = await Promise.all(requests.map(range));
    const {
      responses: [nested, , deleted, emptied, put],
    } = await txn(
      { requestTxn: { success: requests.map((requestRange) => ({ requestRange })) } },
      PUT,
      { requestDeleteRange: { ...under("d"), prevKv: true } },
      { requestRange: under("d") },
      { requestPut: { key: Buffer.from("k0"), ignoreValue: true, prevKv: true } },
    );
    const contentOf = (rows?: Rows): unknown => [rows?.kvs, rows?.count, rows?.more];
    assert.deepEqual(
      nested?.responseTxn?.responses.map(({ responseRange }) => contentOf(responseRange)),
      expected.map(contentOf),
    );
    assert.deepEqual(deleted?.responseDeleteRange?.prevKvs, expected.at(-1)?.kvs);
    assert.deepEqual(contentOf(emptied?.responseRange), contentOf(expected[1]));
    assert.deepEqual(put?.responsePut?.prevKv, expected[0]?.kvs[0]);
    await allIsFreed();
  });

  it("is like a lone delete, which returns previous values even if the first and the last each fill a part", async () => {
    for (const count of [0, 200]) {
      await fill("e", count);
      for (const key of ["e", "ez"])
        await txn({ requestPut: { key: Buffer.from(key), value: Buffer.alloc(200_000) } });
      const { kvs } = await range(under("e"));
      const reply = await client.call("KV/DeleteRange", { ...under("e"), prevKv: true }, 120_000);
      assert.deepEqual((reply as { prevKvs: unknown }).prevKvs, kvs);
    }
    await allIsFreed();
  });

  it("waits for the budget, and then reads its own revision, although that was compacted", async () => {
    const {
      memory: { responses },
    } = member.running.member.services;
    const {
      machine: { store },
    } = member.running.member.replica;
    await fill("c", 300);
    const { kvs } = await range(under("c"));
    const old = { requestRange: { ...under("c"), revision: store.revision } };
    await fill("c", 300);
    const release = fillAccount(responses);
    const { bytes } = responses;
    const { pinCount } = store;
    const waiting = txn(old);
    await until("it waits", 60_000, () => store.pinCount > pinCount);
    await txn(PUT, { requestRange: { ...under("k1"), limit: 2 } });
    await client.call("KV/Compact", { revision: old.requestRange.revision + 3 }, 60_000);
    assert.ok(responses.bytes <= bytes);
    release();
    assert.deepEqual((await waiting).responses[0]?.responseRange?.kvs, kvs);
    await allIsFreed();
  });

  it("stops reading when its caller leaves", async ({ mock }) => {
    const { store } = member.running.member.replica.machine;
    await until("the store is idle", 60_000, () => !store.isCompacting);
    const resumed = Promise.withResolvers<void>();
    const turn = mock.method(systemScheduler, "turn", () => resumed.promise);
    const raw = await listWithoutReading(8);
    await until("it pauses", 60_000, () => store.pinCount > 0);
    raw.write(
      frame(FrameType.rstStream, 0, 1, uint32(CANCEL)),
      unaryRequest(3, KV.txn.path, Buffer.of()),
    );
    await raw.trailers(3);
    turn.mock.resetCalls();
    resumed.resolve();
    await allIsFreed();
    raw.close();
    assert.ok(turn.mock.callCount() < 8, `${turn.mock.callCount()} further turns`);
  });

  it("is served although its values do not fit into memory", async () => {
    const lists = Array<object>(15).fill({ requestRange: under("k") });
    const { kvs } = await range(under("k"));
    for (const { responseRange } of (await txn(...lists)).responses)
      assert.deepEqual(responseRange?.kvs, kvs);
    await allIsFreed();
  });

  it("fails if its keys do not fit into memory", async () => {
    const keys = Array.from({ length: 100 }, (_, at) => Buffer.from(`l${at}`.padEnd(10_000)));
    await txn(...keys.map((key) => ({ requestPut: { key } })));
    const lists = Array<object>(50).fill({ requestRange: { ...under("l"), keysOnly: true } });
    await assert.rejects(txn(...lists), /RESOURCE_EXHAUSTED.*--response-budget-bytes/);
    await allIsFreed();
  });
});

describe("puts that keep large values", () => {
  const VALUE_BYTES = 1_100_000;
  const keys = ["a", "b", "c", "d", "e"].map((key) => Buffer.from(key));
  const puts = keys.map((key) => ({ requestPut: { key, ignoreValue: true } }));
  let small: AuthMember;
  let own: MemberClient;

  before(async () => {
    small = await AuthMember.start([
      "--unsafe-no-fsync",
      "--store-buffer-bytes=2000000",
      "--proposal-budget-bytes=2000000",
    ]);
    own = new MemberClient(small.endpoint);
    for (const key of keys) await own.call("KV/Put", { key, value: Buffer.alloc(VALUE_BYTES) });
  });
  after(async () => {
    own.close();
    await small.stop();
  });

  it("may exceed the store's buffer in a transaction, but not the memory", async (t) => {
    const all = { success: [{ requestTxn: { success: puts } }] };
    await own.call("KV/Txn", all);
    t.mock.method(process, "constrainedMemory", () => 128 * 1024 * 1024 + 15_000_000);
    await own.call("KV/Txn", { success: puts.slice(1), failure: puts.slice(1) });
    await assert.rejects(
      own.call("KV/Txn", all),
      /RESOURCE_EXHAUSTED.*ignore_value would rewrite more than 5000000 bytes/,
    );
  });

  it("enter the log no faster than puts that contain the values", async (t) => {
    const { proposals } = small.running.member.replica.loop;
    const takeUnsent = proposals.takeUnsent.bind(proposals);
    const added = t.mock.method(proposals, "add").mock;
    const counts: number[] = [];
    // Holds the puts until all have arrived.
    proposals.takeUnsent = (now, admitted, term) => {
      const taken = takeUnsent(now, added.callCount() < keys.length ? "noClients" : admitted, term);
      if (taken.length > 0) counts.push(taken.length);
      return taken;
    };
    t.after(() => (proposals.takeUnsent = takeUnsent));
    await Promise.all(puts.map(({ requestPut }) => own.call("KV/Put", requestPut)));
    assert.deepEqual(counts, [1, 1, 1, 1, 1]);
  });
});
