/**
 * Reads the changes of past revisions, for watchers that catch up. Each call returns a slice: a run of complete revisions. Older
 * changes come from the backend on disk. The newest ones are "pending": applied, but still only in memory.
 */
import type { BackendIterator, BackendRow, ValueRead } from "../backend/backend.ts";
import { checkedPayload } from "../backend/record.ts";
import { summaryOf } from "../backend/values/summary.ts";
import type { Change, ChangeSlice, EventRecord } from "./change.ts";
import { GapDetector } from "./gap-detector.ts";
import type { Core } from "./core.ts";
import { recordKeyOf } from "./hash.ts";
import { SUB_MAX } from "./key-index.ts";
import { StoredChange } from "./pending.ts";
import { keyOf } from "./record.ts";
import { readRevisionKey, type Revision } from "./revision.ts";

const ROWS_MAX = 512;
/**
 * A slice ends after the revision with which it exceeds this size. A record in a value file is not read, and counts only with its
 * summary, the short stand-in that LevelDB holds for it.
 */
const SLICE_BYTES = 4 * 1024 * 1024;

export async function readChanges(
  core: Core,
  from: Revision,
  end: Revision,
  revisionsMax: number,
): Promise<ChangeSlice> {
  const slice = new Slice(revisionsMax);
  // There is no await before the view is taken. So every change is either pending (not committed yet) or in the view, and no
  // revision is split between the two.
  const pending = core.pending.slice(from, end);
  const storedEnd = Math.min(end, core.pending.firstMain);
  if (from < storedEnd) {
    // `gaps` throws if a record is missing from the history, which means that the store is damaged.
    const gaps = new GapDetector(from, core.compactRevision);
    const view = core.backend.view();
    // Read whole records, not summaries, at the compact revision. A running compaction may still remove such a record, and then
    // only the view has it.
    const summaries = from > core.compactRevision;
    const rows = view.iterate(recordKeyOf(from), recordKeyOf(storedEnd), { summaries });
    try {
      const hasReadAll = await addStored(slice, rows, gaps);
      if (hasReadAll) gaps.finish(storedEnd);
    } finally {
      await rows.close();
      await view.close();
    }
    await gaps.check(core);
  }
  for (const change of pending) if (!slice.add(change, change.record.length)) break;
  return { changes: slice.changes, next: slice.next ?? end };
}

/** Adds the stored records to the slice. Returns false if the slice was full before the last one. */
async function addStored(slice: Slice, rows: BackendIterator, gaps: GapDetector): Promise<boolean> {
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

function toChange([recordKey, value]: BackendRow): Change<EventRecord> {
  const summary = summaryOf(recordKey, value);
  const payload = summary?.head ?? checkedPayload(recordKey, value);
  const { main, sub, tombstone } = readRevisionKey(recordKey.subarray(1));
  const key = keyOf(payload);
  if (summary === null)
    return new StoredChange({ key, main, sub }, tombstone ? null : payload, null, 0);
  return { key, main, sub, tombstone, record: { main, sub, length: summary.size } };
}

/** Collects the changes of complete revisions, up to a limit. */
class Slice {
  readonly changes: Change<EventRecord>[] = [];
  /** The first revision that did not fit. */
  next: Revision | null = null;
  readonly #revisionsMax: number;
  #revisions = 0;
  #main = -1;
  #bytes = 0;

  constructor(revisionsMax: number) {
    this.#revisionsMax = revisionsMax;
  }

  /** Adds a change. Returns false, without adding it, if it begins a revision that does not fit any more. */
  add(change: Change<EventRecord>, bytes: number): boolean {
    if (this.next !== null) return false;
    if (change.main !== this.#main) {
      if (this.#revisions >= this.#revisionsMax || this.#bytes >= SLICE_BYTES) {
        this.next = change.main;
        return false;
      }
      this.#revisions++;
      this.#main = change.main;
    }
    this.#bytes += bytes;
    this.changes.push(change);
    return true;
  }
}

/** Implements `History.previousRecord`: finds the key's record at the revision before the change, for prev_kv. */
export function previousRecord(
  core: Core,
  change: Change<EventRecord>,
): EventRecord | undefined | Promise<Uint8Array | undefined> {
  const previousMain = change.main - 1;
  // A pending change knows the version that it replaced. That is the wrong version if the same transaction wrote it.
  const replaced = change instanceof StoredChange ? change.previous : null;
  const knownVersion = replaced !== null && replaced.main <= previousMain ? replaced : null;
  if (knownVersion !== null && knownVersion.record !== null) return knownVersion.record;
  // As in etcd, the result is that of a range at the previous revision. So there is none if that revision is compacted.
  if (previousMain < core.compactRevision || previousMain < 1) return undefined;
  const version = knownVersion ?? core.index.at(change.key, previousMain, SUB_MAX);
  if (version === null) return undefined;
  const { main, sub } = version;
  const record = version.record ?? core.pending.record(main, sub);
  if (record !== undefined) return record;
  // A record in a value file is read later, straight into its event. A size of -1 means that the record is in LevelDB.
  const length = core.backend.values.sizeOf(main, sub);
  return length < 0 ? loadOne(core, main, sub, previousMain) : { main, sub, length };
}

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

export function readRecordNow(core: Core, { main, sub, into, at }: ValueRead): boolean {
  try {
    return core.backend.values.readIfCached(main, sub, into, at);
  } catch {
    // The watcher reads the record again from the history, which reports the error.
    return false;
  }
}

async function loadOne(
  core: Core,
  main: number,
  sub: number,
  pinnedMain: number,
): Promise<Uint8Array | undefined> {
  const pin = core.pins.pin(pinnedMain);
  try {
    return (await core.storedRecords.load([main], [sub]))[0];
  } finally {
    pin.release();
  }
}
