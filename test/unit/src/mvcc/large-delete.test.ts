// @slow
/** What a delete of many keys keeps in memory, and that it leaves the same store as any other delete. */
import assert from "node:assert/strict";
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { openStore } from "../../../../src/backend/open-store.ts";
import type { Key } from "../../../../src/base/bytes.ts";
import type { Revision } from "../../../../src/mvcc/revision.ts";
import { TreeIndex } from "../../../../src/mvcc/tree-index.ts";
import {
  bytes,
  deleteAll,
  Fixture,
  k,
  query,
  showOutcome,
} from "../../../support/fixtures/mvcc.ts";
import { usedMemory } from "../../../support/used-memory.ts";

const KEYS = 60_000;
const keyOf = (at: number): Key => k(`tenant/${100_000_000 + at}`);

describe("a delete of many keys", () => {
  it("keeps no object for each key, and is stored completely", async () => {
    await using folder = await mkdtempDisposable(join(tmpdir(), "large-delete-"));
    const open = async (): Promise<Fixture> =>
      Fixture.open({ above: await openStore(folder.path), cacheBytesMax: 0 });
    const f = await open();
    f.write((txn) => {
      for (let at = 0; at < KEYS; at++) txn.put(keyOf(at), bytes("v"), 0n);
    });
    await f.buffer.drain();
    await f.buffer.flush();
    const before = usedMemory();
    f.delete(keyOf(1), "tenant0");
    const after = usedMemory();
    f.put("later");
    await f.buffer.close();
    const perKey = (after.bytes - before.bytes) / KEYS;
    assert.ok(perKey < 150, `${perKey} bytes for each key`);

    // Opening compares the checksum of each record, and the totals of all.
    const again = await open();
    assert.equal(again.store.keyCount, 2);
    const past = await again.store.range(query(keyOf(KEYS - 1), null, { revision: 2 }));
    assert.deepEqual(showOutcome(past), {
      count: 1,
      more: false,
      rows: [`${keyOf(KEYS - 1)}=v 2/2/1`],
    });
    await again.buffer.close();
  });

  it("adds few bytes to the index, also after a compaction that keeps only the tombstones", () => {
    const index = new TreeIndex(0);
    for (let at = 0; at < KEYS; at++) index.put(keyOf(at), 2, at);
    const before = usedMemory().bytes;
    const addedPerKey = (): number => (usedMemory().bytes - before) / KEYS;
    for (let at = 0; at < KEYS; at++) index.tombstone(keyOf(at), 3, at);
    assert.ok(addedPerKey() < 40);
    index.compactSlice(k(""), 3, Infinity);
    assert.ok(addedPerKey() < 40);
    assert.equal(index.countRevisions(), KEYS);
    index.compactSlice(k(""), 4, Infinity);
    assert.equal(index.keyCount, 0);
  });

  it("counts the objects of uncommitted deletes toward the store's buffer", async () => {
    const f = await Fixture.open({ cacheBytesMax: 0 });
    for (let at = 0; at < 10_000; at++) f.put(keyOf(at));
    await f.buffer.drain();
    const before = usedMemory().bytes;
    for (let at = 0; at < 10_000; at += 1_000) f.delete(keyOf(at), keyOf(at + 1_000));
    const ratio = f.buffer.memoryBytes / (usedMemory().bytes - before);
    assert.ok(ratio > 0.5 && ratio < 2, `the estimate is ${ratio} times the truth`);
  });
});

describe("the changes of a large delete", () => {
  const keys = Array.from({ length: 10_000 }, (_, at) => keyOf(at));

  async function filled(): Promise<Fixture> {
    const f = await Fixture.open();
    f.write((txn) => keys.forEach((key) => txn.put(key, bytes("v"), 0n)));
    await f.buffer.drain();
    return f;
  }

  /** Returns the keys in their order, with a plus before those of puts. */
  async function changesOf({ store }: Fixture, main: number): Promise<string[]> {
    const found: string[] = [];
    for (let sub: number | undefined = 0; sub !== undefined;) {
      const part = await store.readChanges(main as Revision, (main + 1) as Revision, 1, sub);
      for (const change of part.changes) {
        assert.deepEqual([change.main, change.sub], [main, found.length]);
        found.push(change.tombstone ? change.key : `+${change.key}`);
      }
      assert.equal(part.next, part.nextSub === undefined ? main + 1 : main);
      sub = part.nextSub;
    }
    return found;
  }

  it("are read without the backend, and without keys that were deleted before", async (t) => {
    const f = await filled();
    f.delete(keyOf(5_000));
    const main = f.delete("tenant/", "tenant0");
    const views = t.mock.method(f.backend, "view");
    assert.deepEqual(await changesOf(f, main), keys.toSpliced(5_000, 1));
    assert.equal(views.mock.callCount(), 0);
  });

  it("do not delay a read of later revisions until they are stored", async (t) => {
    const f = await filled();
    const main = f.delete("tenant/", "tenant0");
    f.put("later");
    const drains = t.mock.method(f.buffer, "drain");
    assert.deepEqual(await changesOf(f, main + 1), ["+later"]);
    assert.equal(drains.mock.callCount(), 0);
  });

  it("are complete in a read that begins between two large deletes", async () => {
    const f = await filled();
    const main = f.delete("tenant/", keyOf(4_500));
    f.put("between");
    f.delete("tenant/", "tenant0");
    const [from, end] = [(main + 1) as Revision, (main + 3) as Revision];
    const { changes, nextSub } = await f.store.readChanges(from, end, 2);
    const found = changes.map(({ key }) => key);
    assert.deepEqual(found, ["between", ...keys.slice(4_500)].slice(0, found.length));
    assert.equal(nextSub ?? 5_500, found.length - 1);
  });

  it("are complete if keys were written again", async () => {
    const f = await filled();
    const main = f.delete("tenant/", "tenant0");
    for (const at of [0, 9_999]) f.put(keyOf(at));
    assert.deepEqual(await changesOf(f, main), keys);
  });

  it("keep their order in a write that has other changes too", async () => {
    const f = await filled();
    const main = f.write((txn) => {
      deleteAll(txn, keyOf(5_000), "tenant0");
      deleteAll(txn, "tenant/", keyOf(5_000));
      txn.put(keyOf(20_000), bytes("v"), 0n);
    });
    const expected = [...keys.slice(5_000), ...keys.slice(0, 5_000), `+${keyOf(20_000)}`];
    assert.deepEqual(await changesOf(f, main), expected);
  });
});
