/**
 * Executes transactions. All compares, including those of nested transactions, see the state before the transaction. The
 * operations of the chosen branches run in order and see the changes of earlier ones. All preconditions are checked before the
 * first change, so that a transaction is applied completely or not at all.
 */
import { compareBytes, EMPTY, toKey, type Key } from "../base/bytes.ts";
import { API_ERRORS, type ApiError } from "../api/api-errors.ts";
import { CompareResult, CompareTarget } from "../api/gen/kv.ts";
import type {
  Compare,
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "../api/gen/kv.ts";
import { NO_LEASE, type Lessor } from "../lease/lessor.ts";
import { SUB_MAX } from "../mvcc/key-index.ts";
import { leaseOf, valueOf } from "../mvcc/record.ts";
import type { Position } from "../mvcc/pins.ts";
import type { Store } from "../mvcc/store.ts";
import type { Version } from "../mvcc/version.ts";
import type { WriteTxn } from "../mvcc/write-txn.ts";
import { toRangeEnd } from "./range-end.ts";
import type { Rules } from "./versions.ts";
import type { DeleteRangeReply, OpReply, PutReply, TxnReply } from "./reply.ts";

/** Keys to delete before the event loop gets a turn. `WriteTxn.deleteRange` itself stops after fewer. */
const DELETED_KEYS_PER_SLICE = 4_000;

/** The revision of a range that must fail as compacted. Older releases reject it too, as a future one. See portable-write.ts. */
export const ALWAYS_COMPACTED: number = Number.MAX_SAFE_INTEGER - 1;

/** The chosen branch of a transaction and of its nested ones. It is chosen before anything changes. */
export interface Branch {
  readonly succeeded: boolean;
  readonly ops: readonly RequestOp[];
  /** The branches of the nested transactions in `ops`, in order. */
  readonly nested: readonly Branch[];
}

/** Runs requests on the store and the leases. The result depends only on the state and the request. */
export class Executor {
  readonly #store: Store;
  readonly #lessor: Lessor;

  constructor(store: Store, lessor: Lessor) {
    this.#store = store;
    this.#lessor = lessor;
  }

  /** Evaluates all compares and chooses the branches. */
  branch(request: TxnRequest): Branch {
    const succeeded = request.compare.every((compare) => this.#holds(compare));
    const ops = succeeded ? request.success : request.failure;
    const nested: Branch[] = [];
    for (const op of ops) {
      if (op.request?.kind === "requestTxn") nested.push(this.branch(op.request.value));
    }
    return { succeeded, ops, nested };
  }

  /** Checks the preconditions of the chosen branches. Returns null if all hold. */
  check(branch: Branch, rules: Rules): ApiError | null {
    let nested = 0;
    for (const { request } of branch.ops) {
      const error = this.#checkOp(request, branch.nested[nested], rules);
      if (request?.kind === "requestTxn") nested++;
      if (error !== null) return error;
    }
    return null;
  }

  checkPut(request: PutRequest): ApiError | null {
    if (request.lease !== NO_LEASE && !this.#lessor.has(request.lease))
      return API_ERRORS.leaseNotFound;
    const needsKey = request.ignoreValue || request.ignoreLease;
    return needsKey && this.#store.current(toKey(request.key)) === null
      ? API_ERRORS.keyNotFound
      : null;
  }

  checkRange(request: RangeRequest, rules: Rules): ApiError | null {
    const { revision, compactRevision } = this.#store;
    if (request.revision === ALWAYS_COMPACTED) return API_ERRORS.compacted;
    if (request.revision > revision) return API_ERRORS.futureRevision;
    // In etcd a negative revision means the latest for a single Range, and a compacted one for a range inside a transaction.
    const isOld = request.revision > 0 || (request.revision < 0 && rules.uses37Rules);
    if (isOld && request.revision < compactRevision) return API_ERRORS.compacted;
    return null;
  }

  put(txn: WriteTxn, request: PutRequest, isWaiting: boolean): PutReply {
    const key = toKey(request.key);
    let { value, lease } = request;
    if (request.ignoreValue || request.ignoreLease) {
      const now = txn.current(key);
      const record = now === null ? null : this.#store.recordSync(now);
      if (request.ignoreValue && record !== null) value = valueOf(record);
      if (request.ignoreLease && record !== null) lease = leaseOf(record);
    }
    const previous = txn.put(key, value, lease);
    this.#lessor.detach(key);
    if (lease !== NO_LEASE) this.#lessor.attach(lease, key);
    return {
      kind: "put",
      revision: txn.revision,
      previous: isWaiting && request.prevKv ? previous : null,
    };
  }

  /** Yields after each slice of keys, so that the event loop gets a turn. */
  *deleteRange(
    txn: WriteTxn,
    request: DeleteRangeRequest,
    isWaiting: boolean,
  ): Generator<undefined, DeleteRangeReply> {
    const end = toRangeEnd(request.rangeEnd);
    this.#store.counts.deletes++;
    const previous: Version[] = [];
    let deleted = 0;
    let from: Key = toKey(request.key);
    for (;;) {
      const slice = txn.deleteRange(from, end, DELETED_KEYS_PER_SLICE);
      deleted += slice.deleted.length;
      for (const version of slice.deleted) {
        this.#lessor.detach(version.key);
        if (isWaiting && request.prevKv) previous.push(version);
      }
      if (slice.next === null)
        return { kind: "deleteRange", revision: txn.revision, deleted, previous };
      from = slice.next;
      yield undefined;
    }
  }

  /** Runs the chosen branches. Yields as `deleteRange` does. */
  *run(txn: WriteTxn, branch: Branch, isWaiting: boolean): Generator<undefined, TxnReply> {
    const responses: OpReply[] = [];
    let nested = 0;
    if (branch.ops.length > 1) this.#store.counts.txns++;
    for (const { request } of branch.ops) {
      if (request === null) continue; // validation rejects it
      switch (request.kind) {
        case "requestRange":
          if (isWaiting) this.#store.counts.ranges++;
          responses.push({
            kind: "range",
            revision: txn.revision,
            request: request.value,
            position: positionOf(request.value, txn.position),
          });
          break;
        case "requestPut":
          responses.push(this.put(txn, request.value, isWaiting));
          break;
        case "requestDeleteRange":
          responses.push(yield* this.deleteRange(txn, request.value, isWaiting));
          break;
        case "requestTxn": {
          const inner = branch.nested[nested++];
          if (inner !== undefined) responses.push(yield* this.run(txn, inner, isWaiting));
          break;
        }
      }
    }
    return { kind: "txn", revision: txn.revision, succeeded: branch.succeeded, responses };
  }

  /** Returns the position at which a read-only transaction reads. */
  currentPosition(): Position {
    return { main: this.#store.revision, sub: SUB_MAX };
  }

  /** Runs a transaction that has only ranges, without nested transactions. */
  read(branch: Branch): TxnReply {
    const { revision } = this.#store;
    const responses: OpReply[] = [];
    if (branch.ops.length > 1) this.#store.counts.txns++;
    for (const { request } of branch.ops) {
      if (request?.kind === "requestRange") {
        this.#store.counts.ranges++;
        const position = positionOf(request.value, this.currentPosition());
        responses.push({ kind: "range", revision, request: request.value, position });
      }
    }
    return { kind: "txn", revision, succeeded: branch.succeeded, responses };
  }

  #checkOp(
    request: RequestOp["request"],
    nested: Branch | undefined,
    rules: Rules,
  ): ApiError | null {
    switch (request?.kind) {
      case "requestRange":
        return this.checkRange(request.value, rules);
      case "requestPut":
        return this.checkPut(request.value);
      case "requestTxn":
        return nested === undefined ? null : this.check(nested, rules);
      case "requestDeleteRange":
        return null;
      default:
        return API_ERRORS.keyNotFound;
    }
  }

  /** Returns whether a compare holds for its key, or for all keys of its range. */
  #holds(compare: Compare): boolean {
    const key = toKey(compare.key);
    const end = toRangeEnd(compare.rangeEnd);
    if (end === null) return this.#holdsFor(compare, this.#store.current(key));
    let found = false;
    let holds = true;
    this.#store.forEachCurrent(key, end, (version) => {
      found = true;
      holds = this.#holdsFor(compare, version);
      return holds;
    });
    return found ? holds : this.#holdsFor(compare, null);
  }

  #holdsFor(compare: Compare, version: Version | null): boolean {
    const order = this.#order(compare, version);
    if (order === null) return false;
    switch (compare.result) {
      case CompareResult.equal:
        return order === 0;
      case CompareResult.notEqual:
        return order !== 0;
      case CompareResult.greater:
        return order > 0;
      case CompareResult.less:
        return order < 0;
      default:
        return true; // etcd ignores unknown values
    }
  }

  /** Compares the stored value with that of the request. Returns null if there is nothing to compare. */
  #order(compare: Compare, version: Version | null): number | null {
    const union = compare.targetUnion;
    switch (compare.target) {
      case CompareTarget.version:
        return (version?.version ?? 0) - (union?.kind === "version" ? union.value : 0);
      case CompareTarget.create:
        return (version?.create ?? 0) - (union?.kind === "createRevision" ? union.value : 0);
      case CompareTarget.mod:
        return (version?.main ?? 0) - (union?.kind === "modRevision" ? union.value : 0);
      case CompareTarget.lease: {
        const wanted = union?.kind === "lease" ? union.value : NO_LEASE;
        const stored = version === null ? NO_LEASE : leaseOf(this.#store.recordSync(version));
        return stored === wanted ? 0 : stored < wanted ? -1 : 1;
      }
      case CompareTarget.value:
        return this.#orderOfValue(union?.kind === "value" ? union.value : null, version);
      default:
        return 0;
    }
  }

  #orderOfValue(wanted: Uint8Array | null, version: Version | null): number | null {
    if (version === null) return null; // every comparison with the value of a missing key fails
    const stored = valueOf(this.#store.recordSync(version));
    return compareBytes(stored, wanted ?? EMPTY);
  }
}

/** A range inside a transaction reads at its own revision, or after the earlier operations of the transaction. */
function positionOf(request: RangeRequest, now: Position): Position {
  return request.revision > 0 ? { main: request.revision, sub: SUB_MAX } : now;
}
