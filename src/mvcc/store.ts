/**
 * The replicated keys with their history: each write creates a revision, and reads see any revision that is not compacted. Each
 * change of a key is stored as a record in the backend, which is LevelDB with the value files. The index of all keys, the most
 * recently used values, and the changes that have not reached the backend yet are in memory.
 *
 * A position is a point in the history: a main revision, and a sub revision within it. A reader pins its position to keep a
 * compaction from removing the records that it needs. The head is the position of the newest change. During a write, it is ahead
 * of the store's `revision`, which counts only completed writes.
 */
import type { Backend, ValueRead } from "../backend/backend.ts";
import { Bucket } from "../backend/buckets.ts";
import type { BackendBuffer } from "../backend/buffer.ts";
import { assert } from "../base/assert.ts";
import { EMPTY, type Key, successor, toKey } from "../base/bytes.ts";
import { type CheckpointHeader, type CheckpointSink, writeCheckpoint } from "./checkpoint.ts";
import type { Change, ChangeSlice, EventRecord, History, Hold, KeyRange } from "./change.ts";
import {
  type CompactionObserver,
  type CompactionProgress,
  type CompactOutcome,
  Compactor,
  readProgress,
} from "./compaction.ts";
import { Core, type StoreCounts } from "./core.ts";
import {
  hashHistory,
  type HashOptions,
  type HashOutcome,
  RecentHashes,
  type HistoryHash,
} from "./hash.ts";
import {
  holdChanges,
  loadPrevious,
  previousRecord,
  readChanges,
  readRecordNow,
  readRecords,
} from "./history.ts";
import { estimateIndexSize, type IndexSize } from "./index-size.ts";
import { forEachRevisionAt, type PastChange, pastChanges } from "./key-history.ts";
import { SUB_MAX } from "./key-index.ts";
import { measureKeys, type SizeQuery } from "./key-sizes.ts";
import { slotNumberAt, slotVersionAt } from "./leaf-slot.ts";
import type { Scheduler } from "./scheduler.ts";
import { StoredChange } from "./pending.ts";
import { oldestNeededAt, type Pin, type Position } from "./pins.ts";
import { PrefixSize } from "./prefix-size.ts";
import type { RangeOutcome, RangeQuery, RevisionError, RangeSummary } from "./range.ts";
import { type FewRows, Reader } from "./reader.ts";
import type { RowCollector } from "./row-collector.ts";
import type { RowFields } from "./row-fields.ts";
import { type Rebuilt, rebuildIndex } from "./rebuild.ts";
import { type CheckpointSource, loadCheckpoint } from "./load-checkpoint.ts";
import { FIRST_REVISION, type Revision, toRevisionKey } from "./revision.ts";
import { TreeIndex } from "./tree-index.ts";
import type { RecordSource, Version, VersionNumber } from "./version.ts";
import { WriteTxn } from "./write-txn.ts";

/** How many more keys may be visited before yielding to the event loop. */
export interface KeyBudget {
  keysLeft: number;
}

/** Reading one number of this many keys costs a `KeyBudget` as much as visiting one key. */
const NUMBERS_PER_KEY = 4;

export const CACHE_BYTES_MAX: number = 32 * 1024 * 1024;

export interface StoreOptions {
  readonly backend: Backend;
  /** The buffer above `backend`, to which nothing was written yet. */
  readonly buffer: BackendBuffer;
  readonly scheduler: Scheduler;
  readonly cacheBytesMax?: number;
  /** Number of records in one batch of a compaction; 1000 by default. */
  readonly compactionRowsMax?: number;
  /** Milliseconds of pause for each batch; 10 by default. */
  readonly compactionPauseMs?: number;
  readonly compactionObserver?: CompactionObserver;
  /** A saved copy of the index, from `writeCheckpoint`. If it is null, which is the default, all records are read. */
  readonly checkpoint?: CheckpointSource | null;
  /** Called if the store is damaged or background work has failed. The process must end. */
  readonly onFatal: (error: unknown) => void;
}

export class Store implements History {
  readonly #core: Core;
  readonly #reader: Reader;
  readonly #recentHashes = new RecentHashes();
  /** The checkpoint from which the index was loaded; null if all records were read and checked instead. */
  readonly loadedCheckpoint: CheckpointHeader | null;
  readonly #compactor: Compactor;
  #leases: Map<Key, bigint>;

  /**
   * Reads and checks all records, or only those written after the checkpoint if there is one. Does not continue an unfinished
   * compaction: call `resumeCompaction`. Throws QuorateError "corruption" if the store is damaged.
   */
  static async open(options: StoreOptions): Promise<Store> {
    const { backend, buffer, scheduler, checkpoint = null } = options;
    // The revisions of the last compaction that was scheduled, and of the last one that has finished.
    const progress = readProgress(buffer);
    const newIndex = (): TreeIndex => new TreeIndex(options.cacheBytesMax ?? CACHE_BYTES_MAX);
    let index = newIndex();
    const fromCheckpoint =
      checkpoint === null
        ? null
        : await loadCheckpoint(checkpoint, { backend, buffer, index }, progress);
    const loadedCheckpoint = fromCheckpoint === null ? null : fromCheckpoint.header;
    // An unusable checkpoint may have left the index partly filled.
    if (fromCheckpoint === null) index = newIndex();
    const loaded: Rebuilt =
      fromCheckpoint ?? (await rebuildIndex(backend, index, buffer.totals(Bucket.keys)));
    const core = new Core(backend, buffer, scheduler, index, options.onFatal);
    // The store's revision is normally that of its newest record, `loaded.main`. But if that was a deletion, a compaction may
    // have removed it, and only the compaction's revision still tells how far the store had come.
    const main = Math.max(FIRST_REVISION, loaded.main, progress.scheduled, progress.finished);
    core.revision = main as Revision;
    core.headMain = main;
    // Without a record at `main`, the head is the end of that revision (`SUB_MAX`).
    core.headSub = loaded.main === main ? loaded.sub : SUB_MAX;
    core.compactRevision = Math.max(progress.scheduled, progress.finished);
    return new Store(core, progress, { leases: loaded.leases, loadedCheckpoint }, options);
  }

  private constructor(
    core: Core,
    progress: CompactionProgress,
    found: {
      readonly leases: Map<Key, bigint>;
      readonly loadedCheckpoint: CheckpointHeader | null;
    },
    options: StoreOptions,
  ) {
    this.#core = core;
    this.#leases = found.leases;
    this.loadedCheckpoint = found.loadedCheckpoint;
    this.#reader = new Reader(core);
    this.#compactor = new Compactor(core, this.#recentHashes, progress, {
      slices: {
        rowsMax: options.compactionRowsMax ?? 1000,
        pauseMs: options.compactionPauseMs ?? 10,
      },
      observer: options.compactionObserver ?? null,
      onFatal: options.onFatal,
    });
  }

  /** Revision of the last completed write; 1 if the store is empty. */
  get revision(): Revision {
    return this.#core.revision;
  }

  /** -1 before the first compaction. Never above `revision`. */
  get compactRevision(): number {
    return this.#core.compactRevision;
  }

  /** Number of keys that are not deleted. */
  get keyCount(): number {
    return this.#core.index.liveCount;
  }

  /** Estimates the memory that all keys and their revisions take, if `leasedKeys` of them have a lease. Visits each leaf. */
  indexSize(leasedKeys: number): IndexSize {
    const { index, buffer } = this.#core;
    return estimateIndexSize(index, buffer.totals(Bucket.keys).count, leasedKeys);
  }

  /** The average size of a retained revision with its key and value; 0 if there is none. */
  get averageRecordBytes(): number {
    const { bytes, count } = this.#core.buffer.totals(Bucket.keys);
    return bytes / Math.max(1, count);
  }

  /** Size of the cached values. */
  get cacheBytes(): number {
    return this.#core.index.cache.bytes;
  }

  /** Counters for metrics. The state machine increments some of them. */
  get counts(): StoreCounts {
    return this.#core.counts;
  }

  /** Number of reads in progress for which a compaction must wait. */
  get pinCount(): number {
    return this.#core.pins.count;
  }

  /** Whether a compaction is still removing records in the background. */
  get isCompacting(): boolean {
    return this.#compactor.isRunning;
  }

  /** Returns the lease of each key that had one when the store was opened. A second call returns an empty map. */
  takeLeases(): Map<Key, bigint> {
    const leases = this.#leases;
    this.#leases = new Map();
    return leases;
  }

  /** Begins the write of one log entry. It must end before the next one begins. */
  beginWrite(): WriteTxn {
    return new WriteTxn(this.#core);
  }

  /** The newest version of `key`, including changes of a write in progress. Only for applying entries. */
  current(key: Key): Version | null {
    return this.#core.index.current(key);
  }

  /** The current keys of a range, in order. Deleted keys take no time, but the caller must limit how many keys it takes. */
  *keysIn(key: Key, end: Key | null): Generator<Key> {
    const { index } = this.#core;
    end ??= successor(key);
    for (let at = index.firstLive(key, end); at !== null; at = index.firstLive(successor(at), end))
      yield at;
  }

  /** The version of `key` at a position in the history. The caller must have pinned the position, or have just obtained it. */
  versionAt(key: Key, { main, sub }: Position): Version | null {
    return this.#core.index.at(key, main, sub);
  }

  /**
   * Like `versionAt` for the keys [key, end) in order, until the visitor returns false. Each key is charged to `budget`, even a
   * deleted one. Returns the key at which to continue if the budget has run out, and otherwise null.
   */
  forEachAt(
    key: Key,
    end: Key,
    { main, sub }: Position,
    visitor: (version: Version) => boolean,
    budget: KeyBudget = { keysLeft: Infinity },
  ): Key | null {
    let next: Key | null = null;
    this.#core.index.visit(key, end, (leaf, from, to) => {
      for (let slot = from; slot < to; slot++) {
        if (budget.keysLeft-- <= 0) {
          next = leaf.keyAt(slot);
          return false;
        }
        const version = slotVersionAt(leaf, slot, main, sub);
        if (version !== null && !visitor(version)) return false;
      }
      return true;
    });
    return next;
  }

  /** Like `forEachAt`, with one number of each version. That is faster, because it creates no objects. */
  forEachNumberAt(
    key: Key,
    end: Key,
    { main, sub }: Position,
    field: VersionNumber,
    visitor: (number: number) => boolean,
    budget: KeyBudget,
  ): Key | null {
    let next: Key | null = null;
    this.#core.index.visit(key, end, (leaf, from, to) => {
      if (budget.keysLeft <= 0) {
        next = leaf.keyAt(from);
        return false;
      }
      budget.keysLeft -= Math.ceil((to - from) / NUMBERS_PER_KEY);
      for (let slot = from; slot < to; slot++) {
        const number = slotNumberAt(leaf, slot, main, sub, field);
        if (number > 0 && !visitor(number)) return false;
      }
      return true;
    });
    return next;
  }

  /** At most `count` changes of `key` below the revision `before`, the newest first. See `key-history.ts`. */
  pastChanges(key: Key, before: number, count: number): readonly PastChange[] {
    return pastChanges(this.#core, key, before, count);
  }

  /** Visits the revisions up to `main` that a compaction at `main` would keep. See `key-history.ts`. */
  forEachRevisionAt(main: number, visit: (revision: number) => void): Promise<boolean> {
    return forEachRevisionAt(this.#core, main, visit);
  }

  /**
   * Returns the encoded KeyValue of a version, or undefined if that would mean waiting for the disk. Copy the result to keep it.
   * Throws "corruption".
   */
  recordNow(version: RecordSource): Uint8Array | undefined {
    return version.record ?? this.#core.storedRecords.loadIfCached(version.main, version.sub);
  }

  /** Like `recordNow`, but blocks the event loop until the disk has answered. */
  recordSync(version: Version): Uint8Array {
    return version.record ?? this.#core.storedRecords.loadSync(version.main, version.sub);
  }

  /** The encoded KeyValues of versions, which must be pinned or not compacted. Rejects with "corruption". */
  async records(versions: readonly Version[]): Promise<readonly Uint8Array[]> {
    return await this.#reader.records(versions);
  }

  /** Whether the store was closed, for example because a snapshot has replaced it. */
  get isClosed(): boolean {
    return this.#core.closed;
  }

  /** Keeps `position` readable until the pin is released, even if it is compacted meanwhile. */
  pin(position: Position): Pin {
    // A position in the newest revision is always allowed, for example the head (7, 0) after a compaction at 7.
    assert(
      oldestNeededAt(position) >= this.#core.compactRevision ||
        position.main >= this.#core.revision,
      "a pinned position is not compacted yet",
    );
    return this.#core.pins.pin(position.main, position.sub);
  }

  /** The reason why `revision` cannot be read; null if it can. 0 or below stands for the newest. */
  revisionError(revision: number): RevisionError | null {
    return this.#reader.revisionError(revision);
  }

  /** The current number of keys in [key, end), or of the single key `key` if `end` is null. Fast for any range. */
  count(key: Key, end: Key | null): number {
    if (end === null) return this.#core.index.current(key) === null ? 0 : 1;
    return this.#core.index.countLive(key, end);
  }

  /**
   * Reads a range. A short range that needs no disk is returned immediately, and is valid until the next write. Any other range
   * is returned as a promise, which may reject with "corruption". The record of a single key may be read into `scratch`.
   */
  range(
    query: RangeQuery,
    scratch: Uint8Array | null = null,
    caller?: RowFields["caller"],
  ): RangeOutcome | Promise<RangeOutcome> {
    return this.#reader.range(query, scratch, caller);
  }

  /**
   * Selects the rows of a range at a pinned position, for `recordNow` in the same iteration of the event loop. Returns null if
   * the interval has many keys, or if the rows are not whole records in an order that the index knows. Ignores `query.revision`.
   */
  selectFew(query: RangeQuery, position: Position): FewRows | null {
    return this.#reader.selectFew(query, position);
  }

  /**
   * Adds the keys of a range of any size to `rows`, without blocking the event loop. Releasing `rows` ends the read. Normally,
   * the read continues past the limit to count all keys. If `wantsCount` is false, it stops there, and reports the next key.
   */
  rangeInto(
    query: RangeQuery,
    rows: RowFields,
    wantsCount: boolean = true,
  ): RangeSummary | RevisionError | Promise<RangeSummary> {
    return this.#reader.rangeInto(query, rows, wantsCount);
  }

  /** Like `rangeInto`, for one of several reads that share `rows`. `oldest` is the oldest position of them all, and is pinned. */
  listAt(
    query: RangeQuery,
    position: Position,
    rows: RowFields,
    oldest: Position,
  ): RangeSummary | Promise<RangeSummary> {
    return this.#reader.listAt(query, position, rows, oldest);
  }

  /** Returns a collector that adds the records of known versions to `rows`. `oldest` is as for `listAt`. */
  collectInto(rows: RowFields, oldest: Pin): RowCollector {
    return this.#reader.collectInto(rows, oldest);
  }

  /** Reports the sizes of keys and their histories. See `measureKeys`. */
  measure(query: SizeQuery, pause: () => Promise<void>): Promise<void> {
    return measureKeys(this.#core, query, pause);
  }

  /** The size of the current version of `key`; 0 if there is none, and null if only the disk knows it. */
  sizeOf(key: Key): number | null {
    return this.#core.index.sizeOf(key);
  }

  /** Keeps the size of a prefix up to date for as long as the store is open. */
  trackSize(prefix: Key): PrefixSize {
    const size = new PrefixSize(this.#core, prefix);
    this.#core.sizeTrackers.push(size);
    return size;
  }

  // The members from here to `readRecordNow` serve watchers that catch up. `History` documents them.

  get keptRevision(): number {
    return this.#core.keptRevision;
  }

  hold(from: number): Hold {
    return holdChanges(this.#core, from);
  }

  readChanges(
    from: Revision,
    end: Revision,
    revisionsMax: number,
    fromSub: number = 0,
    ranges?: readonly KeyRange[],
  ): Promise<ChangeSlice> {
    return readChanges(this.#core, from, end, revisionsMax, fromSub, ranges);
  }

  previousRecord(change: Change<EventRecord>): EventRecord | undefined | null {
    return previousRecord(this.#core, change);
  }

  loadPrevious(changes: readonly Change<EventRecord>[]): Promise<readonly Uint8Array[]> {
    return loadPrevious(this.#core, changes);
  }

  readRecords(reads: readonly ValueRead[], from: number): Promise<void> {
    return readRecords(this.#core, reads, from);
  }

  readRecordNow(read: ValueRead): boolean {
    return readRecordNow(this.#core, read);
  }

  /**
   * Continues a compaction that was not finished before the last stop. At a start, some checks compare the stored records with
   * the backend's totals: their number, size, and digest. Call this only after those checks, because a compaction changes the
   * records before the totals, so the two would disagree.
   */
  resumeCompaction(): void {
    this.#compactor.resume();
  }

  /** Applies a compaction at the revision `at`. Its records are removed in the background. */
  compact(at: number): CompactOutcome {
    return this.#compactor.compact(at);
  }

  /**
   * Skips `revisions` revisions, and compacts at the new one. This is for a cluster that may lack its last writes, such as a
   * promoted standby, so that it does not reuse revisions that clients have seen. The new revision gets an empty record, as in a
   * restore of etcd, since etcd's tools take the revision of a snapshot from its last record.
   */
  raise(revisions: number): void {
    const core = this.#core;
    assert(!core.writing && revisions > 0, "the revision is raised between two writes");
    const main = (core.revision + revisions) as Revision;
    const change = { key: toKey(EMPTY), main, sub: 0 };
    core.index.put(change.key, main, 0);
    // A watcher with a hold may read past this revision, and would otherwise miss its record until the commit.
    core.pending.push(new StoredChange(change, EMPTY, null, core.buffer.appliedIndex));
    core.buffer.put(Bucket.keys, toRevisionKey(main, 0, false), EMPTY);
    core.revision = main;
    core.headMain = main;
    core.headSub = 0;
    this.#compactor.compact(main);
  }

  /** HashKV at `revision`; 0 stands for the newest. */
  async hash(
    revision: number,
    signal: AbortSignal,
    options: HashOptions = {},
  ): Promise<HashOutcome> {
    try {
      return await hashHistory(this.#core, this.#recentHashes, revision, signal, options);
    } catch (error) {
      this.#core.onDamage(error);
      throw error;
    }
  }

  /** The hashes that the last compactions have computed, ordered by revision. */
  get compactHashes(): readonly HistoryHash[] {
    return this.#recentHashes.all;
  }

  /**
   * Writes the current index to `sink`, so that the next start can load it. Must be called between two entries. `leaseOf`
   * returns the lease to which a key is attached, or 0. Returns null if the checkpoint is invalid because there was a
   * compaction meanwhile.
   */
  async writeCheckpoint(
    leaseOf: (key: Key) => bigint,
    sink: CheckpointSink,
  ): Promise<CheckpointHeader | null> {
    return await writeCheckpoint(this.#core, leaseOf, sink);
  }

  /** Ends background work. The caller closes the backend. */
  async close(): Promise<void> {
    this.#core.closed = true;
    await this.#compactor.stop();
  }
}
