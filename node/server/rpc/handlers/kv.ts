/**
 * The handlers of etcd's KV service. Reads are served by `range/`, and writes by `write/`. The received `message` is only
 * borrowed, so a handler that has to wait copies it.
 */
import type { ApiError } from "../../../../src/api/api-errors.ts";
import {
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
  encodeCompactionResponse,
  mergeTxnRequest,
  type RequestOp,
  txnRequest,
  type TxnRequest,
} from "../../../../src/api/gen/kv.ts";
import { openReader } from "../../../../src/api/reader.ts";
import { checkDeleteRange, checkPut, checkRange, checkTxn } from "../../../../src/api/validate.ts";
import { copyBytes } from "../../../../src/base/bytes.ts";
import type { UnaryCall } from "../../../../src/grpc/service.ts";
import { callerOf } from "../access/principal.ts";
import {
  ANONYMOUS_ORIGIN,
  CommandField,
  type Write,
} from "../../../../src/state-machine/command.ts";
import type { Reply } from "../../../../src/state-machine/reply.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import { corruptError, nonVoterError } from "../../../replica/consensus/propose.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import type { KvContext } from "../context.ts";
import { RangeCall, serveRange, toQuery } from "../range/range.ts";
import { whenFresh, whenNewEnough } from "../range/fresh-reads.ts";
import { readOnlyTxn } from "../range/read-txn.ts";
import type { Unary, DecodeWrite } from "../row.ts";
import { answerWithHeader } from "../headers.ts";
import { proposeCall } from "../write/write.ts";

/** The memory of an operation or a comparison while its transaction waits. */
const OP_BYTES = 512;

export const range: Unary<KvContext> = (context, call, message, principal) => {
  const request = decodeRangeRequest(message);
  const error = checkRange(request) ?? corruptError(context.replica);
  if (error !== null) {
    fail(call, error);
    return;
  }
  const query = toQuery(request);
  // `whenNewEnough` and `whenFresh` matter only in a standby or a read replica, whose data may be old. Elsewhere, they proceed at
  // once.
  if (request.serializable)
    whenNewEnough(context, call, () => serveRange(context, call, query, principal));
  else if (context.replica.isLearner()) fail(call, nonVoterError(context.replica));
  else
    whenFresh(context, call, (isFresh) =>
      context.replica.loop.linearize(new RangeCall(context, call, query, principal, isFresh)),
    );
};

export const put: DecodeWrite = (_context, call, message) => {
  const value = decodePutRequest(message);
  return unlessInvalid(call, { kind: "put", value }, checkPut(value));
};

export const deleteRange: DecodeWrite = (_context, call, message) => {
  const value = decodeDeleteRangeRequest(message);
  return unlessInvalid(call, { kind: "deleteRange", value }, checkDeleteRange(value));
};

export const txn: DecodeWrite = (context, call, message, principal) => {
  const { replica } = context;
  const value = decodeAsLogged(message);
  const error = checkTxn(value, replica.config.maxTxnOps) ?? corruptError(replica);
  const write = unlessInvalid(call, { kind: "txn", value }, error);
  if (write === null) return null;
  call.countKept?.(OP_BYTES * opCountOf(value));
  if (!isReadOnly(value)) return write;
  // `value` refers to the borrowed bytes, and the read may have to wait. So it is decoded again from a copy.
  readOnlyTxn(context, call, decodeTxnRequest(copyBytes(message)), principal);
  return null;
};

function unlessInvalid(call: UnaryCall, write: Write, error: ApiError | null): Write | null {
  if (error === null) return write;
  fail(call, error);
  return null;
}

export const compact: Unary<KvContext> = (context, call, message, principal) => {
  const { physical } = decodeCompactionRequest(message);
  proposeCall(
    context.replica,
    call,
    CommandField.compaction,
    message,
    physical ? answerPhysicalCompaction : answerCompaction,
    { ...(principal ?? ANONYMOUS_ORIGIN), caller: callerOf(context, call, principal) },
  );
};

/**
 * Decodes a transaction with the extra level of nesting that it will have in a log entry, and throws if it is too deep. An entry
 * that cannot be decoded would stop every member.
 */
function decodeAsLogged(message: Uint8Array): TxnRequest {
  const depthInEntry = 1;
  return mergeTxnRequest(openReader(message, 0, message.length, depthInEntry), txnRequest());
}

const answerCompaction = answerWithHeader(encodeCompactionResponse);

function answerPhysicalCompaction(replica: Replica, call: UnaryCall, reply: Reply): void {
  if (reply.kind !== "compaction") return;
  reply.physical.then(
    () => answerCompaction(replica, call, reply),
    (error: unknown) => failWith(call, error),
  );
}

/** Whether both branches only read, without nested transactions. Such a transaction needs no log entry. */
function isReadOnly(request: TxnRequest): boolean {
  return request.success.every(isRange) && request.failure.every(isRange);
}

function opCountOf({ compare, success, failure }: TxnRequest): number {
  return compare.length + success.reduce(addOps, 0) + failure.reduce(addOps, 0);
}

function addOps(count: number, op: RequestOp): number {
  return count + 1 + (op.request?.kind === "requestTxn" ? opCountOf(op.request.value) : 0);
}

function isRange(op: RequestOp): boolean {
  return op.request?.kind === "requestRange";
}
