// @slow
/** The store with value files, on a real disk, against a map of what was written. */
import assert from "node:assert/strict";
import {
  appendFileSync,
  cpSync,
  linkSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { type FileHandle, open as openFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, describe, it } from "node:test";

import type { Backend, Records } from "../../../../src/backend/backend.ts";
import { LevelBackend } from "../../../../src/backend/level.ts";
import { openStore } from "../../../../src/backend/open-store.ts";
import { ValueBackend } from "../../../../src/backend/value-backend.ts";
import { FileIndex, recordKeyAt } from "../../../../src/backend/values/file-index.ts";
import { summaryOf } from "../../../../src/backend/values/summary.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import { Prng } from "../../../../src/base/prng.ts";
import { failReads } from "../../../support/bad-sector.ts";
import { MemoryBackend } from "../../../support/memory-backend.ts";
import { SEED } from "../../../support/seed.ts";
import { assertHolds, contentOf, del, type Model, put } from "../../../support/store-model.ts";
import { keepRecordsWhole } from "../../../support/value-files.ts";

const root = mkdtempSync(join(tmpdir(), "value-files-"));
after(() => rmSync(root, { recursive: true, force: true }));
const fresh = (): string => mkdtempSync(join(root, "store-"));
const FILE_BYTES = 32 * 1024;
const open = (directory: string) => openStore(directory, { valueFileBytes: FILE_BYTES });
const filesOf = (directory: string): string[] =>
  readdirSync(directory)
    .filter((name) => name.includes(".values"))
    .toSorted()
    .map((name) => join(directory, name));

async function fill(store: Backend | Records, count: number): Promise<Model> {
  const model: Model = new Map();
  for (let main = 1; main <= count; main++) await store.commit([put(model, main)]);
  await store.flush();
  return model;
}

/** Opens a store in format 1, in which LevelDB holds `count` large records whole. */
async function openOld(directory: string, count: number): Promise<[Backend, Model]> {
  const level = await LevelBackend.open(directory);
  const model = await fill(level, count);
  await level.close();
  return [await open(directory), model];
}

/** By default, it rejects for harmless damage too. */
async function verify(
  store: Backend,
  onHarmless: (damage: Error) => void = assert.fail,
): Promise<void> {
  await Array.fromAsync(store.verify(async () => {}, onHarmless));
}

function flip(path: string, at: number): void {
  const bytes = readFileSync(path);
  bytes[at] ^= 0x10;
  writeFileSync(path, bytes);
}

describe("value files", () => {
  it("hold the large values, and LevelDB only their summaries", async () => {
    const directory = fresh();
    const store = await open(directory);
    const model = await fill(store, 40);
    await store.commit([put(model, 41, 1023), put(model, 42, 1024)]);
    assert.deepEqual(
      [41, 42].map((main) => store.values.sizeOf(main, 0) >= 0),
      [false, true],
    );
    await assertHolds(store, model);
    await store.close();
    const level = await LevelBackend.open(directory);
    assert.ok((await level.fileBytes()) < 10_000);
    const key = recordKeyAt(1, 0);
    assert.equal(summaryOf(key, level.getSync(key))?.size, model.get(1).length - 4);
    await level.close();
  });

  it("are deleted without a copy when all their records are, and rewritten only when more than half is", async () => {
    const directory = fresh();
    const store = await open(directory);
    const model = await fill(store, 44);
    const [, second, third, fourth] = filesOf(directory);
    const dead = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 34, 35, 36, 37, 38, 39];
    await store.commit(dead.map((main) => del(model, main)));
    await store.tidy();
    assert.deepEqual(filesOf(directory), [second, third, fourth]);
    await store.tidy();
    assert.deepEqual(filesOf(directory).slice(0, -1), [second, third]);
    assert.ok(statSync(filesOf(directory)[2]).size < 6 * 3000);
    await store.compact(Uint8Array.of(), null);
    assert.ok((await store.fileBytes()) < model.size * 3000 * 1.2);
    await assertHolds(store, model);
    await store.close();
  });

  it("give back space that was deleted before a restart", async () => {
    const directory = fresh();
    const first = await open(directory);
    const model = await fill(first, 30);
    await first.commit([...model.keys()].slice(0, -1).map((main) => del(model, main)));
    await first.flush();
    await first.close();
    const store = await open(directory);
    for (let second = 0; second < 4; second++) await store.tidy();
    assert.deepEqual(
      filesOf(directory).map((path) => statSync(path).size < 4000),
      [true],
    );
    await assertHolds(store, model);
    await store.close();
  });

  it("stay readable in a view after they were deleted", async () => {
    const directory = fresh();
    const store = await open(directory);
    const model = await fill(store, 30);
    const [view, before] = [store.view(), new Map(model)];
    await store.commit([...model.keys()].map((main) => del(model, main)));
    await store.compact(Uint8Array.of(), null);
    assert.deepEqual(filesOf(directory), []);
    const into = Buffer.alloc(before.get(5).length - 4);
    await view.readMany([{ main: 5, sub: 0, into, at: 0 }]);
    assert.deepEqual(into, before.get(5).subarray(0, -4));
    assert.deepEqual(await contentOf(view), before);
    await store.close();
  });

  it("lose what LevelDB has lost, so that other records can take these revisions", async () => {
    const directory = fresh();
    const first = await open(directory);
    const model = await fill(first, 5);
    for (let main = 6; main < 30; main++) await first.commit([put(new Map(), main)]);
    await first.close();
    const store = await open(directory);
    assert.equal(store.values.sizeOf(6, 0), -1);
    await store.commit([put(model, 6, 2000)]);
    assert.ok(store.values.sizeOf(6, 0) > 0);
    await assertHolds(store, model);
    await store.close();
  });

  it("keep all records for a store that shares them by hard links", async () => {
    const [directory, copy] = [fresh(), fresh()];
    const first = await open(directory);
    const model = await fill(first, 5);
    await first.close();
    cpSync(directory, copy, { recursive: true, filter: (path) => !path.endsWith(".values") });
    for (const path of filesOf(directory)) linkSync(path, join(copy, basename(path)));
    const shorter = new Map(model);
    const second = await open(copy);
    await second.commit([del(shorter, 5)]);
    await second.flush();
    await second.close();
    for (const [path, expected] of [
      [copy, shorter],
      [directory, model],
      [copy, shorter],
    ] as const) {
      const store = await open(path);
      await assertHolds(store, expected);
      await store.close();
    }
  });

  it("are synced in time: LevelDB writes no table on its own until it says that it may", async () => {
    for (const size of [0, 900, 1100, 50_000]) {
      const directory = fresh();
      const level = await LevelBackend.open(directory);
      const logs = (): string[] => readdirSync(directory).filter((name) => name.endsWith(".log"));
      for (let round = 0, main = 1; round < 2; round++) {
        const before = logs();
        for (;;) {
          const length = Math.ceil(100_000 / (size + 200));
          const batch = Array.from({ length }, () => put(new Map(), main++, size));
          if (level.mayFlushAfter(batch)) break;
          await level.commit(batch);
        }
        // A full memtable is replaced by the next write, together with its log file.
        await level.commit([put(new Map(), main++, 0)]);
        assert.deepEqual(logs(), before);
        await level.flush();
        assert.equal(level.mayFlushAfter([]), false);
      }
      await level.close();
    }
  });

  it("take no more space, as the quota counts it, while a store is converted", async () => {
    const directory = fresh();
    const [store, model] = await openOld(directory, 200);
    const before = await store.fileBytes();
    store.values.pauseConversion(false);
    const sizes: number[] = [];
    await store.tidy(async () => void sizes.push(await store.fileBytes()));
    assert.ok(store.values.isConverted && sizes.length > 10);
    assert.ok(Math.max(...sizes, await store.fileBytes()) < before * 1.2, String(sizes));
    for (const main of model.keys()) assert.ok(store.values.sizeOf(main, 0) > 0);
    await store.close();
  });

  it("report any changed byte by a start or by `verify`, and never return it", async () => {
    const original = fresh();
    const first = await open(original);
    const model = await fill(first, 25);
    await first.close();
    const { size } = statSync(filesOf(original)[0]);
    for (const at of [
      0,
      4,
      13,
      17,
      21,
      29,
      2000,
      size - 240,
      size - 100,
      size - 10,
      size - 6,
      size - 1,
    ]) {
      const directory = fresh();
      cpSync(original, directory, { recursive: true });
      const store = await open(directory);
      flip(filesOf(directory)[0], at);
      await assert.rejects(verify(store), { code: "corruption", message: /000001\.values/ });
      await store.close();
      const again = await open(directory);
      const bytes = Buffer.concat([...model.keys()].map((main) => recordKeyAt(main, 0)));
      const readAll = () => again.getImmutable({ bytes, keyBytes: 17, count: model.size });
      // Headers and index stand in for each other.
      if ([29, 2000, size - 240].includes(at))
        await assert.rejects(readAll, { code: "corruption" });
      else await assertHolds(again, model);
      await again.close();
    }
  });

  for (const fault of ["a changed byte", "a bad sector"]) {
    it(`are replaced without a loss after ${fault} in a dead record`, async () => {
      const directory = fresh();
      const store = await open(directory);
      const model = await fill(store, 30);
      await store.commit([del(model, 2)]);
      const [path] = filesOf(directory);
      if (fault === "a changed byte") flip(path, 4096);
      using _ = await failReads(() => (fault === "a bad sector" ? { path, offset: 4096 } : null));
      const found: Error[] = [];
      await verify(store, (damage) => found.push(damage));
      assert.match(found.join(), /000001\.values/);
      await store.tidy();
      await verify(store);
      await assertHolds(store, model);
      await store.close();
    });
  }

  it("are reclaimed and verified although one of them cannot be read", async () => {
    const directory = fresh();
    const store = await open(directory);
    const model = await fill(store, 44);
    const before = filesOf(directory);
    const dead = [...model.keys()].filter((main) => main % 11 !== 2 && main <= 33);
    await store.commit([...dead, 44].map((main) => del(model, main)));
    {
      using _ = await failReads(() => ({ path: before[0], offset: 4096 }));
      flip(before[3], 4096);
      await assert.rejects(
        verify(store, () => {}),
        { code: "corruption", message: /000004/ },
      );
      flip(before[3], 4096);
      await assert.rejects(store.tidy(), { code: "storage", message: /000001\.values: EIO/ });
      assert.deepEqual(
        before.filter((path) => filesOf(directory).includes(path)),
        [before[0]],
      );
      await store.tidy();
    }
    await store.compact(Uint8Array.of(), null);
    assert.ok(!filesOf(directory).includes(before[0]));
    await assertHolds(store, model);
    await store.close();
  });

  it("get no further records from LevelDB while the conversion is paused", async () => {
    const directory = fresh();
    const [store, model] = await openOld(directory, 100);
    await store.compact(Uint8Array.of(), null);
    assert.deepEqual(
      [store.values.isConverted, filesOf(directory)],
      [false, []],
      "it opens paused",
    );
    store.values.pauseConversion(false);
    await store.tidy(async () => store.values.pauseConversion(filesOf(directory).length > 0));
    assert.deepEqual([store.values.isConverted, filesOf(directory).length], [false, 1]);
    store.values.pauseConversion(false);
    await store.tidy();
    assert.ok(store.values.isConverted);
    await assertHolds(store, model);
    await store.close();
  });

  it("count as complete although the conversion is paused, if LevelDB has no large record", async () => {
    const directory = fresh();
    const level = await LevelBackend.open(directory);
    await level.commit([put(new Map(), 1, 100)]);
    await level.flush();
    await level.close();
    const store = await open(directory);
    assert.equal(store.values.isConverted, false);
    await store.tidy();
    assert.ok(store.values.isConverted);
    await store.close();
  });

  it("do not take the end of a client's value for their index", async () => {
    const [directory, other] = [fresh(), fresh()];
    const store = await open(directory);
    const model = await fill(store, 5);
    await store.close();
    const [path] = filesOf(directory);
    const sealed = await open(other);
    await fill(sealed, 11);
    await sealed.close();
    // The index of one record that fills the file, as an interrupted write of a value could leave it.
    const forged = new FileIndex();
    forged.push({ main: 1, sub: 0 }, statSync(path).size - 28, 0);
    appendFileSync(path, forged.encode(readFileSync(filesOf(other)[0]).subarray(-4)));
    const again = await open(directory);
    await assertHolds(again, model);
    await again.close();
  });

  it("are not cut off where a needed record is damaged", async () => {
    const directory = fresh();
    const store = await open(directory);
    await fill(store, 5);
    await store.close();
    const [path] = filesOf(directory);
    flip(path, 6);
    const damaged = readFileSync(path);
    await assert.rejects(open(directory), { code: "corruption", message: /000001\.values/ });
    assert.deepEqual(readFileSync(path), damaged);
    flip(path, 6);
    truncateSync(path, damaged.length - 1);
    await assert.rejects(open(directory), { code: "corruption" });
  });

  it("are missed by `verify` while they are still open", async () => {
    const directory = fresh();
    const store = await open(directory);
    await fill(store, 30);
    rmSync(filesOf(directory)[1] as string);
    await assert.rejects(verify(store), {
      code: "corruption",
      message: /000002\.values is missing/,
    });
    await store.close();
  });

  it("are cut again after a start that could not sync its cut", async ({ mock }) => {
    const directory = fresh();
    const first = await open(directory);
    await fill(first, 3);
    await first.commit([put(new Map(), 4)]);
    await first.close();
    await using handle = await openFile(directory);
    const sync = mock.method(Object.getPrototypeOf(handle) as FileHandle, "datasync");
    sync.mock.mockImplementationOnce(() => Promise.reject(new Error("EIO")));
    await assert.rejects(open(directory), { code: "storage" });
    await (await open(directory)).close();
    assert.equal(sync.mock.callCount(), 2);
  });

  it("fail the next commit with the disk's error after LevelDB has failed in a conversion", async () => {
    let failure: Error | null = null;
    const disk = (work: string): Promise<void> =>
      failure !== null && work === "commit" ? Promise.reject(failure) : Promise.resolve();
    const records = new MemoryBackend({ disk });
    const model = await fill(records, 3);
    const store = await ValueBackend.open(fresh(), records);
    store.values.pauseConversion(false);
    failure = new QuorateError("storage", "EIO");
    await assert.rejects(store.tidy(), failure);
    await assert.rejects(store.commit([put(model, 4)]), failure);
    await store.close();
  });

  it("are missed when they are gone, and kept when LevelDB's files are", async () => {
    const directory = fresh();
    const first = await open(directory);
    await fill(first, 30);
    await first.close();
    rmSync(filesOf(directory)[1]);
    const store = await open(directory);
    await assert.rejects(
      store.scan(1, () => {}),
      { code: "corruption", message: /missing/ },
    );
    assert.throws(() => store.getSync(recordKeyAt(15, 0)), { code: "corruption" });
    await store.close();
    for (const name of readdirSync(directory))
      if (!name.endsWith(".values")) rmSync(join(directory, name));
    await assert.rejects(open(directory), { code: "corruption" });
    assert.equal(filesOf(directory).length, 2);
  });

  for (let seed = SEED; seed < SEED + 4; seed++) {
    it(`keep every record under writes, rewrites, conversions, and restarts at once (seed ${seed})`, async (t) => {
      t.after(() => keepRecordsWhole(false));
      const random = new Prng(seed);
      const directory = fresh();
      let model: Model = new Map();
      let main = 0;
      for (let run = 0; run < 4; run++) {
        const store = await open(directory);
        await assertHolds(store, model);
        let states = [new Map(model)];
        const tidying: Promise<void>[] = [];
        for (let step = random.between(10, 80); step > 0; step--) {
          const share = random.chance(0.1) ? 0.6 : 0.01;
          const dead = [...model.keys()].filter(() => random.chance(share));
          const sizes = Array.from({ length: random.between(0, 5) }, () => random.between(1, 6000));
          await store.commit([
            ...sizes.map((size) => put(model, ++main, size)),
            ...dead.map((each) => del(model, each)),
          ]);
          states.push(new Map(model));
          if (random.chance(0.15)) keepRecordsWhole(random.chance(0.4));
          if (random.chance(0.15)) store.values.pauseConversion(random.chance(0.3));
          if (random.chance(0.2)) tidying.push(store.tidy());
          if (random.chance(0.02))
            tidying.push(store.compact(Uint8Array.of(), null).catch(() => {}));
          if (random.chance(0.15)) await assertHolds(store, model);
          if (random.chance(0.9)) continue;
          await store.flush();
          states = [new Map(model)];
        }
        if (random.chance(0.5)) {
          store.values.pauseConversion(false);
          await store.tidy();
          assert.ok(store.values.isConverted);
          for (const [each, { length }] of model) {
            if (length > 1100) assert.ok(store.values.sizeOf(each, 0) >= 0);
          }
          await verify(store);
        }
        // Without a flush, this loses what a crash would.
        await store.close();
        await Promise.all(tidying);
        const again = await open(directory);
        model = await contentOf(again.view());
        await again.close();
        assert.ok(
          states.some(
            (state) =>
              String([...state.keys()]) === String([...model.keys()]) &&
              [...state].every(([at, value]) => value.equals(model.get(at))),
          ),
        );
      }
    });
  }
});
