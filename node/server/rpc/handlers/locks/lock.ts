/**
 * etcd's Lock service. Each client that wants a lock puts a key into the lock's queue (lock-queue.ts). The client with the oldest
 * key holds the lock.
 */
import { API_ERRORS, toError } from "../../../../../src/api/api-errors.ts";
import { deleteRangeRequest, rangeRequest, txnRequest } from "../../../../../src/api/gen/kv.ts";
import {
  decodeLockRequest,
  decodeUnlockRequest,
  encodeLockResponse,
  encodeUnlockResponse,
} from "../../../../../src/api/gen/lock.ts";
import type { LockRequest, LockResponse } from "../../../../../src/api/gen/lock.ts";
import { KV } from "../../../../../src/api/gen/methods.ts";
import { EMPTY, copyBytes } from "../../../../../src/base/bytes.ts";
import type { UnaryCall } from "../../../../../src/grpc/service.ts";
import {
  replyWith,
  queueKey,
  queuePrefix,
  createdAt,
  firstInQueue,
  forCleanup,
  putOp,
  rangeOp,
  rowsOf,
  leaseOrGrant,
  sessionOf,
  NEVER_ABORTED,
  awaitPredecessors,
  type Session,
  WAITER_BYTES,
} from "./lock-queue.ts";
import type { LocalCalls } from "../../local-call.ts";

export function lock(local: LocalCalls, call: UnaryCall, message: Uint8Array): void {
  const request = decodeLockRequest(copyBytes(message));
  call.countKept?.(WAITER_BYTES);
  const session = sessionOf(local, call);
  replyWith(call, encodeLockResponse, (signal) => acquire(session, request, signal));
}

async function acquire(
  session: Session,
  request: LockRequest,
  signal: AbortSignal,
): Promise<LockResponse> {
  const { local, caller } = session;
  const lease = await leaseOrGrant(session, request.lease, signal);
  const prefix = queuePrefix(request.name);
  const key = queueKey(prefix, lease);
  const readOwnKey = rangeRequest({ key });
  const readHolder = rangeOp(firstInQueue(prefix));
  // A create revision of 0 means that the key does not exist yet. In both branches, the second response has the holder's key.
  const txn = txnRequest({
    compare: [createdAt(key, 0)],
    success: [putOp(key, EMPTY, lease), readHolder],
    failure: [rangeOp(readOwnKey), readHolder],
  });
  // This call is not aborted with the client's call, because its outcome decides whether a key has to be deleted.
  const { header, succeeded, responses } = await local.unary(caller, KV.txn, txn, NEVER_ABORTED);
  // The revision that created this client's key, which is its place in the queue. The key may exist from an earlier call.
  const ownRevision = succeeded
    ? (header?.revision ?? 0)
    : (rowsOf(responses[0])[0]?.createRevision ?? 0);
  const [holder] = rowsOf(responses[1]);
  if (holder === undefined || holder.createRevision === ownRevision) return { header, key };
  try {
    await awaitPredecessors(session, prefix, ownRevision - 1, signal);
    // The client's lease may have expired during the wait, which deletes its key.
    const held = await local.unary(caller, KV.range, readOwnKey, signal);
    if (held.kvs.length > 0) return { header: held.header, key };
  } catch (error) {
    await local
      .unary(forCleanup(session).caller, KV.deleteRange, deleteRangeRequest({ key }), NEVER_ABORTED)
      .catch(() => {
        // The key is then deleted when its lease expires.
      });
    throw error;
  }
  throw toError(API_ERRORS.lockSessionExpired);
}

export function unlock(local: LocalCalls, call: UnaryCall, message: Uint8Array): void {
  const { key } = decodeUnlockRequest(copyBytes(message));
  const { caller } = sessionOf(local, call);
  replyWith(call, encodeUnlockResponse, async (signal) => {
    const { header } = await local.unary(
      caller,
      KV.deleteRange,
      deleteRangeRequest({ key }),
      signal,
    );
    return { header };
  });
}
