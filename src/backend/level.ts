/**
 * The engine of the store on disk: LevelDB through classic-level, which no other file loads.
 *
 * LevelDB collects writes in memory, in the memtable. A flush writes the memtable to a sorted file, called a table, and LevelDB
 * merges tables in the background. In this file, a compaction is such a merge on request, not the deletion of old revisions. To
 * commit is to write a batch to LevelDB.
 *
 * LevelDB holds a copy of the applied state that can be rebuilt from the WAL. LevelDB's own `*.log` files are not reliable
 * enough: a crash loses their last pages, and a reader skips a damaged block but keeps later batches. So these files are deleted
 * before every open. What remains are synced tables and their synced list, the manifest. They hold exactly the batches up to the
 * last flush of a memtable (backend-5 in DESIGN.md).
 */
import { mkdir, open, readdir, rm, stat } from "node:fs/promises";
import { join } from "node:path";

import { ClassicLevel } from "classic-level";

import { assert } from "../base/assert.ts";
import { QuorateError } from "../base/errors.ts";
import { type Logger, silentLogger } from "../base/ports.ts";
import {
  type Batch,
  keyAt,
  type PackedFields,
  type PackedKeys,
  type Records,
  type RecordsView,
  type RecordVisitor,
} from "./backend.ts";
import { Bucket } from "./buckets.ts";
import { TableLookup } from "./level/lookup.ts";
import { isInconsistent, isLockHeld, storageError, withStorageErrors } from "./level/errors.ts";
import { Flusher, newestLog, waitForNextLog } from "./level/flush.ts";
import { markChecked, planHealing } from "./migrations/heal.ts";
import { manifestPath, readLayers } from "./level/manifest.ts";
import { scanTables } from "./level/scan.ts";
import type { Level } from "./level/snapshot.ts";
import { verifyFiles } from "./level/verify.ts";
import { LevelView } from "./level/view.ts";
import { WriteGate } from "./level/write-gate.ts";
import { requiredPayload } from "./record.ts";
import { scanView } from "./scan.ts";
import { DRAFT } from "./values/file.ts";
import { VALUE_FILE } from "./values/files.ts";

/**
 * The internal methods of classic-level's chained batch. They allow one native batch to be filled, written and cleared again and
 * again. That costs half as much for each record as an array of operations, and no native memory waits for the garbage collector
 * as it does after the public `write`. It is safe because classic-level is pinned to an exact version, and the contract tests
 * cover this code.
 */
interface NativeBatch {
  _put(key: Uint8Array, value: Uint8Array): void;
  _del(key: Uint8Array): void;
  _write(options: { readonly sync: boolean }): Promise<void>;
  _clear(): void;
  close(): Promise<void>;
}

/** A key above all record keys and `PROBE_KEY`. Compacting the empty range at this key flushes the memtable, and no more. */
const ABOVE_ALL_KEYS: Uint8Array = Uint8Array.of(0xff);
/**
 * This key is deleted after a flush to find out whether LevelDB still accepts writes. It lies above all record keys, because the
 * next table spans both the newest revisions and this key. With a lower key, that table would overlap all older tables, and
 * LevelDB would rewrite them again and again.
 */
const PROBE_KEY: Uint8Array = Uint8Array.of(0xfe);

/** Operations added to the native batch in one iteration of the event loop, which takes about 5 ms. */
const OPERATIONS_PER_ITERATION = 8_000;
/**
 * A native batch never shrinks. So it is replaced after a commit that may take more than this in a memtable, and the garbage
 * collector frees it.
 */
const REUSED_BATCH_BYTES_MAX = 16 * 1024 * 1024;
/** Keys in one call into LevelDB. Several calls run in parallel. */
const KEYS_PER_READ = 256;
/** Size of the ranges into which a requested compaction is divided. */
const SLICE_BYTES = 64 * 1024 * 1024;
/** The length of the bucket (1 byte) and the main revision (8 bytes) in a record key. Ranges are divided only by this prefix. */
const SPLIT_BYTES = 9;

/** A sub revision that is higher than any real one. */
const IMPOSSIBLE_SUB_REVISION: Uint8Array = new Uint8Array(8).fill(0xff);

/** The most that an operation adds to a memtable beyond its key and value. */
const MEMTABLE_ENTRY_BYTES = 128;
/** The factor for unused space in a memtable: LevelDB's arena may leave a quarter of each block unused (util/arena.cc). */
const MEMTABLE_WASTE = 1.5;
/**
 * `mayFlushAfter` expects a flush once batches have filled this share of a memtable. The rest is left for the deletes in `#probe`
 * and `#overlapTables`, which are not counted.
 */
const MEMTABLE_SHARE_SAFE = 0.9;

/** Default size of LevelDB's cache of blocks. */
export const CACHE_BYTES: number = 32 * 1024 * 1024;

export interface LevelOptions {
  readonly blockCacheBytes?: number;
  readonly sliceBytes?: number;
  readonly logger?: Logger;
}

/** Chosen by measurement; see DESIGN.md. */
const OPTIONS = {
  keyEncoding: "view",
  valueEncoding: "view",
  compression: false,
  writeBufferSize: 4 * 1024 * 1024,
  blockSize: 4096,
  maxFileSize: 8 * 1024 * 1024,
  maxOpenFiles: 1000,
} as const;

/** The store counts as idle after this many calls of `fileBytes` have found no write and the same size. */
const CALLS_UNTIL_IDLE = 4;
/** While the store is idle, only one in this many calls of `fileBytes` measures the files. */
const IDLE_CALLS_PER_MEASUREMENT = 20;

export class LevelBackend implements Records {
  readonly #level: Level;
  readonly #directory: string;
  #batch: NativeBatch;
  readonly #sliceBytes: number;
  readonly #lookup: TableLookup;
  readonly #flusher: Flusher;
  /**
   * Every write goes through the gate. The gate runs one write at a time, and first releases LevelDB's older snapshots, because a
   * merge under such a snapshot can bring back outdated records (backend-10 in DESIGN.md).
   */
  readonly #gate = new WriteGate();
  /**
   * What `fileBytes` last measured: the size of the files, and the number of writes until then. `unchangedCalls` counts the calls
   * in a row that have found no new write and no other size.
   */
  #lastMeasurement = { bytes: 0, writes: 0, unchangedCalls: 0 };
  #committing = false;
  #closed: Promise<void> | null = null;
  /** False only until the first `commit` by a caller. Until then, the table files have all records. */
  #tablesMayLackWrites = false;

  // The next three fields are positions in the sequence of all batches since the store was opened, like offsets in a log. Each
  // batch advances the position by the most bytes that it can take in a memtable. So the difference of two positions tells how
  // full the memtable may be, and their order tells whether a batch has been flushed.

  /** The end of the last committed batch. */
  #writePosition = 0;
  /** All batches up to here are in the tables. This was `#writePosition` when the last successful flush began. */
  #flushedPosition = 0;
  /** The end of the last batch that deleted a version of a key. Until that is flushed, a table may still have the record. */
  #lastDeletePosition = 0;

  /**
   * Opens the store in `directory`, with the state of its last table, or creates it. Throws QuorateError "corruption" if its
   * files are inconsistent, and "storage" if the disk fails or another process has the store open.
   */
  static async open(directory: string, options: LevelOptions = {}): Promise<LevelBackend> {
    const {
      blockCacheBytes: cacheSize = CACHE_BYTES,
      sliceBytes = SLICE_BYTES,
      logger = silentLogger,
    } = options;
    return await withStorageErrors(`open the store in ${directory}`, async () => {
      await mkdir(directory, { recursive: true, mode: 0o700 });
      // LevelDB treats any error in looking for CURRENT as a missing file, and would then replace the store with an empty one.
      const createIfMissing = !(await hasStore(directory));
      await removeFiles(directory, (name) => name.endsWith(".log"));
      // Under earlier releases, merges could bring back deleted records (`migrations/heal.ts`). The repairs are planned before
      // the open, because LevelDB begins to merge tables as soon as it is open. `repairs` is empty for a sound store, and null if
      // the tables could not be verified.
      const repairs = createIfMissing ? [] : await planHealing(directory, logger);
      const level: Level = new ClassicLevel(directory, { ...OPTIONS, cacheSize, createIfMissing });
      await level.open();
      try {
        // LevelDB has written a new manifest, but has not synced the change of CURRENT that makes it valid.
        await using handle = await open(directory, "r");
        await handle.sync();
        const backend = new LevelBackend(level, directory, sliceBytes);
        if (repairs !== null) await backend.#heal(repairs);
        return backend;
      } catch (error) {
        await level.close();
        throw error;
      }
    });
  }

  private constructor(level: Level, directory: string, sliceBytes: number) {
    this.#level = level;
    this.#sliceBytes = sliceBytes;
    this.#directory = directory;
    this.#lookup = new TableLookup(directory);
    this.#flusher = new Flusher(directory, async () => this.#attemptFlush());
    this.#batch = level.batch() as unknown as NativeBatch;
  }

  /**
   * Writes the repairs that `planHealing` has found. They are one batch, so a crash leaves all of them or none, and the next
   * start then checks the tables again.
   */
  async #heal(operations: Batch): Promise<void> {
    if (operations.length > 0) {
      await this.commit(operations);
      await this.flush();
      // After the flush, the tables have all records again.
      this.#tablesMayLackWrites = false;
    }
    await markChecked(this.#directory);
  }

  getSync(key: Uint8Array): Uint8Array | undefined {
    try {
      return this.#level.getSync(key);
    } catch (error) {
      throw storageError("read the store", error);
    }
  }

  async getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]> {
    // classic-level does not change the array. It holds a snapshot until the read ends.
    const reading = this.#level.getMany(keys as Uint8Array[]);
    const unregister = this.#gate.register(async () => reading.catch(() => {}));
    try {
      return await reading;
    } catch (error) {
      throw storageError("read the store", error);
    } finally {
      unregister();
    }
  }

  /**
   * Reads records that are never overwritten. Such a record is current in any table that has it, so the table files are searched
   * directly first, which is faster. LevelDB reads the records that are not found there.
   */
  async getImmutable(keys: PackedKeys): Promise<readonly Uint8Array[]> {
    const found: (Uint8Array | undefined)[] = Array.from({ length: keys.count });
    await withStorageErrors("read the store", async () => this.#lookup.find(keys, found));
    const missing: number[] = [];
    for (let at = 0; at < keys.count; at++) if (found[at] === undefined) missing.push(at);
    const parts: Promise<void>[] = [];
    for (let from = 0; from < missing.length; from += KEYS_PER_READ) {
      parts.push(this.#getInto(keys, missing.slice(from, from + KEYS_PER_READ), found));
    }
    await Promise.all(parts);
    return found as Uint8Array[];
  }

  async getFields(keys: PackedKeys, tag: number): Promise<readonly PackedFields[]> {
    return await withStorageErrors("read the store", async () => this.#lookup.fields(keys, tag));
  }

  /** Reads the `selected` positions of `keys` through LevelDB, and stores the payloads at the same positions of `found`. */
  async #getInto(
    keys: PackedKeys,
    selected: readonly number[],
    found: (Uint8Array | undefined)[],
  ): Promise<void> {
    const wanted = selected.map((at) => keyAt(keys, at));
    const values = await this.getMany(wanted);
    for (const [at, position] of selected.entries()) {
      found[position] = requiredPayload(wanted[at] as Uint8Array, values[at]);
    }
  }

  view(): RecordsView {
    // The view may read the table files directly only if all deletes of versions are flushed.
    const areTablesCurrent = this.#lastDeletePosition <= this.#flushedPosition;
    return new LevelView(this.#level, this.#gate, areTablesCurrent ? this.#directory : null);
  }

  /**
   * Whether these operations may fill the memtable. LevelDB flushes a memtable by itself when the next write finds it full
   * (`MakeRoomForWrite` in db/db_impl.cc).
   */
  mayFlushAfter(operations: Batch): boolean {
    const bytes = this.#writePosition - this.#flushedPosition + memtableBytesOf(operations);
    return bytes >= OPTIONS.writeBufferSize * MEMTABLE_SHARE_SAFE;
  }

  async commit(operations: Batch): Promise<void> {
    assert(!this.#committing, "one batch is committed at a time");
    this.#committing = true;
    this.#tablesMayLackWrites = true;
    const bytes = memtableBytesOf(operations);
    const endPosition = this.#writePosition + bytes;
    if (operations.some((each) => each.type === "del" && each.key[0] === Bucket.keys))
      this.#lastDeletePosition = endPosition;
    const batch = this.#batch;
    for (let from = 0; from < operations.length; from = fill(batch, operations, from)) {
      if (from > 0) await new Promise((resolve) => setImmediate(resolve));
    }
    await withStorageErrors("write to the store", async () =>
      this.#gate.write(async () => batch._write({ sync: false })),
    );
    batch._clear();
    if (bytes > REUSED_BATCH_BYTES_MAX && this.#closed === null) {
      this.#batch = this.#level.batch() as unknown as NativeBatch;
      await batch.close();
    }
    this.#writePosition = endPosition;
    this.#committing = false;
  }

  async flush(): Promise<void> {
    const position = this.#writePosition;
    await withStorageErrors("flush the store", async () => this.#flusher.flush());
    this.#flushedPosition = Math.max(this.#flushedPosition, position);
  }

  async #attemptFlush(): Promise<void> {
    await this.#compactRange(ABOVE_ALL_KEYS, ABOVE_ALL_KEYS);
    await this.#probe();
  }

  /**
   * Compacts a range. LevelDB begins by replacing the memtable, which shows as a new `*.log` file. Other writes wait only for
   * that, not for the merges that follow.
   */
  async #compactRange(from: Uint8Array, end: Uint8Array): Promise<void> {
    const started = await this.#gate.write(async () => {
      const previousLog = await newestLog(this.#directory);
      const compacting = this.#level.compactRange(from, end);
      await waitForNextLog(this.#directory, previousLog, compacting);
      // The promise is wrapped in an object, so that the gate does not wait for it.
      return { compacting };
    });
    await started.compacting;
  }

  /**
   * Makes a write to reveal an error that `compactRange` has hidden. Once LevelDB has failed to write a table or the manifest, it
   * rejects every write with that error.
   */
  async #probe(): Promise<void> {
    await this.#gate.write(async () => this.#level.del(PROBE_KEY));
  }

  async compact(
    from: Uint8Array,
    end: Uint8Array | null,
    pause?: () => Promise<void>,
  ): Promise<void> {
    await withStorageErrors("compact the store", async () => {
      // Flush first, because deletes that are only in memory free nothing.
      await this.#flusher.flush();
      await this.#compactSlices(from, end ?? ABOVE_ALL_KEYS, pause);
      await this.#probe();
    });
  }

  /** Compacts the range in slices. LevelDB does no other compaction during a slice, but can do more urgent ones between two. */
  async #compactSlices(
    from: Uint8Array,
    end: Uint8Array,
    pause?: () => Promise<void>,
  ): Promise<void> {
    const bytes = await this.#level.approximateSize(from, end);
    const middle = bytes > this.#sliceBytes ? middleOf(from, end) : null;
    if (middle === null) {
      await pause?.();
      await this.#overlapTables(from, end);
      await this.#compactRange(from, end);
      return;
    }
    await this.#compactSlices(from, middle, pause);
    await this.#compactSlices(middle, end, pause);
  }

  /**
   * Makes the next compaction rewrite every table of revisions in the range.
   *
   * LevelDB rewrites a table of its last level only if a newer table overlaps it. So a record that has reached the last level in
   * the same table as its delete would stay on disk. To create an overlap, this deletes one key in each table's range: the
   * table's first main revision with a sub revision that cannot exist.
   */
  async #overlapTables(from: Uint8Array, end: Uint8Array): Promise<void> {
    const tables = (await readLayers(this.#directory)).flat();
    const impossibleKeys = tables
      .map(({ smallest }) =>
        Buffer.concat([smallest.subarray(0, SPLIT_BYTES), IMPOSSIBLE_SUB_REVISION]),
      )
      .filter((key) => key[0] === Bucket.keys && key.compare(from) >= 0 && key.compare(end) < 0);
    await this.#gate.write(async () =>
      this.#level.batch(impossibleKeys.map((key) => ({ type: "del", key }))),
    );
  }

  async scan(
    bucket: Bucket,
    visit: RecordVisitor,
    from: Uint8Array = Uint8Array.of(bucket),
  ): Promise<void> {
    // Reading the table files directly is faster, if they have all records. `continueFrom` is the key from which LevelDB must
    // read the remaining records, or null if none remain.
    let continueFrom: Uint8Array | null = from;
    if (!this.#tablesMayLackWrites) {
      continueFrom = await withStorageErrors("read the store", async () =>
        scanTables(this.#directory, bucket, from, visit),
      );
    }
    if (continueFrom !== null) await scanView(this.view(), bucket, continueFrom, visit);
  }

  verify(pause: () => Promise<void>): AsyncGenerator<number, void> {
    return verifyFiles(this.#directory, pause);
  }

  /**
   * Returns the size of LevelDB's files. A member calls this once a second. Each file's `stat` wakes the process up, so an idle
   * store is measured only now and then. It must still be measured, because a merge can change the size without a write.
   */
  async fileBytes(): Promise<number> {
    const { writes } = this.#gate;
    const last = this.#lastMeasurement;
    const unchangedCalls = last.writes === writes ? ++last.unchangedCalls : 0;
    const isIdle = unchangedCalls > CALLS_UNTIL_IDLE;
    if (isIdle && unchangedCalls % IDLE_CALLS_PER_MEASUREMENT !== 0) return last.bytes;
    const bytes = await this.#measureFiles();
    this.#lastMeasurement = {
      bytes,
      writes,
      unchangedCalls: bytes === last.bytes ? unchangedCalls : 0,
    };
    return bytes;
  }

  async #measureFiles(): Promise<number> {
    const names = await withStorageErrors("list the store", async () => readdir(this.#directory));
    const levelFiles = names.filter((name) => !VALUE_FILE.test(name) && !name.endsWith(DRAFT));
    const sizes = await Promise.all(
      levelFiles.map(async (name) => sizeOf(join(this.#directory, name))),
    );
    return sizes.reduce((sum, size) => sum + size, 0);
  }

  async close(): Promise<void> {
    await this.#lookup.close();
    this.#closed ??= withStorageErrors("close the store", async () =>
      this.#gate.write(async () => this.#level.close()),
    );
    await this.#closed;
  }
}

/**
 * Locks a directory for this process, with the lock of an empty LevelDB store in it. The operating system releases the lock when
 * the process ends. Rejects with "alreadyExists" if another process holds it, otherwise like `LevelBackend.open`.
 */
export async function lockDirectory(directory: string): Promise<{ close(): Promise<void> }> {
  const action = `lock ${directory}`;
  await withStorageErrors(action, async () => {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    // Every failed attempt leaves a log file.
    await removeFiles(directory, (name) => name.endsWith(".log"));
  });
  const openLock = async (): Promise<Level> => {
    const level: Level = new ClassicLevel(directory, OPTIONS);
    await level.open();
    return level;
  };
  try {
    return await openLock();
  } catch (error) {
    if (isLockHeld(error)) throw new QuorateError("alreadyExists", `${directory} is locked`, error);
    if (!isInconsistent(error)) throw storageError(action, error);
  }
  // A full disk or a power failure has left an incomplete store. It holds no data, and the error shows that the lock was free.
  return await withStorageErrors(action, async () => {
    await removeFiles(directory, (name) => name !== "LOCK");
    return await openLock();
  });
}

function memtableBytesOf(operations: Batch): number {
  let bytes = 0;
  for (const operation of operations) {
    if (operation.type === "packed") {
      bytes += operation.count * MEMTABLE_ENTRY_BYTES + operation.bytes;
      continue;
    }
    const valueBytes = operation.type === "put" ? operation.value.length : 0;
    bytes += MEMTABLE_ENTRY_BYTES + operation.key.length + valueBytes;
  }
  return bytes * MEMTABLE_WASTE;
}

/**
 * Adds the operations of one iteration to the native batch, from the position `from` on. Returns the position of the next one.
 */
function fill(batch: NativeBatch, operations: Batch, from: number): number {
  let at = from;
  for (let records = 0; at < operations.length && records < OPERATIONS_PER_ITERATION; at++) {
    const operation = operations[at] as Batch[number];
    if (operation.type === "put") batch._put(operation.key, operation.value);
    else if (operation.type === "del") batch._del(operation.key);
    else operation.moveTo((key, value) => batch._put(key, value));
    records += operation.type === "packed" ? operation.count : 1;
  }
  return at;
}

/** Returns a key halfway between two others, or null if their first `SPLIT_BYTES` leave no room for one. */
function middleOf(from: Uint8Array, end: Uint8Array): Uint8Array | null {
  const low = leadingNumber(from);
  const middle = (low + leadingNumber(end)) / 2n;
  if (middle <= low) return null;
  return Buffer.from(middle.toString(16).padStart(2 * SPLIT_BYTES, "0"), "hex");
}

/** Returns the first `SPLIT_BYTES` of a key as a number. A shorter key is padded with zeros. */
function leadingNumber(key: Uint8Array): bigint {
  const head = Buffer.alloc(SPLIT_BYTES);
  head.set(key.subarray(0, SPLIT_BYTES));
  return BigInt(`0x${head.toString("hex")}`);
}

/**
 * Whether the directory has a store. Throws if it has tables or value files but no CURRENT file, because LevelDB would then
 * create an empty store.
 */
async function hasStore(directory: string): Promise<boolean> {
  const names = await readdir(directory);
  if (!names.includes("CURRENT") && names.some((name) => /\.(ldb|sst|values)$/.test(name))) {
    throw new QuorateError(
      "corruption",
      `The store in ${directory} has tables, but no CURRENT file`,
    );
  }
  // `manifestPath` throws if CURRENT names no manifest.
  if (names.includes("CURRENT")) await manifestPath(directory);
  return names.includes("CURRENT");
}

async function removeFiles(directory: string, wanted: (name: string) => boolean): Promise<void> {
  for (const name of await readdir(directory)) {
    if (wanted(name)) await rm(join(directory, name), { force: true });
  }
}

/** Returns the size of a file, or 0 if LevelDB has removed the file meanwhile. */
async function sizeOf(path: string): Promise<number> {
  try {
    return (await stat(path)).size;
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "ENOENT") return 0;
    throw storageError("list the store", error);
  }
}
