/**
 * The interface of the ordered key-value store below the replicated state. `open-store.ts` opens one on disk, and
 * `test/support/memory-backend.ts` is one in memory; `test/unit/src/backend/contract.ts` tests both.
 */

import type { Bucket } from "./buckets.ts";
import type { Summary } from "./values/summary.ts";

/** Called for each record. `key` and `value` are valid only until it returns. */
export type RecordVisitor = (key: Uint8Array, value: Uint8Array) => void;

export type BackendOperation =
  | { readonly type: "put"; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: "del"; readonly key: Uint8Array };

export type BackendRow = readonly [key: Uint8Array, value: Uint8Array];

/** Record keys of equal length, concatenated in ascending order. */
export interface PackedKeys {
  readonly bytes: Uint8Array;
  readonly keyBytes: number;
  readonly count: number;
}

/** The key number `at`, as a view of `bytes`. */
export function keyAt({ bytes, keyBytes }: PackedKeys, at: number): Uint8Array {
  return bytes.subarray(at * keyBytes, (at + 1) * keyBytes);
}

/** The payloads of consecutive keys, each as a length-delimited protobuf field, concatenated. */
export interface PackedFields {
  readonly bytes: Buffer;
  /** Number of the first key. */
  readonly from: number;
  /** For each key the offset in `bytes` at which its field ends. */
  readonly ends: Uint32Array;
}

/** A payload to read: the revision of its put, and its place in a buffer. */
export interface ValueRead {
  readonly main: number;
  readonly sub: number;
  readonly into: Uint8Array;
  readonly at: number;
}

/** The large records, which store format 2 keeps in value files. Reads throw "corruption" if a record is damaged. */
export interface Values {
  /** Whether large records go to value files. It may be changed at any time: `Backend.tidy` converts the stored ones. */
  separates: boolean;
  /** Whether a value file may exist. If this and `separates` are false, the store is durably in format 1. */
  readonly isUsed: boolean;
  /** Whether all stored records are where `separates` wants them. */
  readonly isConverted: boolean;
  /** While paused, no stored record moves to a value file, which would take more space. Files are still reclaimed. */
  pauseConversion(isPaused: boolean): void;
  /** Size of the payload of a committed put if that is in a value file, else -1. Needs no disk. */
  sizeOf(main: number, sub: number): number;
  /** Reads a payload whose size `sizeOf` has returned, and that was not deleted since. Blocks the event loop. */
  readInto(main: number, sub: number, into: Uint8Array, at: number): void;
  /** Like `readInto`, unless that would wait for the disk. Returns whether it has read the payload. */
  readIfCached(main: number, sub: number, into: Uint8Array, at: number): boolean;
  /** Like `readIfCached` for each, up to the first that is not cached. Returns how many it has done. */
  readWhileCached(reads: readonly ValueRead[]): number;
  /** Like `readInto` for each, but blocks for a few milliseconds at most. When it settles, no buffer is written any more. */
  readMany(reads: readonly ValueRead[]): Promise<void>;
}

export interface Backend extends Store<BackendView> {
  /** Sets what happens when a write to a value file finds the disk full. The write is repeated if `wait` resolves with true. */
  onDiskFull?(wait: () => Promise<boolean>): void;
  readonly values: Values;
  /**
   * Frees the space of deleted records in value files where that is worth it, and converts records as `values.separates` says.
   * `pause` is awaited before each step. On the way back to format 1, it must wait until no earlier view is open. A file that
   * cannot be read is left alone for a while, and its error is thrown after the other files are done.
   */
  tidy(pause?: () => Promise<void>): Promise<void>;
}

/** The engine below a `Backend`, which knows nothing of value files. */
export interface Records extends Store<RecordsView> {
  /** Whether the engine may flush on its own once it has this batch, and before the next `flush`. */
  mayFlushAfter(operations: readonly BackendOperation[]): boolean;
}

interface Store<View> {
  /** Blocks the event loop: only for opening the store, and where a caller cannot wait. Undefined if absent. */
  getSync(key: Uint8Array): Uint8Array | undefined;
  /** The values in the order of `keys`, undefined where absent. One call into the store for all of them. */
  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>;
  /**
   * The payloads of hundreds of records that are never overwritten, and not deleted during the call. Much cheaper than `getMany`
   * if they were written one after the other. Rejects with "corruption" if one is damaged or absent.
   */
  getImmutable(keys: PackedKeys): Promise<readonly Uint8Array[]>;
  /**
   * Like `getImmutable`, but much cheaper: returns payloads in the layout in which they are stored, as protobuf fields with the
   * one-byte tag `tag`, in the order of `keys`. Records that cannot be returned like this, and damaged ones, are left out: read
   * those with `getImmutable`.
   */
  getFields(keys: PackedKeys, tag: number): Promise<readonly PackedFields[]>;
  /** A snapshot of everything committed so far. Must be closed. */
  view(): View;
  /**
   * Writes a batch atomically, without syncing it: a crash may lose the newest batches, but never one before another that
   * survives. The caller waits for the promise before the next commit. After a rejected commit the process must end.
   */
  commit(operations: readonly BackendOperation[]): Promise<void>;
  /** After this, everything committed before the call survives a power failure. */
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
   * Reads the store's files while they are in use, and compares every checksum in them. Yields the size of each part after it
   * was checked, so that the caller sets the speed. `pause` resolves after a time in which a write that has begun certainly
   * ends. Throws "corruption" with the name of the file. Damage in a value file that has spared all live records goes to
   * `onHarmless` instead, and the next `tidy` replaces the file.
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
  /** Only in the turn of the event loop in which the view was taken. */
  readonly reverse?: boolean;
  /** Size of one read, each of which waits for a turn of the event loop. */
  readonly readBytes?: number;
  /** Returns the summaries of records in value files (`values/summary.ts`) instead of reading them. */
  readonly summaries?: boolean;
  /**
   * Faster for thousands of revisions, with `summaries`, forward, and with an `end`. Until the iterator is closed, no record may
   * be deleted that it has yet to return. A record that is converted meanwhile appears in either form. The view gives up its
   * moment, so all its further reads need this option, and no record may be added to their ranges.
   */
  readonly fromTables?: boolean;
  /** With `fromTables`: the range has too few records to be worth opening the tables. */
  readonly isShort?: boolean;
}

export interface BackendView extends RecordsView {
  /** Like `Values.readMany`, for records of which this view has returned summaries. */
  readMany(reads: readonly ValueRead[]): Promise<void>;
}

export interface RecordsView {
  /** Rows of [from, end) in key order or its reverse; without an upper bound if `end` is null. Must always be closed. */
  iterate(from: Uint8Array, end: Uint8Array | null, options?: IterateOptions): BackendIterator;
  getMany(keys: readonly Uint8Array[]): Promise<readonly (Uint8Array | undefined)[]>;
  close(): Promise<void>;
}

export interface BackendIterator {
  /** Up to `rowsMax` further rows and roughly `bytesMax` bytes; empty at the end. Calls must not overlap. */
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
   * The key may be absent. A caller that knows the stored payload or its summary passes it, which saves a synchronous read; the
   * record must exist then.
   */
  delete(bucket: Bucket, key: Uint8Array, known?: Uint8Array | Summary): void;
}

export interface BucketReader {
  /** The payload, also of a write that is still buffered; undefined if absent. Throws QuorateError "corruption". */
  getSync(bucket: Bucket, key: Uint8Array): Uint8Array | undefined;
  /** The payloads at the time of the call, read without blocking the event loop. Rejects with "corruption". */
  getMany(
    bucket: Bucket,
    keys: readonly Uint8Array[],
  ): Promise<readonly (Uint8Array | undefined)[]>;
}
