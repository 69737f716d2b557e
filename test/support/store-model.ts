/** Writes revisions to a store and to a map, and compares the two. */
import assert from "node:assert/strict";
import type { Backend, BackendOperation, RecordsView } from "../../src/backend/backend.ts";
import { toRecordValue } from "../../src/backend/record.ts";
import { recordKeyAt } from "../../src/backend/values/file-index.ts";
import { toKey } from "../../src/base/bytes.ts";
import { encodeRecord } from "../../src/mvcc/record.ts";

/** The stored values by main revision. */
export type Model = Map<number, Buffer>;

export function put(model: Model, main: number, size = 3000): BackendOperation {
  const fields = {
    key: toKey(Buffer.from(`key-${main}`)),
    create: main,
    mod: main,
    version: 1,
    lease: BigInt(main % 3),
  };
  const key = recordKeyAt(main, 0);
  const value = toRecordValue(key, encodeRecord(fields, Buffer.alloc(size, `${main},`)));
  model.set(main, value);
  return { type: "put", key, value };
}

export function del(model: Model, main: number): BackendOperation {
  model.delete(main);
  return { type: "del", key: recordKeyAt(main, 0) };
}

export async function contentOf(view: RecordsView): Promise<Model> {
  const found: Model = new Map();
  const rows = view.iterate(Uint8Array.of(1), Uint8Array.of(2));
  try {
    for (let part = await rows.next(7, 9000); part.length > 0; part = await rows.next(7, 9000)) {
      for (const [key, value] of part)
        found.set(Buffer.from(key).readUInt32BE(5), Buffer.from(value));
    }
    return found;
  } finally {
    await rows.close();
    await view.close();
  }
}

/** Reads the store in every way there is. */
export async function assertHolds(store: Backend, model: Model): Promise<void> {
  assert.deepEqual(await contentOf(store.view()), model);
  const keys = [...model.keys()].map((main) => recordKeyAt(main, 0));
  const values = [...model.values()];
  assert.deepEqual(
    keys.map((key) => Buffer.from(store.getSync(key) ?? [])),
    values,
  );
  assert.deepEqual(
    (await store.getMany(keys)).map((value) => Buffer.from(value ?? [])),
    values,
  );
  const payloads = await store.getImmutable({
    bytes: Buffer.concat(keys),
    keyBytes: 17,
    count: keys.length,
  });
  assert.deepEqual(
    payloads.map((payload) => Buffer.from(payload)),
    values.map((value) => value.subarray(0, -4)),
  );
}
