// @slow
/** Reads many records at once, and compares them with those of `getMany`. */
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";

import type { Backend, PackedKeys } from "../../../../src/backend/backend.ts";
import { Bucket } from "../../../../src/backend/buckets.ts";
import { openStore } from "../../../../src/backend/open-store.ts";
import { TableLookup } from "../../../../src/backend/level/lookup.ts";
import { ManifestReader, readLayers } from "../../../../src/backend/level/manifest.ts";
import { MemoryBackend } from "../../../support/memory-backend.ts";
import { toRecordKey, toRecordValue } from "../../../../src/backend/record.ts";

const root = mkdtempSync(join(tmpdir(), "quorate-written-"));
after(() => rmSync(root, { recursive: true, force: true }));

const KEY_BYTES = 17;
const RECORDS = 20_000;
/** Records from this one on are not in a table yet. */
const FLUSHED = 18_000;

function keyOf(place: number): Buffer {
  const key = Buffer.alloc(16);
  key.writeUInt32BE(place >> 3, 4);
  key.writeUInt32BE(place & 7, 12);
  return toRecordKey(Bucket.keys, key);
}

const payloadOf = (place: number): Buffer => Buffer.alloc(200 + (place % 60), `value ${place} `);

async function fill(backend: Backend, from: number, end: number): Promise<void> {
  for (let first = from; first < end; first += 1000) {
    await backend.commit(
      Array.from({ length: 1000 }, (_, at) => {
        const key = keyOf(first + at);
        return { type: "put", key, value: toRecordValue(key, payloadOf(first + at)) };
      }),
    );
  }
}

function packed(places: readonly number[]): PackedKeys {
  return { bytes: Buffer.concat(places.map(keyOf)), keyBytes: KEY_BYTES, count: places.length };
}

function placesOf(keep: (place: number) => boolean): number[] {
  return Array.from({ length: RECORDS }, (_, place) => place).filter(keep);
}

const WANTED: Readonly<Record<string, readonly number[]>> = {
  "all of them": placesOf(() => true),
  "some of each block": placesOf((place) => place % 3 === 1),
  "some far apart": placesOf((place) => place % 97 === 0),
  "groups with gaps": placesOf((place) => place % 5000 < 400),
  "the newest": placesOf((place) => place >= FLUSHED - 100),
  none: [],
};

for (const [name, open] of Object.entries({
  memory: (): Promise<Backend> => Promise.resolve(new MemoryBackend()),
  level: (): Promise<Backend> => openStore(join(root, "contract")),
})) {
  describe(`getImmutable of the ${name} backend`, () => {
    it("returns the payloads in the order of the keys, wherever they are stored", async () => {
      const backend = await open();
      await fill(backend, 0, FLUSHED);
      await backend.flush();
      await fill(backend, FLUSHED, RECORDS);
      for (const [about, places] of Object.entries(WANTED)) {
        const found = await backend.getImmutable(packed(places));
        assert.equal(found.length, places.length);
        for (const [at, place] of places.entries()) {
          const same = Buffer.compare(found[at] ?? Buffer.alloc(0), payloadOf(place)) === 0;
          assert.ok(same, `${about}: record ${place}`);
        }
      }
      await backend.close();
    });

    it("rejects if a record is absent", async () => {
      const backend = await open();
      const places = Array.from({ length: 300 }, (_, at) => RECORDS + 1000 + at);
      await assert.rejects(backend.getImmutable(packed(places)), { code: "corruption" });
      await backend.close();
    });
  });
}

describe("getFields of the level backend", () => {
  const TAG = 0x12;

  /** Each field with its tag and its length. */
  const fieldOf = (payload: Uint8Array): Buffer => {
    const length = payload.length;
    const head = length < 0x80 ? [TAG, length] : [TAG, (length & 0x7f) | 0x80, length >> 7];
    return Buffer.concat([Buffer.from(head), payload]);
  };

  it("returns adjacent records of tables, equal to those of `getImmutable`", async () => {
    const backend = await openStore(join(root, "fields"));
    await fill(backend, 0, FLUSHED);
    await backend.flush();
    await fill(backend, FLUSHED, RECORDS);
    const answered: Record<string, number> = {};
    for (const [about, places] of Object.entries(WANTED)) {
      let count = 0;
      for (const { bytes, from, ends } of await backend.getFields(packed(places), TAG)) {
        assert.ok(from >= count, "in the order of the keys");
        count = from + ends.length;
        answered[about] = (answered[about] ?? 0) + ends.length;
        let begin = 0;
        for (const [at, end] of ends.entries()) {
          const expected = fieldOf(payloadOf(places[from + at] as number));
          assert.deepEqual(bytes.subarray(begin, end), expected, `${about}: field ${from + at}`);
          begin = end;
        }
        assert.equal(begin, bytes.length);
      }
    }
    assert.equal(answered["all of them"], FLUSHED);
    assert.ok((answered["some of each block"] ?? 0) > FLUSHED / 3 - 500);
    await backend.close();
  });

  it("leaves out records with a flipped bit, wherever it is", async () => {
    const directory = join(root, "damaged-fields");
    const backend = await openStore(directory);
    await fill(backend, 0, 1000);
    await backend.flush();
    const path = join(
      directory,
      readdirSync(directory).find((file) => file.endsWith(".ldb")) ?? "",
    );
    const whole = readFileSync(path);
    const keys = packed(Array.from({ length: 1000 }, (_, at) => at));
    const record = whole.indexOf("value 500 ");
    const length = payloadOf(500).length;
    // In the payload, its last byte, and the stored CRC.
    for (const at of [record, record + length - 1, record + length, record + length + 3]) {
      const bytes = Buffer.from(whole);
      bytes[at] = (bytes[at] as number) ^ 0x10;
      writeFileSync(path, bytes);
      const parts = await backend.getFields(keys, TAG);
      assert.ok(parts.every(({ from, ends }) => from > 500 || from + ends.length <= 500));
      await assert.rejects(backend.getImmutable(keys), { code: "corruption" });
    }
    writeFileSync(path, whole);
    const again = await backend.getFields(keys, TAG);
    assert.equal(
      again.reduce((sum, { ends }) => sum + ends.length, 0),
      1000,
    );
    await backend.close();
  });
});

describe("TableLookup", () => {
  it("finds adjacent records of tables while LevelDB replaces them", async () => {
    const directory = join(root, "lookup");
    const backend = await openStore(directory);
    await fill(backend, 0, RECORDS);
    await backend.flush();
    const lookup = new TableLookup(directory);
    const places = placesOf(() => true);
    const search = async (): Promise<number> => {
      const found: (Uint8Array | undefined)[] = Array.from({ length: RECORDS });
      await lookup.find(packed(places), found);
      return found.filter((payload) => payload !== undefined).length;
    };
    assert.equal(await search(), RECORDS);
    const before = readdirSync(directory);
    const searching = Promise.all([search(), search(), search()]);
    await backend.compact(Uint8Array.of(0), null);
    await searching;
    assert.notDeepEqual(readdirSync(directory), before, "tables were replaced");
    await lookup.close();
    const renewed = new TableLookup(directory);
    const found: (Uint8Array | undefined)[] = Array.from({ length: RECORDS });
    await renewed.find(packed(places), found);
    assert.ok(found.every((payload) => payload !== undefined));
    await renewed.close();
    await backend.close();
  });

  it("finds new tables by reading what was appended to the manifest", async () => {
    const directory = join(root, "manifest");
    const backend = await openStore(directory);
    const manifest = new ManifestReader(directory);
    const before = await manifest.read();
    for (let from = 0; from < RECORDS; from += 2000) {
      await fill(backend, from, from + 2000);
      await backend.flush();
      await manifest.read();
    }
    await backend.compact(Uint8Array.of(0), null);
    await backend.close();
    const after = await manifest.read();
    assert.notDeepEqual(after, before);
    assert.deepEqual(after, await readLayers(directory));
  });

  it("reports the record that contains a flipped bit", async () => {
    const directory = join(root, "damaged");
    const backend = await openStore(directory);
    await fill(backend, 0, 1000);
    await backend.flush();
    const table = readdirSync(directory).find((file) => file.endsWith(".ldb")) ?? "";
    const bytes = readFileSync(join(directory, table));
    bytes[bytes.indexOf("value 500 ")] = 0x56;
    writeFileSync(join(directory, table), bytes);
    const keys = packed(Array.from({ length: 1000 }, (_, at) => at));
    await assert.rejects(backend.getImmutable(keys), {
      code: "corruption",
      message: /bucket 1, key 000000000000003e0000000000000004/,
    });
    await backend.close();
  });
});
