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
 * bucket: the number, size, and digest of its records. A bucket is all records of one kind, such as keys or leases.
 */
import { assert, assertDefined, verify } from "../base/assert.ts";
import { toKey } from "../base/bytes.ts";
import { crc32 } from "../base/checksum.ts";
import { deferred, type Deferred } from "../base/deferred.ts";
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

/** A view of the store at the end of a log entry. `view` must be closed. */
export interface SealedView extends StoreState {
  readonly view: BackendView;
}

/** What a record adds to the totals of its bucket. `size` is that of the record key and the value together. */
interface Counted {
  readonly crc: number;
  readonly size: number;
}

/** Buffered records are allocated from slabs of this size. */
const SLAB_BYTES = 256 * 1024;

/** Runs a callback within a second. A small batch waits for that callback, so that more writes can join the batch. */
export type RunSoon = (callback: () => void) => void;

export class BackendBuffer implements BucketWriter, BucketReader {
  readonly #backend: Backend;
  readonly #totals: BucketTotals[];
  /** For each bucket that `load` has read, the CRC and size of all its records, by record key. */
  readonly #loaded = new Map<Bucket, Map<string, Counted>>();
  readonly #slabs = new SlabAllocator(SLAB_BYTES);
  /** Closed batches, oldest first. The first one is being committed if `#committing`. */
  readonly #closed: PendingBatch[] = [];
  #filling = new PendingBatch();
  /** The record between `beginPut` and `finishPut`. */
  #putInProgress: { readonly record: Buffer; readonly keyBytes: number } | null = null;
  /** Whether `#filling` holds a change after the last seal. */
  #unsealed = false;
  #committing = false;
  /** The number of the last seal. Seals are counted from 1. */
  #sealed = 0;
  /** The number of the last seal that is committed. It equals `#sealed` if nothing waits for a commit. */
  #committedSeal = 0;
  readonly #runSoon: RunSoon;
  #isCommitScheduled = false;
  #fatal: unknown = null;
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
  readonly #policy = new FlushPolicy();
  /** The flush in progress. */
  #flushing: Promise<void> | null = null;
  readonly #committedListeners: ((index: number) => void)[] = [];
  readonly #fatalListeners: ((error: unknown) => void)[] = [];
  /** The callers of `drain` that are waiting. */
  readonly #drains = new SealQueue<void>();
  /** The callers of `sealedView` that are waiting. */
  readonly #viewers = new SealQueue<SealedView>();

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
    const records = new Map<string, Counted>();
    const rows = await readBucket(this.#backend, bucket, this.totals(bucket), (recordKey, value) =>
      records.set(toKey(recordKey), countedOfStored(recordKey, value)),
    );
    this.#loaded.set(bucket, records);
    return rows;
  }

  put(bucket: Bucket, key: Uint8Array, payload: Uint8Array): void {
    this.beginPut(bucket, key, payload.length).set(payload);
    this.finishPut();
  }

  /**
   * The first step of a `put` without a copy: returns a buffer of `payloadBytes`. The caller fills all of it and then calls
   * `finishPut`, with no other write in between. After that it must not change the buffer, nor keep it for long, since the
   * buffer belongs to a larger slab.
   */
  beginPut(bucket: Bucket, key: Uint8Array, payloadBytes: number): Buffer {
    assert(this.#putInProgress === null, "one put at a time");
    const keyBytes = 1 + key.length;
    const record = this.#slabs.take(keyBytes + payloadBytes + CRC_BYTES);
    record[0] = bucket;
    record.set(key, 1);
    this.#putInProgress = { record, keyBytes };
    return record.subarray(keyBytes, keyBytes + payloadBytes);
  }

  /** The second step of a `put`, after the caller has written the payload. */
  finishPut(): void {
    const { record, keyBytes } = assertDefined(this.#putInProgress, "a put was begun");
    this.#putInProgress = null;
    const bucket = record[0] as Bucket;
    const size = record.length;
    const crc = crc32(record.subarray(0, size - CRC_BYTES));
    record.writeUInt32LE(crc, size - CRC_BYTES);
    const recordKey = record.subarray(0, keyBytes);
    const keyHash = hashRecordKey(recordKey);
    const totals = totalsOf(this.#totals, bucket);
    verify(
      () => bucket !== Bucket.keys || (this.#stored(recordKey) ?? null) === null,
      "a revision is put once",
    );
    // In the other buckets, a put may replace a record, which must then leave the totals.
    if (bucket !== Bucket.keys) {
      const old = this.#counted(recordKey);
      if (old !== undefined) totals.apply(-1, keyHash, old.crc, old.size);
      this.#loaded.get(bucket)?.set(toKey(recordKey), { crc, size });
    }
    totals.apply(1, keyHash, crc, size);
    this.#filling.put(recordKey, record.subarray(keyBytes));
    this.#pendingBytes += size;
    this.#recordsPut++;
    this.#unsealed = true;
  }

  delete(bucket: Bucket, key: Uint8Array, known?: Uint8Array | Summary): void {
    const recordKey = toRecordKey(bucket, key);
    const old = known === undefined ? this.#counted(recordKey) : countedOfKnown(recordKey, known);
    if (old === undefined) return;
    totalsOf(this.#totals, bucket).apply(-1, hashRecordKey(recordKey), old.crc, old.size);
    this.#loaded.get(bucket)?.delete(toKey(recordKey));
    this.#filling.delete(recordKey);
    this.#pendingBytes += recordKey.length;
    this.#unsealed = true;
  }

  getSync(bucket: Bucket, key: Uint8Array): Uint8Array | undefined {
    const recordKey = toRecordKey(bucket, key);
    const stored = this.#stored(recordKey);
    return stored === undefined || stored === null ? undefined : checkedPayload(recordKey, stored);
  }

  async getMany(
    bucket: Bucket,
    keys: readonly Uint8Array[],
  ): Promise<readonly (Uint8Array | undefined)[]> {
    const payloads = Array.from<Uint8Array | undefined>({ length: keys.length });
    const missing: Uint8Array[] = [];
    const places: number[] = [];
    for (const [place, key] of keys.entries()) {
      const recordKey = toRecordKey(bucket, key);
      const overlaid = this.#overlaid(recordKey);
      if (overlaid === undefined) {
        missing.push(recordKey);
        places.push(place);
      } else if (overlaid !== null) {
        payloads[place] = checkedPayload(recordKey, overlaid);
      }
    }
    if (missing.length === 0) return payloads;
    const found = await this.#backend.getMany(missing);
    for (const [at, recordKey] of missing.entries()) {
      const stored = found[at];
      if (stored !== undefined) payloads[places[at] ?? 0] = checkedPayload(recordKey, stored);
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
    if (!this.#unsealed && appliedIndex === this.#appliedIndex) return;
    this.#appliedIndex = appliedIndex;
    this.#term = term;
    this.#unsealed = false;
    this.#filling.complete(appliedIndex, term, ++this.#sealed);
    if (this.#filling.isFull) this.#closeBatch();
    this.#schedule();
  }

  /** Resolves once everything sealed so far is committed; rejects if the store failed. */
  async drain(): Promise<void> {
    if (this.#fatal !== null) throw this.#fatal;
    if (this.#committedSeal === this.#sealed) return;
    queueMicrotask(this.#onCommitDue);
    await this.#drains.wait(this.#sealed);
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
    return this.#policy.due(nowMs) && !isFlushing && !isAllDurable;
  }

  /** Returns a view of the store that contains everything sealed so far, and ends at the end of a log entry. */
  async sealedView(): Promise<SealedView> {
    if (this.#fatal !== null) throw this.#fatal;
    if (this.#committedSeal === this.#sealed) return this.#takeView();
    queueMicrotask(this.#onCommitDue);
    return await this.#viewers.wait(this.#sealed);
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
    this.#policy.started();
    try {
      await this.#backend.flush();
      this.#durableIndex = index;
    } catch (error) {
      this.#fail(error);
      throw error;
    }
  }

  /** Returns what a record currently adds to the totals, or undefined if the record is absent. */
  #counted(recordKey: Uint8Array): Counted | undefined {
    const records = this.#loaded.get(recordKey[0] as Bucket);
    if (records !== undefined) return records.get(toKey(recordKey));
    const stored = this.#stored(recordKey);
    return stored === undefined || stored === null ? undefined : countedOfStored(recordKey, stored);
  }

  /** Returns a record's current value, buffered writes included. */
  #stored(recordKey: Uint8Array): Overlaid {
    const overlaid = this.#overlaid(recordKey);
    return overlaid === undefined ? this.#backend.getSync(recordKey) : overlaid;
  }

  /** Returns a record's newest buffered value: null if a batch deletes the record, and undefined if no batch changes it. */
  #overlaid(recordKey: Uint8Array): Overlaid {
    const name = toKey(recordKey);
    let found = this.#filling.find(name);
    for (let at = this.#closed.length - 1; found === undefined && at >= 0; at--) {
      found = this.#closed[at]?.find(name);
    }
    return found;
  }

  /** Adds the state record to the filling batch and closes the batch. Must be called right after a seal. */
  #closeBatch(): void {
    assert(!this.#unsealed, "a batch ends at the end of a log entry");
    const batch = this.#filling;
    batch.state = encodeState(batch.appliedIndex, batch.term, this.#totals);
    const recordKey = toRecordKey(Bucket.meta, STATE_KEY);
    const before = batch.bytes;
    batch.put(recordKey, toRecordValue(recordKey, batch.state));
    this.#pendingBytes += batch.bytes - before;
    this.#closed.push(batch);
    this.#filling = new PendingBatch();
  }

  /**
   * Schedules the next commit. A small batch is delayed with `runSoon`, because each commit has a fixed cost in a thread and in
   * LevelDB. A large batch, or one that a caller waits for, is committed after the current turn of the event loop.
   */
  #schedule(): void {
    if (this.#committing) return;
    if (this.#isCommitScheduled) {
      // A full batch does not wait for the delay. Otherwise full batches would pile up until writes have to wait.
      if (this.#closed.length > 0) queueMicrotask(() => this.#maybeCommit());
      return;
    }
    this.#isCommitScheduled = true;
    const isLarge = this.#filling.isLarge || this.#closed.length > 0;
    const isAwaited = !this.#drains.isEmpty || !this.#viewers.isEmpty;
    if (isLarge || isAwaited) queueMicrotask(this.#onCommitDue);
    else this.#runSoon(this.#onCommitDue);
  }

  readonly #onCommitDue = (): void => {
    this.#isCommitScheduled = false;
    this.#maybeCommit();
  };

  /** Commits the oldest closed batch. If there is none, it closes the filling batch and commits that one. */
  #maybeCommit(): void {
    if (this.#committing || this.#fatal !== null) return;
    if (this.#closed.length === 0) {
      // Either nothing waits for a commit, or the batch ends in the middle of a log entry. The next seal schedules a commit
      // again.
      if (this.#committedSeal === this.#sealed || this.#unsealed) return;
      this.#closeBatch();
    }
    this.#committing = true;
    const batch = assertDefined(this.#closed[0], "there is a batch to commit");
    this.#backend.commit(batch.operations).then(
      () => this.#onBatchCommitted(batch),
      (error: unknown) => this.#fail(error),
    );
  }

  #onBatchCommitted(batch: PendingBatch): void {
    assert(this.#closed[0] === batch, "batches are committed in their order");
    this.#closed.shift();
    this.#committing = false;
    this.#pendingBytes -= batch.bytes;
    this.#committedBytes += batch.bytes;
    this.#policy.bytes += batch.bytes;
    this.#policy.operations += batch.operations.length;
    this.#committedIndex = batch.appliedIndex;
    this.#committedSeal = batch.seal;
    this.#committedState = assertDefined(batch.state, "a committed batch was closed");
    for (const listener of this.#committedListeners) listener(batch.appliedIndex);
    this.#drains.resolveUpTo(batch.seal, () => {});
    // Views are taken before the next commit starts, because a view taken during a commit may or may not contain that commit.
    this.#viewers.resolveUpTo(batch.seal, () => this.#takeView());
    this.#schedule();
  }

  /** Takes a view of the committed state. No commit may be in progress. */
  #takeView(): SealedView {
    assert(!this.#committing, "a view is taken between batches");
    return { view: this.#backend.view(), ...decodeState(this.#committedState) };
  }

  #fail(error: unknown): void {
    if (this.#fatal !== null) return;
    this.#fatal = error;
    this.#drains.fail(error);
    this.#viewers.fail(error);
    for (const listener of this.#fatalListeners) listener(error);
  }
}

function countedOfStored(recordKey: Uint8Array, value: Uint8Array): Counted {
  return { crc: crcOf(value), size: recordKey.length + value.length };
}

function countedOfKnown(recordKey: Uint8Array, known: Uint8Array | Summary): Counted {
  const isPayload = known instanceof Uint8Array;
  return {
    crc: isPayload ? crc32(known, crcOfKey(recordKey)) : known.crc,
    size: recordKey.length + (isPayload ? known.length : known.size) + CRC_BYTES,
  };
}

/** Callers that wait until everything up to a seal is committed, oldest first. */
class SealQueue<T> {
  readonly #waiting: { readonly seal: number; readonly done: Deferred<T> }[] = [];

  get isEmpty(): boolean {
    return this.#waiting.length === 0;
  }

  /** Waits until everything up to `seal` is committed. `seal` must not be lower than in the previous call. */
  async wait(seal: number): Promise<T> {
    const done = deferred<T>();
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
