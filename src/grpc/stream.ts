/**
 * The sending half of one HTTP/2 stream, with its flow-control windows. What the client can take now is written into the
 * connection's output; the rest waits in the stream's queue.
 *
 * A reply consists of headers, any amount of data, and an ending, which is usually trailers. A large reply may come from a
 * `ReplySource`, which produces the next part only when the queue is empty and the client has window for it.
 *
 * These methods write a gRPC message:
 *
 * ```
 * method              the message is              ends the stream
 * writeMessage        copied                      no
 * writeUnary          copied                      yes
 * writeMessageParts   a list of parts, uncopied   no
 * writePrefix         what `writeBody` writes     no
 * writeUnaryParts     a list of parts, uncopied   yes
 * writeParts          produced by a ReplySource   yes
 * ```
 */
import { assertDefined } from "../base/assert.ts";
import type { HeapEntry } from "../base/heap.ts";
import type { Lane, Need } from "./receive/lane.ts";
import type { Backlog } from "./send/backlog.ts";
import { ByteCallbacks } from "./send/byte-callbacks.ts";
import {
  ErrorCode,
  FRAME_HEADER_BYTES,
  Flag,
  FrameType,
  MESSAGE_PREFIX_BYTES,
  writeFrameHeader,
  writeUint32,
} from "./frame.ts";
import { UNREAD } from "./send/lost-reply.ts";
import type { OutputBuffer } from "./send/output.ts";
import { HEADERS_FRAME, TRAILERS_OK_BLOCK, TRAILERS_OK_FRAME } from "./send/reply-blocks.ts";
import { SendQueue } from "./send/send-queue.ts";
import type { UnsentShare } from "./send/unsent-share.ts";
import type { Failure, ReplySource } from "./service.ts";

/** The user of a stream: a gRPC call or an HTTP request. */
export interface StreamConsumer {
  /** Payload of a DATA frame, valid until this returns. If it is the last one, `stream.remoteEnded` is set already. */
  onData(bytes: Buffer, from: number, end: number): void;
  /** The client has ended its half of the stream. */
  onRemoteEnd(): void;
  /** The stream was reset, or the connection lost, before the reply was complete. */
  onLost(): void;
  /** Bytes of the queue were sent. */
  onQueueShrunk(): void;
  /** Bytes that the client has still to send of the current message; 0 if there is none, or the size is not known. */
  readonly missingBytes: number;
  /** The memory that the current message needs in addition to `heldBytes`. */
  readonly unheldBytes?: number;
  /** The connection has gone silent within a message, and other clients wait for its memory. */
  onOverdue(): void;
  /** The call may begin, after `ConnectionIntake.awaitTurn`. */
  onTurn?(): void;
  /** The rest of the reply was dropped, for example because the client has stopped reading. Must end the stream. */
  onCutOff?(failure: Failure): void;
}

/** What a stream needs from its connection. */
export interface StreamHost {
  readonly output: OutputBuffer;
  /** The connection's send window. */
  sendWindow: number;
  /** The client's SETTINGS_MAX_FRAME_SIZE, at most 16 KiB. */
  frameBytesMax: number;
  /** Whether the socket has enough queued. Then nothing more may be written. */
  readonly congested: boolean;
  /** Called after HEADERS or DATA were written into `output`. */
  onWrote(): void;
  /** Called when the stream has something to send and cannot. The connection then calls `resume`. */
  onBlocked(stream: Stream): void;
  /** Calls back once the socket has sent what is in `output` now; never if the connection is lost. */
  onSent(callback: () => void): void;
  /** Counts the queued bytes of all streaming calls on the connection. Unary replies have a separate `Backlog`. */
  readonly messages: Backlog;
  /** Absent on the client's side of a connection. */
  readonly unsent?: UnsentShare;
  /** The bytes of all DATA frames that were written. Absent on the client's side of a connection. */
  readonly dataBytes?: number;
  /** `bytes` more are queued, or fewer if negative. The stream's backlog counts them already. */
  onQueued(bytes: number): void;
  /** The stream is closed: after both halves have ended, or by RST_STREAM with the code `reset`. */
  onFinished(stream: Stream, reset: ErrorCode | null): void;
}

/** A DATA payload of at least this size is added to the output by reference. A smaller one is copied. */
const UNCOPIED_BYTES_MIN = 4_096;
/** Offset of the stream id in a frame header. It is filled in after a ready-made frame is copied. */
const STREAM_ID_AT = 5;

export class Stream {
  readonly id: number;
  readonly host: StreamHost;
  /** The backlog that counts the bytes queued here. Set it before anything is queued. */
  backlog: Backlog;
  /** Set right after construction. */
  consumer: StreamConsumer | null = null;
  /** Negative if the client has reduced its window below what was sent already. */
  sendWindow: number;
  /**
   * How much of the receive window is used: the bytes received, minus those granted by WINDOW_UPDATE. Negative if a large message
   * was granted its window in advance.
   */
  receivedBytes = 0;
  /** The request's content-length; null if it has none. */
  contentLength: number | null = null;
  /** Bytes of DATA received, to compare with `contentLength`. */
  bodyBytes = 0;
  /** Memory that counts against the connection's limit for unfinished requests. */
  heldBytes = 0;
  /** The room of an admitted message. Up to this many of `heldBytes` are counted already. */
  reservedBytes = 0;
  /** The memory of the running call, which counts in `lane`. That is null unless a server serves the stream. */
  keptBytes = 0;
  lane: Lane<Stream> | null = null;
  /** What the stream waits for in its lane. */
  need: Need | null = null;
  /** The stream's place in its lane's queue. Null until it first has to wait. */
  place: HeapEntry<Stream> | null = null;
  /** Whether the consumer wants no more data for now, so that the stream gets no window back. */
  isPaused = false;
  /** Whether the client has ended its half of the stream. */
  remoteEnded: boolean;
  /** Whether END_STREAM was written, or the stream was reset or lost. Then nothing may be written any more. */
  gone = false;
  headersSent = false;
  /** Null if nothing is queued. */
  #queue: SendQueue | null = null;
  /** When `endIfUnread` first saw the stream without window, and its `#dequeuedBytes` at that time. */
  #stall: { readonly sinceMs: number; readonly dequeuedBytes: number } | null = null;
  #source: ReplySource | null = null;
  /** Whether the source has returned a promise of its next part that is still pending. */
  #awaitsPart = false;
  /** Bytes that the source has still to return. At 0 it is not called again, so that the trailers do not wait for window. */
  #sourceBytesLeft = 0;
  /** Total bytes that have moved from the queue to the output. */
  #dequeuedBytes = 0;
  /** The value of `#dequeuedBytes` at the consumer's last `onQueueShrunk`. */
  #reportedBytes = 0;
  /** Callbacks of `onSent`, each waiting for a value of `#dequeuedBytes`. Null until there is one. */
  #sentCallbacks: ByteCallbacks | null = null;
  /** How the reply ends: with a block of trailers, or with an empty DATA frame; null until `finish`. */
  #ending: Uint8Array | "data" | null = null;

  constructor(host: StreamHost, id: number, sendWindow: number, remoteEnded: boolean) {
    this.host = host;
    this.backlog = host.messages;
    this.id = id;
    this.sendWindow = sendWindow;
    this.remoteEnded = remoteEnded;
  }

  get queuedBytes(): number {
    return this.#queue?.bytes ?? 0;
  }

  /** See `Outlet.readProgress`. */
  get readProgress(): number {
    return this.sendWindow > 0 ? (this.host.dataBytes ?? 0) : this.#dequeuedBytes;
  }

  /** Whether the `ReplySource` of a large reply has parts left to produce. */
  get hasPartsToProduce(): boolean {
    return this.#source !== null;
  }

  /** Whether something is left to write. */
  get hasMoreToWrite(): boolean {
    return this.#queue !== null || this.#source !== null || this.#ending !== null;
  }

  /** Writes a whole unary reply: HEADERS, DATA and trailers. `message` is copied. */
  writeUnary(message: Uint8Array): void {
    const { length } = message;
    const size = MESSAGE_PREFIX_BYTES + length;
    if (!this.#maySend(size) || size > this.host.frameBytesMax || this.headersSent) {
      this.writeMessage(message);
      this.finish(TRAILERS_OK_BLOCK);
      return;
    }
    // The whole reply fits now, so it is written without the queue.
    const { host, id } = this;
    const { output } = host;
    const headersBytes = HEADERS_FRAME.length;
    let at = output.reserve(headersBytes + FRAME_HEADER_BYTES + size);
    const { bytes } = output;
    bytes.set(HEADERS_FRAME, at);
    writeUint32(bytes, at + STREAM_ID_AT, id);
    at += headersBytes;
    writeFrameHeader(bytes, at, size, FrameType.data, 0, id);
    // The gRPC prefix is a 0 for "not compressed", and the message's length in 4 bytes.
    const prefixAt = at + FRAME_HEADER_BYTES;
    bytes[prefixAt] = 0;
    writeUint32(bytes, prefixAt + 1, length);
    bytes.set(message, prefixAt + MESSAGE_PREFIX_BYTES);
    this.sendWindow -= size;
    host.sendWindow -= size;
    this.headersSent = true;
    const trailersAt = output.reserve(TRAILERS_OK_FRAME.length);
    output.bytes.set(TRAILERS_OK_FRAME, trailersAt);
    writeUint32(output.bytes, trailersAt + STREAM_ID_AT, id);
    this.#end();
  }

  /** Writes a copy of one gRPC message, after the HEADERS if they were not sent yet. */
  writeMessage(message: Uint8Array): void {
    if (this.gone) return;
    this.#ensureHeaders();
    const { length } = message;
    if (this.#maySend(MESSAGE_PREFIX_BYTES + length)) {
      this.#writeMessageNow(message);
      this.host.onWrote();
      return;
    }
    this.#queue ??= new SendQueue();
    this.#queue.pushMessage(message);
    this.#countAndPump(MESSAGE_PREFIX_BYTES + length);
  }

  /** Like `writeMessage`, without a copy: see `UncopiedMessage`. */
  writeMessageParts(parts: readonly Uint8Array[], onSent?: () => void): void {
    if (this.gone) return;
    this.#ensureHeaders();
    const size = parts.reduce((sum, { length }) => sum + length, 0);
    const queue = (this.#queue ??= new SendQueue());
    queue.push(prefixOf(size));
    for (const part of parts) if (part.length > 0) queue.push(part);
    this.#countAndPump(MESSAGE_PREFIX_BYTES + size);
    if (onSent !== undefined) this.#onSent(onSent);
  }

  /** Begins a message of `size` bytes. */
  writePrefix(size: number): void {
    if (this.gone) return;
    this.#ensureHeaders();
    this.writeBody(prefixOf(size));
  }

  /** Writes one message in parts that must not change afterwards, and ends the stream with OK. */
  writeUnaryParts(parts: readonly Uint8Array[], onSent?: () => void): void {
    this.writeMessageParts(parts, onSent);
    this.finish(TRAILERS_OK_BLOCK);
  }

  /** Writes one message of `size` bytes and ends the stream with OK. `source` makes each part when it can be sent. */
  writeParts(size: number, source: ReplySource): void {
    if (this.gone) {
      source.onDropped();
      return;
    }
    this.#ensureHeaders();
    this.#source = size > 0 ? source : null;
    this.#sourceBytesLeft = size;
    this.#ending = TRAILERS_OK_BLOCK;
    (this.#queue ??= new SendQueue()).push(prefixOf(size));
    this.#countQueued(MESSAGE_PREFIX_BYTES);
    // The connection decides when the reply begins. If it began at once, new replies could keep an older one waiting forever.
    this.host.onBlocked(this);
  }

  /** Calls back once the socket has sent all that was queued so far; never if it is dropped. */
  #onSent(callback: () => void): void {
    if (this.queuedBytes === 0) this.host.onSent(callback);
    else
      (this.#sentCallbacks ??= new ByteCallbacks()).add(
        this.#dequeuedBytes + this.queuedBytes,
        () => this.host.onSent(callback),
      );
  }

  /** Writes the headers of the reply. */
  writeHeaders(block: Uint8Array, endStream: boolean): void {
    if (this.gone) return;
    this.headersSent = true;
    this.#writeBlock(block, endStream);
    if (endStream) this.#end();
  }

  /** Queues raw DATA, which must not change afterwards. */
  writeBody(owned: Uint8Array): void {
    if (this.gone || owned.length === 0) return;
    this.#queue ??= new SendQueue();
    this.#queue.push(owned);
    this.#countAndPump(owned.length);
  }

  /** Ends the stream, after what is queued, with a block of trailers, or with an empty DATA frame ("data"). */
  finish(ending: Uint8Array | "data"): void {
    if (this.gone) return;
    this.#ending = ending;
    if (this.pump(Number.POSITIVE_INFINITY)) return;
    this.host.onBlocked(this);
  }

  /** Sends RST_STREAM, and drops what is queued. */
  reset(code: ErrorCode): void {
    if (this.gone) return;
    this.drop();
    this.host.onFinished(this, code);
  }

  /** Drops what is queued. Nothing can be written any more. */
  drop(): void {
    this.gone = true;
    this.#dropQueue();
  }

  /**
   * Ends the stream if it has queued bytes, and its client has given it no window for `stallMs`. The time counts
   * from the first call that finds it so. Returns whether it has ended the stream.
   */
  endIfUnread(nowMs: number, stallMs: number): boolean {
    if (this.sendWindow > 0 || this.queuedBytes === 0) return false;
    const dequeuedBytes = this.#dequeuedBytes;
    if (this.#stall?.dequeuedBytes !== dequeuedBytes)
      this.#stall = { sinceMs: nowMs, dequeuedBytes };
    if (nowMs - this.#stall.sinceMs < stallMs) return false;
    this.#cutOff(UNREAD);
    return true;
  }

  #cutOff(failure: Failure): void {
    this.#dropQueue();
    this.consumer?.onCutOff?.(failure);
  }

  #dropQueue(): void {
    this.#countQueued(-this.queuedBytes);
    this.#queue = null;
    this.#sentCallbacks = null;
    const source = this.#source;
    this.#source = null;
    this.#ending = null;
    source?.onDropped();
  }

  /** Called by the connection when it can send again. Like `pump`, but also calls the consumer's `onQueueShrunk`. */
  resume(quantum: number): boolean {
    const done = this.pump(quantum);
    // Compare with the last report, not with the start of this call: writing a new message also sends what was queued.
    const hasShrunk = this.#dequeuedBytes > this.#reportedBytes;
    this.#reportedBytes = this.#dequeuedBytes;
    if (hasShrunk) this.consumer?.onQueueShrunk();
    return done;
  }

  /** Writes what windows and socket allow, about `quantum` bytes at most. Returns true once nothing is left to write. */
  pump(quantum: number): boolean {
    let written = 0;
    while (!this.gone) {
      const pieceBytes = this.#nextPieceBytes();
      if (pieceBytes === 0) {
        // The source has more parts, but the next one is not ready or cannot be sent yet.
        if (this.#source !== null) return false;
        if (this.#ending !== null) this.#writeEnding(this.#ending);
        break;
      }
      if (written >= quantum) return false;
      const count = Math.min(
        pieceBytes,
        this.sendWindow,
        this.host.sendWindow,
        this.host.frameBytesMax,
      );
      if (count <= 0 || this.host.congested) return false;
      this.#writeFrame(count);
      written += count;
    }
    return true;
  }

  #countQueued(bytes: number): void {
    this.host.unsent?.add(bytes);
    this.backlog.bytes += bytes;
    this.host.onQueued(bytes);
  }

  #countAndPump(bytes: number): void {
    this.#countQueued(bytes);
    if (!this.pump(Number.POSITIVE_INFINITY)) this.host.onBlocked(this);
  }

  /**
   * Returns how many contiguous bytes are next in the queue, or 0 if it is empty. Refills an empty queue from the source, but
   * only if the new part can be sent.
   */
  #nextPieceBytes(): number {
    let pieceBytes = this.#queue?.pieceBytes ?? 0;
    while (pieceBytes === 0 && this.#source !== null && !this.#awaitsPart) {
      if (this.sendWindow <= 0 || this.host.sendWindow <= 0 || this.host.congested) return 0;
      try {
        const part = this.#source.next();
        if (part instanceof Promise) void this.#awaitPart(part);
        else pieceBytes = this.#queuePart(part);
      } catch {
        this.reset(ErrorCode.internalError);
      }
    }
    return pieceBytes;
  }

  async #awaitPart(promised: Promise<Uint8Array | null>): Promise<void> {
    this.#awaitsPart = true;
    try {
      this.#queuePart(await promised);
    } catch {
      this.reset(ErrorCode.internalError);
    }
    this.#awaitsPart = false;
    // A quantum of 1 writes only one frame. That makes the connection flush, and the flush sends the rest within its
    // limit for one iteration of the event loop.
    if (!this.pump(1)) this.host.onBlocked(this);
  }

  /** Queues what the source has returned, and returns its size. */
  #queuePart(part: Uint8Array | null): number {
    const source = this.#source;
    if (source === null) return 0;
    if (part === null) {
      this.#source = null;
      this.#cutOff(source.failure);
      return 0;
    }
    const { length } = part;
    if (length === 0) return 0;
    this.#sourceBytesLeft -= length;
    if (this.#sourceBytesLeft <= 0) this.#source = null;
    (this.#queue ??= new SendQueue()).push(part);
    this.#countQueued(length);
    this.#onSent(() => source.onSent(part));
    return length;
  }

  /** Writes a DATA frame with the next `count` bytes of the queue. */
  #writeFrame(count: number): void {
    const { host } = this;
    const { output } = host;
    const queue = assertDefined(this.#queue, "something waits");
    const isUncopied = count >= UNCOPIED_BYTES_MIN;
    const at = output.reserve(FRAME_HEADER_BYTES + (isUncopied ? 0 : count));
    writeFrameHeader(output.bytes, at, count, FrameType.data, 0, this.id);
    const piece = queue.take(count);
    if (isUncopied) output.append(piece);
    else output.bytes.set(piece, at + FRAME_HEADER_BYTES);
    if (queue.bytes === 0) this.#queue = null;
    this.sendWindow -= count;
    host.sendWindow -= count;
    this.#countQueued(-count);
    this.#dequeuedBytes += count;
    this.#sentCallbacks?.reach(this.#dequeuedBytes);
    host.onWrote();
  }

  /** Whether `size` bytes can bypass the queue: nothing waits before them, and both windows and the socket have room. */
  #maySend(size: number): boolean {
    return (
      this.#queue === null &&
      this.#source === null &&
      size <= this.sendWindow &&
      size <= this.host.sendWindow &&
      !this.gone &&
      !this.host.congested
    );
  }

  #ensureHeaders(): void {
    if (this.headersSent) return;
    this.headersSent = true;
    const { output } = this.host;
    const at = output.reserve(HEADERS_FRAME.length);
    output.bytes.set(HEADERS_FRAME, at);
    writeUint32(output.bytes, at + STREAM_ID_AT, this.id);
    this.host.onWrote();
  }

  /** Writes a copy of the message. The caller has checked the windows. */
  #writeMessageNow(message: Uint8Array): void {
    const { host, id } = this;
    const { output } = host;
    const size = MESSAGE_PREFIX_BYTES + message.length;
    let done = 0;
    do {
      const count = Math.min(size - done, host.frameBytesMax);
      let at = output.reserve(FRAME_HEADER_BYTES + count);
      const { bytes } = output;
      writeFrameHeader(bytes, at, count, FrameType.data, 0, id);
      at += FRAME_HEADER_BYTES;
      // Only the first frame has the gRPC prefix. `done` counts the prefix too, so offsets in `message` are that much lower.
      if (done === 0) {
        bytes[at] = 0;
        writeUint32(bytes, at + 1, message.length);
        if (count === size) bytes.set(message, at + MESSAGE_PREFIX_BYTES);
        else
          bytes.set(message.subarray(0, count - MESSAGE_PREFIX_BYTES), at + MESSAGE_PREFIX_BYTES);
      } else {
        const from = done - MESSAGE_PREFIX_BYTES;
        bytes.set(message.subarray(from, from + count), at);
      }
      done += count;
    } while (done < size);
    this.sendWindow -= size;
    host.sendWindow -= size;
  }

  /** Writes HEADERS, and CONTINUATION if the block does not fit into one frame. */
  #writeBlock(block: Uint8Array, endStream: boolean): void {
    const { output, frameBytesMax } = this.host;
    let from = 0;
    do {
      const end = Math.min(block.length, from + frameBytesMax);
      const at = output.reserve(FRAME_HEADER_BYTES + end - from);
      const type = from === 0 ? FrameType.headers : FrameType.continuation;
      const last = end === block.length ? Flag.endHeaders : 0;
      const flags = last | (endStream && from === 0 ? Flag.endStream : 0);
      writeFrameHeader(output.bytes, at, end - from, type, flags, this.id);
      const piece = end - from === block.length ? block : block.subarray(from, end);
      output.bytes.set(piece, at + FRAME_HEADER_BYTES);
      from = end;
    } while (from < block.length);
    this.host.onWrote();
  }

  #writeEnding(ending: Uint8Array | "data"): void {
    this.#ending = null;
    if (ending === "data") {
      const { output } = this.host;
      const at = output.reserve(FRAME_HEADER_BYTES);
      writeFrameHeader(output.bytes, at, 0, FrameType.data, Flag.endStream, this.id);
    } else {
      this.#writeBlock(ending, /* endStream */ true);
    }
    this.#end();
  }

  /** Called after END_STREAM was written. If the client is still sending, RST_STREAM stops it (RFC 9113 section 8.1). */
  #end(): void {
    this.gone = true;
    this.host.onWrote();
    this.host.onFinished(this, this.remoteEnded ? null : ErrorCode.noError);
  }
}

/** The gRPC prefix is a 0 for "not compressed", and the message's length in 4 bytes. */
function prefixOf(size: number): Buffer {
  const prefix = Buffer.allocUnsafe(MESSAGE_PREFIX_BYTES);
  prefix[0] = 0;
  writeUint32(prefix, 1, size);
  return prefix;
}
