// @slow
/** Entries that need stored records wait for them, and the Raft loop does not. */
import assert from "node:assert/strict";
import { it } from "node:test";
import type { CommandKind } from "../../../../../src/api/gen/command.ts";
import {
  compare,
  CompareTarget,
  putRequest,
  txnRequest,
  type TxnRequest,
} from "../../../../../src/api/gen/kv.ts";
import { toKey } from "../../../../../src/base/bytes.ts";
import type { Index } from "../../../../../src/raft/types.ts";
import { Executor } from "../../../../../src/state-machine/txn.ts";
import { Cluster, type Member, TIMEOUT_MS } from "./loop-member.ts";
import { op, showRecord, text } from "../../../../support/fixtures/state-machine.ts";

const KEEP = putRequest({ key: text("k0"), ignoreValue: true, prevKv: true });
const put = (value: string) =>
  op({ kind: "requestPut", value: putRequest({ key: text("k0"), value: text(value) }) });

/** Writes to k0 whether the keys from there up to `end` have the value "v", or no lease. */
function comparing(end: string, target: CompareTarget = CompareTarget.value): TxnRequest {
  const targetUnion = { kind: "value", value: text("v") } as const;
  return txnRequest({
    compare: [compare({ key: text("k0"), rangeEnd: text(end), target, targetUnion })],
    success: [put("yes")],
    failure: [put("no")],
  });
}

const txn = (value: TxnRequest): CommandKind => ({ kind: "txn", value });
const nested = (value: TxnRequest): CommandKind =>
  txn(txnRequest({ success: [op({ kind: "requestTxn", value })] }));

/** The keys k0 to k79 have the value "v", and m has another. The reads of the member at `at` wait for `disk`. */
async function stalled(
  at: number,
): Promise<{ cluster: Cluster; member: Member; disk: PromiseWithResolvers<void> }> {
  const cluster = await Cluster.of(3);
  const leader = await cluster.elect(0);
  for (let key = 0; key < 80; key++) {
    leader.put(`k${key}`, "v");
    await cluster.settle();
  }
  leader.put("m", "other");
  await cluster.settle();
  const member = cluster.member(at);
  const { backend, buffer } = member.machine;
  await buffer.drain();
  const disk = Promise.withResolvers<void>();
  const getMany = backend.getMany.bind(backend);
  backend.getSync = () => assert.fail("the event loop waits for the disk");
  backend.getMany = async (keys) => {
    assert.ok(keys.length <= 32, "a range is not loaded as a whole");
    await disk.promise;
    return await getMany(keys);
  };
  return { cluster, member, disk };
}

const CASES: readonly (readonly [string, CommandKind, string])[] = [
  ["a compare of a value", txn(comparing("")), "yes"],
  ["a compare of leases", txn(comparing("z", CompareTarget.lease)), "yes"],
  ["a nested compare of a range", nested(comparing("l")), "yes"],
  ["a compare that fails at the last key", txn(comparing("z")), "no"],
  ["a put that keeps the value", { kind: "put", value: KEEP }, "v"],
  [
    "a nested put that keeps the value",
    nested(txnRequest({ success: [op({ kind: "requestPut", value: KEEP })] })),
    "v",
  ],
];

for (const [what, command, value] of CASES) {
  it(`a leader sleeps between its heartbeats while ${what} waits for the disk`, async () => {
    const { cluster, member, disk } = await stalled(0);
    const endings = [member.propose(command), member.put("later")];
    await cluster.tick(30);
    assert.deepEqual([endings.flat(), member.version("k0"), member.dueCycles], [[], 1, 0]);
    assert.equal(member.loop.softState.role, "leader");
    disk.resolve();
    await cluster.settle();
    assert.deepEqual(endings.flat(), ["applied", "applied"]);
    const { store } = member.machine;
    const records = await store.records([store.current(toKey(text("k0"))) ?? assert.fail()]);
    assert.deepEqual(records.map(showRecord), [`k0=${value} 2/83/2`]);
    await cluster.close();
  });
}

it("a call that times out while its entry waits leaves no pin to hold up compactions", async () => {
  const { cluster, member, disk } = await stalled(0);
  member.propose(txn(comparing("")));
  await cluster.tick((2 * TIMEOUT_MS) / 100);
  disk.resolve();
  await cluster.settle();
  assert.deepEqual([member.version("k0"), member.machine.store.pinCount], [2, 0]);
  await cluster.close();
});

for (const event of ["nothing", "a stop", "a snapshot"]) {
  it(`a failed read is fatal only if its entry still waits: after ${event}`, async () => {
    const { cluster, member, disk } = await stalled(1);
    const fatal: unknown[] = [];
    member.onFatal = (error) => fatal.push(error);
    member.onSnapshot = () => {};
    member.propose(txn(comparing("")));
    await cluster.settle();
    cluster.isolate(member);
    if (event === "a stop") member.loop.stop();
    if (event === "a snapshot") {
      const { term, leader } = member.loop.softState;
      const membership = { voters: cluster.members.map(({ id }) => id), learners: [] };
      const position = { index: 1000 as Index, term, membership };
      member.loop.receive({ kind: "snapshot", from: leader, to: member.id, term, position });
      await cluster.settle();
    }
    disk.reject(new Error("EIO"));
    await cluster.settle();
    await cluster.close();
    assert.deepEqual([fatal.length, member.version("k0")], [event === "nothing" ? 1 : 0, 1]);
  });
}

it("the compares of a read see one revision, although keys change while it waits", async () => {
  const { cluster, member, disk } = await stalled(0);
  const { store, lessor } = member.machine;
  const executor = new Executor(store, lessor);
  const work = executor.loadBranch(comparing("l"), executor.currentPosition());
  let step = work.next();
  assert.equal(step.done, false);
  member.put("k79", "changed");
  await cluster.settle();
  disk.resolve();
  while (step.done !== true) step = work.next(await store.records(step.value));
  assert.equal(step.value.succeeded, true);
  await cluster.close();
});
