/**
 * Decides whether a client's write may enter the log, and encodes its entry. These limits reject a valid request:
 * - The size of the request, and of the values that it rewrites.
 * - The space: the quota, the disk, and the limit of a prefix.
 * - A cluster that follows another one takes no writes.
 *
 * This member may lag, so it catches up before it rejects a write for a prefix or for following.
 */
import { totalmem } from "node:os";
import { API_ERRORS, type ApiError } from "../../../../src/api/api-errors.ts";
import { decodeCommand } from "../../../../src/api/gen/command.ts";
import {
  decodeDeleteRangeRequest,
  decodePutRequest,
  decodeTxnRequest,
  type RequestOp,
} from "../../../../src/api/gen/kv.ts";
import { copyBytes } from "../../../../src/base/bytes.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import type { UnaryCall } from "../../../../src/grpc/service.ts";
import {
  CommandField,
  commandName,
  encodeCommand,
  type Origin,
  type Write,
} from "../../../../src/state-machine/command.ts";
import { keptValueBytesMax } from "../../../base/config/memory.ts";
import { memoryLimitBytes } from "../../../base/runtime/process-limits.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";
import { keptBytesOf } from "../../../replica/consensus/write-cost.ts";
import type { Principal } from "../access/principal.ts";
import type { KvContext } from "../context.ts";
import { linearize } from "../../../replica/consensus/propose.ts";

/** What a put is estimated to add to the database besides key and value, as in etcd. */
const PUT_OVERHEAD_BYTES = 256;

/** A put, a delete, or a transaction. `write` is decoded from `message`, whose bytes are only borrowed. */
interface WriteRequest {
  readonly write: Write;
  readonly message: Uint8Array;
  readonly principal: Principal | null;
}

/** The log entry of an admitted call. */
export interface ClientEntry {
  /** Lower 48 bits of the request ID. */
  readonly sequence: number;
  readonly data: Uint8Array;
  /** The decoded request, for a write of keys. Valid only during `onAdmitted`. */
  readonly write: Write | null;
}

type OnWriteAdmitted = (context: KvContext, call: UnaryCall, entry: ClientEntry) => void;

/** Calls `onAdmitted`, or ends the call. */
export function admitWrite(
  context: KvContext,
  call: UnaryCall,
  request: WriteRequest,
  onAdmitted: OnWriteAdmitted,
): void {
  const { replica, prefixLimits, quota } = context;
  const { write, message, principal } = request;
  const tooLarge = write.kind === "txn" ? keptValuesError(replica, write) : null;
  if (tooLarge !== null) return failWith(call, tooLarge);
  const bytes = writtenBytes(write);
  const noSpace = bytes > 0 ? quota.errorFor(bytes) : null;
  if (noSpace !== null) return rejectForSpace(context, call, request, noSpace);
  const isCertain =
    !prefixLimits.mayReject(write) && followingError(replica, CommandField[write.kind]) === null;
  if (isCertain) return acceptWrite(context, call, request, onAdmitted);
  afterCatchUp(replica, call, message, async (copy) => {
    const kept = { write: decodeWrite(write.kind, copy), message: copy, principal };
    if (await prefixLimits.rejects(kept.write))
      rejectForSpace(context, call, kept, API_ERRORS.noSpace);
    else acceptWrite(context, call, kept, onAdmitted);
  });
}

function acceptWrite(
  context: KvContext,
  call: UnaryCall,
  { write, message, principal }: WriteRequest,
  onAdmitted: OnWriteAdmitted,
): void {
  const field = CommandField[write.kind];
  const entry = entryFor(context.replica, call, field, message, principal, write);
  if (entry === null) return;
  context.observers.emit("writeAdmitted", call, write, principal?.user);
  onAdmitted(context, call, entry);
}

function rejectForSpace(
  { observers }: KvContext,
  call: UnaryCall,
  { write, principal }: WriteRequest,
  error: ApiError,
): void {
  observers.emit("writeOutOfSpace", call, write, principal?.user);
  fail(call, error);
}

/** Like `admitWrite`, for a command that writes no keys. `body` is its encoded request. */
export function admitCommand(
  replica: Replica,
  call: UnaryCall,
  field: CommandField,
  body: Uint8Array,
  user: Origin | null,
  onAdmitted: (entry: ClientEntry) => void,
): void {
  const accept = (request: Uint8Array): void => {
    const entry = entryFor(replica, call, field, request, user, null);
    if (entry === null) return;
    try {
      // An entry that cannot be decoded would crash every member, and again at each start. Writes of keys are decoded already.
      decodeCommand(entry.data);
    } catch (error) {
      return failWith(call, error);
    }
    onAdmitted(entry);
  };
  if (followingError(replica, field) === null) accept(body);
  else afterCatchUp(replica, call, body, accept);
}

/** Calls `decide` with a copy of the borrowed `body`, once this member has applied all committed entries. */
function afterCatchUp(
  replica: Replica,
  call: UnaryCall,
  body: Uint8Array,
  decide: (body: Uint8Array) => void | Promise<void>,
): void {
  const copy = copyBytes(body);
  linearize(replica)
    .then(() => decide(copy))
    .catch((error: unknown) => failWith(call, error));
}

/** Encodes the entry. Ends the call and returns null if this cluster follows another one, or at --max-request-bytes. */
function entryFor(
  replica: Replica,
  call: UnaryCall,
  field: CommandField,
  body: Uint8Array,
  user: Origin | null,
  write: Write | null,
): ClientEntry | null {
  const { config, requestIds } = replica;
  const error = followingError(replica, field);
  if (error === null) {
    const sequence = requestIds.next();
    const data = encodeCommand(requestIds.prefix, sequence, field, body, user);
    if (data.length <= config.maxRequestBytes) return { sequence, data, write };
  }
  fail(call, error ?? API_ERRORS.requestTooLarge);
  return null;
}

/** Returns the error for a command that a cluster rejects while it follows another one, or null. */
function followingError({ machine: { following } }: Replica, field: CommandField): ApiError | null {
  return following.isActive ? following.errorFor(commandName(field)) : null;
}

/**
 * Rejects a transaction whose puts with `ignoreValue` would rewrite more than fits into the memory. Such a request is tiny, but
 * every member must hold all these values to apply it.
 */
function keptValuesError({ config, machine }: Replica, write: Write): Error | null {
  const bytes = keptBytesOf(machine, write, /* unknownBytes */ 0);
  const allowedBytes = 2 * Math.max(config.storeBufferBytes, config.maxRequestBytes);
  if (bytes <= allowedBytes) return null;
  const bytesMax = Math.max(allowedBytes, keptValueBytesMax(memoryLimitBytes() ?? totalmem()));
  if (bytes <= bytesMax) return null;
  return new QuorateError(
    "resourceExhausted",
    `the puts with ignore_value would rewrite more than ${bytesMax} bytes: use several transactions, or raise the memory limit`,
  );
}

/** Bytes that a put, or the larger branch of a transaction, would write; 0 if there is no put. */
function writtenBytes(op: Write | RequestOp["request"]): number {
  if (op?.kind === "put" || op?.kind === "requestPut")
    return PUT_OVERHEAD_BYTES + op.value.key.length + op.value.value.length;
  if (op?.kind !== "txn" && op?.kind !== "requestTxn") return 0;
  return Math.max(branchBytes(op.value.success), branchBytes(op.value.failure));
}

function branchBytes(ops: readonly RequestOp[]): number {
  let bytes = 0;
  for (const { request } of ops) bytes += writtenBytes(request);
  return bytes;
}

function decodeWrite(kind: Write["kind"], message: Uint8Array): Write {
  if (kind === "put") return { kind, value: decodePutRequest(message) };
  if (kind === "txn") return { kind, value: decodeTxnRequest(message) };
  return { kind, value: decodeDeleteRangeRequest(message) };
}
