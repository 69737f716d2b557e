/** Writes that are applied only while a lock or a leadership is held. Each is nested in a transaction that checks this. */
import type { TxnRequest, TxnResponse } from "../api/gen/kv.ts";
import { KV } from "../api/gen/methods.ts";
import type { Bytes, KeyRange } from "./bytes.ts";
import type { Calls } from "./calls.ts";
import type { Compare } from "./compare.ts";
import { ClientError } from "./error.ts";
import type { KeyValue } from "./key-value.ts";
import type { Kv } from "./kv.ts";
import {
  type DeleteOptions,
  type DeleteResult,
  type Op,
  type PutOptions,
  type PutResult,
  mismatched,
  op,
} from "./op.ts";
import type { CallKind } from "./retry.ts";
import type { CallOptions } from "./time.ts";
import { Txn } from "./txn.ts";
import { type Change, update } from "./update.ts";

export interface Guard {
  readonly conditions: readonly Compare[];
  /** Once this is aborted, no write is sent. After a restore, the conditions could hold again for a former holder. */
  readonly lost: AbortSignal;
  /** Called if a member finds that the conditions do not hold. It must abort `lost`. */
  readonly onFailed: () => void;
}

/** The writes of `client.kv`. They fail with the code "aborted" if the lock or the leadership is no longer held. */
export class GuardedKv {
  readonly #calls: Calls;
  readonly #kv: Kv;
  readonly #guard: Guard;

  constructor(calls: Calls, kv: Kv, guard: Guard) {
    this.#calls = calls;
    this.#kv = kv;
    this.#guard = guard;
  }

  async put(key: Bytes, value: Bytes, options: PutOptions & CallOptions = {}): Promise<PutResult> {
    return await this.#apply(op.put(key, value, options), options);
  }

  async delete(range: KeyRange, options: DeleteOptions & CallOptions = {}): Promise<DeleteResult> {
    return await this.#apply(op.delete(range, options), options);
  }

  async update(key: Bytes, change: Change, options: CallOptions = {}): Promise<KeyValue | null> {
    const store = { reads: this.#kv.txn(), writes: this.txn() };
    return await update(this.#calls, store, key, change, options);
  }

  /** Starts to build a transaction. Neither of its branches runs if the lock or the leadership is no longer held. */
  txn(): Txn {
    return new Txn((request, kind, options) => this.#send(request, kind, options), [], [], []);
  }

  async #apply<Result>(operation: Op<Result>, options: CallOptions): Promise<Result> {
    const request = { compare: [], success: [operation.request], failure: [] };
    const { responses } = await this.#send(request, "write", options);
    return operation.read(responses[0] ?? { response: null });
  }

  async #send(inner: TxnRequest, kind: CallKind, options: CallOptions): Promise<TxnResponse> {
    const { conditions, lost, onFailed } = this.#guard;
    const request: TxnRequest = {
      compare: conditions,
      success: [{ request: { kind: "requestTxn", value: inner } }],
      failure: [],
    };
    // The call may wait for a connection, so `lost` is checked before each attempt. An attempt that was sent is not canceled,
    // because its outcome would then be unknown.
    const throwIfLost = (): void => {
      // A closed client has its own error.
      if (lost.aborted && !this.#calls.closed.aborted) throw notHeldError(lost);
    };
    throwIfLost();
    const outer = await this.#calls.unary(KV.txn, request, kind, options, throwIfLost);
    if (!outer.succeeded) {
      onFailed();
      throw notHeldError(lost);
    }
    const response = outer.responses[0]?.response;
    if (response?.kind !== "responseTxn") throw mismatched();
    // The header of a nested transaction is empty.
    return { ...response.value, header: outer.header };
  }
}

function notHeldError({ reason }: AbortSignal): ClientError {
  const { message } = reason as ClientError;
  return new ClientError("aborted", `the lock or leadership is no longer held: ${message}`, {
    cause: reason,
  });
}
