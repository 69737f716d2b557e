/** Files that only etcd 3.5 and earlier leave. test/conformance/etcd-data.test.ts has those of the real etcd 3.7. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { encodeFields } from "../../../../node/etcd-database/fields.ts";
import { type MemberLog, membersAt } from "../../../../node/etcd-database/members.ts";
import { EntryType, type EtcdEntry } from "../../../../node/etcd-database/wal.ts";

const [ADD, REMOVE] = [0, 1];
const APPLIED = 100;

function json(id: number): Buffer {
  return Buffer.from(JSON.stringify({ id, peerURLs: [`http://m${id}:2380`] }));
}

function change(index: number, term: number, type: number, id: number): EtcdEntry {
  const data = encodeFields({ 2: type, 3: id, 4: json(id) });
  return { type: EntryType.confChange, index, term, data };
}

function idsOf(inDatabase: readonly number[], log: Partial<MemberLog>): number[] {
  const present = inDatabase.map((id) => [Buffer.from(`${id}`), json(id)] as const);
  const stored = { present, removed: [], appliedIndex: APPLIED };
  const whole = { entries: [], snapshot: null, hasAllEntries: false, ...log };
  return membersAt(stored, whole, APPLIED)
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
