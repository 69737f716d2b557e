/** Sends a transaction so that it is applied only while locks or leaderships are held. It is nested in one that checks this. */
import type { RequestOp, TxnRequest, TxnResponse } from "../api/gen/kv.ts";
import { KV } from "../api/gen/methods.ts";
import type { Calls } from "./calls.ts";
import type { Compare } from "./compare.ts";
import { ClientError } from "./error.ts";
import { mismatched, op } from "./op.ts";
import type { CallKind } from "./retry.ts";
import type { CallOptions } from "./time.ts";

export interface Guard {
  /** The holder's key. */
  readonly key: string;
  readonly conditions: readonly Compare[];
  /** Once this is aborted, no write is sent. After a restore, the conditions could hold again for a former holder. */
  readonly lost: AbortSignal;
  /** Called if a member finds that the conditions do not hold. It must abort `lost`. */
  readonly onFailed: (isKeyGone: boolean) => void;
}

/** Fails with the code "aborted", and runs neither branch, unless all guards hold. */
export async function sendTxn(
  calls: Calls,
  guards: readonly Guard[],
  inner: TxnRequest,
  kind: CallKind,
  options: CallOptions,
): Promise<TxnResponse> {
  if (guards.length === 0) return await calls.unary(KV.txn, inner, kind, options);
  const request: TxnRequest = {
    compare: guards.flatMap(({ conditions }) => conditions),
    success: [nest(inner)],
    // These find out which guards have failed, and why.
    failure: guards.map(({ key, conditions }) =>
      nest({
        compare: conditions,
        success: [],
        failure: [op.range(key, { countOnly: true }).request],
      }),
    ),
  };
  // The call may wait for a connection, so `lost` is checked before each attempt. An attempt that was sent is not canceled,
  // because its outcome would then be unknown.
  const throwIfLost = (): void => {
    const failed = guards.find(({ lost }) => lost.aborted);
    // A closed client has its own error.
    if (failed !== undefined && !calls.closed.aborted) throw notHeldError(failed);
  };
  throwIfLost();
  const outer = await calls.unary(KV.txn, request, kind, options, throwIfLost);
  // The header of a nested transaction is empty.
  if (outer.succeeded) return { ...nestedResponse(outer, 0), header: outer.header };
  for (const [at, { onFailed }] of guards.entries()) {
    const found = nestedResponse(outer, at).responses[0]?.response;
    if (found?.kind === "responseRange") onFailed(found.value.count === 0);
  }
  const failed = guards.find(({ lost }) => lost.aborted);
  throw failed === undefined ? mismatched() : notHeldError(failed);
}

function nest(value: TxnRequest): RequestOp {
  return { request: { kind: "requestTxn", value } };
}

function nestedResponse({ responses }: TxnResponse, at: number): TxnResponse {
  const response = responses[at]?.response;
  if (response?.kind !== "responseTxn") throw mismatched();
  return response.value;
}

function notHeldError({ lost: { reason } }: Guard): ClientError {
  const { message } = reason as ClientError;
  return new ClientError("aborted", `the lock or leadership is no longer held: ${message}`, {
    cause: reason,
  });
}
