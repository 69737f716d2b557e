/**
 * One gRPC call on one HTTP/2 stream. Services see it as `UnaryCall` or `StreamCall`, and `service.ts` documents those methods.
 * Its writer sees an `Outlet`. The stream calls `onData`, `onRemoteEnd` and `onLost`. The `MessageReader` calls `onMessage`,
 * `onOversize` and `onMessageMemoryChange`.
 *
 * Every call ends in `#close`, after a reply, after a status (`#finish`), or because it was cut short (`#abort`). A unary call is
 * "abandoned" if it was cut short while its handler was running, and the method has no `onCancel` to stop the handler. The
 * connection keeps counting an abandoned call until the handler answers.
 */
import type { PeerCertificate } from "node:tls";
import type { Producer } from "../base/producer.ts";
import { inflateGzip } from "./receive/compression.ts";
import type { ConnectionIntake } from "./receive/connection-intake.ts";
import type { DeadlineEntry } from "./deadlines.ts";
import type { IterationEndListener, Engine } from "./engine.ts";
import { ErrorCode, MESSAGE_PREFIX_BYTES, readUint32 } from "./frame.ts";
import { CALL_BYTES, UNBEGUN_CALL_BYTES } from "./limits.ts";
import { MessageReader, type MessageSink } from "./receive/message-reader.ts";
import { lostReply, UNFINISHED } from "./send/lost-reply.ts";
import { headersBlockWith, statusBlock } from "./send/reply-blocks.ts";
import { type Outlet, ResponseWriter } from "./send/response-writer.ts";
import type { Backlog } from "./send/backlog.ts";
import type { UnsentShare } from "./send/unsent-share.ts";
import { Encoding, type RequestHead, valueIn } from "./receive/request-head.ts";
import {
  Status,
  type Failure,
  type Framing,
  type LongMessage,
  type LongReply,
  type Message,
  type PartedMessage,
  type MessageCounts,
  type Method,
  type StreamCall,
  type UnaryCall,
  type StreamReceiver,
} from "./service.ts";
import type { Stream, StreamConsumer } from "./stream.ts";
import { parseTimeout, timeoutFault } from "./timeout.ts";

/** What a call needs from its connection. */
export interface CallHost {
  readonly engine: Engine;
  readonly unsent: UnsentShare;
  readonly remoteAddress: string;
  readonly certificate: PeerCertificate | null;
  user: string;
  /**
   * Counts `bytes` more memory for this stream, or fewer if negative. Returns false, and counts nothing, if that is too much.
   */
  hold(stream: Stream, bytes: number): boolean;
  readonly intake: Pick<ConnectionIntake, "awaitTurn" | "countKept">;
  /** Counts an abandoned call, or stops counting it. */
  onAbandoned(delta: 1 | -1): void;
  /** Asks the client to use a new connection: see `ServerCall.reconnect`. */
  reconnect(ageMsMin: number): boolean;
}

const DEADLINE_EXCEEDED = "context deadline exceeded";
/** A call with a timeout shorter than this fails at once. */
const TIMEOUT_MS_MIN = 1e-3;

const TOO_MANY_UNFINISHED = "grpc: too many unfinished messages";

export class Call
  implements
    UnaryCall,
    StreamCall,
    Outlet,
    StreamConsumer,
    MessageSink,
    DeadlineEntry,
    IterationEndListener
{
  // `ServerCall` and `UnaryCall` document these five fields.
  context: unknown = null;
  trace: unknown = null;
  messages: MessageCounts | null = null;
  ended = false;
  isApplied = false;
  // These three link the call into the server's list of deadlines (deadlines.ts). The slot is -1 while it is not in that list.
  deadlineSlot = -1;
  deadlineNext: DeadlineEntry | null = null;
  deadlinePrevious: DeadlineEntry | null = null;
  readonly #host: CallHost;
  readonly #stream: Stream;
  readonly #head: RequestHead;
  readonly #method: Method;
  readonly #timeoutHeader: string | undefined;
  readonly #startMs: number;
  /** Assembles messages from frames. It is created on demand, so a request that takes the fast path of `onData` needs none. */
  #reader: MessageReader | null = null;
  /** For a streaming call: the service's side, from `open` until its `onClose` is called. */
  #receiver: StreamReceiver | null = null;
  /** For a unary call: the complete request, kept until the client has closed its half of the stream, and the call may begin. */
  #keptRequest: Buffer | null = null;
  /** A request stays compressed until its call begins, because flow control limits only the compressed bytes. */
  #isKeptCompressed = false;
  /** Always false for a streaming call. */
  #wasHandlerCalled = false;
  #isAbandoned = false;
  #writer: ResponseWriter | null = null;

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
    this.#timeoutHeader = timeout;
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

  get user(): string {
    return this.#host.user;
  }

  set user(user: string) {
    this.#host.user = user;
  }

  get backlog(): Backlog {
    return this.#stream.backlog;
  }

  get unsent(): UnsentShare {
    return this.#host.unsent;
  }

  get unreadBytes(): number {
    return this.#stream.queuedBytes;
  }

  get windowBytes(): number {
    return Math.min(this.#stream.sendWindow, this.#stream.host.sendWindow);
  }

  get readProgress(): number {
    return this.#stream.readProgress;
  }

  countKept(bytes: number): void {
    if (!this.ended) this.#host.intake.countKept(this.#stream, bytes);
  }

  header(name: string): string | undefined {
    if (name === "grpc-timeout") return this.#timeoutHeader;
    return valueIn(this.#head, name);
  }

  /** Called when the request's headers have arrived. Starts the deadline and, for a streaming call, calls the service. */
  begin(): void {
    const { engine } = this.#host;
    engine.options.observer?.onStart(this.#method, this.#head.path, this);
    if (this.#head.error !== null) {
      this.#finish(this.#head.error.status, this.#head.error.text);
      return;
    }
    if (this.#timeoutHeader !== undefined && !this.#startDeadline(this.#timeoutHeader)) return;
    if (this.#method.kind === "unary") return;
    try {
      this.#receiver = this.#method.open(this);
    } catch (error) {
      this.onThrown(error);
    }
    // If the service ended the call inside `open`, `#close` found no receiver yet. Its `onClose` must still be called.
    if (this.ended && this.#receiver !== null) engine.defer(this);
  }

  sendHeader(name: string, value: string): void {
    if (this.ended || this.#stream.headersSent) return;
    this.#stream.writeHeaders(headersBlockWith(name, value), /* endStream */ false);
  }

  reply(message: Message): void {
    if (this.ended) return this.#onLateAnswer();
    this.#close(Status.ok);
    if (message instanceof Uint8Array) this.#stream.writeUnary(message);
    else this.#stream.writeUnaryParts(message.parts, message.onSent);
  }

  pull(producer: Producer): void {
    this.carry(this).pull(producer);
  }

  write(source: LongReply | LongMessage): void {
    this.carry(this).write(source);
  }

  carry(call: Framing): ResponseWriter {
    return (this.#writer ??= new ResponseWriter(this, call));
  }

  replyInParts(reply: LongReply): void {
    if (this.ended) {
      this.#onLateAnswer();
      return reply.onDropped();
    }
    this.#close(Status.ok);
    this.#stream.writeParts(reply.size, reply);
  }

  async sendInParts({ bytes, parts }: PartedMessage): Promise<void> {
    if (this.messages !== null) this.messages.sent++;
    this.#stream.writePrefix(bytes);
    for (const part of parts) {
      const body = await part.read();
      if (!this.ended) this.#stream.writeBody(body);
    }
  }

  onReservationEnded(): void {
    this.#stream.host.onQueued(0);
  }

  send(message: Message): void {
    if (this.ended) return;
    if (this.messages !== null) this.messages.sent++;
    if (message instanceof Uint8Array) this.#stream.writeMessage(message);
    else this.#stream.writeMessageParts(message.parts, message.onSent);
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

  reconnect(ageMsMin: number): boolean {
    return this.#host.reconnect(ageMsMin);
  }

  onData(bytes: Buffer, from: number, end: number): void {
    if (this.ended) return;
    // The fast path: the last frame contains the whole request, so that nothing is copied.
    if (
      this.#stream.remoteEnded &&
      this.#reader === null &&
      this.#isPlainMessage(bytes, from, end)
    ) {
      this.#deliver(bytes.subarray(from + MESSAGE_PREFIX_BYTES, end), /* isCompressed */ false);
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
    if (this.#method.kind === "unary") this.#beginKeptRequest();
    else {
      try {
        this.#receiver?.onHalfClose();
      } catch (error) {
        this.onThrown(error);
      }
    }
  }

  onLost(): void {
    this.#reader?.release(this);
    if (!this.ended) this.#abort(Status.cancelled);
  }

  onDeadline(): void {
    if (this.ended) return;
    const trailersOnly = !this.#stream.headersSent;
    const block = statusBlock(Status.deadlineExceeded, DEADLINE_EXCEEDED, trailersOnly);
    this.#abort(Status.deadlineExceeded);
    // The status would wait behind the queued messages, which the client may never read. So the stream is reset in that case.
    if (this.#stream.queuedBytes > 0) this.#stream.reset(ErrorCode.cancel);
    else this.#stream.finish(block);
  }

  /** How many bytes of a partly received message have yet to arrive. */
  get missingBytes(): number {
    return this.#reader?.missingBytes ?? 0;
  }

  get unheldBytes(): number {
    return this.#reader?.unheldBytes ?? 0;
  }

  onOverdue(): void {
    this.end(UNFINISHED.status, UNFINISHED.text);
  }

  onTurn(): void {
    const request = this.#keptRequest;
    if (request === null) return;
    this.#keptRequest = null;
    this.#host.hold(this.#stream, -UNBEGUN_CALL_BYTES - request.length);
    this.#runHandler(request, this.#isKeptCompressed);
  }

  onCutOff(failure: Failure): void {
    const { status, text } = lostReply(this, failure);
    if (!this.ended) this.#close(status, text);
    this.#stream.finish(statusBlock(status, text, !this.#stream.headersSent));
  }

  onQueueShrunk(): void {
    this.#writer?.onQueueShrunk();
  }

  /**
   * Tells the service that its streaming call has ended. `engine.defer` schedules this for the end of the event-loop iteration.
   */
  onIterationEnd(): void {
    const receiver = this.#receiver;
    this.#receiver = null;
    receiver?.onClose();
  }

  /** Handles one complete message. Returns whether the call is still open, and so wants further messages. */
  onMessage(compressed: boolean, body: Buffer): boolean {
    if (compressed && this.#head.encoding !== Encoding.gzip)
      this.#finish(Status.internal, "grpc: compressed flag set with identity or empty encoding");
    else this.#deliver(body, compressed);
    return !this.ended;
  }

  /** Returns null if that fails, which ends the call. */
  #inflate(body: Buffer): Buffer | null {
    const max = this.#host.engine.limits.messageBytesMax;
    const inflated = inflateGzip(body, max);
    if (inflated.kind === "message") return inflated.bytes;
    if (inflated.kind === "tooLarge") {
      this.#finish(
        Status.resourceExhausted,
        `grpc: received message after decompression larger than max ${max}`,
      );
    } else this.#finish(Status.internal, "grpc: failed to decompress the received message");
    return null;
  }

  onOversize(length: number): void {
    const max = this.#host.engine.limits.messageBytesMax;
    this.#finish(
      Status.resourceExhausted,
      `grpc: received message larger than max (${length} vs. ${max})`,
    );
  }

  /** Counts `bytes` more memory for the request, or fewer if negative. If that is too much, fails the call and returns false. */
  onMessageMemoryChange(bytes: number): boolean {
    if (this.#host.hold(this.#stream, bytes)) return true;
    // etcd's Go client would give up its watchers after RESOURCE_EXHAUSTED.
    const isUnary = this.#method.kind === "unary";
    this.#finish(isUnary ? Status.resourceExhausted : Status.unavailable, TOO_MANY_UNFINISHED);
    return false;
  }

  /**
   * Passes a message to the service. A unary request is first kept until the client closes its half of the stream, so that a
   * second message is noticed before the handler runs.
   */
  #deliver(body: Buffer, isCompressed: boolean): void {
    if (this.#method.kind !== "unary") {
      const message = isCompressed ? this.#inflate(body) : body;
      if (message === null) return;
      if (this.messages !== null) this.messages.received++;
      try {
        this.#receiver?.onMessage(message);
      } catch (error) {
        this.onThrown(error);
      }
    } else if (this.#wasHandlerCalled) {
      // A second message in the last frame is ignored.
    } else if (this.#keptRequest !== null) {
      this.#finish(Status.internal, "grpc: more than one message in a unary request");
    } else if (this.#stream.remoteEnded && this.#stream.lane?.mayBegin(this.#stream) !== false) {
      this.#runHandler(body, isCompressed);
    } else if (this.onMessageMemoryChange(UNBEGUN_CALL_BYTES + body.length)) {
      this.#keptRequest = Buffer.from(body);
      this.#isKeptCompressed = isCompressed;
    }
  }

  /** Begins a unary call after the client has closed its half of the stream, or makes the call wait for its turn. */
  #beginKeptRequest(): void {
    const { lane } = this.#stream;
    if (this.#wasHandlerCalled) return;
    if (this.#keptRequest === null)
      this.#finish(Status.internal, "grpc: no message in a unary request");
    else if (lane === null || lane.mayBegin(this.#stream)) this.onTurn();
    else if (lane.mayWait) this.#host.intake.awaitTurn(this.#stream);
    else this.#host.engine.intake.limits.reject(this);
  }

  #runHandler(body: Buffer, isCompressed: boolean): void {
    const message = isCompressed ? this.#inflate(body) : body;
    if (message === null || this.#method.kind !== "unary") return;
    this.#wasHandlerCalled = true;
    this.countKept(CALL_BYTES + message.length);
    try {
      this.#method.handle(this, message);
    } catch (error) {
      this.onThrown(error);
    }
  }

  onThrown(error: unknown): void {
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
    const trailersOnly = !this.#stream.headersSent;
    const block = statusBlock(status, text, trailersOnly);
    this.#close(status, text);
    this.#stream.finish(block);
  }

  /**
   * Ends a call that the client, the deadline or the network has cut short. If a unary handler is still at work, either calls the
   * method's `onCancel`, or counts the call as abandoned.
   */
  #abort(status: Status): void {
    const wasHandlerCalled = this.#wasHandlerCalled;
    const isWaiting = this.#writer?.awaitsConnection === true;
    this.#close(status);
    if (this.#method.kind !== "unary" || !wasHandlerCalled) return;
    const { onCancel } = this.#method;
    if (onCancel === null) {
      // If the handler waited for the connection, `#close` has dropped that wait. The handler will then never answer,
      // so the connection would count the call forever.
      if (isWaiting) return;
      this.#isAbandoned = true;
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
    this.#writer?.close();
    this.ended = true;
    const { engine } = this.#host;
    if (this.deadlineSlot >= 0) engine.deadlines.leave(this);
    this.#keptRequest = null;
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
    if (!this.#isAbandoned) return;
    this.#isAbandoned = false;
    this.#host.onAbandoned(-1);
  }
}

/** Ends a call of an unknown method. It does not appear in the metrics. */
export function rejectCall(stream: Stream, status: Status, text: string): void {
  stream.finish(statusBlock(status, text, /* trailersOnly */ true));
}
