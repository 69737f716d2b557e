/**
 * KV.Range, and the ways that a range can take. A linearizable one first waits for its read index (`RangeCall`).
 *
 * | the range | is answered | limited by |
 * | --- | --- | --- |
 * | is short, and in memory | at once (`serveRange`) | the backpressure of its connection |
 * | is short, and needs the disk | after one read (`serveRange`) | the same, and `DiskReads` |
 * | has more than `LARGE_ROWS` rows | in slices of one message (`LargeRange`) | `ResponseBudget`, for which it waits |
 * | comes by KV.RangeStream | in many messages (range-stream.ts, read-ahead.ts) | `ResponseBudget`, which shrinks them |
 * | is part of a transaction | with all its operations (read-txn.ts, txn-response.ts) | backpressure, if it only reads |
 */
import { API_ERRORS } from "../../src/api/api-errors.ts";
import { SortOrder, SortTarget } from "../../src/api/gen/kv.ts";
import type { RangeRequest } from "../../src/api/gen/kv.ts";
import {
  appendHeader,
  appendRangeBody,
  encodeRangeResponseRaw,
} from "../../src/api/fast-encoders.ts";
import { assertDefined } from "../../src/base/assert.ts";
import { copyBytes, toKey } from "../../src/base/bytes.ts";
import type { ServerCall, UnaryCall } from "../../src/grpc/service.ts";
import { toRangeEnd } from "../../src/state-machine/range-end.ts";
import {
  isIndexed,
  type RangeOutcome,
  type RangeQuery,
  type RevisionError,
} from "../../src/mvcc/range.ts";
import { RowFields } from "../../src/mvcc/row-fields.ts";
import { freeRows, freeTaken } from "../../src/mvcc/row-memory.ts";
import type { MemberStats } from "../metrics/stats.ts";
import type { Timeline } from "../metrics/log-timeline.ts";
import type { Phases, Trace } from "../metrics/request-trace.ts";
import { fail, failWith, takeoverError } from "../consensus/propose.ts";
import { describeRange } from "../consensus/describe-request.ts";
import type { MemberContext } from "../consensus/member-context.ts";
import type { OutgoingReply } from "./response-budget.ts";
import { replyGathered } from "./gathered-reply.ts";
import { outdated, type Principal } from "./principal.ts";
import { ReadCall } from "./read-call.ts";

/** A range with more rows is built in slices. */
const LARGE_ROWS = 1_000;
/** The usual size of a row without its value. */
const KEY_ROW_BYTES = 100;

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

/** Copies the keys out of the request. Its sort options must have been validated. */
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
    const error = isPositionQuery(query) ? null : takeoverError(context, this.isFresh);
    if (error !== null) {
      fail(call, error);
      return;
    }
    // The permission may have been revoked by an entry that this read must see.
    if (context.machine.auth.enabled && failOutdated(context, call, principal)) return;
    serveRange(context, call, query, principal);
  }

  describe(): object {
    return describeRange(this.request);
  }
}

/** A cluster that follows this one as an etcd asks so for its last revision, also when it has frozen it. */
function isPositionQuery({ key, end, countOnly }: RangeQuery): boolean {
  return countOnly && end === null && key === "\0";
}

/** The trace of a serializable range that could not be answered at once. */
class LocalRange implements Trace {
  readonly #query: RangeQuery;

  constructor(query: RangeQuery) {
    this.#query = query;
  }

  describe(): object {
    return { ...describeRange(this.#query), serializable: true };
  }

  phases(_timeline: Timeline, startMs: number, endMs: number): Phases {
    return { read: endMs - startMs };
  }
}

/** Reads the state that is applied here. */
export function serveRange(
  context: MemberContext,
  call: UnaryCall,
  query: RangeQuery,
  principal: Principal | null,
): void {
  if (call.ended) return;
  if (isLarge(context, query)) {
    call.trace ??= new LocalRange(query);
    const large = new LargeRange(context, call, query, principal);
    call.context = large;
    recordDuration(context.stats, context.config.warnApplyMs, large.run());
    return;
  }
  const again = (): void => {
    if (!failOutdated(context, call, principal)) serveRange(context, call, query, principal);
  };
  if (call.hasBackpressure) {
    // Too much is queued on this connection: the rows are read when the client has received some of it.
    call.onConnectionDrained(again);
    return;
  }
  const { diskReads } = context;
  if (!diskReads.mayRead(call.remoteAddress) && !isInMemory(context, query)) {
    diskReads.onMayRead(call.remoteAddress, again);
    return;
  }
  const { ranges } = context.stats;
  const beganMs = ranges.isSampled() ? performance.now() : -1;
  const outcome = context.machine.store.range(query);
  if (!(outcome instanceof Promise)) {
    if (beganMs >= 0) ranges.onSampled((performance.now() - beganMs) / 1000);
    answerRange(context, call, outcome);
    return;
  }
  call.trace ??= new LocalRange(query);
  call.expectReply(diskReads.expectedBytes);
  const endRead = diskReads.beginRead(call.remoteAddress);
  recordDuration(context.stats, context.config.warnApplyMs, outcome);
  outcome
    .then((rows) => {
      if (!failOutdated(context, call, principal)) answerRange(context, call, rows, true);
    })
    .catch((error: unknown) => failWith(call, error))
    .finally(endRead);
}

/** Records the duration of an asynchronous range when it settles. */
export function recordDuration(stats: MemberStats, warnMs: number, range: Promise<unknown>): void {
  const beganMs = performance.now();
  const onEnd = (ok: boolean): void => {
    const tookMs = performance.now() - beganMs;
    stats.ranges.onEnd(tookMs / 1000, ok);
    if (tookMs > warnMs) stats.slowApplies++;
  };
  // `LargeRange.run` resolves with false after an error.
  range.then(
    (outcome) => onEnd(outcome !== false),
    () => onEnd(false),
  );
}

/** Ends the call with an error and returns true if users or roles have changed since the caller was authorized. */
export function failOutdated(
  context: MemberContext,
  call: ServerCall,
  principal: Principal | null,
): boolean {
  const error = outdated(context, principal);
  if (error !== null) fail(call, error);
  return error !== null;
}

/** Called when the client has canceled the call. */
export function cancelRange(call: ServerCall): void {
  if (call.context instanceof LargeRange) call.context.cancel();
}

function isLarge(context: MemberContext, query: RangeQuery): boolean {
  const { key, end, limit, countOnly } = query;
  if (end === null || countOnly || (limit > 0 && limit <= LARGE_ROWS)) return false;
  return context.machine.store.count(key, end) > LARGE_ROWS;
}

/** Whether a short range certainly needs no record from disk, so that it does not have to wait for reads that do. */
function isInMemory(context: MemberContext, query: RangeQuery): boolean {
  if (query.countOnly || isIndexed(query)) return true;
  if (query.revision > 0) return false;
  const { store } = context.machine;
  if (query.end === null) return (store.current(query.key)?.record ?? null) !== null;
  let isWhole = true;
  store.forEachCurrent(query.key, query.end, ({ record }) => (isWhole = record !== null));
  return isWhole;
}

/** Ends the call because the revision is compacted or in the future. */
export function failRevision(call: ServerCall, { kind }: RevisionError): void {
  fail(call, kind === "future" ? API_ERRORS.futureRevision : API_ERRORS.compacted);
}

/** `isRead` is true for rows from disk. Those from memory may change after this returns. */
function answerRange(
  context: MemberContext,
  call: UnaryCall,
  outcome: RangeOutcome,
  isRead: boolean = false,
): void {
  if (outcome.kind !== "rows") {
    failRevision(call, outcome);
    return;
  }
  const { revision, rows, more, count } = outcome;
  const header = context.header(revision);
  if (!isRead) {
    call.reply(encodeRangeResponseRaw(header, rows, more, count));
    return;
  }
  const size = replyGathered(call, (writer) => {
    appendRangeBody(writer, rows, more, count);
    appendHeader(writer, header.ids, header.revision, header.raftTerm);
  });
  context.diskReads.onRead(size);
}

/** The probable size of a range's rows, if its values are as large as the others in the store. */
function expectedBytesOf({ machine: { store } }: MemberContext, query: RangeQuery): number {
  const keys = store.count(query.key, query.end);
  const rows = query.limit > 0 ? Math.min(keys, query.limit) : keys;
  return rows * (query.keysOnly ? KEY_ROW_BYTES : Math.ceil(store.averageRecordBytes));
}

/** A range that is read in slices, and sent as the client receives it. */
class LargeRange implements OutgoingReply {
  readonly #context: MemberContext;
  readonly #call: UnaryCall;
  readonly #query: RangeQuery;
  readonly #abort = new AbortController();
  readonly #principal: Principal | null;
  takenAtMs = 0;
  /** Null once all rows were sent or the reply was given up. */
  #rows: RowFields | null = new RowFields((bytes) => this.#count(bytes));
  #sentRows = 0;
  /** Size of the rows in memory, and their probable size while they are read. */
  #rowBytes = 0;
  #expectedBytes = 0;
  /** Bytes of this range in the `ResponseBudget`: the larger of the two. */
  #counted = 0;

  constructor(
    context: MemberContext,
    call: UnaryCall,
    query: RangeQuery,
    principal: Principal | null,
  ) {
    this.#context = context;
    this.#call = call;
    this.#query = query;
    this.#principal = principal;
  }

  cancel(): void {
    this.#abort.abort();
    this.#release();
  }

  abort(): void {
    this.#release();
  }

  /** Resolves with false after an error. */
  async run(): Promise<boolean> {
    try {
      const expectedBytes = expectedBytesOf(this.#context, this.#query);
      await this.#context.responses.enter(expectedBytes);
      this.#counted = this.#expectedBytes = expectedBytes;
      await this.#build();
      return true;
    } catch (error) {
      this.#release();
      if (!this.#abort.signal.aborted) failWith(this.#call, error);
      return false;
    }
  }

  async #build(): Promise<void> {
    const { signal } = this.#abort;
    signal.throwIfAborted();
    const rows = assertDefined(this.#rows, "a range is built once");
    const outcome = await this.#context.machine.store.rangeInto(this.#query, rows, signal);
    signal.throwIfAborted();
    if (outcome.kind !== "rows") {
      this.#release();
      failRevision(this.#call, outcome);
      return;
    }
    if (failOutdated(this.#context, this.#call, this.#principal)) {
      this.#release();
      return;
    }
    this.#expectedBytes = 0;
    this.#count(0);
    const { revision, more, count } = outcome;
    const header = this.#context.header(revision);
    let head: Uint8Array | null = copyBytes(encodeRangeResponseRaw(header, [], more, count));
    this.takenAtMs = performance.now();
    this.#context.responses.addOutgoing(this);
    const next = (): Uint8Array | null => {
      const part = head ?? this.#next();
      head = null;
      return part;
    };
    this.#call.replyParts(head.length + rows.bytes, next, () => this.#release());
  }

  /** The next slice; null if the reply was given up. */
  #next(): Uint8Array | null {
    const rows = this.#rows;
    if (rows === null) return null;
    const { bytes, end } = rows.take(this.#sentRows);
    this.#sentRows = end;
    this.takenAtMs = performance.now();
    const isLast = end === rows.count;
    if (isLast) this.#release();
    const onSent = (): void => {
      freeTaken(bytes);
      if (isLast) freeRows(rows);
    };
    // The caller queues the slice when this has returned.
    queueMicrotask(() => this.#call.onSent(onSent));
    return bytes;
  }

  #count(bytes: number): void {
    if (this.#rows === null) return;
    this.#rowBytes += bytes;
    const change = Math.max(this.#rowBytes, this.#expectedBytes) - this.#counted;
    this.#counted += change;
    if (change >= 0) this.#context.responses.take(change);
    else this.#context.responses.give(-change);
  }

  #release(): void {
    this.#rows = null;
    this.#context.responses.removeOutgoing(this);
    this.#context.responses.give(this.#counted);
    this.#counted = 0;
  }
}
