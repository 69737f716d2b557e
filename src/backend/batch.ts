/**
 * A batch of writes that can be read before it is committed to the store. `BackendBuffer` fills one batch at a time, then closes
 * it to further writes, and commits it.
 */
import { toKey } from "../base/bytes.ts";
import type { BackendOperation } from "./backend.ts";
import { Bucket } from "./buckets.ts";
import { PackedPuts } from "./packed-puts.ts";

/** The value of a record in a batch: null if the batch deletes it, undefined if the batch does not change it. */
export type Overlaid = Uint8Array | null | undefined;

/** A batch that has reached one of these limits is closed after the current log entry: longer ones would block the event loop. */
const BYTES_MAX = 1024 * 1024;
const OPERATIONS_MAX = 2_000;
/** A batch with this many operations is committed without waiting for more. */
const LARGE_OPERATIONS = 256;

/**
 * Holds operations in their order; the last one for a record wins. Reads find a record through `#overlay`, a map from each record
 * key to its last value. Records of the bucket `keys` are added to that map only when one of them is looked up. That is rare,
 * because `src/mvcc` keeps uncommitted changes in memory itself.
 */
export class PendingBatch {
  readonly operations: (BackendOperation | PackedPuts)[] = [];
  /** The number of puts and deletes, including packed ones. */
  count = 0;
  /** Total size of the record keys and values. */
  bytes = 0;
  /** Index of the last log entry that is contained completely. */
  appliedIndex = 0;
  term = 0;
  /** The number of the last seal in the batch. A seal marks the end of a log entry's changes (see `BackendBuffer.seal`). */
  seal = 0;
  /** The payload of the state record, which has the applied index (`state.ts`). It is added when the batch is closed. */
  state: Uint8Array | null = null;
  readonly #overlay = new Map<string, Uint8Array | null>();
  /** Operations before this position are in `#overlay`, whatever their bucket. */
  #overlaidCount = 0;
  /** The last `PackedPuts` in `operations`. */
  #packed: PackedPuts | null = null;

  get isFull(): boolean {
    return this.bytes >= BYTES_MAX || this.count >= OPERATIONS_MAX;
  }

  get isLarge(): boolean {
    return this.count >= LARGE_OPERATIONS;
  }

  /** Records that the batch now has all changes of the log entry `appliedIndex`. */
  complete(appliedIndex: number, term: number, seal: number): void {
    this.appliedIndex = appliedIndex;
    this.term = term;
    this.seal = seal;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.operations.push({ type: "put", key, value });
    this.count++;
    this.bytes += key.length + value.length;
    if (key[0] !== Bucket.keys) this.#overlay.set(toKey(key), value);
  }

  /** Counts a put of `size` bytes, and returns where the caller must add it. `find` does not see it. */
  reservePacked(size: number): PackedPuts {
    this.count++;
    this.bytes += size;
    if (this.#packed?.hasRoom(size) !== true) {
      this.#packed = new PackedPuts(size);
      this.operations.push(this.#packed);
    }
    return this.#packed;
  }

  delete(key: Uint8Array): void {
    this.operations.push({ type: "del", key });
    this.count++;
    this.bytes += key.length;
    if (key[0] !== Bucket.keys) this.#overlay.set(toKey(key), null);
  }

  /** Returns what the batch has for a record. `name` is the record key as a latin1 string. */
  find(name: string): Overlaid {
    if (name.charCodeAt(0) === Bucket.keys) this.#overlayKeys();
    return this.#overlay.get(name);
  }

  #overlayKeys(): void {
    const { operations } = this;
    for (let at = this.#overlaidCount; at < operations.length; at++) {
      const operation = operations[at];
      if (
        operation === undefined ||
        operation.type === "packed" ||
        operation.key[0] !== Bucket.keys
      )
        continue;
      this.#overlay.set(toKey(operation.key), operation.type === "put" ? operation.value : null);
    }
    this.#overlaidCount = operations.length;
  }
}
