/**
 * Turns the rows (keys) that a range request selects into encoded fields of the response. The walk of the index (`range.ts`)
 * passes each row to `select`. If the rows must be sorted first, `reader.ts` passes them to `add` or `addAll` instead. In both
 * cases, `reader.ts` then calls `load` for any rows that are still missing.
 *
 * A row needs its record, which is the encoded KeyValue. A record is identified by `main`, the revision of its write, and `sub`,
 * the number of the change within that write. It is in one of three places:
 * - In memory. It is copied at once, unless the response is full and the record is on disk too.
 * - In a value file. It stays there until it is sent.
 * - In LevelDB. Its row is called "missing", and stays empty until `load` fills it. Missing rows are loaded in the order of
 *   revisions, which is their order on disk, so that each of LevelDB's blocks is read once. Once the response is full, only
 *   their sizes are kept.
 */
import { giveBuffer } from "../base/buffer-pool.ts";
import { EMPTY, type Key } from "../base/bytes.ts";
import type { Core } from "./core.ts";
import { FiledRows } from "./filed-rows.ts";
import { MissingRows } from "./missing-rows.ts";
import type { Position } from "./pins.ts";
import { isAnsweredByIndex, type RangeQuery, type RowTarget, STEP_SLOTS } from "./range.ts";
import { encodeRecord, headSize, withoutValue, writeHeadExceptKey } from "./record.ts";
import { PART_BYTES, recordSizeOf, type RowFields, TAG_KVS } from "./row-fields.ts";
import type { SelectedRow } from "./sort-rows.ts";
import type { StoredFields } from "./stored-records.ts";
import type { Leaf } from "./tree-node.ts";
import type { CachedRecord } from "./value-cache.ts";

/** Rows loaded at a time, which take a few milliseconds of the event loop. */
export const LOAD_ROWS_MAX = 2_048;
/** Rows in the first load, and in any load, of records that can have any size. */
const UNBOUNDED_ROWS_FIRST = 16;
const UNBOUNDED_ROWS_MAX = 64;
/** A load of more rows than this bypasses the cache, since it would evict everything else. */
const CACHE_ROWS_MAX = 128;
/** Number of loads that run ahead while the rows of an earlier one are added. */
const LOADS_AHEAD = 2;
/** Bytes of records that are copied in one iteration of the event loop. */
const ITERATION_BYTES = 8 * PART_BYTES;

export class RowCollector implements RowTarget {
  readonly #core: Core;
  /** The revision at which the range is read. While it is pinned, no compaction removes the records that it needs. */
  readonly #position: Position;
  readonly #rows: RowFields;
  /** Whether the rows need no records. That is so if the query asks only for keys, and does not sort them by value. */
  readonly #isBuiltFromIndex: boolean;
  readonly #keysOnly: boolean;
  /** Null until a row must be loaded. */
  #missing: MissingRows | null = null;
  /** Keys of the first `CACHE_ROWS_MAX` missing rows. Their records are cached, unless further rows are missing. */
  readonly #missingKeys: Key[] = [];
  #unboundedRows = UNBOUNDED_ROWS_FIRST;

  constructor(core: Core, query: RangeQuery, position: Position, rows: RowFields) {
    this.#core = core;
    this.#position = position;
    this.#rows = rows;
    this.#isBuiltFromIndex = isAnsweredByIndex(query);
    this.#keysOnly = query.keysOnly;
  }

  /** Whether `load` has nothing to do. */
  get isComplete(): boolean {
    return this.#missing === null;
  }

  /**
   * Adds the next row, whose key is in `slot` of the index's `leaf`. `create` and `version` are the key's create revision and
   * version. Bytes are written straight into the response: `rows.addRow` appends an empty row and returns its number, and
   * `rows.place` reserves that row's bytes in the buffer `rows.open`, and returns their offset.
   */
  select(
    leaf: Leaf,
    slot: number,
    main: number,
    sub: number,
    create: number,
    version: number,
    cached: CachedRecord | null,
  ): void {
    const rows = this.#rows;
    if (this.#isBuiltFromIndex) {
      const keySize = leaf.keys.sizeAt(slot);
      const at = rows.place(rows.addRow(), headSize(keySize, create, main, version));
      const keyAt = writeHeadExceptKey(rows.open, at, keySize, create, main, version);
      leaf.keys.copyTo(slot, rows.open, keyAt);
    } else if (cached !== null && !rows.isFull) {
      const at = rows.place(rows.addRow(), cached.size);
      cached.copyTo(rows.open, at);
    } else {
      const isMissing = !this.#addUncached(main, sub);
      if (isMissing && this.#missingKeys.length < CACHE_ROWS_MAX)
        this.#missingKeys.push(leaf.keyAt(slot));
    }
  }

  /** Like `select`, for a row that was sorted first. */
  add({ key, main, sub, create, version, record }: SelectedRow): void {
    const rows = this.#rows;
    if (this.#isBuiltFromIndex) {
      rows.copy(rows.addRow(), encodeRecord({ key, create, mod: main, version, lease: 0n }, EMPTY));
    } else if (record !== null && (this.#keysOnly || !rows.isFull)) {
      rows.copy(rows.addRow(), this.#keysOnly ? withoutValue(record) : record);
    } else {
      const isMissing = !this.#addUncached(main, sub);
      if (isMissing && this.#missingKeys.length < CACHE_ROWS_MAX) this.#missingKeys.push(key);
    }
  }

  /** Like `add` for any number of rows, with pauses for the event loop. The position must be pinned. */
  async addAll(sorted: readonly SelectedRow[]): Promise<void> {
    const rows = this.#rows;
    rows.throwIfReleased();
    let yieldAtBytes = rows.bytes + ITERATION_BYTES;
    for (const row of sorted) {
      const hasEnoughBytesForIteration = rows.bytes > yieldAtBytes;
      const hasEnoughRowsForIteration = (rows.count + 1) % STEP_SLOTS === 0;
      if (hasEnoughBytesForIteration || hasEnoughRowsForIteration) {
        yieldAtBytes = rows.bytes + ITERATION_BYTES;
        await this.turn();
      }
      this.add(row);
    }
  }

  /** Yields to the event loop. Rejects if the rows were released meanwhile, or their caller has left. */
  readonly turn = async (): Promise<void> => {
    await this.#core.scheduler.turn(this.#rows.caller);
    this.#rows.throwIfAbandoned();
  };

  /** Loads the missing records. The position must be pinned. */
  async load(): Promise<void> {
    const missing = this.#missing;
    if (missing === null) return;
    if (missing.count > CACHE_ROWS_MAX) {
      await this.#loadMany(await missing.byRevision(this.turn));
      return;
    }
    // With so few missing rows, `#missingKeys` has the key of each.
    await this.#loadEach(missing, [...this.#missingKeys.keys()]);
  }

  /** Adds a row whose record is not in the cache. Returns false if it was added as a missing row, which `load` must fill. */
  #addUncached(main: number, sub: number): boolean {
    const core = this.#core;
    const rows = this.#rows;
    // The size is -1 unless the record is in a value file.
    const size = core.backend.values.sizeOf(main, sub);
    if (size >= 0) {
      rows.file(rows.addRow(), this.#filed().push(main, sub), size);
      return true;
    }
    const row = rows.addRow();
    // A pending record is one that is still in memory, because it has not been written to the backend yet.
    const pending = main < core.pending.firstMain ? undefined : core.pending.record(main, sub);
    if (pending !== undefined) rows.copy(row, pending);
    else (this.#missing ??= new MissingRows()).push(row, main, sub);
    return pending !== undefined;
  }

  #filed(): FiledRows {
    return (this.#rows.filed ??= new FiledRows(this.#core, this.#position));
  }

  /** Keeps only the size of a missing row's record, which is read again when it is sent. */
  #fileMissing({ rows, mains, subs }: MissingRows, place: number, size: number): void {
    this.#rows.throwIfReleased();
    const filed = this.#filed();
    filed.hasSmallRecords = true;
    const record = filed.push(mains[place] as number, subs[place] as number);
    this.#rows.file(rows[place] as number, record, size);
  }

  /**
   * Loads the rows in batches. The next batches are read while the rows of the current batch are filled. `grouped` has rows with
   * nearby revisions together, but is not fully sorted.
   */
  async #loadMany(grouped: MissingRows): Promise<void> {
    const runningLoads: Promise<StoredFields>[] = [];
    for (let from = 0, nextLoadFrom = 0; from < grouped.count; from += LOAD_ROWS_MAX) {
      if (from > 0) await this.turn();
      while (nextLoadFrom < grouped.count && runningLoads.length <= LOADS_AHEAD) {
        runningLoads.push(this.#loadFields(grouped, nextLoadFrom));
        nextLoadFrom += LOAD_ROWS_MAX;
      }
      const batch = (await runningLoads.shift()) as StoredFields;
      const leftOut = this.#fillRows(grouped, from, batch);
      if (leftOut.length > 0) await this.#loadEach(grouped, leftOut);
    }
  }

  /**
   * Fills the rows of the batch that begins at the place `from` in `missing`. The backend leaves out the records that it cannot
   * return as ready-made fields. Returns the places of those rows in `missing`.
   */
  #fillRows(missing: MissingRows, from: number, { order, parts }: StoredFields): number[] {
    const rows = this.#rows;
    // `parts` has the records sorted by revision. `order` has the place of each in the batch, which leads to its row number.
    const rowNumbers = new Uint32Array(order.length);
    for (let at = 0; at < order.length; at++) {
      rowNumbers[at] = missing.rows[from + (order[at] as number)] as number;
    }
    rows.throwIfReleased();
    for (const part of parts) {
      if (!rows.isFull) {
        rows.add(rowNumbers, part);
        continue;
      }
      for (const [at, end] of part.ends.entries()) {
        const size = recordSizeOf(end - (part.ends[at - 1] ?? 0));
        this.#fileMissing(missing, from + (order[part.from + at] as number), size);
      }
      giveBuffer(part.bytes);
    }
    const leftOut: number[] = [];
    for (let place = from; place < from + order.length; place++) {
      if (!rows.isFilled(missing.rows[place] as number)) leftOut.push(place);
    }
    return leftOut;
  }

  #loadFields({ mains, subs, count }: MissingRows, from: number): Promise<StoredFields> {
    const end = Math.min(from + LOAD_ROWS_MAX, count);
    const { storedRecords: stored } = this.#core;
    const loaded = stored.loadFields(mains.subarray(from, end), subs.subarray(from, end), TAG_KVS);
    // The promise is awaited in a later iteration, or never if another load fails.
    loaded.catch(() => {});
    return loaded;
  }

  /**
   * Loads some of the missing rows as separate records. `places` are indexes into the arrays of `missing`. Until an old store is
   * converted, a record can have any size. So a load then has few rows, and fewer still if the load before it had a large one.
   */
  async #loadEach(missing: MissingRows, places: readonly number[]): Promise<void> {
    const { values } = this.#core.backend;
    if (values.isConverted) {
      await this.#loadAtOnce(missing, places);
      return;
    }
    for (let from = 0; from < places.length;) {
      const batch = places.slice(from, from + this.#unboundedRows);
      const largestBytes = await this.#loadAtOnce(missing, batch);
      this.#unboundedRows = Math.min(UNBOUNDED_ROWS_MAX, Math.ceil(ITERATION_BYTES / largestBytes));
      from += batch.length;
    }
  }

  /** Resolves with the size of the largest record. */
  async #loadAtOnce(missing: MissingRows, places: readonly number[]): Promise<number> {
    const { mains, subs } = missing;
    const records = await this.#core.storedRecords.load(
      places.map((at) => mains[at] as number),
      places.map((at) => subs[at] as number),
    );
    let copied = 0;
    let largestBytes = 0;
    for (const [at, record] of records.entries()) {
      if (copied > ITERATION_BYTES) {
        copied = 0;
        await this.turn();
      }
      const place = places[at] as number;
      if (this.#rows.isFull) this.#fileMissing(missing, place, record.length);
      else this.#rows.copy(missing.rows[place] as number, record);
      if (missing.count <= CACHE_ROWS_MAX) {
        const [main, sub] = [mains[place] as number, subs[place] as number];
        this.#core.index.cacheReadRecord(this.#missingKeys[place] as Key, main, sub, record);
      }
      copied += record.length;
      largestBytes = Math.max(largestBytes, record.length);
    }
    return largestBytes;
  }
}
