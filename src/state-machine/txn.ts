/**
 * Executes transactions. All compares, including those of nested transactions, see the state before the transaction. The
 * operations of the chosen branches run in order and see the changes of earlier ones. All preconditions are checked before the
 * first change, so that a transaction is applied completely or not at all.
 *
 * A `Version` is one state of a key in the in-memory key index. It has the key's revisions, and the count of its puts, which etcd
 * also calls `version`. The value and the lease are only in the version's record, which may be on the disk.
 *
 * A caller takes a transaction through these steps of an `Executor`. Only the last one changes the store:
 * 1. `branch` evaluates the compares. `loadBranch` must do so instead if `mayWait` is true for the request, which means that
 *    it compares a range, a value, or a lease, or has a put that keeps a value or a lease.
 * 2. `check` finds the errors that the chosen operations would cause.
 * 3. `loadKeptContent` loads the records for the puts that keep a key's value or lease, if there are any.
 * 4. `run` executes the operations. A read-only transaction that bypasses the log uses `read` instead.
 *
 * A position in the history is `main`, a revision, and `sub`, a change within it; `SUB_MAX` is the end of the revision.
 *
 * Every member applies each write, but only one member has the client that waits for the reply. There, `isClientWaiting` is true.
 * The other members do not collect previous values.
 */
import { assertDefined } from "../base/assert.ts";
import { compareBytes, EMPTY, successor, toKey, type Key } from "../base/bytes.ts";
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
import { plainQuery } from "../mvcc/range.ts";
import type { Revision } from "../mvcc/revision.ts";
import type { KeyBudget, Store } from "../mvcc/store.ts";
import type { Version, VersionNumber } from "../mvcc/version.ts";
import type { WriteTxn } from "../mvcc/write-txn.ts";
import { toRangeEnd } from "./range-end.ts";
import type { Rules } from "./versions.ts";
import type { DeleteRangeReply, OpReply, PutReply, TxnReply } from "./reply.ts";

/** Keys to delete before yielding to the event loop. `WriteTxn.deleteRange` itself stops after fewer. */
const DELETED_KEYS_PER_SLICE = 4_000;

/** Nested transactions can have tens of thousands of puts. */
const PUTS_PER_SLICE = 1_000;

/** A delete of more keys returns their previous values as a range. */
const PREVIOUS_VERSIONS_MAX = 100;

/** A compare of a range loads at most this many records into memory at a time. */
const RECORDS_PER_LOAD = 32;
/** The keys that the compares of a transaction visit before they yield to the event loop. */
const COMPARED_KEYS_PER_SLICE = 4_000;
/** Reading this much of a record costs as much as visiting a key. */
const RECORD_BYTES_PER_KEY = 256;

/**
 * Work that changes nothing. It yields the versions whose records must be read from the disk, and continues with them. It yields
 * an empty list to let the event loop run.
 */
export type Loading<Result> = Generator<readonly Version[], Result, readonly Uint8Array[]>;

/** Work that may begin like `Loading`, and then yields undefined between slices of its changes. */
export type Work<Result> = Generator<readonly Version[] | undefined, Result, readonly Uint8Array[]>;

type Content = Pick<PutRequest, "value" | "lease">;

/**
 * A special revision for a range that must fail as compacted. Stored logs and archives have it in place of a negative revision.
 */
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
  /**
   * A put with `ignoreValue` or `ignoreLease` keeps the key's stored value or lease, which must be loaded before the put runs.
   * This map has the value and lease that each such put will write. `loadKeptContent` adds an item, and the put removes it.
   */
  readonly #loadedContent = new Map<PutRequest, Content>();

  constructor(store: Store, lessor: Lessor) {
    this.#store = store;
    this.#lessor = lessor;
  }

  /** Evaluates all compares and chooses the branches. Only for requests for which `mayWait` is false. */
  branch(request: TxnRequest): Branch {
    const succeeded = request.compare.every((compare) => this.#holds(compare, null));
    const ops = succeeded ? request.success : request.failure;
    const nested: Branch[] = [];
    for (const op of ops) {
      if (op.request?.kind === "requestTxn") nested.push(this.branch(op.request.value));
    }
    return { succeeded, ops, nested };
  }

  /**
   * Like `branch`, for any request. The compares see the store as of `at`. If entries are applied while records are loading, the
   * caller must pin `at`, which keeps a compaction from deleting those records.
   */
  *loadBranch(
    request: TxnRequest,
    at: Position,
    slice: KeyBudget = { keysLeft: COMPARED_KEYS_PER_SLICE },
  ): Loading<Branch> {
    let succeeded = true;
    for (const compare of request.compare)
      succeeded &&= needsScan(compare)
        ? yield* this.#holdsForAll(compare, at, slice)
        : this.#holds(compare, at);
    const ops = succeeded ? request.success : request.failure;
    const nested: Branch[] = [];
    for (const { request: op } of ops) {
      if (op?.kind === "requestTxn") nested.push(yield* this.loadBranch(op.value, at, slice));
    }
    return { succeeded, ops, nested };
  }

  /**
   * Loads the stored value or lease for each put with `ignoreValue` or `ignoreLease`. All of the puts must run afterward, because
   * only running a put removes it from `#loadedContent`.
   */
  *loadKeptContent(puts: readonly PutRequest[]): Loading<void> {
    for (const put of puts.filter(keepsValueOrLease)) {
      const version = this.#store.current(toKey(put.key));
      if (version !== null)
        this.#loadedContent.set(put, contentOf(put, yield* this.#loadRecord(version)));
    }
  }

  /**
   * Checks the preconditions of the chosen branches. Returns null if all hold. A range may not read beyond `revision`. `rules`
   * says whether the rules of etcd 3.6 or 3.7 apply.
   */
  check(branch: Branch, rules: Rules, revision: number = this.#store.revision): ApiError | null {
    let nestedAt = 0;
    for (const { request } of branch.ops) {
      const error = this.#checkOp(request, branch.nested[nestedAt], rules, revision);
      if (request?.kind === "requestTxn") nestedAt++;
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

  checkRange(request: RangeRequest, rules: Rules, revision: number): ApiError | null {
    const { compactRevision } = this.#store;
    if (request.revision === ALWAYS_COMPACTED) return API_ERRORS.compacted;
    if (request.revision > revision) return API_ERRORS.futureRevision;
    // In etcd 3.7, a negative revision inside a transaction is compared with the compact revision, so it can fail as compacted.
    // By the rules of 3.6, as in a single Range, it means the latest revision.
    const canBeCompacted = request.revision > 0 || (request.revision < 0 && rules.uses37Rules);
    if (canBeCompacted && request.revision < compactRevision) return API_ERRORS.compacted;
    return null;
  }

  put(txn: WriteTxn, request: PutRequest, isClientWaiting: boolean): PutReply {
    const key = toKey(request.key);
    const { value, lease } = keepsValueOrLease(request)
      ? this.#takeLoadedContent(txn, key, request)
      : request;
    const previous = txn.put(key, value, lease);
    if (lease === NO_LEASE) this.#lessor.detach(key);
    else this.#lessor.attach(lease, key);
    return {
      kind: "put",
      revision: txn.revision,
      previous: isClientWaiting && request.prevKv ? previous : null,
    };
  }

  /**
   * Returns the value and lease for a put that keeps one of them. Usually, that is what `loadKeptContent` has loaded. But an
   * earlier operation of this transaction may have changed the key since:
   * - If it has deleted the key, there is nothing to keep, and the put writes the value and lease of its request.
   * - If it has rewritten the key, the put keeps what that operation wrote.
   */
  #takeLoadedContent(txn: WriteTxn, key: Key, request: PutRequest): Content {
    const kept = assertDefined(this.#loadedContent.get(request), "what a put keeps was loaded");
    this.#loadedContent.delete(request);
    const current = txn.current(key);
    if (current === null) return request;
    const isRewritten = current.main === txn.main;
    // A record that this transaction has written is still in memory.
    return isRewritten ? contentOf(request, this.#store.recordSync(current)) : kept;
  }

  /** Deletes a range. Yields after each slice of keys, so that the event loop can run. */
  *deleteRange(
    txn: WriteTxn,
    request: DeleteRangeRequest,
    isClientWaiting: boolean,
  ): Generator<undefined, DeleteRangeReply> {
    const end = toRangeEnd(request.rangeEnd);
    if (isClientWaiting && request.prevKv && end !== null) {
      const query = plainQuery(toKey(request.key), end);
      if (this.#store.count(query.key, end) > PREVIOUS_VERSIONS_MAX) {
        const previousRange = { query, position: txn.position };
        const reply = yield* this.deleteRange(txn, { ...request, prevKv: false }, isClientWaiting);
        return { ...reply, previousRange };
      }
    }
    this.#store.counts.deletes++;
    const previous: Version[] = [];
    let deleted = 0;
    let from: Key = toKey(request.key);
    for (;;) {
      const slice = txn.deleteRange(from, end, DELETED_KEYS_PER_SLICE);
      deleted += slice.deleted.length;
      for (const version of slice.deleted) {
        this.#lessor.detach(version.key);
        if (isClientWaiting && request.prevKv) previous.push(version);
      }
      // The count includes the earlier deletes of a transaction, which may have many that each fit into one slice.
      const { sub } = txn.position;
      const hasFilledSlice =
        sub >= DELETED_KEYS_PER_SLICE && sub % DELETED_KEYS_PER_SLICE < slice.deleted.length;
      if (slice.next !== null || hasFilledSlice) yield undefined;
      if (slice.next === null)
        return { kind: "deleteRange", revision: txn.revision, deleted, previous };
      from = slice.next;
    }
  }

  /**
   * Runs the chosen branches. Yields as `deleteRange` does. A range reads no rows here: its reply has the position at which they
   * are read later.
   */
  *run(txn: WriteTxn, branch: Branch, isClientWaiting: boolean): Generator<undefined, TxnReply> {
    const responses: OpReply[] = [];
    let nestedAt = 0;
    // `counts` is for the metrics. A range is counted only on the member that reads its rows.
    if (branch.ops.length > 1) this.#store.counts.txns++;
    for (const { request } of branch.ops) {
      if (request === null) continue; // validation rejects it
      switch (request.kind) {
        case "requestRange":
          if (isClientWaiting) this.#store.counts.ranges++;
          responses.push({
            kind: "range",
            revision: txn.revision,
            request: request.value,
            position: positionOf(request.value, txn.position),
          });
          break;
        case "requestPut":
          responses.push(this.put(txn, request.value, isClientWaiting));
          if (txn.changeCount % PUTS_PER_SLICE === 0) yield undefined;
          break;
        case "requestDeleteRange":
          responses.push(yield* this.deleteRange(txn, request.value, isClientWaiting));
          break;
        case "requestTxn": {
          const inner = branch.nested[nestedAt++];
          if (inner !== undefined) responses.push(yield* this.run(txn, inner, isClientWaiting));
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
  read(branch: Branch, at: Position): TxnReply {
    const revision = at.main as Revision;
    const responses: OpReply[] = [];
    if (branch.ops.length > 1) this.#store.counts.txns++;
    for (const { request } of branch.ops) {
      if (request?.kind === "requestRange") {
        this.#store.counts.ranges++;
        const position = positionOf(request.value, at);
        responses.push({ kind: "range", revision, request: request.value, position });
      }
    }
    return { kind: "txn", revision, succeeded: branch.succeeded, responses };
  }

  /** `nestedBranch` is used only if the operation is a transaction, and is then its chosen branch. */
  #checkOp(
    request: RequestOp["request"],
    nestedBranch: Branch | undefined,
    rules: Rules,
    revision: number,
  ): ApiError | null {
    switch (request?.kind) {
      case "requestRange":
        return this.checkRange(request.value, rules, revision);
      case "requestPut":
        return this.checkPut(request.value);
      case "requestTxn":
        return nestedBranch === undefined ? null : this.check(nestedBranch, rules, revision);
      case "requestDeleteRange":
        return null;
      default:
        // The operation has no request. Validation rejects that with the same error.
        return API_ERRORS.keyNotFound;
    }
  }

  /** Returns whether a compare holds, if `needsScan` is false for it. Without `at`, the compare sees the newest state. */
  #holds(compare: Compare, at: Position | null): boolean {
    const key = toKey(compare.key);
    return this.#holdsFor(
      compare,
      at === null ? this.#store.current(key) : this.#store.versionAt(key, at),
    );
  }

  /**
   * Returns whether a compare holds for all keys of its range. A range without keys is compared like a key that does not exist.
   * Records in memory are compared at once. The others are loaded `RECORDS_PER_LOAD` at a time, and then compared.
   */
  *#holdsForAll(compare: Compare, at: Position, slice: KeyBudget): Loading<boolean> {
    let from: Key | null = toKey(compare.key);
    const end = toRangeEnd(compare.rangeEnd) ?? successor(from);
    let hasKeys = false;
    let holds = true;
    const toLoad: Version[] = [];
    const visit = (version: Version): boolean => {
      hasKeys = true;
      const record = comparesRecords(compare) ? this.#store.recordNow(version) : null;
      if (record === undefined) {
        if (toLoad.push(version) === RECORDS_PER_LOAD) slice.keysLeft = 0;
        return true;
      }
      if (record !== null) slice.keysLeft -= Math.ceil(record.length / RECORD_BYTES_PER_KEY);
      holds = this.#holdsFor(compare, version, record);
      return holds;
    };
    const numbers = comparedNumbers(compare);
    const visitNumber = (number: number): boolean => {
      hasKeys = true;
      holds = isWanted(compare.result, number - (numbers?.wanted ?? 0));
      return holds;
    };
    while (from !== null) {
      from =
        numbers === null
          ? this.#store.forEachAt(from, end, at, visit, slice)
          : this.#store.forEachNumberAt(from, end, at, numbers.field, visitNumber, slice);
      if (!holds) return false;
      if (from === null && toLoad.length === 0) break;
      const loaded: readonly Uint8Array[] = yield toLoad.splice(0);
      slice.keysLeft = COMPARED_KEYS_PER_SLICE;
      if (!loaded.every((record) => this.#holdsFor(compare, null, record))) return false;
    }
    return hasKeys || this.#holdsFor(compare, null);
  }

  *#loadRecord(version: Version): Loading<Uint8Array> {
    return this.#store.recordNow(version) ?? assertDefined((yield [version])[0], "it was loaded");
  }

  /**
   * Whether a compare holds for one key. A compare of values or leases uses only `record`, so `version` may be null. Any other
   * compare uses only `version`. For a key that does not exist, both are null.
   */
  #holdsFor(compare: Compare, version: Version | null, record: Uint8Array | null = null): boolean {
    const order = this.#compareTarget(compare, version, record);
    return order !== null && isWanted(compare.result, order);
  }

  /**
   * Returns a negative number, zero, or a positive number if the key's version, revision, lease, or value is below, equal to, or
   * above the one in the compare. Returns null for the value of a key that does not exist.
   */
  #compareTarget(
    compare: Compare,
    version: Version | null,
    record: Uint8Array | null,
  ): number | null {
    const numbers = comparedNumbers(compare);
    if (numbers !== null) return (version?.[numbers.field] ?? 0) - numbers.wanted;
    const union = compare.targetUnion;
    switch (compare.target) {
      case CompareTarget.lease: {
        const wanted = union?.kind === "lease" ? union.value : NO_LEASE;
        const stored = record === null ? NO_LEASE : leaseOf(record);
        return stored === wanted ? 0 : stored < wanted ? -1 : 1;
      }
      case CompareTarget.value:
        return this.#compareValue(union?.kind === "value" ? union.value : null, record);
      default:
        return 0;
    }
  }

  #compareValue(wanted: Uint8Array | null, record: Uint8Array | null): number | null {
    if (record === null) return null; // every comparison with the value of a missing key fails
    const stored = valueOf(record);
    return compareBytes(stored, wanted ?? EMPTY);
  }
}

/** Whether a compare or a put in any branch may have to wait for the disk, or for another iteration of the event loop. */
export function mayWait({ compare, success, failure }: TxnRequest): boolean {
  return compare.some(needsScan) || success.some(opMayWait) || failure.some(opMayWait);
}

function opMayWait({ request }: RequestOp): boolean {
  if (request?.kind === "requestPut") return keepsValueOrLease(request.value);
  return request?.kind === "requestTxn" && mayWait(request.value);
}

/** Whether a compare needs more than one lookup in the key index. */
function needsScan(compare: Compare): boolean {
  return compare.rangeEnd.length > 0 || comparesRecords(compare);
}

/** Returns which number of a version is compared, and with what. Returns null if the target is not such a number. */
function comparedNumbers({
  target,
  targetUnion: union,
}: Compare): { readonly field: VersionNumber; readonly wanted: number } | null {
  switch (target) {
    case CompareTarget.version:
      return { field: "version", wanted: union?.kind === "version" ? union.value : 0 };
    case CompareTarget.create:
      return { field: "create", wanted: union?.kind === "createRevision" ? union.value : 0 };
    case CompareTarget.mod:
      return { field: "main", wanted: union?.kind === "modRevision" ? union.value : 0 };
    default:
      return null;
  }
}

/** Whether a compare asks for this `order`, which is negative, zero, or positive. */
function isWanted(result: Compare["result"], order: number): boolean {
  switch (result) {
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

function comparesRecords({ target }: Compare): boolean {
  return target === CompareTarget.value || target === CompareTarget.lease;
}

export function keepsValueOrLease(put: PutRequest): boolean {
  return put.ignoreValue || put.ignoreLease;
}

export function putsOf({ ops, nested }: Branch): PutRequest[] {
  const own = ops.flatMap(({ request }) => (request?.kind === "requestPut" ? [request.value] : []));
  return own.concat(nested.flatMap(putsOf));
}

/**
 * Returns the value and lease that a put writes over `record`. A kept value is copied, since the record's buffer may be reused.
 */
function contentOf(put: PutRequest, record: Uint8Array): Content {
  return {
    value: put.ignoreValue ? Buffer.from(valueOf(record)) : put.value,
    lease: put.ignoreLease ? leaseOf(record) : put.lease,
  };
}

/** A range inside a transaction reads at its own revision, or after the earlier operations of the transaction. */
function positionOf(request: RangeRequest, now: Position): Position {
  return request.revision > 0 ? { main: request.revision, sub: SUB_MAX } : now;
}
