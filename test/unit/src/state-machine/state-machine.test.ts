// @slow
/** Members, alarms, errors, long entries in slices, and closing at any moment. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import {
  MembershipChangeKind,
  membershipChange,
  storedMember,
  type CommandKind,
} from "../../../../src/api/gen/command.ts";
import {
  compare,
  deleteRangeRequest,
  putRequest,
  rangeRequest,
  txnRequest,
} from "../../../../src/api/gen/kv.ts";
import { leaseGrantRequest, leaseRevokeRequest } from "../../../../src/api/gen/lease.ts";
import { AlarmAction, AlarmType, alarmRequest } from "../../../../src/api/gen/maintenance.ts";
import { MemoryBackend } from "../../../support/memory-backend.ts";
import { toKey } from "../../../../src/base/bytes.ts";
import type { Revision } from "../../../../src/mvcc/revision.ts";
import { AssertionError } from "../../../../src/base/assert.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import type { Reply } from "../../../../src/state-machine/reply.ts";
import { rangeAt, testScheduler } from "../../../support/fixtures/mvcc.ts";
import {
  deletion,
  entryData,
  MachineFixture,
  op,
  text,
} from "../../../support/fixtures/state-machine.ts";

function failure(reply: Reply): string | null {
  return reply.kind === "error" ? reply.error.text : null;
}

function membership(
  fixture: MachineFixture,
  kind: number,
  id: bigint,
  peerUrls: readonly string[] = [`http://m${id}:2380`],
): string | null {
  const member = storedMember({ id, peerUrls });
  return failure(fixture.apply({ kind: "membership", value: membershipChange({ kind, member }) }));
}

function alarm(fixture: MachineFixture, action: number, type: number, memberId = 7n): string[] {
  const reply = fixture.apply({
    kind: "alarm",
    value: alarmRequest({ action, alarm: type, memberId }),
  });
  assert.ok(reply.kind === "alarm");
  return reply.alarms.map((of) => `${of.alarm}/${of.memberId}`);
}

const { addVoter, addLearner, promote, remove, update } = MembershipChangeKind;

async function keysChangedAt({ machine }: MachineFixture, main: number): Promise<string[]> {
  const keys: string[] = [];
  for (let sub: number | undefined = 0; sub !== undefined;) {
    const part = await machine.store.readChanges(main as Revision, (main + 1) as Revision, 1, sub);
    keys.push(...part.changes.map(({ key }) => key));
    sub = part.nextSub;
  }
  return keys;
}

describe("StateMachine: members", () => {
  it("adds, promotes, updates and removes members, and reports each change", async () => {
    const fixture = await MachineFixture.open();
    fixture.machine.bootstrap([storedMember({ id: 5n, peerUrls: ["http://m5:2380"] })], 1, 1);
    assert.equal(membership(fixture, addVoter, 9n), null);
    assert.equal(membership(fixture, addLearner, 2n), null);
    assert.deepEqual(fixture.machine.membership(), { voters: [5n, 9n], learners: [2n] });
    assert.equal(membership(fixture, promote, 2n), null);
    assert.deepEqual(fixture.machine.membership(), { voters: [2n, 5n, 9n], learners: [] });
    assert.equal(membership(fixture, update, 9n, ["http://other:1"]), null);
    assert.deepEqual(fixture.machine.members.get(9n)?.peerUrls, ["http://other:1"]);
    assert.equal(membership(fixture, remove, 5n), null);
    assert.deepEqual(fixture.machine.membership(), { voters: [2n, 9n], learners: [] });
    assert.equal(fixture.membersChanged, 5);
  });

  it("rejects invalid changes with etcd's errors, and then changes nothing", async () => {
    const fixture = await MachineFixture.open();
    membership(fixture, addVoter, 1n);
    membership(fixture, addLearner, 2n);
    membership(fixture, addVoter, 3n);
    membership(fixture, remove, 3n);
    const before = fixture.machine.members.list();
    const refusals: readonly [number, bigint, readonly string[], string][] = [
      [addVoter, 1n, ["http://new:1"], API_ERRORS.memberExists.text],
      [addLearner, 3n, ["http://new:1"], API_ERRORS.memberExists.text],
      [addVoter, 3n, ["http://new:1"], API_ERRORS.memberExists.text],
      [addVoter, 4n, ["http://new:1", "http://m2:2380"], API_ERRORS.peerUrlExists.text],
      [promote, 1n, [], API_ERRORS.memberNotLearner.text],
      [promote, 3n, [], API_ERRORS.memberNotFound.text],
      [remove, 3n, [], API_ERRORS.memberNotFound.text],
      [remove, 1n, [], API_ERRORS.notEnoughStarted.text],
      [update, 8n, ["http://new:1"], API_ERRORS.memberNotFound.text],
      [update, 1n, ["http://m2:2380"], API_ERRORS.peerUrlExists.text],
      [77, 1n, [], API_ERRORS.memberNotFound.text],
    ];
    for (const [kind, id, urls, expected] of refusals) {
      assert.equal(membership(fixture, kind, id, urls), expected);
    }
    const none = fixture.apply({ kind: "membership", value: membershipChange({ kind: addVoter }) });
    assert.equal(failure(none), API_ERRORS.memberNotFound.text);
    assert.deepEqual(fixture.machine.members.list(), before);
  });

  it("never accepts the id of a removed member again, also after a restart", async () => {
    const fixture = await MachineFixture.open();
    membership(fixture, addVoter, 1n);
    membership(fixture, addVoter, 3n);
    membership(fixture, remove, 3n);
    await fixture.machine.buffer.drain();
    const again = await fixture.crashed(0);
    assert.deepEqual([...again.machine.members.removed], [3n]);
    assert.equal(membership(again, addVoter, 3n), API_ERRORS.memberExists.text);
  });

  it("creates a cluster only in an empty store", async () => {
    const fixture = await MachineFixture.open();
    fixture.put("a");
    assert.throws(() => fixture.machine.bootstrap([], 1, 1), AssertionError);
  });
});

describe("StateMachine: alarms", () => {
  it("NOSPACE rejects requests that add data, and permits those that free space", async () => {
    const fixture = await MachineFixture.open();
    fixture.put("a", "1");
    fixture.apply({ kind: "leaseGrant", value: leaseGrantRequest({ id: 1n, ttl: 9 }) });
    assert.deepEqual(alarm(fixture, AlarmAction.activate, AlarmType.nospace), ["1/7"]);
    const noSpace = API_ERRORS.noSpace.text;
    assert.equal(failure(fixture.put("b")), noSpace);
    const grant: CommandKind = { kind: "leaseGrant", value: leaseGrantRequest({ id: 2n, ttl: 9 }) };
    assert.equal(failure(fixture.apply(grant)), noSpace);
    const put = op({ kind: "requestPut", value: putRequest({ key: text("b") }) });
    assert.equal(failure(fixture.txn({ failure: [put] })), noSpace, "of the branch not taken too");
    const read = op({ kind: "requestRange", value: rangeRequest({ key: text("a") }) });
    assert.equal(failure(fixture.txn({ success: [read] })), null);
    const gone = op({ kind: "requestDeleteRange", value: deletion("a") });
    assert.equal(failure(fixture.txn({ success: [gone] })), null);
    assert.equal(failure(fixture.deleteRange("a")), null);
    assert.equal(failure(fixture.compact(2)), null);
    const revoke: CommandKind = { kind: "leaseRevoke", value: leaseRevokeRequest({ id: 1n }) };
    assert.equal(failure(fixture.apply(revoke)), null);
    alarm(fixture, AlarmAction.deactivate, AlarmType.nospace);
    assert.equal(failure(fixture.put("b")), null);
  });

  it("CORRUPT rejects all writes, but can be cleared", async () => {
    const fixture = await MachineFixture.open();
    fixture.put("a", "1");
    alarm(fixture, AlarmAction.activate, AlarmType.corrupt);
    const corrupt = API_ERRORS.corrupt.text;
    assert.equal(failure(fixture.put("b")), corrupt);
    assert.equal(failure(fixture.deleteRange("a")), corrupt);
    assert.equal(failure(fixture.txn({})), corrupt);
    assert.equal(failure(fixture.compact(1)), corrupt);
    assert.equal(membership(fixture, addVoter, 1n), null);
    assert.deepEqual(alarm(fixture, AlarmAction.deactivate, AlarmType.corrupt), ["2/7"]);
    assert.equal(failure(fixture.deleteRange("a")), null);
  });

  it("lists alarms by type, ignores NONE, and has the same alarms after a restart", async () => {
    const fixture = await MachineFixture.open();
    assert.deepEqual(alarm(fixture, AlarmAction.activate, AlarmType.none), []);
    alarm(fixture, AlarmAction.activate, AlarmType.nospace, 1n);
    alarm(fixture, AlarmAction.activate, AlarmType.nospace, 0xffffffffffffffffn);
    alarm(fixture, AlarmAction.activate, AlarmType.corrupt, 1n);
    assert.deepEqual(alarm(fixture, AlarmAction.deactivate, AlarmType.nospace, 2n), []);
    await fixture.machine.buffer.drain();
    await fixture.machine.buffer.flush();
    alarm(fixture, AlarmAction.deactivate, AlarmType.nospace, 1n);
    await fixture.machine.buffer.drain();
    const again = await fixture.crashed(0);
    assert.deepEqual(alarm(again, AlarmAction.get, AlarmType.nospace), ["1/18446744073709551615"]);
    assert.deepEqual(alarm(again, AlarmAction.get, AlarmType.none).toSorted(), [
      "1/18446744073709551615",
      "2/1",
    ]);
  });
});

describe("StateMachine: special entries", () => {
  it("ends the process if a newer release wrote an entry, instead of skipping it", async () => {
    const fixture = await MachineFixture.open();
    // No release has a field 5000.
    assert.throws(
      () => fixture.applyData(Buffer.from([0x08, 1, 0xc2, 0xb8, 0x02, 0])),
      QuorateError,
    );
  });

  it("applies the empty entry with which a leader's term begins", async () => {
    const fixture = await MachineFixture.open();
    fixture.applyData(new Uint8Array(), 3);
    assert.equal(fixture.machine.appliedIndex, 1);
    assert.equal(fixture.machine.appliedTerm, 3);
    assert.equal(fixture.machine.store.revision, 1);
  });
});

const KEYS = 100_000;

/** Has many keys. Half of them are attached to a lease. */
async function loaded(keys: number): Promise<MachineFixture> {
  const fixture = await MachineFixture.open({ backend: new MemoryBackend(), cacheBytes: 0 });
  fixture.apply({ kind: "leaseGrant", value: leaseGrantRequest({ id: 1n, ttl: 60 }) });
  for (let at = 0; at < keys; at++) {
    fixture.put(`k${String(at).padStart(6, "0")}`, "v", { lease: at % 2 === 0 ? 1n : 0n });
    fixture.replies.clear();
    fixture.changes.clear();
  }
  await fixture.machine.buffer.drain();
  return fixture;
}

/** Applies an entry and counts its slices. Calls `between` after each, and waits for an iteration of the event loop. */
async function inSlices(
  fixture: MachineFixture,
  kind: CommandKind,
  between: (slice: number) => Promise<void>,
): Promise<number> {
  const { machine } = fixture;
  const index = fixture.nextIndex;
  let slices = 1;
  let done = machine.apply({ index, term: 1, data: entryData(index, kind) });
  while (!done) {
    await between(slices);
    slices++;
    done = machine.resume();
  }
  return slices;
}

describe("StateMachine.open", () => {
  it("lets other work run while it attaches keys to leases", async () => {
    const fixture = await loaded(20_000);
    let turns = 0;
    const turn = async (): Promise<void> => {
      turns++;
      await testScheduler.turn();
    };
    const opened = await fixture.crashed(0, { scheduler: { ...testScheduler, turn } });
    assert.equal(opened.machine.lessor.keysOf(1n)?.length, 10_000);
    assert.equal(turns, 2, "after 4,000 and 8,000 keys");
  });
});

describe("StateMachine: a long entry", () => {
  it("deletes 100,000 keys in slices, as one revision that readers see only when it is complete", async () => {
    const fixture = await loaded(KEYS);
    const { machine } = fixture;
    const before = machine.store.revision;
    const applied = machine.appliedIndex;
    const deleteAll: CommandKind = {
      kind: "deleteRange",
      value: deletion("k", "l", { prevKv: true }),
    };
    const slices = await inSlices(fixture, deleteAll, async (slice) => {
      assert.equal(machine.store.revision, before);
      assert.equal(machine.appliedIndex, applied);
      assert.throws(
        () => machine.apply({ index: applied + 1, term: 1, data: text("") }),
        AssertionError,
      );
      if (slice % 8 !== 1) return;
      await fixture.iterations(1);
      assert.equal((await fixture.live()).length, KEYS, "a reader sees all or nothing");
      assert.equal(machine.buffer.committedIndex, applied, "no half of it reaches the store");
    });
    assert.ok(slices >= 20, `${slices} slices`);
    assert.equal(machine.store.revision, before + 1);
    assert.deepEqual(await fixture.live(), []);
    const reply = fixture.replies.get(machine.appliedIndex);
    assert.ok(reply?.kind === "op" && reply.op.kind === "deleteRange");
    assert.equal(reply.op.deleted, KEYS);
    assert.ok(reply.op.previousRange);
    const { query, position } = reply.op.previousRange;
    assert.equal((await rangeAt(machine.store, query, position)).rows.length, KEYS);
    assert.equal((await keysChangedAt(fixture, before + 1)).length, KEYS);
    assert.deepEqual(machine.lessor.keysOf(1n), []);
    assert.equal((await fixture.liveAt(before)).length, KEYS);
    reply.pin?.release();
    await machine.buffer.drain();
    const hash = await fixture.hash();
    assert.equal(await (await fixture.crashed(0)).hash(), hash);
  });

  it("revokes a lease of many keys in slices, as one revision", async () => {
    const keys = 20_000;
    const fixture = await loaded(keys);
    const before = fixture.machine.store.revision;
    const revoke: CommandKind = { kind: "leaseRevoke", value: leaseRevokeRequest({ id: 1n }) };
    const slices = await inSlices(fixture, revoke, async () => {
      await fixture.iterations(1);
      assert.equal((await fixture.live()).length, keys);
    });
    assert.ok(slices > 1);
    assert.equal(fixture.machine.store.revision, before + 1);
    assert.equal((await fixture.live()).length, keys / 2);
    const deleted = await keysChangedAt(fixture, before + 1);
    assert.equal(deleted.length, keys / 2);
    assert.deepEqual(deleted, deleted.toSorted());
  });

  it("detaches the keys of a lease a slice at a time, in key order whatever the order of their puts", async () => {
    const fixture = await loaded(0);
    const { lessor, store } = fixture.machine;
    const keys = Array.from({ length: 9_000 }, (_, at) => toKey(text(`k${(at * 7_919) % 9_000}`)));
    for (const key of keys) fixture.put(key, "v", { lease: 1n });
    let attached = keys.length;
    const check = async (): Promise<void> => {
      const left = keys.filter((key) => lessor.leaseOf(key) === 1n).length;
      assert.ok(attached - left <= 2_000, `${attached - left} keys in one slice`);
      assert.equal(lessor.keysOf(1n), undefined, "no client sees a part of the lease");
      attached = left;
      await fixture.iterations(1);
    };
    await inSlices(fixture, { kind: "leaseRevoke", value: leaseRevokeRequest({ id: 1n }) }, check);
    await check();
    assert.deepEqual([attached, lessor.has(1n)], [0, false]);
    assert.deepEqual(await keysChangedAt(fixture, store.revision), keys.toSorted());
  });

  it("yields within a transaction of many puts", async () => {
    const fixture = await loaded(0);
    const success = Array.from({ length: 2_500 }, (_, at) => {
      const value = putRequest({ key: text(`k${at}`) });
      return { request: { kind: "requestPut", value } } as const;
    });
    const txn: CommandKind = { kind: "txn", value: txnRequest({ success }) };
    const seesNothing = async (): Promise<void> => assert.deepEqual(await fixture.live(), []);
    assert.equal(await inSlices(fixture, txn, seesNothing), 3);
    assert.equal((await fixture.live()).length, 2_500);
  });

  it("yields within a transaction of many short deletes", async () => {
    const fixture = await loaded(9_000);
    const success = Array.from({ length: 90 }, (_, at) => {
      const prefix = `k${String(at).padStart(4, "0")}`;
      const value = deleteRangeRequest({ key: text(prefix), rangeEnd: text(`${prefix}:`) });
      return { request: { kind: "requestDeleteRange", value } } as const;
    });
    const txn: CommandKind = { kind: "txn", value: txnRequest({ success }) };
    assert.equal(await inSlices(fixture, txn, async () => fixture.iterations(1)), 3);
    assert.equal(fixture.machine.store.keyCount, 0);
  });

  it("is applied again completely if a crash interrupts it", async () => {
    const keys = 10_000;
    const fixture = await loaded(keys);
    await fixture.machine.buffer.flush();
    const index = fixture.nextIndex;
    const data = entryData(index, { kind: "deleteRange", value: deletion("k", "l") });
    assert.equal(fixture.machine.apply({ index, term: 1, data }), false);
    await fixture.iterations(5);
    const again = await fixture.crashed(0);
    assert.equal(again.machine.appliedIndex, index - 1);
    assert.equal((await again.live()).length, keys);
    again.applyData(data);
    assert.deepEqual(await again.live(), []);
    assert.equal(again.machine.store.revision, keys + 2);
  });

  it(
    "does not prevent the state machine from closing before all slices are applied",
    { timeout: 10_000 },
    async () => {
      const fixture = await loaded(10_000);
      fixture.put("z", "sealed, on its way");
      const index = fixture.nextIndex;
      const data = entryData(index, { kind: "deleteRange", value: deletion("k", "l") });
      assert.equal(fixture.machine.apply({ index, term: 1, data }), false);
      await fixture.machine.close();
    },
  );
});

describe("StateMachine: closing", () => {
  it("waits for a running flush", async () => {
    const fixture = await MachineFixture.open();
    fixture.put("a");
    await fixture.machine.buffer.drain();
    const flush = fixture.machine.buffer.flush();
    fixture.put("b");
    await fixture.machine.close();
    await flush;
    assert.equal(fixture.machine.buffer.durableIndex, 2);
  });
});

describe("StateMachine: transactions", () => {
  it("chooses all branches before the first change, including nested ones", async () => {
    const fixture = await MachineFixture.open();
    fixture.put("a", "1");
    const isOne = compare({
      key: text("a"),
      target: 3,
      targetUnion: { kind: "value", value: text("1") },
    });
    const put = (key: string, value: string): ReturnType<typeof op> =>
      op({ kind: "requestPut", value: putRequest({ key: text(key), value: text(value) }) });
    const nested = op({
      kind: "requestTxn",
      value: { compare: [isOne], success: [put("b", "then")], failure: [put("b", "else")] },
    });
    const reply = fixture.txn({ compare: [isOne], success: [put("a", "2"), nested] });
    assert.ok(reply.kind === "op" && reply.op.kind === "txn" && reply.op.succeeded);
    assert.deepEqual(await fixture.live(), ["a=2", "b=then"]);
    assert.equal(fixture.machine.store.revision, 3);
  });

  it("treats a negative revision as compacted, once all members support 3.7", async () => {
    const fixture = await MachineFixture.open();
    fixture.put("a", "1");
    const read = op({
      kind: "requestRange",
      value: rangeRequest({ key: text("a"), revision: -2 }),
    });
    const put = op({ kind: "requestPut", value: putRequest({ key: text("b") }) });
    assert.equal(failure(fixture.txn({ success: [read, put] })), null);
    fixture.machine.versions.setCluster("3.7.0");
    const refused = failure(fixture.txn({ success: [read, put] }));
    assert.equal(refused, API_ERRORS.compacted.text);
    assert.equal(fixture.machine.store.revision, 3);
  });

  it("reports a missing lease before a missing key", async () => {
    const fixture = await MachineFixture.open();
    const value = putRequest({ key: text("a"), ignoreValue: true, lease: 7n });
    const reply = fixture.apply({ kind: "put", value });
    assert.equal(failure(reply), API_ERRORS.leaseNotFound.text);
  });

  it("changes nothing if its last operation is rejected", async () => {
    const fixture = await MachineFixture.open();
    fixture.put("a", "1");
    const put = op({ kind: "requestPut", value: putRequest({ key: text("a"), value: text("2") }) });
    const old = op({ kind: "requestRange", value: rangeRequest({ key: text("a"), revision: 99 }) });
    const reply = fixture.txn({ success: [put, old] });
    assert.equal(failure(reply), API_ERRORS.futureRevision.text);
    assert.deepEqual(await fixture.live(), ["a=1"]);
    assert.equal(fixture.machine.store.revision, 2);
  });
});
