/**
 * Sends the reply to a range of more than one key. The reply is one gRPC message, but its rows (encoded key-value pairs) are
 * taken from `rows` one buffer, or part, at a time, as the client receives them. Their memory counts in the account `responses`.
 *
 * A part goes through these steps: `#take` takes it from `rows`, it may wait in `#queuedParts`, `next` gives it to the
 * connection, and `onSent` returns its buffer to the pool. Every reply ends with `abort`, even one that was sent completely.
 *
 * A reply keeps no more values in memory than its connection can spare. The others are read when their part is taken, so a slow
 * client holds little.
 *
 * If the client pauses while other calls wait for memory, the reply is set aside: it frees its rows, and reads them again when
 * the client continues. A row in a value file is read from disk only when its part is taken. In both cases, a compaction must not
 * delete the rows meanwhile, so a slow client can make a compaction wait.
 */
import { API_ERRORS } from "../../../../src/api/api-errors.ts";
import { appendHeader, appendRangeBody } from "../../../../src/api/fast-encoders.ts";
import { openWriter } from "../../../../src/api/writer.ts";
import { assert } from "../../../../src/base/assert.ts";
import { giveBuffer, takeBuffer } from "../../../../src/base/buffer-pool.ts";
import { EMPTY } from "../../../../src/base/bytes.ts";
import type { Caller } from "../../../../src/base/fair-queue.ts";
import type { MemoryAccount } from "../../../../src/base/memory-account.ts";
import type { Room } from "../../../../src/base/producer.ts";
import { ConnectionShare } from "../../../../src/grpc/connection-share.ts";
import { UNREAD } from "../../../../src/grpc/send/lost-reply.ts";
import {
  type Failure,
  type LongReply,
  Status,
  type UnaryCall,
} from "../../../../src/grpc/service.ts";
import { oldestNeededAt, type Pin, type Position } from "../../../../src/mvcc/pins.ts";
import type { RangeSummary } from "../../../../src/mvcc/range.ts";
import { PART_BYTES, RowFields } from "../../../../src/mvcc/row-fields.ts";
import type { Store } from "../../../../src/mvcc/store.ts";
import { systemScheduler } from "../../../base/runtime/scheduler.ts";
import type { KvContext } from "../context.ts";
import { replyBytesMaxOf } from "./response-sizes.ts";

/** Up to this size, copying a reply into one buffer is cheaper than passing several buffers to the socket. */
const COPIED_BYTES_MAX = 16 * 1024;
/** A reply may always keep this much. */
const KEPT_BYTES_MIN = 2 * PART_BYTES;
/** A reply of up to this share of the account is kept whole. Otherwise a busy connection would read all its rows twice. */
const WHOLE_SHARE = 1 / 64;
/** A reply keeps this share of what its connection can spare. With all of it, the connection's other lists would have to wait. */
const KEPT_SHARE = 3 / 4;
const STORE_REPLACED: Failure = { status: Status.unavailable, text: API_ERRORS.timeout.text };
const FAILED: Failure = { status: Status.internal, text: "internal server error" };

type Part = Buffer | Promise<Buffer>;

/** How the same rows are read again. */
export interface Reread {
  /** The oldest position that the rows need. */
  readonly position: Position;
  fill(rows: RowFields, pin: Pin): unknown;
}

export class RangeReply implements LongReply {
  readonly account: MemoryAccount;
  rows: RowFields;
  size = 0;
  /** See `ReplySource`. */
  failure: Failure = FAILED;
  readonly #context: KvContext;
  readonly #call: UnaryCall;
  readonly #room: Room;
  readonly #store: Store;
  readonly #share: ConnectionShare;
  /** The room that the reply had in its account when it began. */
  readonly #roomBytes: number;
  #reread: Reread | null = null;
  /** The fields before the rows, until the connection has taken them. */
  #head: Buffer | null = null;
  /** Parts that were taken from `rows` before the client can receive them, and their size. */
  readonly #queuedParts: Part[] = [];
  #queuedBytes = 0;
  /** The size of all rows, and of those that the connection has taken. */
  #rowBytes = 0;
  #passedBytes = 0;
  /** Size of the part that is being sent. */
  #sendingBytes = 0;
  /** The memory that the reply will probably need. The reply counts with at least this much in its account. */
  #expectedBytes: number;
  /** Keeps the rows readable while the reply is set aside, with the memory that they will need; null otherwise. */
  #aside: { readonly pin: Pin; readonly bytes: number } | null = null;
  /** The work for which the next part waits; null if there is none. */
  #work: Promise<unknown> | null = null;
  #isReleased = false;

  constructor(context: KvContext, call: UnaryCall, room: Room, expectedBytes: number) {
    this.account = context.memory.responses;
    this.#context = context;
    this.#call = call;
    this.#room = room;
    this.#store = context.replica.machine.store;
    this.#share = new ConnectionShare(this.account, call);
    this.#roomBytes = this.#share.roomBytes;
    this.#expectedBytes = expectedBytes;
    this.rows = this.#newRows(call, expectedBytes);
    this.#count();
  }

  get heldBytes(): number {
    return this.#share.bytes;
  }

  /** Whether the rows are larger than expected, and have no room. The reply must then start over with their real size. */
  get hasOutgrownRoom(): boolean {
    return this.rows.bytes > Math.max(PART_BYTES, this.#roomBytes);
  }

  get progress(): number | null {
    return this.#work === null ? this.#passedBytes : null;
  }

  /** Also true for a store that a snapshot has replaced, because its rows would keep its whole index in memory. */
  get delaysCompaction(): boolean {
    if (this.#store.isClosed) return this.#aside !== null || this.rows.filed !== null;
    if (this.#aside === null) return this.rows.filed?.delaysCompaction === true;
    return this.#aside.pin.oldestNeededRevision < this.#store.compactRevision;
  }

  /** Sends `rows`, which must be complete. Returns a promise if the first rows must be read from disk, and null otherwise. */
  send(summary: RangeSummary, reread: Reread): Promise<void> | null {
    const { rows } = this;
    this.#reread = reread;
    this.#rowBytes = rows.bytes;
    this.#expectedBytes = 0;
    const first = rows.count === 0 ? null : this.#take();
    if (first instanceof Promise) return first.then((part) => this.#begin(summary, part));
    this.#begin(summary, first);
    return null;
  }

  /** Gives the connection the next part. Returns null if the reply was aborted. */
  next(): Buffer | null | Promise<Buffer | null> {
    if (this.#isReleased) return null;
    const head = this.#head;
    this.#head = null;
    if (head !== null) return head;
    if (this.#aside !== null && this.#work === null) this.#beginWork(this.#restoreInTurn());
    if (this.#work !== null) return this.#work.then(() => this.next());
    try {
      const part = this.#queuedParts.shift() ?? this.#take();
      if (!(part instanceof Promise)) return this.#passOn(part);
      this.#beginWork(part.then((read) => this.#queuedParts.unshift(read)));
      return this.next();
    } catch (error) {
      this.#onFailed(error);
      return null;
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
   * the rows, or cuts off the reply with `failure`.
   */
  abort(failure: Failure = FAILED): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.failure = failure;
    this.#reread = null;
    this.account.removeHolder(this);
    // A read in progress still needs the pin.
    if (this.#work === null) this.#unpin();
    this.#freeRows();
  }

  evict(): void {
    this.abort(UNREAD);
  }

  setAside(): void {
    const position = this.#reread?.position;
    if (position === undefined || this.#aside !== null || this.#store.isClosed) return;
    if (oldestNeededAt(position) < this.#store.compactRevision) return;
    const bytes = Math.max(this.heldBytes, this.#wholeBytes(this.#rowBytes));
    this.#aside = { pin: this.#store.pin(position), bytes };
    this.#freeRows();
  }

  /** Reads the remaining rows into memory if they fit, so that a slow client does not keep the disk from being freed. */
  onCompactionWaiting(): void {
    const bytes = this.#rowBytes - this.#passedBytes;
    if (this.#store.isClosed) this.abort(STORE_REPLACED);
    else if (this.#work === null && bytes <= this.account.freeBytes)
      this.#beginWork(this.#readRemainingRows(bytes));
  }

  /**
   * Sends the head, which has all fields except the rows, and the `first` part. A small reply is copied into one buffer, a reply
   * with one part is sent at once, and any other reply is sent part by part. So is every reply on a congested connection, which
   * keeps it in its account until the client reads it.
   */
  #begin({ revision, more, count }: RangeSummary, first: Buffer | null): void {
    if (this.#isReleased) return;
    const { rows } = this;
    const call = this.#call;
    const isSentAtOnce =
      rows.areAllTaken &&
      !this.#room.isCongested &&
      rows.bytes <= Math.max(COPIED_BYTES_MAX, this.#room.bytes);
    const isSmall = isSentAtOnce && rows.bytes <= COPIED_BYTES_MAX;
    const { ids, raftTerm } = this.#context.replica.header(revision);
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
      call.reply({ parts: [Buffer.from(writer.finish()), first], onSent: () => giveBuffer(first) });
      this.abort();
    } else this.#sendParts(writer.finish(), first);
  }

  #sendParts(head: Uint8Array, first: Buffer): void {
    // The head is copied, because all encoders share one output buffer.
    this.#head = takeBuffer(head.length).subarray(0, head.length);
    this.#head.set(head);
    this.#queuedParts.push(first);
    // The pool's buffers can be much larger than a short reply.
    this.#expectedBytes = this.#head.buffer.byteLength + first.buffer.byteLength;
    this.#count();
    this.size = head.length + this.#rowBytes;
    this.#call.write(this);
  }

  /** Takes the next part from `rows`. It counts toward `#queuedBytes` until `#passOn` gives it to the connection. */
  #take(): Part {
    const { rows } = this;
    const takenBytesBefore = rows.takenBytes;
    const part = rows.take();
    this.#queuedBytes += rows.takenBytes - takenBytesBefore;
    this.#count();
    return part;
  }

  /** Accounts for a part that goes to the connection, and frees the reply if that is the last part. */
  #passOn(part: Buffer): Buffer {
    this.#queuedBytes -= part.length;
    this.#passedBytes += part.length;
    this.#sendingBytes = part.length;
    if (this.#passedBytes === this.#rowBytes) this.abort();
    else this.#count();
    return part;
  }

  #beginWork(work: Promise<unknown>): void {
    this.#work = work
      .catch((error: unknown) => this.#onFailed(error))
      .then(() => {
        this.#work = null;
        this.#unpin();
      });
  }

  async #restoreInTurn(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const bytes = this.#aside?.bytes ?? 0;
    // The last part has been sent. If it still counted, the reply could wait for itself.
    this.#sendingBytes = 0;
    this.#count();
    new ConnectionShare(this.account, this.#asCaller()).awaitRoom(bytes, () => {
      this.rows = this.#newRows(this.#asCaller(), this.#rowBytes);
      this.#expectedBytes = bytes;
      this.#count();
      resolve();
    });
    await promise;
    await this.#restore();
    this.#expectedBytes = 0;
    this.#count();
  }

  /** Fills new `rows` if the reply was set aside. */
  async #restore(): Promise<void> {
    if (this.#store.isClosed) this.abort(STORE_REPLACED);
    if (this.#aside === null || this.#reread === null) return;
    const { rows } = this;
    await this.#reread.fill(rows, this.#aside.pin);
    assert(rows.bytes === this.#rowBytes, "a pinned position has the same rows at any time");
    rows.skip(this.#passedBytes);
  }

  async #readRemainingRows(bytes: number): Promise<void> {
    if (this.#aside !== null) this.rows = this.#newRows(this.#asCaller(), this.#rowBytes);
    this.#expectedBytes = this.heldBytes + bytes;
    this.#count();
    if (this.#aside !== null) await this.#restore();
    while (!this.#isReleased && !this.rows.areAllTaken) {
      this.#queuedParts.push(await this.#take());
      await systemScheduler.turn();
    }
    this.#expectedBytes = 0;
    this.#count();
  }

  /** The client, for taking turns. The call itself counts as ended once its reply has begun. */
  #asCaller(): Caller & { readonly ended: boolean } {
    const { remoteAddress, user = "", certificate, path } = this.#call;
    const isReleased = (): boolean => this.#isReleased;
    return {
      remoteAddress,
      user,
      certificate,
      path,
      get ended(): boolean {
        return isReleased();
      },
    };
  }

  #newRows(caller: RowFields["caller"], rowBytes: number): RowFields {
    const { memory } = this.#context;
    // The size is an estimate, and the buffers are not full.
    const ownBytes = KEPT_BYTES_MIN + 2 * this.#wholeBytes(rowBytes);
    const keptBytesMax = Math.max(ownBytes, KEPT_SHARE * this.#share.spareBytes);
    const heldBytesMax = replyBytesMaxOf(memory);
    return new RowFields(() => this.#count(), heldBytesMax, caller, keptBytesMax);
  }

  /** Returns `rowBytes` if rows of that size are kept whole, and otherwise 0. */
  #wholeBytes(rowBytes: number): number {
    return rowBytes <= WHOLE_SHARE * this.account.bytesMax ? rowBytes : 0;
  }

  #freeRows(): void {
    this.#queuedParts.length = 0;
    this.#queuedBytes = 0;
    this.#expectedBytes = 0;
    this.rows.release();
    this.#count();
  }

  #unpin(): void {
    this.#aside?.pin.release();
    this.#aside = null;
  }

  /** Logs the error and aborts. The reply has already begun, so the client learns only that it has failed. */
  #onFailed(error: unknown): void {
    if (this.#isReleased) return;
    if (this.#store.isClosed) return this.abort(STORE_REPLACED);
    const reason = String(error);
    this.#context.replica.logger.error({ reason }, "a range failed in the middle of its reply");
    this.abort();
  }

  /** Sets this reply's bytes in its account to the memory that the reply holds, or expects to hold if that is more. */
  #count(): void {
    const held = this.rows.heldBytes + this.#queuedBytes + this.#sendingBytes;
    const bytes = this.#isReleased ? 0 : Math.max(held, this.#expectedBytes);
    this.#share.add(bytes - this.heldBytes);
  }
}
