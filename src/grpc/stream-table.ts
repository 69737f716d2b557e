/**
 * Keeps the streams of one HTTP/2 connection of the server. `connection.ts` passes their HEADERS, DATA and RST_STREAM frames
 * here. Each request becomes a `Call` if it is gRPC, and an `HttpExchange` otherwise.
 *
 * A request's "head" is its parsed headers, and `head.method` is the gRPC method that it calls. "Held" bytes are the memory of
 * requests that have not begun, which is limited both for the connection and for the server.
 *
 * A client usually sends the same headers again and again. So the last head is kept, and requests that repeat it share it.
 */
import type { PeerCertificate } from "node:tls";
import type { Caller } from "../base/fair-queue.ts";
import { NumberMap } from "../base/number-map.ts";
import { Abuse, type AbuseMeter } from "./abuse.ts";
import { Call, type CallHost, rejectCall } from "./call.ts";
import { ClosedStreams, Closing } from "./closed-streams.ts";
import { writeReset } from "./send/control-frames.ts";
import type { Engine } from "./engine.ts";
import {
  ConnectionError,
  DEFAULT_WINDOW_BYTES,
  ErrorCode,
  Flag,
  STREAM_ID_MAX,
  WINDOW_MAX,
  unpaddedEnd,
} from "./frame.ts";
import { HeaderBlockReader, type HeaderBlockSink } from "./receive/header-block.ts";
import { encodeFields, HpackDecoder } from "./hpack.ts";
import { type ExchangeHost, HttpExchange } from "./http-exchange.ts";
import { ASSEMBLY_BYTES_MAX, SERVER_STREAMS_MAX, streamsMaxOf } from "./limits.ts";
import type { ConnectionWriter } from "./send/connection-writer.ts";
import type { UnsentShare } from "./send/unsent-share.ts";
import {
  buildHead,
  hasFaultyTrailers,
  isGrpcHeaderList,
  repeatsHead,
  type RequestHead,
  valueIn,
} from "./receive/request-head.ts";
import { Stream, type StreamConsumer } from "./stream.ts";
import { excessBytesOf } from "./receive/admitted-messages.ts";
import { fitsLastLimit } from "./receive/intake.ts";
import { ConnectionIntake } from "./receive/connection-intake.ts";

/** What the streams need from their connection. */
export interface StreamTableHost extends Caller {
  readonly certificate: PeerCertificate | null;
  readonly secure: boolean;
  onAllClosed(): void;
  /** Asks the client to use a new connection if this one is at least `ageMsMin` old. Returns whether it did. */
  reconnect(ageMsMin: number): boolean;
}

/** Larger headers are not kept for the next request, since they could stay in memory as long as the connection lives. */
const HEAD_KEPT_BYTES_MAX = 16_384;
/** Caps the votes for `usualHead`, so that this many calls of another method are enough to replace it. */
const USUAL_VOTES_MAX = 32;
/** How long a stream may stay unread while its client holds up all others. */
const URGENT_STALL_MS = 2_000;
const HEADERS_TOO_LARGE = encodeFields([[":status", "431"]]);

export class StreamTable implements HeaderBlockSink, CallHost, ExchangeHost {
  readonly engine: Engine;
  /** See `ServerCall.user`. */
  user = "";
  readonly bodyBytesMax: number;
  /** Joins HEADERS and CONTINUATION frames. */
  readonly block: HeaderBlockReader;
  /** Flow control for requests: decides how much the client may send. */
  readonly intake: ConnectionIntake;
  /** The client's SETTINGS_INITIAL_WINDOW_SIZE. */
  initialWindowBytes: number = DEFAULT_WINDOW_BYTES;
  /**
   * `STREAM_ID_MAX` until the server sends the final GOAWAY of a drain, and then the stream id in that GOAWAY. Streams with a
   * higher id are ignored.
   */
  acceptedStreamIdMax: number = STREAM_ID_MAX;
  /** The highest stream id that the client has used. */
  lastStreamId = 0;
  /** Number of streams that were opened so far. */
  openedCount = 0;
  /**
   * The newest head of the method that this connection has recently called most often, as found by Boyer and Moore's majority
   * vote. Traffic reports use it to describe the client.
   */
  usualHead: RequestHead | null = null;
  #usualVotes = 0;
  readonly #host: StreamTableHost;
  readonly #writer: ConnectionWriter;
  readonly #abuse: AbuseMeter;
  readonly #decoder: HpackDecoder;
  readonly #streams: NumberMap<Stream> = new NumberMap();
  readonly #closedStreams: ClosedStreams = new ClosedStreams();
  /** The newest stream that got REFUSED_STREAM. A burst can have more of them than `#closedStreams` remembers. */
  #lastRefusedId = 0;
  /** The head that the next request may share. Null before the first request, and if the last head was too large to keep. */
  #lastHead: RequestHead | null = null;
  #heldBytes = 0;
  /** Number of handlers that still run although the client has canceled their call. */
  #abandonedHandlers = 0;

  constructor(host: StreamTableHost, engine: Engine, writer: ConnectionWriter, abuse: AbuseMeter) {
    const { limits } = engine;
    this.engine = engine;
    this.bodyBytesMax = limits.messageBytesMax;
    this.block = new HeaderBlockReader(
      this,
      limits.headerListBytesMax,
      limits.continuationFramesMax,
    );
    this.#decoder = new HpackDecoder(limits.headerListBytesMax);
    this.#host = host;
    this.#writer = writer;
    this.intake = new ConnectionIntake(engine, writer, this.#streams, host);
    this.#abuse = abuse;
  }

  get size(): number {
    return this.#streams.size;
  }

  get unsent(): UnsentShare {
    return this.#writer.unsent;
  }

  get remoteAddress(): string {
    return this.#host.remoteAddress;
  }

  reconnect(ageMsMin: number): boolean {
    return this.#host.reconnect(ageMsMin);
  }

  get secure(): boolean {
    return this.#host.secure;
  }

  get certificate(): PeerCertificate | null {
    return this.#host.certificate;
  }

  find(streamId: number): Stream | undefined {
    return this.#streams.get(streamId);
  }

  /** Changes the window of all open streams, as the client's SETTINGS ask (RFC 9113 section 6.9.2). It may become negative. */
  shiftWindows(change: number): void {
    this.initialWindowBytes += change;
    if (change === 0) return;
    for (const stream of this.#streams.values()) {
      if (stream.sendWindow + change > WINDOW_MAX) {
        throw new ConnectionError(ErrorCode.flowControlError, "a stream window over 2^31-1");
      }
      stream.sendWindow += change;
      this.#writer.onWidened(stream);
    }
  }

  /** Called about once a second, for the periodic work of flow control. Ends unread streams for which other calls wait. */
  sweep(nowMs: number): void {
    this.intake.sweep(nowMs, this.#heldBytes, this.openedCount);
    const { unsent, engine, intake } = this;
    const { replies, messages, isShut } = this.#writer;
    // While the client reads nothing at all, its own calls wait for the client, and not for its other calls.
    const hasOwnWaiters =
      !isShut && (replies.hasWaiters || messages.hasWaiters || intake.isWaiting);
    if (!hasOwnWaiters && !this.isNeeded) return;
    const stallMs = Math.min(
      unsent.holdsUpOthers ? URGENT_STALL_MS : Infinity,
      engine.limits.keepaliveTimeoutMs,
    );
    for (const stream of this.#streams.values()) {
      const { backlog, keptBytes, lane } = stream;
      const isInLaneNeeded =
        keptBytes > 0 && (lane?.isWaiting === true || intake.share.holdsUpOthers);
      const isNeeded = unsent.isNeeded || backlog.hasWaiters || isInLaneNeeded;
      if (isNeeded && stream.endIfUnread(nowMs, stallMs)) engine.counters.slowReaders++;
    }
  }

  /** Whether other calls wait for the memory that this connection's unsent responses keep. */
  get isNeeded(): boolean {
    return this.unsent.isNeeded || this.intake.share.holdsUpOthers;
  }

  /** Ends all streams, because the connection is lost or will be. */
  loseAll(): void {
    this.block.drop();
    this.intake.close();
    for (const stream of this.#streams.values()) this.#lose(stream);
  }

  /** Counts `bytes` more held bytes for the stream, or fewer if negative. Returns false, and counts nothing, if over a limit. */
  hold(stream: Stream, bytes: number): boolean {
    // A stream's end returns all its memory. Memory that its consumer returns afterward must not be counted twice.
    const change = Math.max(bytes, -stream.heldBytes);
    const excess =
      stream.reservedBytes === 0
        ? change
        : excessBytesOf(stream, change) - excessBytesOf(stream, 0);
    if (!this.#countHeldBytes(change, excess)) return false;
    stream.heldBytes += change;
    return true;
  }

  /** Like `hold`, for bytes that belong to no stream yet, such as those of an unfinished header block. */
  onHeaderMemoryChange(bytes: number): boolean {
    return this.#countHeldBytes(bytes, bytes);
  }

  /**
   * Changes the totals of the connection and of the server. Returns false, and changes neither, if one would pass its limit.
   * `excess` is the part of `bytes` for which no room is reserved.
   */
  #countHeldBytes(bytes: number, excess: number): boolean {
    const { requests } = this.engine.intake.limits;
    const heldBytes = this.#heldBytes + bytes;
    const isLight = heldBytes <= this.bodyBytesMax;
    if (excess > 0 && (heldBytes > ASSEMBLY_BYTES_MAX || !fitsLastLimit(requests, excess, isLight)))
      return false;
    this.#heldBytes = heldBytes;
    requests.add(excess);
    return true;
  }

  /** Counts a handler that still runs after its call was canceled (1), or that has then ended (-1). */
  onAbandoned(delta: 1 | -1): void {
    this.#abandonedHandlers += delta;
  }

  onError(error: unknown, where: string): void {
    this.engine.options.onError(error, where);
  }

  /** Called when a stream is closed. `reset` is the code to send in RST_STREAM, or null if both sides have ended normally. */
  onFinished(stream: Stream, reset: ErrorCode | null): void {
    if (reset !== null) {
      writeReset(this.#writer.output, stream.id, reset);
      this.#writer.scheduleFlush();
    }
    this.#forget(stream, reset !== null);
  }

  onHeaderBlock(
    streamId: number,
    endStream: boolean,
    bytes: Buffer,
    from: number,
    end: number,
  ): void {
    this.#decoder.decode(bytes, from, end);
    const stream = this.#streams.get(streamId);
    if (stream !== undefined) this.#onTrailers(stream, endStream);
    else if (streamId <= this.lastStreamId) this.#onLateHeaders(streamId);
    else this.#onRequest(streamId, endStream);
    // An idle connection would otherwise keep large headers until its next request.
    if (this.#decoder.listBytes > HEAD_KEPT_BYTES_MAX) this.#decoder.drop();
  }

  #onTrailers(stream: Stream, endStream: boolean): void {
    const { names, values, count } = this.#decoder;
    if (stream.remoteEnded) this.failStream(stream, ErrorCode.streamClosed);
    else if (!endStream || hasFaultyTrailers(names, values, count)) {
      this.failStream(stream, ErrorCode.protocolError);
    } else this.#endRemote(stream);
  }

  /** Handles HEADERS on a stream that is closed, or whose id was skipped. */
  #onLateHeaders(streamId: number): void {
    const closing = this.#closedStreams.find(streamId);
    // The client may have sent the frame before it received the server's RST_STREAM.
    if (closing === Closing.resetByUs) return;
    if (closing === Closing.ended)
      throw new ConnectionError(ErrorCode.streamClosed, "HEADERS after the end");
    throw new ConnectionError(ErrorCode.protocolError, "a stream id below an earlier one");
  }

  /** Handles the headers of a new stream, which are in the decoder. Rejects the request, or opens the stream and serves it. */
  #onRequest(streamId: number, endStream: boolean): void {
    this.lastStreamId = streamId;
    if (streamId > this.acceptedStreamIdMax) return;
    const decoder = this.#decoder;
    const limitError = this.#findLimitError();
    if (limitError !== null) {
      this.rejectStream(streamId, limitError);
      return;
    }
    const stream = new Stream(this.#writer, streamId, this.initialWindowBytes, endStream);
    const { names, values, count } = decoder;
    if (decoder.listBytes > this.engine.limits.headerListBytesMax) {
      this.#rejectLargeHeaders(stream, isGrpcHeaderList(names, values, count));
      return;
    }
    const lastHead = this.#lastHead;
    const sharesLastHead = lastHead !== null && repeatsHead(lastHead, names, values, count);
    const head = sharesLastHead ? lastHead : this.#buildNewHead();
    // A shared head takes no further memory, so only a new one counts as held bytes.
    const fitsInMemory = sharesLastHead || this.hold(stream, decoder.listBytes);
    stream.contentLength = head.contentLength;
    // A stream whose priority depends on the stream itself is a protocol error too.
    const isMalformed = head.malformed !== null || this.block.selfDependent;
    const lacksAnnouncedBody = endStream && (head.contentLength ?? 0) > 0;
    if (isMalformed || !fitsInMemory || lacksAnnouncedBody) {
      this.hold(stream, -stream.heldBytes);
      this.rejectStream(streamId, fitsInMemory ? ErrorCode.protocolError : ErrorCode.refusedStream);
      return;
    }
    this.#open(stream);
    this.#voteForUsualHead(head);
    // A shared head has the grpc-timeout of an earlier request, so this request's value comes from the decoder.
    const timeout = head.timeoutAt < 0 ? undefined : values[head.timeoutAt];
    this.#serve(stream, head, timeout);
  }

  /** Builds a head from the headers in the decoder, and keeps it for the next request unless it is too large. */
  #buildNewHead(): RequestHead {
    const head = buildHead(this.engine.options.router, this.#decoder);
    this.#lastHead = this.#decoder.listBytes <= HEAD_KEPT_BYTES_MAX ? head : null;
    return head;
  }

  /** Rejects a request whose headers exceed the limit. A gRPC call is reset, and any other request gets the HTTP status 431. */
  #rejectLargeHeaders(stream: Stream, isGrpc: boolean): void {
    if (isGrpc) {
      this.rejectStream(stream.id, ErrorCode.frameSizeError);
      return;
    }
    this.#open(stream);
    stream.writeHeaders(HEADERS_TOO_LARGE, /* endStream */ true);
  }

  /** Counts the newest request in the vote for `usualHead`, if it calls a gRPC method and its head is small enough to keep. */
  #voteForUsualHead(head: RequestHead): void {
    const isTooLargeToKeep = head !== this.#lastHead;
    if (isTooLargeToKeep || head.method === null) return;
    if (this.#usualVotes === 0 || head.method === this.usualHead?.method) {
      this.usualHead = head;
      if (this.#usualVotes < USUAL_VOTES_MAX) this.#usualVotes++;
    } else this.#usualVotes--;
  }

  #serve(stream: Stream, head: RequestHead, timeout: string | undefined): void {
    stream.lane = this.intake.laneFor(head.isGrpc ? head.method : null);
    if (!head.isGrpc) {
      const exchange = new HttpExchange(this, stream, head, this.engine.options);
      stream.consumer = exchange;
      exchange.begin();
    } else if (head.method === null) {
      // The gRPC method is unknown. Such a head always has an error.
      if (head.error !== null) rejectCall(stream, head.error.status, head.error.text);
      const header = (name: string): string | undefined => valueIn(head, name);
      const caller = { remoteAddress: this.remoteAddress, path: head.path, header };
      this.engine.options.onTurnedAway?.(caller, "this port has no such method");
      return;
    } else {
      // Queued unary replies are counted apart from streamed messages, so that an unread stream does not delay them.
      if (head.method.kind === "unary") stream.backlog = this.#writer.replies;
      const call = new Call(this, stream, head, head.method, timeout);
      stream.consumer = call;
      call.begin();
    }
    if (stream.gone) return;
    if (stream.remoteEnded) stream.consumer.onRemoteEnd();
    else this.intake.onOpened(stream);
  }

  /**
   * Returns the error code for a new stream while too many are open, or null if it may be opened. Runs before anything is
   * allocated.
   */
  #findLimitError(): ErrorCode | null {
    if (this.#abandonedHandlers >= this.engine.limits.abusiveFramesPerSecondMax) {
      throw new ConnectionError(
        ErrorCode.enhanceYourCalm,
        "too many canceled calls are still running",
      );
    }
    const full = this.isFull || this.engine.counters.streams >= SERVER_STREAMS_MAX;
    return full ? ErrorCode.refusedStream : null;
  }

  /** Whether the connection has all the streams that it may have. */
  get isFull(): boolean {
    return this.#streams.size >= streamsMaxOf(this.engine.limits);
  }

  #open(stream: Stream): void {
    this.#streams.set(stream.id, stream);
    this.engine.counters.streams++;
    this.openedCount++;
    // gRPC's C core widens the window of each new stream before it has any reply.
    this.#writer.allowUpdates(2);
  }

  onData(flags: number, streamId: number, bytes: Buffer, from: number, end: number): void {
    this.intake.onData(end - from, this.#heldBytes);
    const isPadded = (flags & Flag.padded) !== 0;
    const bodyFrom = isPadded ? from + 1 : from;
    const bodyEnd = isPadded ? unpaddedEnd(bytes, from, end) : end;
    const stream = this.#streams.get(streamId);
    if (stream === undefined) {
      this.#onLateData(streamId);
      return;
    }
    const last = (flags & Flag.endStream) !== 0;
    if (bodyFrom === bodyEnd && !last) this.#abuse.note(Abuse.emptyData, this.engine.clock.now());
    stream.receivedBytes += end - from;
    stream.bodyBytes += bodyEnd - bodyFrom;
    if (stream.remoteEnded) this.failStream(stream, ErrorCode.streamClosed);
    else if (end > from && stream.receivedBytes > this.intake.streamBytesMax)
      this.failStream(stream, ErrorCode.flowControlError);
    else if (stream.contentLength !== null && stream.bodyBytes > stream.contentLength) {
      this.failStream(stream, ErrorCode.protocolError);
    } else this.#deliver(stream, { bytes, from: bodyFrom, end: bodyEnd, last });
  }

  #deliver(
    stream: Stream,
    data: { bytes: Buffer; from: number; end: number; last: boolean },
  ): void {
    const { consumer } = stream;
    if (consumer === null) return;
    if (data.last && stream.contentLength !== null && stream.bodyBytes !== stream.contentLength) {
      this.failStream(stream, ErrorCode.protocolError);
      return;
    }
    if (data.last) stream.remoteEnded = true;
    if (data.end > data.from) consumer.onData(data.bytes, data.from, data.end);
    if (stream.gone) return;
    if (data.last) this.#onRemoteEnded(stream);
    else this.intake.review(stream);
  }

  #onRemoteEnded(stream: Stream): void {
    stream.consumer?.onRemoteEnd();
    if (stream.need !== "begin") this.intake.release(stream);
  }

  /** Ends the client's half of the stream, after its trailers. */
  #endRemote(stream: Stream): void {
    if (stream.contentLength !== null && stream.bodyBytes !== stream.contentLength) {
      this.failStream(stream, ErrorCode.protocolError);
      return;
    }
    stream.remoteEnded = true;
    this.#onRemoteEnded(stream);
  }

  /** Handles DATA for a stream that is not open. It is no error if the server has ignored or reset that stream. */
  #onLateData(streamId: number): void {
    if (streamId > this.acceptedStreamIdMax) return;
    if (streamId === 0 || streamId > this.lastStreamId)
      throw new ConnectionError(ErrorCode.protocolError, "DATA on a stream that is not open");
    if (streamId <= this.#lastRefusedId) return;
    if (this.#closedStreams.find(streamId) === Closing.resetByUs) return;
    this.rejectStream(streamId, ErrorCode.streamClosed);
  }

  onReset(streamId: number): void {
    const stream = this.#streams.get(streamId);
    if (streamId === 0 || (stream === undefined && streamId > this.lastStreamId)) {
      throw new ConnectionError(ErrorCode.protocolError, "RST_STREAM on an idle stream");
    }
    // A reset counts toward the limits on abuse if its stream is closed already, or has no reply yet. Once the reply has begun, a
    // reset is how clients end a streaming call. A call that still waits has cost nothing, and a client may cancel all at once.
    if (stream === undefined || (!stream.headersSent && stream.need === null)) {
      this.#abuse.note(stream === undefined ? Abuse.unknown : Abuse.reset, this.engine.clock.now());
    }
    if (stream !== undefined) this.#lose(stream);
  }

  /** Resets a stream because of an error. */
  failStream(stream: Stream, code: ErrorCode): void {
    this.#abuse.note(Abuse.streamError, this.engine.clock.now());
    const { consumer } = stream;
    stream.reset(code);
    consumer?.onLost();
  }

  /** Sends RST_STREAM for a stream that is not in the table. */
  rejectStream(streamId: number, code: ErrorCode): void {
    // A client cannot foresee that the server is full, so that is no abuse.
    if (code === ErrorCode.refusedStream) this.#lastRefusedId = streamId;
    else this.#abuse.note(Abuse.streamError, this.engine.clock.now());
    writeReset(this.#writer.output, streamId, code);
    this.#closedStreams.add(streamId, /* resetByUs */ true);
    this.#writer.scheduleFlush();
  }

  /** Ends a stream that the client reset, or whose connection is lost. */
  #lose(stream: Stream): void {
    const consumer: StreamConsumer | null = stream.consumer;
    stream.drop();
    this.#forget(stream, /* resetByUs */ false);
    consumer?.onLost();
  }

  #forget(stream: Stream, resetByUs: boolean): void {
    if (!this.#streams.delete(stream.id)) return;
    this.intake.release(stream);
    this.engine.counters.streams--;
    if (stream.heldBytes !== 0) this.hold(stream, -stream.heldBytes);
    if (stream.keptBytes !== 0) this.intake.countKept(stream, -stream.keptBytes);
    this.#closedStreams.add(stream.id, resetByUs);
    if (this.#streams.size === 0) this.#host.onAllClosed();
  }
}
