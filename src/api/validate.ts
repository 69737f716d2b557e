/**
 * Checks of requests that need nothing but the request. They run in etcd's order, so that a request with two mistakes gets the
 * same error (etcd v3.6, server/etcdserver/api/v3rpc/key.go). Each returns null if the request is valid.
 */
import { successor, toKey } from "../base/bytes.ts";
import type { Key } from "../base/bytes.ts";
import { API_ERRORS } from "./api-errors.ts";
import type { ApiError } from "./api-errors.ts";
import { SortOrder, SortTarget } from "./gen/kv.ts";
import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "./gen/kv.ts";
import type { LeaseGrantRequest } from "./gen/lease.ts";
import { Intervals } from "./intervals.ts";

export function checkRange(request: RangeRequest): ApiError | null {
  if (request.key.length === 0) return API_ERRORS.emptyKey;
  const { sortOrder, sortTarget } = request;
  if (sortOrder < SortOrder.none || sortOrder > SortOrder.descend) {
    return API_ERRORS.invalidSortOption;
  }
  if (sortTarget < SortTarget.key || sortTarget > SortTarget.value) {
    return API_ERRORS.invalidSortOption;
  }
  return null;
}

/** Checks a request of RangeStream, which supports fewer options than Range. Clients fall back to Range for the others. */
export function checkRangeStream(request: RangeRequest): ApiError | null {
  const fault = checkRange(request);
  if (fault !== null) return fault;
  const { sortOrder, sortTarget } = request;
  const inKeyOrder = sortTarget === SortTarget.key && sortOrder !== SortOrder.descend;
  if (!inKeyOrder) return API_ERRORS.streamOrder;
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  const filtered =
    minModRevision !== 0 ||
    maxModRevision !== 0 ||
    minCreateRevision !== 0 ||
    maxCreateRevision !== 0;
  return filtered ? API_ERRORS.streamFilters : null;
}

export function checkPut(request: PutRequest): ApiError | null {
  if (request.key.length === 0) return API_ERRORS.emptyKey;
  if (request.ignoreValue && request.value.length > 0) return API_ERRORS.valueProvided;
  if (request.ignoreLease && request.lease !== 0n) return API_ERRORS.leaseProvided;
  return null;
}

export function checkDeleteRange(request: DeleteRangeRequest): ApiError | null {
  return request.key.length === 0 ? API_ERRORS.emptyKey : null;
}

/**
 * Checks a Txn. `opsMax` is --max-txn-ops, which limits each of its three lists. A nested Txn gets what its parent's longest list
 * leaves over: with a limit of 128 and a longest list of 100, the lists of a nested Txn may have 28 entries.
 */
export function checkTxn(request: TxnRequest, opsMax: number): ApiError | null {
  const fault = checkTxnShape(request, opsMax);
  if (fault !== null) return fault;
  // Duplicate keys are checked second, because the check above limits how many operations have to be compared.
  if (!hasNested(request)) {
    return hasFlatDuplicate(request.success) || hasFlatDuplicate(request.failure)
      ? API_ERRORS.duplicateKey
      : null;
  }
  return collectWrites(request.success) === null || collectWrites(request.failure) === null
    ? API_ERRORS.duplicateKey
    : null;
}

function checkTxnShape(request: TxnRequest, opsMax: number): ApiError | null {
  const { compare, success, failure } = request;
  const ops = Math.max(compare.length, success.length, failure.length);
  if (ops > opsMax) return API_ERRORS.tooManyOps;
  for (const { key } of compare) if (key.length === 0) return API_ERRORS.emptyKey;
  return checkOps(success, opsMax - ops) ?? checkOps(failure, opsMax - ops);
}

function checkOps(ops: readonly RequestOp[], nestedMax: number): ApiError | null {
  for (const op of ops) {
    const fault = checkOp(op, nestedMax);
    if (fault !== null) return fault;
  }
  return null;
}

function checkOp({ request }: RequestOp, nestedMax: number): ApiError | null {
  // etcd returns this error for an empty operation.
  if (request === null) return API_ERRORS.keyNotFound;
  switch (request.kind) {
    case "requestRange":
      return checkRange(request.value);
    case "requestPut":
      return checkPut(request.value);
    case "requestDeleteRange":
      return checkDeleteRange(request.value);
    case "requestTxn":
      return checkTxnShape(request.value, nestedMax);
  }
}

function hasNested({ success, failure }: TxnRequest): boolean {
  for (const { request } of success) if (request?.kind === "requestTxn") return true;
  for (const { request } of failure) if (request?.kind === "requestTxn") return true;
  return false;
}

/** Whether a list without nested Txns writes a key twice. Only a put can collide, with another put or with a deletion. */
function hasFlatDuplicate(ops: readonly RequestOp[]): boolean {
  // Most Txns cannot have a collision, and this spares them all allocations.
  if (ops.length < 2) return false;
  const puts: Key[] = [];
  for (const { request } of ops) {
    if (request?.kind === "requestPut") puts.push(toKey(request.value.key));
    else if (request?.kind === "requestDeleteRange") return collectWrites(ops) === null;
  }
  // Sorting is faster than a `Set`, which makes V8 copy each key into its table of strings.
  return puts.toSorted().some((key, at, sorted) => at > 0 && key === sorted[at - 1]);
}

interface Writes {
  readonly puts: Set<Key>;
  readonly deletes: Intervals;
}

/**
 * Collects the writes of a list of operations with its nested Txns. Returns null if a key is put twice, or put and deleted.
 *
 * Two peculiarities are copied from etcd. A deletion with the end "\0" (no end) collides with nothing, because the end is
 * compared literally. And the puts of a nested Txn are compared with the deletions of this list and of earlier nested Txns only.
 */
function collectWrites(ops: readonly RequestOp[]): Writes | null {
  const deletes = new Intervals();
  for (const { request } of ops) {
    if (request?.kind !== "requestDeleteRange") continue;
    const from = toKey(request.value.key);
    const { rangeEnd } = request.value;
    deletes.add(from, rangeEnd.length === 0 ? successor(from) : toKey(rangeEnd));
  }
  let puts = new Set<Key>();
  for (const { request } of ops) {
    if (request?.kind !== "requestTxn") continue;
    const then = collectWrites(request.value.success);
    if (then === null) return null;
    const otherwise = collectWrites(request.value.failure);
    if (otherwise === null) return null;
    if (collides(then.puts, puts, deletes) || collides(otherwise.puts, puts, deletes)) return null;
    // Both branches may put the same key, because only one of them runs.
    puts = union(puts, union(then.puts, otherwise.puts));
    deletes.addAll(then.deletes);
    deletes.addAll(otherwise.deletes);
  }
  for (const { request } of ops) {
    if (request?.kind !== "requestPut") continue;
    const key = toKey(request.value.key);
    if (puts.has(key) || deletes.covers(key)) return null;
    puts.add(key);
  }
  return { puts, deletes };
}

/** Whether one of the keys in `added` is also put by `puts` or deleted by `deletes`. */
function collides(added: ReadonlySet<Key>, puts: ReadonlySet<Key>, deletes: Intervals): boolean {
  const [small, large] = added.size < puts.size ? [added, puts] : [puts, added];
  for (const key of small) if (large.has(key)) return true;
  if (deletes.empty) return false;
  for (const key of added) if (deletes.covers(key)) return true;
  return false;
}

/** Adds the smaller set to the larger one, so that depth does not multiply the work. Neither may be used afterwards. */
function union(a: Set<Key>, b: Set<Key>): Set<Key> {
  const [small, large] = a.size < b.size ? [a, b] : [b, a];
  for (const key of small) large.add(key);
  return large;
}

export function checkLeaseGrant(request: LeaseGrantRequest, ttlMax: number): ApiError | null {
  return request.ttl > ttlMax ? API_ERRORS.leaseTtlTooLarge : null;
}
