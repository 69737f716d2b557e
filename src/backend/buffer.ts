/**
 * The write buffer above the store. Log entries are applied to it synchronously, and reads see the buffered writes. A write goes
 * through these stages:
 *
 * 1. It is added to the batch that is filling.
 * 2. It is sealed: the caller calls `seal` after each log entry, which allows everything written so far to be committed.
 * 3. Its batch is closed, when the batch is full or its commit is due. A new batch begins to fill.
 * 4. It is committed, which here means written to the store, and has nothing to do with Raft. One batch is committed at a time.
 * 5. It is flushed, and from then on survives a power failure.
 *
 * Each batch contains all changes of a log entry or none (backend-1 in DESIGN.md). The buffer also keeps the totals of each
 * bucket: the number, size, and digest of its records.
 *
 * Callers pass a bucket, a key, and a payload. The store holds them as a record (see record.ts):
 *
 * ```
 * record key = bucket (1 byte) | key
 * value      = payload | CRC (4 bytes)
 * ```
 */
import { assert, assertDefined, verify } from "../base/assert.ts";
import { toKey } from "../base/bytes.ts";
import { crc32 } from "../base/checksum.ts";
import { SlabAllocator } from "../base/slabs.ts";
import type { Backend, BackendView, BucketReader, BucketWriter } from "./backend.ts";
import { type Overlaid, PendingBatch } from "./batch.ts";
import { Bucket } from "./buckets.ts";
import { FlushPolicy } from "./flush-policy.ts";
import {
  CRC_BYTES,
  crcOf,
  crcOfKey,
  hashRecordKey,
  checkedPayload,
  toRecordKey,
  toRecordValue,
  type BucketTotals,
} from "./record.ts";
import { type BucketRow, readBucket } from "./scan.ts";
import {
  decodeState,
  encodeState,
  readState,
  STATE_KEY,
  type StoreState,
  totalsOf,
} from "./state.ts";
import type { Summary } from "./values/summary.ts";

/** A read-only view of the store as it was at the end of a log entry. `view` must be closed. */
export interface SealedView extends StoreState {
  readonly view: BackendView;
}

/** What a record adds to the totals of its bucket. `size` is that of the record key and the value together. */
interface Contribution {
  readonly crc: number;
  readonly size: number;
}

/** `payload` is `value` without its CRC. */
interface RecordParts {
  readonly recordKey: Buffer;
  readonly value: Buffer;
  readonly payload: Buffer;
}

/** Buffered records are allocated from slabs of this size. */
const SLAB_BYTES = 256 * 1024;
/** The objects that describe a write until it is committed, here and in `src/mvcc`. */
const OPERATION_OBJECT_BYTES = 512;

/** Runs a callback within a second. A small batch waits for that callback, so that more writes can join the batch. */
export type RunSoon = (callback: () => void) => void;

export class BackendBuffer implements BucketWriter, BucketReader {
  readonly #backend: Backend;
  readonly #totals: BucketTotals[];
  /** For each bucket that `load` has read, the CRC and size of all its records, by record key. */
  readonly #loadedBuckets = new Map<Bucket, Map<string, Contribution>>();
  readonly #slabs = new SlabAllocator(SLAB_BYTES);
  /** Closed batches, oldest first. The first one is being committed if `#committing`. */
  readonly #closedBatches: PendingBatch[] = [];
  #filling = new PendingBatch();
  /** The record between `beginPut` and `finishPut`. */
  #putInProgress: RecordParts | null = null;
  /** Whether `#filling` holds a change that was made after the last seal. */
  #hasUnsealedWrites = false;
  #committing = false;
  /** The number of the last seal. Seals are counted from 1. */
  #lastSeal = 0;
  /** The number of the last seal that is committed. It equals `#lastSeal` if nothing waits for a commit. */
  #committedSeal = 0;
  readonly #runSoon: RunSoon;
  /** Whether `#scheduleCommit` has arranged a call of `#onCommitDue`. */
  #isCommitScheduled = false;
  /** The error of the commit or flush that has failed. Once it is set, no further batch is committed. */
  #fatalError: unknown = null;
  /** Size of the writes that are not committed yet. */
  #pendingBytes = 0;
  #committedBytes = 0;
  #recordsPut = 0;
  /** Index and term of the last sealed log entry. */
  #appliedIndex: number;
  #term: number;
  /** Invariant: #durableIndex <= #committedIndex <= #appliedIndex. */
  #committedIndex: number;
  #durableIndex: number;
  /**
   * The payload of the store's state record, which has the applied index and the totals. Kept so that a view need not read it.
   */
  #committedState: Uint8Array;
  readonly #flushPolicy = new FlushPolicy();
  /** The flush in progress. */
  #flushing: Promise<void> | null = null;
  readonly #committedListeners: ((index: number) => void)[] = [];
  readonly #fatalListeners: ((error: unknown) => void)[] = [];
  /** The callers of `drain` that are waiting. */
  readonly #drainWaiters = new SealQueue<void>();
  /** The callers of `sealedView` that are waiting. */
  readonly #viewWaiters = new SealQueue<SealedView>();

  /**
   * Reads the applied index of `backend`, to which only this buffer may write from now on. Throws QuorateError "corruption" if
   * that record is damaged.
   */
  static open(backend: Backend, runSoon: RunSoon = queueMicrotask): BackendBuffer {
    return new BackendBuffer(backend, readState(backend), runSoon);
  }

  private constructor(backend: Backend, state: StoreState, runSoon: RunSoon) {
    this.#backend = backend;
    this.#runSoon = runSoon;
    this.#appliedIndex = state.appliedIndex;
    this.#term = state.term;
    this.#committedIndex = state.appliedIndex;
    this.#durableIndex = state.appliedIndex;
    this.#committedState = encodeState(state.appliedIndex, state.term, state.totals);
    this.#totals = state.totals.map((totals) => totals.copy());
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  get term(): number {
    return this.#term;
  }

  /** The last log entry that is committed to the store. A crash may still lose its changes. */
  get committedIndex(): number {
    return this.#committedIndex;
  }

  /** The last log entry that is synced and survives a power failure. The WAL may be deleted up to it, never beyond. */
  get durableIndex(): number {
    return this.#durableIndex;
  }

  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /** Estimates the memory of the writes that are not committed yet. For small records, that is many times `pendingBytes`. */
  get memoryBytes(): number {
    let count = this.#filling.operations.length;
    for (const { operations } of this.#closedBatches) count += operations.length;
    return this.#pendingBytes + count * OPERATION_OBJECT_BYTES;
  }

  /** Total size of the record keys and values that were committed since the store was opened. */
  get committedBytes(): number {
    return this.#committedBytes;
  }

  /** Number of records put since the store was opened. */
  get recordsPut(): number {
    return this.#recordsPut;
  }

  /** Returns the totals of `bucket`, buffered writes included. Later writes change the returned object. */
  totals(bucket: Bucket): BucketTotals {
    return totalsOf(this.#totals, bucket);
  }

  /** Total size of all records, which etcd calls dbSizeInUse. */
  get liveBytes(): number {
    return this.#totals.reduce((sum, totals) => sum + totals.bytes, 0);
  }

  /** `listener` is called after each commit, with the index of the last log entry that is in the store. */
  onCommitted(listener: (committedIndex: number) => void): void {
    this.#committedListeners.push(listener);
  }

  /** `listener` is called once, after a commit or a flush has failed. The process must end then. */
  onFatal(listener: (error: unknown) => void): void {
    this.#fatalListeners.push(listener);
  }

  /**
   * Reads a bucket like `readBucket`, and remembers the CRC and size of each record. Later writes to the bucket then need not
   * read the records that they replace, which could wait for the disk. That takes memory for each record, so do not use it for
   * the bucket `keys`.
   */
  async load(bucket: Bucket): Promise<readonly BucketRow[]> {
    const records = new Map<string, Contribution>();
    const rows = await readBucket(this.#backend, bucket, this.totals(bucket), (recordKey, value) =>
      records.set(toKey(recordKey), contributionOfStored(recordKey, value)),
    );
    this.#loadedBuckets.set(bucket, records);
    return rows;
  }

  put(bucket: Bucket, key: Uint8Array, payload: Uint8Array): void {
    this.beginPut(bucket, key, payload.length).set(payload);
    this.finishPut();
  }

  /** Like `put` into the bucket `keys`, but keeps no object for the record. Reads find it only after it is committed. */
  putPacked(key: Uint8Array, payload: Uint8Array): void {
    const size = 1 + key.length + payload.length + CRC_BYTES;
    this.#filling.reservePacked(size).add(Bucket.keys, key, payload, this.totals(Bucket.keys));
    this.#pendingBytes += size;
    this.#recordsPut++;
    this.#hasUnsealedWrites = true;
  }

  /**
   * The first step of a `put` without a copy: returns a buffer of `payloadBytes`. The caller fills all of it and then calls
   * `finishPut`, with no other write in between. After that it must not change the buffer, nor keep it for long, since the
   * buffer belongs to a larger slab.
   */
  beginPut(bucket: Bucket, key: Uint8Array, payloadBytes: number): Buffer {
    assert(this.#putInProgress === null, "one put at a time");
    const recordKey = this.#slabs.take(1 + key.length);
    recordKey[0] = bucket;
    recordKey.set(key, 1);
    const value = this.#slabs.take(payloadBytes + CRC_BYTES);
    const payload = value.subarray(0, payloadBytes);
    this.#putInProgress = { recordKey, value, payload };
    return payload;
  }

  /** The second step of a `put`, after the caller has written the payload. */
  finishPut(): void {
    const { recordKey, value, payload } = assertDefined(this.#putInProgress, "a put was begun");
    this.#putInProgress = null;
    const bucket = recordKey[0] as Bucket;
    const size = recordKey.length + value.length;
    const crc = crc32(payload, crcOfKey(recordKey));
    value.writeUInt32LE(crc, payload.length);
    const keyHash = hashRecordKey(recordKey);
    const totals = totalsOf(this.#totals, bucket);
    verify(
      () => bucket !== Bucket.keys || (this.#currentValue(recordKey) ?? null) === null,
      "a revision is put once",
    );
    // In the other buckets, a put may replace a record, which is then subtracted (-1) from the totals.
    if (bucket !== Bucket.keys) {
      const old = this.#contributionOf(recordKey);
      if (old !== undefined) totals.apply(-1, keyHash, old.crc, old.size);
      this.#loadedBuckets.get(bucket)?.set(toKey(recordKey), { crc, size });
    }
    totals.apply(1, keyHash, crc, size);
    this.#filling.put(recordKey, value);
    this.#pendingBytes += size;
    this.#recordsPut++;
    this.#hasUnsealedWrites = true;
  }

  /**
   * Deletes a record, if it exists. Updating the totals takes the record's CRC and size. A caller that has the stored payload, or
   * a summary with both figures, passes it as `known` to save a read. In that case the record must exist.
   */
  delete(bucket: Bucket, key: Uint8Array, known?: Uint8Array | Summary): void {
    const recordKey = toRecordKey(bucket, key);
    const old =
      known === undefined ? this.#contributionOf(recordKey) : contributionOfKnown(recordKey, known);
    if (old === undefined) return;
    totalsOf(this.#totals, bucket).apply(-1, hashRecordKey(recordKey), old.crc, old.size);
    this.#loadedBuckets.get(bucket)?.delete(toKey(recordKey));
    this.#filling.delete(recordKey);
    this.#pendingBytes += recordKey.length;
    this.#hasUnsealedWrites = true;
  }

  getSync(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    const recordKey = toRecordKey(bucket, key);
    const stored = this.#currentValue(recordKey);
    return stored === undefined || stored === null ? undefined : checkedPayload(recordKey, stored);
  }

  async getMany(
    bucket: Bucket,
    keys: readonly Uint8Array[],
  ): Promise<readonly (Uint8Array | undefined)[]> {
    const payloads = Array.from<Uint8Array | undefined>({ length: keys.length });
    // The keys that must be read from the store, and for each of them the index of its result in `payloads`.
    const unbufferedKeys: Uint8Array[] = [];
    const payloadIndexes: number[] = [];
    for (const [index, key] of keys.entries()) {
      const recordKey = toRecordKey(bucket, key);
      const buffered = this.#bufferedValue(recordKey);
      if (buffered === undefined) {
        unbufferedKeys.push(recordKey);
        payloadIndexes.push(index);
      } else if (buffered !== null) {
        payloads[index] = checkedPayload(recordKey, buffered);
      }
    }
    if (unbufferedKeys.length === 0) return payloads;
    const found = await this.#backend.getMany(unbufferedKeys);
    for (const [at, recordKey] of unbufferedKeys.entries()) {
      const stored = found[at];
      if (stored !== undefined)
        payloads[payloadIndexes[at] ?? 0] = checkedPayload(recordKey, stored);
    }
    return payloads;
  }

  /**
   * Marks the end of a log entry: everything written so far may be committed. Compaction, which works between entries, seals its
   * changes with the index of the last entry.
   */
  seal(appliedIndex: number, term: number): void {
    assert(appliedIndex >= this.#appliedIndex, "the applied index never goes back");
    assert(term >= this.#term, "the applied term never goes back");
    if (!this.#hasUnsealedWrites && appliedIndex === this.#appliedIndex) return;
    this.#appliedIndex = appliedIndex;
    this.#term = term;
    this.#hasUnsealedWrites = false;
    this.#filling.complete(appliedIndex, term, ++this.#lastSeal);
    if (this.#filling.isFull) this.#closeBatch();
    this.#scheduleCommit();
  }

  /** Resolves once everything sealed so far is committed; rejects if the store failed. */
  async drain(): Promise<void> {
    if (this.#fatalError !== null) throw this.#fatalError;
    if (this.#committedSeal === this.#lastSeal) return;
    // Commit without waiting for `runSoon`.
    queueMicrotask(this.#onCommitDue);
    await this.#drainWaiters.wait(this.#lastSeal);
  }

  /** Syncs everything committed so far, and then advances `durableIndex`. Calls must not overlap. */
  async flush(): Promise<void> {
    assert(this.#flushing === null, "one flush at a time");
    this.#flushing = this.#flush().finally(() => {
      this.#flushing = null;
    });
    await this.#flushing;
  }

  /** Whether a flush is due at the monotonic time `nowMs`. */
  flushDue(nowMs: number): boolean {
    const isFlushing = this.#flushing !== null;
    const isAllDurable = this.#committedIndex === this.#durableIndex;
    return this.#flushPolicy.due(nowMs) && !isFlushing && !isAllDurable;
  }

  /** Returns a view of the store that contains everything sealed so far, and ends at the end of a log entry. */
  async sealedView(): Promise<SealedView> {
    if (this.#fatalError !== null) throw this.#fatalError;
    if (this.#committedSeal === this.#lastSeal) return this.#takeView();
    queueMicrotask(this.#onCommitDue);
    return await this.#viewWaiters.wait(this.#lastSeal);
  }

  /** Commits and flushes what is sealed, and closes the store even if that fails, for example because the disk is full. */
  async close(): Promise<void> {
    try {
      await this.drain().then(() => this.#flushing);
      if (this.#committedIndex > this.#durableIndex) await this.flush();
    } finally {
      await this.#backend.close();
    }
  }

  async #flush(): Promise<void> {
    const index = this.#committedIndex;
    this.#flushPolicy.onFlushStarted();
    try {
      await this.#backend.flush();
      this.#durableIndex = index;
    } catch (error) {
      this.#fail(error);
      throw error;
    }
  }

  /** Returns what a record currently adds to the totals, or undefined if the record is absent. */
  #contributionOf(recordKey: Uint8Array): Contribution | undefined {
    const records = this.#loadedBuckets.get(recordKey[0] as Bucket);
    if (records !== undefined) return records.get(toKey(recordKey));
    const stored = this.#currentValue(recordKey);
    return stored === undefined || stored === null
      ? undefined
      : contributionOfStored(recordKey, stored);
  }

  /** Returns a record's current value, buffered writes included. Both null and undefined mean that the record is absent. */
  #currentValue(recordKey: Uint8Array): Overlaid {
    const buffered = this.#bufferedValue(recordKey);
    return buffered === undefined ? this.#backend.getSync(recordKey) : buffered;
  }

  /** Returns a record's newest buffered value: null if a batch deletes the record, and undefined if no batch changes it. */
  #bufferedValue(recordKey: Uint8Array): Overlaid {
    const name = toKey(recordKey);
    let found = this.#filling.find(name);
    for (let at = this.#closedBatches.length - 1; found === undefined && at >= 0; at--) {
      found = this.#closedBatches[at]?.find(name);
    }
    return found;
  }

  /** Adds the state record to the filling batch and closes the batch. Must be called right after a seal. */
  #closeBatch(): void {
    assert(!this.#hasUnsealedWrites, "a batch ends at the end of a log entry");
    const batch = this.#filling;
    batch.state = encodeState(batch.appliedIndex, batch.term, this.#totals);
    const recordKey = toRecordKey(Bucket.meta, STATE_KEY);
    const bytesWithoutState = batch.bytes;
    batch.put(recordKey, toRecordValue(recordKey, batch.state));
    this.#pendingBytes += batch.bytes - bytesWithoutState;
    this.#closedBatches.push(batch);
    this.#filling = new PendingBatch();
  }

  /**
   * Schedules the next commit, unless one is in progress: `#onBatchCommitted` then calls this again. The commit begins:
   * - In a microtask, if a closed batch waits. `seal` closes a batch when it is full.
   * - In a microtask, if none is scheduled yet, and the filling batch is large (though not full) or a caller waits for it.
   * - Otherwise with `runSoon`, so that more writes can join. Each commit has a fixed cost in a thread and in LevelDB.
   */
  #scheduleCommit(): void {
    if (this.#committing) return;
    if (this.#isCommitScheduled) {
      // A full batch does not wait for the delay. Otherwise full batches would pile up until writes have to wait.
      if (this.#closedBatches.length > 0) queueMicrotask(() => this.#maybeCommit());
      return;
    }
    this.#isCommitScheduled = true;
    const isLarge = this.#filling.isLarge || this.#closedBatches.length > 0;
    const isAwaited = !this.#drainWaiters.isEmpty || !this.#viewWaiters.isEmpty;
    if (isLarge || isAwaited) queueMicrotask(this.#onCommitDue);
    else this.#runSoon(this.#onCommitDue);
  }

  readonly #onCommitDue = (): void => {
    this.#isCommitScheduled = false;
    this.#maybeCommit();
  };

  /** Commits the oldest closed batch. If there is none, it closes the filling batch and commits that one. */
  #maybeCommit(): void {
    if (this.#committing || this.#fatalError !== null) return;
    if (this.#closedBatches.length === 0) {
      // Either nothing waits for a commit, or the batch ends in the middle of a log entry. The next seal schedules a commit
      // again.
      if (this.#committedSeal === this.#lastSeal || this.#hasUnsealedWrites) return;
      this.#closeBatch();
    }
    this.#committing = true;
    const batch = assertDefined(this.#closedBatches[0], "there is a batch to commit");
    this.#backend.commit(batch.operations).then(
      () => this.#onBatchCommitted(batch),
      (error: unknown) => this.#fail(error),
    );
  }

  #onBatchCommitted(batch: PendingBatch): void {
    assert(this.#closedBatches[0] === batch, "batches are committed in their order");
    this.#closedBatches.shift();
    this.#committing = false;
    this.#pendingBytes -= batch.bytes;
    this.#committedBytes += batch.bytes;
    this.#flushPolicy.bytes += batch.bytes;
    this.#flushPolicy.operations += batch.count;
    this.#committedIndex = batch.appliedIndex;
    this.#committedSeal = batch.seal;
    this.#committedState = assertDefined(batch.state, "a committed batch was closed");
    for (const listener of this.#committedListeners) listener(batch.appliedIndex);
    this.#drainWaiters.resolveUpTo(batch.seal, () => {});
    // Views are taken before the next commit starts, because a view taken during a commit may or may not contain that commit.
    this.#viewWaiters.resolveUpTo(batch.seal, () => this.#takeView());
    this.#scheduleCommit();
  }

  /** Takes a view of the committed state. No commit may be in progress. */
  #takeView(): SealedView {
    assert(!this.#committing, "a view is taken between batches");
    return { view: this.#backend.view(), ...decodeState(this.#committedState) };
  }

  #fail(error: unknown): void {
    if (this.#fatalError !== null) return;
    this.#fatalError = error;
    this.#drainWaiters.fail(error);
    this.#viewWaiters.fail(error);
    for (const listener of this.#fatalListeners) listener(error);
  }
}

function contributionOfStored(recordKey: Uint8Array, value: Uint8Array): Contribution {
  return { crc: crcOf(value), size: recordKey.length + value.length };
}

function contributionOfKnown(recordKey: Uint8Array, known: Uint8Array | Summary): Contribution {
  const isPayload = known instanceof Uint8Array;
  return {
    crc: isPayload ? crc32(known, crcOfKey(recordKey)) : known.crc,
    size: recordKey.length + (isPayload ? known.length : known.size) + CRC_BYTES,
  };
}

/** Callers that wait until everything up to a seal is committed, oldest first. */
class SealQueue<T> {
  readonly #waiting: { readonly seal: number; readonly done: PromiseWithResolvers<T> }[] = [];

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Waits until everything up to `seal` is committed. `seal` must not be lower than in the previous call. */
  async wait(seal: number): Promise<T> {
    const done = Promise.withResolvers<T>();
    this.#waiting.push({ seal, done });
    return await done.promise;
  }

  /** Resolves the callers that wait for `seal` or an earlier one. Each caller gets its own result of `answer`. */
  resolveUpTo(seal: number, answer: () => T): void {
    while (this.#waiting.length > 0 && (this.#waiting[0]?.seal ?? 0) <= seal) {
      this.#waiting.shift()?.done.resolve(answer());
    }
  }

  fail(error: unknown): void {
    for (const { done } of this.#waiting.splice(0)) done.reject(error);
  }
}
