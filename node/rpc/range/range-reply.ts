/**
 * Sends the reply to a range of more than one key. The reply is one gRPC message, but its rows (encoded key-value pairs) are
 * taken from `rows` one buffer, or part, at a time, as the client receives them. The memory of all replies counts toward one
 * limit, the `ResponseBudget`.
 *
 * A part goes through these steps: `#take` takes it from `rows`, it may wait in `#queuedParts`, `next` gives it to the
 * connection, and `onSent` returns its buffer to the pool. Every reply ends with `abort`, even one that was sent completely.
 *
 * A row in a value file is read from disk only when its part is taken. Until then, a compaction must not delete the row, so a
 * slow client can make a compaction wait.
 */
import { appendHeader, appendRangeBody } from "../../../src/api/fast-encoders.ts";
import { openWriter } from "../../../src/api/writer.ts";
import { giveBuffer, takeBuffer } from "../../../src/base/buffer-pool.ts";
import { EMPTY } from "../../../src/base/bytes.ts";
import type { ReplySource, UnaryCall } from "../../../src/grpc/service.ts";
import type { RangeSummary } from "../../../src/mvcc/range.ts";
import { RowFields } from "../../../src/mvcc/row-fields.ts";
import type { KvContext } from "../context.ts";
import type { OutgoingReply } from "./response-budget.ts";

/** Up to this size, copying a reply into one buffer is cheaper than passing several buffers to the socket. */
const COPIED_BYTES_MAX = 16 * 1024;
/** How often a reply checks whether a compaction waits for it. */
const COMPACTION_CHECK_MS = 1_000;
/** A reply that does not fit into memory is aborted once a compaction has waited for it this long. */
const COMPACTION_WAIT_MS_MAX = 60_000;

type Part = Buffer | Promise<Buffer>;

export class RangeReply implements OutgoingReply, ReplySource {
  readonly rows: RowFields;
  /** When the connection last asked for a part. The budget uses this time to find clients that have stopped reading. */
  takenAtMs = 0;
  readonly #context: KvContext;
  readonly #call: UnaryCall;
  /** Parts that were taken from `rows` before the client can receive them, and their size. */
  readonly #queuedParts: Part[] = [];
  #queuedBytes = 0;
  /** The memory that the reply will probably need. The reply counts with at least this much in the budget. */
  #expectedBytes: number;
  /** Size of the part that is being sent. */
  #sendingBytes = 0;
  /** Bytes of this reply in the `ResponseBudget`. */
  #budgetBytes = 0;
  #compactionTimer: NodeJS.Timeout | null = null;
  #compactionWaitMs = 0;
  #isReleased = false;

  constructor(context: KvContext, call: UnaryCall, expectedBytes: number) {
    this.#context = context;
    this.#call = call;
    this.rows = new RowFields(() => this.#updateBudget(), context.responses.replyBytesMax, call);
    this.#expectedBytes = expectedBytes;
    this.#updateBudget();
  }

  /** Sends `rows`, which must be complete. Returns a promise if the first rows must be read from disk, and null otherwise. */
  send(summary: RangeSummary): Promise<void> | null {
    const { rows } = this;
    this.#expectedBytes = 0;
    const first = rows.count === 0 ? null : this.#take();
    if (first instanceof Promise) return first.then((part) => this.#begin(summary, part));
    this.#begin(summary, first);
    return null;
  }

  /** Gives the connection the next part. Returns null if the reply was aborted. */
  next(): Part | null {
    if (this.#isReleased) return null;
    this.takenAtMs = performance.now();
    try {
      const part = this.#queuedParts.shift() ?? this.#take();
      if (!(part instanceof Promise)) return this.#passOn(part);
      return part.then(
        (read) => this.#passOn(read),
        (error: unknown) => this.#onFailed(error),
      );
    } catch (error) {
      return this.#onFailed(error);
    }
  }

  onSent(part: Uint8Array): void {
    giveBuffer(part);
  }

  onDropped(): void {
    this.abort();
  }

  /**
   * Frees the reply's memory. After the last part, this is the normal end of the reply. Before that, it also stops the reading of
   * the rows, or cuts off the reply.
   */
  abort(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.rows.release();
    this.#queuedParts.length = 0;
    if (this.#compactionTimer !== null) clearInterval(this.#compactionTimer);
    this.#context.responses.removeOutgoing(this);
    this.#updateBudget();
  }

  /**
   * Sends the head, which has all fields except the rows, and the `first` part. A small reply is copied into one buffer, a reply
   * with one part is sent at once, and any other reply is sent part by part. So is every reply that meets backpressure, which
   * keeps it in the budget until the client reads it.
   */
  #begin({ revision, more, count }: RangeSummary, first: Buffer | null): void {
    if (this.#isReleased) return;
    const { rows } = this;
    const call = this.#call;
    const isSentAtOnce = rows.areAllTaken && !call.hasBackpressure;
    const isSmall = isSentAtOnce && rows.bytes <= COPIED_BYTES_MAX;
    const { ids, raftTerm } = this.#context.header(revision);
    const writer = openWriter();
    // The rows are already encoded as fields of the message, so they can be added as raw bytes, or follow the head.
    appendRangeBody(writer, [], more, count);
    writer.raw(isSmall ? (first ?? EMPTY) : EMPTY);
    appendHeader(writer, ids, revision, raftTerm);
    if (first === null || isSmall) {
      call.reply(writer.finish());
      if (first !== null) giveBuffer(first);
      this.abort();
    } else if (isSentAtOnce) {
      // `first` is the only part.
      call.replyWhole([Buffer.from(writer.finish()), first]);
      call.onSent(() => giveBuffer(first));
      this.abort();
    } else this.#sendParts(writer.finish(), first);
  }

  #sendParts(head: Uint8Array, first: Buffer): void {
    // The head is copied, because all encoders share one output buffer.
    const headCopy = takeBuffer(head.length).subarray(0, head.length);
    headCopy.set(head);
    this.#queuedParts.push(headCopy, first);
    this.#queuedBytes += headCopy.length;
    // The pool's buffers can be much larger than a short reply.
    this.#expectedBytes = headCopy.buffer.byteLength + first.buffer.byteLength;
    this.#updateBudget();
    this.takenAtMs = performance.now();
    this.#context.responses.addOutgoing(this);
    // `filed` has the rows that are in value files. Only those rows can make a compaction wait.
    if (this.rows.filed !== null)
      this.#compactionTimer = setInterval(
        () => this.#checkCompaction(),
        COMPACTION_CHECK_MS,
      ).unref();
    this.#call.replyParts(headCopy.length + this.rows.bytes, this);
  }

  /** Takes the next part from `rows`. It counts toward `#queuedBytes` until `#passOn` gives it to the connection. */
  #take(): Part {
    const { rows } = this;
    const takenBytesBefore = rows.takenBytes;
    const part = rows.take();
    this.#queuedBytes += rows.takenBytes - takenBytesBefore;
    this.#updateBudget();
    return part;
  }

  /** Accounts for a part that goes to the connection, and frees the reply if that is the last part. */
  #passOn(part: Buffer): Buffer {
    this.#queuedBytes -= part.length;
    this.#sendingBytes = part.length;
    if (this.rows.areAllTaken && this.#queuedParts.length === 0) this.abort();
    else this.#updateBudget();
    return part;
  }

  /**
   * Reads the remaining rows into memory if a compaction waits for them, so that a slow client cannot keep the disk from being
   * freed.
   */
  #checkCompaction(): void {
    const { rows } = this;
    // The rows are lost if a snapshot from a peer has replaced the store. Without the abort, they would keep the whole index of
    // the old store in memory.
    if (rows.filed?.isStoreClosed === true) this.abort();
    if (rows.filed?.delaysCompaction !== true) return;
    this.#compactionWaitMs += COMPACTION_CHECK_MS;
    const fitsIntoBudget = rows.bytes - rows.takenBytes <= this.#context.responses.freeBytes;
    if (fitsIntoBudget) {
      // `#onFailed` has already logged the error and aborted the reply.
      this.#readRemainingRows().catch(() => {});
    } else if (this.#compactionWaitMs >= COMPACTION_WAIT_MS_MAX) this.abort();
  }

  async #readRemainingRows(): Promise<void> {
    const { rows } = this;
    if (this.#compactionTimer !== null) clearInterval(this.#compactionTimer);
    this.#expectedBytes = this.#budgetBytes + rows.bytes - rows.takenBytes;
    this.#updateBudget();
    try {
      while (!this.#isReleased && !rows.areAllTaken) {
        const part = this.#take();
        this.#queuedParts.push(part);
        await part;
        await new Promise((resolve) => setImmediate(resolve));
      }
    } catch (error) {
      this.#onFailed(error);
    }
    this.#expectedBytes = 0;
    this.#updateBudget();
  }

  /** Logs the error and aborts. The reply has already begun, so the client learns only that it has failed. */
  #onFailed(error: unknown): never {
    this.#context.logger.error(
      { reason: String(error) },
      "a range failed in the middle of its reply",
    );
    this.abort();
    throw error;
  }

  /** Sets this reply's share of the budget to the memory that the reply holds, or expects to hold if that is more. */
  #updateBudget(): void {
    const held = this.rows.heldBytes + this.#queuedBytes + this.#sendingBytes;
    const bytes = this.#isReleased ? 0 : Math.max(held, this.#expectedBytes);
    const change = bytes - this.#budgetBytes;
    this.#budgetBytes = bytes;
    if (change >= 0) this.#context.responses.take(change);
    else this.#context.responses.give(-change);
  }
}
