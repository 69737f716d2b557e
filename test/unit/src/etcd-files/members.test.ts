/** Databases whose members are wrong, as etcd 3.5 and earlier leave them. test/conformance/adoption.test.ts has real ones. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { encodeFields } from "../../../../src/etcd-files/fields.ts";
import { type MemberLog, membersAt } from "../../../../src/etcd-files/members.ts";
import { EntryType, type EtcdEntry } from "../../../../src/etcd-files/wal.ts";

const [ADD, REMOVE, UPDATE, ADD_LEARNER] = [0, 1, 2, 3];
const APPLIED = 100;

function json(id: number, more = {}): Buffer {
  return Buffer.from(JSON.stringify({ id, peerURLs: [`http://m${id}:2380`], ...more }));
}

function change(index: number, term: number, type: number, id: number, more = {}): EtcdEntry {
  const data = encodeFields({ 2: type, 3: id, 4: json(id, more) });
  return { type: EntryType.confChange, index, term, data };
}

function idsOf(inDatabase: readonly number[], log: Partial<MemberLog>): number[] {
  const present = inDatabase.map((id) => [Buffer.from(`${id}`), json(id)] as const);
  const stored = { present, removed: [], appliedIndex: APPLIED };
  const whole = { entries: [], snapshot: null, hasAllEntries: false, ...log };
  return membersAt(stored, whole, null, APPLIED)
    .list()
    .map(({ id }) => Number(id));
}

it("the last snapshot overrules the database, whether that has too many members or too few", () => {
  assert.deepEqual(idsOf([1, 2], { snapshot: { index: 50, ids: [1n] } }), [1]);
  assert.deepEqual(idsOf([1], { snapshot: { index: 50, ids: [1n, 2n] } }), [1, 2]);
});

it("a later addition counts only if the database has the member", () => {
  const entries = [change(60, 2, ADD, 2), change(61, 2, ADD, 3)];
  assert.deepEqual(idsOf([1, 2], { entries, snapshot: { index: 50, ids: [1n] } }), [1, 2]);
});

it("a removal before the snapshot does not count, since it may never have been committed", () => {
  const snapshot = { index: 50, ids: [1n, 2n] };
  assert.deepEqual(idsOf([1, 2], { snapshot, entries: [change(40, 2, REMOVE, 2)] }), [1, 2]);
  assert.deepEqual(idsOf([1, 2], { snapshot, entries: [change(60, 2, REMOVE, 2)] }), [1]);
});

it("without members in a snapshot, the WAL decides only if it has all entries", () => {
  const entries = [change(1, 1, ADD, 3)];
  assert.deepEqual(idsOf([1, 2], { entries, hasAllEntries: true }), [3]);
  assert.deepEqual(idsOf([1, 2], { entries, hasAllEntries: false }), [1, 2]);
});

/** Each member as "id url", followed by "learner" if it is one. The database calls all of its members learners. */
function described(inDatabase, log, v2): string[] {
  const present = inDatabase.map((id) => [Buffer.from(`${id}`), json(id, { isLearner: true })]);
  const stored = { present, removed: [], appliedIndex: APPLIED };
  return membersAt(stored, { snapshot: null, hasAllEntries: false, ...log }, v2, APPLIED)
    .list()
    .map(({ id, peerUrls, isLearner }) => `${id} ${peerUrls.join()}${isLearner ? " learner" : ""}`);
}

it("a member votes if the last snapshot or a later promotion says so", () => {
  const snapshot = { index: 50, ids: [1n, 2n, 3n], voters: [1n] };
  const entries = [change(60, 2, ADD, 2, { isPromote: true })];
  assert.deepEqual(described([1, 2, 3], { snapshot, entries }, null), [
    "1 http://m1:2380",
    "2 http://m2:2380",
    "3 http://m3:2380 learner",
  ]);
});

it("up to 3.5, the members are those of the v2 tree after the later changes that etcd accepts", () => {
  const values = new Map([
    ["/0/members/1/raftAttributes", json(1).toString()],
    ["/0/members/1/attributes", '{"name":"first"}'],
    ["/0/removed_members/5", ""],
  ]);
  const entries = [
    change(40, 2, ADD, 9),
    change(60, 2, ADD_LEARNER, 2),
    // etcd rejects these: a learner too many, a removed member, and a URL that is in use.
    change(61, 2, ADD_LEARNER, 3),
    change(62, 2, ADD, 5),
    change(63, 2, ADD, 6, { peerURLs: ["http://m1:2380"] }),
    change(64, 2, ADD, 2, { isPromote: true }),
    change(65, 2, UPDATE, 2, { peerURLs: ["http://moved:2380"] }),
    change(66, 2, REMOVE, 1),
  ];
  assert.deepEqual(described([2, 8], { entries }, { index: 50, values }), ["2 http://moved:2380"]);
});
