/** What the store reads for a watcher of few keys. The property tests of the store check the results. */
import assert from "node:assert/strict";
import { it, type TestContext } from "node:test";
import type { ChangeSlice } from "../../../../src/mvcc/change.ts";
import type { Revision } from "../../../../src/mvcc/revision.ts";
import { bytes, Fixture, k } from "../../../support/fixtures/mvcc.ts";
import { openValueFiles } from "../../../support/value-files.ts";

async function open(t: TestContext): Promise<Fixture> {
  const files = await openValueFiles(1 << 20);
  const f = await Fixture.open(files);
  t.after(async () => {
    await f.store.close();
    await files[Symbol.asyncDispose]();
  });
  return f;
}

async function read(f: Fixture, from: number, key: string, end: string): Promise<ChangeSlice> {
  await f.buffer.drain();
  const until = (f.store.revision + 1) as Revision;
  return await f.store.readChanges(from as Revision, until, 1_000, 0, [
    { key: k(key), end: k(end) },
  ]);
}

function putMany(f: Fixture, prefix: string, count: number): number {
  return f.write((txn) => {
    for (let at = 0; at < count; at++) txn.put(k(`${prefix}${at}`), bytes("v"), 0n);
  });
}

it("a slice of one key passes over the revisions of other keys, and scans nothing", async (t) => {
  const f = await open(t);
  const mains = [];
  for (let at = 0; at < 3_000; at++) {
    const main = f.put(at % 100 === 0 ? "a" : `b${at}`, "v");
    if (at % 100 === 0) mains.push(main);
  }
  await f.buffer.drain();
  const views = t.mock.method(f.backend, "view");
  const { changes, next } = await read(f, 1, "a", "a\0");
  assert.deepEqual([changes.map(({ main }) => main), next], [mains, f.store.revision + 1]);
  assert.equal(views.mock.callCount(), 0);
});

it("a revision is large only by the changes of the requested keys", async (t) => {
  const f = await open(t);
  const main = putMany(f, "a", 5_000);
  for (let at = 0; at < 1_000; at++) f.put("b", "v");
  const all = await read(f, main, "a", "b");
  assert.deepEqual(
    [all.isPartial, all.changes.length, all.next, all.nextSub],
    [true, 4_096, main, 4_096],
  );
  const few = await read(f, main, "a10", "a11");
  assert.deepEqual([few.changes.length, few.next, few.nextSub], [111, main + 1_001, undefined]);
});

it("all records are read in order if the requested keys are many for the revisions", async (t) => {
  const f = await open(t);
  for (let at = 0; at < 10; at++) putMany(f, `a${at}/`, 100);
  assert.equal((await read(f, 2, "a", "b")).isPartial, false);
  assert.equal((await read(f, 2, "a1", "a2")).isPartial, true);
});
