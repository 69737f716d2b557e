/**
 * The interface of the ordered key-value store below the replicated state. `open-store.ts` opens one on disk, and
 * `test/support/memory-backend.ts` is one in memory; `test/unit/src/backend/contract.ts` tests both.
 *
 * The store holds records, which are grouped into buckets, such as keys, leases, and users. A record's value is its payload
 * followed by a CRC, and a row is a record's key with its value. The bucket `keys` has a record for each revision, which is
 * identified by `main` and `sub` as in etcd.
 *
 * Large records are kept in value files, and LevelDB holds only a short summary of each. In a store that an earlier release
 * wrote, LevelDB may also hold large records whole, until a conversion has moved them (`migrations/conversion.ts`).
 *
 * So there are two layers. `Records` is LevelDB alone, and `Backend` adds the value files (`Values`) on top of it. Most of their
 * methods are the same, and are declared in `CommonMethods`. A view of either layer shows the records as of one moment.
 *
 * Here, to commit means to write a batch to the store, and has nothing to do with Raft. Only a flush makes a batch durable.
 */

import type { Bucket } from "./buckets.ts";
import type { PackedPuts } from "./packed-puts.ts";
import type { Summary } from "./values/summary.ts";

/** Called for each record. `key` and `value` are valid only until it returns. */
export type RecordVisitor = (key: Uint8Array, value: Uint8Array) => void;

export type BackendOperation =
  | { readonly type: "put"; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: "del"; readonly key: Uint8Array };

/** Operations that are committed together. A commit uses up the `PackedPuts`, and keeps their records out of value files. */
export type Batch = readonly (BackendOperation | PackedPuts)[];

export type BackendRow = readonly [key: Uint8Array, value: Uint8Array];

/** Record keys of equal length, concatenated in ascending order. */
export interface PackedKeys {
  readonly bytes: Uint8Array;
  readonly keyBytes: number;
  readonly count: number;
}

/** Returns the key number `at`, as a view of `bytes`. */
export function keyAt({ bytes, keyBytes }: PackedKeys, at: number): Uint8Array {
  return bytes.subarray(at * keyBytes, (at + 1) * keyBytes);
}

/** The payloads of some consecutive keys of a `PackedKeys`, each as a length-delimited protobuf field, concatenated. */
export interface PackedFields {
  readonly bytes: Buffer;
  /** The position of the first of these keys in the `PackedKeys`. */
  readonly from: number;
  /** For each key the offset in `bytes` at which its field ends. */
  readonly ends: Uint32Array;
}

/** A request to read a payload: the revision of its put, and the buffer and offset to read it into. */
export interface ValueRead {
  readonly main: number;
  readonly sub: number;
  readonly into: Uint8Array;
  readonly at: number;
}

/** The large records, which are kept in value files. Reads throw "corruption" if a record is damaged. */
export interface Values {
  /** Whether all large records are in value files, so that LevelDB holds none whole. */
  readonly isConverted: boolean;
  /**
   * Pauses or resumes moving whole records to value files, where they take more space. A store opens with the conversion paused,
   * so that only a caller that has checked the room starts it.
   */
  pauseConversion(isPaused: boolean): void;
  /** Returns the payload size of a committed put that is in a value file, or -1 for any other put. Does not read the disk. */
  sizeOf(main: number, sub: number): number;
  /**
   * Copies a payload into `into` at the offset `at`, blocking the event loop. Call this only for a put that `sizeOf` has found in
   * a value file, and that has not been deleted since.
   */
  readInto(main: number, sub: number, into: Uint8Array, at: number): void;
  /** Like `readInto`, unless that would wait for the disk. Returns whether it has read the payload. */
  readIfCached(main: number, sub: number, into: Uint8Array, at: number): boolean;
  /** Calls `readIfCached` for each read, and stops at the first one that is not cached. Returns the number of completed reads. */
  readWhileCached(reads: readonly ValueRead[]): number;
  /** Like `readInto` for each read, but blocks for a few milliseconds at most. Writes to no buffer after the promise settles. */
  readMany(reads: readonly ValueRead[]): Promise<void>;
}

export interface Backend extends CommonMethods<BackendView> {
  /**
   * Registers `wait`, which is called when a write to a value file finds the disk full. The write is repeated if `wait` resolves
   * with true.
   */
  onDiskFull?(wait: () => Promise<boolean>): void;
  readonly values: Values;
  /**
   * Frees the space of deleted records in value files where that is worth it, and continues the conversion. A file that cannot be
   * read is skipped for a while, and its error is thrown after the other files are done. `pause` is awaited before each step.
   */
  tidy(pause?: () => Promise<void>): Promise<void>;
}

/** The storage engine below a `Backend`, which is LevelDB. It knows nothing of value files. */
export interface Records extends CommonMethods<RecordsView> {
  /** Whether the engine may flush on its own, before the next call of `flush`, if it gets this batch. */
  mayFlushAfter(operations: Batch): boolean;
}

/** What a `Backend` and the storage engine below it have in common. */
interface CommonMethods<View> {
  /**
   * Returns a record's value, or undefined if it is absent. Blocks the event loop, so it is only for opening the store and for
   * callers that cannot wait.
   */
  getSync(key: Uint8Array): Uint8Array | undefined;
  /** Returns the values in the order of `keys`, with undefined for an absent record. Makes one call into the store for all. */
  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>;
  /**
   * Returns the payloads of hundreds of records that are never overwritten, and not deleted during the call. Much cheaper than
   * `getMany` if the records were written one after the other. Rejects with "corruption" if one is damaged or absent.
   */
  getImmutable(keys: PackedKeys): Promise<readonly Uint8Array[]>;
  /**
   * Like `getImmutable`, but much cheaper, because it returns many payloads in one buffer, in the layout in which they are
   * stored. Each is a protobuf field with the one-byte tag `tag`, and they are in the order of `keys`.
   *
   * The result may have gaps: it leaves out records that cannot be returned like this, and damaged ones. Read those with
   * `getImmutable`.
   */
  getFields(keys: PackedKeys, tag: number): Promise<readonly PackedFields[]>;
  /** Returns a view of everything committed so far, which later commits do not change. The caller must close it. */
  view(): View;
  /**
   * Writes a batch atomically, without syncing it. A crash may lose the newest batches, but if a batch survives, all earlier ones
   * do too. The caller waits for the promise before the next commit. After a rejected commit the process must end.
   */
  commit(operations: Batch): Promise<void>;
  /** Makes everything that was committed before the call survive a power failure. */
  flush(): Promise<void>;
  /**
   * Frees the space of deleted and overwritten records in [from, end), without blocking reads and writes. `end` is null for a
   * range without an upper bound. `pause` is awaited before each step.
   */
  compact(from: Uint8Array, end: Uint8Array | null, pause?: () => Promise<void>): Promise<void>;
  /**
   * Visits the records of `bucket` in key order, starting at the record key `from`. Only for start-up: nothing may be written
   * until it resolves. Records in value files appear as summaries. Rejects with "corruption" if a file is damaged, and with what
   * `visit` throws.
   */
  scan(bucket: Bucket, visit: RecordVisitor, from?: Uint8Array): Promise<void>;
  /**
   * Reads the store's files while they are in use, and compares every checksum in them. Yields the size of each part after it was
   * checked, so that the caller sets the speed. A file that LevelDB is appending to can look damaged, so it is read again after
   * `pause`, which must wait long enough for a write in progress to end.
   *
   * Throws "corruption" with the name of the file. If a value file is damaged but all its live records are intact, the damage
   * goes to `onHarmless` instead, and the next `tidy` replaces the file.
   */
  verify(
    pause: () => Promise<void>,
    onHarmless?: (damage: Error) => void,
  ): AsyncGenerator<number, void>;
  /** Total size of the store's files. */
  fileBytes(): Promise<number>;
  close(): Promise<void>;
}

export interface IterateOptions {
  /** Iterates in descending order. Allowed only in the iteration of the event loop in which the view was taken. */
  readonly reverse?: boolean;
  /** How many bytes the iterator fetches from LevelDB at a time. Each fetch waits for an iteration of the event loop. */
  readonly readBytes?: number;
  /** Returns the summaries of records in value files (`values/summary.ts`) instead of reading them. */
  readonly summaries?: boolean;
  /**
   * Reads LevelDB's table files directly, which is faster for thousands of revisions. The caller must follow these rules:
   *
   * - Use it with `summaries` and an `end`, and without `reverse`.
   * - Until the iterator is closed, delete no record that it has yet to return.
   * - Expect a record that is converted meanwhile to appear either whole or as a summary.
   * - Use this option for all further reads of the view, and add no record to their ranges. Once the option has been used, the
   *   view is no longer isolated from later commits.
   */
  readonly fromTables?: boolean;
  /**
   * The range may have thousands of revisions, which the view then reads from the table files if that gives the same rows. Use it
   * right after taking the view, and without `reverse`.
   */
  readonly isLong?: boolean;
  /** With `fromTables`: the range has too few records to be worth opening the tables. */
  readonly isShort?: boolean;
}

export interface BackendView extends RecordsView {
  /** Like `Values.readMany`, for records of which this view has returned summaries. */
  readMany(reads: readonly ValueRead[]): Promise<void>;
}

export interface RecordsView {
  /**
   * Iterates over the rows of [from, end), without an upper bound if `end` is null. The caller must always close the iterator.
   */
  iterate(from: Uint8Array, end: Uint8Array | null, options?: IterateOptions): BackendIterator;
  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>;
  close(): Promise<void>;
}

export interface BackendIterator {
  /** Returns up to `rowsMax` further rows of roughly `bytesMax` bytes at most, or none at the end. Calls must not overlap. */
  next(rowsMax: number, bytesMax?: number): Promise<readonly BackendRow[]>;
  close(): Promise<void>;
}

/** How the parts of the state machine (mvcc, leases, auth, members) write to the store while an entry is applied. */
export interface BucketWriter {
  /**
   * Copies `key` and `payload`, and adds the CRC. Replaces an existing record, except in the bucket `keys`: there the record
   * must be absent, because a revision is written only once.
   */
  put(bucket: Bucket, key: Uint8Array, payload: Uint8Array): void;
  /**
   * Deletes a record, if it exists. A caller that knows the stored payload or its summary passes it as `known`, which saves a
   * synchronous read. In that case the record must exist.
   */
  delete(bucket: Bucket, key: Uint8Array, known?: Uint8Array | Summary): void;
}

export interface BucketReader {
  /** Returns the payload, including buffered writes, or undefined if the record is absent. Throws QuorateError "corruption". */
  getSync(bucket: Bucket, key: Uint8Array): Uint8Array | undefined;
  /** Returns the payloads as of the time of the call, without blocking the event loop. Rejects with "corruption". */
  getMany(
    bucket: Bucket,
    keys: readonly Uint8Array[],
  ): Promise<readonly (Uint8Array | undefined)[]>;
}
