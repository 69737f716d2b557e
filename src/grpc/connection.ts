/**
 * The server's side of one HTTP/2 connection: handles its frames, and ends it with a GOAWAY if the client violates the protocol.
 * Its streams are in `stream-table.ts`, its sending side in `connection-writer.ts`. Frames are written into the writer's
 * `output`, and `scheduleFlush` schedules the flush.
 *
 * A connection goes through these states, and can skip any but the first and the last:
 * - Open.
 * - Draining (`drain`): a first GOAWAY asks the client to leave, and a PING follows it. New streams are still accepted.
 * - Finishing (`#ignoreNewStreams`): the client has answered that PING, or had the time to. A final GOAWAY names the last
 *   accepted stream, and the open calls continue.
 * - Ended (`#end`): the last call has finished, or `close` has ended all calls. Input is ignored, and the remaining output is
 *   sent.
 * - Lost (`#onSocketClosed`): the socket is closed, by the client or by `destroy`.
 */
import type { Socket } from "node:net";
import type { PeerCertificate } from "node:tls";
import { Abuse, AbuseMeter, PingPolicy } from "./abuse.ts";
import { writeGoaway, writeGreeting, writePing, writeSettingsAck } from "./send/control-frames.ts";
import type { Engine } from "./engine.ts";
import {
  CLIENT_PREFACE,
  ConnectionError,
  ErrorCode,
  Flag,
  FrameType,
  STREAM_ID_MAX,
  WINDOW_MAX,
  expectLength,
  readUint32,
} from "./frame.ts";
import { FrameReader, type FrameSink } from "./receive/frame-reader.ts";
import { ConnectionWriter, type ConnectionWriterOwner } from "./send/connection-writer.ts";
import { addressOf, certificateOf, isSecure, unknownCaller } from "./peer.ts";
import { PeerSettings } from "./peer-settings.ts";
import { valueIn } from "./receive/request-head.ts";
import type { ServerCall } from "./service.ts";
import type { Stream } from "./stream.ts";
import { StreamTable, type StreamTableHost } from "./stream-table.ts";
import { LEFT_HANDSHAKE } from "./tls.ts";

/** How long a client may take to react to a GOAWAY. */
const GOAWAY_GRACE_MS = 1_000;
/** How long the client of a drained connection may take to read its last replies. */
const LAST_REPLY_MS = 30_000;
/** How long a header block may stay unfinished. Such a block holds memory, and stops all other calls of its connection. */
const HEADER_BLOCK_MS_MAX = 10_000;
const PREFACE = Buffer.from(CLIENT_PREFACE, "latin1");
const KEEPALIVE_PING = Buffer.from("keepaliv", "latin1");
const DRAIN_PING = Buffer.from("goingawa", "latin1");

/** What a connection has carried in a span of time. The path and the headers are those of a call of its most frequent method. */
export interface ConnectionTraffic extends Pick<
  ServerCall,
  "path" | "header" | "remoteAddress" | "certificate"
> {
  readonly calls: number;
  /** In both directions. */
  readonly bytes: number;
}

export class Connection implements FrameSink, ConnectionWriterOwner, StreamTableHost {
  readonly engine: Engine;
  readonly remoteAddress: string;
  readonly #socket: Socket;
  readonly #onClosed: (connection: Connection) => void;
  readonly #writer: ConnectionWriter;
  readonly #reader: FrameReader = new FrameReader(this);
  readonly #streams: StreamTable;
  readonly #settings: PeerSettings = new PeerSettings();
  readonly #abuse: AbuseMeter;
  readonly #pings: PingPolicy;
  /** The client's certificate. Undefined until it is first needed, and null if the client has none. */
  #certificate: PeerCertificate | null | undefined = undefined;
  /** How many bytes of the client's preface have arrived. */
  #prefaceBytes = 0;
  #settingsSeen = false;
  /** When `drain` was called; null if it was not. */
  #drainedAtMs: number | null = null;
  /** When `#end` was called; null if it was not. */
  #endedAtMs: number | null = null;
  /** The last time after the connection's end at which it still had bytes to send. */
  #sendingAtMs = -Infinity;
  #lost = false;
  #openedAtMs: number;
  /** When the unfinished header block began. */
  #headerBlockBeganAtMs = 0;
  #lastReadMs: number;
  #pingSentAtMs: number | null = null;
  #receivedBytes = 0;
  /** The totals at the last `takeTraffic`. */
  #reportedCalls = 0;
  #reportedBytes = 0;

  constructor(engine: Engine, socket: Socket, onClosed: (connection: Connection) => void) {
    const { limits } = engine;
    this.engine = engine;
    this.#socket = socket;
    this.#onClosed = onClosed;
    this.remoteAddress = addressOf(socket);
    this.#pings = new PingPolicy(limits.keepaliveMinTimeMs, limits.keepaliveIdleMinTimeMs);
    this.#abuse = new AbuseMeter(limits.abusiveFramesPerSecondMax);
    this.#writer = new ConnectionWriter(engine, socket, this, this.#pings);
    this.#streams = new StreamTable(this, engine, this.#writer, this.#abuse);
    this.#openedAtMs = engine.clock.now();
    this.#lastReadMs = this.#openedAtMs;
    socket.on("data", (chunk: Buffer) => this.receive(chunk));
    socket.on("close", () => this.#onSocketClosed());
    writeGreeting(this.#writer.output, limits);
    engine.intake.open(this.#streams.intake);
    this.#writer.scheduleFlush();
  }

  /** Whether the connection has reached its limit of open streams. */
  get isAtStreamLimit(): boolean {
    return this.#streams.isFull;
  }

  uses(socket: object): boolean {
    return this.#socket === socket;
  }

  get secure(): boolean {
    return isSecure(this.#socket);
  }

  get certificate(): PeerCertificate | null {
    if (this.#certificate === undefined) this.#certificate = certificateOf(this.#socket);
    return this.#certificate;
  }

  get user(): string {
    return this.#streams.user;
  }

  /** The method that the connection calls most. */
  get path(): string {
    return this.#streams.usualHead?.path ?? "";
  }

  /** Returns the traffic since this method was last called, or null if there was none. */
  takeTraffic(): ConnectionTraffic | null {
    const calls = this.#streams.openedCount - this.#reportedCalls;
    const bytes = this.#receivedBytes + this.#writer.sentBytes - this.#reportedBytes;
    if (bytes === 0) return null;
    this.#reportedCalls += calls;
    this.#reportedBytes += bytes;
    const head = this.#streams.usualHead;
    return {
      calls,
      bytes,
      path: this.path,
      header: (name) => (head === null ? undefined : valueIn(head, name)),
      remoteAddress: this.remoteAddress,
      certificate: this.certificate,
    };
  }

  onSlowReader(): void {
    this.engine.counters.slowReaders++;
    this.destroy();
  }

  onFinished(stream: Stream, reset: ErrorCode | null): void {
    this.#streams.onFinished(stream, reset);
  }

  /** Called when the last open stream has closed. Ends the connection if the final GOAWAY was sent. */
  onAllClosed(): void {
    if (this.#hasSentFinalGoaway()) this.#end();
  }

  #hasSentFinalGoaway(): boolean {
    // `acceptedStreamIdMax`, the highest stream id that is accepted, is lowered only with the final GOAWAY.
    return this.#streams.acceptedStreamIdMax !== STREAM_ID_MAX;
  }

  /** Whether a header block has begun, and still lacks its last CONTINUATION frame. */
  #isInHeaderBlock(): boolean {
    return this.#streams.block.openStream !== 0;
  }

  destroy(): void {
    this.#socket.destroy();
    this.#onSocketClosed();
  }

  /**
   * Ends all calls, and ends the connection once everything written has been sent. The client's input is still read until the
   * client closes its half. Destroying a socket with unread bytes makes the kernel reset the connection, and after a GOAWAY some
   * clients report that as an internal error of the call.
   */
  close(): void {
    this.#end();
    this.#streams.loseAll();
  }

  /** Asks the client to leave. Open calls continue, and new ones are accepted until the client has answered. */
  drain(): void {
    if (this.#drainedAtMs !== null || this.#endedAtMs !== null) return;
    this.#drainedAtMs = this.engine.clock.now();
    writeGoaway(this.#writer.output, STREAM_ID_MAX, ErrorCode.noError, "graceful_stop");
    this.#sendPing(DRAIN_PING);
  }

  /** Drains the connection if it is open and at least this old, and returns whether it did. See `ServerCall.reconnect`. */
  reconnect(ageMsLeast: number): boolean {
    const isDue = this.engine.clock.now() - this.#openedAtMs >= ageMsLeast;
    if (!isDue || this.#drainedAtMs !== null || this.#endedAtMs !== null) return false;
    this.drain();
    return true;
  }

  /**
   * Enforces the connection's timeouts, and sends a keepalive PING to a silent client. Called about once a second, and more often
   * if a timeout is short.
   */
  sweep(nowMs: number): void {
    if (this.#endedAtMs !== null) {
      this.#maybeDestroyEnded(nowMs, this.#endedAtMs);
      return;
    }
    if (this.#drainedAtMs !== null && nowMs - this.#drainedAtMs >= GOAWAY_GRACE_MS)
      this.#ignoreNewStreams();
    const { handshakeTimeoutMs } = this.engine.limits;
    const isHeaderBlockLate =
      this.#isInHeaderBlock() &&
      nowMs - this.#headerBlockBeganAtMs >= Math.min(handshakeTimeoutMs, HEADER_BLOCK_MS_MAX);
    const isHandshakeLate = !this.#settingsSeen && nowMs - this.#openedAtMs >= handshakeTimeoutMs;
    if (isHeaderBlockLate || isHandshakeLate) this.destroy();
    else this.#checkKeepalive(nowMs);
    if (this.#lost) return;
    this.#writer.sweep(nowMs, this.#streams.isNeeded);
    this.#streams.sweep(nowMs);
  }

  /**
   * Destroys an ended connection if the client has not closed its half within `GOAWAY_GRACE_MS`. After a drain, that time counts
   * from when the last reply was sent, which may take up to `LAST_REPLY_MS`.
   */
  #maybeDestroyEnded(nowMs: number, endedAtMs: number): void {
    const mayStillSend = this.#drainedAtMs !== null && nowMs - endedAtMs < LAST_REPLY_MS;
    if (mayStillSend && this.#writer.hasUnsent) this.#sendingAtMs = nowMs;
    if (nowMs - Math.max(endedAtMs, this.#sendingAtMs) >= GOAWAY_GRACE_MS) this.destroy();
  }

  /** Sends a PING to a silent client, and destroys the connection if nothing at all arrives in time after that. */
  #checkKeepalive(nowMs: number): void {
    const { limits } = this.engine;
    if (this.#pingSentAtMs !== null) {
      if (this.#lastReadMs >= this.#pingSentAtMs) this.#pingSentAtMs = null;
      else if (nowMs - this.#pingSentAtMs >= limits.keepaliveTimeoutMs) this.destroy();
    } else if (nowMs - this.#lastReadMs >= limits.keepaliveIntervalMs) {
      this.#pingSentAtMs = nowMs;
      this.#sendPing(KEEPALIVE_PING);
    }
  }

  #sendPing(payload: Buffer): void {
    writePing(this.#writer.output, /* ack */ false, payload, 0);
    this.#writer.scheduleFlush();
  }

  onFrame(
    type: number,
    flags: number,
    streamId: number,
    bytes: Buffer,
    from: number,
    end: number,
  ): void {
    if (this.#endedAtMs !== null || this.#lost) return;
    if (this.#isInHeaderBlock() && type !== FrameType.continuation) {
      throw new ConnectionError(ErrorCode.protocolError, "another frame within a header block");
    }
    if (!this.#settingsSeen && (type !== FrameType.settings || (flags & Flag.ack) !== 0)) {
      throw new ConnectionError(ErrorCode.protocolError, "the first frame must be SETTINGS");
    }
    if (type === FrameType.data) this.#streams.onData(flags, streamId, bytes, from, end);
    else if (type === FrameType.headers) this.#onHeaders(flags, streamId, bytes, from, end);
    else this.#onControl(type, flags, streamId, bytes, from, end);
  }

  /** Handles bytes from the client. The first ones are the preface. */
  receive(chunk: Buffer): void {
    const { engine } = this;
    // The clock caches the time, and a new iteration of the event loop has begun.
    engine.clock.expire();
    engine.counters.bytesReceived += chunk.length;
    this.#receivedBytes += chunk.length;
    if (this.#endedAtMs !== null || this.#lost) return;
    this.#lastReadMs = engine.clock.now();
    try {
      const rest = this.#prefaceBytes < PREFACE.length ? this.#takePreface(chunk) : chunk;
      if (rest.length > 0) this.#reader.read(rest);
    } catch (error) {
      if (error instanceof ConnectionError) this.#fail(error.code, error.message);
      else {
        engine.options.onError(error, "connection");
        this.#fail(ErrorCode.internalError, "internal error");
      }
    }
  }

  #takePreface(chunk: Buffer): Buffer {
    const count = Math.min(PREFACE.length - this.#prefaceBytes, chunk.length);
    const expected = PREFACE.subarray(this.#prefaceBytes, this.#prefaceBytes + count);
    if (!expected.equals(chunk.subarray(0, count))) {
      throw new ConnectionError(ErrorCode.protocolError, "not the HTTP/2 preface");
    }
    this.#prefaceBytes += count;
    return chunk.subarray(count);
  }

  #onHeaders(flags: number, streamId: number, bytes: Buffer, from: number, end: number): void {
    if ((streamId & 1) === 0)
      throw new ConnectionError(ErrorCode.protocolError, "HEADERS with an even stream id");
    if ((flags & Flag.endHeaders) === 0) this.#headerBlockBeganAtMs = this.engine.clock.now();
    this.#streams.block.onHeaders(flags, streamId, bytes, from, end);
  }

  #onControl(
    type: number,
    flags: number,
    streamId: number,
    bytes: Buffer,
    from: number,
    end: number,
  ): void {
    const length = end - from;
    switch (type) {
      case FrameType.windowUpdate:
        this.#onWindowUpdate(streamId, bytes, from, length);
        break;
      case FrameType.ping:
        expectLength(length, 8);
        expectNoStreamId(streamId);
        this.#onPing((flags & Flag.ack) !== 0, bytes, from);
        break;
      case FrameType.rstStream:
        expectLength(length, 4);
        this.#streams.onReset(streamId);
        break;
      case FrameType.settings:
        expectNoStreamId(streamId);
        this.#onSettings((flags & Flag.ack) !== 0, bytes, from, end);
        break;
      case FrameType.priority:
        this.#onPriority(streamId, bytes, from, length);
        break;
      case FrameType.continuation:
        this.#streams.block.onContinuation(flags, streamId, bytes, from, end);
        break;
      case FrameType.goaway:
        expectNoStreamId(streamId);
        if (length < 8) throw new ConnectionError(ErrorCode.frameSizeError, "GOAWAY is too short");
        // A client's GOAWAY has no effect here, so it counts like a frame of an unknown type.
        this.#abuse.note(Abuse.unknown, this.engine.clock.now());
        break;
      case FrameType.pushPromise:
        throw new ConnectionError(ErrorCode.protocolError, "a client cannot push");
      default:
        // Unknown types are ignored (RFC 9113 section 4.1), but count as abuse.
        this.#abuse.note(Abuse.unknown, this.engine.clock.now());
    }
  }

  #onWindowUpdate(streamId: number, bytes: Buffer, from: number, length: number): void {
    expectLength(length, 4);
    // The mask clears the reserved highest bit.
    const increment = readUint32(bytes, from) & WINDOW_MAX;
    const writer = this.#writer;
    // The client may send one WINDOW_UPDATE for each frame that the server has sent, and two for each stream. Any more count as
    // abuse.
    if (writer.updateCredit > 0) writer.updateCredit--;
    else this.#abuse.note(Abuse.windowUpdate, this.engine.clock.now());
    if (streamId === 0) {
      if (increment === 0)
        throw new ConnectionError(ErrorCode.protocolError, "WINDOW_UPDATE with an increment of 0");
      writer.widen(increment);
      return;
    }
    const stream = this.#streams.find(streamId);
    if (stream === undefined) {
      if (streamId > this.#streams.lastStreamId)
        throw new ConnectionError(ErrorCode.protocolError, "WINDOW_UPDATE on an idle stream");
      return;
    }
    if (increment === 0) this.#streams.failStream(stream, ErrorCode.protocolError);
    else if (stream.sendWindow + increment > WINDOW_MAX)
      this.#streams.failStream(stream, ErrorCode.flowControlError);
    else {
      stream.sendWindow += increment;
      writer.onWidened(stream);
    }
  }

  #onPing(ack: boolean, bytes: Buffer, from: number): void {
    if (ack) {
      if (this.#drainedAtMs !== null && DRAIN_PING.equals(bytes.subarray(from, from + 8)))
        this.#ignoreNewStreams();
      return;
    }
    const nowMs = this.engine.clock.now();
    this.#abuse.note(Abuse.ping, nowMs);
    if (this.#pings.isTooMany(nowMs, this.#streams.size > 0)) {
      throw new ConnectionError(ErrorCode.enhanceYourCalm, "too_many_pings");
    }
    this.#writer.answerPing(bytes, from);
  }

  #onSettings(ack: boolean, bytes: Buffer, from: number, end: number): void {
    if (ack) {
      if (end !== from)
        throw new ConnectionError(
          ErrorCode.frameSizeError,
          "a SETTINGS acknowledgement with a payload",
        );
      this.#streams.intake.onSettingsAcknowledged();
      return;
    }
    this.#settingsSeen = true;
    this.#abuse.note(Abuse.settings, this.engine.clock.now());
    const windowChange = this.#settings.apply(bytes, from, end);
    this.#writer.frameBytesMax = this.#settings.frameBytesMax;
    this.#streams.shiftWindows(windowChange);
    writeSettingsAck(this.#writer.output);
    this.#writer.scheduleFlush();
  }

  /** Priorities are ignored, but an invalid frame resets its stream: it must have 5 bytes, and not name that stream as parent. */
  #onPriority(streamId: number, bytes: Buffer, from: number, length: number): void {
    if (streamId === 0)
      throw new ConnectionError(ErrorCode.protocolError, "PRIORITY without a stream");
    this.#abuse.note(Abuse.priority, this.engine.clock.now());
    // The frame begins with a flag bit, which the mask clears, and the 31 bits of the parent's stream id.
    const selfDependent = length === 5 && (readUint32(bytes, from) & WINDOW_MAX) === streamId;
    if (length === 5 && !selfDependent) return;
    const code = selfDependent ? ErrorCode.protocolError : ErrorCode.frameSizeError;
    const stream = this.#streams.find(streamId);
    if (stream === undefined) this.#streams.rejectStream(streamId, code);
    else this.#streams.failStream(stream, code);
  }

  /** Sends the final GOAWAY, unless it was sent already, and ignores new streams from now on. */
  #ignoreNewStreams(): void {
    if (this.#hasSentFinalGoaway() || this.#endedAtMs !== null) return;
    this.#streams.acceptedStreamIdMax = this.#streams.lastStreamId;
    writeGoaway(this.#writer.output, this.#streams.lastStreamId, ErrorCode.noError, "");
    this.#writer.scheduleFlush();
    if (this.#streams.size === 0) this.#end();
  }

  #fail(code: ErrorCode, text: string): void {
    if (this.#endedAtMs !== null || this.#lost) return;
    this.engine.counters.connectionErrors++;
    this.engine.options.onTurnedAway?.(unknownCaller(this.remoteAddress), `GOAWAY: ${text}`);
    writeGoaway(this.#writer.output, this.#streams.lastStreamId, code, text);
    this.close();
  }

  #end(): void {
    if (this.#endedAtMs !== null) return;
    this.#endedAtMs = this.engine.clock.now();
    this.#writer.endAfterFlush();
  }

  #onSocketClosed(): void {
    if (this.#lost) return;
    this.#lost = true;
    // Only TLS selects HTTP/2 before the first byte. Some clients check the certificate after the handshake.
    if (this.#receivedBytes === 0 && this.#drainedAtMs === null)
      this.engine.options.onTurnedAway?.(unknownCaller(this.remoteAddress), LEFT_HANDSHAKE);
    this.#writer.close();
    this.#streams.loseAll();
    this.#onClosed(this);
  }
}

function expectNoStreamId(streamId: number): void {
  if (streamId !== 0)
    throw new ConnectionError(ErrorCode.protocolError, "a connection frame with a stream id");
}
