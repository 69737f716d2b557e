/**
 * Speeds up large range requests by reading records directly from LevelDB's table files. Such a request needs most records of the
 * blocks that it touches, and LevelDB would search and copy each of them separately. This works only for records that are never
 * overwritten, such as the versions of keys, since any table that contains one has the right value. A list of values of 500 bytes
 * is about half again as fast with it.
 *
 * The caller reads the records that are not found here through LevelDB: those that are not in a table yet, those in tables that
 * were replaced, and those so far apart that LevelDB is faster.
 *
 * The requested keys are sorted, and are referred to by their number in that order. A chunk is a group of nearby blocks that are
 * fetched with one read, together with the requested keys that lie in them.
 */
import { open, type FileHandle } from "node:fs/promises";

import { EMPTY } from "../../base/bytes.ts";
import type { PackedFields, PackedKeys } from "../backend.ts";
import { type LiveTable, ManifestReader } from "./manifest.ts";
import { checkedPayloadIn } from "../record.ts";
import { type BlockHandle, BlockReader } from "./block.ts";
import { type Chunk, compareKey, packFields } from "./fields.ts";
import { readFooter, readHandles, readPart } from "./table.ts";

/** A table is opened only if at least this many of the requested keys lie in it. */
const TABLE_KEYS_MIN = 64;
/** If more bytes than this must be read for each requested record, LevelDB is faster. */
const BYTES_PER_KEY_MAX = 4096;
/** Two needed blocks with a smaller gap between them are read together. */
const GAP_BYTES_MAX = 32 * 1024;
/** Largest size of one read: a few milliseconds of work. */
const CHUNK_BYTES_MAX = 768 * 1024;
/** Tables that stay open between two calls. The index of each takes about 100 KiB. */
const TABLES_MAX = 16;
/**
 * The manifest, LevelDB's list of tables, is read again after this time. Also, all tables are closed after this time without a
 * call, in case LevelDB has deleted them.
 */
const FRESH_MS = 1_000;

interface TableContent {
  readonly file: FileHandle;
  readonly handles: readonly BlockHandle[];
  /** For each block in `handles`, an upper bound of its keys. */
  readonly bounds: readonly Uint8Array[];
}

/** A table that stays open until `release` was called and all reads have ended. */
class OpenTable {
  readonly #table: LiveTable;
  #content: Promise<TableContent | null> | null = null;
  #readers = 0;
  #released = false;

  constructor(table: LiveTable) {
    this.#table = table;
  }

  /** Calls `read` with the table's content. Returns false instead if LevelDB has replaced the table meanwhile. */
  async use(read: (content: TableContent) => Promise<void>): Promise<boolean> {
    this.#readers++;
    try {
      const content = await (this.#content ??= openTable(this.#table));
      if (content !== null) await read(content);
      return content !== null;
    } finally {
      this.#readers--;
      await this.#maybeClose();
    }
  }

  /** Closes the table once all reads have ended. `use` must not be called after this. */
  async release(): Promise<void> {
    this.#released = true;
    await this.#maybeClose();
  }

  async #maybeClose(): Promise<void> {
    if (!this.#released || this.#readers > 0) return;
    const content = await this.#content?.catch(() => null);
    await content?.file.close();
  }
}

async function openTable(table: LiveTable): Promise<TableContent | null> {
  let file: FileHandle;
  try {
    file = await open(table.path, "r");
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return null;
    throw error;
  }
  try {
    const { index } = await readFooter(file, table);
    const bounds: Uint8Array[] = [];
    const handles = await readHandles(file, table, index, EMPTY, bounds); // also fills `bounds`
    return { file, handles, bounds };
  } catch (error) {
    await file.close();
    throw error;
  }
}

/** Takes the requested records out of each chunk that was read. */
interface ChunkVisitor {
  /** `bytes` contains the blocks of the chunk. Returns true if the results point into `bytes`, which then must not be reused. */
  readonly visit: (table: LiveTable, chunk: Chunk, bytes: Buffer) => boolean;
  /** The pool of read buffers; null if `visit` always returns true. */
  readonly freeBuffers: Buffer[] | null;
}

export class TableLookup {
  readonly #manifest: ManifestReader;
  /** Ordered by their smallest keys. */
  #tables: readonly LiveTable[] = [];
  /** When the manifest was last read. Negative infinity makes the next call read it. */
  #manifestReadAtMs = Number.NEGATIVE_INFINITY;
  #manifestRead: Promise<void> | null = null;
  /** Indexed by path, the most recently used last. */
  readonly #openTables = new Map<string, OpenTable>();
  /** Buffers for `fields`, which are reused while they are in the processor's cache. */
  readonly #freeBuffers: Buffer[] = [];
  #idleTimer: NodeJS.Timeout | null = null;

  constructor(directory: string) {
    this.#manifest = new ManifestReader(directory);
  }

  /** For `Backend.getImmutable`: stores the payload of the key number `n` in `found[n]`, if it finds one. Throws "corruption". */
  async find(keys: PackedKeys, found: (Uint8Array | undefined)[]): Promise<void> {
    const visit: ChunkVisitor["visit"] = (table, chunk, bytes) => {
      collectPayloads(table, bytes, chunk, keys, found);
      return true;
    };
    await this.#read(keys, { visit, freeBuffers: null });
  }

  /** For `Backend.getFields`: returns the payloads that it finds, already encoded as protobuf fields with this tag. */
  async fields(keys: PackedKeys, tag: number): Promise<readonly PackedFields[]> {
    const found: PackedFields[] = [];
    const visit: ChunkVisitor["visit"] = (table, chunk, bytes) => {
      const packed = packFields(table, bytes, chunk, keys, tag);
      if (packed !== null) found.push(packed);
      return packed?.bytes.buffer === bytes.buffer;
    };
    await this.#read(keys, { visit, freeBuffers: this.#freeBuffers });
    return found;
  }

  /** Passes each chunk to `visitor`, in key order. */
  async #read(keys: PackedKeys, visitor: ChunkVisitor): Promise<void> {
    if (performance.now() - this.#manifestReadAtMs > FRESH_MS) {
      this.#manifestRead ??= this.#readTables().finally(() => (this.#manifestRead = null));
      await this.#manifestRead;
    }
    for (let from = 0; from < keys.count;) {
      const table = this.#tableOf(keys, from);
      const end = table === null ? from + 1 : firstKeyAbove(keys, table.largest, from);
      if (table !== null && end - from >= TABLE_KEYS_MIN) {
        const wanted = { from, end };
        const isCurrent = await this.#getOpenTable(table).use((content) =>
          visitChunks(table, content, keys, wanted, visitor),
        );
        // LevelDB has replaced the table, so the list of tables is out of date.
        if (!isCurrent) this.#manifestReadAtMs = Number.NEGATIVE_INFINITY;
      }
      from = end;
    }
  }

  /** Closes all files. A later call opens them again. */
  async close(): Promise<void> {
    if (this.#idleTimer !== null) clearTimeout(this.#idleTimer);
    this.#idleTimer = null;
    const all = [...this.#openTables.values()];
    this.#openTables.clear();
    this.#freeBuffers.length = 0;
    await Promise.all(all.map((table) => table.release()));
  }

  async #readTables(): Promise<void> {
    const layers = await this.#manifest.read();
    this.#tables = layers.flat().toSorted((a, b) => Buffer.compare(a.smallest, b.smallest));
    this.#manifestReadAtMs = performance.now();
  }

  /**
   * Returns the last table that begins at or below the key number `at`, or null if that table does not cover the key. Tables of
   * different levels may overlap, but no other table is tried: a key that is missed here is left to LevelDB.
   */
  #tableOf(keys: PackedKeys, at: number): LiveTable | null {
    let [low, high] = [0, this.#tables.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      const { smallest } = this.#tables[middle] as LiveTable;
      if (compareKey(keys, at, smallest) < 0) high = middle;
      else low = middle + 1;
    }
    const table = this.#tables[low - 1];
    return table !== undefined && compareKey(keys, at, table.largest) <= 0 ? table : null;
  }

  /** Returns the table from the cache of open tables, or adds it and closes the least recently used. Restarts the idle timer. */
  #getOpenTable(table: LiveTable): OpenTable {
    if (this.#idleTimer === null) {
      this.#idleTimer = setTimeout(() => void this.close(), FRESH_MS);
      this.#idleTimer.unref();
    } else this.#idleTimer.refresh();
    const opened = this.#openTables.get(table.path) ?? new OpenTable(table);
    this.#openTables.delete(table.path);
    this.#openTables.set(table.path, opened);
    for (const [path, oldest] of this.#openTables) {
      if (this.#openTables.size <= TABLES_MAX) break;
      this.#openTables.delete(path);
      void oldest.release();
    }
    return opened;
  }
}

/** Reads the chunks of one table that contain the `wanted` keys, all at once, and then visits them in order. */
async function visitChunks(
  table: LiveTable,
  content: TableContent,
  keys: PackedKeys,
  wanted: { readonly from: number; readonly end: number },
  { visit, freeBuffers }: ChunkVisitor,
): Promise<void> {
  const chunks = planChunks(content, keys, wanted.from, wanted.end);
  const reads = chunks.map(async ({ blocks }) => {
    const { offset } = blocks[0] as BlockHandle;
    const last = blocks.at(-1) as BlockHandle;
    const size = last.offset + last.size - offset;
    const usesPool = freeBuffers !== null && size <= CHUNK_BYTES_MAX;
    const into = usesPool ? (freeBuffers.pop() ?? Buffer.allocUnsafeSlow(CHUNK_BYTES_MAX)) : null;
    return { into, bytes: await readPart(content.file, table, offset, size, into) };
  });
  for (const [at, { into, bytes }] of (await Promise.all(reads)).entries()) {
    const isStillInUse = visit(table, chunks[at] as Chunk, bytes);
    if (into !== null && !isStillInUse) freeBuffers?.push(into);
  }
}

/** Groups the blocks that contain the keys [from, end) into chunks. Leaves out keys that are too far apart. */
function planChunks(
  { handles, bounds }: TableContent,
  keys: PackedKeys,
  from: number,
  end: number,
): Chunk[] {
  const chunks: Chunk[] = [];
  let block = 0;
  for (let nextKey = from; nextKey < end;) {
    block = blockOf(bounds, keys, nextKey, block);
    const first = handles[block];
    if (first === undefined) break;
    const firstKey = nextKey;
    const firstBlock = block;
    let endOffset = first.offset + first.size;
    // Each round skips the keys in the chunk's last block, and extends the chunk to the block of the next key.
    for (;;) {
      nextKey = firstKeyAbove(keys, bounds[block] as Uint8Array, nextKey);
      if (nextKey >= end) break;
      const nextBlock = blockOf(bounds, keys, nextKey, block + 1);
      const handle = handles[nextBlock];
      if (handle === undefined) break;
      const newEndOffset = handle.offset + handle.size;
      const isTooLarge = newEndOffset - first.offset > CHUNK_BYTES_MAX;
      const isTooFar = newEndOffset - endOffset > GAP_BYTES_MAX;
      if (isTooLarge || isTooFar) break;
      endOffset = newEndOffset;
      block = nextBlock;
    }
    nextKey = Math.min(nextKey, end);
    // The chunk has too few keys for its size, so these keys are left to LevelDB.
    if (endOffset - first.offset > (nextKey - firstKey) * BYTES_PER_KEY_MAX) continue;
    chunks.push({ blocks: handles.slice(firstBlock, block + 1), from: firstKey, end: nextKey });
  }
  return chunks;
}

/**
 * Returns the first block, from `from` on, whose upper bound is at or above the key number `at`. Searches near `from` first,
 * since the block is usually there.
 */
function blockOf(
  bounds: readonly Uint8Array[],
  keys: PackedKeys,
  at: number,
  from: number,
): number {
  let step = 1;
  let low = from;
  while (low + step < bounds.length && compareKey(keys, at, bounds[low + step] as Uint8Array) > 0) {
    low += step;
    step *= 2;
  }
  let high = Math.min(low + step + 1, bounds.length);
  while (low < high) {
    const middle = (low + high) >> 1;
    if (compareKey(keys, at, bounds[middle] as Uint8Array) > 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Stores the payloads of the chunk's keys in `found`. */
function collectPayloads(
  table: LiveTable,
  bytes: Buffer,
  { blocks, from, end }: Chunk,
  keys: PackedKeys,
  found: (Uint8Array | undefined)[],
): void {
  const origin = blocks[0]?.offset ?? 0;
  const { keyBytes } = keys;
  const reader = new BlockReader();
  let at = from;
  for (const { offset, size } of blocks) {
    reader.enter(table, bytes, { offset: offset - origin, size });
    while (at < end && reader.next()) {
      let order = compareKey(keys, at, reader.key, reader.keyLength);
      // The table lacks the requested keys that come before this record, so they are skipped.
      while (order < 0 && ++at < end) order = compareKey(keys, at, reader.key, reader.keyLength);
      if (order !== 0 || at >= end) continue;
      if (!reader.deleted) {
        const [keyFrom, keyEnd] = [at * keyBytes, (at + 1) * keyBytes];
        found[at] = checkedPayloadIn(
          keys.bytes,
          keyFrom,
          keyEnd,
          bytes,
          reader.valueFrom,
          reader.valueEnd,
        );
      }
      at++;
    }
  }
}

/** Returns the number of the first key above `bound`, from `from` on. Searches near `from` first, since it is usually there. */
function firstKeyAbove(keys: PackedKeys, bound: Uint8Array, from: number): number {
  let step = 1;
  let low = from;
  while (low + step < keys.count && compareKey(keys, low + step, bound) <= 0) {
    low += step;
    step *= 2;
  }
  let high = Math.min(low + step, keys.count);
  while (low < high) {
    const middle = (low + high) >> 1;
    if (compareKey(keys, middle, bound) <= 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
