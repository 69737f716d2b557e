/** Damages the files of a member, at bytes that contain data. */
import assert from "node:assert/strict";
import {
  closeSync,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { Bucket } from "../../src/backend/buckets.ts";
import { BackendBuffer } from "../../src/backend/buffer.ts";
import { openStore } from "../../src/backend/open-store.ts";
import { checkedPayload } from "../../src/backend/record.ts";
import type { Prng } from "../../src/base/prng.ts";
import { keyOf } from "../../src/mvcc/record.ts";
import { hasValidChecksum, parseHeader } from "../../src/wal/decode.ts";
import { BLOCK, generationOf, HEADER_SIZE, roundUpToBlock } from "../../src/wal/format.ts";

export const KINDS = ["table", "manifest", "current", "log"] as const;
export type Kind = (typeof KINDS)[number];

export interface Place {
  readonly kind: Kind;
  readonly path: string;
  readonly offset: number;
}

/** The current store in a member's data directory. */
export function storeOf(dataDir: string): string {
  const root = join(dataDir, "member");
  const pointer = join(root, "STORE");
  return join(root, existsSync(pointer) ? readFileSync(pointer, "utf8").trim() : "store.0");
}

export function largestTable(store: string): string {
  const tables = readdirSync(store).filter((name) => name.endsWith(".ldb"));
  const sized = tables.map((name) => ({ name, size: readFileSync(join(store, name)).length }));
  const [first] = sized.toSorted((a, b) => b.size - a.size);
  assert.ok(first !== undefined, "the store has a table");
  return join(store, first.name);
}

export function firstValueFile(store: string): string {
  const [first] = readdirSync(store)
    .filter((name) => name.endsWith(".values"))
    .toSorted();
  assert.ok(first !== undefined, "the store has a value file");
  return join(store, first);
}

/** A random byte with data in a file of this kind; null if there is no such file now. */
export function pickPlace(dataDir: string, kind: Kind, random: Prng): Place | null {
  const store = storeOf(dataDir);
  const named = (pattern: RegExp): string[] =>
    readdirSync(store)
      .filter((name) => pattern.test(name))
      .map((name) => join(store, name));
  switch (kind) {
    case "table":
      return anyByte(kind, named(/\.ldb$/), random);
    case "manifest":
      return anyByte(kind, named(/^MANIFEST-/), random);
    case "current":
      return anyByte(kind, named(/^CURRENT$/), random);
    case "log":
      return logByte(join(dataDir, "member", "wal"), random);
  }
}

function anyByte(kind: Kind, paths: readonly string[], random: Prng): Place | null {
  const path = paths[random.between(0, paths.length)];
  const size = path === undefined ? 0 : readFileSync(path).length;
  if (path === undefined || size === 0) return null;
  return { kind, path, offset: random.between(0, size) };
}

/** The intact batches in the WAL's directory. Bytes between batches, or from an earlier use of a file, contain no data. */
export function* walBatches(directory: string) {
  for (const name of readdirSync(directory)) {
    const generation = generationOf(name);
    if (generation === null) continue;
    const path = join(directory, name);
    const file = readFileSync(path);
    for (let offset = 0; offset + BLOCK <= file.length;) {
      const room = file.length - offset;
      const head = parseHeader(file.subarray(offset, offset + HEADER_SIZE), {
        salt: null,
        generation,
        offset,
        room,
      });
      if (head === null) break;
      const bytes = file.subarray(offset, offset + head.size);
      if (!hasValidChecksum(bytes, head)) break;
      yield { path, offset, head, bytes };
      offset += roundUpToBlock(head.size);
    }
  }
}

/** A random byte in a batch of the WAL. */
function logByte(directory: string, random: Prng): Place | null {
  const batches = [...walBatches(directory)];
  const batch = batches[random.between(0, batches.length)];
  if (batch === undefined) return null;
  const { path, offset, head } = batch;
  return { kind: "log", path, offset: offset + random.between(0, head.size) };
}

/** Inverts all bits of a byte, which must exist. */
export function flip(path: string, offset: number): void {
  assert.notEqual(flipBits(path, offset, 0xff), null, `${path} has a byte at ${offset}`);
}

/** Inverts the bits of `mask` in a byte, and returns its new value. Null if the byte is gone. */
export function flipBits(path: string, offset: number, mask: number): number | null {
  if (!existsSync(path)) return null;
  const file = openSync(path, "r+");
  try {
    const byte = Buffer.alloc(1);
    if (readSync(file, byte, 0, 1, offset) === 0) return null;
    const value = (byte[0] ?? 0) ^ mask;
    writeSync(file, Buffer.from([value]), 0, 1, offset);
    return value;
  } finally {
    closeSync(file);
  }
}

/** Whether the file still exists with this value at this place. */
export function isStillDamaged({ path, offset }: Place, value: number): boolean {
  return existsSync(path) && readFileSync(path)[offset] === value;
}

/**
 * Changes the value of a key in the store of a stopped member, and updates all checksums. The data is consistent but differs from
 * that of the peers.
 */
export async function divert(dataDir: string, key: string): Promise<void> {
  const backend = await openStore(storeOf(dataDir));
  const buffer = BackendBuffer.open(backend);
  const view = backend.view();
  const rows = view.iterate(Uint8Array.of(Bucket.keys), Uint8Array.of(Bucket.keys + 1));
  let found = false;
  for (let part = await rows.next(1_000); part.length > 0; part = await rows.next(1_000)) {
    for (const [recordKey, value] of part) {
      const payload = checkedPayload(recordKey, value);
      if (keyOf(payload) !== key || found) continue;
      found = true;
      const changed = Buffer.from(payload);
      const last = changed.length - 1;
      changed[last] = (changed[last] ?? 0) ^ 1;
      buffer.delete(Bucket.keys, recordKey.subarray(1), payload);
      buffer.put(Bucket.keys, recordKey.subarray(1), changed);
    }
  }
  await rows.close();
  await view.close();
  if (!found) throw new Error(`no record of ${key} in ${dataDir}`);
  buffer.seal(buffer.appliedIndex, buffer.term);
  await buffer.drain();
  await buffer.flush(); // the index stands where it was: closing alone sees nothing to do
  await buffer.close();
}
