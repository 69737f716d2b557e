/**
 * Determines the author of a change to a key, for `quorate ctl history`. An author is a user and a cause, such as an expired
 * lease. Both come from the command in the log entry that made the change.
 */
import type { Command } from "../../src/api/gen/command.ts";
import { type ChangeAuthor, ChangeCause } from "../../src/api/gen/history.ts";
import type { DeleteRangeRequest, RequestOp, TxnRequest } from "../../src/api/gen/kv.ts";
import type { KeyValue } from "../../src/api/gen/mvcc.ts";

/** Bits for the kinds of deletions in a request. */
const DELETES_KEY = 1;
const DELETES_RANGE = 2;

/**
 * Returns the user and the cause for the whole revision that a command made. If the command deletes keys, the cause is that of
 * the deletions. Returns null for a revision of a followed etcd, which names no user.
 */
export function authorOf({ user, own, kind }: Command): ChangeAuthor | null {
  if (kind?.kind === "put") return { user, cause: ChangeCause.request };
  if (kind?.kind === "txn") return { user, cause: causeOf(deletionBitsOfTxn(kind.value)) };
  if (kind?.kind === "deleteRange") return { user, cause: causeOf(deletionBitOf(kind.value)) };
  if (kind?.kind !== "leaseRevoke") return null;
  // `own` is set if the revocation comes from a member and not from a client. The leader revokes a lease when it expires.
  return { user, cause: own ? ChangeCause.leaseExpired : ChangeCause.leaseRevoked };
}

/**
 * Returns the author of one change, given the author of its revision. A deletion, which has version 0, keeps the revision's
 * cause. The cause of a put is always a plain request, whatever else the transaction has deleted.
 */
export function authorOfChange(author: ChangeAuthor | null, kv: KeyValue): ChangeAuthor | null {
  return author === null || kv.version === 0 ? author : { ...author, cause: ChangeCause.request };
}

function causeOf(deletionBits: number): ChangeAuthor["cause"] {
  if (deletionBits === DELETES_RANGE) return ChangeCause.rangeDelete;
  // If a transaction has both kinds of deletions, the request does not show which kind removed a given key.
  return deletionBits === (DELETES_KEY | DELETES_RANGE) ? ChangeCause.unknown : ChangeCause.request;
}

function deletionBitOf({ rangeEnd }: DeleteRangeRequest): number {
  return rangeEnd.length === 0 ? DELETES_KEY : DELETES_RANGE;
}

/** Returns the bits for the kinds of deletions in all branches of the transaction. */
function deletionBitsOfTxn({ success, failure }: TxnRequest): number {
  return deletionBitsOfOps(success) | deletionBitsOfOps(failure);
}

function deletionBitsOfOps(ops: readonly RequestOp[]): number {
  let found = 0;
  for (const { request } of ops) {
    if (request?.kind === "requestDeleteRange") found |= deletionBitOf(request.value);
    else if (request?.kind === "requestTxn") found |= deletionBitsOfTxn(request.value);
  }
  return found;
}
