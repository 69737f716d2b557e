/**
 * One gRPC call on one HTTP/2 stream. Services see it as `UnaryCall` or `StreamCall`, and `service.ts` documents those methods.
 * The stream calls `onData`, `onRemoteEnd` and `onLost`. The `MessageReader` calls `onMessage`, `onOversize` and `onHold`.
 *
 * Every call ends in `#close`, after a reply, after a status (`#finish`), or because it was cut short (`#abort`). A unary call is
 * "abandoned" if it was cut short while its handler was running, and the method has no `onCancel` to stop the handler. The
 * connection keeps counting an abandoned call until the handler answers.
 */
import type { PeerCertificate } from "node:tls";
import { inflateGzip } from "./receive/compression.ts";
import type { DeadlineEntry } from "./deadlines.ts";
import type { TurnEndListener, Engine } from "./engine.ts";
import { ErrorCode, MESSAGE_PREFIX_BYTES, readUint32 } from "./frame.ts";
import { MessageReader, type MessageSink } from "./receive/message-reader.ts";
import { headersBlockWith, statusBlock } from "./send/reply-blocks.ts";
import { Encoding, type RequestHead, valueIn } from "./receive/request-head.ts";
import {
  Status,
  type MessageCounts,
  type Method,
  type ReplySource,
  type StreamCall,
  type UnaryCall,
  type StreamReceiver,
} from "./service.ts";
import type { Stream, StreamConsumer } from "./stream.ts";
import { parseTimeout, timeoutFault } from "./timeout.ts";

/** What a call needs from its connection. */
export interface CallHost {
  readonly engine: Engine;
  readonly remoteAddress: string;
  readonly certificate: PeerCertificate | null;
  /**
   * Counts `bytes` more memory for this stream, or fewer if negative. Returns false, and counts nothing, if that is too much.
   */
  hold(stream: Stream, bytes: number): boolean;
  /** Counts an abandoned call, or stops counting it. */
  onAbandoned(delta: 1 | -1): void;
  /** Asks the client to use a new connection: see `ServerCall.reconnect`. */
  reconnect(ageMsLeast: number): boolean;
}

const DEADLINE_EXCEEDED = "context deadline exceeded";
/** A call with a timeout shorter than this fails at once. */
const TIMEOUT_MS_MIN = 1e-3;

const UNFINISHED = "grpc: too many unfinished messages";

export class Call
  implements UnaryCall, StreamCall, StreamConsumer, MessageSink, DeadlineEntry, TurnEndListener
{
  context: unknown = null;
  trace: unknown = null;
  messages: MessageCounts | null = null;
  ended = false;
  deadlineSlot = -1;
  deadlineNext: DeadlineEntry | null = null;
  deadlinePrevious: DeadlineEntry | null = null;
  readonly #host: CallHost;
  readonly #stream: Stream;
  readonly #head: RequestHead;
  readonly #method: Method;
  readonly #timeout: string | undefined;
  readonly #startMs: number;
  #reader: MessageReader | null = null;
  #receiver: StreamReceiver | null = null;
  /** Unary: the complete request, until the client closes its half of the stream. */
  #request: Buffer | null = null;
  /** Unary: whether the handler was called. */
  #handled = false;
  #abandoned = false;
  /** `#onDrained` is called when the stream's queue has shrunk to this many bytes. */
  #drainedBytes = 0;
  #onDrained: (() => void) | null = null;
  /** What `expectReply` has added to the connection's backlog, which counts the bytes that are queued for the client. */
  #expectedBytes = 0;
  /** The callback of `onConnectionDrained` that waits for the connection's backlog to shrink; null if none waits. */
  #onDrainedConnection: (() => void) | null = null;

  constructor(
    host: CallHost,
    stream: Stream,
    head: RequestHead,
    method: Method,
    timeout: string | undefined,
  ) {
    this.#host = host;
    this.#stream = stream;
    this.#head = head;
    this.#method = method;
    this.#timeout = timeout;
    this.#startMs = host.engine.clock.now();
  }

  get path(): string {
    return this.#head.path;
  }

  get remoteAddress(): string {
    return this.#host.remoteAddress;
  }

  get certificate(): PeerCertificate | null {
    return this.#host.certificate;
  }

  get queuedBytes(): number {
    return this.#stream.queuedBytes;
  }

  get connectionQueuedBytes(): number {
    return this.#stream.backlog.bytes;
  }

  get hasBackpressure(): boolean {
    return this.#stream.backlog.hasBackpressure;
  }

  expectReply(bytes: number): void {
    if (this.ended) return;
    this.#expectedBytes += bytes;
    this.#stream.backlog.expectedBytes += bytes;
  }

  header(name: string): string | undefined {
    if (name === "grpc-timeout") return this.#timeout;
    return valueIn(this.#head, name);
  }

  /** Starts the deadline and, for streams, calls the service. The request's headers have arrived. */
  begin(): void {
    const { engine } = this.#host;
    engine.options.observer?.onStart(this.#method, this.#head.path, this);
    if (this.#head.error !== null) {
      this.#finish(this.#head.error.status, this.#head.error.text);
      return;
    }
    if (this.#timeout !== undefined && !this.#startDeadline(this.#timeout)) return;
    if (this.#method.kind === "unary") return;
    try {
      this.#receiver = this.#method.open(this);
    } catch (error) {
      this.#onThrown(error);
    }
    // If the service ended the call inside `open`, `#close` found no receiver yet. Its `onClose` must still be called.
    if (this.ended && this.#receiver !== null) engine.defer(this);
  }

  sendHeader(name: string, value: string): void {
    if (this.ended || this.#stream.headersSent) return;
    const endStream = false;
    this.#stream.writeHeaders(headersBlockWith(name, value), endStream);
  }

  reply(message: Uint8Array): void {
    if (this.ended) {
      this.#onLateAnswer();
      return;
    }
    this.#close(Status.ok);
    this.#stream.writeUnary(message);
  }

  replyWhole(parts: readonly Uint8Array[]): void {
    if (this.ended) {
      this.#onLateAnswer();
      return;
    }
    this.#close(Status.ok);
    this.#stream.writeWhole(parts);
  }

  replyParts(size: number, source: ReplySource): void {
    if (this.ended) {
      this.#onLateAnswer();
      source.onDropped();
      return;
    }
    this.#close(Status.ok);
    this.#stream.writeParts(size, source);
  }

  send(message: Uint8Array): void {
    if (this.ended) return;
    if (this.messages !== null) this.messages.sent++;
    this.#stream.writeMessage(message);
  }

  sendParts(parts: readonly Uint8Array[]): void {
    if (this.ended) return;
    if (this.messages !== null) this.messages.sent++;
    this.#stream.writeMessageParts(parts);
  }

  onSent(callback: () => void): void {
    this.#stream.onSent(callback);
  }

  /** Calls back once, when the queue has shrunk to half of `limitBytes`. The other half is room for the next writes. */
  onDrained(limitBytes: number, callback: () => void): void {
    if (this.ended) return;
    this.#drainedBytes = limitBytes / 2;
    if (this.queuedBytes <= this.#drainedBytes) callback();
    else this.#onDrained = callback;
  }

  onConnectionDrained(callback: () => void): void {
    if (this.ended) return;
    this.#stopWaitingForConnection();
    this.#onDrainedConnection = () => {
      this.#onDrainedConnection = null;
      this.#callBack(callback);
    };
    this.#stream.backlog.onDrained(this.#onDrainedConnection);
  }

  #stopWaitingForConnection(): void {
    if (this.#onDrainedConnection !== null) this.#stream.backlog.forget(this.#onDrainedConnection);
    this.#onDrainedConnection = null;
  }

  end(status: Status, text: string): void {
    if (this.ended) this.#onLateAnswer();
    else this.#finish(status, text);
  }

  refuse(): void {
    if (this.ended) return;
    this.#close(Status.unavailable);
    this.#stream.reset(ErrorCode.refusedStream);
  }

  reconnect(ageMsLeast: number): boolean {
    return this.#host.reconnect(ageMsLeast);
  }

  onData(bytes: Buffer, from: number, end: number): void {
    if (this.ended) return;
    // The fast path: the last frame contains the whole request, so that nothing is copied.
    if (
      this.#stream.remoteEnded &&
      this.#reader === null &&
      this.#isPlainMessage(bytes, from, end)
    ) {
      this.#deliver(bytes.subarray(from + MESSAGE_PREFIX_BYTES, end));
      return;
    }
    this.#reader ??= new MessageReader(this.#host.engine.limits.messageBytesMax);
    this.#reader.read(bytes, from, end, this);
  }

  /** Whether `bytes[from, end)` is exactly one message, uncompressed and within the size limit. */
  #isPlainMessage(bytes: Buffer, from: number, end: number): boolean {
    const bodyBytes = end - from - MESSAGE_PREFIX_BYTES;
    // A message's prefix has a byte that says whether it is compressed, and then the length of its body.
    return (
      bodyBytes >= 0 &&
      bytes[from] === 0 &&
      readUint32(bytes, from + 1) === bodyBytes &&
      bodyBytes <= this.#host.engine.limits.messageBytesMax
    );
  }

  onRemoteEnd(): void {
    if (this.ended) return;
    if (this.#reader !== null && this.#reader.isPartial) {
      this.#finish(Status.internal, "unexpected EOF");
      return;
    }
    if (this.#method.kind === "unary") this.#runKeptRequest();
    else {
      try {
        this.#receiver?.onHalfClose();
      } catch (error) {
        this.#onThrown(error);
      }
    }
  }

  onLost(): void {
    this.#reader?.release(this);
    if (!this.ended) this.#abort(Status.cancelled);
  }

  onDeadline(): void {
    if (this.ended) return;
    const block = statusBlock(
      Status.deadlineExceeded,
      DEADLINE_EXCEEDED,
      !this.#stream.headersSent,
    );
    this.#abort(Status.deadlineExceeded);
    // A status behind messages that the client does not read would never arrive.
    if (this.#stream.queuedBytes > 0) this.#stream.reset(ErrorCode.cancel);
    else this.#stream.finish(block);
  }

  get missingBytes(): number {
    return this.#reader?.missingBytes ?? 0;
  }

  /** Fails the call, because its request arrives too slowly while other requests wait for memory. */
  onOverdue(): void {
    this.end(Status.resourceExhausted, UNFINISHED);
  }

  onQueueShrunk(): void {
    const callback = this.#onDrained;
    if (callback === null || this.ended || this.queuedBytes > this.#drainedBytes) return;
    this.#onDrained = null;
    this.#callBack(callback);
  }

  #callBack(callback: () => void): void {
    try {
      callback();
    } catch (error) {
      this.#onThrown(error);
    }
  }

  /** Tells the service that its streaming call has ended. `engine.defer` schedules this for the end of the event-loop turn. */
  onTurnEnd(): void {
    const receiver = this.#receiver;
    this.#receiver = null;
    receiver?.onClose();
  }

  onMessage(compressed: boolean, body: Buffer): boolean {
    if (!compressed) this.#deliver(body);
    else if (this.#head.encoding !== Encoding.gzip) {
      this.#finish(Status.internal, "grpc: compressed flag set with identity or empty encoding");
    } else {
      const max = this.#host.engine.limits.messageBytesMax;
      const inflated = inflateGzip(body, max);
      if (inflated.kind === "message") this.#deliver(inflated.bytes);
      else if (inflated.kind === "tooLarge") {
        this.#finish(
          Status.resourceExhausted,
          `grpc: received message after decompression larger than max ${max}`,
        );
      } else this.#finish(Status.internal, "grpc: failed to decompress the received message");
    }
    return !this.ended;
  }

  onOversize(length: number): void {
    const max = this.#host.engine.limits.messageBytesMax;
    this.#finish(
      Status.resourceExhausted,
      `grpc: received message larger than max (${length} vs. ${max})`,
    );
  }

  /** Counts `bytes` more memory for the request, or fewer if negative. If that is too much, fails the call and returns false. */
  onHold(bytes: number): boolean {
    if (this.#host.hold(this.#stream, bytes)) return true;
    this.#finish(Status.resourceExhausted, UNFINISHED);
    return false;
  }

  /**
   * Passes a message to the service. A unary request is first kept until the client closes its half of the stream, so that a
   * second message is noticed before the handler runs.
   */
  #deliver(message: Buffer): void {
    if (this.#method.kind !== "unary") {
      if (this.messages !== null) this.messages.received++;
      try {
        this.#receiver?.onMessage(message);
      } catch (error) {
        this.#onThrown(error);
      }
    } else if (this.#stream.remoteEnded) {
      this.#runHandler(message);
    } else if (this.#request !== null) {
      this.#finish(Status.internal, "grpc: more than one message in a unary request");
    } else if (this.onHold(message.length)) {
      this.#request = Buffer.from(message);
    }
  }

  #runKeptRequest(): void {
    const request = this.#request;
    this.#request = null;
    if (request !== null) this.#runHandler(request);
    else if (!this.#handled) this.#finish(Status.internal, "grpc: no message in a unary request");
  }

  #runHandler(message: Buffer): void {
    // Ignores a second message in the last frame.
    if (this.#handled || this.#method.kind !== "unary") return;
    this.#handled = true;
    try {
      this.#method.handle(this, message);
    } catch (error) {
      this.#onThrown(error);
    }
  }

  #onThrown(error: unknown): void {
    this.#host.engine.options.onError(error, this.#head.path);
    this.end(Status.internal, "internal server error");
  }

  /** Returns false if this ended the call: the text is malformed, or the time has passed. */
  #startDeadline(text: string): boolean {
    const afterMs = parseTimeout(text);
    if (afterMs === null) {
      this.#finish(Status.internal, `malformed grpc-timeout: ${timeoutFault(text)}`);
      return false;
    }
    if (afterMs < TIMEOUT_MS_MIN) {
      this.#finish(Status.deadlineExceeded, DEADLINE_EXCEEDED);
      return false;
    }
    this.#host.engine.deadlines.enter(this, afterMs);
    return true;
  }

  #finish(status: Status, text: string): void {
    const block = statusBlock(status, text, !this.#stream.headersSent);
    this.#close(status, text);
    this.#stream.finish(block);
  }

  /** Ends a call that the client, the deadline or the network has cut short. */
  #abort(status: Status): void {
    const wasHandlerCalled = this.#handled;
    const isWaitingForDrain = this.#onDrainedConnection !== null;
    this.#close(status);
    if (this.#method.kind !== "unary" || !wasHandlerCalled) return;
    const { onCancel } = this.#method;
    if (onCancel === null) {
      // The handler waited in `onConnectionDrained`. `#close` has dropped that callback, so the handler will never answer.
      if (isWaitingForDrain) return;
      this.#abandoned = true;
      this.#host.onAbandoned(1);
      return;
    }
    try {
      onCancel(this);
    } catch (error) {
      this.#host.engine.options.onError(error, this.#head.path);
    }
  }

  /** Marks the call as ended. Its stream may still have bytes to send. */
  #close(status: Status, text: string = ""): void {
    this.ended = true;
    const { engine } = this.#host;
    if (this.deadlineSlot >= 0) engine.deadlines.leave(this);
    this.#onDrained = null;
    this.#stopWaitingForConnection();
    if (this.#expectedBytes > 0) {
      this.#stream.backlog.expectedBytes -= this.#expectedBytes;
      this.#expectedBytes = 0;
      // No bytes were queued, but the backlog has shrunk, so the connection checks whether waiting calls can continue.
      this.#stream.host.onQueued(0);
    }
    this.#request = null;
    this.#reader?.release(this);
    if (this.#receiver !== null) engine.defer(this);
    const { observer } = engine.options;
    if (observer === null) return;
    const elapsedMs = engine.clock.now() - this.#startMs;
    if (status !== Status.ok) observer.onFailed?.(this.#method, this, status, text, elapsedMs);
    observer.onEnd(this.#method, this.#head.path, status, elapsedMs, this);
  }

  /**
   * Called when the handler answers a call that has already ended. If the call was abandoned, the connection stops counting it.
   */
  #onLateAnswer(): void {
    if (!this.#abandoned) return;
    this.#abandoned = false;
    this.#host.onAbandoned(-1);
  }
}

/** Ends a call of an unknown method. It does not appear in the metrics. */
export function rejectCall(stream: Stream, status: Status, text: string): void {
  const trailersOnly = true;
  stream.finish(statusBlock(status, text, trailersOnly));
}
