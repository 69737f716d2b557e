/** The reply to a range of more than one key. Its rows are taken a part at a time, as the client receives them. */
import { appendHeader, appendRangeBody } from "../../../src/api/fast-encoders.ts";
import { openWriter } from "../../../src/api/writer.ts";
import { giveBuffer, takeBuffer } from "../../../src/base/buffer-pool.ts";
import { EMPTY } from "../../../src/base/bytes.ts";
import type { ReplySource, UnaryCall } from "../../../src/grpc/service.ts";
import type { RangeSummary } from "../../../src/mvcc/range.ts";
import { RowFields } from "../../../src/mvcc/row-fields.ts";
import type { KvContext } from "../context.ts";
import type { OutgoingReply } from "./response-budget.ts";

/** Up to this size it is cheaper to copy a reply than to have the socket read its parts. */
const COPIED_BYTES_MAX = 16 * 1024;
/** How often a reply checks whether a compaction waits for it. */
const CHECK_MS = 1_000;
/** A reply that does not fit into memory is aborted once a compaction has waited for it this long. */
const COMPACTION_WAIT_MS_MAX = 60_000;

type Part = Buffer | Promise<Buffer>;

export class RangeReply implements OutgoingReply, ReplySource {
  readonly rows: RowFields = new RowFields(() => this.#count());
  takenAtMs = 0;
  readonly #context: KvContext;
  readonly #call: UnaryCall;
  /** Parts that were taken from `rows` before the client can receive them, and their size. */
  readonly #ahead: Part[] = [];
  #aheadBytes = 0;
  /** The probable memory of the reply while its rows are being read into it; else 0. */
  #expectedBytes: number;
  /** Size of the part that is being sent. */
  #partBytes = 0;
  /** Bytes of this reply in the `ResponseBudget`. */
  #counted = 0;
  #timer: NodeJS.Timeout | null = null;
  #compactionWaitMs = 0;
  #isReleased = false;

  constructor(context: KvContext, call: UnaryCall, expectedBytes: number) {
    this.#context = context;
    this.#call = call;
    this.#expectedBytes = expectedBytes;
    this.#count();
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

  next(): Part | null {
    if (this.#isReleased) return null;
    this.takenAtMs = performance.now();
    try {
      const part = this.#ahead.shift() ?? this.#take();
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

  /** Frees the memory. Ends the read or the reply if it is not complete. */
  abort(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.rows.release();
    this.#ahead.length = 0;
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#context.responses.removeOutgoing(this);
    this.#count();
  }

  #begin({ revision, more, count }: RangeSummary, first: Buffer | null): void {
    if (this.#isReleased) return;
    const { rows } = this;
    const call = this.#call;
    const isCopied = rows.bytes <= COPIED_BYTES_MAX;
    const { ids, raftTerm } = this.#context.header(revision);
    const writer = openWriter();
    appendRangeBody(writer, [], more, count);
    writer.raw(isCopied ? (first ?? EMPTY) : EMPTY);
    appendHeader(writer, ids, revision, raftTerm);
    if (first === null || isCopied) {
      call.reply(writer.finish());
      if (first !== null) giveBuffer(first);
      this.abort();
    } else if (rows.isTaken) {
      call.replyWhole([Buffer.from(writer.finish()), first]);
      call.onSent(() => giveBuffer(first));
      this.abort();
    } else this.#sendParts(writer.finish(), first);
  }

  #sendParts(head: Uint8Array, first: Buffer): void {
    const own = takeBuffer(head.length).subarray(0, head.length);
    own.set(head);
    this.#ahead.push(own, first);
    this.#aheadBytes += own.length;
    this.#count();
    this.takenAtMs = performance.now();
    this.#context.responses.addOutgoing(this);
    if (this.rows.filed !== null) this.#timer = setInterval(() => this.#check(), CHECK_MS).unref();
    this.#call.replyParts(own.length + this.rows.bytes, this);
  }

  #take(): Part {
    const { rows } = this;
    const before = rows.takenBytes;
    const part = rows.take();
    this.#aheadBytes += rows.takenBytes - before;
    this.#count();
    return part;
  }

  #passOn(part: Buffer): Buffer {
    this.#aheadBytes -= part.length;
    this.#partBytes = part.length;
    if (this.rows.isTaken && this.#ahead.length === 0) this.abort();
    else this.#count();
    return part;
  }

  /**
   * Reads the remaining rows into memory if a compaction waits for them, so that a slow client cannot keep the disk from being
   * freed.
   */
  #check(): void {
    const { rows } = this;
    // After a snapshot from a peer, the rows would keep the whole index of the old store in memory.
    if (rows.filed?.isLost === true) this.abort();
    if (rows.filed?.delaysCompaction !== true) return;
    this.#compactionWaitMs += CHECK_MS;
    if (rows.bytes - rows.takenBytes <= this.#context.responses.freeBytes) {
      this.#readRest().catch(() => {});
    } else if (this.#compactionWaitMs >= COMPACTION_WAIT_MS_MAX) this.abort();
  }

  async #readRest(): Promise<void> {
    const { rows } = this;
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#expectedBytes = this.#counted + rows.bytes - rows.takenBytes;
    this.#count();
    try {
      while (!this.#isReleased && !rows.isTaken) {
        const part = this.#take();
        this.#ahead.push(part);
        await part;
        await new Promise((resolve) => setImmediate(resolve));
      }
    } catch (error) {
      this.#onFailed(error);
    }
    this.#expectedBytes = 0;
    this.#count();
  }

  /** The reply has begun, so the client learns only that it has failed. */
  #onFailed(error: unknown): never {
    this.#context.logger.error(
      { reason: String(error) },
      "a range failed in the middle of its reply",
    );
    this.abort();
    throw error;
  }

  #count(): void {
    const held = this.rows.heldBytes + this.#aheadBytes + this.#partBytes;
    const bytes = this.#isReleased ? 0 : Math.max(held, this.#expectedBytes);
    const change = bytes - this.#counted;
    this.#counted = bytes;
    if (change >= 0) this.#context.responses.take(change);
    else this.#context.responses.give(-change);
  }
}
