/** The interface between the store and the watchers. */
import type { ValueRead } from "../backend/backend.ts";
import type { Key } from "../base/bytes.ts";
import type { Revision } from "./revision.ts";

/** A revision with more changes, or with more bytes, is large: it is read in parts, and has no object for each change. */
export const REVISION_CHANGES_MAX = 4_096;
export const REVISION_BYTES_MAX: number = 4 * 1024 * 1024;

/** The keys from `lowest` up to and including `highest`. */
export interface KeySpan {
  readonly lowest: Key;
  readonly highest: Key;
}

/** The keys from `key` on, and below `end`, which may be `OPEN_END`. */
export interface KeyRange {
  readonly key: Key;
  readonly end: Key;
}

/** The record of a put that is still in a value file. Its size is known, so it can later be read straight into an event. */
export interface UnreadRecord {
  readonly main: number;
  readonly sub: number;
  readonly length: number;
}

export type EventRecord = Uint8Array | UnreadRecord;

/**
 * A change of one key: a put or a delete. As in etcd, it is identified by two numbers: `main` is the revision of its write, which
 * clients see, and `sub` numbers the changes within that write, from 0.
 */
export interface Change<RecordType extends EventRecord = Uint8Array> {
  readonly key: Key;
  /**
   * The encoded mvccpb.KeyValue of a watch event: the stored record of a put, or only key and mod_revision of a delete. Shared,
   * so it must not be changed.
   */
  readonly record: RecordType;
  readonly tombstone: boolean;
  readonly main: Revision;
  /** Number of the change within `main`, from 0. */
  readonly sub: number;
}

export interface ChangeSlice {
  /** Ordered by (main, sub). All changes of a main revision are in the same slice, unless that revision is large. */
  readonly changes: readonly Change<EventRecord>[];
  /** The revision at which the next slice begins; equal to the requested `end` if this was the last one. */
  readonly next: Revision;
  /** Present if the slice ends within the large revision `next`: the sub revision at which the next slice begins. */
  readonly nextSub?: number;
  /** Whether changes outside the requested ranges may be missing. */
  readonly isPartial?: boolean;
}

/** Keeps the changes from the revision `from` on readable, with their previous records. Must be released exactly once. */
export interface Hold {
  readonly from: number;
  release(): void;
}

/** What watchers need from the store to catch up. */
export interface History {
  /** Revision of the last completed write. */
  readonly revision: Revision;
  /** -1 before the first compaction. No new watcher may start below this revision. */
  readonly compactRevision: number;
  /** Changes below this revision may be gone; those at it still exist. It is `compactRevision`, unless a hold keeps it lower. */
  readonly keptRevision: number;
  /** Keeps `keptRevision` below `from`, or where it is if it has reached `from` already. */
  hold(from: number): Hold;
  /**
   * The changes of the main revisions [from, end), at most `revisionsMax` of them, or fewer if they are large. Includes writes
   * that are not committed to the backend yet. `from` must not be below `keptRevision`. The caller checks that before the
   * call and again after it, since a compaction may happen during the read. `fromSub` is a `nextSub`. A caller that
   * needs only the changes of some keys passes their `ranges`, and may get others too, or fewer revisions.
   */
  readChanges(
    from: Revision,
    end: Revision,
    revisionsMax: number,
    fromSub?: number,
    ranges?: readonly KeyRange[],
  ): Promise<ChangeSlice>;
  /**
   * The encoded KeyValue of the key at the revision before `change.main`, for prev_kv. Undefined if the key did not exist or that
   * version was compacted. Null if it is neither in memory nor in a value file, and so needs `loadPrevious`.
   */
  previousRecord(change: Change<EventRecord>): EventRecord | undefined | null;
  /**
   * Reads the previous records of changes, in their order, for which `previousRecord` has just returned null. If the records are
   * large, it reads only those of the first changes, but at least one.
   */
  loadPrevious(changes: readonly Change<EventRecord>[]): Promise<readonly Uint8Array[]>;
  /**
   * Reads records from value files without blocking the event loop. Each must belong to a change at revision `from` or later, or
   * be the previous record of such a change. No compaction may have reached `from` since the records were found.
   */
  readRecords(reads: readonly ValueRead[], from: number): Promise<void>;
  /** Reads a record that was found in this iteration of the event loop, or returns false if that might wait for the disk. */
  readRecordNow(read: ValueRead): boolean;
}
