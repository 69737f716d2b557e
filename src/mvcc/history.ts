/**
 * Reads the changes of past revisions, for watchers that catch up. These functions implement `History` of change.ts.
 *
 * As in etcd, a change is identified by its revision (`main`) and its number within that revision (`sub`). Its record, an encoded
 * KeyValue, is in one of three places:
 * - In memory, if the change is "pending": applied, but not yet written to the backend on disk.
 * - In LevelDB.
 * - In a value file, if it is large. LevelDB then holds a summary: the record's size, and the KeyValue without its value.
 */
import type { BackendIterator, BackendRow, ValueRead } from "../backend/backend.ts";
import { Bucket } from "../backend/buckets.ts";
import { checkedPayload, toRecordKey } from "../backend/record.ts";
import { LARGE_VALUE_BYTES, summaryOf } from "../backend/values/summary.ts";
import { assertDefined } from "../base/assert.ts";
import { EMPTY } from "../base/bytes.ts";
import {
  type Change,
  type ChangeSlice,
  type EventRecord,
  type Hold,
  type KeyRange,
  REVISION_BYTES_MAX,
  REVISION_CHANGES_MAX,
} from "./change.ts";
import { GapDetector } from "./gap-detector.ts";
import type { Core } from "./core.ts";
import { recordKeyOf } from "./hash.ts";
import { type IndexedChange, indexedChanges } from "./indexed-changes.ts";
import { SUB_MAX } from "./key-index.ts";
import { readDeletedKeys } from "./large-delete.ts";
import { StoredChange } from "./pending.ts";
import { keyOf } from "./record.ts";
import { readRevisionKey, type Revision, toRevisionKey } from "./revision.ts";

const ROWS_MAX = 512;
/** A slice ends after the revision with which it reaches this size. A record in a value file counts only with its summary. */
const SLICE_BYTES = 4 * 1024 * 1024;
/** A slice also ends after the revision with which it reaches this many changes. */
const SLICE_CHANGES = 4_096;
/** The expected size of the records that one call of `loadPrevious` reads. */
const LOAD_BYTES = 1024 * 1024;
/** The size that is assumed for a record if the index knows nothing about it, and LevelDB may hold large values. */
const UNKNOWN_RECORD_BYTES = LOAD_BYTES / 32;

export function holdChanges(core: Core, from: number): Hold {
  const main = Math.max(from - 1, core.keptRevision);
  const pin = core.pins.pin(main);
  const hold = core.holds.pin(main);
  const release = (): void => {
    hold.release();
    pin.release();
  };
  return { from, release };
}

/** Resolves to a slice: the changes from (from, fromSub) on, up to `end` or a limit. */
export async function readChanges(
  core: Core,
  from: Revision,
  end: Revision,
  revisionsMax: number,
  fromSub: number,
  ranges?: readonly KeyRange[],
): Promise<ChangeSlice> {
  const { largeDelete } = core;
  const part =
    largeDelete?.main === from ? readDeletedKeys(core.index, largeDelete, fromSub) : null;
  if (part !== null) return part;
  // Only the backend gets all deletes of a large write.
  while (core.pending.hasIncomplete(from, end)) {
    await core.scheduler.turn();
    await core.buffer.drain();
  }
  const slice = new Slice(revisionsMax);
  // Nothing is awaited until the view (a snapshot of the backend) is taken. So every change is either pending or in the view, and
  // no revision is split between the two.
  const pending = core.pending.slice(from, fromSub, end);
  const storedEnd = Math.min(end, core.pending.firstMain);
  // The index cannot bound the size of records that are not converted yet, nor keep those at the compact revision from removal.
  const mayUseIndex = fromSub === 0 && from > core.keptRevision && core.backend.values.isConverted;
  const indexed =
    ranges !== undefined && from < storedEnd && mayUseIndex
      ? indexedChanges(core.index, ranges, from, storedEnd, revisionsMax)
      : null;
  if (indexed !== null) {
    await addIndexedChanges(core, slice, indexed.changes, from);
    if (indexed.end < storedEnd) slice.rest ??= { next: indexed.end as Revision };
  } else if (from < storedEnd) {
    // `gaps` is told which revisions were read. It throws if a record is missing, which means that the store is damaged.
    const gaps = new GapDetector(from, fromSub, core.keptRevision);
    const view = core.backend.view();
    // A summary is usually enough, because the watcher can read the record later. That does not hold at the compact revision: a
    // running compaction may still remove such a record, and then only the view has it. So a read that begins there gets whole
    // records.
    const summaries = from > core.keptRevision;
    const firstKey = toRecordKey(Bucket.keys, toRevisionKey(from, fromSub, false));
    const rows = view.iterate(firstKey, recordKeyOf(storedEnd), { summaries });
    try {
      const hasReadAll = await addStoredChanges(slice, rows, gaps);
      if (hasReadAll) gaps.finish(storedEnd);
    } finally {
      await rows.close();
      await view.close();
    }
    await gaps.check(core);
  }
  for (const change of pending) if (!slice.add(change, change.record.length)) break;
  return { changes: slice.changes, isPartial: indexed !== null, ...(slice.rest ?? { next: end }) };
}

/** Adds changes that are not pending to the slice, and reads those of their records that are in LevelDB. */
async function addIndexedChanges(
  core: Core,
  slice: Slice,
  changes: Iterable<IndexedChange>,
  from: number,
): Promise<void> {
  const unread: (IndexedChange & { record: EventRecord })[] = [];
  for (const { key, main, sub, tombstone } of changes) {
    // The size is -1 unless the record is in a value file. Any other value is small, so only the key counts.
    const length = tombstone ? -1 : core.backend.values.sizeOf(main, sub);
    const put = { key, main, sub, tombstone, record: length < 0 ? EMPTY : { main, sub, length } };
    if (!slice.add(tombstone ? new StoredChange(put, null, null, 0) : put, key.length)) break;
    if (!tombstone && length < 0) unread.push(put);
  }
  if (unread.length === 0) return;
  const pin = core.pins.pin(from - 1);
  try {
    const records = await core.storedRecords.load(
      unread.map(({ main }) => main),
      unread.map(({ sub }) => sub),
    );
    for (const [at, put] of unread.entries()) put.record = records[at] as Uint8Array;
  } finally {
    pin.release();
  }
}

/** Adds the stored records to the slice. Returns false if the slice was full before the last one. */
async function addStoredChanges(
  slice: Slice,
  rows: BackendIterator,
  gaps: GapDetector,
): Promise<boolean> {
  for (;;) {
    const batch = await rows.next(ROWS_MAX);
    if (batch.length === 0) return true;
    for (const row of batch) {
      const change = toChange(row);
      if (!slice.add(change, row[1].length)) return false;
      gaps.add(change.main, change.sub);
    }
  }
}

/** Decodes a row of the backend. If the row is a summary, the change only says which record to read, and its size. */
function toChange([recordKey, value]: BackendRow): Change<EventRecord> {
  const summary = summaryOf(recordKey, value);
  const payload = summary?.head ?? checkedPayload(recordKey, value);
  const { main, sub, tombstone } = readRevisionKey(recordKey.subarray(1));
  const key = keyOf(payload);
  if (summary === null) {
    // The last two arguments matter only for pending changes.
    return new StoredChange({ key, main, sub }, tombstone ? null : payload, null, 0);
  }
  return { key, main, sub, tombstone, record: { main, sub, length: summary.size } };
}

/** Collects changes up to a limit. Only a large revision is divided. */
class Slice {
  readonly changes: Change<EventRecord>[] = [];
  /** Where the changes begin that did not fit. */
  rest: Omit<ChangeSlice, "changes"> | null = null;
  readonly #revisionsMax: number;
  #revisions = 0;
  #lastMain = -1;
  #bytes = 0;
  /** The number and the size of the changes of `#lastMain`. */
  #lastChanges = 0;
  #lastBytes = 0;

  constructor(revisionsMax: number) {
    this.#revisionsMax = revisionsMax;
  }

  /** Adds a change. Returns false, without adding it, if it does not fit any more. */
  add(change: Change<EventRecord>, bytes: number): boolean {
    if (this.rest !== null) return false;
    if (change.main !== this.#lastMain) {
      if (
        this.#revisions >= this.#revisionsMax ||
        this.#bytes >= SLICE_BYTES ||
        this.changes.length >= SLICE_CHANGES
      ) {
        this.rest = { next: change.main };
        return false;
      }
      this.#revisions++;
      this.#lastMain = change.main;
      this.#lastChanges = this.#lastBytes = 0;
    } else if (this.#lastChanges >= REVISION_CHANGES_MAX || this.#lastBytes >= REVISION_BYTES_MAX) {
      this.rest = { next: change.main, nextSub: change.sub };
      return false;
    }
    this.#lastChanges++;
    this.#lastBytes += bytes;
    this.#bytes += bytes;
    this.changes.push(change);
    return true;
  }
}

/**
 * Finds the key's record at the revision before the change, for prev_kv. The result depends on where the record is:
 * - In memory: the record.
 * - In a value file: its revision and size, so that it can later be read straight into its event.
 * - In LevelDB: null. `loadPrevious` reads such records.
 * - Nowhere, because the key did not exist or the revision is compacted: undefined.
 */
export function previousRecord(
  core: Core,
  change: Change<EventRecord>,
): EventRecord | undefined | null {
  const previousMain = change.main - 1;
  // A pending change knows the version that it replaced. That is the wrong version if the same transaction wrote it.
  const replaced = change instanceof StoredChange ? change.previous : null;
  const knownVersion = replaced !== null && replaced.main <= previousMain ? replaced : null;
  if (knownVersion !== null && knownVersion.record !== null) return knownVersion.record;
  // As in etcd, the result is that of a range at the previous revision. So there is none if that revision is compacted.
  if (previousMain < core.keptRevision || previousMain < 1) return undefined;
  const version = knownVersion ?? core.index.at(change.key, previousMain, SUB_MAX);
  if (version === null) return undefined;
  const { main, sub } = version;
  const record = version.record ?? core.pending.record(main, sub);
  if (record !== undefined) return record;
  // The size is -1 unless the record is in a value file.
  const length = core.backend.values.sizeOf(main, sub);
  return length < 0 ? null : { main, sub, length };
}

/** Reads records from value files. Each belongs to a change at the revision `from` or later, or is the previous record of one. */
export async function readRecords(
  core: Core,
  reads: readonly ValueRead[],
  from: number,
): Promise<void> {
  // The pin keeps a compaction from removing the records. It is at `from - 1`, because some of them are previous records.
  const pin = core.pins.pin(from - 1);
  try {
    await core.backend.values.readMany(reads);
  } catch (error) {
    core.onDamage(error);
    throw error;
  } finally {
    pin.release();
  }
}

/** Reads a record from a value file synchronously. Returns false if that might wait for the disk, or if it fails. */
export function readRecordNow(core: Core, { main, sub, into, at }: ValueRead): boolean {
  try {
    return core.backend.values.readIfCached(main, sub, into, at);
  } catch {
    // The watcher reads the record again from the history, which reports the error.
    return false;
  }
}

/** Reads the previous records of the first changes from LevelDB, up to about `LOAD_BYTES`. */
export async function loadPrevious(
  core: Core,
  changes: readonly Change<EventRecord>[],
): Promise<readonly Uint8Array[]> {
  const { index, backend } = core;
  const areValuesSmall = backend.values.isConverted;
  const mains: number[] = [];
  const subs: number[] = [];
  let bytes = 0;
  for (const { key, main } of changes) {
    const version = assertDefined(index.at(key, main - 1, SUB_MAX), "a previous record was found");
    mains.push(version.main);
    subs.push(version.sub);
    bytes += areValuesSmall
      ? Math.max(key.length, LARGE_VALUE_BYTES)
      : (index.averageSizeAt(key, version.main) ?? UNKNOWN_RECORD_BYTES);
    if (bytes >= LOAD_BYTES) break;
  }
  const pin = core.pins.pin(assertDefined(changes[0], "a record is wanted").main - 1);
  try {
    return await core.storedRecords.load(mains, subs);
  } finally {
    pin.release();
  }
}
