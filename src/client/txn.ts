/**
 * Transactions. The types of the results follow from the operations.
 *
 *     const result = await client.kv
 *       .txn()
 *       .if(compare.missing("owner"))
 *       .do(op.put("owner", "me"))
 *       .else(op.get("owner"))
 *       .commit();
 *     if (!result.succeeded) result.responses[0]?.text; // KeyValue | null
 */
import type { RequestOp, TxnRequest, TxnResponse } from "../api/gen/kv.ts";
import { type Calls, optionsOf } from "./calls.ts";
import { arrayOf, check, isByteArray, isObject, rule } from "./check.ts";
import type { Compare } from "./compare.ts";
import { type Guard, sendTxn } from "./guard.ts";
import { type Op, mismatched } from "./op.ts";
import type { CallOptions } from "./time.ts";

/** Who sends a transaction: `client.kv`, or the `kv` of a holder, which has a guard. */
export interface Sender {
  readonly calls: Calls;
  readonly guards: readonly Guard[];
}

/** The guards of each nested transaction. They belong to its request, so that an operation that wraps another one keeps them. */
const nestedGuards = new WeakMap<RequestOp, readonly Guard[]>();

/** The results of the operations, in the same order. */
export type Results<Ops extends readonly Op<unknown>[]> = {
  readonly [At in keyof Ops]: Ops[At] extends Op<infer Result> ? Result : never;
};

export type TxnResult<Done extends readonly Op<unknown>[], Else extends readonly Op<unknown>[]> =
  | { readonly succeeded: true; readonly revision: number; readonly responses: Results<Done> }
  | { readonly succeeded: false; readonly revision: number; readonly responses: Results<Else> };

const COMPARES = arrayOf(
  rule<Compare>(
    "a condition from `compare`",
    (value) =>
      isObject(value) &&
      isByteArray(value["key"]) &&
      isByteArray(value["rangeEnd"]) &&
      "targetUnion" in value,
  ),
);

const OPS = arrayOf(
  rule<Op<unknown>>(
    "an operation from `op` or `asOp()`",
    (value) => isObject(value) && isObject(value["request"]) && typeof value["read"] === "function",
  ),
);

/**
 * A transaction is immutable: each method returns a new one. `Done` is the type of the operations that were passed to `do`, and
 * `Else` of those that were passed to `else`.
 */
export class Txn<
  Done extends readonly Op<unknown>[] = readonly [],
  Else extends readonly Op<unknown>[] = readonly [],
> {
  readonly #sender: Sender;
  readonly #compares: readonly Compare[];
  readonly #doOps: Done;
  readonly #elseOps: Else;

  constructor(sender: Sender, compares: readonly Compare[], done: Done, otherwise: Else) {
    this.#sender = sender;
    this.#compares = compares;
    this.#doOps = done;
    this.#elseOps = otherwise;
  }

  /** Adds conditions. All must hold. */
  if(...compares: readonly Compare[]): Txn<Done, Else> {
    check("compares", compares, COMPARES);
    return new Txn(this.#sender, [...this.#compares, ...compares], this.#doOps, this.#elseOps);
  }

  /** Sets the operations for the case that all conditions hold. It is not named `then`, because `await` would call that. */
  do<const Ops extends readonly Op<unknown>[]>(...ops: Ops): Txn<Ops, Else> {
    check("ops", ops, OPS);
    return new Txn(this.#sender, this.#compares, ops, this.#elseOps);
  }

  /** Sets the operations for the case that a condition does not hold. */
  else<const Ops extends readonly Op<unknown>[]>(...ops: Ops): Txn<Done, Ops> {
    check("ops", ops, OPS);
    return new Txn(this.#sender, this.#compares, this.#doOps, ops);
  }

  /** Applies all operations in one revision, or none. */
  async commit(options: CallOptions = {}): Promise<TxnResult<Done, Else>> {
    const kind = this.#isRead() ? "read" : "write";
    check("options", options, optionsOf(kind));
    const { calls } = this.#sender;
    return this.#toResult(await sendTxn(calls, this.#guards(), this.#request(), kind, options));
  }

  /** Makes this transaction an operation of another one. If it is a holder's, the other one runs only while that holds. */
  asOp(): Op<TxnResult<Done, Else>> {
    const request: RequestOp = { request: { kind: "requestTxn", value: this.#request() } };
    nestedGuards.set(request, this.#guards());
    return {
      request,
      isRead: this.#isRead(),
      read: ({ response }) => {
        if (response?.kind !== "responseTxn") throw mismatched();
        return this.#toResult(response.value);
      },
    };
  }

  #guards(): Guard[] {
    const ops = [...this.#doOps, ...this.#elseOps];
    const nested = ops.flatMap(({ request }) => nestedGuards.get(request) ?? []);
    return [...new Set([...this.#sender.guards, ...nested])];
  }

  #isRead(): boolean {
    return [...this.#doOps, ...this.#elseOps].every(({ isRead }) => isRead);
  }

  #request(): TxnRequest {
    const requests = (ops: readonly Op<unknown>[]): RequestOp[] => ops.map((each) => each.request);
    return {
      compare: this.#compares,
      success: requests(this.#doOps),
      failure: requests(this.#elseOps),
    };
  }

  #toResult(response: TxnResponse): TxnResult<Done, Else> {
    const ops: readonly Op<unknown>[] = response.succeeded ? this.#doOps : this.#elseOps;
    if (ops.length !== response.responses.length) throw mismatched();
    const responses = ops.map((each, at) =>
      each.read(response.responses[at] ?? { response: null }),
    );
    const revision = response.header?.revision ?? 0;
    // Each operation has read its own result, so the types match.
    return { succeeded: response.succeeded, revision, responses } as TxnResult<Done, Else>;
  }
}
