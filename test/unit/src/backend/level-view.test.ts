// @slow
/** Views and reads of LevelDB that last while it writes and merges (backend-10). */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";

import { LevelBackend } from "../../../../src/backend/level.ts";
import { readLayers } from "../../../../src/backend/level/manifest.ts";
import { EMPTY } from "../../../../src/base/bytes.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { del, put } from "./contract.ts";

const bytes = (name: string): Buffer => Buffer.from(name, "latin1");
const text = (value?: Uint8Array): string | undefined =>
  value && Buffer.from(value).toString("latin1");
const LARGE = "v".repeat(100_000);

let directory: string;
let level: LevelBackend;
beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), "quorate-level-view-"));
  level = await LevelBackend.open(directory);
});
afterEach(async () => {
  await level.close();
  rmSync(directory, { recursive: true });
});

async function outliveSnapshots(): Promise<void> {
  for (const value of ["1", "2"]) await level.commit([put("later", value)]);
}

describe("a merge keeps no deleted record", () => {
  beforeEach(async () => {
    await level.commit([put("a", LARGE), put("b", "")]);
    await level.flush();
  });

  async function deleteAndMerge(): Promise<void> {
    await level.commit([del("a")]);
    await level.compact(EMPTY, null);
    for (const { size } of (await readLayers(directory)).flat()) assert.ok(size < LARGE.length);
  }

  it("for a view or its iterator, which still see it", async () => {
    const view = level.view();
    const rows = view.iterate(EMPTY, null);
    await deleteAndMerge();
    assert.equal(text((await rows.next(1))[0]?.[1]), LARGE);
    assert.deepEqual((await view.getMany([bytes("a")])).map(text), [LARGE]);
  });

  for (const source of ["the store", "a view"])
    it(`for a long read of ${source}, which still sees it`, async () => {
      const keys = [...Array.from<Buffer>({ length: 200_000 }).fill(bytes("b")), bytes("a")];
      const reading = (source === "a view" ? level.view() : level).getMany(keys);
      await deleteAndMerge();
      assert.equal(text((await reading).at(-1)), LARGE);
    });

  it("and no replaced table for the view of a compaction", async () => {
    await level.view().iterate(EMPTY, bytes("z"), { fromTables: true }).close();
    await deleteAndMerge();
    assert.ok((await level.fileBytes()) < LARGE.length);
  });
});

describe("a view that has outlived its snapshot", () => {
  it("answers overlapping reads of any range and key as of its moment", async () => {
    const random = new Prng(1);
    const anyKey = (): string =>
      String.fromCharCode(random.between(0, 11), random.between(0, 60), 0).slice(
        0,
        random.between(1, 4),
      );
    const model = new Map<string, string>();
    for (const writes of [0, 3, 30, 1_000, 1_000]) {
      const [view, moment] = [level.view(), new Map(model)];
      const keys = Array.from({ length: writes }, anyKey);
      await level.commit(keys.map((key, at) => (at % 3 === 2 ? del(key) : put(key, `${at}`))));
      for (const [at, key] of keys.entries()) {
        if (at % 3 === 2) model.delete(key);
        else model.set(key, `${at}`);
      }
      await level.compact(EMPTY, null);
      const read = async (): Promise<void> => {
        const [from, end] = [anyKey(), random.between(0, 4) === 0 ? null : anyKey()];
        const rows = view.iterate(bytes(from), end === null ? null : bytes(end));
        const size = random.between(1, 50);
        const found: unknown[] = [];
        for (let part = await rows.next(size); part.length > 0; part = await rows.next(size)) {
          assert.ok(part.length <= size);
          found.push(...part.map((row) => row.map(text)));
        }
        const within = [...moment].filter(([key]) => key >= from && (end === null || key < end));
        assert.deepEqual(
          found,
          within.toSorted(([a], [b]) => (a < b ? -1 : 1)),
        );
        const wanted = Array.from({ length: 10 }, anyKey);
        assert.deepEqual(
          (await view.getMany(wanted.map(bytes))).map(text),
          wanted.map((key) => moment.get(key)),
        );
      };
      await Promise.all(Array.from({ length: 30 }, read));
      await view.close();
    }
  });

  it("reports a table that cannot be read, instead of leaving out its records", async () => {
    for (const prefix of ["a", "b"]) {
      await level.commit(Array.from({ length: 100 }, (_, at) => put(`${prefix}${at}`, "v")));
      await level.flush();
      await level.close();
      level = await LevelBackend.open(directory);
    }
    rmSync(
      (await readLayers(directory)).flat().find(({ smallest }) => text(smallest) === "a0")?.path ??
        "",
    );
    const view = level.view();
    await outliveSnapshots();
    await assert.rejects(view.iterate(bytes("a"), bytes("b")).next(10), { code: "storage" });
    await assert.rejects(view.getMany([bytes("a1")]), { code: "storage" });
  });
});

it("a store with an open view can be closed twice", async () => {
  level.view();
  await level.close();
  await assert.doesNotReject(level.close());
});
