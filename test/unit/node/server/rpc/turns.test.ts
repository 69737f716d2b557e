// @slow
/** Calls reach the member's queues with their users, their methods, and their costs. */
import assert from "node:assert/strict";
import { after, before, describe, it, type TestContext } from "node:test";
import { WINDOW_COST_MIN } from "../../../../../node/replica/consensus/write-window.ts";
import { TurnEvents } from "../../../../../node/recorder/turn-events.ts";
import { systemScheduler } from "../../../../../node/base/runtime/scheduler.ts";
import {
  compare,
  deleteRangeRequest,
  putRequest,
  type RangeRequest,
  rangeRequest,
  txnRequest,
} from "../../../../../src/api/gen/kv.ts";
import { Election, KV, Lease, Lock } from "../../../../../src/api/gen/methods.ts";
import { toKey } from "../../../../../src/base/bytes.ts";
import { Status } from "../../../../../src/grpc/service.ts";
import { STEP_SLOTS } from "../../../../../src/mvcc/range.ts";
import { Leaf } from "../../../../../src/mvcc/tree-node.ts";
import { until } from "../../../../support/tools.ts";
import { AuthMember, certified } from "../../../../support/auth/auth-member.ts";

const RITA = certified("rita");
const WALT = { ...certified("walt"), remoteAddress: "192.0.2.1:6" };
const MANY = { key: Buffer.from("right/many/"), rangeEnd: Buffer.from("right/many0") };

let member: AuthMember;

const put = (key: string, lease = 0n) => putRequest({ key: Buffer.from(key), lease });

before(async () => {
  member = await AuthMember.start();
  await member.enableWithUsers();
  await Promise.all(
    Array.from({ length: 1_000 }, (_, at) => member.ask(RITA, KV.put, put(`right/many/${at}`))),
  );
});
after(() => member.stop());

/** Reads a streamed list to its end. */
function stream(caller: typeof RITA, request: RangeRequest): Promise<void> {
  return new Promise((resolve, reject) => {
    const call = member.local.openStream(caller, KV.rangeStream.path, {
      onMessage: ({ length }) => call.consumed(length),
      onEnd: (status, text) => (status === Status.ok ? resolve() : reject(new Error(text))),
    });
    call.write(Buffer.from(KV.rangeStream.encodeRequest(request)));
    call.halfClose();
  });
}

/** Holds all clients' writes until the returned function is called. */
function fillStore({ mock }: TestContext): () => void {
  const { machine, loop } = member.running.member.replica;
  const full = mock.getter(machine.buffer, "memoryBytes", () => Infinity);
  return () => {
    full.mock.restore();
    loop.onStored();
  };
}

it("a put overtakes another user's deletes and compares of many keys", async (t) => {
  const compares = txnRequest({
    compare: [compare(MANY)],
    failure: [{ request: { kind: "requestPut", value: put("right/a") } }],
  });
  const deletes = txnRequest({
    failure: [{ request: { kind: "requestDeleteRange", value: deleteRangeRequest(MANY) } }],
  });
  // The window would otherwise grow with the speed of the machine.
  const { window } = member.running.member.replica.loop.proposals;
  t.mock.method(window, "adjust", () => {});
  window.cost = WINDOW_COST_MIN;
  for (const request of [compares, deletes]) {
    const release = fillStore(t);
    let answered = 0;
    const heavy = Array.from({ length: 100 }, () =>
      member.ask(RITA, KV.txn, request).then(() => answered++),
    );
    const light = member.ask(WALT, KV.put, put("wrong/a")).then(() => answered);
    release();
    assert.ok((await light) <= 16, `${await light} came first`);
    await Promise.all(heavy);
  }
});

it("drops a write whose caller has left, even one that takes or releases a lock", async (t) => {
  const { loop, machine } = member.running.member.replica;
  for (const id of [1n, 2n]) {
    await member.ask(RITA, Lease.leaseGrant, { id, ttl: 3_600 });
    await member.ask(RITA, KV.put, put(`right/lock/${id}`, id));
  }
  await member.ask(RITA, KV.put, put("right/plain"));
  const campaign = { name: Buffer.from("right/vote"), lease: 1n, value: Buffer.from("first") };
  const { leader } = await member.ask(RITA, Election.campaign, campaign);
  const revision = machine.store.revision;
  const release = fillStore(t);
  const leaving = new AbortController();
  const remove = (key: string) =>
    member.local.unary(
      RITA,
      KV.deleteRange,
      deleteRangeRequest({ key: Buffer.from(key) }),
      leaving.signal,
    );
  const calls = [
    remove("right/plain"),
    remove("right/lock/1"),
    member.local.unary(RITA, Lease.leaseRevoke, { id: 2n }, leaving.signal),
    member.local.unary(RITA, Lock.unlock, { key: Buffer.from("right/lock/1") }, leaving.signal),
    member.local.unary(
      RITA,
      Lock.lock,
      { name: Buffer.from("right/x"), lease: 1n },
      leaving.signal,
    ),
    member.local.unary(RITA, Election.proclaim, { leader, value: leader.key }, leaving.signal),
    member.local.unary(RITA, Election.resign, { leader }, leaving.signal),
  ];
  await until("all writes wait", 60_000, () => loop.proposals.count === calls.length);
  leaving.abort();
  await Promise.allSettled(calls);
  release();
  await until("no write waits", 60_000, () => loop.proposals.count === 0);
  assert.equal(machine.store.revision, revision);
});

it("lists take turns once their time is used up, and the recorder names the user with most", async () => {
  const { events } = member.running.member.observers;
  systemScheduler.spend(1_000);
  let answered = 0;
  const heavy = Array.from({ length: 50 }, () =>
    member
      .ask(RITA, KV.range, rangeRequest({ ...MANY, serializable: true }))
      .then(() => answered++),
  );
  const own = rangeRequest({
    key: Buffer.from("wrong/"),
    rangeEnd: Buffer.from("wrong0"),
    serializable: true,
  });
  const light = member.ask(WALT, KV.range, own).then(() => answered);
  const shares = {
    mainThread: systemScheduler.heaviest(),
    log: null,
    disk: null,
    memory: null,
    logins: null,
    handshakes: null,
  };
  const recorded = () =>
    events.list({ kinds: ["clientsWait"] }).filter(({ cause }) => cause === "mainThread");
  const turns = new TurnEvents(events);
  turns.tick(shares);
  assert.deepEqual(recorded(), [], "a burst is not recorded");
  turns.tick(shares);
  assert.partialDeepStrictEqual(recorded(), [
    { user: "rita", address: "192.0.2.1", method: "KV/Range", count: 50, percent: 98 },
  ]);
  assert.ok((await light) <= 1, `${await light} came first`);
  await Promise.all(heavy);
});

it("a streamed list does not wait for the streamed lists of another user", async (t) => {
  const reads = t.mock.method(member.running.member.replica.machine.store, "rangeInto");
  const heavy = Array.from({ length: 50 }, () =>
    stream(RITA, rangeRequest({ ...MANY, serializable: true })),
  );
  const own = rangeRequest({ key: Buffer.from("wrong/a"), serializable: true });
  await Promise.all([...heavy, stream(WALT, own)]);
  const earlier = reads.mock.calls.findIndex(({ arguments: [query] }) => query.key === "wrong/a");
  assert.equal(earlier, 1);
});

describe("a range with many deleted keys", () => {
  const range = { key: Buffer.from("right/gone/"), rangeEnd: Buffer.from("right/gone0") };
  let revision = 0;

  before(async () => {
    for (let from = 0; from < 3 * STEP_SLOTS; from += 128) {
      const success = Array.from({ length: 128 }, (_, at) => ({
        request: { kind: "requestPut", value: put(`right/gone/${from + at}`) } as const,
      }));
      await member.ask(RITA, KV.txn, txnRequest({ success }));
    }
    ({ revision } = member.running.member.replica.machine.store);
    await member.ask(RITA, KV.deleteRange, deleteRangeRequest(range));
    await member.ask(RITA, KV.put, put("right/gone/last"));
  });

  for (const method of ["range", "rangeStream"] as const)
    for (const countOnly of [false, true])
      it(`is ${countOnly ? "counted" : "listed"} by ${method} in its caller's turns`, async (t) => {
        const turns = t.mock.method(systemScheduler, "turn");
        const request = rangeRequest({ ...range, countOnly, revision: revision + 1 });
        await (method === "range" ? member.ask(RITA, KV.range, request) : stream(RITA, request));
        assert.ok(turns.mock.calls.some(({ arguments: [caller] }) => caller?.user === "rita"));
      });

  it("is sampled without a search in each of its leaves", (t) => {
    const { store } = member.running.member.replica.machine;
    const searches = t.mock.method(Leaf.prototype, "lowerBound");
    const keys = [...store.keysIn(toKey(range.key), toKey(range.rangeEnd))];
    assert.deepEqual(keys, ["right/gone/last"]);
    assert.ok(searches.mock.callCount() <= 6, `${searches.mock.callCount()} searches`);
  });
});
