/**
 * The sending side of one HTTP/2 connection of the gRPC server. Streams write their frames into `output`, which is given to the
 * socket ("pushed") at the end of the event-loop iteration. The `Engine`, which all connections share, makes the calls at the
 * end of an iteration.
 *
 * A stream is "blocked" if it has more to send than flow control or the socket allows now. It keeps the rest in its own queue,
 * and `pump` later serves the blocked streams round-robin. A large reply, whose parts are produced only when they can be sent,
 * always goes through `pump`. So unsent data passes through up to three places: a stream's queue, `output`, and the socket.
 *
 * Three limits keep a busy stream or connection from delaying the others:
 * - `QUANTUM_BYTES`: after one blocked stream has written this much, `pump` moves on to the next stream.
 * - `PUMP_BYTES`: after all blocked streams together have written this much, `pump` waits for a later iteration.
 * - `ITERATION_BYTES`: after the connection has pushed this much in one iteration, all its streams wait for the next iteration.
 */
import type { Socket } from "node:net";
import type { Caller } from "../../base/fair-queue.ts";
import type { PingPolicy } from "../abuse.ts";
import { Backlog } from "./backlog.ts";
import { ByteCallbacks } from "./byte-callbacks.ts";
import { writePing } from "./control-frames.ts";
import type { IterationEndListener, Engine, Flushable, DelayedFlush } from "../engine.ts";
import {
  ConnectionError,
  DEFAULT_WINDOW_BYTES,
  ErrorCode,
  FRAME_PAYLOAD_BYTES_MAX,
  WINDOW_MAX,
} from "../frame.ts";
import { SOCKET_QUEUE_BYTES } from "../limits.ts";
import { OutputBuffer } from "./output.ts";
import type { Stream, StreamHost } from "../stream.ts";
import { UnsentShare } from "./unsent-share.ts";

export interface ConnectionWriterOwner extends Caller {
  onFinished(stream: Stream, reset: ErrorCode | null): void;
  /** The client does not read what is queued for it: see `ConnectionWriter.sweep`. */
  onSlowReader(): void;
}

/** Bytes that a blocked stream may write before `pump` moves on to the next one. */
const QUANTUM_BYTES = 65_536;
/**
 * Only one large reply sends at a time. It has the "lead", and keeps it for this many bytes while the others wait. A client can
 * use a reply only when it has all of it, so this lets it decode one reply while the next is sent. If the replies were
 * interleaved evenly, all would be complete only at the end.
 */
const LEAD_BYTES = 2_097_152;
/**
 * A lead also ends after this time. On a slow link, the other large replies would otherwise stand still for so long that the
 * services that produce them might give up.
 */
const LEAD_MS = 100;
/** Bytes that one connection may push in an iteration. */
const ITERATION_BYTES = 1_835_008;
/**
 * Bytes that `pump` may send before it waits for the next iteration. Large replies are read and encoded while they are sent,
 * which makes iterations long. That would delay other requests: a put, for example, needs several iterations, and would wait in
 * each of them.
 */
const PUMP_BYTES = 262_144;
const FLUSH_PUMP_BYTES = 2 * PUMP_BYTES;
/** Output beyond this size is pushed before the iteration ends. Each push wakes the client, so this is more than `PUMP_BYTES`. */
const PUSH_BYTES = 393_216;
/** The payload of the PINGs by which grpc-go sizes its windows (`bdpPing` in its bdp_estimator.go). */
const WINDOW_PING = Buffer.of(2, 4, 16, 16, 9, 14, 7, 7);
/** Upper limit of `updateCredit`. */
const UPDATE_CREDIT_MAX = 1_000_000;

export class ConnectionWriter implements StreamHost, Flushable, DelayedFlush, IterationEndListener {
  readonly unsent: UnsentShare;
  /** Counts the queued bytes of unary replies. */
  readonly replies: Backlog;
  /** Counts the queued bytes of the messages of streaming calls. */
  readonly messages: Backlog;
  readonly output: OutputBuffer = new OutputBuffer();
  sendWindow: number = DEFAULT_WINDOW_BYTES;
  frameBytesMax: number = FRAME_PAYLOAD_BYTES_MAX;
  /**
   * Whether streams must stop writing: the socket's queue is full, or the connection has pushed `ITERATION_BYTES` in this
   * iteration.
   */
  congested = false;
  /** How many more WINDOW_UPDATEs the client may send before they count as abuse. Each frame sent to it allows one more. */
  updateCredit = 0;
  readonly #engine: Engine;
  readonly #socket: Socket;
  readonly #owner: ConnectionWriterOwner;
  readonly #pings: PingPolicy;
  /**
   * The blocked streams, in the order in which `pump` serves them. A stream that has used up its own window is removed, and
   * `onWidened` adds it again.
   */
  readonly #blocked: Set<Stream> = new Set();
  /** The id of the stream whose large reply has the lead (see `LEAD_BYTES`), or 0 if none has. */
  #leadId = 0;
  /** What that stream has sent since it took the lead. */
  #leadBytes = 0;
  #leadUntilMs = 0;
  #isFlushScheduled = false;
  /** Whether a `WINDOW_PING` is not answered yet. */
  #owesPong = false;
  #isPongScheduled = false;
  #isIterationEndScheduled = false;
  /** Total bytes of window that the client has granted to the connection. */
  #grantedBytes: number = DEFAULT_WINDOW_BYTES;
  /** Total bytes given to the socket. */
  #pushedBytes = 0;
  /** How many of those bytes had left the socket at `#progressAtMs`. */
  #progressBytes = 0;
  /** When `sweep` last saw that the client had read something, or could take more. */
  #progressAtMs: number;
  /** Whether DATA could leave since the last `sweep`. Other frames, such as the answers to PINGs, need no window. */
  #couldSendData = true;
  /** Callbacks of `onSent`. Each waits until the socket has sent everything up to a value of `#pushedBytes`. */
  readonly #sentCallbacks = new ByteCallbacks();
  /**
   * Bytes given to the socket in this iteration. The clock is read once per iteration, so its time, `#iterationMs`, identifies
   * the iteration.
   */
  #iterationBytes = 0;
  #iterationMs = 0;
  /**
   * Whether the callback is scheduled that ends a pause in the next iteration. The pause itself is `congested`: see
   * `#maybePause`.
   */
  #isResumeScheduled = false;
  /** What is left of `PUMP_BYTES`. Once it is used up, `#pumpAgain` refills it in a later iteration. */
  #pumpBytesLeft = PUMP_BYTES;
  #closed = false;
  #endAfterFlush = false;

  constructor(engine: Engine, socket: Socket, owner: ConnectionWriterOwner, pings: PingPolicy) {
    this.#engine = engine;
    this.unsent = new UnsentShare(engine.unsent, owner, socket);
    this.replies = new Backlog(engine.limits.backpressureBytes, this.unsent);
    this.messages = new Backlog(engine.limits.backpressureBytes, this.unsent);
    this.#socket = socket;
    this.#owner = owner;
    this.#pings = pings;
    this.#progressAtMs = engine.clock.now();
    socket.on("drain", () => {
      this.#reportSent();
      this.congested = false;
      this.unsent.account.wake();
      this.scheduleFlush();
    });
  }

  /** Flushes at the end of the iteration. Call this after a write into `output`. */
  scheduleFlush(): void {
    if (this.#isFlushScheduled || this.#closed) return;
    this.#isFlushScheduled = true;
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
      writePing(this.output, /* ack */ true, bytes, from);
      this.scheduleFlush();
      return;
    }
    this.#owesPong = true;
    if (this.#blocked.size > 0) this.scheduleFlush();
    if (this.#isPongScheduled) return;
    this.#isPongScheduled = true;
    this.#engine.flushLater(this);
  }

  /** Called by the engine some time after `flushLater`. */
  onDelayPassed(): void {
    this.#isPongScheduled = false;
    this.#writePong();
    if (this.output.size > 0) this.scheduleFlush();
  }

  #writePong(): void {
    if (this.#owesPong && !this.#closed) writePing(this.output, /* ack */ true, WINDOW_PING, 0);
    this.#owesPong = false;
  }

  /** Called by the engine at the end of an iteration in which `scheduleFlush` was called. */
  flush(): void {
    this.#isFlushScheduled = false;
    if (this.#closed) return;
    if (this.#blocked.size > 0) {
      this.#pumpInFlush();
      this.#writePong();
    }
    this.#push();
    if (this.#unsentBytes() > this.#engine.limits.connectionQueueBytesMax)
      this.#owner.onSlowReader();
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
    this.scheduleFlush();
  }

  /** Drops everything. Call this when the socket is closed. */
  close(): void {
    this.#closed = true;
    this.unsent.close();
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
    this.#grantedBytes += increment;
    this.#couldSendData = true;
    this.unsent.account.wake();
    if (this.#blocked.size > 0) this.scheduleFlush();
  }

  /** Lets the blocked streams write round-robin, `QUANTUM_BYTES` each, until none can or they have sent `PUMP_BYTES`. */
  pump(): void {
    let canContinue = this.#pumpBytesLeft > 0;
    while (canContinue && this.#blocked.size > 0 && !this.congested) {
      canContinue = this.#pumpRound();
      if (this.#pumpBytesLeft <= 0) {
        this.#awaitTurn();
        return;
      }
    }
  }

  /** All connections of a flush share `FLUSH_PUMP_BYTES`, so that a flush does not grow with their number. */
  #pumpInFlush(): void {
    const engine = this.#engine;
    const leftBefore = this.#pumpBytesLeft;
    if (leftBefore <= 0) return;
    if (engine.pumpedBytes >= FLUSH_PUMP_BYTES) return this.#awaitTurn();
    this.pump();
    engine.pumpedBytes += leftBefore - this.#pumpBytesLeft;
  }

  #awaitTurn(): void {
    this.#pumpBytesLeft = Math.min(this.#pumpBytesLeft, 0);
    const { onTurn } = this.#engine.options;
    if (onTurn === undefined) setImmediate(this.#pumpAgain);
    else onTurn(this.#owner, this.#pumpAgain);
  }

  /** Offers the blocked streams one quantum each. Returns whether any of them has sent something or is done. */
  #pumpRound(): boolean {
    let hasProgressed = false;
    let hasLargeReplySent = false;
    const toMoveBack: Stream[] = [];
    for (const stream of this.#blocked) {
      const isLargeReply = stream.hasPartsToProduce;
      // Only one large reply sends in each round: the first that can, which thereby takes or keeps the lead.
      if (isLargeReply && hasLargeReplySent) continue;
      const windowBefore = this.sendWindow;
      const isDone = stream.gone || stream.resume(QUANTUM_BYTES);
      const sentBytes = windowBefore - this.sendWindow;
      if (isDone || stream.sendWindow <= 0) this.#blocked.delete(stream);
      if (isDone || sentBytes > 0) hasProgressed = true;
      this.#pumpBytesLeft -= sentBytes;
      if (sentBytes === 0) continue;
      hasLargeReplySent ||= isLargeReply;
      const keepsLead = isLargeReply && this.#advanceLead(stream, sentBytes);
      if (!keepsLead) toMoveBack.push(stream);
    }
    // One quantum can use up a small connection window, and the next window should go to the streams that got nothing. So the
    // streams that have sent move to the back, except for a reply that keeps the lead.
    for (const stream of toMoveBack) if (this.#blocked.delete(stream)) this.#blocked.add(stream);
    return hasProgressed;
  }

  readonly #pumpAgain = (): void => {
    this.#pumpBytesLeft = PUMP_BYTES;
    if (this.#blocked.size === 0 || this.#closed) return;
    // The work is done here, so that it counts toward the time of this step.
    this.#engine.clock.expire();
    this.pump();
    this.#writePong();
    this.#push();
  };

  /** Counts what a large reply has sent, and gives it the lead if it had none. Returns false when that lead is over. */
  #advanceLead({ id }: Stream, sentBytes: number): boolean {
    const now = this.#engine.clock.now();
    if (id !== this.#leadId) {
      this.#leadId = id;
      this.#leadBytes = 0;
      this.#leadUntilMs = now + LEAD_MS;
    }
    this.#leadBytes += sentBytes;
    if (this.#leadBytes >= LEAD_BYTES || now >= this.#leadUntilMs) this.#leadId = 0;
    return this.#leadId !== 0;
  }

  /** Called after a stream has written a HEADERS or DATA frame into `output`. */
  onWrote(): void {
    if (!this.#isFlushScheduled) this.scheduleFlush();
    // After the server has sent something, the next PING of the client does not count as abuse.
    this.#pings.onHeadersOrDataSent();
    this.allowUpdates(1);
    if (this.output.size > PUSH_BYTES) this.#push();
  }

  allowUpdates(count: number): void {
    if (this.updateCredit < UPDATE_CREDIT_MAX) this.updateCredit += count;
  }

  /** Calls back once everything that is in `output` now has left the socket. Never calls back if the connection is lost. */
  onSent(callback: () => void): void {
    this.#sentCallbacks.add(this.#pushedBytes + this.output.size, callback);
  }

  /** Runs the callbacks of `onSent` whose bytes have left the socket. */
  #reportSent(): void {
    this.unsent.countSocket();
    this.#sentCallbacks.reach(this.#pushedBytes - this.#socket.writableLength);
  }

  onBlocked(stream: Stream): void {
    this.#blocked.add(stream);
  }

  /** Called when the stream's own window has grown. */
  onWidened(stream: Stream): void {
    if (stream.hasMoreToWrite) this.#blocked.add(stream);
    else this.unsent.account.wake();
    this.scheduleFlush();
  }

  /**
   * Called when the streams' queues have grown, or shrunk if `bytes` is negative. Services stop producing data while `replies` or
   * `messages` counts too many bytes. Once that backlog has drained, `onIterationEnd` lets them continue.
   */
  onQueued(bytes: number): void {
    // `flush` closes the connection if far too much is queued. It runs at the end of the iteration, outside any call of a
    // service.
    if (bytes > 0) this.scheduleFlush();
    else if (
      !this.#isIterationEndScheduled &&
      (this.replies.hasDrained || this.messages.hasDrained)
    ) {
      this.#isIterationEndScheduled = true;
      this.#engine.defer(this);
    }
  }

  onIterationEnd(): void {
    this.#isIterationEndScheduled = false;
    if (this.#closed) return;
    this.replies.resumeWaiting();
    this.messages.resumeWaiting();
  }

  /** Whether the client takes nothing more on any stream. */
  get isShut(): boolean {
    return this.sendWindow <= 0 || this.unsent.isSocketFull;
  }

  /**
   * Called about once a second. Closes the connection if the client has read nothing for `keepaliveTimeoutMs`, and its memory
   * `isNeeded`. A client that reads slowly stays connected.
   */
  sweep(nowMs: number, isNeeded: boolean): void {
    this.#reportSent();
    const drainedBytes = this.#pushedBytes - this.#socket.writableLength;
    const hasRead = this.#couldSendData && drainedBytes !== this.#progressBytes;
    this.#couldSendData = this.sendWindow > 0 || this.#socket.writableLength > 0;
    // Other connections may have made room.
    this.onQueued(0);
    if (hasRead || !this.isShut) {
      this.#progressBytes = drainedBytes;
      this.#progressAtMs = nowMs;
    } else if (isNeeded && nowMs - this.#progressAtMs >= this.#engine.limits.keepaliveTimeoutMs)
      this.#owner.onSlowReader();
  }

  onFinished(stream: Stream, reset: ErrorCode | null): void {
    this.#owner.onFinished(stream, reset);
  }

  /** Total bytes given to the socket, including those that are still in its queue. */
  get sentBytes(): number {
    return this.#pushedBytes;
  }

  get dataBytes(): number {
    return this.#grantedBytes - this.sendWindow;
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

  /** Pauses after `ITERATION_BYTES`. Otherwise a client that reads fast would delay all others until it has its whole reply. */
  #maybePause(bytes: number): void {
    const now = this.#engine.clock.now();
    if (now !== this.#iterationMs) this.#iterationBytes = 0;
    this.#iterationMs = now;
    this.#iterationBytes += bytes;
    if (this.#iterationBytes <= ITERATION_BYTES) return;
    this.congested = true;
    if (this.#isResumeScheduled) return;
    this.#isResumeScheduled = true;
    setImmediate(() => {
      this.#isResumeScheduled = false;
      this.#iterationBytes = 0;
      this.congested = this.#socket.writableLength > SOCKET_QUEUE_BYTES;
      if (!this.congested) this.scheduleFlush();
    });
  }
}
