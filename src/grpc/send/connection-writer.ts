/**
 * The sending side of one connection. Output is written at the end of the event-loop turn, unless it has to wait for flow control
 * or the socket.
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

/** Bytes that one of several waiting streams may write before the next one. */
const QUANTUM_BYTES = 65_536;
/**
 * Large replies take turns: one has the "lead" and sends this many bytes while the other large ones wait. A client can use a
 * reply only when it has all of it. This way it decodes one reply while the next is sent, instead of getting all at the end.
 */
const LEAD_BYTES = 2_097_152;
/** A lead also ends after this time. On a slow link, a service might otherwise give up a waiting reply for lack of progress. */
const LEAD_MS = 100;
/** Bytes that one connection may send in a turn. */
const TURN_BYTES = 1_835_008;
/**
 * Bytes that a connection's waiting streams may send in one turn. This keeps turns short. Large replies are read and encoded
 * while they are sent, and that work delays each of the several turns that a client's write needs.
 */
const PUMP_BYTES = 262_144;
/** Output beyond this size is written before the turn ends. Each write wakes the client, so one `pump` should fit into one. */
const PUSH_BYTES = 393_216;
/** The payload of the PINGs by which grpc-go sizes its windows (`bdpPing` in its bdp_estimator.go). */
const WINDOW_PING = Buffer.of(2, 4, 16, 16, 9, 14, 7, 7);
/** Upper limit of `updateCredit`. */
const UPDATE_CREDIT_MAX = 1_000_000;

export class ConnectionWriter implements StreamHost, Flushable, DelayedFlush, TurnEndListener {
  readonly replies: Backlog;
  readonly messages: Backlog;
  readonly output: OutputBuffer = new OutputBuffer();
  sendWindow: number = DEFAULT_WINDOW_BYTES;
  frameBytesMax: number = FRAME_PAYLOAD_BYTES_MAX;
  congested = false;
  /** Frames sent for which no WINDOW_UPDATE has arrived yet. More WINDOW_UPDATEs than this count as abuse. */
  updateCredit = 0;
  readonly #engine: Engine;
  readonly #socket: ServerSocket;
  readonly #owner: ConnectionWriterOwner;
  readonly #pings: PingPolicy;
  /** Streams that wait for the connection's window or the socket. One that has used up its own window is added by `onWidened`. */
  readonly #blocked: Set<Stream> = new Set();
  /** The id of the stream whose large reply has the lead, or 0, and what it has sent since it took the lead. */
  #leadId = 0;
  #leadBytes = 0;
  #leadUntilMs = 0;
  #dirty = false;
  /** Whether a `WINDOW_PING` is not answered yet. */
  #owesPong = false;
  /** Whether a call of `onDelayPassed` is scheduled. */
  #waits = false;
  /** Whether a call of `onTurnEnd` is scheduled. */
  #settles = false;
  /**
   * Total bytes given to the socket. `#takenBytes` of them had left the socket at `#takenAtMs`, the time of the last progress.
   */
  #pushedBytes = 0;
  #takenBytes = 0;
  #takenAtMs: number;
  /** Callbacks of `onSent`. Each waits until the socket has sent everything up to a value of `#pushedBytes`. */
  readonly #unsent = new ByteMarks();
  /** Bytes given to the socket in this turn, or since `#turnMs`. */
  #turnBytes = 0;
  #turnMs = 0;
  /** More than `TURN_BYTES` were sent, so that the rest waits for the next turn. */
  #isPaused = false;
  /** What the waiting streams may still send in this turn. */
  #pumpBytes = PUMP_BYTES;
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
   * Answers a PING, whose payload begins at `from`. The answer to a `WINDOW_PING` is delayed, unless a stream waits for window.
   *
   * grpc-go sends such a PING after each reply, unless one is still unanswered, and each costs both sides about as much as a
   * call. The delay is harmless, because the result can only widen the client's windows.
   */
  answerPing(bytes: Buffer, from: number): void {
    if (this.#owesPong || WINDOW_PING.compare(bytes, from, from + 8) !== 0) {
      writePing(this.output, true, bytes, from);
      this.touch();
      return;
    }
    this.#owesPong = true;
    if (this.#blocked.size > 0) this.touch();
    if (this.#waits) return;
    this.#waits = true;
    this.#engine.flushLater(this);
  }

  onDelayPassed(): void {
    this.#waits = false;
    this.#writePong();
    if (this.output.size > 0) this.touch();
  }

  #writePong(): void {
    if (this.#owesPong && !this.#closed) writePing(this.output, true, WINDOW_PING, 0);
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
    if (this.#waiting() > QUEUE_LEEWAY * connectionQueueBytesMax) this.#owner.onSlowReader();
    else if (this.#endAfterFlush) this.#socket.end();
  }

  get hasUnsent(): boolean {
    return this.#waiting() > 0;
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
    this.#unsent.clear();
  }

  /** Enlarges the connection's send window. */
  widen(increment: number): void {
    if (this.sendWindow + increment > WINDOW_MAX) {
      throw new ConnectionError(ErrorCode.flowControlError, "a connection window over 2^31-1");
    }
    this.sendWindow += increment;
    if (this.#blocked.size > 0) this.touch();
  }

  /** Lets the waiting streams write in turn, a quantum each, until none can or they have had their share of the turn. */
  pump(): void {
    let moved = this.#pumpBytes > 0;
    while (moved && this.#blocked.size > 0 && !this.congested) {
      moved = false;
      let hasLed = false;
      const served: Stream[] = [];
      for (const stream of this.#blocked) {
        const { isInParts } = stream;
        if (isInParts && hasLed) continue;
        const before = this.sendWindow;
        const done = stream.gone || stream.resume(QUANTUM_BYTES);
        const sent = before - this.sendWindow;
        if (done || stream.sendWindow <= 0) this.#blocked.delete(stream);
        if (done || sent > 0) moved = true;
        this.#pumpBytes -= sent;
        if (sent === 0) continue;
        hasLed ||= isInParts;
        if (!isInParts || !this.#keepsLead(stream, sent)) served.push(stream);
      }
      // One quantum can use up a small window, so the next window goes to the streams that have not had their turn.
      for (const stream of served) if (this.#blocked.delete(stream)) this.#blocked.add(stream);
      if (this.#pumpBytes > 0) continue;
      setImmediate(this.#pumpAgain);
      return;
    }
  }

  readonly #pumpAgain = (): void => {
    this.#pumpBytes = PUMP_BYTES;
    if (this.#blocked.size > 0) this.touch();
  };

  #keepsLead({ id }: Stream, sent: number): boolean {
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
    this.#unsent.add(this.#pushedBytes + this.output.size, callback);
  }

  #reportSent(): void {
    this.#unsent.reach(this.#pushedBytes - this.#socket.writableLength);
  }

  onBlocked(stream: Stream): void {
    this.#blocked.add(stream);
  }

  /** Called when the stream's own window has grown. */
  onWidened(stream: Stream): void {
    if (stream.isWaiting) this.#blocked.add(stream);
    this.touch();
  }

  onQueued(bytes: number): void {
    // `flush` checks the limit at the end of the turn, when no service is on the stack.
    if (bytes > 0) this.touch();
    else if (!this.#settles && (this.replies.hasDrained || this.messages.hasDrained)) {
      this.#settles = true;
      this.#engine.defer(this);
    }
  }

  onTurnEnd(): void {
    this.#settles = false;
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
    if (taken !== this.#takenBytes || this.#waiting() <= connectionQueueBytesMax) {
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

  #waiting(): number {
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
