/**
 * The queue behind the Lock and Election services. Each lock waiter or election candidate puts the key `<name>/<lease in hex>`.
 * The key that was created first holds the lock, or leads; the others wait until the key before theirs is deleted. The keys are
 * those of etcd's client/v3/concurrency: clients that lock through that library share the queue.
 */
import { API_ERRORS, statusText, toError } from "../../../../../src/api/api-errors.ts";
import {
  compare,
  CompareResult,
  CompareTarget,
  deleteRangeRequest,
  putRequest,
  rangeRequest,
  SortOrder,
  SortTarget,
} from "../../../../../src/api/gen/kv.ts";
import type {
  Compare,
  RangeRequest,
  RangeResponse,
  RequestOp,
  ResponseOp,
} from "../../../../../src/api/gen/kv.ts";
import { KV, Lease, Watch } from "../../../../../src/api/gen/methods.ts";
import { EventType } from "../../../../../src/api/gen/mvcc.ts";
import {
  decodeWatchResponse,
  encodeWatchRequest,
  watchCreateRequest,
  watchRequest,
} from "../../../../../src/api/gen/watch.ts";
import type { WatchCreateRequest, WatchResponse } from "../../../../../src/api/gen/watch.ts";
import { fromKey, copyBytes, prefixEnd, toKey } from "../../../../../src/base/bytes.ts";
import { QuorateError } from "../../../../../src/base/errors.ts";
import { Status, type ServerCall, type UnaryCall } from "../../../../../src/grpc/service.ts";
import { NO_LEASE } from "../../../../../src/lease/lessor.ts";
import type { Caller, LocalCalls } from "../../local-call.ts";
import { toCallError } from "../../local-parts.ts";

const WATCH_LOST = "lost watcher waiting for delete";
/** TTL of the lease that is granted to a request without one, in seconds. It is never renewed. */
const LEASE_TTL_SECONDS = 60;
/** The memory of a waiter's own calls and its watcher. */
export const WAITER_BYTES: number = 5 * 1024;
/**
 * The signal for calls that must run to their end, because their outcome decides what to clean up. The request timeout still
 * limits them.
 */
export const NEVER_ABORTED: AbortSignal = new AbortController().signal;

/** Calls this member's own methods on behalf of a client. */
export interface Session {
  readonly local: LocalCalls;
  readonly caller: Caller;
}

/**
 * The session of a call. It hides the header `hasleader`: as in etcd, only the call itself needs a leader when it starts, and its
 * steps wait through an election.
 */
export function sessionOf(local: LocalCalls, call: ServerCall): Session {
  return {
    local,
    caller: {
      header: (name) => (name === "hasleader" ? undefined : call.header(name)),
      remoteAddress: call.remoteAddress,
      certificate: call.certificate,
      parent: call,
    },
  };
}

/** The session for deleting the key of a waiter that has failed or left. Its writes do not depend on the client's call. */
export function forCleanup({ local, caller }: Session): Session {
  return { local, caller: { ...caller, parent: null } };
}

/**
 * Replies with the result of `work`, which `cancelWork` aborts. As in etcd, every error has the status UNKNOWN and its own text.
 */
export function replyWith<Response>(
  call: UnaryCall,
  encode: (response: Response) => Uint8Array,
  work: (signal: AbortSignal) => Promise<Response>,
): void {
  const abort = new AbortController();
  call.context = abort;
  work(abort.signal).then(
    (response) => call.reply(encode(response)),
    (error: unknown) => call.end(Status.unknown, QuorateError.from(error).message),
  );
}

/** Called when the client has canceled the call, or its deadline has passed. */
export function cancelWork(call: ServerCall): void {
  if (call.context instanceof AbortController) {
    call.context.abort(toError(API_ERRORS.contextCanceled));
  }
}

/** Grants a lease if the request has none. */
export async function leaseOrGrant(
  { local, caller }: Session,
  lease: bigint,
  signal: AbortSignal,
): Promise<bigint> {
  if (lease !== NO_LEASE) return lease;
  const request = { id: NO_LEASE, ttl: LEASE_TTL_SECONDS };
  return (await local.unary(caller, Lease.leaseGrant, request, signal)).id;
}

export function queuePrefix(name: Uint8Array): Uint8Array {
  return Buffer.concat([name, Buffer.from("/")]);
}

export function queueKey(prefix: Uint8Array, lease: bigint): Uint8Array {
  return Buffer.concat([prefix, Buffer.from(lease.toString(16))]);
}

/** Returns a comparison that holds if the key was created at `revision`. With 0, it holds if the key does not exist. */
export function createdAt(key: Uint8Array, revision: number): Compare {
  return compare({
    result: CompareResult.equal,
    target: CompareTarget.create,
    key,
    targetUnion: { kind: "createRevision", value: revision },
  });
}

export function putOp(key: Uint8Array, value: Uint8Array, lease: bigint): RequestOp {
  return { request: { kind: "requestPut", value: putRequest({ key, value, lease }) } };
}

export function rangeOp(value: RangeRequest): RequestOp {
  return { request: { kind: "requestRange", value } };
}

export function deleteOp(key: Uint8Array): RequestOp {
  return { request: { kind: "requestDeleteRange", value: deleteRangeRequest({ key }) } };
}

/** The rows of a range inside a transaction. */
export function rowsOf(op: ResponseOp | undefined): RangeResponse["kvs"] {
  return op?.response?.kind === "responseRange" ? op.response.value.kvs : [];
}

/** Returns the request for the key in the queue that was created first. */
export function firstInQueue(prefix: Uint8Array): RangeRequest {
  return rangeRequest({
    key: prefix,
    rangeEnd: rangeEndOf(prefix),
    limit: 1,
    sortOrder: SortOrder.ascend,
    sortTarget: SortTarget.create,
  });
}

function rangeEndOf(prefix: Uint8Array): Uint8Array {
  const end = prefixEnd(toKey(prefix));
  // In etcd's API, a range end of one zero byte means "up to the last key".
  return end === null ? new Uint8Array(1) : fromKey(end);
}

/**
 * Resolves once no key in the queue was created at `revision` or earlier. A waiter passes the revision just before its own key
 * was created. It watches only its nearest predecessor, so a deletion does not wake all waiters.
 */
export async function awaitPredecessors(
  session: Session,
  prefix: Uint8Array,
  revision: number,
  signal: AbortSignal,
): Promise<void> {
  const newestPredecessor = rangeRequest({
    ...firstInQueue(prefix),
    sortOrder: SortOrder.descend,
    maxCreateRevision: revision,
  });
  for (;;) {
    const { header, kvs } = await session.local.unary(
      session.caller,
      KV.range,
      newestPredecessor,
      signal,
    );
    const [predecessor] = kvs;
    if (predecessor === undefined) return;
    const watch = { key: predecessor.key, startRevision: header?.revision ?? 0 };
    await watchUntil(session, watch, signal, ({ events }, consumed) => {
      consumed();
      return events.some(({ type }) => type === EventType.delete);
    }).catch(unlessCompacted);
  }
}

/** A compaction may pass the revision of a read before its watch has begun. The waiter then reads the queue again. */
function unlessCompacted(thrown: unknown): void {
  if (QuorateError.from(thrown).message !== API_ERRORS.compacted.text) throw thrown;
}

export function watchPrefix(
  prefix: Uint8Array,
  startRevision: number,
): Partial<WatchCreateRequest> {
  return { key: prefix, rangeEnd: rangeEndOf(prefix), startRevision };
}

/**
 * Watches until `visit` returns true, and rejects if the watch ends first. `visit` must call `consumed` once it no longer needs
 * the response, because the watch pauses while too many responses are unconsumed.
 */
export function watchUntil(
  { local, caller }: Session,
  request: Partial<WatchCreateRequest>,
  signal: AbortSignal,
  visit: (response: WatchResponse, consumed: () => void) => boolean,
): Promise<void> {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  if (signal.aborted) {
    reject(signal.reason);
    return promise;
  }
  const finish = (): void => {
    signal.removeEventListener("abort", onAbort);
    stream.cancel(Status.cancelled);
  };
  const onAbort = (): void => {
    finish();
    reject(signal.reason);
  };
  const stream = local.openStream(caller, Watch.watch.path, {
    onMessage: (message) => {
      const response = decodeWatchResponse(message);
      const error = response.canceled ? cancelError(response) : null;
      const keepsWatching =
        error === null && !visit(response, () => stream.consumed(message.length));
      if (keepsWatching) return;
      finish();
      if (error === null) resolve();
      else reject(error);
    },
    onEnd: (status, text) => {
      signal.removeEventListener("abort", onAbort);
      const isLost = status === Status.ok;
      reject(isLost ? new QuorateError("unknown", WATCH_LOST) : toCallError(status, text));
    },
  });
  signal.addEventListener("abort", onAbort, { once: true });
  const create = watchCreateRequest(request);
  stream.write(
    copyBytes(
      encodeWatchRequest(watchRequest({ requestUnion: { kind: "createRequest", value: create } })),
    ),
  );
  return promise;
}

/** Returns the error for a canceled watch. As in etcd's client, a cancellation without a reason counts as a future revision. */
function cancelError({ compactRevision, cancelReason }: WatchResponse): QuorateError {
  if (compactRevision !== 0) return toError(API_ERRORS.compacted);
  if (cancelReason === "") return toError(API_ERRORS.futureRevision);
  // Clients know etcd's errors by their exact text, and log in again after some of them.
  const known = Object.values(API_ERRORS).find((error) => statusText(error) === cancelReason);
  return known === undefined ? new QuorateError("unknown", cancelReason) : toError(known);
}
