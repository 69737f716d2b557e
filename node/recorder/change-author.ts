/** Determines the user and the cause of a change to a key, from the command that made the change. */
import type { Command } from "../../src/api/gen/command.ts";
import { type ChangeAuthor, ChangeCause } from "../../src/api/gen/history.ts";
import type { DeleteRangeRequest, RequestOp, TxnRequest } from "../../src/api/gen/kv.ts";
import type { KeyValue } from "../../src/api/gen/mvcc.ts";

/** Bits for the kinds of deletions in a request. */
const OF_KEY = 1;
const OF_RANGE = 2;

/**
 * Returns the user and the cause for the whole revision that a command made. If the command deletes keys, the cause is that of
 * the deletions. Returns null for a revision of a followed etcd, which names no user.
 */
export function authorOf({ user, own, kind }: Command): ChangeAuthor | null {
  if (kind?.kind === "put") return { user, cause: ChangeCause.request };
  if (kind?.kind === "txn") return { user, cause: causeOf(deletionsOf(kind.value)) };
  if (kind?.kind === "deleteRange") return { user, cause: causeOf(deletionOf(kind.value)) };
  if (kind?.kind !== "leaseRevoke") return null;
  return { user, cause: own ? ChangeCause.leaseExpired : ChangeCause.leaseRevoked };
}

/**
 * Returns the author of one change, given the author of its revision. A deletion, which has version 0, keeps the revision's
 * cause. The cause of a put is always a plain request, whatever else the transaction has deleted.
 */
export function authorOfChange(author: ChangeAuthor | null, kv: KeyValue): ChangeAuthor | null {
  return author === null || kv.version === 0 ? author : { ...author, cause: ChangeCause.request };
}

function causeOf(deletions: number): ChangeAuthor["cause"] {
  if (deletions === OF_RANGE) return ChangeCause.rangeDelete;
  // If a transaction has both kinds of deletions, the request does not show which kind removed a given key.
  return deletions === (OF_KEY | OF_RANGE) ? ChangeCause.unknown : ChangeCause.request;
}

function deletionOf({ rangeEnd }: DeleteRangeRequest): number {
  return rangeEnd.length === 0 ? OF_KEY : OF_RANGE;
}

/** Returns the bits for the kinds of deletions in all branches of the transaction. */
function deletionsOf({ success, failure }: TxnRequest): number {
  return deletionsIn(success) | deletionsIn(failure);
}

function deletionsIn(ops: readonly RequestOp[]): number {
  let found = 0;
  for (const { request } of ops) {
    if (request?.kind === "requestDeleteRange") found |= deletionOf(request.value);
    else if (request?.kind === "requestTxn") found |= deletionsOf(request.value);
  }
  return found;
}
