/**
 * Answers puts, deletions, and transactions. A response with a few rows in memory is sent at once. Any other is sent like
 * a list (range-reply.ts): a large one waits for the account `responses`, is read in slices, and is dropped if its caller leaves.
 *
 * A write cannot wait for its connection as a read does, because a client that never reads would then hold up compactions. So
 * while the connection is congested, every response with rows counts as large.
 */
import { API_ERRORS, type ApiError, GRPC_STATUS, toError } from "../../../../src/api/api-errors.ts";
import { appendHeader } from "../../../../src/api/fast-encoders.ts";
import { QuorateError } from "../../../../src/base/errors.ts";
import type { Producer, Room } from "../../../../src/base/producer.ts";
import { lostReply } from "../../../../src/grpc/send/lost-reply.ts";
import type { Status, UnaryCall } from "../../../../src/grpc/service.ts";
import type { Pin } from "../../../../src/mvcc/pins.ts";
import type { Revision } from "../../../../src/mvcc/revision.ts";
import { PART_BYTES, type RowFields } from "../../../../src/mvcc/row-fields.ts";
import type { OpReply } from "../../../../src/state-machine/reply.ts";
import { assertDefined } from "../../../../src/base/assert.ts";
import type { KvContext } from "../context.ts";
import { replyGathered } from "./gathered-reply.ts";
import { RangeReply } from "./range-reply.ts";
import { expectedBytesOf } from "./range.ts";
import { appendBody, type RowsByOp } from "./txn-encoding.ts";
import { NO_ROWS, type OpRead, readsOf, ResponseRows, rowsAtHand } from "./txn-rows.ts";
import type { Replica } from "../../../replica/consensus/replica.ts";

interface OpResult {
  readonly op: OpReply;
  readonly revision: Revision;
  /** Protects all rows of `op` from compaction. May be null if it has none. */
  readonly pin: Pin | null;
  /** Called after reads that may have waited, since users and roles can change meanwhile. Its error replaces the reply. */
  readonly check?: () => ApiError | null;
}

/** Reads the rows of an operation, and replies. Releases the pin afterward, also after a failure. */
export function replyOp(context: KvContext, call: UnaryCall, result: OpResult): void {
  try {
    const reads = readsOf(context.replica.machine.store, result.op);
    if (reads.length > 0) return call.pull(new RowsResponse(context, call, result, reads));
    replyAtOnce(context, call, result, NO_ROWS);
  } catch (error) {
    failReply(call, error);
  }
  result.pin?.release();
}

function replyAtOnce(context: KvContext, call: UnaryCall, result: OpResult, byOp: RowsByOp): void {
  const { ids, raftTerm } = context.replica.header(result.revision);
  replyGathered(call, (writer) => {
    appendBody(writer, result.op, byOp);
    appendHeader(writer, ids, result.revision, raftTerm);
  });
}

function failReply(call: UnaryCall, thrown: unknown): void {
  const { code, message } = QuorateError.from(thrown);
  const { status, text } = lostReply(call, { status: GRPC_STATUS[code] as Status, text: message });
  call.end(status, text);
}

function expectedBytesOfAll(replica: Replica, reads: readonly OpRead[]): number {
  const recordBytes = Math.ceil(replica.machine.store.averageRecordBytes);
  let bytes = 0;
  for (const read of reads) {
    if (read.kind === "versions") bytes += read.versions.length * recordBytes;
    else if (read.op.kind === "deleteRange") bytes += read.op.deleted * recordBytes;
    else if (!read.query.countOnly) bytes += expectedBytesOf(replica, read.query);
  }
  return bytes;
}

/** A response that has rows. It releases the pin once they are read. */
class RowsResponse implements Producer {
  readonly #context: KvContext;
  readonly #call: UnaryCall;
  readonly #result: OpResult;
  readonly #reads: readonly OpRead[];

  constructor(context: KvContext, call: UnaryCall, result: OpResult, reads: readonly OpRead[]) {
    this.#context = context;
    this.#call = call;
    this.#result = result;
    this.#reads = reads;
  }

  produce(room: Room): void {
    const context = this.#context;
    const lacksRoom = room.isCongested || room.bytes < Infinity;
    const byOp = lacksRoom ? null : rowsAtHand(context.replica.machine.store, this.#reads);
    if (byOp === null)
      return this.#replyLikeList(room, expectedBytesOfAll(context.replica, this.#reads));
    replyAtOnce(context, this.#call, this.#result, byOp);
    this.#result.pin?.release();
  }

  #replyLikeList(room: Room, expectedBytes: number): void {
    const [context, call] = [this.#context, this.#call];
    const { memory } = context;
    const { machine } = context.replica;
    const begin = (): void => {
      if (!call.ended && context.replica.machine === machine)
        return void this.#readAndSend(room, expectedBytes);
      // Unless the caller has left, a snapshot has replaced the store.
      failReply(call, toError(API_ERRORS.timeout));
      this.#result.pin?.release();
    };
    const account = expectedBytes > PART_BYTES || room.isCongested ? memory.responses : null;
    const accountBytes = this.#reservedBytes(room, expectedBytes);
    call.pull({ account, accountBytes, produce: begin, onWaited: begin });
  }

  /** Only this reservation limits how many reads from disk begin on a congested connection, so it allows for large values. */
  #reservedBytes(room: Room, expectedBytes: number): number {
    return Math.max(expectedBytes, room.isCongested ? this.#context.diskReads.expectedBytes : 0);
  }

  /** Replies synchronously unless the reads are long or need the disk. Never rejects. */
  async #readAndSend(room: Room, expectedBytes: number): Promise<void> {
    const [context, call, result, reads] = [this.#context, this.#call, this.#result, this.#reads];
    const { diskReads } = context;
    const { machine } = context.replica;
    const pin = assertDefined(result.pin, "the rows of a reply are pinned");
    const reply = new RangeReply(context, call, room, this.#reservedBytes(room, expectedBytes));
    const { rows } = reply;
    const fill = async (again: RowFields, pinned: Pin): Promise<void> => {
      for (const step of new ResponseRows(machine.store, pinned, again).fill(result.op, reads))
        await step;
    };
    try {
      const filling = new ResponseRows(machine.store, pin, rows).fill(result.op, reads);
      let step = filling.next();
      const isShortDiskRead = step.done !== true && expectedBytes <= PART_BYTES;
      const readBytes = isShortDiskRead ? diskReads.expectedBytes : 0;
      room.reserve(readBytes);
      for (; step.done !== true; step = filling.next()) await step.value;
      room.reserve(-readBytes);
      if (isShortDiskRead) diskReads.onRead(rows.bytes);
      const error = result.check?.() ?? null;
      if (error !== null) throw toError(error);
      if (reply.hasOutgrownRoom && context.replica.machine === machine) {
        reply.abort();
        return this.#replyLikeList(room, rows.bytes);
      }
      // Without a count, the head of a range is only the header, which all these responses begin with.
      const summary = { revision: result.revision, count: 0, more: false, next: null };
      const sending = reply.send({ kind: "rows", ...summary }, { position: pin, fill });
      if (sending !== null) await sending;
    } catch (error) {
      reply.abort();
      // Even a call that has ended needs an answer, because its connection counts it as abandoned until then.
      failReply(call, error);
    }
    pin.release();
  }
}
