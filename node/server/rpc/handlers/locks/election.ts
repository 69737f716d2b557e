/**
 * Implements etcd's Election service with transactions on this member's own KV service. Each candidate puts a key into a queue
 * (lock-queue.ts), and the candidate with the oldest key leads. The value of the key is what the candidate proclaims.
 *
 * Transactions are sent with `NEVER_ABORTED`: once they are in the log, their outcome is awaited even if the client cancels.
 */
import { API_ERRORS, toError } from "../../../../../src/api/api-errors.ts";
import {
  decodeCampaignRequest,
  decodeLeaderRequest,
  decodeProclaimRequest,
  decodeResignRequest,
  encodeCampaignResponse,
  encodeLeaderResponse,
  encodeProclaimResponse,
  encodeResignResponse,
} from "../../../../../src/api/gen/election.ts";
import type {
  CampaignRequest,
  CampaignResponse,
  LeaderKey,
  LeaderResponse,
} from "../../../../../src/api/gen/election.ts";
import type { ResponseHeader } from "../../../../../src/api/gen/header.ts";
import { rangeRequest, txnRequest } from "../../../../../src/api/gen/kv.ts";
import { KV } from "../../../../../src/api/gen/methods.ts";
import { equalBytes, copyBytes } from "../../../../../src/base/bytes.ts";
import type { UnaryCall } from "../../../../../src/grpc/service.ts";
import {
  replyWith,
  queueKey,
  queuePrefix,
  createdAt,
  deleteOp,
  firstInQueue,
  putOp,
  rangeOp,
  rowsOf,
  forCleanup,
  leaseOrGrant,
  sessionOf,
  NEVER_ABORTED,
  awaitPredecessors,
  type Session,
  WAITER_BYTES,
} from "./lock-queue.ts";
import type { LocalCalls } from "../../local-call.ts";

type Header = ResponseHeader | null;

export function campaign(local: LocalCalls, call: UnaryCall, message: Uint8Array): void {
  const request = decodeCampaignRequest(copyBytes(message));
  call.countKept?.(WAITER_BYTES);
  const session = sessionOf(local, call);
  replyWith(call, encodeCampaignResponse, (signal) => runForLeader(session, request, signal));
}

/** Resolves once the client leads. If the client cancels the campaign, its key is deleted. */
async function runForLeader(
  session: Session,
  { name, lease: requestedLease, value }: CampaignRequest,
  signal: AbortSignal,
): Promise<CampaignResponse> {
  const { local, caller } = session;
  const lease = await leaseOrGrant(session, requestedLease, signal);
  const prefix = queuePrefix(name);
  const key = queueKey(prefix, lease);
  // Create the candidate's key, or read it if it exists. A key that does not exist has the create revision 0.
  const txn = txnRequest({
    compare: [createdAt(key, 0)],
    success: [putOp(key, value, lease)],
    failure: [rangeOp(rangeRequest({ key }))],
  });
  const { header, succeeded, responses } = await local.unary(caller, KV.txn, txn, NEVER_ABORTED);
  const [existing] = succeeded ? [] : rowsOf(responses[0]);
  const rev = existing?.createRevision ?? header?.revision ?? 0;
  const candidate: LeaderKey = { name, key, rev, lease };
  // The key already exists if the client has campaigned with this lease before. It may then still need the new value.
  let isValueStored = existing === undefined || equalBytes(existing.value, value);
  try {
    if (!isValueStored) await putValue(session, candidate, value, lease);
    isValueStored = true;
    // Wait until all keys that were created before this one are gone.
    await awaitPredecessors(session, prefix, rev - 1, signal);
  } catch (error) {
    // If only the wait has failed, the key stays, as in etcd: the client can campaign again with the same lease.
    const hasOnlyWaitFailed = !signal.aborted && isValueStored;
    if (!hasOnlyWaitFailed) await deleteKey(forCleanup(session), candidate).catch(() => {});
    throw error;
  }
  return { header, leader: candidate };
}

export function proclaim(local: LocalCalls, call: UnaryCall, message: Uint8Array): void {
  const { leader, value } = decodeProclaimRequest(copyBytes(message));
  const session = sessionOf(local, call);
  replyWith(call, encodeProclaimResponse, async (signal) => {
    if (leader === null) throw toError(API_ERRORS.electionLeaderMissing);
    const lease = await leaseOrGrant(session, leader.lease, signal);
    return { header: await putValue(session, leader, value, lease) };
  });
}

/** Changes the value of the candidate's key. Fails if the key was deleted, even if it was created again since. */
async function putValue(
  { local, caller }: Session,
  { key, rev }: LeaderKey,
  value: Uint8Array,
  lease: bigint,
): Promise<Header> {
  const txn = txnRequest({ compare: [createdAt(key, rev)], success: [putOp(key, value, lease)] });
  const { header, succeeded } = await local.unary(caller, KV.txn, txn, NEVER_ABORTED);
  if (!succeeded) throw toError(API_ERRORS.electionNotLeader);
  return header;
}

export function resign(local: LocalCalls, call: UnaryCall, message: Uint8Array): void {
  const { leader } = decodeResignRequest(copyBytes(message));
  const session = sessionOf(local, call);
  replyWith(call, encodeResignResponse, async () => {
    if (leader === null) throw toError(API_ERRORS.electionLeaderMissing);
    return { header: await deleteKey(session, leader) };
  });
}

/** Deletes the candidate's key, unless it was created again since. */
async function deleteKey({ local, caller }: Session, { key, rev }: LeaderKey): Promise<Header> {
  const txn = txnRequest({ compare: [createdAt(key, rev)], success: [deleteOp(key)] });
  return (await local.unary(caller, KV.txn, txn, NEVER_ABORTED)).header;
}

export function leader(local: LocalCalls, call: UnaryCall, message: Uint8Array): void {
  const { name } = decodeLeaderRequest(copyBytes(message));
  const { caller } = sessionOf(local, call);
  replyWith(call, encodeLeaderResponse, async (signal): Promise<LeaderResponse> => {
    const first = firstInQueue(queuePrefix(name));
    const { header, kvs } = await local.unary(caller, KV.range, first, signal);
    const [kv] = kvs;
    if (kv === undefined) throw toError(API_ERRORS.electionNoLeader);
    return { header, kv };
  });
}
