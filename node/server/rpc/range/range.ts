/**
 * Answers KV.Range. A linearizable range first waits for its read index (`RangeCall`). A row is one key-value pair of the result,
 * and a list is a range that may return several rows. A range is large if its rows are expected to exceed `PART_BYTES`, and short
 * otherwise. `DiskReads` limits the concurrent reads from disk, and the account `responses` limits the memory of all replies.
 *
 * | the range | is answered | limited by |
 * | --- | --- | --- |
 * | is short, and needs no disk | at once | the queue of its connection |
 * | is short, and needs the disk | after one read | the same, and `DiskReads` |
 * | is large | in parts of one message (range-reply.ts) | that queue, and `responses` |
 * | comes by KV.RangeStream | in many messages (range-stream.ts, read-ahead.ts) | its own queue, and response-sizes.ts |
 * | is part of a transaction | with all its operations (read-txn.ts, txn-response.ts) | `responses`, if it is large |
 */
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import { SortOrder, SortTarget } from "../../../../src/api/gen/kv.ts";
import type { RangeRequest } from "../../../../src/api/gen/kv.ts";
import {
  appendHeader,
  appendRangeBody,
  encodeRangeResponseRaw,
} from "../../../../src/api/fast-encoders.ts";
import { toKey } from "../../../../src/base/bytes.ts";
import type { MemoryAccount } from "../../../../src/base/memory-account.ts";
import type { Producer, Room } from "../../../../src/base/producer.ts";
import type { ServerCall, UnaryCall } from "../../../../src/grpc/service.ts";
import { toRangeEnd } from "../../../../src/state-machine/range-end.ts";
import {
  isAnsweredByIndex,
  type RangeOutcome,
  type RangeQuery,
  type RangeSummary,
  type RevisionError,
} from "../../../../src/mvcc/range.ts";
import { PART_BYTES, RowsReleased } from "../../../../src/mvcc/row-fields.ts";
import { SUB_MAX } from "../../../../src/mvcc/key-index.ts";
import type { Store } from "../../../../src/mvcc/store.ts";
import { systemScheduler } from "../../../base/runtime/scheduler.ts";
import type { MemberStats } from "../../../base/stats/stats.ts";
import type { Timeline } from "../../../base/stats/log-timeline.ts";
import type { Phases, Trace } from "../../../base/stats/request-trace.ts";
import { fail, failWith } from "../../../replica/consensus/fail.ts";
import { takeoverError } from "../../../replica/consensus/propose.ts";
import { describeRange } from "../../../replica/consensus/describe-request.ts";
import type { KvContext } from "../context.ts";
import { replyGathered } from "./gathered-reply.ts";
import { authRevisionError, type Principal } from "../access/principal.ts";
import { RangeReply, type Reread } from "./range-reply.ts";
import { ReadCall } from "./read-call.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";

/** The typical size of a row without its value. */
export const KEY_ROW_BYTES = 100;
/** A range with more keys is assumed to need the disk. With a limit, even a short range can have any number of keys. */
const CHECKED_KEYS_MAX = 1_024;
/** A get reads its record into this buffer, and copies the record to the connection before the next get begins. */
const scratch: Buffer = Buffer.allocUnsafeSlow(64 * 1024);

const ORDERS = {
  [SortOrder.none]: "none",
  [SortOrder.ascend]: "ascend",
  [SortOrder.descend]: "descend",
} as const;
const TARGETS = {
  [SortTarget.key]: "key",
  [SortTarget.version]: "version",
  [SortTarget.create]: "create",
  [SortTarget.mod]: "mod",
  [SortTarget.value]: "value",
} as const;

/** Returns the store's query for a request, with copies of its keys. The request's sort options must have been validated. */
export function toQuery(request: RangeRequest): RangeQuery {
  return {
    key: toKey(request.key),
    end: toRangeEnd(request.rangeEnd),
    revision: request.revision,
    limit: request.limit,
    countOnly: request.countOnly,
    keysOnly: request.keysOnly,
    sortOrder: ORDERS[request.sortOrder as keyof typeof ORDERS] ?? "none",
    sortTarget: TARGETS[request.sortTarget as keyof typeof TARGETS] ?? "key",
    minMod: request.minModRevision,
    maxMod: request.maxModRevision,
    minCreate: request.minCreateRevision,
    maxCreate: request.maxCreateRevision,
  };
}

/** A linearizable range that waits until its read index is applied. */
export class RangeCall extends ReadCall<RangeQuery> {
  serve(): void {
    const { context, call, request: query, principal } = this;
    // `takeoverError` rejects the read if it could miss the writes of another cluster. That is so if this cluster is frozen, or
    // if it follows another one and the read has not waited for that cluster's writes (`isFresh`).
    const error = isPositionQuery(query) ? null : takeoverError(context.replica, this.isFresh);
    if (error !== null) {
      fail(call, error);
      return;
    }
    // The permission may have been revoked by an entry that this read must see.
    if (context.replica.machine.auth.enabled && failIfAuthChanged(context.replica, call, principal))
      return;
    serveRange(context, call, query, principal);
  }

  describe(): object {
    return describeRange(this.request);
  }
}

/**
 * Whether the query only asks for the current revision. A cluster that follows this one through etcd's API sends such queries.
 * They are answered even after that cluster has frozen this one in order to take over.
 */
function isPositionQuery({ key, end, countOnly }: RangeQuery): boolean {
  return countOnly && end === null && key === "\0";
}

/**
 * Answers a range from the state that is applied here. A range of several keys waits for its turn if such ranges have used up
 * their time.
 */
export function serveRange(
  context: KvContext,
  call: UnaryCall,
  query: RangeQuery,
  principal: Principal | null,
): void {
  const read = new RangeRead(context, call, query, principal);
  if (query.end === null) read.attempt();
  else if (systemScheduler.hasTimeLeft) {
    const beganMs = performance.now();
    read.attempt();
    systemScheduler.spend(performance.now() - beganMs);
  } else {
    read.onWait();
    systemScheduler.onTurn(call, () => read.onWaited());
  }
}

/**
 * Every range waits for its connection. Then a large range waits for memory, and a short one for its turn to read from disk.
 *
 * This is also the trace of a serializable range that could not be answered at once, in case it is logged as a slow request.
 */
class RangeRead implements Producer, Trace {
  readonly pace = "connection";
  readonly #context: KvContext;
  readonly #call: UnaryCall;
  readonly #query: RangeQuery;
  readonly #principal: Principal | null;
  /** The size of the rows if an earlier attempt has found it, and otherwise 0. */
  #knownBytes = 0;
  /** The probable size of the rows of a list; 0 for any other range. */
  #expectedBytes = 0;

  constructor(context: KvContext, call: UnaryCall, query: RangeQuery, principal: Principal | null) {
    this.#context = context;
    this.#call = call;
    this.#query = query;
    this.#principal = principal;
  }

  /** The value of a get is in memory as a whole, and many connections can ask for it at once. */
  get neededBytes(): number {
    const { key, end, countOnly, keysOnly } = this.#query;
    if (end !== null || countOnly || keysOnly) return 0;
    const bytes =
      this.#context.replica.machine.store.sizeOf(key) ?? this.#context.diskReads.expectedBytes;
    return bytes > PART_BYTES ? bytes : 0;
  }

  get account(): MemoryAccount {
    return this.#isLarge ? this.#context.memory.responses : this.#context.memory.diskReads;
  }

  get accountBytes(): number {
    return this.#isLarge ? this.#expectedBytes : this.#context.diskReads.expectedBytes;
  }

  get #isList(): boolean {
    return this.#query.end !== null && !this.#query.countOnly;
  }

  get #isLarge(): boolean {
    return this.#expectedBytes > PART_BYTES;
  }

  isExempt(): boolean {
    return !this.#isLarge && isInMemory(this.#context.replica, this.#query);
  }

  attempt(): void {
    if (this.#call.ended) return;
    this.#context.replica.stats.readActivity++;
    if (this.#isList)
      this.#expectedBytes = this.#knownBytes || expectedBytesOf(this.#context.replica, this.#query);
    this.#call.pull(this);
  }

  /** Only a serializable range has no trace yet. */
  onWait(): void {
    this.#call.trace ??= this;
  }

  onWaited(): void {
    if (!failIfAuthChanged(this.#context.replica, this.#call, this.#principal)) this.attempt();
  }

  produce(room: Room): void {
    const context = this.#context;
    const call = this.#call;
    const isLarge = this.#isLarge;
    const { ranges } = context.replica.stats;
    // Only a sample of the ranges that are answered at once is timed. -1 means that this range is not in the sample.
    const beganMs = ranges.isSampled() ? performance.now() : -1;
    const reading = this.#isList
      ? this.#serveList(room)
      : serveKey(context, call, this.#query, this.#principal);
    if (reading === null) {
      if (beganMs >= 0) ranges.onSampled((performance.now() - beganMs) / 1000);
      return;
    }

    // The answer waits for the disk.
    this.onWait();
    recordDuration(context.replica.stats, context.replica.config.warnApplyMs, reading);
    const readEnded = reading.catch((error: unknown) => {
      // `RowsReleased` only means that the reply was aborted, for example because the client canceled the call.
      if (!(error instanceof RowsReleased)) failWith(call, error);
    });
    // A short range counts toward the queue of its connection and toward `DiskReads` until its read has ended.
    if (!isLarge) void readEnded.finally(context.diskReads.beginRead(call, room));
  }

  describe(): object {
    return { ...describeRange(this.#query), serializable: true };
  }

  phases(_timeline: Timeline, startMs: number, endMs: number): Phases {
    return { read: endMs - startMs };
  }

  /**
   * Answers a list. The store puts the rows into a `RangeReply`, which is then sent: at once by `send`, or by `sendLater` if the
   * store returns a promise. Returns a promise while the reply waits for the disk, and null otherwise.
   */
  #serveList(room: Room): Promise<void> | null {
    const context = this.#context;
    const call = this.#call;
    const query = this.#query;
    const isShort = !this.#isLarge;
    const { store } = context.replica.machine;
    const reply = new RangeReply(context, call, room, this.#expectedBytes);
    // `cancelRange` finds the reply there.
    call.context = reply;
    const send = (outcome: RangeSummary | RevisionError): Promise<void> | null => {
      const { bytes } = reply.rows;
      if (outcome.kind !== "rows") {
        reply.abort();
        failRevision(call, outcome);
        return null;
      }
      if (!reply.hasOutgrownRoom) return reply.send(outcome, rereadOf(store, query, outcome));
      reply.abort();
      this.#knownBytes = bytes;
      this.attempt();
      return null;
    };
    const sendLater = async (listing: Promise<RangeSummary>): Promise<void> => {
      const summary = await listing;
      if (isShort) context.diskReads.onRead(reply.rows.bytes);
      if (failIfAuthChanged(context.replica, call, this.#principal)) reply.abort();
      else await send(summary);
    };
    const onError = (error: unknown): Promise<never> => {
      reply.abort();
      return Promise.reject(error);
    };
    try {
      const outcome = store.rangeInto(query, reply.rows);
      const sending = outcome instanceof Promise ? sendLater(outcome) : send(outcome);
      return sending?.catch(onError) ?? null;
    } catch (error) {
      return onError(error);
    }
  }
}

/**
 * Answers a range that is not a list: it names one key, or asks only for a count. Returns null if the call is answered already,
 * and otherwise a promise of the answer.
 */
function serveKey(
  context: KvContext,
  call: UnaryCall,
  query: RangeQuery,
  principal: Principal | null,
): Promise<void> | null {
  let outcome: RangeOutcome | Promise<RangeOutcome>;
  try {
    outcome = context.replica.machine.store.range(query, scratch, call);
  } catch (error) {
    return Promise.reject(error);
  }
  if (outcome instanceof Promise) return serveKeyLater(context, call, outcome, principal);
  if (outcome.kind !== "rows") failRevision(call, outcome);
  else {
    const { revision, rows, more, count } = outcome;
    call.reply(encodeRangeResponseRaw(context.replica.header(revision), rows, more, count));
  }
  return null;
}

/** Finishes `serveKey` once the store has read the row. */
async function serveKeyLater(
  context: KvContext,
  call: UnaryCall,
  reading: Promise<RangeOutcome>,
  principal: Principal | null,
): Promise<void> {
  const outcome = await reading;
  if (failIfAuthChanged(context.replica, call, principal)) return;
  if (outcome.kind !== "rows") {
    failRevision(call, outcome);
    return;
  }
  const header = context.replica.header(outcome.revision);
  const size = replyGathered(call, (writer) => {
    appendRangeBody(writer, outcome.rows, outcome.more, outcome.count);
    appendHeader(writer, header.ids, header.revision, header.raftTerm);
  });
  context.diskReads.onRead(size);
}

function rereadOf(store: Store, query: RangeQuery, { revision }: RangeSummary): Reread {
  const position = { main: query.revision > 0 ? query.revision : revision, sub: SUB_MAX };
  return { position, fill: (rows, pin) => store.listAt(query, position, rows, pin) };
}

/** Records the duration of an asynchronous range when it settles. One that exceeds `warnMs` also counts as a slow apply. */
export function recordDuration(stats: MemberStats, warnMs: number, range: Promise<unknown>): void {
  const beganMs = performance.now();
  const onEnd = (ok: boolean): void => {
    const tookMs = performance.now() - beganMs;
    stats.ranges.onEnd(tookMs / 1000, ok);
    if (tookMs > warnMs) stats.slowApplies++;
  };
  range.then(
    () => onEnd(true),
    () => onEnd(false),
  );
}

/** Ends the call with an error and returns true if users or roles have changed since the caller was authorized. */
export function failIfAuthChanged(
  replica: Replica,
  call: ServerCall,
  principal: Principal | null,
): boolean {
  const error = authRevisionError(replica, principal);
  if (error !== null) fail(call, error);
  return error !== null;
}

/** Called when the client has canceled the call. */
export function cancelRange(call: ServerCall): void {
  if (call.context instanceof RangeReply) call.context.abort();
}

/** Whether a short range certainly needs no record from disk, so that it does not have to wait for reads that do. */
function isInMemory(replica: Replica, query: RangeQuery): boolean {
  // The key index is in memory, and suffices for queries that need no values.
  if (query.countOnly || isAnsweredByIndex(query)) return true;
  // The index also caches the current `record` of some keys. A null record is only on disk, as older versions may be.
  if (query.revision > 0) return false;
  const { store } = replica.machine;
  if (query.end === null) return (store.current(query.key)?.record ?? null) !== null;
  return store
    .keysIn(query.key, query.end)
    .every((key, at) => at < CHECKED_KEYS_MAX && store.current(key)?.record !== null);
}

/** Ends the call because the revision is compacted or in the future. */
export function failRevision(call: ServerCall, { kind }: RevisionError): void {
  fail(call, kind === "future" ? API_ERRORS.futureRevision : API_ERRORS.compacted);
}

/** The probable size of a range's rows, if its values are as large as the others in the store. */
export function expectedBytesOf({ machine: { store } }: Replica, query: RangeQuery): number {
  const rowBytes = query.keysOnly ? KEY_ROW_BYTES : Math.ceil(store.averageRecordBytes);
  const limit = query.limit > 0 ? query.limit : Number.POSITIVE_INFINITY;
  if (limit * rowBytes <= PART_BYTES) return limit * rowBytes;
  return Math.min(store.count(query.key, query.end), limit) * rowBytes;
}
