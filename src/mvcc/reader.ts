/**
 * Reads a single key, or lists the keys of an interval. Each key of a result is a "row", and `RowFields` holds the rows of a list
 * in encoded form. Both kinds of read return without a promise if there is little to do and nothing to wait for. Longer work runs
 * in slices of a few milliseconds, and pins its position in the history, so that no compaction removes its records.
 */
import { giveBuffer } from "../base/buffer-pool.ts";
import type { Key } from "../base/bytes.ts";
import { SlabAllocator } from "../base/slabs.ts";
import { runWithPauses } from "../base/generators.ts";
import type { Core } from "./core.ts";
import { SUB_MAX } from "./key-index.ts";
import { assumedValueBytesOf } from "./key-sizes.ts";
import type { Position } from "./pins.ts";
import {
  isGet,
  needsSorting,
  plainQuery,
  type RangeOutcome,
  type RangeQuery,
  type RangeRows,
  type RangeSummary,
  RangeWalk,
  type RevisionError,
  STEP_SLOTS,
} from "./range.ts";
import type { Revision } from "./revision.ts";
import { LOAD_ROWS_MAX, RowCollector } from "./row-collector.ts";
import { PART_BYTES, RowFields, splitFields } from "./row-fields.ts";
import { SLICE_MS } from "./scheduler.ts";
import { Selection } from "./sort-rows.ts";
import type { RecordSource, Version } from "./version.ts";

const SLAB_BYTES = 256 * 1024;
const SORTED_LOAD_BYTES = 512 * 1024;
/**
 * The largest total size of the rows that `range` returns without a promise. `RowFields.take` returns one buffer, called a
 * part, at a time, and rows of this size fit well into the first one.
 */
const SYNCHRONOUS_BYTES_MAX = PART_BYTES / 2;
const FEW_SLOTS = 64;
const WHOLE_RECORDS = plainQuery("" as Key, null);

export interface FewRows {
  readonly summary: RangeSummary;
  readonly rows: readonly RecordSource[];
}

export class Reader {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  /** The reason why `revision` cannot be read; null if it can. */
  revisionError(revision: number): RevisionError | null {
    const core = this.#core;
    if (revision > core.revision) return { kind: "future", revision: core.revision };
    if (revision > 0 && revision < core.compactRevision) {
      return { kind: "compacted", compactRevision: core.compactRevision };
    }
    return null;
  }

  /** Implements `Store.range`. `scratch` is a buffer of the caller's, into which the record of a single key may be read. */
  range(
    query: RangeQuery,
    scratch: Uint8Array | null,
    caller: RowFields["caller"],
  ): RangeOutcome | Promise<RangeOutcome> {
    const core = this.#core;
    core.counts.ranges++;
    // The cache has only the newest record of each key. During a write, that record may not be visible to readers yet.
    if (query.revision <= 0 && !core.writing && isGet(query)) {
      const entry = core.index.cachedRecord(query.key);
      if (entry !== null) return resultOfGet([entry.view], core.revision);
    }
    const error = this.revisionError(query.revision);
    if (error !== null) return error;
    const position = this.#readPosition(query);
    if (isGet(query)) return this.#get(query.key, position, scratch);
    const rows = new RowFields(undefined, Infinity, caller);
    const summary = this.#list(query, position, rows, /* wantsCount */ true);
    // The rows can be returned at once only if the list has ended, no row is in a value file (`filed`), and they are small.
    if (summary instanceof Promise || rows.filed !== null || rows.bytes > SYNCHRONOUS_BYTES_MAX) {
      return this.#takeAllRows(summary, rows);
    }
    const records = rows.count === 0 ? [] : moveRecords(rows.take() as Buffer, []);
    return { ...summary, rows: records };
  }

  /** Implements `Store.rangeInto`. Unless `wantsCount` is set, the read stops at the limit instead of counting all keys. */
  rangeInto(
    query: RangeQuery,
    rows: RowFields,
    wantsCount: boolean,
  ): RangeSummary | RevisionError | Promise<RangeSummary> {
    this.#core.counts.ranges++;
    return (
      this.revisionError(query.revision) ??
      this.#list(query, this.#readPosition(query), rows, wantsCount)
    );
  }

  /** Implements `Store.listAt`. */
  listAt(
    query: RangeQuery,
    position: Position,
    rows: RowFields,
    oldest: Position,
  ): RangeSummary | Promise<RangeSummary> {
    return this.#list(query, position, rows, /* wantsCount */ true, oldest);
  }

  /** Implements `Store.selectFew`. */
  selectFew(query: RangeQuery, position: Position): FewRows | null {
    if (query.keysOnly || query.sortTarget === "value") return null;
    const selection = new Selection(query);
    const walk = new RangeWalk(this.#core, query, position, selection, /* wantsCount */ true);
    return walk.step(FEW_SLOTS) ? { summary: walk.summary, rows: selection.sorted() } : null;
  }

  /** Implements `Store.collectInto`. */
  collectInto(rows: RowFields, oldest: Position): RowCollector {
    return new RowCollector(this.#core, WHOLE_RECORDS, oldest, rows);
  }

  /** Resolves with the records of `versions`, in the same order. The versions must be pinned or not compacted. */
  async records(versions: readonly Version[]): Promise<readonly Uint8Array[]> {
    const { pending, storedRecords } = this.#core;
    const records = versions.map(({ record, main, sub }) => record ?? pending.record(main, sub));
    const missingIndexes = [...records.keys()].filter((at) => records[at] === undefined);
    // A load returns buffers that also contain unrequested records. With many rows, those buffers would keep most of the store in
    // memory, so the records are copied into slabs.
    const slabs = missingIndexes.length > LOAD_ROWS_MAX ? new SlabAllocator(SLAB_BYTES) : null;
    for (let from = 0; from < missingIndexes.length; from += LOAD_ROWS_MAX) {
      const batchIndexes = missingIndexes.slice(from, from + LOAD_ROWS_MAX);
      const loaded = await storedRecords.load(
        batchIndexes.map((at) => (versions[at] as Version).main),
        batchIndexes.map((at) => (versions[at] as Version).sub),
      );
      for (const [at, record] of loaded.entries()) {
        const copy = slabs?.take(record.length);
        copy?.set(record);
        records[batchIndexes[at] as number] = copy ?? record;
      }
    }
    return records as Uint8Array[];
  }

  /** The position after the last change of the revision that the query reads. */
  #readPosition({ revision }: RangeQuery): Position {
    return { main: revision > 0 ? revision : this.#core.revision, sub: SUB_MAX };
  }

  #get(key: Key, position: Position, scratch: Uint8Array | null): RangeRows | Promise<RangeRows> {
    const core = this.#core;
    const version = core.index.at(key, position.main, position.sub);
    if (version === null) return resultOfGet([], core.revision);
    const { main, sub } = version;
    // The record is at hand if the index has cached it, if it is not committed to LevelDB yet, or if the page cache has it.
    const record = version.record ?? core.storedRecords.loadIfCached(main, sub, scratch);
    return record === undefined
      ? this.#getFromDisk(version, position)
      : resultOfGet([record], core.revision);
  }

  async #getFromDisk({ key, main, sub }: Version, position: Position): Promise<RangeRows> {
    const core = this.#core;
    const { revision } = core;
    const pin = core.pins.pin(position.main, position.sub);
    try {
      const records = await core.storedRecords.load([main], [sub]);
      // A record in a value file is not cached here, because the kernel's page cache already has it.
      const isInValueFile = core.backend.values.sizeOf(main, sub) >= 0;
      if (!isInValueFile) core.index.cacheReadRecord(key, main, sub, records[0] as Uint8Array);
      return resultOfGet(records, revision);
    } finally {
      pin.release();
    }
  }

  /** Adds the rows of an interval to `rows`. Returns without a promise if one step of the walk finds them, with their records. */
  #list(
    query: RangeQuery,
    position: Position,
    rows: RowFields,
    wantsCount: boolean,
    oldest: Position = position,
  ): RangeSummary | Promise<RangeSummary> {
    const core = this.#core;
    const collector = new RowCollector(core, query, oldest, rows);
    // The walk finds keys in ascending order. If the query asks for another order, the rows go into a `Selection`, which sorts
    // them. Otherwise they go straight to the collector, which gets their records.
    const selection = needsSorting(query) ? new Selection(query) : null;
    const walk = new RangeWalk(core, query, position, selection ?? collector, wantsCount);
    const hasWalkEnded = walk.step(STEP_SLOTS);
    selection?.endStep();
    // To sort by value, the records must be loaded first.
    if (!hasWalkEnded || query.sortTarget === "value") {
      return this.#finishList(rows, position, walk, selection, collector);
    }
    if (selection !== null) for (const row of selection.sorted()) collector.add(row);
    if (collector.isComplete) return walk.summary;
    // Only the loading of records is left, so there is no selection to sort.
    return this.#finishList(rows, position, walk, null, collector);
  }

  /** Does what `#list` could not do at once: the rest of the walk, the sorting, and the loading of records. */
  async #finishList(
    rows: RowFields,
    position: Position,
    walk: RangeWalk,
    selection: Selection | null,
    collector: RowCollector,
  ): Promise<RangeSummary> {
    const { pins, scheduler } = this.#core;
    const pin = pins.pin(position.main, position.sub);
    try {
      for (;;) {
        if (selection !== null) {
          await this.#loadValues(selection, rows, collector);
          rows.setSortBytes(selection.bytes);
        }
        if (walk.isDone) break;
        await collector.turn();
        const until = scheduler.now() + SLICE_MS / 2;
        while (!walk.step(STEP_SLOTS) && !selection?.unloaded.length && scheduler.now() < until)
          selection?.endStep();
        selection?.endStep();
      }
      if (selection !== null) {
        await collector.addAll(await runWithPauses(selection.sortInSlices(), collector.turn));
        rows.setSortBytes(0);
      }
      await collector.load();
      return walk.summary;
    } finally {
      pin.release();
    }
  }

  /** Gives a sort by value the records of its new rows, about `SORTED_LOAD_BYTES` in each iteration of the event loop. */
  async #loadValues(selection: Selection, rows: RowFields, collector: RowCollector): Promise<void> {
    const { unloaded } = selection;
    const { values } = this.#core.backend;
    const assumedBytes = assumedValueBytesOf(this.#core.backend);
    while (unloaded.length > 0) {
      let count = 0;
      for (let bytes = 0; count < unloaded.length && bytes < SORTED_LOAD_BYTES; count++) {
        const { main, sub } = unloaded[count] as Version;
        bytes += Math.max(values.sizeOf(main, sub), assumedBytes);
      }
      const versions = unloaded.splice(0, count);
      for (const [at, record] of (await this.records(versions)).entries())
        selection.addLoaded(versions[at] as Version, record);
      rows.setSortBytes(selection.bytes);
      if (unloaded.length > 0) await collector.turn();
    }
  }

  /** Waits for the list to end, and copies all its records out of `rows`, in slices. */
  async #takeAllRows(
    listing: RangeSummary | Promise<RangeSummary>,
    rows: RowFields,
  ): Promise<RangeRows> {
    const { scheduler } = this.#core;
    try {
      const summary = await listing;
      const records: Uint8Array[] = [];
      for (let until = scheduler.now() + SLICE_MS; !rows.areAllTaken;) {
        moveRecords(await rows.take(), records);
        if (scheduler.now() < until) continue;
        await scheduler.turn();
        until = scheduler.now() + SLICE_MS;
      }
      return { ...summary, rows: records };
    } finally {
      rows.release();
    }
  }
}

/** Adds copies of the records in `part` to `records`, and returns the part's buffer to the pool. */
function moveRecords(part: Buffer, records: Uint8Array[]): Uint8Array[] {
  splitFields(Buffer.from(part), records);
  giveBuffer(part);
  return records;
}

function resultOfGet(rows: readonly Uint8Array[], revision: Revision): RangeRows {
  return { kind: "rows", count: rows.length, more: false, next: null, revision, rows };
}
