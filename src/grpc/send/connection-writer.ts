/**
 * The sending side of one HTTP/2 connection. Streams write their frames into `output`, which is given to the socket ("pushed") at
 * the end of the event-loop turn. "Turn" always means an event-loop turn here.
 *
 * A stream is "blocked" if it has more to send than flow control or the socket allows now. It keeps the rest in its own queue,
 * and `pump` later serves the blocked streams round-robin. A large reply, whose parts are produced only when they can be sent,
 * always goes through `pump`.
 */
import type { PingPolicy } from "../abuse.ts";
import { Backlog } from "./backlog.ts";
import { ByteMarks } from "./byte-marks.ts";
import { writePing } from "./control-frames.ts";
import type { TurnEndListener, Engine, Flushable, DelayedFlush } from "../engine.ts";
import {
  ConnectionError,
  DEFAULT_WINDOW_BYTES,
  ErrorCode,
  FRAME_PAYLOAD_BYTES_MAX,
  WINDOW_MAX,
} from "../frame.ts";
import { QUEUE_LEEWAY, SOCKET_QUEUE_BYTES } from "../limits.ts";
import { OutputBuffer } from "./output.ts";
import type { ServerSocket } from "../peer.ts";
import type { Stream, StreamHost } from "../stream.ts";

export interface ConnectionWriterOwner {
  onFinished(stream: Stream, reset: ErrorCode | null): void;
  /** The client does not read what is queued for it: see `ConnectionWriter.sweep`. */
  onSlowReader(): void;
}

/** Bytes that a blocked stream may write before `pump` moves on to the next one. */
const QUANTUM_BYTES = 65_536;
/**
 * Among the large replies, one has the "lead" and sends this many bytes while the others wait. A client can use a reply only when
 * it has all of it. This way it decodes one reply while the next is sent, instead of getting all at the end.
 */
const LEAD_BYTES = 2_097_152;
/**
 * A lead also ends after this time. On a slow link, a service might otherwise give up on another reply that makes no progress.
 */
const LEAD_MS = 100;
/** Bytes that one connection may send in a turn. */
const TURN_BYTES = 1_835_008;
/**
 * Bytes that a connection's blocked streams may send in one turn. Large replies are read and encoded while they are sent, which
 * makes turns long. A client's write to the store needs several turns, and would be delayed in each of them.
 */
const PUMP_BYTES = 262_144;
/** Output beyond this size is pushed before the turn ends. Each push wakes the client, so this is more than `PUMP_BYTES`. */
const PUSH_BYTES = 393_216;
/** The payload of the PINGs by which grpc-go sizes its windows (`bdpPing` in its bdp_estimator.go). */
const WINDOW_PING = Buffer.of(2, 4, 16, 16, 9, 14, 7, 7);
/** Makes `writePing` write the answer to a PING. */
const AS_PONG = true;
/** Upper limit of `updateCredit`. */
const UPDATE_CREDIT_MAX = 1_000_000;

export class ConnectionWriter implements StreamHost, Flushable, DelayedFlush, TurnEndListener {
  /** Counts the queued bytes of unary replies. */
  readonly replies: Backlog;
  /** Counts the queued bytes of the messages of streaming calls. */
  readonly messages: Backlog;
  readonly output: OutputBuffer = new OutputBuffer();
  sendWindow: number = DEFAULT_WINDOW_BYTES;
  frameBytesMax: number = FRAME_PAYLOAD_BYTES_MAX;
  /** Whether streams must stop writing: the socket's queue is full, or the connection has sent `TURN_BYTES` in this turn. */
  congested = false;
  /** Frames sent for which no WINDOW_UPDATE has arrived yet. More WINDOW_UPDATEs than this count as abuse. */
  updateCredit = 0;
  readonly #engine: Engine;
  readonly #socket: ServerSocket;
  readonly #owner: ConnectionWriterOwner;
  readonly #pings: PingPolicy;
  /**
   * The blocked streams, in the order in which `pump` serves them. A stream that has used up its own window is removed, and
   * `onWidened` adds it again.
   */
  readonly #blocked: Set<Stream> = new Set();
  /** The id of the stream whose large reply has the lead, or 0, and what it has sent since it took the lead. */
  #leadId = 0;
  #leadBytes = 0;
  #leadUntilMs = 0;
  #dirty = false;
  /** Whether a `WINDOW_PING` is not answered yet. */
  #owesPong = false;
  #isDelayScheduled = false;
  #isTurnEndScheduled = false;
  /** Total bytes given to the socket. */
  #pushedBytes = 0;
  /** How many of those had left the socket at `#takenAtMs`, which is when `sweep` last saw progress or a short queue. */
  #takenBytes = 0;
  #takenAtMs: number;
  /** Callbacks of `onSent`. Each waits until the socket has sent everything up to a value of `#pushedBytes`. */
  readonly #sentCallbacks = new ByteMarks();
  /** Bytes given to the socket in this turn. The clock is read once a turn, so its time, `#turnMs`, identifies the turn. */
  #turnBytes = 0;
  #turnMs = 0;
  /** More than `TURN_BYTES` were sent, so that the rest waits for the next turn. */
  #isPaused = false;
  /** What the blocked streams may still send in this turn. */
  #pumpBytesLeft = PUMP_BYTES;
  #closed = false;
  #endAfterFlush = false;

  constructor(
    engine: Engine,
    socket: ServerSocket,
    owner: ConnectionWriterOwner,
    pings: PingPolicy,
  ) {
    this.#engine = engine;
    this.replies = new Backlog(engine.limits.backpressureBytes);
    this.messages = new Backlog(engine.limits.backpressureBytes);
    this.#socket = socket;
    this.#owner = owner;
    this.#pings = pings;
    this.#takenAtMs = engine.clock.now();
    socket.on("drain", () => {
      this.#reportSent();
      this.congested = false;
      this.touch();
    });
  }

  /** Flushes at the end of the turn. Call this after a write into `output`. */
  touch(): void {
    if (this.#dirty || this.#closed) return;
    this.#dirty = true;
    this.#engine.markDirty(this);
  }

  /**
   * Answers a PING, whose payload begins at `from`. The "pong" to a `WINDOW_PING` is delayed, unless a stream is blocked.
   *
   * grpc-go sends such a PING after each reply, unless one is still unanswered, and each costs both sides about as much as a
   * call. So a late pong means fewer PINGs. grpc-go uses the pong only to widen its windows, which only a blocked stream needs.
   */
  answerPing(bytes: Buffer, from: number): void {
    if (this.#owesPong || WINDOW_PING.compare(bytes, from, from + 8) !== 0) {
      writePing(this.output, AS_PONG, bytes, from);
      this.touch();
      return;
    }
    this.#owesPong = true;
    if (this.#blocked.size > 0) this.touch();
    if (this.#isDelayScheduled) return;
    this.#isDelayScheduled = true;
    this.#engine.flushLater(this);
  }

  onDelayPassed(): void {
    this.#isDelayScheduled = false;
    this.#writePong();
    if (this.output.size > 0) this.touch();
  }

  #writePong(): void {
    if (this.#owesPong && !this.#closed) writePing(this.output, AS_PONG, WINDOW_PING, 0);
    this.#owesPong = false;
  }

  flush(): void {
    this.#dirty = false;
    if (this.#closed) return;
    if (this.#blocked.size > 0) {
      this.pump();
      this.#writePong();
    }
    this.#push();
    const { connectionQueueBytesMax } = this.#engine.limits;
    if (this.#unsentBytes() > QUEUE_LEEWAY * connectionQueueBytesMax) this.#owner.onSlowReader();
    else if (this.#endAfterFlush) this.#socket.end();
  }

  get hasUnsent(): boolean {
    return this.#unsentBytes() > 0;
  }

  /** Closes the socket after the next flush. */
  endAfterFlush(): void {
    this.#endAfterFlush = true;
    // A write after the end would destroy the socket, with all that it has not sent yet.
    this.#owesPong = false;
    this.touch();
  }

  /** Drops everything. Call this when the socket is closed. */
  close(): void {
    this.#closed = true;
    this.#blocked.clear();
    this.replies.clear();
    this.messages.clear();
    this.output.discard();
    this.#sentCallbacks.clear();
  }

  /** Enlarges the connection's send window. */
  widen(increment: number): void {
    if (this.sendWindow + increment > WINDOW_MAX) {
      throw new ConnectionError(ErrorCode.flowControlError, "a connection window over 2^31-1");
    }
    this.sendWindow += increment;
    if (this.#blocked.size > 0) this.touch();
  }

  /** Lets the blocked streams write round-robin, `QUANTUM_BYTES` each, until none can or they have sent `PUMP_BYTES`. */
  pump(): void {
    let hasProgressed = this.#pumpBytesLeft > 0;
    while (hasProgressed && this.#blocked.size > 0 && !this.congested) {
      hasProgressed = false;
      let hasLargeReplySent = false;
      const toMoveBack: Stream[] = [];
      for (const stream of this.#blocked) {
        const isLargeReply = stream.isInParts;
        // Only one large reply sends in each round: the first that can, which thereby takes or keeps the lead.
        if (isLargeReply && hasLargeReplySent) continue;
        const windowBefore = this.sendWindow;
        const done = stream.gone || stream.resume(QUANTUM_BYTES);
        const sent = windowBefore - this.sendWindow;
        if (done || stream.sendWindow <= 0) this.#blocked.delete(stream);
        if (done || sent > 0) hasProgressed = true;
        this.#pumpBytesLeft -= sent;
        if (sent === 0) continue;
        hasLargeReplySent ||= isLargeReply;
        const keepsPlace = isLargeReply && this.#advanceLead(stream, sent);
        if (!keepsPlace) toMoveBack.push(stream);
      }
      // The served streams move to the back, while a reply that keeps the lead stays in its place. One quantum can use up a small
      // connection window, and the next window should go to the streams that were not served.
      for (const stream of toMoveBack) if (this.#blocked.delete(stream)) this.#blocked.add(stream);
      if (this.#pumpBytesLeft > 0) continue;
      // `PUMP_BYTES` are used up, so the rest waits for the next turn.
      setImmediate(this.#pumpAgain);
      return;
    }
  }

  readonly #pumpAgain = (): void => {
    this.#pumpBytesLeft = PUMP_BYTES;
    if (this.#blocked.size > 0) this.touch();
  };

  /** Counts what a large reply has sent, and gives it the lead if it had none. Returns false when that lead is over. */
  #advanceLead({ id }: Stream, sent: number): boolean {
    const now = this.#engine.clock.now();
    if (id !== this.#leadId) {
      this.#leadId = id;
      this.#leadBytes = 0;
      this.#leadUntilMs = now + LEAD_MS;
    }
    this.#leadBytes += sent;
    if (this.#leadBytes >= LEAD_BYTES || now >= this.#leadUntilMs) this.#leadId = 0;
    return this.#leadId !== 0;
  }

  onWrote(): void {
    if (!this.#dirty) this.touch();
    this.#pings.excuse();
    if (this.updateCredit < UPDATE_CREDIT_MAX) this.updateCredit++;
    if (this.output.size > PUSH_BYTES) this.#push();
  }

  onSent(callback: () => void): void {
    this.#sentCallbacks.add(this.#pushedBytes + this.output.size, callback);
  }

  #reportSent(): void {
    this.#sentCallbacks.reach(this.#pushedBytes - this.#socket.writableLength);
  }

  onBlocked(stream: Stream): void {
    this.#blocked.add(stream);
  }

  /** Called when the stream's own window has grown. */
  onWidened(stream: Stream): void {
    if (stream.isWaiting) this.#blocked.add(stream);
    this.touch();
  }

  /**
   * Called when the streams' queues have grown, or shrunk if `bytes` is negative. Once a backlog has drained, the services that
   * wait for it continue at the end of the turn.
   */
  onQueued(bytes: number): void {
    // `flush` closes the connection if far too much is queued. It runs at the end of the turn, outside any call of a service.
    if (bytes > 0) this.touch();
    else if (!this.#isTurnEndScheduled && (this.replies.hasDrained || this.messages.hasDrained)) {
      this.#isTurnEndScheduled = true;
      this.#engine.defer(this);
    }
  }

  onTurnEnd(): void {
    this.#isTurnEndScheduled = false;
    if (this.#closed) return;
    this.replies.resumeWaiting();
    this.messages.resumeWaiting();
  }

  /**
   * Called about once a second. Closes the connection if more than `connectionQueueBytesMax` are queued and the client has read
   * nothing for `keepaliveTimeoutMs`. A client that reads slowly stays connected.
   */
  sweep(nowMs: number): void {
    this.#reportSent();
    const { connectionQueueBytesMax, keepaliveTimeoutMs } = this.#engine.limits;
    const taken = this.#pushedBytes - this.#socket.writableLength;
    if (taken !== this.#takenBytes || this.#unsentBytes() <= connectionQueueBytesMax) {
      this.#takenBytes = taken;
      this.#takenAtMs = nowMs;
    } else if (nowMs - this.#takenAtMs >= keepaliveTimeoutMs) this.#owner.onSlowReader();
  }

  onFinished(stream: Stream, reset: ErrorCode | null): void {
    this.#owner.onFinished(stream, reset);
  }

  get sentBytes(): number {
    return this.#pushedBytes;
  }

  #unsentBytes(): number {
    return (
      this.replies.bytes + this.messages.bytes + this.output.size + this.#socket.writableLength
    );
  }

  #push(): void {
    if (this.#closed) return;
    const bytes = this.output.flushTo(this.#socket);
    this.#pushedBytes += bytes;
    this.#engine.counters.bytesSent += bytes;
    this.#reportSent();
    this.congested = this.#socket.writableLength > SOCKET_QUEUE_BYTES;
    if (!this.congested) this.#maybePause(bytes);
  }

  /** Pauses after `TURN_BYTES`. Otherwise a client that reads fast would delay all others until it has its whole reply. */
  #maybePause(bytes: number): void {
    const now = this.#engine.clock.now();
    if (now !== this.#turnMs) this.#turnBytes = 0;
    this.#turnMs = now;
    this.#turnBytes += bytes;
    if (this.#turnBytes <= TURN_BYTES) return;
    this.congested = true;
    if (this.#isPaused) return;
    this.#isPaused = true;
    setImmediate(() => {
      this.#isPaused = false;
      this.#turnBytes = 0;
      this.congested = this.#socket.writableLength > SOCKET_QUEUE_BYTES;
      if (!this.congested) this.touch();
    });
  }
}
