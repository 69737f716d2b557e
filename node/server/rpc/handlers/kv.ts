/**
 * The handlers of etcd's KV service. Reads are served by `range/`, and writes are proposed to Raft. The received `message` is
 * only borrowed, so a handler that has to wait copies it.
 */
import { totalmem } from "node:os";
import {
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
  encodeCompactionResponse,
  mergeTxnRequest,
  txnRequest,
} from "../../../../src/api/gen/kv.ts";
import type { RequestOp, TxnRequest } from "../../../../src/api/gen/kv.ts";
import { encodePutResponseRaw } from "../../../../src/api/fast-encoders.ts";
import { openReader } from "../../../../src/api/reader.ts";
import { checkDeleteRange, checkPut, checkRange, checkTxn } from "../../../../src/api/validate.ts";
import { copyBytes } from "../../../../src/base/bytes.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import type { UnaryCall } from "../../../../src/grpc/service.ts";
import { CommandField, type Write } from "../../../../src/state-machine/command.ts";
import type { OpReply, Reply } from "../../../../src/state-machine/reply.ts";
import { keptValueBytesMax } from "../../../base/config/memory.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import {
  corruptError,
  nonVoterError,
  proposeAdmitted,
  proposeCall,
} from "../../../replica/consensus/propose.ts";
import { keptBytesOf } from "../../../replica/consensus/write-cost.ts";
import { memoryLimitBytes } from "../../../base/runtime/process-limits.ts";
import { certificateName } from "../../../base/tls/certificate-name.ts";
import { Intent } from "../../../recorder/writers.ts";
import type { KvContext } from "../context.ts";
import { RangeCall, serveRange, toQuery } from "../range/range.ts";
import { whenFresh, whenNewEnough } from "../range/fresh-reads.ts";
import type { Principal } from "../access/principal.ts";
import { readOnlyTxn } from "../range/read-txn.ts";
import { replyOp } from "../range/txn-response.ts";
import type { Unary } from "../row.ts";
import { admitAfterCatchUp, admitWrite, type Verdict } from "../write/admit.ts";
import { answerWithHeader } from "../headers.ts";

/** The memory of an operation or a comparison while its transaction waits. */
const OP_BYTES = 512;

export const range: Unary = (context, call, message, principal) => {
  const request = decodeRangeRequest(message);
  const error = checkRange(request) ?? corruptError(context);
  if (error !== null) {
    fail(call, error);
    return;
  }
  const query = toQuery(request);
  // `whenNewEnough` and `whenFresh` matter only in a standby or a read replica, whose data may be old. Elsewhere, they proceed at
  // once.
  if (request.serializable)
    whenNewEnough(context, call, () => serveRange(context, call, query, principal));
  else if (context.isLearner()) fail(call, nonVoterError(context));
  else
    whenFresh(context, call, (isFresh) =>
      context.loop.linearize(new RangeCall(context, call, query, principal, isFresh)),
    );
};

export const put: Unary = (context, call, message, principal) => {
  const request = decodePutRequest(message);
  const error = checkPut(request);
  if (error !== null) fail(call, error);
  else proposeWrite(context, call, { kind: "put", value: request }, message, principal);
};

export const deleteRange: Unary = (context, call, message, principal) => {
  const request = decodeDeleteRangeRequest(message);
  const error = checkDeleteRange(request);
  if (error !== null) fail(call, error);
  else proposeWrite(context, call, { kind: "deleteRange", value: request }, message, principal);
};

export const txn: Unary = (context, call, message, principal) => {
  const request = decodeAsLogged(message);
  const invalid = checkTxn(request, context.config.maxTxnOps) ?? corruptError(context);
  if (invalid !== null) {
    fail(call, invalid);
    return;
  }
  call.countKept?.(OP_BYTES * opCountOf(request));
  if (isReadOnly(request)) {
    // `request` refers to the borrowed bytes, and the read may have to wait. So it is decoded again from a copy.
    readOnlyTxn(context, call, decodeTxnRequest(copyBytes(message)), principal);
    return;
  }
  const tooLarge = keptValuesError(context, request);
  if (tooLarge !== null) failWith(call, tooLarge);
  else proposeWrite(context, call, { kind: "txn", value: request }, message, principal);
};

export const compact: Unary = (context, call, message, principal) => {
  const { physical } = decodeCompactionRequest(message);
  proposeCall(
    context,
    call,
    CommandField.compaction,
    message,
    physical ? answerPhysicalCompaction : answerCompaction,
    principal,
  );
};

/** Proposes the write if it is admitted. Nearly all writes are proposed at once. */
function proposeWrite(
  context: KvContext,
  call: UnaryCall,
  write: Write,
  message: Uint8Array,
  principal: Principal | null,
): void {
  // For the statistics of who writes most, the call carries a note of what it would write, an `Intent`. It is counted once the
  // outcome is known.
  call.context = context.writers.intentOf(call, principal?.user ?? certificateName(call), write);
  const verdict = admitWrite(context, write);
  if (verdict !== null) return carryOut(context, call, verdict, write, message, principal);
  const messageCopy = copyBytes(message);
  const writeCopy = decodeWrite(write.kind, messageCopy);
  admitAfterCatchUp(context, writeCopy)
    .then((later) => carryOut(context, call, later, writeCopy, messageCopy, principal))
    .catch((thrown: unknown) => failWith(call, thrown));
}

function carryOut(
  context: KvContext,
  call: UnaryCall,
  verdict: Verdict,
  write: Write,
  message: Uint8Array,
  principal: Principal | null,
): void {
  const field = CommandField[write.kind];
  const answer = write.kind === "put" ? answerPut : answerOp;
  switch (verdict.kind) {
    case "admitted":
      return proposeAdmitted(context, call, field, message, answer, principal, write);
    case "rejected":
      if (verdict.lacksSpace && call.context instanceof Intent)
        context.writers.onNoSpace(call.context);
      return fail(call, verdict.error);
  }
}

/**
 * Rejects a transaction whose puts with `ignoreValue` would rewrite more than fits into the memory. Such a request is tiny, but
 * every member must hold all these values to apply it.
 */
function keptValuesError({ config, machine }: KvContext, request: TxnRequest): Error | null {
  const bytes = keptBytesOf(machine, { kind: "txn", value: request }, /* unknownBytes */ 0);
  const allowedBytes = 2 * Math.max(config.storeBufferBytes, config.maxRequestBytes);
  if (bytes <= allowedBytes) return null;
  const bytesMax = Math.max(allowedBytes, keptValueBytesMax(memoryLimitBytes() ?? totalmem()));
  if (bytes <= bytesMax) return null;
  return new QuorateError(
    "resourceExhausted",
    `the puts with ignore_value would rewrite more than ${bytesMax} bytes: use several transactions, or raise the memory limit`,
  );
}

/**
 * Decodes a transaction with the extra level of nesting that it will have in a log entry, and throws if it is too deep. An entry
 * that cannot be decoded would stop every member.
 */
function decodeAsLogged(message: Uint8Array): TxnRequest {
  const depthInEntry = 1;
  return mergeTxnRequest(openReader(message, 0, message.length, depthInEntry), txnRequest());
}

function decodeWrite(kind: Write["kind"], message: Uint8Array): Write {
  if (kind === "put") return { kind, value: decodePutRequest(message) };
  if (kind === "txn") return { kind, value: decodeTxnRequest(message) };
  return { kind, value: decodeDeleteRangeRequest(message) };
}

/** Like `answerOp`, with a faster encoder for a put that returns no previous value. */
function answerPut(context: KvContext, call: UnaryCall, reply: Reply): void {
  if (reply.kind === "op" && reply.op.kind === "put" && reply.op.previous === null) {
    countWrites(context, call, reply.op);
    call.reply(encodePutResponseRaw(context.header(reply.revision), null));
  } else {
    answerOp(context, call, reply);
  }
}

function answerOp(context: KvContext, call: UnaryCall, reply: Reply): void {
  if (reply.kind !== "op") return;
  countWrites(context, call, reply.op);
  replyOp(context, call, reply);
}

function countWrites({ writers }: KvContext, call: UnaryCall, op: OpReply): void {
  if (call.context instanceof Intent) writers.onApplied(call.context, op);
}

const answerCompaction = answerWithHeader(encodeCompactionResponse);

function answerPhysicalCompaction(context: KvContext, call: UnaryCall, reply: Reply): void {
  if (reply.kind !== "compaction") return;
  reply.physical.then(
    () => answerCompaction(context, call, reply),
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
