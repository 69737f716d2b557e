// @slow
/** Revisions that are read from LevelDB's tables while the store is in use, as compactions and snapshots read them. */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readlinkSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import * as fc from "fast-check";

import type { BackendIterator } from "../../../../src/backend/backend.ts";
import { Bucket } from "../../../../src/backend/buckets.ts";
import { LevelBackend } from "../../../../src/backend/level.ts";
import { TableRows } from "../../../../src/backend/level/table-rows.ts";
import { recordKeyOf } from "../../../../src/mvcc/hash.ts";
import { readU64 } from "../../../../src/base/big-endian.ts";
import { runs } from "../../../support/runs.ts";

let directory: string;
let level: LevelBackend;
beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "quorate-table-rows-"));
  level = await LevelBackend.open(directory);
});
afterEach(async () => {
  await level.close();
  rmSync(directory, { recursive: true });
});

const span = (from: number, end: number): number[] =>
  Array.from({ length: end - from }, (_, at) => from + at);
const valueOf = (main: number): Buffer => Buffer.from(`${main}`.padEnd(300));
const put = (mains: number[]): Promise<void> =>
  level.commit(
    mains.map((main) => ({ type: "put", key: recordKeyOf(main), value: valueOf(main) })),
  );
const remove = (mains: number[]): Promise<void> =>
  level.commit(mains.map((main) => ({ type: "del", key: recordKeyOf(main) })));

async function read(
  from: number,
  end: number,
  between: (mains: number[]) => Promise<void> = async () => {},
): Promise<{ mains: number[]; rows: BackendIterator }> {
  const view = level.view();
  const rows = view.iterate(recordKeyOf(from), recordKeyOf(end), { fromTables: true });
  const mains: number[] = [];
  for (let part = await rows.next(700); part.length > 0; part = await rows.next(700)) {
    assert.ok(part.length <= 700);
    const found = part.map(([key]) => readU64(key, 1));
    await between(found);
    for (const [at, [, value]] of part.entries()) assert.ok(valueOf(found[at] ?? 0).equals(value));
    mains.push(...found);
  }
  await rows.close();
  await view.close();
  return { mains, rows };
}

describe("revisions from the tables", () => {
  it("continue with those that are only in memory, and keep to the range", async () => {
    for (const from of [1, 2001]) await put(span(from, from + 2000)).then(() => level.flush());
    await put(span(4001, 5001));
    for (const [from, end] of [
      [0, 9000],
      [1500, 2500],
      [3900, 4100],
      [4500, 4600],
    ] as const) {
      const { mains, rows } = await read(from, end);
      assert.ok(rows instanceof TableRows);
      assert.deepEqual(mains, span(Math.max(from, 1), Math.min(end, 5001)));
    }
  });

  it("leave out deleted ones, whether or not the deletes are flushed", async () => {
    await put(span(1, 3001));
    await level.flush();
    await remove(span(1000, 2000));
    const left = [...span(1, 1000), ...span(2000, 3001)];
    assert.deepEqual((await read(0, 9000)).mains, left);
    await level.flush();
    const { mains, rows } = await read(0, 9000);
    assert.ok(rows instanceof TableRows);
    assert.deepEqual(mains, left);
  });

  it("come once each while the reader deletes them and LevelDB replaces the tables", async () => {
    for (let from = 1; from < 12_000; from += 2000)
      await put(span(from, from + 2000)).then(() => level.flush());
    const { mains } = await read(0, 20_000, async (found) => {
      await remove(found.filter((main) => main % 2 === 0));
      await level.compact(recordKeyOf(0), null);
    });
    assert.deepEqual(mains, span(1, 12_001));
  });
});

describe("a long read of a view", () => {
  const LEASE_KEY = Uint8Array.of(Bucket.lease, 1);
  const steps = fc.array(fc.constantFrom("put", "put", "remove", "flush", "flush", "merge"), {
    maxLength: 5,
  });

  it("has the rows of the view's moment, whatever is written before it begins and while it runs", async () => {
    let [oldest, next] = [1, 1];
    const take = async (chosen: readonly string[]): Promise<void> => {
      for (const step of chosen) {
        if (step === "put") {
          await put(span(next, (next += 40)));
          await level.commit([{ type: "put", key: LEASE_KEY, value: valueOf(next) }]);
        }
        if (step === "remove") await remove(span(oldest, (oldest = Math.min(next, oldest + 70))));
        if (step === "flush") await level.flush();
        if (step === "merge") await level.compact(recordKeyOf(0), null);
      }
    };
    await take(["put"]);
    const early = fc.oneof(fc.constant([]), steps);
    await fc.assert(
      fc.asyncProperty(steps, early, steps, async (beforeView, beforeRead, duringRead) => {
        await take(beforeView);
        const expected = [
          ...span(oldest, next).map((main) => Buffer.concat([recordKeyOf(main), valueOf(main)])),
          Buffer.concat([LEASE_KEY, valueOf(next)]),
        ];
        const view = level.view();
        await take(beforeRead);
        const rows = view.iterate(new Uint8Array(), null, { isLong: true });
        const found = [...(await rows.next(10))];
        await take(duringRead);
        for (let part = await rows.next(50); part.length > 0; part = await rows.next(50))
          found.push(...part);
        await rows.close();
        await view.close();
        assert.deepEqual(
          found.map((row) => Buffer.concat(row)),
          expected,
        );
      }),
      { numRuns: runs(100) },
    );
  });

  it("leaves no table open if it is closed during a read", async () => {
    await put(span(1, 2001));
    await level.flush();
    const before = openTables();
    const view = level.view();
    const rows = view.iterate(new Uint8Array(), null, { isLong: true });
    await Promise.all([rows.next(10), rows.close()]);
    await view.close();
    assert.deepEqual(openTables(), before);
  });

  it("reports no damage if the store is closed and deleted meanwhile, as after a snapshot from a peer", async () => {
    await put(span(1, 2001));
    await level.flush();
    const view = level.view();
    const rows = view.iterate(new Uint8Array(), null, { isLong: true });
    await level.close();
    for (const name of readdirSync(directory))
      if (name !== "CURRENT") rmSync(join(directory, name));
    await assert.rejects(rows.next(10), { code: "storage" });
    await rows.close();
    await view.close();
  });
});

function openTables(): string[] {
  return readdirSync("/proc/self/fd")
    .flatMap((descriptor) => {
      try {
        return readlinkSync(`/proc/self/fd/${descriptor}`);
      } catch {
        return []; // The descriptor of the listing is closed by now.
      }
    })
    .filter((path) => path.startsWith(directory) && path.endsWith(".ldb"));
}
