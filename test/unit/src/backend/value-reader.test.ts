// @slow
/** `Values.readMany`, on the event loop and in the thread pool. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { after, before, describe, it, type TestContext } from "node:test";
import { setImmediate as nextIteration } from "node:timers/promises";

import type { Values } from "../../../../src/backend/backend.ts";
import { toRecordValue } from "../../../../src/backend/record.ts";
import { recordKeyAt } from "../../../../src/backend/values/file-index.ts";
import type { Key } from "../../../../src/base/bytes.ts";
import { encodeRecord } from "../../../../src/mvcc/record.ts";
import { failReads } from "../../../support/bad-sector.ts";
import { failCachedReads } from "../../../support/cached-reads.ts";
import { openValueFiles, type ValueFiles } from "../../../support/value-files.ts";

const MAINS = Array.from({ length: 120 }, (_, at) => at + 1);
const BORDER = Buffer.from("|");

function payloadOf(main: number): Buffer {
  const fields = { key: "key" as Key, create: main, mod: main, version: 1, lease: 0n };
  return encodeRecord(
    fields,
    Buffer.alloc(main % 50 === 0 ? 200_000 : 2000 + 50 * main, `<${main}>`),
  );
}

async function filled(): Promise<ValueFiles> {
  const files = await openValueFiles(400_000);
  const puts = MAINS.map((main) => {
    const key = recordKeyAt(main, 0);
    return { type: "put" as const, key, value: toRecordValue(key, payloadOf(main)) };
  });
  for (const part of [puts.slice(0, 70), puts.slice(70)]) await files.above.commit(part);
  return files;
}

/** Reads the payloads into one buffer, with a byte between them that must stay. */
async function assertReads(values: Values, mains: readonly number[]): Promise<void> {
  const expected = Buffer.concat(mains.flatMap((main) => [BORDER, payloadOf(main)]));
  const into = Buffer.alloc(expected.length, BORDER);
  let end = 0;
  const reads = mains.map((main) => {
    const at = end + 1;
    end = at + values.sizeOf(main, 0);
    return { main, sub: 0, into, at };
  });
  await values.readMany(reads);
  assert.ok(into.equals(expected));
}

function readsAtOnce(values: Values): boolean {
  return values.readIfCached(1, 0, Buffer.alloc(4000), 0);
}

/** Makes every read on the event loop seem to take this long, and reads a few records. */
function readDelayed(t: TestContext, values: Values, delayMs: number): void {
  let nowMs = 1;
  const now = t.mock.method(performance, "now", () => (nowMs += delayMs));
  for (const main of MAINS.slice(0, 20)) values.readIfCached(main, 0, Buffer.alloc(4000), 0);
  now.mock.mockImplementation(() => nowMs);
}

describe("reads of value files", () => {
  for (const [place, delayMs, failure] of [
    ["from the page cache", 0, () => null],
    ["from the disk", 0, () => "EAGAIN" as const],
    ["from both", 0, (_: number, from: number) => (from % 7 < 3 ? "EAGAIN" : null)],
    ["on the event loop by a guess", 0, () => "EOPNOTSUPP" as const],
    ["in the thread pool by a guess", 2, () => "EOPNOTSUPP" as const],
  ] as const) {
    it(`put each payload in its place, whatever their order and distance, ${place}`, async (t) => {
      await using files = await filled();
      const { values } = files.above;
      using _ = failCachedReads(failure);
      readDelayed(t, values, delayMs);
      if (place.endsWith("guess")) assert.equal(readsAtOnce(values), delayMs === 0);
      for (const step of [1, 2, 7])
        await assertReads(
          values,
          MAINS.filter((main) => main % step === 0),
        );
      await assertReads(values, MAINS.toReversed());
      await assertReads(values, [3, 3, 4, 4, 5, 2, 120]);
    });

    it(`reject a damaged record among its neighbors, and only that one, ${place}`, async (t) => {
      await using files = await filled();
      const { values } = files.above;
      using _ = failCachedReads(failure);
      readDelayed(t, values, delayMs);
      const path = join(files.directory, readdirSync(files.directory).toSorted()[0] ?? "");
      const bytes = readFileSync(path);
      writeFileSync(path, bytes.fill(0, bytes.indexOf("<30>"), bytes.indexOf("<30>") + 1));
      await assert.rejects(assertReads(values, [29, 30, 31]), { code: "corruption" });
      await assertReads(values, [28, 29, 31, 32]);
    });
  }

  it("take four threads at most, and leave room in the queue of the device", async (t) => {
    await using files = await filled();
    t.mock.method(performance, "now", () => 1);
    const requested = new Set<string>();
    using _ = failCachedReads((fd, from) => {
      requested.add(`${fd} ${from}`);
      return "EAGAIN";
    });
    const reading = Promise.all(MAINS.map((main) => assertReads(files.above.values, [main])));
    assert.equal(requested.size, 16);
    await nextIteration();
    const inPool = process.getActiveResourcesInfo().filter((name) => name === "FSReqPromise");
    assert.ok(inPool.length >= 4 && inPool.length < 8, `${inPool.length} calls, commits included`);
    await reading;
  });

  it("ask the disk for many records of a list at once, and leave room for a get beside any number of such waves", async () => {
    await using files = await filled();
    const { values } = files.above;
    const requested = new Set<string>();
    using _ = failCachedReads((fd, from) => {
      if (from < 100) return null;
      requested.add(`${fd} ${from}`);
      return "EAGAIN";
    });
    const scattered = MAINS.filter((main) => main > 20 && main % 8 === 7);
    const lists = Array.from({ length: 8 }, () => assertReads(values, scattered));
    assert.equal(requested.size, 12);
    assert.ok(readsAtOnce(values));
    await Promise.all(lists);
  });

  it("need no thread if the disk answers within an iteration of the event loop", async (t) => {
    await using files = await filled();
    await using handle = await open(import.meta.filename);
    const inPool = t.mock.method(Object.getPrototypeOf(handle) as FileHandle, "read");
    for (const mains of [[5], [5, 30, 70]]) {
      let hasArrived = false;
      using _ = failCachedReads(() => (hasArrived ? null : "EAGAIN"));
      setImmediate(() => (hasArrived = true));
      await assertReads(files.above.values, mains);
    }
    assert.equal(inPool.mock.callCount(), 0);
  });

  it("share a read among neighbors on the disk, whatever the order of the list", async (t) => {
    await using files = await filled();
    await using handle = await open(import.meta.filename);
    const inPool = t.mock.method(Object.getPrototypeOf(handle) as FileHandle, "read");
    using _ = failCachedReads(() => "EAGAIN");
    await assertReads(files.above.values, [9, 2, 7, 4, 5, 6, 3, 8, 1]);
    assert.equal(inPool.mock.callCount(), 1);
  });

  it("go around a bad sector between their records, once they have met it", async () => {
    await using files = await filled();
    const path = join(files.directory, readdirSync(files.directory).toSorted()[0] ?? "");
    const offset = readFileSync(path).indexOf("<30>");
    using _ = await failReads(() => ({ path, offset }));
    await assert.rejects(assertReads(files.above.values, [30]));
    await assertReads(files.above.values, [29, 31]);
  });

  it("do not update the time of the last access, which would wait for the journal", async () => {
    await using files = await filled();
    const path = join(files.directory, readdirSync(files.directory).toSorted()[0] ?? "");
    utimesSync(path, 1, 2);
    await assertReads(files.above.values, [1]);
    assert.equal(statSync(path).atimeMs, 1000);
  });
});

describe("reads of value files on a file system that cannot tell what is cached", () => {
  let unsupported: Disposable;
  before(() => (unsupported = failCachedReads(() => "EOPNOTSUPP")));
  after(() => unsupported[Symbol.dispose]());

  it("stop in the middle of a batch when the disk turns slow", async (t) => {
    await using files = await filled();
    const { values } = files.above;
    let nowMs = 1;
    t.mock.method(performance, "now", () => (nowMs += 5));
    const reads = MAINS.toReversed().map((main) => ({
      main,
      sub: 0,
      into: Buffer.alloc(values.sizeOf(main, 0)),
      at: 0,
    }));
    const done = values.readWhileCached(reads);
    assert.ok(done > 0 && done <= 4, `${done} reads have blocked the event loop`);
    assert.deepEqual(
      reads.map(({ main, into }) => into.includes(`<${main}>`)),
      reads.map((_, at) => at < done),
    );
  });

  it("stay on the event loop if they are a little slow, unless the process reads from a disk", async (t) => {
    await using files = await filled();
    const usage = process.resourceUsage();
    t.mock.method(process, "resourceUsage", () => usage);
    readDelayed(t, files.above.values, 0.4);
    assert.ok(readsAtOnce(files.above.values));
    t.mock.method(process, "resourceUsage", () => ({ ...usage, fsRead: ++usage.fsRead }));
    readDelayed(t, files.above.values, 0.4);
    assert.ok(!readsAtOnce(files.above.values));
  });

  it("stay on the event loop if few of them wait for a fast disk, and return to it after a while", async (t) => {
    await using files = await filled();
    const { values } = files.above;
    const usage = process.resourceUsage();
    t.mock.method(process, "resourceUsage", () => ({ ...usage, fsRead: ++usage.fsRead }));
    let [nowMs, delayMs] = [1, 0];
    t.mock.method(performance, "now", () => (nowMs += delayMs));
    const readMissing = (oneIn: number, missMs = 0.3): void => {
      for (let read = 0; read < 400; read++) {
        delayMs = read % oneIn === 0 ? missMs : 0;
        if (!readsAtOnce(values)) break;
      }
      delayMs = 0;
    };
    readMissing(5);
    assert.ok(readsAtOnce(values));
    readMissing(2);
    assert.ok(!readsAtOnce(values));
    nowMs += 1000;
    assert.ok(readsAtOnce(values));
    readMissing(100, 20);
    assert.ok(readsAtOnce(values), "a single delay may be that of a busy machine");
    readMissing(15, 5);
    assert.ok(!readsAtOnce(values), "rare misses count if the disk is slow");
  });

  it("go to the pool after one that stalls, and stay while reads stall or hang there", async (t) => {
    await using files = await filled();
    const { values } = files.above;
    let [nowMs, delayMs] = [1, 500];
    t.mock.method(performance, "now", () => (nowMs += delayMs));
    assert.ok(readsAtOnce(values));
    delayMs = 0;
    for (let round = 0; round < 5; round++) {
      nowMs += 10_000;
      assert.ok(!readsAtOnce(values), `round ${round}`);
      const reading = assertReads(values, [2]);
      await nextIteration();
      nowMs += 500;
      await reading;
    }
    const hanging = assertReads(values, [2]);
    await nextIteration();
    nowMs += 600_000;
    assert.ok(!readsAtOnce(values), "a read hangs");
    await hanging;
    await assertReads(values, [2]);
    nowMs += 60_000;
    assert.ok(readsAtOnce(values));
  });
});
