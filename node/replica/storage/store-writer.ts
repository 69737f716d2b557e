/** Fills an empty store with the initial data of a new member, in a restore or when etcd's data directory is adopted. */
import type { Backend } from "../../../src/backend/backend.ts";
import { BATCH_BYTES, BatchWriter } from "../../../src/backend/batch-writer.ts";
import { Bucket } from "../../../src/backend/buckets.ts";
import {
  CRC_BYTES,
  crcOf,
  hashRecordKey,
  toRecordKey,
  toRecordValue,
} from "../../../src/backend/record.ts";
import { emptyTotals, encodeState, STATE_KEY, totalsOf } from "../../../src/backend/state.ts";

export class StoreWriter implements AsyncDisposable {
  readonly #backend: Backend;
  /** The count, size, and digest of the records in each bucket, which `finish` stores with them. */
  readonly #totals = emptyTotals();
  readonly #batches: BatchWriter;
  /** Holds the values of this batch, as far as they fit. The other buffer holds those of the previous one. */
  #memory = Buffer.allocUnsafeSlow(2 * BATCH_BYTES);
  #otherMemory = Buffer.allocUnsafeSlow(2 * BATCH_BYTES);
  #usedBytes = 0;

  /** Disposing of the writer closes the backend. */
  constructor(backend: Backend) {
    this.#backend = backend;
    this.#batches = new BatchWriter(backend);
  }

  /** Adds a record, and copies its payload. Each record must be added only once. */
  add(recordKey: Uint8Array, payload: Uint8Array): void {
    const end = this.#usedBytes + payload.length + CRC_BYTES;
    const fits = end <= this.#memory.length;
    const room = fits ? this.#memory.subarray(this.#usedBytes, end) : undefined;
    if (fits) this.#usedBytes = end;
    const value = toRecordValue(recordKey, payload, room);
    const size = recordKey.length + value.length;
    const bucketTotals = totalsOf(this.#totals, (recordKey[0] ?? 0) as Bucket);
    // The sign 1 adds the record to the totals.
    bucketTotals.apply(1, hashRecordKey(recordKey), crcOf(value), size);
    this.#batches.put(recordKey, value);
  }

  get isBatchFull(): boolean {
    return this.#batches.isFull;
  }

  /** Completes the store, with (`index`, `term`) as the last applied entry. It is durable when this resolves. */
  async finish(index: number, term: number): Promise<void> {
    const recordKey = toRecordKey(Bucket.meta, STATE_KEY);
    const state = encodeState(index, term, this.#totals);
    this.#batches.put(recordKey, toRecordValue(recordKey, state));
    await this.#batches.finish();
    // This records that the store needs no conversion.
    await this.#backend.tidy();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#backend.close();
  }

  /** Begins to write the added records. Rejects if the previous write has failed. */
  async writeBatch(): Promise<void> {
    await this.#batches.write();
    this.#usedBytes = 0;
    [this.#memory, this.#otherMemory] = [this.#otherMemory, this.#memory];
  }
}
