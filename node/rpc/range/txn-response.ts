/**
 * Encodes the responses of puts, deletions, and transactions. The state machine returns only references to rows and previous
 * values, so that only the member that answers the client has to read them. A row is an encoded KeyValue. It comes from
 * memory if possible, and otherwise from the disk.
 */
import type { ApiError } from "../../../src/api/api-errors.ts";
import { QuorateError } from "../../../src/base/errors.ts";
import type { Writer } from "../../../src/api/writer.ts";
import {
  appendDeleteRangeBody,
  appendHeader,
  appendNestedHeader,
  appendPutBody,
  appendRangeBody,
} from "../../../src/api/fast-encoders.ts";
import type {
  DeleteRangeReply,
  OpReply,
  RangeReply,
  TxnReply,
} from "../../../src/state-machine/reply.ts";
import type { RangeRows } from "../../../src/mvcc/range.ts";
import type { Store } from "../../../src/mvcc/store.ts";
import type { UnaryCall } from "../../../src/grpc/service.ts";
import { fail, failWith } from "../../consensus/fail.ts";
import type { KvContext } from "../context.ts";
import { replyGathered } from "./gathered-reply.ts";
import { toQuery } from "./range.ts";

/** The rows of a range, or the previous values of a put or a deletion. */
type Loaded = RangeRows | readonly Uint8Array[];
type LoadedMap = ReadonlyMap<OpReply, Loaded>;

function isRangeRows(loaded: Loaded): loaded is RangeRows {
  return "kind" in loaded;
}

/** The largest reply. A connection with more queued data would be closed, together with all its other calls. */
const REPLY_BYTES_MAX = 512 * 1024 * 1024;

/** Reads of one call that run at a time. More would fill the memory before the reply is known to be too large. */
const CONCURRENT_READS_MAX = 8;

/** The rows that have been read for the operations of one call, and their total size. */
class LoadedRows {
  readonly byOp = new Map<OpReply, Loaded>();
  bytes = 0;

  /** Throws "resourceExhausted" if the reply becomes too large. */
  add(op: OpReply, loaded: Loaded): void {
    this.byOp.set(op, loaded);
    for (const { length } of isRangeRows(loaded) ? loaded.rows : loaded) this.bytes += length;
    if (this.bytes <= REPLY_BYTES_MAX) return;
    this.byOp.clear();
    throw new QuorateError("resourceExhausted", TOO_LARGE);
  }
}

const TOO_LARGE = `the reply of the transaction is larger than ${REPLY_BYTES_MAX} bytes: read less at a time`;

/** Field tags: number * 8 + wire type. */
const TAG = { succeeded: 16, responses: 26, range: 10, put: 18, deleteRange: 26, txn: 34 } as const;

/**
 * Reads the rows of `op`, and replies. Afterward, also after a failure, it calls `release`, with which the caller unpins the
 * revision that was read.
 *
 * Users and roles can change while the rows are read from the disk. So `check` is called after such a read, and if it returns an
 * error, that error is sent instead of the reply.
 */
export function replyOp(
  context: KvContext,
  call: UnaryCall,
  op: OpReply,
  revision: number,
  release: () => void,
  check: (() => ApiError | null) | null = null,
): void {
  const header = context.header(revision);
  const loaded = new LoadedRows();
  // Encodes and replies in one step: all encoders share one output buffer.
  const reply = (): void => {
    replyGathered(call, (writer) => {
      appendBody(writer, op, loaded.byOp);
      appendHeader(writer, header.ids, header.revision, header.raftTerm);
    });
  };
  let loading: Promise<void> | null = null;
  try {
    loading = loadRows(context.machine.store, leavesOf(op), loaded);
    if (loading === null) reply();
  } catch (error) {
    failWith(call, error);
  }
  if (loading === null) {
    release();
    return;
  }
  call.expectReply(context.diskReads.expectedBytes);
  loading
    .then(() => {
      context.diskReads.onRead(loaded.bytes);
      const error = check === null ? null : check();
      if (error === null) reply();
      else fail(call, error);
    })
    .catch((error: unknown) => failWith(call, error))
    .finally(release);
}

/** Returns the ranges, puts, and deletions of a transaction, including nested ones. For any other `op`, returns just `op`. */
function leavesOf(op: OpReply): readonly OpReply[] {
  if (op.kind !== "txn") return [op];
  const { responses } = op;
  return responses.some(({ kind }) => kind === "txn") ? responses.flatMap(leavesOf) : responses;
}

/**
 * Reads the rows of `ops`, from the index `from` on, into `loaded`. Returns null if all rows were in memory, and otherwise a
 * promise. The reads are synchronous until one needs the disk. From then on, they run in batches of `CONCURRENT_READS_MAX`, and
 * each batch starts when the previous one has ended.
 */
function loadRows(
  store: Store,
  ops: readonly OpReply[],
  loaded: LoadedRows,
  from: number = 0,
): Promise<void> | null {
  const runningReads: Promise<void>[] = [];
  for (let at = from; at < ops.length; at++) {
    const op = ops[at] as OpReply;
    if (runningReads.length > 0) runningReads.push(readOrReject(store, op, loaded));
    else {
      const rows = read(store, op);
      if (rows instanceof Promise) runningReads.push(rows.then((found) => loaded.add(op, found)));
      else if (rows !== null) loaded.add(op, rows);
    }
    if (runningReads.length >= CONCURRENT_READS_MAX)
      return Promise.all(runningReads).then(
        () => loadRows(store, ops, loaded, at + 1) ?? undefined,
      );
  }
  return runningReads.length === 0 ? null : Promise.all(runningReads).then(() => undefined);
}

/**
 * Reads the rows of `op` into `loaded`, and rejects instead of throwing. While other reads are running, a throw would leave their
 * promises without a handler.
 */
async function readOrReject(store: Store, op: OpReply, loaded: LoadedRows): Promise<void> {
  const rows = await read(store, op);
  if (rows !== null) loaded.add(op, rows);
}

/** Returns the rows or previous values for the reply to `op`, or null if the reply has none. */
function read(store: Store, op: OpReply): Loaded | Promise<Loaded> | null {
  switch (op.kind) {
    case "range":
      return store.rangeAt(toQuery(op.request), op.position);
    case "put": {
      if (op.previous === null) return null;
      const { record } = op.previous;
      return record === null ? store.records([op.previous]) : [record];
    }
    case "deleteRange":
      return op.previous.length > 0 ? store.records(op.previous) : null;
    case "txn":
      return null;
  }
}

/** Appends everything but the header. Fields come in reverse order, since the encoder writes backwards. */
function appendBody(writer: Writer, op: OpReply, loaded: LoadedMap): void {
  switch (op.kind) {
    case "range":
      appendRange(writer, op, loaded);
      break;
    case "put":
      appendPutBody(writer, previousValues(op, loaded)[0] ?? null);
      break;
    case "deleteRange":
      appendDelete(writer, op, loaded);
      break;
    case "txn":
      appendTxn(writer, op, loaded);
      break;
  }
}

function appendRange(writer: Writer, op: RangeReply, loaded: LoadedMap): void {
  const rows = loaded.get(op);
  if (rows === undefined || !isRangeRows(rows)) return;
  appendRangeBody(writer, rows.rows, rows.more, rows.count);
}

function appendDelete(writer: Writer, op: DeleteRangeReply, loaded: LoadedMap): void {
  appendDeleteRangeBody(writer, op.deleted, previousValues(op, loaded));
}

function appendTxn(writer: Writer, op: TxnReply, loaded: LoadedMap): void {
  for (let at = op.responses.length - 1; at >= 0; at--) {
    const response = op.responses[at];
    if (response === undefined) continue;
    const sizeBefore = writer.size;
    appendBody(writer, response, loaded);
    // As in etcd, a nested transaction has an empty header, and other operations have one with the revision only.
    appendNestedHeader(writer, response.kind === "txn" ? 0 : response.revision);
    writer.wrap(TAG[response.kind], sizeBefore);
    writer.wrap(TAG.responses, sizeBefore);
  }
  if (op.succeeded) writer.bool(TAG.succeeded, true);
}

function previousValues(op: OpReply, loaded: LoadedMap): readonly Uint8Array[] {
  const found = loaded.get(op);
  return found === undefined || isRangeRows(found) ? [] : found;
}
