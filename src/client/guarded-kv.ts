/** Writes that are applied only while a lock or a leadership is held. */
import type { Bytes, KeyRange } from "./bytes.ts";
import type { Calls } from "./calls.ts";
import { type Guard, sendTxn } from "./guard.ts";
import type { KeyValue } from "./key-value.ts";
import {
  type DeleteOptions,
  type DeleteResult,
  type Op,
  type PutOptions,
  type PutResult,
  op,
} from "./op.ts";
import type { CallOptions } from "./time.ts";
import { Txn } from "./txn.ts";
import { type Change, update } from "./update.ts";

/** The writes of `client.kv`. They fail with the code "aborted" if the lock or the leadership is no longer held. */
export class GuardedKv {
  readonly #calls: Calls;
  readonly #guard: Guard;

  constructor(calls: Calls, guard: Guard) {
    this.#calls = calls;
    this.#guard = guard;
  }

  async put(key: Bytes, value: Bytes, options: PutOptions & CallOptions = {}): Promise<PutResult> {
    return await this.#apply(op.put(key, value, options), options);
  }

  async delete(range: KeyRange, options: DeleteOptions & CallOptions = {}): Promise<DeleteResult> {
    return await this.#apply(op.delete(range, options), options);
  }

  async update(key: Bytes, change: Change, options: CallOptions = {}): Promise<KeyValue | null> {
    // The read is guarded too, because no write follows if `change` leaves the key as it is.
    const store = { reads: this.txn(), writes: this.txn() };
    return await update(this.#calls, store, key, change, options);
  }

  /** Starts to build a transaction. Neither of its branches runs if the lock or the leadership is no longer held. */
  txn(): Txn {
    return new Txn({ calls: this.#calls, guards: [this.#guard] }, [], [], []);
  }

  async #apply<Result>(operation: Op<Result>, options: CallOptions): Promise<Result> {
    const request = { compare: [], success: [operation.request], failure: [] };
    const { responses } = await sendTxn(this.#calls, [this.#guard], request, "write", options);
    return operation.read(responses[0] ?? { response: null });
  }
}
