/** Fills an empty store with the initial data of a new member, in a restore or when etcd's data directory is adopted. */
import type { Backend, BackendOperation } from "../../src/backend/backend.ts";
import { Bucket } from "../../src/backend/buckets.ts";
import { crcOf, hashRecordKey, toRecordKey, toRecordValue } from "../../src/backend/record.ts";
import { emptyTotals, encodeState, STATE_KEY, totalsOf } from "../../src/backend/state.ts";

/** Limits of one write. */
const BATCH_BYTES = 1024 * 1024;
const BATCH_RECORDS = 2_000;

export class StoreWriter {
  readonly #backend: Backend;
  /** The count, size, and digest of the records in each bucket, which `finish` stores with them. */
  readonly #totals = emptyTotals();
  #batch: BackendOperation[] = [];
  #batchBytes = 0;

  /** The caller closes the backend. */
  constructor(backend: Backend) {
    this.#backend = backend;
  }

  /** Adds a record, and copies its payload. Each record must be added only once. */
  add(recordKey: Uint8Array, payload: Uint8Array): void {
    const value = toRecordValue(recordKey, payload);
    const size = recordKey.length + value.length;
    const bucketTotals = totalsOf(this.#totals, (recordKey[0] ?? 0) as Bucket);
    // The sign 1 adds the record to the totals.
    bucketTotals.apply(1, hashRecordKey(recordKey), crcOf(value), size);
    this.#batch.push({ type: "put", key: recordKey, value });
    this.#batchBytes += size;
  }

  /** Writes the added records if a batch is full. */
  async writeBatchIfFull(): Promise<void> {
    if (this.#batchBytes >= BATCH_BYTES || this.#batch.length >= BATCH_RECORDS) await this.#write();
  }

  /** Completes the store, with (`index`, `term`) as the last applied entry. It is durable when this resolves. */
  async finish(index: number, term: number): Promise<void> {
    const recordKey = toRecordKey(Bucket.meta, STATE_KEY);
    const state = encodeState(index, term, this.#totals);
    this.#batch.push({ type: "put", key: recordKey, value: toRecordValue(recordKey, state) });
    await this.#write();
    await this.#backend.flush();
  }

  async #write(): Promise<void> {
    const batch = this.#batch;
    this.#batch = [];
    this.#batchBytes = 0;
    await this.#backend.commit(batch);
  }
}
