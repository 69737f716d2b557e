/**
 * Calls the member's own methods inside the process, on behalf of a client. The Lock and Election services and the JSON API work
 * this way. The calls pass through the same router as calls from the network, so the same checks apply (learner, leader, user,
 * permission).
 */
import type { PeerCertificate } from "node:tls";
import type { MethodSpec } from "../../../src/api/method.ts";
import { copyBytes } from "../../../src/base/bytes.ts";
import type { Producer } from "../../../src/base/producer.ts";
import { type Outlet, ResponseWriter } from "../../../src/grpc/send/response-writer.ts";
import { type UnsentShare, StreamShare } from "../../../src/grpc/send/unsent-share.ts";
import {
  Status,
  type CallObserver,
  type Framing,
  type LongMessage,
  type LongReply,
  type Message,
  type PartedMessage,
  type MessageCounts,
  type Method,
  type Router,
  type ReplySource,
  type ServerCall,
  type StreamCall,
  type UnaryCall,
  type StreamReceiver,
} from "../../../src/grpc/service.ts";
import { copyMessage } from "./copy-message.ts";
import { PartedReply, toCallError } from "./local-parts.ts";

/** The client that a call is made for. A `ServerCall` can be passed, even after it has ended. */
export type Caller = Pick<ServerCall, "header" | "remoteAddress" | "certificate" | "reconnect"> & {
  /** The client's own call, if this one is a step of it. A write that has not entered the log is dropped when that call ends. */
  readonly parent?: Pick<ServerCall, "ended"> | null;
  /** Counts the messages of a stream until they are consumed. */
  readonly unsent?: UnsentShare;
  /** See `Outlet.readProgress`. */
  readonly readProgress?: number;
};

/** Receives the responses of a local call. Nothing is called after `onEnd`. */
export interface LocalListener {
  /** A whole message; the bytes belong to the listener. */
  onMessage(message: Uint8Array): void;
  /** Takes the place of `onMessage` for a reply that comes in parts. Only a unary call needs it. */
  onParts?(reply: PartedReply): void;
  /**
   * Takes the place of `onMessage` for `StreamCall.write`, and resolves once it has read all. Without it, the parts are joined.
   */
  onLongMessage?(message: PartedMessage): Promise<void>;
  /** Called exactly once, unless the caller canceled. `openStream` may call it before it returns. */
  onEnd(status: Status, text: string): void;
}

/** The caller's side of a stream. */
export interface LocalStream {
  /** Sends a message, which may be reused afterwards. Ignored once the stream has ended. */
  write(message: Uint8Array): void;
  halfClose(): void;
  /** Called when the listener no longer holds these bytes: the method may then send more. */
  consumed(bytes: number): void;
  /** Ends the stream. The method is notified, the listener is not. */
  cancel(status: Status): void;
}

export interface LocalCallsOptions {
  readonly router: Router;
  /** Counts the calls. Null if they are part of calls that are counted already. */
  readonly observer: CallObserver | null;
  readonly onError: (error: unknown, where: string) => void;
}

/** A longer reply counts as unsent until it is written, which takes several iterations of the event loop. */
export const SHORT_BYTES_MAX: number = 48 * 1024;
const UNKNOWN_METHOD = { status: Status.unimplemented, text: "unknown method" } as const;

export class LocalCalls {
  readonly #options: LocalCallsOptions;

  constructor(options: LocalCallsOptions) {
    this.#options = options;
  }

  /** Rejects with the status and text that the method ended with, or with the reason of `signal`. */
  async unary<Request, Response>(
    caller: Caller,
    method: MethodSpec<Request, Response>,
    request: Request,
    signal: AbortSignal,
  ): Promise<Response> {
    const body = copyBytes(method.encodeRequest(request));
    return method.decodeResponse(await this.unaryBytes(caller, method.path, body, signal));
  }

  /** Like `unary`, with encoded messages. The caller owns the reply, and may reuse the request once this returns. */
  async unaryBytes(
    caller: Caller,
    path: string,
    request: Uint8Array,
    signal: AbortSignal,
  ): Promise<Uint8Array> {
    const reply = await this.unaryReply(caller, path, request, signal);
    if (reply instanceof Uint8Array) return reply;
    const parts: Uint8Array[] = [];
    for await (const part of reply.parts()) parts.push(copyBytes(part));
    return Buffer.concat(parts);
  }

  /** Like `unaryBytes`, but does not join a reply that comes in parts. */
  unaryReply(
    caller: Caller,
    path: string,
    request: Uint8Array,
    signal: AbortSignal,
  ): Promise<Uint8Array | PartedReply> {
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array | PartedReply>();
    if (signal.aborted) {
      reject(signal.reason);
      return promise;
    }
    let reply: Uint8Array | PartedReply | null = null;
    const call = this.#begin(caller, path, {
      onMessage: (message) => (reply = message),
      onParts: (parted) => (reply = parted),
      onEnd: (status, text) => {
        signal.removeEventListener("abort", onAbort);
        if (status === Status.ok && reply !== null) resolve(reply);
        else reject(toCallError(status, text));
      },
    });
    const onAbort = (): void => {
      call.cancel(Status.cancelled);
      reject(signal.reason);
    };
    signal.addEventListener("abort", onAbort, { once: true });
    call.start(request);
    return promise;
  }

  openStream(caller: Caller, path: string, listener: LocalListener): LocalStream {
    const call = this.#begin(caller, path, listener);
    call.start(null);
    return {
      write: (message) => call.receive(message),
      halfClose: () => call.halfClose(),
      consumed: (bytes) => call.consumed(bytes),
      cancel: (status) => call.cancel(status),
    };
  }

  #begin(caller: Caller, path: string, listener: LocalListener): LocalCall {
    return new LocalCall(this.#options, caller, path, listener);
  }
}

/**
 * Both ends of one call:
 * - The method sees a `UnaryCall` or a `StreamCall`, as it does for a call from the network (src/grpc/service.ts). What it sends
 *   goes to the listener. It ends the call with a reply or with `end`.
 * - The caller sees a `LocalStream`, which has `write`, `halfClose`, `consumed`, and `cancel`. It ends the call with `cancel`.
 *
 * Every end goes through `#close`. There is no socket, so the bytes that count as queued are those that the listener has not
 * consumed yet. The call's writer therefore waits for the listener.
 */
class LocalCall implements UnaryCall, StreamCall, Outlet {
  readonly backlog = null;
  context: unknown = null;
  user = "";
  messages: MessageCounts | null = null;
  ended = false;
  readonly path: string;
  /** Asks the client to use a new connection. Present only if the `Caller` offers it. */
  readonly reconnect?: (ageMsMin: number) => boolean;
  readonly #options: LocalCallsOptions;
  readonly #caller: Caller;
  /** Null if the router has no method at `path`. */
  readonly #method: Method | null;
  readonly #listener: LocalListener;
  readonly #startMs: number = performance.now();
  /** The method's receiver for what the caller writes. Null unless this is an open stream. */
  #receiver: StreamReceiver | null = null;
  /** The bytes that the listener has received, but not yet reported as consumed. */
  #unconsumedBytes = 0;
  /** Those bytes in the caller's share, if it has one. */
  readonly #share: StreamShare | null;
  #writer: ResponseWriter | null = null;

  constructor(options: LocalCallsOptions, caller: Caller, path: string, listener: LocalListener) {
    this.#options = options;
    this.#caller = caller;
    this.#share = caller.unsent === undefined ? null : new StreamShare(caller.unsent);
    this.path = path;
    if (caller.reconnect !== undefined) this.reconnect = caller.reconnect.bind(caller);
    this.#listener = listener;
    this.#method = options.router.get(path) ?? null;
  }

  get remoteAddress(): string {
    return this.#caller.remoteAddress;
  }

  get certificate(): PeerCertificate | null {
    return this.#caller.certificate;
  }

  get hasClientLeft(): boolean {
    return this.#caller.parent?.ended === true;
  }

  get unsent(): UnsentShare | null {
    return this.#caller.unsent ?? null;
  }

  get unreadBytes(): number {
    return this.#unconsumedBytes;
  }

  /** The listener takes a message or a part of any size, once it is done with the previous one. */
  get windowBytes(): number {
    return this.#unconsumedBytes > 0 || (this.#writer?.partBytes ?? 0) > 0 ? 0 : Infinity;
  }

  get readProgress(): number {
    return this.#caller.readProgress ?? 0;
  }

  header(name: string): string | undefined {
    return this.#caller.header(name);
  }

  /** Runs the method. `request` is null for a stream, whose requests come through `receive`. */
  start(request: Uint8Array | null): void {
    const method = this.#method;
    if (method === null) {
      this.end(UNKNOWN_METHOD.status, UNKNOWN_METHOD.text);
      return;
    }
    this.#options.observer?.onStart(method, this.path, this);
    this.#runGuarded(() => {
      if (method.kind === "unary") {
        if (request !== null) method.handle(this, request);
        return;
      }
      this.#receiver = method.open(this);
      // The service may have ended the call in `open`: its receiver still needs `onClose`.
      if (this.ended) this.#closeReceiver();
    });
  }

  /** Does nothing, because the JSON API answers with a body alone. */
  sendHeader(): void {}

  reply(message: Message): void {
    if (this.ended) return;
    const copy = copyMessage(message);
    if (copy.length > SHORT_BYTES_MAX && this.#share !== null)
      return this.#replyInParts(copy.length, copy);
    this.#listener.onMessage(copy);
    this.end(Status.ok, "");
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
    if (this.ended) reply.onDropped();
    else this.#replyInParts(reply.size, reply);
  }

  sendInParts(message: PartedMessage): Promise<void> | null {
    if (this.#listener.onLongMessage === undefined) return null;
    if (this.messages !== null) this.messages.sent++;
    return this.#listener.onLongMessage(message);
  }

  onThrown(error: unknown): void {
    this.#options.onError(error, this.path);
    this.end(Status.internal, "internal server error");
  }

  send(message: Message): void {
    if (this.ended) return;
    const copy = copyMessage(message);
    if (this.messages !== null) this.messages.sent++;
    this.#unconsumedBytes += copy.length;
    this.#share?.add(copy.length);
    this.#listener.onMessage(copy);
  }

  end(status: Status, text: string): void {
    if (this.ended) return;
    this.#close(status, text);
    this.#listener.onEnd(status, text);
  }

  receive(message: Uint8Array): void {
    if (this.ended) return;
    if (this.messages !== null) this.messages.received++;
    this.#runGuarded(() => this.#receiver?.onMessage(message));
  }

  halfClose(): void {
    if (!this.ended) this.#runGuarded(() => this.#receiver?.onHalfClose());
  }

  consumed(bytes: number): void {
    this.#unconsumedBytes -= bytes;
    this.#share?.add(-bytes);
    this.#writer?.onQueueShrunk();
  }

  cancel(status: Status): void {
    this.#share?.add(-Infinity);
    if (this.ended) return;
    this.#close(status);
    const method = this.#method;
    if (method?.kind === "unary") this.#runGuarded(() => method.onCancel?.(this));
  }

  #replyInParts(size: number, source: ReplySource | Uint8Array): void {
    this.#listener.onParts?.(new PartedReply(size, source, this.#caller, this.#caller.unsent));
    this.end(Status.ok, "");
  }

  #close(status: Status, text: string = ""): void {
    this.#writer?.close();
    this.ended = true;
    this.#closeReceiver();
    if (this.#method === null) return;
    const elapsedMs = performance.now() - this.#startMs;
    const { observer } = this.#options;
    if (status !== Status.ok) observer?.onFailed?.(this.#method, this, status, text, elapsedMs);
    observer?.onEnd(this.#method, this.path, status, elapsedMs, this);
  }

  /** Calls the receiver's `onClose` in a microtask, because the service's code may still be running. */
  #closeReceiver(): void {
    const receiver = this.#receiver;
    this.#receiver = null;
    if (receiver !== null) queueMicrotask(() => receiver.onClose());
  }

  /** Runs code of the service. If that throws, reports the error and ends the call with INTERNAL. */
  #runGuarded(run: () => void): void {
    try {
      run();
    } catch (error) {
      this.onThrown(error);
    }
  }
}
